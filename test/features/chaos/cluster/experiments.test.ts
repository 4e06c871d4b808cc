/** The life of an experiment: from its creation to Injections, and back to its status. */

import t from 'tap';
import type { KindName } from '../../../../src/client/types.ts';
import type { Injection } from '../../../../src/features/chaos/kinds/injection.ts';
import {
  CHAOS_KINDS,
  CHAOS_MESH_MARKER,
  INJECT_ANNOTATION,
  PAUSE_ANNOTATION,
} from '../../../../src/features/chaos/kinds/kinds.ts';
import { preinstalled } from './definitions/install.ts';
import { ChaosCluster, trueConditions, WEB } from './support.ts';

const FAILURE = { action: 'pod-failure', mode: 'all', selector: WEB };
const ALL = ['default/a', 'default/b', 'default/c'];
const RECORDS = CHAOS_KINDS.ExperimentRecord as KindName;

/** Three pods on three nodes, under the pod-failure `x`. */
async function failing(test: Parameters<typeof ChaosCluster.start>[0], more: object = {}) {
  const chaos = await ChaosCluster.start(test);
  await chaos.addPods('web', ['a', 'b', 'c']);
  await chaos.addPods('other', ['o']);
  await chaos.cluster.lead('chaos');
  await chaos.create('PodChaos', 'x', { ...FAILURE, ...more });
  await chaos.reach('PodChaos', 'x', 'Injected');
  return chaos;
}

const onNode = (chaos: ChaosCluster, name: string) =>
  chaos.injections().find(({ spec }) => spec.nodeName === name) as Injection;

t.test('experiments: a fault holds for its duration, and its counters outlast it', async (t) => {
  const chaos = await failing(t, { duration: '3s' });
  t.same(chaos.hit(), ALL);
  t.match(onNode(chaos, 'n2').spec, {
    faultKind: 'PodChaos',
    fault: { action: 'pod-failure' },
    targets: [{ id: 'default/b', selectorKey: '.', pod: { name: 'b' } }],
    remainingMs: 3000,
  });
  t.same(trueConditions(chaos.status('PodChaos', 'x')), ['Selected', 'AllInjected']);
  await chaos.cluster.pass(2500);
  t.same(chaos.hit(), ALL);
  const status = await chaos.reach('PodChaos', 'x', 'Finished', 1000);
  t.same(trueConditions(status), ['Selected', 'AllRecovered', 'Finished']);
  t.match(status, {
    effect: 'Proven',
    counters: { hits: 3 },
    experiment: { desiredPhase: 'Stop' },
  });
  t.match(status.experiment.containerRecords?.[0], {
    id: 'default/a',
    phase: 'Not Injected',
    injectedCount: 1,
    recoveredCount: 1,
    events: [{ operation: 'Apply' }, { operation: 'Recover' }],
  });
  await chaos.cluster.pass(100);
  t.same(chaos.injections(), []);
  t.same(new Set(chaos.reasons('x')), new Set(['Started', 'Applied', 'Recovered', 'Finished']));
  const revision = chaos.cluster.store.revision();
  await chaos.cluster.pass(3000);
  t.equal(chaos.cluster.store.revision(), revision, 'a finished experiment writes nothing');
});

t.test('experiments: counters that only saw traffic are no effect', async (t) => {
  const chaos = await ChaosCluster.start(t);
  chaos.counters = { packetsShaped: 7, packetsDropped: 0 };
  await chaos.addPods('web', ['a']);
  await chaos.cluster.lead('chaos');
  await chaos.create('PodChaos', 'x', FAILURE);
  t.equal((await chaos.reach('PodChaos', 'x', 'Injected')).effect, 'Pending');
  chaos.cluster.clock.advance(15_000);
  await chaos.cluster.until('no effect', () => chaos.reasons('x').includes('NoEffect'), 1000);
  t.match(chaos.status('PodChaos', 'x'), { effect: 'NoEffect', message: /No effect/ });
  chaos.counters = { packetsShaped: 9, packetsDropped: 2 };
  await chaos.answer();
  await chaos.cluster.until('proven', () => chaos.status('PodChaos', 'x')?.effect === 'Proven');
});

