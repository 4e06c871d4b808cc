import t, { type Test } from 'tap';
import type { Job, Pod } from '../../../../agents/common/kinds.ts';
import { laggingClient } from '../lagging-client.ts';
import { FakeNodes, node, TestCluster } from '../support.ts';
import { requireValidStatuses } from './status-rules.ts';

const KEY = { namespace: 'default', name: 'work' };

/** Nodes whose pods end a while after they started: by default well. */
async function start(t: Test, fails: (pod: Pod) => boolean = () => false, lagMs = 0, seed = 1) {
  const cluster = await TestCluster.start({ seed });
  requireValidStatuses(t, cluster);
  if (lagMs > 0) {
    const { clock, random } = cluster;
    cluster.clientOfAgents = laggingClient(cluster.client, { clock, random, lagMs });
  }
  const nodes = new FakeNodes(cluster);
  const ended = new Set<string>();
  const finish = async (pod: Pod) => {
    const { namespace = '', name, uid = '' } = pod.metadata;
    if (ended.has(uid)) return;
    ended.add(uid);
    const exitCode = fails(pod) ? 3 : 0;
    const at = new Date(cluster.clock.nowMs()).toISOString();
    const terminated = { exitCode, finishedAt: `${at.slice(0, 19)}Z` };
    const one = { name: 'a', image: 'a', imageID: '', ready: false, restartCount: 0 };
    const status = {
      phase: exitCode === 0 ? 'Succeeded' : 'Failed',
      containerStatuses: [{ ...one, state: { terminated } }],
    };
    const patch = { type: 'merge', body: { status } } as const;
    await cluster.client
      .patch('Pod', { namespace, name }, patch, { subresource: 'status' })
      .catch(() => undefined);
  };
  const stop = cluster.client.informer('Pod').subscribe(({ type, object }) => {
    if (type === 'deleted' || object.status?.phase !== 'Running') return;
    if (object.metadata.deletionTimestamp === undefined) {
      cluster.clock.after(100, () => void finish(object));
    }
  });
  t.teardown(async () => {
    stop();
    nodes.stop();
    await cluster.stop();
  });
  await nodes.register(node('n1'), node('n2'));
  await cluster.lead('scheduler', 'job');
  return cluster;
}

function job(spec: Partial<Job['spec']>): Job {
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'a', image: 'a' }] } };
  return { metadata: { name: 'work', namespace: 'default' }, spec: { template, ...spec } };
}

const found = (cluster: TestCluster) => cluster.client.informer('Job').get(KEY);
const ended = (cluster: TestCluster, type: string) => () =>
  found(cluster)?.status?.conditions?.some((one) => one.type === type) === true;

t.test('job: parallelism three, completions six, each pod counted once', async (t) => {
  const cluster = await start(t);
  let most = 0;
  cluster.client.informer('Pod').subscribe(() => {
    const running = cluster.list('Pod').filter(({ status }) => status?.phase === 'Running');
    most = Math.max(most, running.length);
  });
  await cluster.client.create('Job', job({ parallelism: 3, completions: 6 }));
  // Leaders change while pods end.
  for (let term = 0; term < 3; term++) {
    await cluster.pass(60);
    await cluster.lead('scheduler', 'job');
  }
  await cluster.until('complete', ended(cluster, 'Complete'));
  t.match(found(cluster)?.status, { succeeded: 6, terminating: 0 });
  t.strictSame(found(cluster)?.status?.uncountedTerminatedPods, {});
  t.ok(found(cluster)?.status?.completionTime);
  t.equal(cluster.list('Pod').length, 6, 'no pod too many');
  t.ok(most <= 3, `${most} ran at once`);
  t.ok(cluster.list('Pod').every(({ metadata }) => (metadata.finalizers ?? []).length === 0));
});

t.test('job: pods of an Indexed Job have distinct indexes', async (t) => {
  const cluster = await start(t);
  const spec = { completionMode: 'Indexed', parallelism: 2, completions: 4 };
  await cluster.client.create('Job', job(spec));
  await cluster.until('complete', ended(cluster, 'Complete'));
  t.match(found(cluster)?.status, { succeeded: 4, completedIndexes: '0-3' });
  const pods = cluster.list('Pod').map(({ spec: { hostname, containers } }) => {
    return `${hostname} ${containers[0]?.env?.[0]?.value}`;
  });
  t.same([...pods].sort(), ['work-0 0', 'work-1 1', 'work-2 2', 'work-3 3']);
});

