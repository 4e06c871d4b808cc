/** The plan's decisions for objects that the story with the real Kubernetes does not have. */

import { gzipSync } from 'node:zlib';
import t from 'tap';
import { generatedNameOf } from '../../../agents/common/manifests/hook-name.ts';
import type { Saved } from '../../../src/extension/portable.ts';
import { inventoryOf } from '../../../src/features/import/clusters/inventory.ts';
import { describeReport } from '../../../src/features/import/describe-report.ts';
import { creationOf, needsStatus, updateOf } from '../../../src/features/import/plan/copy.ts';
import { type Plan, planImport, type Step } from '../../../src/features/import/plan/plan.ts';
import { patched } from '../../../src/features/import/plan/switches.ts';
import { validateJobStatus } from '../../../src/resources/batch/job-status-validation.ts';
import type { Job } from '../../../src/resources/generated/kinds.ts';
import type { KubeObject } from '../../../src/resources/types.ts';

const RESOURCES: Readonly<Record<string, string>> = {
  Deployment: 'deployments.apps',
  DaemonSet: 'daemonsets.apps',
  ReplicaSet: 'replicasets.apps',
  CronJob: 'cronjobs.batch',
  Job: 'jobs.batch',
  StorageClass: 'storageclasses.storage.k8s.io',
  ClusterRole: 'clusterroles.rbac.authorization.k8s.io',
  ClusterRoleBinding: 'clusterrolebindings.rbac.authorization.k8s.io',
  Endpoints: 'endpoints',
  ValidatingWebhookConfiguration: 'validatingwebhookconfigurations.admissionregistration.k8s.io',
  HelmChart: 'helmcharts.helm.cattle.io',
  HelmChartConfig: 'helmchartconfigs.helm.cattle.io',
  BackupSchedule: 'backupschedules.skein.io',
  CiliumNetworkPolicy: 'ciliumnetworkpolicies.cilium.io',
  PodPreset: 'podpresets.settings.k8s.io',
  PodSecurityPolicy: 'podsecuritypolicies.policy',
};

/** `Kind namespace/name` or `Kind name`. */
function object(title: string, fields: object = {}): Saved {
  const [kind = '', key = ''] = title.split(' ');
  const [name = '', namespace] = key.split('/').toReversed();
  const resource = RESOURCES[kind] ?? `${kind.toLowerCase()}s`;
  const metadata = { name, ...(namespace && { namespace }) };
  return { resource, object: patched({ apiVersion: 'v1', kind, metadata }, fields) };
}

const podSpec = (more: object = {}) => ({
  containers: [{ name: 'main', image: 'app:1' }],
  ...more,
});
const workload = (title: string, pod: object = {}, fields: object = {}) =>
  object(title, patched({ spec: { replicas: 2, template: { spec: podSpec(pod) } } }, fields));
const claim = (spec: object = {}) =>
  object('PersistentVolumeClaim shop/data', { spec: { volumeName: 'old', ...spec } });
const MOUNT = { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] };
const NODES = [object('Node a'), object('Node b')];
const release = (name: string, namespace = 'shop') => ({
  metadata: {
    annotations: { 'meta.helm.sh/release-name': name, 'meta.helm.sh/release-namespace': namespace },
  },
});
const controlledBy = (kind: string, apiVersion = 'apps/v1') => ({
  metadata: { ownerReferences: [{ apiVersion, kind, name: 'owner', uid: '1', controller: true }] },
});

function planOf(old: readonly Saved[], present: readonly Saved[] = NODES, id = 'old'): Plan {
  const served = old.filter(({ resource }) => !resource.startsWith('podpresets'));
  const versions = new Map(served.map(({ resource }) => [resource, ['v1']]));
  return planImport({
    source: inventoryOf({ id, objects: old, versions, unread: [] }),
    target: inventoryOf({ id: 'new', objects: present, versions, unread: [] }),
  });
}

