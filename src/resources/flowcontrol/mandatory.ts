/**
 * Mandatory and suggested FlowSchemas and PriorityLevelConfigurations. The mandatory ones cannot be
 * changed: `exempt` ensures that administrators' requests are always served, and `catch-all` covers
 * every request that nothing else matches.
 */
import type {
  FlowSchemaSpec,
  PriorityLevelConfigurationSpec,
  QueuingConfiguration,
  ResourcePolicyRule,
  Subject,
} from '../generated/kinds.ts';

const ALL_RESOURCES: ResourcePolicyRule = {
  verbs: ['*'],
  apiGroups: ['*'],
  resources: ['*'],
  clusterScope: true,
  namespaces: ['*'],
};
const ALL_PATHS = { verbs: ['*'], nonResourceURLs: ['*'] };
const EVERYBODY = groups('system:unauthenticated', 'system:authenticated');
const SYSTEM_ACCOUNTS: readonly Subject[] = [
  { kind: 'ServiceAccount', serviceAccount: { name: '*', namespace: 'kube-system' } },
];
const LEASES = rule(['get', 'create', 'update'], 'coordination.k8s.io', ['leases']);

/** Mandatory priority levels by name. */
export const MANDATORY_LEVELS: Readonly<Record<string, PriorityLevelConfigurationSpec>> = {
  exempt: { type: 'Exempt', exempt: { nominalConcurrencyShares: 0, lendablePercent: 0 } },
  'catch-all': {
    type: 'Limited',
    limited: {
      nominalConcurrencyShares: 5,
      lendablePercent: 0,
      limitResponse: { type: 'Reject' },
    },
  },
};

/** Suggested priority levels by name. */
export const SUGGESTED_LEVELS: Readonly<Record<string, PriorityLevelConfigurationSpec>> = {
  system: level(30, 33, { queues: 64, handSize: 6 }),
  'node-high': level(40, 25, { queues: 64, handSize: 6 }),
  'leader-election': level(10, 0, { queues: 16, handSize: 4 }),
  'workload-high': level(40, 50, { queues: 128, handSize: 6 }),
  'workload-low': level(100, 90, { queues: 128, handSize: 6 }),
  'global-default': level(20, 50, { queues: 128, handSize: 6 }),
};

/** Mandatory flow schemas by name. */
export const MANDATORY_SCHEMAS: Readonly<Record<string, FlowSchemaSpec>> = {
  exempt: flow('exempt', 1, undefined, everything(groups('system:masters'))),
  'catch-all': flow('catch-all', 10_000, 'ByUser', everything(EVERYBODY)),
};

/** Suggested flow schemas by name. */
export const SUGGESTED_SCHEMAS: Readonly<Record<string, FlowSchemaSpec>> = {
  'system-nodes': flow('system', 500, 'ByUser', everything(groups('system:nodes'))),
  'system-node-high': flow('node-high', 400, 'ByUser', {
    subjects: groups('system:nodes'),
    resourceRules: [
      { ...rule(['*'], '', ['nodes', 'nodes/status']), clusterScope: true },
      rule(['*'], 'coordination.k8s.io', ['leases']),
    ],
  }),
  probes: flow('exempt', 2, undefined, {
    subjects: EVERYBODY,
    nonResourceRules: [{ verbs: ['get'], nonResourceURLs: ['/healthz', '/readyz', '/livez'] }],
  }),
  'system-leader-election': flow('leader-election', 100, 'ByUser', {
    subjects: [
      ...users('system:kube-controller-manager', 'system:kube-scheduler'),
      ...SYSTEM_ACCOUNTS,
    ],
    resourceRules: [LEASES],
  }),
  'workload-leader-election': flow('leader-election', 200, 'ByUser', {
    subjects: [...SYSTEM_ACCOUNTS],
    resourceRules: [LEASES],
  }),
  'endpoint-controller': flow('workload-high', 150, 'ByUser', {
    subjects: [
      ...users('system:kube-controller-manager'),
      {
        kind: 'ServiceAccount',
        serviceAccount: { name: 'endpoint-controller', namespace: 'kube-system' },
      },
      {
        kind: 'ServiceAccount',
        serviceAccount: { name: 'endpointslicemirroring-controller', namespace: 'kube-system' },
      },
    ],
    resourceRules: [rule(['get', 'create', 'update'], '', ['endpoints'])],
  }),
  'kube-controller-manager': flow(
    'workload-high',
    800,
    'ByNamespace',
    everything(users('system:kube-controller-manager')),
  ),
  'kube-scheduler': flow(
    'workload-high',
    800,
    'ByNamespace',
    everything(users('system:kube-scheduler')),
  ),
  'kube-system-service-accounts': flow(
    'workload-high',
    900,
    'ByNamespace',
    everything([...SYSTEM_ACCOUNTS]),
  ),
  'service-accounts': flow(
    'workload-low',
    9000,
    'ByUser',
    everything(groups('system:serviceaccounts')),
  ),
  'global-default': flow('global-default', 9900, 'ByUser', everything(EVERYBODY)),
};

type Rules = NonNullable<FlowSchemaSpec['rules']>[number];

function level(
  nominalConcurrencyShares: number,
  lendablePercent: number,
  queuing: QueuingConfiguration,
): PriorityLevelConfigurationSpec {
  return {
    type: 'Limited',
    limited: {
      nominalConcurrencyShares,
      lendablePercent,
      limitResponse: { type: 'Queue', queuing: { ...queuing, queueLengthLimit: 50 } },
    },
  };
}

function flow(
  name: string,
  matchingPrecedence: number,
  distinguisher: 'ByUser' | 'ByNamespace' | undefined,
  rules: Rules,
): FlowSchemaSpec {
  return {
    priorityLevelConfiguration: { name },
    matchingPrecedence,
    ...(distinguisher === undefined ? {} : { distinguisherMethod: { type: distinguisher } }),
    rules: [rules],
  };
}

function everything(subjects: Subject[]): Rules {
  return { subjects, resourceRules: [ALL_RESOURCES], nonResourceRules: [ALL_PATHS] };
}

function rule(verbs: string[], group: string, resources: string[]): ResourcePolicyRule {
  return { verbs, apiGroups: [group], resources, namespaces: ['*'] };
}

function groups(...names: string[]): Subject[] {
  return names.map((name) => ({ kind: 'Group', group: { name } }));
}

function users(...names: string[]): Subject[] {
  return names.map((name) => ({ kind: 'User', user: { name } }));
}
