import t from 'tap';
import { decideBudget } from '../../../../agents/cluster/disruption/decide-disruption.ts';
import type { PodDisruptionBudget } from '../../../../agents/common/kinds.ts';
import { atOnce } from '../../../../src/lib/event-loop/time-budget.ts';
import { replicaSet } from '../objects.ts';
import { FakeNodes, node, pod, TestCluster } from '../support.ts';

const NOW = Date.parse('2026-01-01T12:00:00Z');
const ready = (name: string) => ({
  ...pod(name),
  status: { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] },
});

function allowed(spec: PodDisruptionBudget['spec'], replicas: number | undefined, count = 4) {
  const pods = Array.from({ length: count }, (_, index) => ready(`p${index}`));
  const scaledAbove = () => (replicas === undefined ? undefined : { uid: 'u', replicas });
  const budget = { metadata: { name: 'b' }, spec: { ...spec, selector: {} } };
  return atOnce(decideBudget(budget, { pods, scaledAbove, nowMs: NOW })).status;
}

t.test('disruption: disruptionsAllowed follows from minAvailable or maxUnavailable', async (t) => {
  const rows: [PodDisruptionBudget['spec'], number | undefined, number][] = [
    [{ minAvailable: 3 }, undefined, 1],
    [{ minAvailable: '50%' }, 5, 1],
    [{ maxUnavailable: 1 }, 4, 1],
    [{ maxUnavailable: 1 }, 5, 0],
    [{ maxUnavailable: '30%' }, 4, 2],
    [{ maxUnavailable: 1 }, undefined, 0],
  ];
  for (const [spec, expected, count] of rows) {
    t.equal(allowed(spec, expected).disruptionsAllowed, count, JSON.stringify([spec, expected]));
  }
});

t.test('disruption: an eviction without a deletion expires', async (t) => {
  const status = { disruptedPods: { p0: '2026-01-01T11:59:00Z', gone: '2026-01-01T11:59:00Z' } };
  const budget = { metadata: { name: 'b' }, spec: { minAvailable: 1, selector: {} }, status };
  const pods = [ready('p0'), ready('p1')];
  const decide = (nowMs: number) =>
    atOnce(decideBudget(budget, { pods, scaledAbove: () => ({ uid: 'u', replicas: 2 }), nowMs }));
  t.match(decide(NOW), { againMs: 60_000, status: { disruptionsAllowed: 0, currentHealthy: 1 } });
  t.match(decide(NOW + 60_000).status, { disruptionsAllowed: 1, disruptedPods: undefined });
});

t.test('disruption: budgets follow their pods', async (t) => {
  const cluster = await TestCluster.start();
  const nodes = new FakeNodes(cluster);
  t.teardown(async () => {
    nodes.stop();
    await cluster.stop();
  });
  await nodes.register(node('n1'));
  await cluster.lead('scheduler', 'replicaset', 'disruption');
  await cluster.client.create('PodDisruptionBudget', {
    metadata: { name: 'web', namespace: 'default' },
    spec: { maxUnavailable: 1, selector: { matchLabels: { app: 'web' } } },
  });
  await cluster.client.create('ReplicaSet', replicaSet('web', 3));
  const count = () => cluster.list('PodDisruptionBudget')[0]?.status;
  await cluster.until('one may go', () => count()?.disruptionsAllowed === 1);
  t.match(count(), { expectedPods: 3, currentHealthy: 3, desiredHealthy: 2 });
  const [first] = cluster.list('Pod');
  if (first) await nodes.setReady(first, false);
  await cluster.until('none may go', () => count()?.disruptionsAllowed === 0);
});