/** The objects in Skein after the plan's writes. */
function written({ steps }: Plan): Saved[] {
  return steps.map(({ copy, live }) => ({
    resource: copy.original.resource,
    object: live ? patched(live, updateOf(copy, live)) : creationOf(copy),
  }));
}

const changed = (saved: Saved | undefined, patch: object): Saved => ({
  resource: saved?.resource ?? '',
  object: patched(saved?.object as KubeObject, patch),
});
const heldOf = ({ entries }: Plan) =>
  entries.filter(({ isHeld }) => isHeld).map(({ name }) => name);
const textOf = ({ entries: objects, unread, vanished }: Plan) =>
  describeReport({ state: 'planned', objects, unread, vanished, claims: [], stopCommands: [] });
const COMPLETE = { metadata: { annotations: { 'skein.io/import-data': 'complete' } } };

t.test('import plan: each object gets its fate', async (t) => {
  const done = { status: { conditions: [{ type: 'Complete', status: 'True' }] } };
  const cases: [Saved, string, RegExp?][] = [
    [workload('Deployment longhorn-system/ui'), 'replaced', /^Longhorn/],
    [workload('DaemonSet kube-system/kube-proxy'), 'replaced', /pod network/],
    [workload('DaemonSet kube-system/kube-vip-ds'), 'replaced', /AddressPool/],
    [workload('Deployment cattle-system/cattle-cluster-agent'), 'replaced', /register/],
    [object('ClusterRole speaker', release('lb', 'metallb-system')), 'replaced', /^MetalLB/],
    [object('Secret kube-system/bootstrap-token-abcdef'), 'replaced'],
    [object('Secret kube-system/skein-fleet-hub'), 'replaced'],
    [object('ClusterTrustBundle kubernetes.io:kube-apiserver-serving:1'), 'replaced'],
    [workload('Deployment traefik/traefik', {}, release('traefik', 'traefik')), 'unchanged'],
    [workload('Deployment shop/coredns'), 'unchanged'],
    [object('Secret kube-system/traefik-dashboard-users'), 'unchanged'],
    [object('Namespace cilium-test'), 'unchanged'],
    [
      object('ClusterRole mine', { metadata: { labels: { 'kubernetes.io/bootstrapping': 'x' } } }),
      'unchanged',
    ],
    [object('Endpoints shop/printer'), 'unchanged'],
    [
      object('Secret shop/robot-token-x7k2p', {
        metadata: { annotations: { 'kubernetes.io/service-account.name': 'robot' } },
      }),
      'left',
    ],
    [workload('Job shop/seed', {}, patched(done, { spec: { suspend: false } })), 'unchanged'],
    [workload('Job shop/nightly-1', {}, patched(done, controlledBy('CronJob'))), 'left'],
    [workload('Job shop/init', {}, controlledBy('Database')), 'left'],
    [workload('Job shop/init', {}, patched(done, controlledBy('Database'))), 'changed'],
    [
      object('Pod shop/gated', { spec: podSpec({ schedulingGates: [{ name: 'a' }] }) }),
      'unsupported',
    ],
    [workload('Job shop/seed'), 'changed', /run twice/],
    [object('Pod shop/once', { spec: podSpec({ restartPolicy: 'Never' }) }), 'unsupported'],
    [object('PersistentVolume kept', { spec: {}, status: { phase: 'Released' } }), 'unsupported'],
    [object('HelmChartConfig kube-system/traefik'), 'unsupported', /middlewares/],
    [object('CiliumNetworkPolicy shop/closed'), 'unsupported', /nothing enforces/],
    [object('BackupSchedule nightly'), 'unsupported', /both clusters/],
    [object('PodSecurityPolicy strict'), 'unsupported', /nothing enforces.*pod-security/],
    [object('PodPreset shop/proxy'), 'unsupported', /does not serve PodPreset/],
  ];
  for (const [saved, fate, reason] of cases) {
    const plan = planOf([saved]);
    const title = `${saved.resource}/${saved.object.metadata.name}`;
    t.match(plan.entries, [{ fate, ...(reason && { reason }) }], title);
    t.equal(plan.steps.length, Number(fate.endsWith('changed')), title);
  }
  t.match(written(planOf([workload('Job shop/seed')])), [{ object: { spec: { suspend: true } } }]);
});

