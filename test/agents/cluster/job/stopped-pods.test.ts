/** Pods that a Job stops itself, and the retries of an index. */

import t, { type Test } from 'tap';
import type { Job, Pod } from '../../../../agents/common/kinds.ts';
import { isoSeconds } from '../../../../src/lib/iso-seconds.ts';
import { isConditionTrue } from '../../../../src/resources/common/conditions.ts';
import { FakeNodes, node, TestCluster } from '../support.ts';
import { requireValidStatuses } from './status-rules.ts';

const KEY = { namespace: 'default', name: 'work' };
const INDEXED = { completionMode: 'Indexed' };

const noted = ({ metadata }: Pod, name: string) =>
  metadata.annotations?.[`batch.kubernetes.io/job-${name}`];
const indexOf = (pod: Pod) => Number(noted(pod, 'completion-index'));

/** Starts a Job whose pods run until the test ends them. */
async function start(t: Test, spec: Partial<Job['spec']>) {
  const cluster = await TestCluster.start();
  requireValidStatuses(t, cluster);
  const { client, clock } = cluster;
  const nodes = new FakeNodes(cluster);
  t.teardown(async () => {
    nodes.stop();
    await cluster.stop();
  });
  await nodes.register(node('n1'));
  await cluster.lead('scheduler', 'job');
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'a', image: 'a' }] } };
  await client.create('Job', { metadata: KEY, spec: { template, ...spec } });
  const running = () =>
    cluster
      .list('Pod')
      .filter(({ metadata, status }) => status?.phase === 'Running' && !metadata.deletionTimestamp)
      .sort((a, b) => indexOf(a) - indexOf(b));
  const runs = async (count: number, withinMs?: number) => {
    await cluster.until(`${count} run`, () => running().length === count, withinMs);
    return running() as [Pod, Pod, ...Pod[]];
  };
  const end = (pod: Pod, exitCode: number) => {
    const terminated = { exitCode, finishedAt: isoSeconds(clock.nowMs()) };
    const one = { name: 'a', image: 'a', imageID: '', ready: false, restartCount: 0 };
    const phase = exitCode === 0 ? 'Succeeded' : 'Failed';
    const body = { status: { phase, containerStatuses: [{ ...one, state: { terminated } }] } };
    return client.patch('Pod', pod.metadata, { type: 'merge', body }, { subresource: 'status' });
  };
  const change = async (spec: object) => {
    await client.patch('Job', KEY, { type: 'merge', body: { spec } });
    await cluster.pass(200);
  };
  const job = () => client.informer('Job').get(KEY) as Job;
  return { cluster, nodes, runs, end, change, job, pods: await runs(spec.parallelism ?? 1) };
}

t.test('job: pods stopped by a suspension count as nothing, however they end', async (t) => {
  const spec = { parallelism: 2, completions: 2, backoffLimit: 0 };
  const { cluster, nodes, runs, end, change, job, pods } = await start(t, spec);
  // The pods outlast the resumption, as those with a finalizer of a queueing system do.
  nodes.stopMs = 60_000;
  await change({ suspend: true });
  await end(pods[0], 143);
  await end(pods[1], 0);
  await cluster.pass(200);
  t.match(job().status, { failed: undefined, succeeded: undefined, active: undefined });
  await change({ suspend: false });
  await t.resolves(runs(2, 1000), 'they cause no backoff');
});

t.test('job: pods beyond a lowered parallelism count as nothing', async (t) => {
  const { runs, change, job } = await start(t, { parallelism: 3, completions: 3, backoffLimit: 0 });
  await change({ parallelism: 1 });
  t.match(job().status, { failed: undefined, active: 1, conditions: undefined });
  await runs(1);
});

t.test('job: pods stopped by its success count as nothing, by its failure as failed', async (t) => {
  for (const [exitCode, type, failed] of [
    [0, 'Complete', undefined],
    [1, 'Failed', 2],
  ] as const) {
    const successPolicy = { rules: [{ succeededCount: 1 }] };
    const spec = { ...INDEXED, parallelism: 2, completions: 2, backoffLimit: 0, successPolicy };
    const { cluster, end, job, pods } = await start(t, spec);
    await end(pods[0], exitCode);
    await cluster.until(type, () => isConditionTrue(job(), type));
    t.equal(job().status?.failed, failed, type);
  }
});

t.test('job: a refused deletion does not make the finalizer come and go', async (t) => {
  const { cluster, runs, change } = await start(t, { parallelism: 1 });
  const metadata = { name: 'keep' };
  const rule = {
    apiGroups: [''],
    apiVersions: ['v1'],
    operations: ['DELETE'],
    resources: ['pods'],
  };
  await cluster.client.create('ValidatingAdmissionPolicy', {
    metadata,
    spec: { matchConstraints: { resourceRules: [rule] }, validations: [{ expression: 'false' }] },
  });
  await cluster.client.create('ValidatingAdmissionPolicyBinding', {
    metadata,
    spec: { policyName: 'keep', validationActions: ['Deny'] },
  });
  await change({ suspend: true });
  const [before] = await runs(1);
  await cluster.pass(1000);
  t.equal((await runs(1))[0].metadata.resourceVersion, before.metadata.resourceVersion);
  await change({ suspend: false });
  t.same((await runs(1))[0].metadata.finalizers, ['batch.kubernetes.io/job-tracking']);
});

