/** Reads the workloads of a namespace, with what decides whether they survive a fault. */

import { type ApiClient, isRefusal } from '../../../../../cli/api/client.ts';
import {
  formatLabelSelector,
  matchesLabelSelector,
} from '../../../../../resources/common/labels.ts';
import type {
  Container,
  HorizontalPodAutoscaler,
  LabelSelector,
  ObjectMeta,
  Pod,
  PodDisruptionBudget,
  PodTemplateSpec,
  Service,
  ServicePort,
} from '../../../../../resources/generated/kinds.ts';

export type WorkloadKind = keyof typeof WORKLOAD_KINDS;

export type Workload = {
  readonly apiVersion: 'apps/v1';
  readonly kind: WorkloadKind;
  readonly namespace: string;
  readonly name: string;
  /** Absent for a DaemonSet. */
  readonly replicas: number | undefined;
  /** The workload's selector, narrowed if it also matches the pods of another workload. */
  readonly selector: LabelSelector;
  readonly template: PodTemplateSpec;
  /** The Services that select the workload's pods. */
  readonly services: readonly Service[];
  /** Undefined if the user may not list PodDisruptionBudgets. */
  readonly hasBudget: boolean | undefined;
  readonly autoscaler: HorizontalPodAutoscaler | undefined;
};

export type PlacedWorkload = Workload & {
  /** The node of each pod that runs. */
  readonly nodes: readonly string[];
};

/** The workloads and Services of a namespace. Kinds that the user may not list are left out. */
export type Inventory = {
  readonly workloads: readonly Workload[];
  readonly services: readonly Service[];
};

/** A TCP port of a Service, and the container behind it. */
export type ServedPort = {
  readonly service: Service;
  readonly port: ServicePort;
  readonly container: Container;
  readonly containerPort: number;
};

type AppsObject = {
  readonly metadata: ObjectMeta;
  readonly spec: Pick<Workload, 'selector' | 'template'> & { readonly replicas?: number };
};

/** The plural of each kind, then its other names in kubectl. */
export const WORKLOAD_KINDS = {
  Deployment: ['deployments', 'deployment', 'deploy'],
  StatefulSet: ['statefulsets', 'statefulset', 'sts'],
  DaemonSet: ['daemonsets', 'daemonset', 'ds'],
} as const;

export async function readInventory(api: ApiClient, namespace: string): Promise<Inventory> {
  const list = <T>(root: string, plural: string) =>
    ifAllowed(
      api.get<{ items: T[] }>(`${root}/namespaces/${encodeURIComponent(namespace)}/${plural}`),
    ).then((all) => all?.items);
  const [services = [], budgets, autoscalers = []] = await Promise.all([
    list<Service>('/api/v1', 'services'),
    list<PodDisruptionBudget>('/apis/policy/v1', 'poddisruptionbudgets'),
    list<HorizontalPodAutoscaler>('/apis/autoscaling/v2', 'horizontalpodautoscalers'),
  ]);
  const workloadOf = (kind: WorkloadKind, { metadata: { name }, spec }: AppsObject): Workload => {
    const { replicas, selector, template } = spec;
    const labels = template.metadata?.labels;
    return {
      apiVersion: 'apps/v1',
      kind,
      namespace,
      name,
      replicas,
      selector,
      template,
      services: services.filter(
        (one) =>
          hasSelector(one) && matchesLabelSelector({ matchLabels: one.spec.selector }, labels),
      ),
      hasBudget: budgets?.some((budget) => matchesLabelSelector(budget.spec?.selector, labels)),
      autoscaler: autoscalers.find(
        ({ spec: { scaleTargetRef: to } }) => to.kind === kind && to.name === name,
      ),
    };
  };
  const kinds = Object.keys(WORKLOAD_KINDS) as WorkloadKind[];
  const lists = kinds.map(async (kind) => {
    const objects = await list<AppsObject>('/apis/apps/v1', WORKLOAD_KINDS[kind][0]);
    return (objects ?? []).map((object) => workloadOf(kind, object));
  });
  const all = (await Promise.all(lists)).flat();
  return { workloads: all.map((one) => ({ ...one, selector: selectorAmong(one, all) })), services };
}

/**
 * Narrows the workload's selector so that it excludes the pods of other workloads. A controller
 * tells its pods apart by their owner reference, but a fault selects them only by labels.
 */
function selectorAmong({ selector, template }: Workload, all: readonly Workload[]): LabelSelector {
  const own = template.metadata?.labels ?? {};
  let narrowed = selector;
  for (const other of all) {
    const labels = other.template.metadata?.labels ?? {};
    if (!matchesLabelSelector(narrowed, labels)) continue;
    const key = Object.keys({ ...labels, ...own }).find((one) => labels[one] !== own[one]);
    if (key === undefined) continue;
    const value = labels[key];
    const apart =
      value === undefined
        ? { key, operator: 'Exists' as const }
        : { key, operator: 'NotIn' as const, values: [value] };
    narrowed = { ...narrowed, matchExpressions: [...(narrowed.matchExpressions ?? []), apart] };
  }
  return narrowed;
}

/** Reads where the pods are. None are found if the user may not list them. */
export async function withPlacement(api: ApiClient, workload: Workload): Promise<PlacedWorkload> {
  const query = new URLSearchParams({ labelSelector: formatLabelSelector(workload.selector) });
  const path = `/api/v1/namespaces/${workload.namespace}/pods?${query}`;
  const pods = (await ifAllowed(api.get<{ items: Pod[] }>(path)))?.items ?? [];
  const running = pods.filter(
    ({ metadata, status }) => status?.phase === 'Running' && !metadata.deletionTimestamp,
  );
  return { ...workload, nodes: running.flatMap(({ spec }) => spec.nodeName ?? []) };
}

/** Undefined for an object that is missing or that the user may not read. */
export function ifAllowed<T>(reading: Promise<T>): Promise<T | undefined> {
  return reading.catch((error: unknown) => {
    if (isRefusal(error, 'Forbidden', 'NotFound')) return undefined;
    throw error;
  });
}

/** For example `deployment/shop`. */
export const nameOf = ({ kind, name }: Pick<Workload, 'kind' | 'name'>): string =>
  `${kind.toLowerCase()}/${name}`;

export const hasSelector = ({ spec }: Service): boolean =>
  spec.type !== 'ExternalName' && Object.keys(spec.selector ?? {}).length > 0;

/** The TCP ports of the workload's Services. Ports of Services with a cluster IP come first. */
export function servedPorts({ services, template }: Workload): ServedPort[] {
  const { containers } = template.spec;
  const served = (service: Service, port: ServicePort): ServedPort[] => {
    const target = port.targetPort ?? port.port;
    for (const container of containers) {
      const found = container.ports?.find((one) => [one.name, one.containerPort].includes(target));
      if (found) return [{ service, port, container, containerPort: found.containerPort }];
    }
    // Containers need not declare their ports.
    const [container] = containers;
    return container && typeof target === 'number'
      ? [{ service, port, container, containerPort: target }]
      : [];
  };
  const isHeadless = ({ spec }: Service) => Number(spec.clusterIP === 'None');
  return services
    .toSorted((a, b) => isHeadless(a) - isHeadless(b))
    .flatMap((service) =>
      (service.spec.ports ?? [])
        .filter(({ protocol = 'TCP' }) => protocol === 'TCP')
        .flatMap((port) => served(service, port)),
    );
}