t.test(
  'import plan: a Job gets a valid final status, unless it was resumed in Skein',
  async (t) => {
    const failed = { type: 'Failed', status: 'True', lastTransitionTime: '2024-01-01T00:00:00Z' };
    const running = workload('Job shop/seed', {}, { spec: { suspend: false } });
    const ended = changed(running, { status: { active: 1, failed: 1, conditions: [failed] } });
    const [suspended] = written(planOf([running])) as [Saved];
    const [{ copy }] = planOf([ended], [suspended]).steps as [Step];
    const final = changed(suspended, { status: JSON.parse(JSON.stringify(copy.status)) });
    t.strictSame(validateJobStatus(final.object as Job, suspended.object as Job), []);
    t.equal(needsStatus(copy, suspended.object), true);
    t.match(written(planOf([ended], [suspended])), [{ object: { spec: { suspend: true } } }]);
    t.match(written(planOf([ended], [final])), [{ object: { spec: { suspend: false } } }]);
    t.equal(needsStatus(copy, changed(suspended, { spec: { suspend: false } }).object), false);
    const paused = changed(suspended, { status: { startTime: failed.lastTransitionTime } });
    t.equal(needsStatus(copy, paused.object), false);
  },
);

t.test("import plan: a generated hook's last run gets the name that Skein gives it", async (t) => {
  const annotations = { 'argocd.argoproj.io/hook': 'PreSync' };
  const run = (name: string, day: number) =>
    object(`Job shop/${name}`, {
      metadata: { generateName: 'migrate-', annotations, creationTimestamp: `2024-01-0${day}` },
      spec: { template: { metadata: { labels: { 'job-name': name } }, spec: podSpec() } },
      status: { conditions: [{ type: 'Complete', status: 'True' }] },
    });
  const old = [run('migrate-new', 2), run('migrate-old', 1)];
  const name = generatedNameOf('migrate-', { stage: { phase: -1, wave: 0 } });
  const plan = planOf(old);
  t.match(plan.entries, [
    { name, fate: 'changed', reason: /was migrate-new/ },
    { name: 'migrate-old' },
  ]);
  const template = { metadata: { labels: { 'job-name': name } } };
  t.match(written(plan)[0]?.object, { metadata: { name }, spec: { template } });
  t.strictSame(planOf(old, written(plan)).vanished, []);
});

t.test('import plan: it warns of a deleted Job that a deployer has recorded', async (t) => {
  const of = (resource: string, fields: object): Saved => ({
    ...object('Deployer shop/shop', fields),
    resource,
  });
  const job = { group: 'batch', kind: 'Job', namespace: 'shop', name: 'seed' };
  const application = (status: object, server = 'https://kubernetes.default.svc') =>
    of('applications.argoproj.io', { spec: { destination: { server } }, status });
  const manifest =
    '---\nkind: Service\nmetadata: {name: web}\n---\nkind: Job\nmetadata: {name: seed}\n';
  const deployers = [
    application({ resources: [job] }),
    application({ operationState: { syncResult: { resources: [job] } } }),
    of('kustomizations.kustomize.toolkit.fluxcd.io', {
      status: {
        inventory: { entries: [{ id: 'shop_web__Service' }, { id: 'shop_seed_batch_Job' }] },
      },
    }),
    of('secrets', {
      type: 'helm.sh/release.v1',
      metadata: { labels: { status: 'deployed' } },
      data: { release: btoa(gzipSync(JSON.stringify({ manifest })).toString('base64')) },
    }),
    of('addons.k3s.cattle.io', {
      metadata: { annotations: { 'addon.k3s.cattle.io/gvks': '/v1, Kind=Pod;batch/v1, Kind=Job' } },
    }),
  ];
  const annotations = {
    'objectset.rio.cattle.io/owner-gvk': 'k3s.cattle.io/v1, Kind=Addon',
    'objectset.rio.cattle.io/owner-name': 'shop',
  };
  const present = workload('Job shop/seed', {}, { metadata: { annotations } });
  const warningsOf = (...objects: Saved[]) => planOf(objects).entries[0]?.warnings;
  for (const deployer of deployers) {
    t.match(warningsOf(deployer), { length: 1, 0: /Job .*runs it again/ }, deployer.resource);
    t.strictSame(warningsOf(deployer, present), [], deployer.resource);
  }
  t.strictSame(warningsOf(application({ resources: [job] }, 'https://other.example')), []);
});

