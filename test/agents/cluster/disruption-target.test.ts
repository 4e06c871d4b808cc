/** Each way in which the control plane removes a pod, as a Job that ignores disruptions sees it. */

import t, { type Test } from 'tap';
import { maybeEvict } from '../../../agents/cluster/common/drain.ts';
import type { Pod } from '../../../agents/common/kinds.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import { FakeNodes, node, podAsking, TestCluster } from './support.ts';

type Removal = (cluster: TestCluster, pod: Pod) => Promise<unknown>;

const REMOVALS: readonly (readonly [name: string, reason: string | undefined, Removal])[] = [
  ['an eviction', 'EvictionByEvictionAPI', ({ client }, pod) => maybeEvict(client, pod)],
  [
    'a drain that ignores budgets',
    'EvictionByEvictionAPI',
    ({ client }, pod) => maybeEvict(client, pod, { ignoresBudgets: true }),
  ],
  [
    'a preemption',
    'PreemptionByScheduler',
    ({ client }) =>
      client.create(
        'Pod',
        podAsking('urgent', { cpu: '2' }, { priorityClassName: 'system-cluster-critical' }),
      ),
  ],
  [
    'a NoExecute taint',
    'DeletionByTaintManager',
    ({ client }) => {
      const body = { spec: { taints: [{ key: 'repair', effect: 'NoExecute' }] } };
      return client.patch('Node', { name: 'n1' }, { type: 'merge', body });
    },
  ],
  [
    'the loss of its Node',
    'DeletionByPodGC',
    ({ client }) => client.delete('Node', { name: 'n1' }),
  ],
  ['a plain delete', undefined, ({ client }, pod) => client.delete('Pod', pod.metadata)],
];

async function runningJob(t: Test) {
  const cluster = await TestCluster.start({ agents: { podGc: { quarantineMs: 1000 } } });
  const nodes = new FakeNodes(cluster);
  t.teardown(async () => {
    nodes.stop();
    await cluster.stop();
  });
  await nodes.register(node('n1', { cpu: '2' }));
  await cluster.lead('scheduler', 'job', 'node-lifecycle', 'pod-gc');
  const spec = { ...podAsking('', { cpu: '2' }).spec, restartPolicy: 'Never' };
  const onPodConditions = [{ type: 'DisruptionTarget', status: 'True' }];
  await cluster.client.create('Job', {
    metadata: { name: 'work', namespace: 'default' },
    spec: {
      backoffLimit: 0,
      podFailurePolicy: { rules: [{ action: 'Ignore', onPodConditions }] },
      template: { metadata: { finalizers: ['test/keep'] }, spec },
    },
  });
  await cluster.until('running', () => cluster.list('Pod')[0]?.status?.phase === 'Running');
  return { cluster, pod: cluster.list('Pod')[0] as Pod };
}

for (const [name, reason, remove] of REMOVALS) {
  t.test(`a Job that ignores disruptions, after ${name}`, async (t) => {
    const { cluster, pod } = await runningJob(t);
    await remove(cluster, pod);
    const hasFailed = () => (cluster.list('Job')[0]?.status?.failed ?? 0) > 0;
    const made = () => cluster.list('Pod').filter(({ metadata }) => metadata.name !== 'urgent');
    await cluster.until('failed or replaced', () => hasFailed() || made().length === 2, 60_000);
    const removed = await cluster.client.get('Pod', pod.metadata);
    const target = findCondition(removed, 'DisruptionTarget');
    t.equal(target?.reason, reason);
    const isByController = reason !== undefined && reason !== 'EvictionByEvictionAPI';
    t.equal(target?.observedGeneration, isByController ? removed.metadata.generation : undefined);
    t.equal(hasFailed(), reason === undefined);
  });
}

t.test('a pod that failed by itself is not called disrupted by a later eviction', async (t) => {
  const { cluster, pod } = await runningJob(t);
  const failed = { type: 'merge', body: { status: { phase: 'Failed' } } } as const;
  await cluster.client.patch('Pod', pod.metadata, failed, { subresource: 'status' });
  await maybeEvict(cluster.client, pod);
  const removed = await cluster.client.get('Pod', pod.metadata);
  t.ok(removed.metadata.deletionTimestamp);
  t.equal(findCondition(removed, 'DisruptionTarget'), undefined);
});