t.test('experiments: after a pause the same pod is hit, and counters add up', async (t) => {
  const chaos = await failing(t, { mode: 'one' });
  const first = chaos.hit();
  await chaos.annotate('PodChaos', 'x', { [PAUSE_ANNOTATION]: 'true' });
  const paused = await chaos.reach('PodChaos', 'x', 'Paused');
  t.same(trueConditions(paused), ['Selected', 'AllRecovered', 'Paused']);
  await chaos.addPods('web', ['d', 'e', 'f', 'g', 'h', 'i', 'j', 'k']);
  t.same(chaos.injections(), []);
  await chaos.annotate('PodChaos', 'x', { [PAUSE_ANNOTATION]: null });
  t.match(await chaos.reach('PodChaos', 'x', 'Injected'), {
    counters: { hits: 2 },
    experiment: { containerRecords: [{ injectedCount: 2, recoveredCount: 1 }] },
  });
  t.same(chaos.hit(), first);
});

t.test('experiments: pods that appear later are hit, and those that go are let go', async (t) => {
  const chaos = await failing(t);
  await chaos.addPods('web', ['late']);
  await chaos.cluster.client.delete('Pod', { namespace: 'default', name: 'b' });
  await chaos.cluster.pass(100);
  t.same(chaos.hit(), ['default/a', 'default/c', 'default/late']);
  t.equal(chaos.injections().length, 2);
  t.match(chaos.status('PodChaos', 'x'), { phase: 'Injected', counters: { hits: 3 } });
});

t.test('experiments: a NetworkChaos has the addresses of both sides', async (t) => {
  const chaos = await ChaosCluster.start(t);
  await chaos.addPods('web', ['a'], { nodeName: 'n1' });
  await chaos.addPods('db', ['db'], { nodeName: 'n2' });
  await chaos.addPods('db', ['on-host'], { nodeName: 'n3', hostNetwork: true });
  await chaos.cluster.lead('chaos');
  const target = { mode: 'all', selector: { labelSelectors: { app: 'db' } } };
  await chaos.create('NetworkChaos', 'x', {
    action: 'partition',
    mode: 'all',
    selector: WEB,
    target,
  });
  t.match((await chaos.reach('NetworkChaos', 'x', 'Injected')).message, /on-host is left out/);
  t.match(onNode(chaos, 'n2').spec.targets, [{ id: 'default/db', selectorKey: '.Target' }]);
  t.same(onNode(chaos, 'n1').spec.addresses, { '.': ['10.244.1.1'], '.Target': ['10.244.1.2'] });
  await chaos.addPods('db', ['db2'], { nodeName: 'n2' });
  await chaos.cluster.pass(50);
  t.same(onNode(chaos, 'n1').spec.addresses?.['.Target'], ['10.244.1.2', '10.244.1.4']);
});

t.test('experiments: a namespace that opts out ends the fault on its pods', async (t) => {
  const chaos = await failing(t);
  const body = { metadata: { annotations: { [INJECT_ANNOTATION]: null } } };
  await chaos.cluster.client.patch('Namespace', { name: 'default' }, { type: 'merge', body });
  const status = await chaos.reach('PodChaos', 'x', 'Waiting');
  t.match(
    status.conditions?.find(({ type }) => type === 'Blocked'),
    {
      status: 'True',
      reason: 'NamespaceNotEnabled',
    },
  );
  await chaos.cluster.until('no Injections', () => chaos.injections().length === 0, 1000);
});

t.test('experiments: deletion waits for no node, and leaves nothing', async (t) => {
  const chaos = await failing(t);
  chaos.silent.add('n1');
  // The leader that sees the deletion can write no more.
  await chaos.cluster.lead();
  await chaos.delete('PodChaos', 'x');
  t.equal(chaos.status('PodChaos', 'x'), undefined);
  await chaos.cluster.lead('chaos');
  await chaos.cluster.until('no record', () => chaos.cluster.list(RECORDS).length === 0, 1000);
  t.same(chaos.injections(), []);
});

t.test('experiments: a silent node is recovered when its lease must have expired', async (t) => {
  const chaos = await failing(t, { duration: '1s' });
  chaos.silent.add('n2');
  await chaos.reach('PodChaos', 'x', 'Recovering');
  await chaos.cluster.pass(50);
  chaos.cluster.clock.advance(34_000);
  await chaos.cluster.pass(50);
  t.notOk(trueConditions(chaos.status('PodChaos', 'x')).includes('AllRecovered'));
  t.match(await chaos.reach('PodChaos', 'x', 'Finished', 1000), { counters: { hits: 3 } });
});