t.test("import plan: a change of finalizers leaves Skein's own", async (t) => {
  const having = (saved: Saved | undefined, ...finalizers: string[]) =>
    changed(saved, { metadata: { finalizers } });
  const [copy] = written(planOf([having(claim(), 'example.com/a', 'external-attacher/x')]));
  t.strictSame(copy?.object.metadata.finalizers, ['example.com/a']);
  const live = having(copy, 'example.com/a', 'kubernetes.io/pvc-protection');
  const [updated] = written(planOf([having(claim(), 'example.com/b')], [live]));
  t.strictSame(updated?.object.metadata.finalizers, [
    'kubernetes.io/pvc-protection',
    'example.com/b',
  ]);
});

t.test('import plan: a pod of an old Kubernetes loses the token that stays behind', async (t) => {
  const [token, own] = [{ name: 'default-token-x7k2p' }, { name: 'own' }];
  const specOf = (volumes: object[]) => ({
    serviceAccountName: 'default',
    volumes,
    containers: [{ volumeMounts: volumes }],
  });
  const [copy] = written(planOf([object('Pod kube-system/bare', { spec: specOf([token, own]) })]));
  t.same((copy?.object as { spec?: object } | undefined)?.spec, specOf([own]));
});

t.test('import plan: a class keeps its name, and a claim a class that can serve it', async (t) => {
  const longhorn = object('StorageClass longhorn', {
    provisioner: 'driver.longhorn.io',
    parameters: { numberOfReplicas: '3' },
  });
  const classOf = (present: Saved[]) => written(planOf([longhorn], present))[0]?.object;
  t.match(classOf(NODES), { provisioner: 'replicated.skein.io', parameters: undefined });
  t.match(classOf(NODES.slice(1)), { provisioner: 'skein.io/local' }, 'one node has one copy');
  const volume = (server: string) =>
    object('PersistentVolume old', { spec: { nfs: { server } }, status: { phase: 'Bound' } });
  const cases: [spec: object, more: Saved[], name: string, data: string][] = [
    [{ storageClassName: 'longhorn' }, [], 'longhorn', 'copied'],
    [{ storageClassName: 'longhorn', accessModes: ['ReadWriteMany'] }, [], 'local', 'copied'],
    [{ storageClassName: 'manual' }, [], 'local', 'copied'],
    [{ storageClassName: 'manual' }, [volume('nas.example')], 'manual', 'shared'],
    [{ storageClassName: 'manual' }, [volume('nfs.storage.svc.cluster.local')], 'local', 'copied'],
  ];
  for (const [spec, more, name, data] of cases) {
    const plan = planOf([longhorn, ...more, claim(spec)]);
    const copy = written(plan).at(-1)?.object as { spec?: Record<string, unknown> };
    t.same(
      [copy.spec?.['storageClassName'], copy.spec?.['volumeName'], plan.claims[0]?.data],
      [name, data === 'shared' ? 'old' : undefined, data],
    );
  }
});

t.test('import plan: a shared claim that 0.5.0 copied gets no immutable field', async (t) => {
  const volume = object('PersistentVolume old', {
    spec: { nfs: { server: 'nas.example' } },
    status: { phase: 'Bound' },
  });
  const selector = { matchLabels: { disk: 'nas' } };
  const old = [volume, claim({ selector })];
  t.match(written(planOf(old)).at(-1)?.object, { spec: { selector } });
  const plan = planOf(old, written(planOf([volume, claim()])));
  t.match(written(plan).at(-1)?.object, { spec: { selector: undefined } });
  t.match(plan.entries.at(-1), { fate: 'changed', fields: ['spec.selector'] });
});

