/** Each check with a cluster to which its note applies, and with clusters that just miss the note. */

import t from 'tap';
import { NOTES } from '../../../../../src/features/maintenance/cli/check/report.ts';
import { type Given, MIB, object, REPLICA, reportOn, STORE } from './clusters.ts';

type Case = { readonly hit: Given; readonly misses: readonly Given[] };

const ENFORCE = 'pod-security.kubernetes.io/enforce';
const UPGRADED = { ...REPLICA, release: '0.5.0' };
const WITNESS = { name: 'cloud', role: 'witness', release: '0.4.0' } as const;
const FROM_FILE = { 'skein.io/manifest': 'shop' };

const podSpec = (fields: object = {}, container: object = {}) => ({
  containers: [{ name: 'main', ...container }],
  ...fields,
});
const pod = (name: string, spec: object = {}, fields: object = {}) =>
  object('Pod', `shop/${name}`, { spec: podSpec(spec), ...fields });
const deployment = (name: string, spec: object = podSpec(), selector?: object) =>
  object('Deployment', `shop/${name}`, { spec: { selector, template: { spec } } });
const statefulSet = (spec: object) => ({
  statefulsets: [object('StatefulSet', 'shop/db', { spec })],
});
const node = (memory: string, allocatable = memory) =>
  object('Node', 'node1', {
    status: { capacity: { memory }, allocatable: { memory: allocatable } },
  });
const ownedBy = (kind: string, uid: string) => ({
  metadata: { ownerReferences: [{ kind, uid, controller: true }] },
});
const rule = (group: string, resources: string[], verbs: string[]) => ({
  apiGroups: [group],
  resources,
  verbs,
});
const role = (rules: object[], fields: object = {}) => ({
  clusterroles: [object('ClusterRole', 'own', { rules, ...fields })],
});

const storeOf = (mib: number, memory: string, quotaBytes = STORE.quotaBytes): Given => ({
  status: { store: { ...STORE, bytes: mib * MIB, quotaBytes } },
  nodes: [node(memory)],
});

const finished = (count: number, phase = 'Succeeded') =>
  Array.from({ length: count }, (_, at) => pod(`${phase}-${at}`, {}, { status: { phase } }));

const nodeController = (autoupdate: string, verbs: string[]): Given => ({
  clusterroles: [
    object('ClusterRole', 'system:controller:node-controller', {
      metadata: { annotations: { 'rbac.authorization.kubernetes.io/autoupdate': autoupdate } },
      rules: [rule('batch', ['jobs'], verbs)],
    }),
  ],
});

function probing(host: string, labels: object): Given {
  const spec = podSpec({}, { readinessProbe: { httpGet: { host, port: 80 } } });
  const replicaSet = { ...ownedBy('Deployment', 'shop/web'), spec: { template: { spec } } };
  return {
    namespaces: [object('Namespace', 'shop', { metadata: { labels } })],
    deployments: [deployment('web', spec)],
    replicasets: [object('ReplicaSet', 'shop/web-1', replicaSet)],
    pods: [pod('web-1-a', spec, ownedBy('ReplicaSet', 'shop/web-1'))],
  };
}

const localVolume = (path: string, spec: object = {}, metadata: object = {}): Given => ({
  persistentvolumes: [
    object('PersistentVolume', 'disk', {
      metadata,
      spec: { local: { path }, claimRef: { namespace: 'shop', name: 'data' }, ...spec },
    }),
  ],
});

const autoscaler = (path: string, name: string, kind = 'Deployment') =>
  object('HorizontalPodAutoscaler', path, { spec: { scaleTargetRef: { kind, name } } });
const twoAutoscaled = (secondApp: string): Given => ({
  horizontalpodautoscalers: [autoscaler('shop/a', 'a'), autoscaler('shop/b', 'b')],
  deployments: [
    deployment('a', podSpec(), { matchLabels: { app: 'web' } }),
    deployment('b', podSpec(), { matchLabels: { app: secondApp } }),
  ],
  pods: [pod('web', {}, { metadata: { labels: { app: 'web' } } })],
});

const configMap = (metadata: object): Given => ({
  configmaps: [object('ConfigMap', 'shop/prices', { metadata })],
});
const managedBy = (manager: string, key: string): Given =>
  configMap({
    annotations: FROM_FILE,
    managedFields: [
      { manager: 'skein-manifests', fieldsV1: { 'f:data': { 'f:tea': {} } } },
      { manager, fieldsV1: { 'f:data': { '.': {}, [`f:${key}`]: {} } } },
    ],
  });

