/** Rules that 0.5.0 lacked: they refuse users, but not what controllers derive from stored objects. */
import t from 'tap';
import { asOwnActor } from '../../../src/api/auth/own-actors.ts';
import { encodeObject } from '../../../src/api/objects/encode.ts';
import { keyFor } from '../../../src/api/objects/keys.ts';
import { type Loose, parse, pod, setUp } from './harness.ts';

const api = await setUp();
const CONTROLLER = asOwnActor({ name: 'controller', groups: ['system:masters'] });
const OWNER = { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'r', uid: 'u', controller: true };
const APPARMOR = 'container.apparmor.security.beta.kubernetes.io/';
const SECCOMP = 'seccomp.security.alpha.kubernetes.io/pod';
const HUGE = 'hugepages-2Mi';

const annotated = (key: string, value: string) => ({ metadata: { annotations: { [key]: value } } });
const withHugePages = (resources: object) => {
  const own = { limits: { [HUGE]: '4Mi', memory: '1Mi' } };
  const containers = ['a', 'b'].map((name) => ({ name, image: 'a', resources: own }));
  return { spec: { containers, resources } };
};
const dryRun = async (body: Loose) =>
  parse(await api.verbs.create(api.context({ dryRun: true }), api.target('pods', 'default'), body));

const resizePolicy = [{ resourceName: 'cpu', restartPolicy: 'RestartContainer' }];
const FAULTS: readonly (readonly [Loose, RegExp])[] = [
  [{ spec: { hostnameOverride: 'Till One' } }, /hostnameOverride: Invalid value/],
  [{ spec: { hostnameOverride: `${'a'.repeat(32)}.${'b'.repeat(32)}` } }, /Override: Too long/],
  [{ spec: { hostnameOverride: 'a', hostNetwork: true } }, /when hostNetwork is true/],
  [{ spec: { hostnameOverride: 'a', setHostnameAsFQDN: true } }, /when setHostnameAsFQDN is true/],
  [annotated('controller.kubernetes.io/pod-deletion-cost', '+1'), /must be a 32bit integer/],
  [annotated('controller.kubernetes.io/pod-deletion-cost', '2147483648'), /32bit integer/],
  [annotated(`${APPARMOR}other`, 'unconfined'), /container not found/],
  [annotated(SECCOMP, 'lax'), /must be a valid seccomp profile/],
  [annotated(SECCOMP, 'localhost/../a'), /must not contain '..'/],
  [
    {
      ...annotated(SECCOMP, 'unconfined'),
      spec: { securityContext: { seccompProfile: { type: 'RuntimeDefault' } } },
    },
    /seccomp type in annotation and field must match/,
  ],
  [
    withHugePages({ limits: { [HUGE]: '6Mi', memory: '2Mi' }, requests: { [HUGE]: '6Mi' } }),
    /aggregate container limits of 8Mi/,
  ],
  [{ spec: { initContainers: [{ name: 'i', image: 'a', resizePolicy }] } }, /non-sidecar init/],
];

t.test('pods: a user is refused, also in a template', async (t) => {
  for (const [fault, message] of FAULTS) {
    const { metadata, spec } = pod('a', fault);
    await t.rejects(dryRun({ metadata: { ...metadata, ownerReferences: [OWNER] }, spec }), message);
    const template = { metadata: { name: 'a' }, template: { metadata: fault.metadata, spec } };
    await t.rejects(api.create('podtemplates', 'default', template), message);
  }
  await t.resolves(dryRun(pod('a', { spec: { hostnameOverride: `${'a'.repeat(62)}.b` } })));
});

t.test("pods: a controller's pod gets a warning, and remains updatable", async (t) => {
  const target = api.target('pods', 'default');
  const body = pod('kept', { spec: { hostnameOverride: 'a', hostNetwork: true } });
  const create = (one: Loose, context = api.context({ user: CONTROLLER })) =>
    api.verbs.create(context, target, structuredClone(one));
  await t.rejects(create(body), /hostnameOverride/, 'not one that it applies for a user');
  body.metadata.ownerReferences = [OWNER];
  await t.rejects(create({ ...body, spec: { ...body.spec, hostname: '_' } }), /spec.hostname:/);
  const context = api.context({ user: CONTROLLER });
  const made = parse(await create(body, context));
  t.match(context.warnings, [/hostnameOverride: Forbidden/]);
  made.metadata.labels = { a: 'b' };
  await t.resolves(api.update('pods', made));
});

t.test("pods: a node's mirror pod gets a warning", async (t) => {
  const { metadata } = await api.create('nodes', undefined, { metadata: { name: 'n' } });
  const owner = { apiVersion: 'v1', kind: 'Node', name: 'n', uid: metadata.uid, controller: true };
  const body = pod('mirror', {
    metadata: { annotations: { 'kubernetes.io/config.mirror': 'a' }, ownerReferences: [owner] },
    spec: { nodeName: 'n', hostnameOverride: 'a', hostNetwork: true },
  });
  const context = api.context({ user: { name: 'system:node:n', groups: ['system:nodes'] } });
  await api.verbs.create(context, api.target('pods', 'default'), body);
  t.match(context.warnings, [/hostnameOverride: Forbidden/]);
});

