/** Workloads whose real controllers cannot create pods, roll out, or finish. */

import t from 'tap';
import { controllerReference } from '../../../../agents/common/owners.ts';
import { refOf, refTo } from '../../../../src/diagnostics/why/common/refs.ts';
import type { Job, Pod, PodSpec } from '../../../../src/resources/generated/kinds.ts';
import { inDefault, Scene, testSituations } from './harness.ts';
import { key } from './steps.ts';
import { applyPatchRemedy, deploy, merge, podSpec, templated, WEB } from './workload-support.ts';

const DB = inDefault('StatefulSet', 'db');
const JOB = inDefault('Job', 'report');
const CRON = inDefault('CronJob', 'nightly');
const SIDECAR = { name: 'proxy', image: 'proxy:1', restartPolicy: 'Always' };
const ENFORCE = 'pod-security.kubernetes.io/enforce';
const web = { subject: WEB, culprit: WEB, mend: applyPatchRemedy };
const setTemplate = (scene: Scene, spec: Partial<PodSpec>) =>
  merge(scene, WEB, { spec: { template: { spec } } });
const enforce = (scene: Scene, level: string) =>
  merge(scene, refTo('Namespace', undefined, 'default'), {
    metadata: { labels: { [ENFORCE]: level } },
  });
const jobSpec = (more: Partial<Job['spec']> = {}) => ({
  template: { spec: podSpec({}, { restartPolicy: 'Never', initContainers: [SIDECAR] }) },
  ...more,
});
const removeJob = ({ client }: Scene) =>
  client.delete('Job', key('report'), { propagationPolicy: 'Background' });

async function quota({ client, cluster }: Scene, hard: Record<string, string>): Promise<void> {
  await client.create('ResourceQuota', { metadata: key('team'), spec: { hard } });
  await cluster.until(
    'the quota is counted',
    () => !!cluster.list('ResourceQuota')[0]?.status?.used,
  );
}

async function runningPod({ cluster }: Scene): Promise<Pod> {
  const find = () => cluster.list('Pod').find(({ status }) => status?.phase === 'Running');
  await cluster.until('a pod runs', () => find() !== undefined);
  return find() as Pod;
}

/** Ends the running pod as its node would: the sidecar is stopped after the failure. */
async function failPod(scene: Scene): Promise<void> {
  const pod = await runningPod(scene);
  const state = { terminated: { exitCode: 3, reason: 'Error', message: 'no such table' } };
  const main = {
    name: 'main',
    image: 'busybox',
    imageID: '',
    ready: false,
    restartCount: 0,
    state,
  };
  const proxy = { ...main, name: 'proxy', state: { terminated: { exitCode: 143 } } };
  scene.nodes.kill(pod.spec.nodeName ?? '');
  await merge(scene, refOf(pod), {
    status: { phase: 'Failed', containerStatuses: [main], initContainerStatuses: [proxy] },
  });
}

function cronJob({ client }: Scene, more: object) {
  const spec = {
    schedule: '* * * * *',
    jobTemplate: { spec: jobSpec({ backoffLimit: 0 }) },
    ...more,
  };
  return client.create('CronJob', { metadata: key('nightly'), spec });
}