t.test('import plan: it warns of what the API cannot know', async (t) => {
  const loaded = object('Pod shop/web-1', {
    ...controlledBy('ReplicaSet'),
    spec: podSpec(),
    status: { containerStatuses: [{ name: 'main', imageID: 'sha256:1234' }] },
  });
  const service = object('Service shop/db', { spec: { clusterIP: '10.43.7.1' } });
  const chart = (title: string, spec: object) => object(`HelmChart ${title}`, { spec });
  const cases: [Saved[], RegExp][] = [
    [
      [workload('Deployment shop/web', { nodeName: 'pi1' }), object('Node pi1')],
      /old nodes \(pi1\)/,
    ],
    [[workload('Deployment shop/web', { volumes: [{ hostPath: { path: '/srv' } }] })], /\/srv/],
    [[claim(), object('PersistentVolume old', { spec: { csi: { readOnly: true } } })], /read-only/],
    [[workload('Deployment shop/web'), loaded], /app:1 came from no registry/],
    [[object('ConfigMap shop/web', { data: { db: '10.43.7.1:5432' } }), service], /write db\.shop/],
    [[chart('kube-system/web', { repo: 'https://charts.example', chart: 'web' })], /spec\.version/],
    [[chart('team/web', { targetNamespace: 'shop' })], /no rights in shop/],
    [[chart('kube-system/web', { chart: 'https://x/static/charts/web-1.tgz' })], /web-1\.tgz/],
  ];
  for (const [objects, text] of cases) t.match(planOf(objects).entries[0]?.warnings, [text]);
  const having = object('Node a', { status: { images: [{ names: ['docker.io/library/app:1'] }] } });
  t.same(planOf([workload('Deployment shop/web'), loaded], [having]).entries[0]?.warnings, []);
});

t.test('import plan: a warning ends when the copy in Skein is corrected', async (t) => {
  const pi = object('Node pi1', { metadata: { labels: { disk: 'ssd' } } });
  for (const kind of ['Deployment', 'DaemonSet']) {
    const old = [
      workload(`${kind} shop/web`, { nodeSelector: { disk: 'ssd' }, ...MOUNT }),
      pi,
      claim(),
    ];
    const copies = written(planOf(old));
    const warningsWith = (nodeSelector: object) => {
      const patch = { spec: { template: { spec: { nodeSelector } } } };
      const present = copies.map((one) => (one.object.kind === kind ? changed(one, patch) : one));
      return planOf(old, [...NODES, ...present]).entries[0]?.warnings;
    };
    t.match(warningsWith({}), [/old nodes \(pi1\)/], kind);
    t.same(warningsWith({ disk: null }), [], kind);
  }
});

t.test('import plan: whoever may start pods waits for the claims', async (t) => {
  const grant = (account: string, verbs: string[], resources: string[]) => [
    object(`ClusterRole ${account}`, { rules: [{ apiGroups: ['', 'apps'], verbs, resources }] }),
    object(`ClusterRoleBinding ${account}`, {
      roleRef: { kind: 'ClusterRole', name: account },
      subjects: [{ kind: 'ServiceAccount', namespace: 'kube-system', name: account }],
    }),
    workload(`Deployment kube-system/${account}`, { serviceAccountName: account }),
  ];
  const tools = [
    ...grant('scaler', ['patch'], ['deployments/scale']),
    ...grant('operator', ['create'], ['pods']),
    ...grant('monitor', ['list', 'watch'], ['*']),
    object('HelmChart kube-system/web', { spec: {} }),
  ];
  t.same(heldOf(planOf([...tools, claim()])), ['scaler', 'operator', 'web']);
  const { stops } = planOf([workload('Deployment shop/web'), ...tools]);
  t.same(
    stops.map((words) => words[3]),
    ['deployment/scaler', 'deployment/operator', 'deployment/web'],
    'also without claims they stop first, or they would start the others again',
  );
});