const CLAIM_STATUS = rule('resource.k8s.io', ['resourceclaims/status'], ['patch']);
const ALL_OF_DRA = rule('resource.k8s.io', ['*'], ['update', 'patch']);
const BUILT_IN = { 'kubernetes.io/bootstrapping': 'rbac-defaults' };

const daemon = (effect: string, tolerations: object[] = []): Given => ({
  nodes: [object('Node', 'node1', { spec: { taints: [{ key: 'gpu', effect }] } })],
  pods: [pod('agent', { nodeName: 'node1', tolerations }, ownedBy('DaemonSet', 'shop/agent'))],
});

const headless = (clusterIP: string, manager: string): Given => ({
  services: [object('Service', 'shop/db', { spec: { clusterIP } })],
  endpointslices: [
    object('EndpointSlice', 'shop/db-1', {
      metadata: {
        labels: {
          'service.kubernetes.io/headless': '',
          'kubernetes.io/service-name': 'db',
          'endpointslice.kubernetes.io/managed-by': manager,
        },
      },
    }),
  ],
});

const annotatedDeployment = (annotations: object): Given => ({
  deployments: [object('Deployment', 'shop/web', { metadata: { annotations }, spec: {} })],
});

const requesting = (memory: string, phase = 'Running'): Given => ({
  nodes: [node('8Gi', '7792Mi')],
  pods: [
    pod('big', podSpec({ nodeName: 'node1' }, { resources: { requests: { memory } } }), {
      status: { phase },
    }),
  ],
});

const serviceRange = (name: string) => ({
  servicecidrs: [object('ServiceCIDR', name, { spec: { cidrs: ['10.96.0.0/16'] } })],
});
const external = (...externalIPs: string[]): Given => ({
  ...serviceRange('kubernetes'),
  status: { podRanges: [{ cidr: '10.244.0.0/16', nodes: 1, nodesMax: 256 }] },
  services: [object('Service', 'shop/web', { spec: { externalIPs } })],
});

const matching = (operation: string, resource: string) => [
  { operations: [operation], apiGroups: [''], resources: [resource] },
];
const policy = (spec: object) => ({
  validatingadmissionpolicies: [object('ValidatingAdmissionPolicy', 'labels', { spec })],
});
const policyFor = (operation: string, resource: string) =>
  policy({ matchConstraints: { resourceRules: matching(operation, resource) } });
const webhook = (rules: object[], operator?: string) => ({
  validatingwebhookconfigurations: [
    object('ValidatingWebhookConfiguration', 'guard', {
      webhooks: [
        {
          name: 'exec.example.com',
          rules,
          objectSelector: operator ? { matchExpressions: [{ key: 'skip', operator }] } : {},
        },
      ],
    }),
  ],
});

const limited = (limits: object): Given => ({
  pods: [pod('web', podSpec({ resources: { limits: { cpu: '1' } } }, { resources: { limits } }))],
});
const some = (kind: string) => [object(kind, 'one')];