testSituations([
  {
    ...web,
    name: 'a quota is used up',
    controllers: ['quota'],
    async setUp(scene) {
      await quota(scene, { 'requests.cpu': '1' });
      await deploy(scene, podSpec({ resources: { requests: { cpu: '400m' } } }), 4);
    },
    reason: 'QuotaExceeded',
    cause: /ResourceQuota team has 800m of 1 requests.cpu used, and a pod needs 400m/,
    command: /"requests.cpu":"1600m"/,
  },
  {
    ...web,
    name: 'a request of 500 CPUs fits nowhere',
    setUp: (scene) => deploy(scene, podSpec({ resources: { requests: { cpu: '500' } } })),
    reason: 'WrongUnit',
    cause: /has the cpu request 500, which is 500 whole CPUs \(did you mean 500m\?\)/,
  },
  {
    ...web,
    name: 'a quota is not to be raised for a limit of 1000 CPUs',
    controllers: ['quota'],
    async setUp(scene) {
      await quota(scene, { 'requests.cpu': '1' });
      await deploy(scene, podSpec({ resources: { limits: { cpu: '1000' } } }));
    },
    reason: 'WrongUnit',
    cause: /cannot create pods: .*1000 whole CPUs \(did you mean 1000m\?\)/,
  },
  {
    name: 'a StatefulSet waits for a pod that cannot end',
    controllers: ['statefulset'],
    async setUp(scene) {
      await scene.client.create('StatefulSet', {
        metadata: key('db'),
        spec: templated('db', podSpec()),
      });
      const pod = await runningPod(scene);
      scene.nodes.kill(pod.spec.nodeName ?? '');
      await scene.client.delete('Pod', pod.metadata);
      scene.laterMs = 120_000;
    },
    subject: DB,
    reason: 'StuckTerminating',
    cause: /Pod default\/db-0 is stuck terminating/,
    mend: ({ client }) => client.delete('Pod', key('db-0'), { gracePeriodSeconds: 0 }),
  },
  {
    ...web,
    name: 'a quota requires limits',
    controllers: ['quota'],
    async setUp(scene) {
      await quota(scene, { 'limits.memory': '1Gi' });
      await deploy(scene, podSpec());
    },
    reason: 'QuotaNeedsResources',
    cause: /ResourceQuota team requires every container to set limits.memory/,
  },
  {
    ...web,
    name: 'a LimitRange forbids a limit',
    async setUp(scene) {
      const limits = [{ type: 'Container', max: { memory: '256Mi' } }];
      await scene.client.create('LimitRange', { metadata: key('small'), spec: { limits } });
      await deploy(scene, podSpec({ resources: { limits: { memory: '1Gi' } } }));
    },
    reason: 'LimitRangeViolated',
    cause: /maximum memory usage per Container is 256Mi, but limit is 1Gi/,
    mend: ({ client }) => client.delete('LimitRange', key('small')),
  },
  {
    name: 'Pod Security forbids the pods of a DaemonSet',
    controllers: ['daemonset'],
    async setUp(scene) {
      await enforce(scene, 'baseline');
      const spec = templated('agent', podSpec({}, { hostNetwork: true }));
      await scene.client.create('DaemonSet', { metadata: key('agent'), spec });
    },
    subject: inDefault('DaemonSet', 'agent'),
    reason: 'PodSecurityViolated',
    cause: /enforces the Pod Security level baseline, which forbids: host namespaces/,
    command: /label --overwrite namespace default \S+enforce=privileged/,
    mend: (scene) => enforce(scene, 'privileged'),
  },
  {
    name: 'the ServiceAccount of a StatefulSet is missing',
    controllers: ['statefulset'],
    setUp: ({ client }) =>
      client.create('StatefulSet', {
        metadata: key('db'),
        spec: templated('db', podSpec({}, { serviceAccountName: 'db' })),
      }),
    subject: DB,
    reason: 'ServiceAccountNotFound',
    cause: /StatefulSet default\/db cannot create pods: ServiceAccount db does not exist/,
    command: /kubectl -n default create serviceaccount db/,
    mend: ({ client }) => client.create('ServiceAccount', { metadata: key('db') }),
  },
  {
    name: 'the pod of a ReplicationController fits nowhere',
    controllers: ['replicationcontroller'],
    setUp({ client }) {
      const { template } = templated('old', podSpec({}, { nodeSelector: { rack: '7' } }));
      return client.create('ReplicationController', { metadata: key('old'), spec: { template } });
    },
    subject: inDefault('ReplicationController', 'old'),
    reason: 'NodeSelectorMismatch',
    cause: /has 0 of 1 pod ready: .*no node has the label rack=7/,
    mend: (scene) => applyPatchRemedy(scene, inDefault('ReplicationController', 'old')),
  },
  {
    ...web,
    name: 'a roll-out is stuck after two bad revisions',
    async setUp(scene) {
      await deploy(scene, podSpec(), 2);
      for (const rack of ['7', '8']) {
        await scene.cluster.pass(100);
        await setTemplate(scene, { nodeSelector: { rack } });
      }
    },
    reason: 'NodeSelectorMismatch',
    cause: /is stuck in its roll-out, with 1 of 2 pods updated: .*no node has the label rack=8/,
    command: /^kubectl -n default rollout undo deployment\/web --to-revision=1$/m,
  },
  {
    ...web,
    name: 'a roll-out is paused',
    async setUp(scene) {
      await deploy(scene, podSpec());
      await runningPod(scene);
      await merge(scene, WEB, { spec: { paused: true } });
      await setTemplate(scene, { hostname: 'new' });
    },
    reason: 'RolloutPaused',
    cause: /is paused, with 0 of 1 pod updated/,
    command: /rollout resume deployment\/web/,
    mend: (scene) => merge(scene, WEB, { spec: { paused: false } }),
  },
  {
    name: 'a pod was evicted from a full disk',
    async setUp(scene) {
      await deploy(scene, podSpec());
      const message =
        'The node was low on resource: ephemeral-storage. Threshold quantity: 1Gi, available: 20Mi. ';
      await merge(scene, refOf(await runningPod(scene)), {
        status: { phase: 'Failed', reason: 'Evicted', message },
      });
    },
    subject: ({ cluster }) =>
      refOf(cluster.list('Pod').find(({ status }) => status?.reason) as Pod),
    culprit: WEB,
    reason: 'Evicted',
    cause: /was evicted because node [ab] ran low on disk space/,
    mend: async (scene) => (scene.laterMs = 3_600_000),
  },
  {
    name: 'a Job reaches its backoff limit',
    controllers: ['job', 'garbage-collector'],
    async setUp(scene) {
      await scene.client.create('Job', {
        metadata: key('report'),
        spec: jobSpec({ backoffLimit: 0 }),
      });
      await failPod(scene);
    },
    subject: JOB,
    culprit: JOB,
    reason: 'BackoffLimitExceeded',
    cause: /gave up at its backoffLimit of 0: .*exits with code 3: no such table/,
    command: /logs pod\/report-\w+ -c main$/m,
    mend: removeJob,
  },
  {
    name: 'a Job exceeds its deadline',
    controllers: ['job'],
    setUp: ({ client }) =>
      client.create('Job', {
        metadata: key('report'),
        spec: jobSpec({ activeDeadlineSeconds: 1 }),
      }),
    subject: JOB,
    reason: 'DeadlineExceeded',
    cause: /did not finish within its activeDeadlineSeconds of 1/,
    mend: removeJob,
  },
  {
    name: 'a CronJob is suspended',
    setUp: (scene) => cronJob(scene, { suspend: true }),
    subject: CRON,
    reason: 'Suspended',
    cause: /starts nothing, because it is suspended/,
    command: /"suspend":false/,
  },
  {
    name: 'the last run of a CronJob has failed',
    controllers: ['cronjob', 'job'],
    async setUp(scene) {
      await cronJob(scene, {});
      await scene.cluster.pass(20);
      scene.cluster.clock.advance(60_000);
      await failPod(scene);
    },
    subject: CRON,
    culprit: CRON,
    reason: 'BackoffLimitExceeded',
    cause: /CronJob default\/nightly fails: .*exits with code 3/,
    mend: (scene) => merge(scene, CRON, { spec: { suspend: true } }),
  },
  {
    name: 'a CronJob misses a run behind a Job that hangs',
    controllers: ['cronjob', 'job'],
    async setUp(scene) {
      await cronJob(scene, { concurrencyPolicy: 'Forbid' });
      await scene.cluster.pass(20);
      scene.cluster.clock.advance(60_000);
      await runningPod(scene);
      scene.cluster.clock.advance(95_000);
    },
    subject: CRON,
    reason: 'MissedSchedule',
    cause:
      /missed its run of .*: Job nightly-\d+ is still running, and concurrencyPolicy is Forbid/,
    mend: (scene) => merge(scene, CRON, { spec: { concurrencyPolicy: 'Allow' } }),
  },
  {
    name: 'a Job that was made by hand is not blamed for a missed run',
    controllers: ['job'],
    async setUp(scene) {
      const owner = await cronJob(scene, { concurrencyPolicy: 'Forbid' });
      const ownerReferences = [controllerReference(owner, 'batch/v1', 'CronJob')];
      const metadata = { ...key('manual'), ownerReferences };
      await scene.client.create('Job', { metadata, spec: jobSpec() });
      await runningPod(scene);
      scene.cluster.clock.advance(95_000);
    },
    subject: CRON,
    reason: 'MissedSchedule',
    cause: /missed its run of .*: the controller, which runs on the leader, has not started it/,
    mend: (scene) => merge(scene, CRON, { spec: { suspend: true } }),
  },
]);

