/** The policies of an Indexed Job: backoffLimitPerIndex, maxFailedIndexes, FailIndex, successPolicy. */

import t, { type Test } from 'tap';
import type { Job, Pod } from '../../../../agents/common/kinds.ts';
import { findCondition } from '../../../../src/resources/common/conditions.ts';
import { FakeNodes, node, TestCluster } from '../support.ts';
import { requireValidStatuses } from './status-rules.ts';

const KEY = { namespace: 'default', name: 'work' };
const RUNS_ON = undefined;

const indexOf = ({ metadata }: Pod) =>
  Number(metadata.annotations?.['batch.kubernetes.io/job-completion-index']);

/** Runs a Job to its end. It has an index for each exit code, with which all its pods end. */
async function run(t: Test, exitCodes: (number | undefined)[], spec: Partial<Job['spec']>) {
  const cluster = await TestCluster.start();
  requireValidStatuses(t, cluster);
  const { client, clock } = cluster;
  const nodes = new FakeNodes(cluster);
  const started = new Map<string, number>();
  const stop = client.informer('Pod').subscribe(({ object: pod }) => {
    if (pod.status?.phase !== 'Running' || started.has(pod.metadata.name)) return;
    started.set(pod.metadata.name, indexOf(pod));
    const exitCode = exitCodes[indexOf(pod)];
    if (exitCode === RUNS_ON) return;
    const one = { name: 'a', image: 'a', imageID: '', ready: false, restartCount: 0 };
    const status = {
      phase: exitCode === 0 ? 'Succeeded' : 'Failed',
      containerStatuses: [{ ...one, state: { terminated: { exitCode } } }],
    };
    const patch = { type: 'merge', body: { status } } as const;
    clock.after(
      100,
      () => void client.patch('Pod', pod.metadata, patch, { subresource: 'status' }),
    );
  });
  t.teardown(async () => {
    stop();
    nodes.stop();
    await cluster.stop();
  });
  await nodes.register(node('n1'));
  await cluster.lead('scheduler', 'job');
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'a', image: 'a' }] } };
  const size = { completions: exitCodes.length, parallelism: exitCodes.length };
  await client.create('Job', {
    metadata: KEY,
    spec: { template, completionMode: 'Indexed', ...size, ...spec },
  });
  const job = () => client.informer('Job').get(KEY) as Job;
  await cluster.until(
    'the Job has ended',
    () => ['Complete', 'Failed'].some((type) => job() && findCondition(job(), type)),
    60_000,
  );
  const { status } = job();
  return {
    status,
    conditions: status?.conditions?.map(({ type, reason }) => `${type} ${reason}`).sort(),
    startedIndexes: [...started.values()].sort(),
    running: cluster.list('Pod').filter((pod) => pod.status?.phase === 'Running'),
  };
}

const failedFor = (reason: string) => [`Failed ${reason}`, `FailureTarget ${reason}`];

t.test('job: with backoffLimitPerIndex all indexes run, though some fail', async (t) => {
  const ended = await run(t, [0, 1, 0, 1], { backoffLimitPerIndex: 1 });
  t.hasStrict(ended.status, { completedIndexes: '0,2', failedIndexes: '1,3', failed: 4 });
  t.strictSame(ended.startedIndexes, [0, 1, 1, 2, 3, 3]);
  t.strictSame(ended.conditions, failedFor('FailedIndexes'));
});

t.test('job: FailIndex fails an index without another try', async (t) => {
  const rules = [{ action: 'FailIndex', onExitCodes: { operator: 'In', values: [42] } }];
  const ended = await run(t, [0, 42, 1], { backoffLimitPerIndex: 1, podFailurePolicy: { rules } });
  t.hasStrict(ended.status, { completedIndexes: '0', failedIndexes: '1,2', failed: 3 });
  t.strictSame(ended.startedIndexes, [0, 1, 2, 2]);
});

t.test('job: ends when more indexes than maxFailedIndexes have failed', async (t) => {
  const spec = { parallelism: 1, backoffLimitPerIndex: 0, maxFailedIndexes: 1 };
  const ended = await run(t, [1, 1, 0, 0], spec);
  t.hasStrict(ended.status, { failedIndexes: '0,1', failed: 2 });
  t.strictSame(ended.startedIndexes, [0, 1]);
  t.strictSame(ended.conditions, failedFor('MaxFailedIndexesExceeded'));
});

for (const [what, rule, exitCodes, completedIndexes] of [
  ['all indexes', { succeededCount: 2 }, [0, 0], '0,1'],
  ['succeededCount', { succeededCount: 1 }, [RUNS_ON, 0, RUNS_ON], '1'],
  ['succeededIndexes', { succeededIndexes: '0' }, [0, RUNS_ON, RUNS_ON], '0'],
] as const) {
  t.test(`job: a successPolicy is met by ${what}, and no pod runs on`, async (t) => {
    const ended = await run(t, [...exitCodes], { successPolicy: { rules: [rule] } });
    t.strictSame(ended.conditions, ['Complete SuccessPolicy', 'SuccessCriteriaMet SuccessPolicy']);
    t.hasStrict(ended.status, { completedIndexes, ready: 0, terminating: 0 });
    t.strictSame(ended.running, []);
  });
}