t.test(
  "pod security: a loopback host in a probe is refused, also in a controller's pod",
  async (t) => {
    const labels = { 'pod-security.kubernetes.io/enforce': 'baseline' };
    await api.create('namespaces', undefined, { metadata: { name: 'strict', labels } });
    await api.create('serviceaccounts', 'strict', { metadata: { name: 'default' } });
    const create = (host: string, context = api.context({ user: CONTROLLER })) => {
      const containers = [
        { name: 'a', image: 'a', livenessProbe: { tcpSocket: { port: 1, host } } },
      ];
      const body = pod('a', { metadata: { ownerReferences: [OWNER] }, spec: { containers } });
      return api.verbs.create(context, api.target('pods', 'strict'), body);
    };
    await t.rejects(create('127.0.0.1', api.context()), /probe or lifecycle host "127.0.0.1"/);
    await t.rejects(create('127.0.0.1'), /probe or lifecycle host "127.0.0.1"/);
    const namespace = await api.get('namespaces', undefined, 'strict');
    namespace.metadata.labels['pod-security.kubernetes.io/enforce-version'] = 'v1.33';
    await api.update('namespaces', namespace);
    await t.resolves(create('127.0.0.1'));
  },
);

t.test('pods: pod-level huge pages default to a limit, and the request to that', async (t) => {
  const resourcesOf = async (given: object) =>
    (await dryRun(pod('a', withHugePages(given)))).spec.resources;
  t.equal((await resourcesOf({ requests: { memory: '2Mi' } })).limits[HUGE], '8Mi');
  const limits = { [HUGE]: '10Mi', memory: '2Mi' };
  t.equal((await resourcesOf({ limits })).requests[HUGE], '10Mi');
});

t.test('pods: a pod that was stored without pod-level limits remains updatable', async (t) => {
  const resources = { requests: { memory: '2Mi' } };
  const made = await api.create('pods', 'default', pod('huge', withHugePages(resources)));
  const target = api.target('pods', 'default');
  const stored = encodeObject(target.kind, { ...made, spec: { ...made.spec, resources } });
  const key = keyFor(target, 'huge');
  await api.store.transact({ checks: [], operations: [{ op: 'put', key, ...stored }] });
  const old = await api.get('pods', 'default', 'huge');
  old.metadata.labels = { a: 'b' };
  t.strictSame((await api.update('pods', old)).spec.resources, resources);
});

t.test('pods: label keys are merged into the selectors, once', async (t) => {
  const term = { topologyKey: 'zone', labelSelector: {}, matchLabelKeys: ['hash', 'absent'] };
  const near = [{ ...structuredClone(term), mismatchLabelKeys: ['tenant'] }];
  const spec = {
    affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: near } },
    topologySpreadConstraints: [{ ...term, maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule' }],
  };
  const made = await dryRun(pod('a', { metadata: { labels: { hash: '1', tenant: 't' } }, spec }));
  const same = { key: 'hash', operator: 'In', values: ['1'] };
  t.strictSame(made.spec.topologySpreadConstraints[0].labelSelector.matchExpressions, [same]);
  const [merged] =
    made.spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution;
  const other = { key: 'tenant', operator: 'NotIn', values: ['t'] };
  t.strictSame(merged.labelSelector.matchExpressions, [same, other]);
  t.strictSame((await dryRun(structuredClone(made))).spec, made.spec, 'a copy of the pod');
});