for (const kind of ['Deployment', 'StatefulSet', 'DaemonSet'] as const) {
  for (const hasRun of [true, false]) {
    t.test(`why: a ${kind} is rolled back only to a revision that ran (${hasRun})`, async (t) => {
      const controllers = ['statefulset', 'daemonset', 'journal'];
      const scene = await Scene.start(t, { controllers, nodes: ['a'] });
      const subject = inDefault(kind, 'web');
      const needing = (cpu: string) => podSpec({ resources: { requests: { cpu } } });
      const strategy = kind === 'Deployment' ? { strategy: { type: 'Recreate' } } : {};
      const spec = { ...templated('web', needing(hasRun ? '1m' : '41')), ...strategy };
      await scene.client.create(kind, { metadata: key('web'), spec });
      for (const cpu of ['42', '43']) {
        await scene.cluster.pass(500);
        await merge(scene, subject, { spec: { template: { spec: needing(cpu) } } });
        await scene.cluster.pass(500);
        if (kind === 'StatefulSet') await scene.client.delete('Pod', key('web-0'));
      }
      await scene.settle(() => /requests 43/.test(scene.explain(subject)?.cause ?? ''));
      const { cause, remedies = [] } = scene.explain(subject) ?? {};
      t.match(cause, /requests 43/);
      t.notMatch(remedies[0]?.command, /rollout undo/, 'no pod shows that it would work');
      const undone = remedies.flatMap(
        ({ command }) => /rollout undo \S+ ?(\S*)/.exec(command ?? '')?.[1] ?? [],
      );
      t.strictSame(undone, hasRun ? ['--to-revision=1'] : []);
    });
  }
}

t.test('why: the Job that a failed hook of helm leaves is not to be run again', async (t) => {
  for (const [owner, severity] of [
    [{}, 'warning'],
    [{ 'skein.io/bundle': 'shop' }, 'error'],
    [{ 'skein.io/manifest': 'shop.yaml' }, 'error'],
  ] as const) {
    const scene = await Scene.start(t, { controllers: ['job'] });
    const annotations = { 'helm.sh/hook': 'post-upgrade', ...owner };
    const metadata = { ...key('report'), annotations };
    await scene.client.create('Job', { metadata, spec: jobSpec({ backoffLimit: 0 }) });
    await failPod(scene);
    const found = () => scene.problems().find(({ reason }) => reason === 'BackoffLimitExceeded');
    await scene.settle(() => found() !== undefined);
    t.equal(found()?.severity, severity);
    t.equal(/kubectl.* replace/.test(JSON.stringify(found()?.remedies)), severity === 'error');
  }
});