t.test('job: fails at its backoffLimit, with backoff in between', async (t) => {
  const cluster = await start(t, () => true);
  await cluster.client.create('Job', job({ backoffLimit: 1 }));
  await cluster.pass(3000);
  t.equal(cluster.list('Pod').length, 1, 'the next try is not made at once');
  await cluster.until('failed', ended(cluster, 'Failed'));
  t.match(found(cluster)?.status, { failed: 2, conditions: [{ reason: 'BackoffLimitExceeded' }] });
});

t.test('job: podFailurePolicy ignores some failures and fails the Job for others', async (t) => {
  const cluster = await start(t, () => true);
  const onExitCodes = { operator: 'In', values: [3] };
  const podFailurePolicy = { rules: [{ action: 'FailJob', onExitCodes }] };
  await cluster.client.create('Job', job({ podFailurePolicy }));
  await cluster.until('failed', ended(cluster, 'Failed'));
  t.match(found(cluster)?.status?.conditions, [
    {
      reason: 'PodFailurePolicy',
      message:
        /^Container a for pod default\/work-.* failed with exit code 3 matching FailJob rule at index 0$/,
    },
  ]);
});

t.test('job: suspend, resume, activeDeadlineSeconds and ttlSecondsAfterFinished', async (t) => {
  const cluster = await start(t);
  await cluster.client.create('Job', job({ suspend: true, ttlSecondsAfterFinished: 5 }));
  await cluster.until('suspended', ended(cluster, 'Suspended'));
  t.equal(cluster.list('Pod').length, 0);
  await cluster.client.patch('Job', KEY, { type: 'merge', body: { spec: { suspend: false } } });
  await cluster.until('complete', ended(cluster, 'Complete'));
  await cluster.until('expired', () => found(cluster)?.metadata.deletionTimestamp !== undefined);
  t.strictSame(found(cluster)?.metadata.finalizers, ['foregroundDeletion'], 'its pods go first');
  await cluster.lead('scheduler', 'job', 'garbage-collector');
  await cluster.until('gone', () => found(cluster) === undefined);
  const late = { ...job({ activeDeadlineSeconds: 1, completions: 100 }) };
  await cluster.client.create('Job', late);
  await cluster.until('failed', ended(cluster, 'Failed'));
  t.match(found(cluster)?.status?.conditions, [{ reason: 'DeadlineExceeded' }]);
});

t.test('job: adopts a matching orphan, and releases a pod with other labels', async (t) => {
  const cluster = await start(t);
  // Nothing ends while it is looked at.
  const { template } = job({}).spec;
  const spec = { ...template.spec, nodeSelector: { nowhere: 'yes' } };
  await cluster.client.create('Job', job({ parallelism: 2, template: { ...template, spec } }));
  await cluster.until('two are made', () => cluster.list('Pod').length === 2);
  const key = { namespace: 'default', name: cluster.list('Pod')[0]?.metadata.name ?? '' };
  const owners = () => cluster.client.informer('Pod').get(key)?.metadata.ownerReferences ?? [];
  const change = (metadata: object) =>
    cluster.client.patch('Pod', key, { type: 'merge', body: { metadata } });
  await change({ ownerReferences: null });
  await cluster.until('adopted', () => owners()[0]?.name === 'work');
  await change({ labels: null });
  await cluster.until('released', () => owners().length === 0);
  await cluster.until('replaced', () => cluster.list('Pod').length === 3);
});

t.test('job: pods without their Job lose the finalizer', async (t) => {
  const cluster = await start(t);
  await cluster.lead('scheduler', 'job', 'garbage-collector');
  for (const propagationPolicy of ['Orphan', 'Background'] as const) {
    await cluster.client.create('Job', job({ parallelism: 2, completions: 2 }));
    await cluster.until('two are made', () => cluster.list('Pod').length === 2);
    await cluster.client.delete('Job', KEY, { propagationPolicy });
    await cluster.until('the Job is gone', () => found(cluster) === undefined);
    await cluster.until('let go', () =>
      cluster.list('Pod').every(({ metadata }) => (metadata.finalizers ?? []).length === 0),
    );
    for (const { metadata } of cluster.list('Pod')) {
      const key = { namespace: 'default', name: metadata.name };
      await cluster.client.delete('Pod', key).catch(() => undefined);
    }
    await cluster.until('gone', () => cluster.list('Pod').length === 0);
  }
});