t.test('job: a pod that cannot be changed does not keep the others running', async (t) => {
  const { cluster, runs, change, pods } = await start(t, { parallelism: 3 });
  const { name } = pods[0].metadata;
  const metadata = { name: 'freeze' };
  const resourceRules = [
    { apiGroups: [''], apiVersions: ['v1'], operations: ['UPDATE'], resources: ['pods'] },
  ];
  const validations = [{ expression: `request.name != '${name}'` }];
  await cluster.client.create('ValidatingAdmissionPolicy', {
    metadata,
    spec: { matchConstraints: { resourceRules }, validations },
  });
  await cluster.client.create('ValidatingAdmissionPolicyBinding', {
    metadata,
    spec: { policyName: 'freeze', validationActions: ['Deny'] },
  });
  await change({ suspend: true });
  t.equal((await runs(1))[0].metadata.name, name);
});

t.test('job: lowered completions stop the indexes beyond them', async (t) => {
  const spec = { ...INDEXED, parallelism: 4, completions: 4, backoffLimit: 0 };
  const { nodes, runs, change, job, pods } = await start(t, spec);
  await nodes.setReady(pods[0], false);
  await change({ parallelism: 2, completions: 2 });
  t.same((await runs(2)).map(indexOf), [0, 1]);
  t.equal(job().status?.failed, undefined);
});

t.test('job: pods with a repeated index or none are stopped, and count as nothing', async (t) => {
  const spec = { ...INDEXED, parallelism: 4, completions: 4, backoffLimit: 0 };
  const { cluster, runs, end, job, pods } = await start(t, spec);
  const annotate = (pod: Pod | undefined, index: string | null) => {
    const annotations = { 'batch.kubernetes.io/job-completion-index': index };
    const patch = { type: 'merge', body: { metadata: { annotations } } } as const;
    return cluster.client.patch('Pod', pod?.metadata ?? KEY, patch);
  };
  await annotate(pods[2], '0');
  await annotate(pods[3], null);
  await annotate(pods[1], '7').then((pod) => end(pod, 1));
  await cluster.pass(200);
  t.same((await runs(4, 1000)).map(indexOf), [0, 1, 2, 3]);
  t.equal(job().status?.failed, undefined);
});

t.test('job: an ignored failure uses no retry of its index', async (t) => {
  const rules = [{ action: 'Ignore', onExitCodes: { operator: 'In', values: [42] } }];
  const spec = { ...INDEXED, completions: 1, backoffLimitPerIndex: 1, podFailurePolicy: { rules } };
  const { runs, end, pods } = await start(t, spec);
  const counts = (pod: Pod) =>
    ['index-failure-count', 'index-ignored-failure-count'].map((name) => noted(pod, name));
  await end(pods[0], 42);
  const [second] = await runs(1);
  t.same(counts(second), ['0', '1']);
  await end(second, 1);
  t.same(counts((await runs(1))[0]), ['1', '1']);
});

for (const podReplacementPolicy of ['Failed', 'TerminatingOrFailed']) {
  t.test(
    `job: an index keeps the failures of deleted pods (${podReplacementPolicy})`,
    async (t) => {
      const spec = { ...INDEXED, completions: 1, backoffLimitPerIndex: 1, podReplacementPolicy };
      const { cluster, runs, job, pods } = await start(t, spec);
      await cluster.client.delete('Pod', pods[0].metadata);
      const [second] = await runs(1);
      t.equal(noted(second, 'index-failure-count'), '1');
      await cluster.until('the first is gone', () => cluster.list('Pod').length === 1, 1000);
      await cluster.client.delete('Pod', second.metadata);
      await cluster.until('failed', () => isConditionTrue(job(), 'Failed'), 1000);
      t.match(job().status, { failed: 2, failedIndexes: '0' });
    },
  );
}

t.test('job: a Job that ends keeps no pod for a retry', async (t) => {
  const spec = { ...INDEXED, completions: 1, backoffLimitPerIndex: 1, activeDeadlineSeconds: 2 };
  const { cluster, end, job, pods } = await start(t, spec);
  await end(pods[0], 1);
  await cluster.until('failed', () => isConditionTrue(job(), 'Failed'), 4000);
  t.same(cluster.list('Pod')[0]?.metadata.finalizers ?? [], []);
});

t.test('job: with backoffLimitPerIndex a failure delays only its own index', async (t) => {
  const spec = { ...INDEXED, parallelism: 2, completions: 3, backoffLimitPerIndex: 1 };
  const { cluster, runs, end, pods } = await start(t, spec);
  await end(pods[1], 0);
  await runs(2);
  await end(pods[0], 1);
  await cluster.pass(6000);
  await end((await runs(1))[0], 1);
  t.same((await runs(1, 5000)).map(indexOf), [0]);
  t.same((await runs(2, 7000)).map(indexOf), [0, 2]);
});
