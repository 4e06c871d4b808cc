/** The kinds of metrics.k8s.io, as metrics-server serves them. */

import type { ClusterUsage, NodeUsage, Usage } from '../../contracts/usage.ts';
import { isoSeconds } from '../../lib/iso-seconds.ts';
import { customKind } from '../../resources/custom/kind.ts';
import type { JSONSchemaProps } from '../../resources/generated/kinds.ts';
import type { Column, KubeObject, ResourceKind } from '../../resources/types.ts';
import { objectKey } from '../../store/keys.ts';
import type { Store } from '../../store/types.ts';

export type UsageComponents = {
  readonly usage: ClusterUsage;
  /** Reads the pods and nodes, for their labels. */
  readonly store: Pick<Store, 'get'>;
};

type Amounts = { readonly cpu: string; readonly memory: string };
type Measured = KubeObject & { readonly timestamp: string; readonly window: string };
type NodeMetrics = Measured & { readonly usage: Amounts };
type PodMetrics = Measured & {
  readonly containers: readonly { readonly name: string; readonly usage: Amounts }[];
};

const GROUP = 'metrics.k8s.io';
/** Both versions have the same fields. */
const VERSIONS = ['v1', 'v1beta1'];
const AMOUNTS: JSONSchemaProps = {
  type: 'object',
  description: 'What is used, by resource: cpu and memory.',
  additionalProperties: {
    anyOf: [{ type: 'integer' }, { type: 'string' }],
    'x-kubernetes-int-or-string': true,
  },
};
const CONTAINERS: JSONSchemaProps = {
  type: 'array',
  items: { type: 'object', properties: { name: { type: 'string' }, usage: AMOUNTS } },
};

/** NodeMetrics and PodMetrics from the nodes' measurements. */
export function usageKinds({ usage, store }: UsageComponents): readonly ResourceKind[] {
  const labelled = (plural: string, name: string, namespace?: string) => {
    const where = namespace === undefined ? {} : { namespace };
    const found = store.get(objectKey({ group: '', plural, name, ...where }));
    if (found === undefined) return undefined;
    const { labels } = (found.object as KubeObject).metadata;
    return { name, ...where, ...(labels === undefined ? {} : { labels }) };
  };
  const nodes = async (): Promise<NodeMetrics[]> =>
    (await usage()).flatMap((node) => {
      const metadata = labelled('nodes', node.node);
      return metadata === undefined
        ? []
        : [
            {
              metadata: { ...metadata, ...creationTime(node) },
              ...times(node),
              usage: amounts(node),
            },
          ];
    });
  const pods = async (): Promise<PodMetrics[]> =>
    (await usage()).flatMap((node) =>
      node.pods.flatMap(({ namespace, pod, containers }) => {
        const metadata = labelled('pods', pod, namespace);
        if (metadata === undefined) return [];
        const measured = containers.map((one) => ({ name: one.name, usage: amounts(one) }));
        return [
          {
            metadata: { ...metadata, ...creationTime(node) },
            ...times(node),
            containers: measured,
          },
        ];
      }),
    );
  return VERSIONS.flatMap((version) => [
    measuredKind({ version, kind: 'NodeMetrics', plural: 'nodes' }, { usage: AMOUNTS }, nodes),
    measuredKind({ version, kind: 'PodMetrics', plural: 'pods' }, { containers: CONTAINERS }, pods),
  ]);
}

const COLUMNS: readonly Column[] = [
  { name: 'Name', type: 'string', format: 'name', description: 'Name of the object.', priority: 0 },
  { name: 'cpu', type: 'string', description: 'Cores in use.', priority: 0 },
  { name: 'memory', type: 'string', description: 'Memory in use.', priority: 0 },
  { name: 'Window', type: 'string', description: 'Time that was measured.', priority: 0 },
];

/**
 * These kinds have no generated schema: they are declared like custom resources, and read from
 * `computed`.
 */
function measuredKind(
  { version: name, kind, plural }: Pick<ResourceKind, 'version' | 'kind' | 'plural'>,
  content: Record<string, JSONSchemaProps>,
  computed: () => Promise<readonly KubeObject[]>,
): ResourceKind {
  const times: JSONSchemaProps = { type: 'string' };
  const properties = { timestamp: times, window: times, ...content };
  const version = {
    name,
    served: true,
    storage: true,
    schema: { openAPIV3Schema: { type: 'object', properties } },
  };
  const declared = customKind(
    {
      metadata: { name: `${plural}.${GROUP}` },
      spec: {
        group: GROUP,
        scope: plural === 'nodes' ? 'Cluster' : 'Namespaced',
        // Without a singular name, `kubectl get pod` can only mean Pods.
        names: { kind, plural, singular: '' },
        versions: [version],
      },
    },
    version,
  );
  return {
    ...declared,
    writesRefused: 'metrics are measured, not written',
    computed,
    columns: COLUMNS,
    cells: (object) => {
      const { window } = object as Measured;
      const { cpu, memory } = total(object as NodeMetrics | PodMetrics);
      return [object.metadata.name, cpu, memory, window];
    },
  };
}

function total(object: NodeMetrics | PodMetrics): Amounts {
  if ('usage' in object) return object.usage;
  const sum = (resource: keyof Amounts) =>
    object.containers.reduce((all, { usage }) => all + Number.parseInt(usage[resource], 10), 0);
  return { cpu: `${sum('cpu')}n`, memory: `${sum('memory')}Ki` };
}

function amounts({ cpuNanocores, memoryBytes }: Usage): Amounts {
  return { cpu: `${cpuNanocores}n`, memory: `${Math.ceil(memoryBytes / 1024)}Ki` };
}

function creationTime({ atMs }: NodeUsage): { readonly creationTimestamp: string } {
  return { creationTimestamp: isoSeconds(atMs) };
}

function times({ atMs, windowMs }: NodeUsage): Pick<Measured, 'timestamp' | 'window'> {
  return { timestamp: isoSeconds(atMs), window: `${Math.round(windowMs) / 1000}s` };
}