t.test('pods: a manifest with label keys can be written again', async (t) => {
  const manifest = (app = 'a') => {
    const labelSelector = { matchExpressions: [{ key: 'app', operator: 'In', values: [app] }] };
    const term = { topologyKey: 'zone', labelSelector, matchLabelKeys: ['hash'] };
    const near = [{ ...structuredClone(term), mismatchLabelKeys: ['tenant'] }];
    return {
      affinity: { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: near } },
      topologySpreadConstraints: [{ ...term, maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule' }],
    };
  };
  const metadata = { labels: { hash: '1', tenant: 't' } };
  const made = await api.create('pods', 'default', pod('keyed', { metadata, spec: manifest() }));
  const write = (spec: object) => api.update('pods', { ...made, spec: { ...made.spec, ...spec } });
  await t.rejects(write(manifest('b')), /pod updates may not change fields/);
  t.strictSame((await write(manifest())).spec, made.spec);
});

t.test('jobs: a status must be consistent', async (t) => {
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'a', image: 'a' }] } };
  const spec = { template, completionMode: 'Indexed', completions: 5, backoffLimitPerIndex: 1 };
  const made = await api.create('batch/jobs', 'default', { metadata: { name: 'j' }, spec });
  const [startTime, completionTime] = ['2020-01-01T00:00:00Z', '2020-01-02T00:00:00Z'];
  const running = { startTime, failed: 1, succeeded: 1 };
  const job = await api.update('batch/jobs', { ...made, status: running }, 'status');
  const report = (more: object, user = api.context().user) =>
    api.verbs.update(
      api.context({ dryRun: true, user }),
      api.target('batch/jobs', 'default', 'j', 'status'),
      structuredClone({ ...job, status: { ...running, ...more } }),
    );
  const having = (...types: string[]) => ({
    conditions: types.map((type) => ({ type, status: 'True' })),
  });
  const complete = { ...having('SuccessCriteriaMet', 'Complete'), completionTime };
  await t.resolves(report(complete));
  await t.resolves(report(having('FailureTarget', 'Failed')));
  for (const [status, message] of [
    [having('Failed'), /without the FailureTarget=true/],
    [{ ...complete, ...having('Complete') }, /without the SuccessCriteriaMet=true/],
    [having('SuccessCriteriaMet', 'FailureTarget'), /SuccessCriteriaMet=True and FailureTarget/],
    [{ ...complete, completionTime: undefined }, /completionTime is required/],
    [{ ...complete, completionTime: '2019-01-01T00:00:00Z' }, /equal to or after `startTime`/],
    [{ ...complete, active: 1 }, /active>0 is invalid/],
    [{ ...complete, uncountedTerminatedPods: { failed: ['u'] } }, /must be empty for finished/],
    [{ completionTime }, /when there is no Complete=True/],
    [{ startTime: completionTime }, /immutable for unsuspended job/],
    [{ ready: 1 }, /more ready pods than active/],
    [{ failed: 0 }, /cannot decrease the failed counter/],
    [{ succeeded: 0 }, /cannot decrease the succeeded counter/],
    [{ completedIndexes: '5' }, /too large index/],
    [{ completedIndexes: '0,2-4', failedIndexes: '1,3' }, /overlap at index: 3/],
  ] as const) {
    await t.rejects(report(status), message);
    await t.resolves(report(status, CONTROLLER));
  }
});

t.test("jobs: a suspended Job's placement is fixed until its pods have stopped", async (t) => {
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'a', image: 'a' }] } };
  const body = { metadata: { name: 's' }, spec: { template, suspend: true } };
  const made = await api.create('batch/jobs', 'default', body);
  const job = await api.update('batch/jobs', { ...made, status: { active: 1 } }, 'status');
  job.spec.template.spec.nodeSelector = { a: 'b' };
  await t.rejects(api.update('batch/jobs', job), /spec.template: Invalid value/);
});

t.test('the numbers that 1.35 added may not be negative', async (t) => {
  const labels = { a: 'b' };
  const template = { metadata: { labels }, spec: pod('a').spec };
  const metadata = { name: 'a' };
  for (const resource of ['apps/deployments', 'apps/replicasets']) {
    const spec = { selector: { matchLabels: labels }, template };
    const made = await api.create(resource, 'default', { metadata, spec });
    made.status.terminatingReplicas = -1;
    await t.rejects(api.update(resource, made, 'status'), /terminatingReplicas: Invalid value/);
  }
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'a' };
  const scale = (tolerance: string) =>
    api.create('autoscaling/v2/horizontalpodautoscalers', 'default', {
      metadata,
      spec: { scaleTargetRef, maxReplicas: 2, behavior: { scaleUp: { tolerance } } },
    });
  await t.rejects(scale('-0.05'), /scaleUp.tolerance: Invalid value/);
  await t.resolves(scale('0.05'));
  const attachments = 'storage.k8s.io/volumeattachments';
  const spec = { attacher: 'a.test', nodeName: 'n', source: { persistentVolumeName: 'v' } };
  const attachment = await api.create(attachments, undefined, { metadata, spec });
  attachment.status.attachError = { errorCode: -1 };
  await t.rejects(api.update(attachments, attachment, 'status'), /errorCode: Invalid value/);
});

t.test("pod status: a container's user and the health of its devices", async (t) => {
  const resources = { limits: { 'a.test/gpu': '1' } };
  const spec = { containers: [{ name: 'a', image: 'a', resources }] };
  const made = await api.create('pods', 'default', pod('devices', { spec }));
  const report = (more: object) =>
    api.update(
      'pods',
      { ...made, status: { containerStatuses: [{ name: 'a', ...more }] } },
      'status',
    );
  const devices = (name: string, ...healths: string[]) => ({
    allocatedResourcesStatus: [
      { name, resources: healths.map((health) => ({ resourceID: 'one', health })) },
    ],
  });
  await t.rejects(report({ user: { linux: { uid: -1, gid: 0 } } }), /user.linux.uid: Invalid/);
  await t.rejects(report(devices('b.test/gpu')), /the container's resource requests/);
  await t.rejects(report(devices('claim:gpu')), /the container's resource claims/);
  await t.rejects(report(devices('a.test/gpu', 'Fine')), /health: Unsupported value/);
  await t.rejects(report(devices('a.test/gpu', 'Healthy', 'Unknown')), /resourceID: Duplicate/);
  await t.resolves(
    report({ user: { linux: { uid: 0, gid: 0 } }, ...devices('a.test/gpu', 'Healthy') }),
  );
});