t.test('import plan: clients stop before the servers of their data', async (t) => {
  const old = [claim(), workload('Deployment shop/db', MOUNT), workload('Deployment shop/web')];
  t.same(
    planOf(old).stops.map((words) => words[3]),
    ['deployment/web', 'deployment/db'],
  );
});

t.test('import plan: only what serves its own cluster runs in both', async (t) => {
  const running = (image: string) => ({ containers: [{ image }] });
  const labelled = (app: string) => ({ spec: { template: { metadata: { labels: { app } } } } });
  const webhooks = [{ clientConfig: { service: { namespace: 'shop', name: 'policy' } } }];
  const plan = planOf([
    workload('Deployment shop/consumer', {}, labelled('consumer')),
    workload('Deployment other/namesake', {}, labelled('policy')),
    workload('Deployment kube-system/dns', running('x.io/external-dns:1')),
    workload('Deployment shop/policy', {}, labelled('policy')),
    object('Service shop/policy', { spec: { selector: { app: 'policy' } } }),
    object('ValidatingWebhookConfiguration policy', { webhooks }),
    object('DaemonSet shop/exporter', { spec: { template: { spec: podSpec() } } }),
    workload('Deployment kube-system/tunnel'),
    workload('Deployment disks/driver', running('x.io/sig-storage/csi-attacher:v4')),
    workload('Deployment disks/server'),
  ]);
  t.same(heldOf(plan), ['consumer', 'namesake', 'dns']);
  t.equal(plan.stops.length, 3);
  t.match(
    textOf(plan),
    'Runs in both clusters:\n  Deployment shop/policy, kube-system/tunnel, disks/driver, disks/server\n  DaemonSet shop/exporter\n\n',
  );
});

t.test('import plan: an application starts after its original, and with the data', async (t) => {
  const web = (replicas: number) => workload('Deployment shop/web', {}, { spec: { replicas } });
  const [data, held] = written(planOf([claim(), web(2)])) as [Saved, Saved];
  t.same(heldOf(planOf([claim(), web(0)], [data, held])), ['web'], 'the last copy may yet fail');
  const filled = changed(data, COMPLETE);
  t.same(heldOf(planOf([claim(), web(2)], [filled, held])), ['web']);
  t.match(written(planOf([claim(), web(0)], [filled, held]))[1], web(2));
  const early = planOf([claim(), web(2)], [data, changed(held, { spec: { replicas: 1 } })]);
  t.match(written(early)[1], web(1), 'its user may start it earlier');
  t.match(early, { stops: { length: 0 }, entries: [Object, { runsInBoth: true }] });
});

t.test('import plan: a return to the old cluster leaves a complete claim stale', async (t) => {
  const db = (replicas: number) => workload('Deployment shop/db', MOUNT, { spec: { replicas } });
  const [data, held] = written(planOf([claim(), db(1)])) as [Saved, Saved];
  const cutOver = planOf([claim(), db(0)], [changed(data, COMPLETE), held]);
  t.same(cutOver.entries[0]?.warnings, []);
  const [filled, started] = written(cutOver) as [Saved, Saved];
  for (const copy of [held, changed(started, { spec: { replicas: 0 } })]) {
    const { entries, stops } = planOf([claim(), db(1)], [filled, copy]);
    t.match(entries[0]?.warnings, [/no run copies .* delete the claim in Skein/]);
    t.equal(stops.length, 1);
  }
});

