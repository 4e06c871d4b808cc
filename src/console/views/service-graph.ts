/** The graph of a namespace: Ingresses and routes -> Services -> workloads. Pure. */

import type { Ingress, Pod, Service } from '../../resources/generated/kinds.ts';
import { refOf } from '../api/refs.ts';
import type { KubeObject, ObjectRef } from '../api/types.ts';
import { healthOf, keyOf, workloadOf } from './pod-facts.ts';

export type Vertex = {
  readonly ref: ObjectRef;
  /** 0 for Ingresses and routes, 1 for Services, 2 for workloads. */
  readonly column: 0 | 1 | 2;
  readonly detail: string;
  readonly problem: string | undefined;
  readonly links: readonly Link[];
};

/** `to` is the key of a vertex. */
type Link = { readonly to: string; readonly problem: string | undefined };

/** Keyed by `keyOf(vertex.ref)`. */
export type Graph = ReadonlyMap<string, Vertex>;

type Condition = { readonly type: string; readonly status: string; readonly message?: string };
type BackendRef = {
  kind?: string;
  namespace?: string;
  name: string;
  port?: number | string | undefined;
};

/** The fields that all routes of the Gateway API share. */
export type GatewayRoute = KubeObject & {
  readonly spec?: { hostnames?: string[]; rules?: { backendRefs?: BackendRef[] }[] };
  readonly status?: { parents?: { conditions?: Condition[] }[] };
};

type Objects = {
  readonly ingresses: readonly Ingress[];
  readonly routes: readonly GatewayRoute[];
  readonly services: readonly Service[];
  readonly pods: readonly Pod[];
};

type Entry = Omit<Vertex, 'links' | 'column'> & { readonly backends: readonly BackendRef[] };

const SERVICE = { apiVersion: 'v1', kind: 'Service' };

export function graphOf({ ingresses, routes, services, pods }: Objects): Graph {
  const graph = new Map<string, Vertex>();
  const add = (vertex: Vertex) => graph.set(keyOf(vertex.ref), vertex);
  const live = pods.filter(({ status }) => status?.phase !== 'Failed');
  for (const group of Map.groupBy(live, (pod) => keyOf(workloadOf(pod))).values()) {
    const ready = group.filter(isServing).length;
    const [ref, detail] = [workloadOf(group[0] as Pod), `${ready} of ${group.length} ready`];
    add({ ref, column: 2, detail, problem: ready ? undefined : 'no pod is ready', links: [] });
  }
  const select = indexByLabel(live);
  for (const service of services) add(serviceVertex(service, select));
  const byName = new Map(services.map((service) => [service.metadata.name, service]));
  for (const { backends, ...entry } of [
    ...ingresses.map(ingressEntry),
    ...routes.map(routeEntry),
  ]) {
    const links = new Map<string, Link>();
    for (const { name, port, namespace = entry.ref.namespace ?? '' } of backends) {
      const ref = { ...SERVICE, namespace, name };
      const [to, isLocal] = [keyOf(ref), namespace === entry.ref.namespace];
      const missing = isLocal ? 'does not exist' : undefined;
      if (!graph.has(to))
        add({ ref, column: 1, detail: `in ${namespace}`, problem: missing, links: [] });
      const problem = isLocal ? backendProblem(byName.get(name), port) : undefined;
      links.set(to, { to, problem: links.get(to)?.problem ?? problem });
    }
    add({ ...entry, column: 0, links: [...links.values()] });
  }
  return graph;
}

const isServing = (pod: Pod) => healthOf(pod).tone === 'ok';

/**
 * Returns a function that finds the pods matching a selector. It uses an index, because comparing
 * every Service with every pod would take seconds in a large namespace.
 */
function indexByLabel(pods: readonly Pod[]): (selector: [string, string][]) => Pod[] {
  const index = Map.groupBy(
    pods.flatMap((pod) =>
      Object.entries(pod.metadata.labels ?? {}).map((label) => ({ pod, label })),
    ),
    ({ label }) => label.join('='),
  );
  return (selector) => {
    const [rarest = []] = selector
      .map((label) => index.get(label.join('=')) ?? [])
      .sort((a, b) => a.length - b.length);
    return rarest
      .map(({ pod }) => pod)
      .filter(({ metadata }) => selector.every(([key, value]) => metadata.labels?.[key] === value));
  };
}

function serviceVertex(service: Service, select: ReturnType<typeof indexByLabel>): Vertex {
  const { ports = [], selector = {}, type, externalName } = service.spec ?? {};
  const { namespace = '', name } = service.metadata;
  const base = { ref: { ...SERVICE, namespace, name }, column: 1 as const };
  if (type === 'ExternalName' || Object.keys(selector).length === 0) {
    return { ...base, detail: externalName ?? 'without selector', problem: undefined, links: [] };
  }
  const selected = Map.groupBy(select(Object.entries(selector)), (pod) => keyOf(workloadOf(pod)));
  const links = [...selected].map(([to, pods]) => {
    const declared = pods.flatMap(({ spec }) =>
      [...spec.containers, ...(spec.initContainers ?? [])].flatMap((one) => one.ports ?? []),
    );
    const unknown = ports.find(
      ({ targetPort }) =>
        typeof targetPort === 'string' && !declared.some((port) => port.name === targetPort),
    );
    if (unknown) return { to, problem: `has no port named ${unknown.targetPort}` };
    return { to, problem: pods.some(isServing) ? undefined : 'no pod is ready' };
  });
  const detail = ports.map(({ port, protocol = 'TCP' }) => `${port}/${protocol}`).join(', ');
  return { ...base, detail, links, problem: links.length ? undefined : 'selects no pod' };
}

function backendProblem(service: Service | undefined, wanted: BackendRef['port']) {
  if (service === undefined) return 'does not exist';
  if (wanted === undefined || service.spec?.type === 'ExternalName') return undefined;
  const has = service.spec?.ports?.some(({ name, port }) => wanted === name || wanted === port);
  return has ? undefined : `has no port ${wanted}`;
}

function ingressEntry({ metadata, spec }: Ingress): Entry {
  const { rules = [], defaultBackend } = spec ?? {};
  const paths = rules.flatMap(({ http }) => http?.paths ?? []);
  return {
    ref: refOf({ apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata }),
    detail: [...new Set(rules.flatMap(({ host }) => host ?? []))].join(', ') || 'any host',
    problem: undefined,
    backends: [defaultBackend, ...paths.map(({ backend }) => backend)].flatMap((backend) => {
      const { name, port } = backend?.service ?? {};
      return name === undefined ? [] : [{ name, port: port?.name || port?.number }];
    }),
  };
}

function routeEntry(route: GatewayRoute): Entry {
  const refusal = (route.status?.parents ?? [])
    .flatMap(({ conditions = [] }) => conditions)
    .find(({ type, status }) => ['Accepted', 'ResolvedRefs'].includes(type) && status === 'False');
  return {
    ref: refOf(route),
    detail: route.spec?.hostnames?.join(', ') || 'any host',
    problem: refusal && (refusal.message || `${refusal.type} is False`),
    backends: (route.spec?.rules ?? [])
      .flatMap(({ backendRefs = [] }) => backendRefs)
      .filter(({ kind = 'Service' }) => kind === 'Service'),
  };
}