const CHECKS: Readonly<Record<string, Case & { readonly found: readonly string[] }>> = {
  'store-size': {
    hit: storeOf(100, '1Gi'),
    found: ['Node node1 (85 % of the quota for 1024 MiB of memory)'],
    misses: [
      storeOf(90, '1Gi'),
      storeOf(100, '1Gi', 4096 * MIB),
      { ...storeOf(100, '1Gi'), machines: [{ ...REPLICA, role: 'worker' }] },
    ],
  },
  'finished-pods': {
    hit: { pods: [...finished(12_500), ...finished(1, 'Failed')] },
    found: ['Namespace shop (12501 finished pods)'],
    misses: [{ pods: [...finished(12_500), pod('running')] }],
  },
  'node-controller-role': {
    hit: nodeController('false', ['list']),
    found: ['ClusterRole system:controller:node-controller'],
    misses: [nodeController('true', ['list']), nodeController('false', ['list', 'watch'])],
  },
  'loopback-probes': {
    hit: probing('::1', { [ENFORCE]: 'baseline', [`${ENFORCE}-version`]: 'v1.34' }),
    found: ['Deployment shop/web'],
    misses: [
      probing('', { [ENFORCE]: 'baseline' }),
      probing('127.0.0.1', { [ENFORCE]: 'privileged' }),
      probing('127.0.0.1', { [ENFORCE]: 'restricted', [`${ENFORCE}-version`]: 'v1.33' }),
    ],
  },
  'device-volumes': {
    hit: localVolume('/dev/sdb'),
    found: ['PersistentVolume disk (/dev/sdb)'],
    misses: [localVolume('/dev/sdb', { volumeMode: 'Block' }), localVolume('/dev/shm/cache')],
  },
  'rival-autoscalers': {
    hit: twoAutoscaled('web'),
    found: ['HorizontalPodAutoscaler shop/a', 'HorizontalPodAutoscaler shop/b'],
    misses: [
      twoAutoscaled('till'),
      { horizontalpodautoscalers: [autoscaler('shop/a', 'web'), autoscaler('office/a', 'web')] },
    ],
  },
  'scaled-claims': {
    hit: statefulSet({ persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' } }),
    found: ['StatefulSet shop/db'],
    misses: [statefulSet({ persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' } })],
  },
  'user-namespaces': {
    hit: {
      cronjobs: [
        object('CronJob', 'shop/report', {
          spec: { jobTemplate: { spec: { template: { spec: podSpec({ hostUsers: false }) } } } },
        }),
      ],
      pods: [pod('operated', { hostUsers: false }, ownedBy('Database', 'shop/db'))],
    },
    found: ['CronJob shop/report', 'Pod shop/operated'],
    misses: [{ pods: [pod('web', { hostUsers: true })] }],
  },
  'flux-annotations': {
    hit: configMap({
      annotations: FROM_FILE,
      labels: { 'kustomize.toolkit.fluxcd.io/ssa': 'Ignore' },
    }),
    found: ['ConfigMap shop/prices (ssa: Ignore)'],
    misses: [
      configMap({ annotations: { 'kustomize.toolkit.fluxcd.io/ssa': 'Ignore' } }),
      configMap({ annotations: { ...FROM_FILE, 'kustomize.toolkit.fluxcd.io/force': 'disabled' } }),
    ],
  },
  'former-fields': {
    hit: managedBy('kustomize-controller', 'coffee'),
    found: ['ConfigMap shop/prices (fields of kustomize-controller)'],
    misses: [managedBy('kustomize-controller', 'tea'), managedBy('kubectl-edit', 'coffee')],
  },
  'claim-permissions': {
    hit: role([CLAIM_STATUS]),
    found: ['ClusterRole own'],
    misses: [
      role([CLAIM_STATUS, rule('resource.k8s.io', ['resourceclaims/binding'], ['patch'])]),
      role([
        CLAIM_STATUS,
        {
          ...rule('resource.k8s.io', ['resourceclaims/driver'], ['associated-node:patch']),
          resourceNames: ['gpu.example.com'],
        },
      ]),
      role([CLAIM_STATUS], { metadata: { name: 'system:kube-scheduler', labels: BUILT_IN } }),
      role([ALL_OF_DRA]),
    ],
  },
  'max-unavailable': {
    hit: statefulSet({ updateStrategy: { rollingUpdate: { maxUnavailable: '30%' } } }),
    found: ['StatefulSet shop/db'],
    misses: [statefulSet({ updateStrategy: { rollingUpdate: { maxUnavailable: 1 } } })],
  },
  'tainted-daemons': {
    hit: daemon('NoSchedule'),
    found: ['Pod shop/agent (node1 has the taint gpu)'],
    misses: [daemon('PreferNoSchedule'), daemon('NoSchedule', [{ operator: 'Exists' }])],
  },
  'headless-slices': {
    hit: headless('10.96.0.9', 'staff'),
    found: ['EndpointSlice shop/db-1'],
    misses: [headless('None', 'staff'), headless('10.96.0.9', 'endpointslice-controller.k8s.io')],
  },
  'stored-rollbacks': {
    hit: annotatedDeployment({ 'deprecated.deployment.rollback.to': '0' }),
    found: ['Deployment shop/web'],
    misses: [annotatedDeployment({ 'deployment.kubernetes.io/revision': '2' })],
  },
  'volume-fault': {
    hit: {
      machines: [REPLICA, { ...UPGRADED, name: 'node2' }, WITNESS],
      replicatedvolumes: some('ReplicatedVolume'),
      pods: [pod('web', { nodeName: 'node1' })],
    },
    found: ['Node node1 (pods: 1)'],
    misses: [{}, { machines: [UPGRADED, WITNESS], replicatedvolumes: some('ReplicatedVolume') }],
  },
  'old-witnesses': {
    hit: { machines: [UPGRADED, WITNESS] },
    found: ['witness cloud'],
    misses: [{ machines: [REPLICA, { ...WITNESS, release: '0.5.0' }] }],
  },
  'serving-workers': {
    hit: { machines: [{ ...REPLICA, role: 'worker' }] },
    found: ['Node node1'],
    misses: [
      { machines: [{ ...REPLICA, role: 'untrusted-worker' }] },
      { machines: [{ ...REPLICA, role: 'worker' }], status: { level: 5 } },
    ],
  },
  'session-verb': {
    hit: role([rule('*', ['*'], ['get', 'list'])]),
    found: ['ClusterRole own'],
    misses: [
      role([rule('', ['pods/exec'], ['get', 'create'])]),
      role([rule('', ['pods', 'pods/log'], ['get'])]),
      role([rule('*', ['*'], ['get'])], { aggregationRule: {} }),
    ],
  },
  'memory-reserve': {
    hit: requesting('6803Mi'),
    found: ['Node node1 (pods request 6803 MiB, and 6802 MiB will be allocatable)'],
    misses: [
      requesting('6802Mi'),
      requesting('6803Mi', 'Succeeded'),
      { ...requesting('6803Mi'), machines: [UPGRADED, WITNESS] },
    ],
  },
  'service-ranges': {
    hit: serviceRange('more'),
    found: ['ServiceCIDR more (10.96.0.0/16)'],
    misses: [serviceRange('kubernetes'), { ...serviceRange('more'), status: { level: 5 } }],
  },
  'external-addresses': {
    hit: external('10.244.3.4', '10.96.0.7', '192.0.2.1'),
    found: ['Service shop/web (10.244.3.4, 10.96.0.7)'],
    misses: [external('10.245.0.1')],
  },
  'connect-rules': {
    hit: { ...policyFor('*', '*/*'), ...webhook(matching('CONNECT', 'nodes/*')) },
    found: [
      'ValidatingAdmissionPolicy labels',
      'ValidatingWebhookConfiguration guard (exec.example.com)',
    ],
    misses: [
      policyFor('*', '*'),
      policyFor('CREATE', '*/*'),
      webhook(matching('CONNECT', 'pods/exec')),
    ],
  },
  'session-webhooks': {
    hit: webhook(matching('CONNECT', 'pods/exec'), 'DoesNotExist'),
    found: ['ValidatingWebhookConfiguration guard (exec.example.com)'],
    misses: [
      webhook(matching('CONNECT', 'pods/exec')),
      webhook(matching('CONNECT', 'pods/exec'), 'Exists'),
      webhook(matching('*', 'pods'), 'DoesNotExist'),
    ],
  },
  'audit-annotations': {
    hit: policy({ failurePolicy: 'Fail', auditAnnotations: [{ key: 'size' }] }),
    found: ['ValidatingAdmissionPolicy labels'],
    misses: [
      policy({ failurePolicy: 'Ignore', auditAnnotations: [{ key: 'size' }] }),
      policy({ failurePolicy: 'Fail' }),
    ],
  },
  'pod-limits': {
    hit: limited({ memory: '1Gi' }),
    found: ['Pod shop/web'],
    misses: [limited({ cpu: '500m' })],
  },
};

const ONLY_CHARTS = { helmcharts: some('HelmChart') };
const ONLY_FILES = { manifests: some('Manifest') };
const IN_FLEET = { hit: { hubs: some('Hub') }, misses: [ONLY_FILES] };
const WITH_CHARTS = { hit: ONLY_CHARTS, misses: [ONLY_FILES] };
const WITH_FILES = { hit: ONLY_FILES, misses: [ONLY_CHARTS] };
const WITH_BACKUPS = { hit: { backupschedules: some('BackupSchedule') }, misses: [{}] };

/** The checks by hand that only some clusters need. */
const BY_HAND: Readonly<Record<string, Case>> = {
  'store-size': { hit: storeOf(11, '16Gi'), misses: [storeOf(9, '16Gi')] },
  clocks: { hit: { machines: [REPLICA, WITNESS] }, misses: [{}] },
  'witness-unit': {
    hit: { machines: [REPLICA, WITNESS] },
    misses: [{ machines: [REPLICA, UPGRADED] }],
  },
  'loopback-probes': {
    hit: probing('127.0.0.1', {}),
    misses: [probing('127.0.0.1', { [ENFORCE]: 'privileged' }), probing('', {})],
  },
  'device-volumes': {
    hit: localVolume('/mnt/disk'),
    misses: [
      localVolume(
        '/mnt/disk',
        {},
        { annotations: { 'pv.kubernetes.io/provisioned-by': 'skein.io/local' } },
      ),
      {
        ...localVolume('/mnt/disk'),
        pods: [
          pod(
            'db',
            { volumes: [{ persistentVolumeClaim: { claimName: 'data' } }] },
            { status: { phase: 'Running' } },
          ),
        ],
      },
    ],
  },
  'rival-autoscalers': {
    hit: {
      horizontalpodautoscalers: [autoscaler('shop/a', 'a', 'Rollout'), autoscaler('shop/b', 'b')],
    },
    misses: [
      twoAutoscaled('till'),
      { horizontalpodautoscalers: [autoscaler('shop/a', 'a', 'Rollout')] },
    ],
  },
  'flux-annotations': { hit: ONLY_CHARTS, misses: [{}] },
  'former-fields': WITH_FILES,
  'chart-conflicts': WITH_CHARTS,
  'deployment-050': { hit: { gitrepositories: some('GitRepository') }, misses: [{}] },
  'fleet-050': IN_FLEET,
  'sites-050': IN_FLEET,
  'witness-proxy': { hit: { machines: [REPLICA, WITNESS] }, misses: [{}] },
  'loop-devices': { hit: { replicatedvolumes: some('ReplicatedVolume') }, misses: [{}] },
  'checkout-chaos': { hit: { nodechaos: some('NodeChaos') }, misses: [{}] },
  'deployment-040': WITH_FILES,
  'device-taints': { hit: { resourceslices: some('ResourceSlice') }, misses: [{}] },
  'charts-040': WITH_CHARTS,
  'backups-040': WITH_BACKUPS,
  'chaos-040': { hit: { gamedays: some('GameDay') }, misses: [{}] },
  'fleet-040': IN_FLEET,
  'fleet-after-040': IN_FLEET,
  'old-backup-runs': WITH_BACKUPS,
  'routed-pools': { hit: { addresspools: some('AddressPool') }, misses: [{}] },
  'volumes-040': { hit: { replicatedvolumes: some('ReplicatedVolume') }, misses: [{}] },
};

t.test('upgrade check: every check has a case in this file', async (t) => {
  const ids = (notes: typeof NOTES) => notes.map(({ id }) => id).sort();
  t.strictSame(Object.keys(CHECKS).sort(), ids(NOTES.filter(({ check }) => check)));
  t.strictSame(Object.keys(BY_HAND).sort(), ids(NOTES.filter(({ byHand }) => byHand?.when)));
});

for (const [id, { hit, found, misses }] of Object.entries(CHECKS)) {
  t.test(`upgrade check: ${id} finds its objects, and no near miss`, async (t) => {
    const foundIn = (given: Given) => reportOn(given).applies.find((one) => one.id === id)?.found;
    t.strictSame(foundIn(hit), found);
    for (const [at, miss] of misses.entries()) t.equal(foundIn(miss), undefined, `miss ${at}`);
  });
}

for (const [id, { hit, misses }] of Object.entries(BY_HAND)) {
  t.test(`upgrade check: ${id} is a check by hand only where it may apply`, async (t) => {
    const isListed = (given: Given) => reportOn(given).byHand.some((one) => one.id === id);
    t.ok(isListed(hit));
    for (const [at, miss] of misses.entries()) t.notOk(isListed(miss), `miss ${at}`);
  });
}

t.test('upgrade check: a role that only seems to suffice for claims is found', async (t) => {
  const binding = (verb: string) => rule('resource.k8s.io', ['resourceclaims/binding'], [verb]);
  const driver = rule('resource.k8s.io', ['resourceclaims/driver'], ['associated-node:update']);
  const frozen = {
    name: 'system:kube-scheduler',
    labels: BUILT_IN,
    annotations: { 'rbac.authorization.kubernetes.io/autoupdate': 'false' },
  };
  const cases: Record<string, Given> = {
    'a scheduler with another verb': role([CLAIM_STATUS, binding('update')]),
    'a driver with another verb': role([CLAIM_STATUS, driver]),
    'a Role, which cannot grant the binding': {
      roles: [object('Role', 'shop/own', { rules: [CLAIM_STATUS, binding('patch')] })],
    },
    'a wildcard beside a driver': { ...role([ALL_OF_DRA]), resourceslices: some('ResourceSlice') },
    'a copy of a built-in role': role([CLAIM_STATUS], { metadata: { labels: BUILT_IN } }),
    'a built-in role that is not updated': role([CLAIM_STATUS], { metadata: frozen }),
  };
  for (const [name, given] of Object.entries(cases))
    t.match(reportOn(given).applies, [{ id: 'claim-permissions', foundCount: 1 }], name);
});

t.test('upgrade check: the quota of one replica does not stand for the others', async (t) => {
  const isListed = (given: Given) => reportOn(given).byHand.some(({ id }) => id === 'store-size');
  const given = storeOf(100, '1Gi', 4096 * MIB);
  t.notOk(isListed(given));
  t.ok(isListed({ ...given, machines: [REPLICA, { ...REPLICA, name: 'node2' }] }));
});