t.test('import plan: the old cluster is quiet only when nothing can write', async (t) => {
  const stopped = { spec: { replicas: 0 } };
  const pod = (fields: object) => object('Pod shop/db-1', { spec: podSpec(MOUNT), ...fields });
  const cron = { spec: { jobTemplate: { spec: { template: { spec: podSpec(MOUNT) } } } } };
  const cases: [Saved, RegExp | undefined][] = [
    [workload('Deployment shop/db', MOUNT), /^scale -n shop deployment\/db --replicas=0$/],
    [workload('Deployment shop/db', MOUNT, stopped), undefined],
    [workload('Deployment kube-system/db', MOUNT), undefined],
    [workload('ReplicaSet shop/db', MOUNT, controlledBy('Rollout', 'argoproj.io/v1')), /^scale/],
    [object('DaemonSet shop/db', { spec: { template: { spec: podSpec(MOUNT) } } }), /nodeSelector/],
    [object('CronJob shop/db', cron), /"suspend":true/],
    [workload('Job shop/db', MOUNT), /^wait .*Complete/],
    [pod(controlledBy('ReplicaSet')), /^wait .*delete/],
    [pod(controlledBy('Cluster', 'postgresql.example/v1')), /^delete/],
    [pod({ status: { phase: 'Succeeded' } }), undefined],
  ];
  for (const [saved, command] of cases) {
    const { stops, isQuiet } = planOf([claim(), saved]);
    t.equal(isQuiet, command === undefined, saved.resource);
    t.match(
      stops.map((words) => words.join(' ')),
      command ? [command] : { length: 0 },
    );
  }
});

t.test('import plan: a switch follows the original up, and never down', async (t) => {
  const db = (replicas: number) => workload('Deployment shop/db', MOUNT, { spec: { replicas } });
  const run = (replicas: number, present: Saved[]) =>
    written(planOf([claim(), db(replicas)], present));
  const replicasOf = ([, copy]: Saved[]) =>
    (copy?.object as { spec: { replicas: number } } | undefined)?.spec.replicas;
  const [data, held] = run(0, run(3, run(2, [])));
  t.equal(replicasOf([data, held] as Saved[]), 0, 'stopped while the data is behind');
  const filled = [changed(data, COMPLETE), held] as Saved[];
  t.equal(replicasOf(run(3, filled)), 0, 'and while the old one runs again');
  const started = run(0, filled);
  t.equal(replicasOf(started), 3, 'it starts with the last count that ran');
  t.equal(replicasOf(run(0, started)), 3);
  t.equal(replicasOf(run(3, started)), 3, 'what runs in Skein is not stopped');
  t.match(planOf([claim(), db(3)], started).entries[1]?.warnings, [/runs in both/]);
  const scaled = [started[0], changed(started[1], { spec: { replicas: 7 } })] as Saved[];
  t.equal(replicasOf(run(5, scaled)), 7, "a user's count stays");
  t.match(planOf([claim(), db(0)]).entries[1]?.warnings, [/never seen it run/]);
});

t.test('import plan: a claim that another has made is neither filled nor trusted', async (t) => {
  const old = [claim(), workload('Deployment shop/db', MOUNT, { spec: { replicas: 0 } })];
  const [ofOther] = written(planOf(old, [], 'another cluster'));
  for (const present of [claim(), changed(ofOther, COMPLETE)]) {
    const plan = planOf(old, [present]);
    t.match(plan.claims, [{ data: 'taken' }]);
    t.same(heldOf(plan), ['db']);
    t.same(
      plan.steps.map(({ entry }) => entry.kind),
      ['Deployment'],
    );
  }
  t.same(planOf(old, [changed(claim(), COMPLETE)]).claims, [], 'unless its user says so');
});

t.test('import plan: Services precede whatever may allocate a node port', async (t) => {
  const old = [workload('Deployment shop/web'), object('Secret shop/key')];
  const { steps } = planOf([
    ...old,
    object('Service shop/web', { spec: {} }),
    object('Namespace shop'),
  ]);
  t.same(
    steps.map(({ entry }) => entry.kind),
    ['Namespace', 'Service', 'Secret', 'Deployment'],
  );
});

t.test('import plan: the text of objects cannot drive the terminal', async (t) => {
  t.match(textOf(planOf([object('ClusterRole \u001b]0;title')])), 'ClusterRole \\u001b]0;title');
});
