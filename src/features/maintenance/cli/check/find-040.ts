/** The checks for an upgrade from 0.4.0. Each names what its note applies to. Pure. */

import { isPodFinished } from '../../../../../agents/cluster/common/pods.ts';
import { cidrContains } from '../../../../lib/ip.ts';
import { podAmounts } from '../../../../resources/common/amounts.ts';
import { quantityOf, unitsOf, ZERO } from '../../../../resources/common/quantity.ts';
import type {
  LabelSelector,
  NamedRuleWithOperations,
  Pod,
} from '../../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import type { Cluster } from './cluster.ts';
import { nameOf, reading } from './note.ts';
import { type Machine, mayRun } from './releases.ts';
import { grants, ownRoles } from './roles.ts';
import { containersOf, WORKLOAD_LISTS, workloadsOf } from './workloads.ts';

const MIB = 1024 ** 2;
/** The feature level that 0.5.0 adds. */
const LEVEL_OF_050 = 5;
/** The new reserve is a quarter of the memory beyond the former reserves, up to this size. */
const NEW_RESERVE_BYTES_MAX = 990 * MIB;
const FORMER_RESERVES_BYTES = 300 * MIB;
const SESSIONS = ['pods/exec', 'pods/attach', 'pods/portforward'];
const CONNECTIONS = [...SESSIONS, 'pods/proxy', 'services/proxy', 'nodes/proxy'];
const WEBHOOK_LISTS = ['validatingwebhookconfigurations', 'mutatingwebhookconfigurations'] as const;

/** The API does not show a node's mounts, so this gives the number of pods as a hint. */
export const nodesWithVolumeFault = reading(['replicatedvolumes', 'pods'], (cluster) => {
  if (cluster.replicatedvolumes.length === 0) return [];
  const pods = podsByNode(cluster);
  return oldMachines(cluster)
    .filter(({ role }) => role !== 'witness')
    .map(({ name }) => `Node ${name} (pods: ${pods.get(name)?.length ?? 0})`);
});

export const oldWitnesses = reading([], (cluster) =>
  oldMachines(cluster)
    .filter(({ role }) => role === 'witness')
    .map(({ name }) => `witness ${name}`),
);

export const workersThatWillServe = reading([], ({ status, machines }) =>
  machines
    .filter(({ role }) => role === 'worker' && status.level < LEVEL_OF_050)
    .map(({ name }) => `Node ${name}`),
);

export const rolesThatLoseSessions = reading(['roles', 'clusterroles'], (cluster) =>
  ownRoles(cluster)
    .filter((role) =>
      SESSIONS.some(
        (resource) =>
          grants(role, { group: '', resource, verb: 'get' }) &&
          !grants(role, { group: '', resource, verb: 'create' }),
      ),
    )
    .map((role) => nameOf(role)),
);

export const fullNodes = reading(['nodes', 'pods'], (cluster) => {
  const old = new Set(oldMachines(cluster).map(({ name }) => name));
  const pods = podsByNode(cluster);
  return cluster.nodes.flatMap((node) => {
    const { name = '' } = node.metadata;
    if (!old.has(name)) return [];
    const capacity = unitsOf(quantityOf(node.status?.capacity?.['memory']));
    const reserve = Math.min(NEW_RESERVE_BYTES_MAX, (capacity - FORMER_RESERVES_BYTES) / 4);
    const room = unitsOf(quantityOf(node.status?.allocatable?.['memory'])) - reserve;
    const requested = (pods.get(name) ?? []).reduce((sum, pod) => sum + requestedBytes(pod), 0);
    if (requested <= Math.max(room, 0)) return [];
    const [wanted, left] = [requested, room].map((bytes) => Math.round(bytes / MIB));
    return [nameOf(node, `pods request ${wanted} MiB, and ${left} MiB will be allocatable`)];
  });
});

export const dormantServiceRanges = reading(['servicecidrs'], ({ status, servicecidrs }) =>
  servicecidrs
    .filter(({ metadata }) => metadata.name !== 'kubernetes' && status.level < LEVEL_OF_050)
    .map((range) => nameOf(range, range.spec?.cidrs?.join(', '))),
);