t.test('experiments: the pods of a node that is long silent are not called injected', async (t) => {
  const chaos = await failing(t);
  const lastTransitionTime = new Date(chaos.cluster.clock.nowMs() - 34_000).toISOString();
  const body = {
    status: { conditions: [{ type: 'Ready', status: 'Unknown', lastTransitionTime }] },
  };
  const status = { subresource: 'status' } as const;
  await chaos.cluster.client.patch('Node', { name: 'n2' }, { type: 'merge', body }, status);
  t.match(await chaos.reach('PodChaos', 'x', 'Injecting'), {
    targets: { selected: 3, injected: 2, failed: 1 },
    message: /default\/b failed: node n2 is not ready/,
  });
});

t.test('experiments: after an expired lease the node gets the rest of the duration', async (t) => {
  const chaos = await failing(t, { duration: '10s' });
  await chaos.cluster.pass(1000);
  await chaos.report(onNode(chaos, 'n1'), 'LeaseExpired');
  await chaos.cluster.pass(100);
  t.equal(chaos.ordered.length, 4);
  t.ok((chaos.ordered[3]?.spec.remainingMs ?? 10_000) <= 9000);
  t.match(chaos.status('PodChaos', 'x'), { phase: 'Injected', counters: { hits: 4 } });
  t.ok(chaos.reasons('x').includes('LeaseExpired'));
});

t.test('experiments: skein chaos stop on one node pauses the experiment', async (t) => {
  const chaos = await failing(t);
  await chaos.report(onNode(chaos, 'n1'), 'Stopped');
  await chaos.reach('PodChaos', 'x', 'Paused');
  t.equal(chaos.ordered.length, 3, 'nothing was ordered again');
  await chaos.annotate('PodChaos', 'x', { [PAUSE_ANNOTATION]: null });
  await chaos.reach('PodChaos', 'x', 'Injected');
});

t.test('experiments: a failure on a node is in the status and an Event', async (t) => {
  const chaos = await failing(t);
  chaos.silent.add('n3');
  const failed = { id: 'default/c', selectorKey: '.', phase: 'Failed', message: 'no tc' } as const;
  await chaos.write(onNode(chaos, 'n3'), { targets: [failed] });
  const status = await chaos.reach('PodChaos', 'x', 'Injecting');
  t.match(status.experiment.containerRecords?.[0]?.events?.at(-1), { message: 'no tc' });
  await chaos.cluster.until('an Event', () => chaos.reasons('x').includes('Failed'), 1000);
});

t.test('experiments: an Injection that the API refuses shows in status and Events', async (t) => {
  const chaos = await ChaosCluster.start(t);
  await chaos.addPods('web', ['a']);
  await chaos.cluster.client.delete('CustomResourceDefinition', { name: CHAOS_KINDS.Injection });
  await chaos.cluster.lead('chaos');
  await chaos.create('PodChaos', 'x', FAILURE);
  t.match((await chaos.reach('PodChaos', 'x', 'Injecting')).targets, { selected: 1, injected: 0 });
  await chaos.cluster.until('an Event', () => chaos.reasons('x').includes('FailedSync'), 1000);
});

t.test('experiments: they end when Chaos Mesh is installed', async (t) => {
  const chaos = await failing(t);
  const { spec } = preinstalled('PodChaos');
  const names = { kind: 'PodNetworkChaos', plural: 'podnetworkchaos' };
  await chaos.cluster.client.create('CustomResourceDefinition', {
    metadata: { name: CHAOS_MESH_MARKER },
    spec: { ...spec, names },
  });
  await chaos.cluster.until('no Injections', () => chaos.injections().length === 0, 1000);
  await chaos.create('PodChaos', 'theirs', { ...FAILURE, action: 'pod-kill' });
  await chaos.cluster.pass(200);
  t.equal(chaos.ordered.length, 3);
  await chaos.cluster.client.delete('CustomResourceDefinition', { name: CHAOS_MESH_MARKER });
  await chaos.cluster.lead('custom-resources', 'chaos');
  await chaos.cluster.until('ours runs again', () => chaos.hit().length === 3);
  t.same(chaos.podNames(), ['a', 'b', 'c', 'o'], 'what was never admitted does not run');
});