t.test('job: released pods lose the finalizer, whatever labels they keep', async (t) => {
  const cluster = await start(t);
  const UID = 'batch.kubernetes.io/controller-uid';
  const table: readonly [string, object | null][] = [
    ['without the label that it selects', { [UID]: null }],
    ['with that of another', { [UID]: 'x' }],
    ['with the name of another', { [UID]: 'x', 'batch.kubernetes.io/job-name': 'other' }],
    ['without the name', { [UID]: 'x', 'batch.kubernetes.io/job-name': null, 'job-name': null }],
    ['without labels', null],
  ];
  for (const [claim, labels] of table) {
    await cluster.client.create('Job', job({ parallelism: 1, completions: 1 }));
    await cluster.until('it is made', () => cluster.list('Pod').length === 1);
    const name = cluster.list('Pod')[0]?.metadata.name ?? '';
    const patch = { type: 'merge', body: { metadata: { labels } } } as const;
    await cluster.client.patch('Pod', { namespace: 'default', name }, patch);
    const released = () =>
      cluster.list('Pod').find(({ metadata }) => metadata.name === name)?.metadata;
    await cluster.until(`let go ${claim}`, () => (released()?.finalizers ?? []).length === 0);
    t.same(released()?.ownerReferences ?? [], [], claim);
    await cluster.client.delete('Job', KEY, { propagationPolicy: 'Background' });
    for (const { metadata } of cluster.list('Pod')) {
      const key = { namespace: 'default', name: metadata.name };
      await cluster.client.delete('Pod', key).catch(() => undefined);
    }
    await cluster.until(`all is gone ${claim}`, () => cluster.list('Pod').length === 0);
  }
});

t.test('job: a pod adopted by another controller loses the finalizer', async (t) => {
  const cluster = await start(t);
  await cluster.lead('scheduler', 'job', 'replicaset');
  await cluster.client.create('Job', job({ parallelism: 1, completions: 1 }));
  await cluster.until('it is made', () => cluster.list('Pod').length === 1);
  const [made] = cluster.list('Pod');
  const name = made?.metadata.name ?? '';
  const template = {
    metadata: { labels: { app: 'debug' } },
    spec: made?.spec ?? { containers: [] },
  };
  const { nodeName: _node, restartPolicy: _policy, ...spec } = template.spec;
  await cluster.client.create('ReplicaSet', {
    metadata: { name: 'debug', namespace: 'default' },
    spec: {
      replicas: 1,
      selector: { matchLabels: { app: 'debug' } },
      template: { ...template, spec },
    },
  });
  const labels = { app: 'debug', 'batch.kubernetes.io/controller-uid': null };
  const patch = { type: 'merge', body: { metadata: { labels } } } as const;
  await cluster.client.patch('Pod', { namespace: 'default', name }, patch);
  const taken = () => cluster.list('Pod').find(({ metadata }) => metadata.name === name)?.metadata;
  await cluster.until('let go', () => taken()?.ownerReferences?.[0]?.kind !== 'Job');
  t.same(taken()?.finalizers ?? [], []);
});

t.test('job: pods of a former Job with the same name lose the finalizer', async (t) => {
  const cluster = await start(t, () => false);
  await cluster.client.create('Job', job({ parallelism: 2, completions: 2 }));
  await cluster.until('two are made', () => cluster.list('Pod').length === 2);
  const former = new Set(cluster.list('Pod').map(({ metadata }) => metadata.uid));
  await Promise.all([
    cluster.client.delete('Job', KEY, { propagationPolicy: 'Background' }),
    cluster.client.create('Job', job({ parallelism: 1, completions: 1 })),
  ]);
  await cluster.until('the former pods are let go', () =>
    cluster
      .list('Pod')
      .filter(({ metadata }) => former.has(metadata.uid))
      .every(({ metadata }) => (metadata.finalizers ?? []).length === 0),
  );
  await cluster.until('the new one is complete', ended(cluster, 'Complete'));
  t.equal(found(cluster)?.status?.succeeded, 1);
});

t.test('job: lagging caches cause no duplicate pods', async (t) => {
  for (const seed of [1, 2, 3]) {
    const cluster = await start(t, () => false, 400, seed);
    await cluster.client.create('Job', job({ parallelism: 3, completions: 9 }));
    await cluster.until('complete', ended(cluster, 'Complete'));
    await cluster.pass(1000);
    t.equal(cluster.list('Pod').length, 9, `seed ${seed}`);
    t.equal(found(cluster)?.status?.succeeded, 9);
  }
});