export const internalExternalAddresses = reading(['services', 'servicecidrs'], (cluster) => {
  const ranges = [
    ...(cluster.status.podRanges ?? []).map(({ cidr }) => cidr),
    ...cluster.servicecidrs.flatMap(({ spec }) => spec?.cidrs ?? []),
  ];
  return cluster.services.flatMap((service) => {
    const balanced = (service.status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) => ip ?? []);
    const inside = [...(service.spec?.externalIPs ?? []), ...balanced].filter((address) =>
      ranges.some((range) => cidrContains(range, address)),
    );
    return inside.length === 0 ? [] : [nameOf(service, inside.join(', '))];
  });
});

export const rulesForConnections = reading(
  ['validatingadmissionpolicies', ...WEBHOOK_LISTS],
  (cluster) => [
    ...cluster.validatingadmissionpolicies
      .filter(({ spec }) => matchesConnect(spec?.matchConstraints?.resourceRules, CONNECTIONS))
      .map((policy) => nameOf(policy)),
    ...findWebhooks(cluster, ({ rules }) => matchesConnect(rules, ['nodes/proxy'])),
  ],
);

export const skippedSessionWebhooks = reading(WEBHOOK_LISTS, (cluster) =>
  findWebhooks(
    cluster,
    ({ rules, objectSelector }) =>
      matchesConnect(rules, CONNECTIONS) && onlyExcludes(objectSelector),
  ),
);

export const policiesWithAuditAnnotations = reading(['validatingadmissionpolicies'], (cluster) =>
  cluster.validatingadmissionpolicies
    .filter(({ spec }) => spec?.auditAnnotations?.length && spec.failurePolicy !== 'Ignore')
    .map((policy) => nameOf(policy)),
);

export const workloadsWithPodLimits = reading(WORKLOAD_LISTS, (cluster) =>
  workloadsOf(cluster)
    .filter(({ spec }) =>
      Object.keys(spec.resources?.limits ?? {}).some((resource) =>
        containersOf(spec).some(({ resources }) => resources?.limits?.[resource] === undefined),
      ),
    )
    .map(({ object }) => nameOf(object)),
);

type Webhook = {
  readonly name: string;
  readonly rules?: readonly NamedRuleWithOperations[] | undefined;
  readonly objectSelector?: LabelSelector | undefined;
};

function findWebhooks(
  cluster: Cluster<(typeof WEBHOOK_LISTS)[number]>,
  isFound: (webhook: Webhook) => boolean,
): string[] {
  const configurations: readonly (KubeObject & { webhooks?: readonly Webhook[] | undefined })[] = [
    ...cluster.validatingwebhookconfigurations,
    ...cluster.mutatingwebhookconfigurations,
  ];
  return configurations.flatMap((configuration) =>
    (configuration.webhooks ?? []).filter(isFound).map(({ name }) => nameOf(configuration, name)),
  );
}

/** True if a rule matches the operation CONNECT on one of the `subresources` of the core group. */
function matchesConnect(rules: Webhook['rules'], subresources: readonly string[]): boolean {
  // In an admission rule, a plain `*` matches no subresource.
  const patterns = subresources.flatMap((name) => {
    const [resource, subresource] = name.split('/');
    return [name, `${resource}/*`, `*/${subresource}`, '*/*'];
  });
  return (rules ?? []).some(
    ({ operations = [], apiGroups = [], resources = [] }) =>
      operations.some((operation) => operation === 'CONNECT' || operation === '*') &&
      apiGroups.some((group) => group === '' || group === '*') &&
      resources.some((resource) => patterns.includes(resource)),
  );
}

/** True if the selector has requirements, and an object without labels meets all of them. */
function onlyExcludes({ matchLabels = {}, matchExpressions = [] }: LabelSelector = {}): boolean {
  return (
    Object.keys(matchLabels).length === 0 &&
    matchExpressions.length > 0 &&
    matchExpressions.every(({ operator }) => operator === 'NotIn' || operator === 'DoesNotExist')
  );
}

function oldMachines({ machines }: Cluster): Machine[] {
  return machines.filter((machine) => mayRun(machine, '0.4.0'));
}

function podsByNode({ pods }: Cluster<'pods'>): Map<string | undefined, Pod[]> {
  const unfinished = pods.filter((pod) => !isPodFinished(pod));
  return Map.groupBy(unfinished, ({ spec }) => spec?.nodeName);
}

function requestedBytes({ spec }: Pod): number {
  return spec ? unitsOf(podAmounts(spec, 'requests').get('memory') ?? ZERO) : 0;
}
