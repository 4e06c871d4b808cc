/** PodChaos: kills happen once, and within PodDisruptionBudgets. */

import t from 'tap';
import type { Client, KindName } from '../../../../src/client/types.ts';
import {
  CHAOS_KINDS,
  IGNORE_BUDGETS_ANNOTATION,
  PAUSE_ANNOTATION,
} from '../../../../src/features/chaos/kinds/kinds.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import { pod } from '../../../agents/cluster/support.ts';
import { ChaosCluster, trueConditions, WEB } from './support.ts';

const KILL = { action: 'pod-kill', mode: 'all', selector: WEB };
const FAILURE = { ...KILL, action: 'pod-failure' };
const CONTAINER_KILL = { ...KILL, action: 'container-kill', containerNames: ['main'] };
const TWO = { mode: 'fixed', value: '2' };
const WRITES: readonly unknown[] = ['create', 'update', 'updateStatus', 'patch', 'delete'];

/** A client that makes `writes.left` writes, apart from Events, and refuses those after them. */
function mortal(client: Client, writes: { left: number }): Client {
  return new Proxy(client, {
    get(target, name) {
      const value: unknown = Reflect.get(target, name);
      if (typeof value !== 'function') return value;
      return (...args: unknown[]) => {
        const isWrite = WRITES.includes(name) && args[0] !== 'Event';
        if (isWrite && writes.left-- <= 0) return Promise.reject(new Error('the leader is dead'));
        const result: unknown = value.apply(target, args);
        const isClient = name === 'fenced' || name === 'as' || name === 'named';
        return isClient ? mortal(result as Client, writes) : result;
      };
    },
  });
}

/** Runs the PodChaos once for each write of its leader, which dies there. Yields each outcome. */
async function* acrossDeaths(test: Parameters<typeof ChaosCluster.start>[0], spec: object) {
  for (let lifetime = 0, hasDied = true; hasDied; lifetime++) {
    const chaos = await ChaosCluster.start(test);
    const { cluster } = chaos;
    await chaos.addPods('web', ['a', 'b', 'c', 'd']);
    // As with a StatefulSet, each successor has the name of its predecessor.
    const killed: string[] = [];
    cluster.client.informer('Pod').subscribe(({ type, key: { name } }) => {
      if (type !== 'deleted') return;
      killed.push(name);
      void cluster.client.create('Pod', pod(name, { nodeName: 'n1' }, { app: 'web' }));
    });
    const writes = { left: lifetime };
    cluster.clientOfAgents = mortal(cluster.client, writes);
    await cluster.lead('chaos');
    await chaos.create('PodChaos', 'x', spec);
    await cluster.pass(80);
    hasDied = writes.left < 0;
    cluster.clientOfAgents = cluster.client;
    await cluster.lead('chaos');
    await cluster.pass(80);
    yield { chaos, killed, lifetime, status: await chaos.reach('PodChaos', 'x', 'Finished') };
  }
}

/** Three ready pods of which a budget needs `minAvailable`. */
async function guarded(test: Parameters<typeof ChaosCluster.start>[0], minAvailable: number) {
  const chaos = await ChaosCluster.start(test);
  await chaos.addPods('web', ['a', 'b', 'c']);
  await chaos.cluster.client.create('PodDisruptionBudget', {
    metadata: { namespace: 'default', name: 'web' },
    spec: { minAvailable, selector: { matchLabels: { app: 'web' } } },
  });
  await chaos.cluster.lead('disruption', 'chaos');
  await chaos.cluster.pass(20);
  return chaos;
}

t.test('pod-kill: exactly the chosen pods die, wherever the leader does', async (t) => {
  let runs = 0;
  for await (const { killed, lifetime, status } of acrossDeaths(t, { ...KILL, ...TWO })) {
    runs++;
    const recorded = status.experiment.containerRecords?.map(({ id }) => id.slice(8));
    t.same([killed.sort(), status.counters], [recorded, { podsKilled: 2 }], `after ${lifetime}`);
    t.same(trueConditions(status), ['Selected', 'AllInjected', 'Finished']);
  }
  t.ok(runs > 5, 'the record twice, two pods and the status');
});

t.test('container-kill: each node is asked once, wherever the leader dies', async (t) => {
  const spec = { ...CONTAINER_KILL, selector: { ...WEB, nodes: ['n2', 'n3'] } };
  for await (const { chaos, lifetime, status } of acrossDeaths(t, spec)) {
    const asked = chaos.ordered.map(({ spec }) => spec.targets.map(({ id }) => id).join());
    const expected = [['default/b/main', 'default/c/main'], { hits: 2 }, 2];
    t.same(
      [asked.sort(), status.counters, status.targets?.injected],
      expected,
      `after ${lifetime}`,
    );
  }
});

t.test('pod-kill: a pod gets the gracePeriod, and a paused kill waits', async (t) => {
  const chaos = await ChaosCluster.start(t);
  chaos.nodes.stopMs = 60_000;
  await chaos.addPods('web', ['a']);
  await chaos.cluster.lead('chaos');
  const spec = { ...KILL, gracePeriod: 7, duration: '100ms' };
  await chaos.create('PodChaos', 'x', spec, { [PAUSE_ANNOTATION]: 'true' });
  await chaos.cluster.pass(300);
  t.equal(chaos.status('PodChaos', 'x')?.phase, 'Paused');
  await chaos.annotate('PodChaos', 'x', { [PAUSE_ANNOTATION]: null });
  await chaos.reach('PodChaos', 'x', 'Finished');
  t.equal(chaos.cluster.list('Pod')[0]?.metadata.deletionGracePeriodSeconds, 7);
});

t.test('pod-kill: it waits for a target for its duration, and no longer', async (t) => {
  const chaos = await ChaosCluster.start(t);
  await chaos.cluster.lead('chaos');
  await chaos.create('PodChaos', 'brief', { ...KILL, duration: '200ms' });
  t.match(await chaos.reach('PodChaos', 'brief', 'Finished'), {
    effect: 'NoEffect',
    message: /No pod matches spec.selector/,
  });
  await chaos.create('PodChaos', 'patient', KILL);
  await chaos.reach('PodChaos', 'patient', 'Waiting');
  await chaos.addPods('web', ['a']);
  await chaos.addPods('web', ['b']);
  t.same(chaos.podNames(), ['b']);
});

t.test('pod-kill: a pause that comes during the choice is in time', async (t) => {
  const chaos = await ChaosCluster.start(t);
  await chaos.addPods('web', ['a']);
  await chaos.cluster.lead('chaos');
  // The choice waits for this informer.
  chaos.cluster.client.informer('Namespace').whenIndexed = () =>
    chaos.annotate('PodChaos', 'x', { [PAUSE_ANNOTATION]: 'true' });
  await chaos.create('PodChaos', 'x', KILL);
  await chaos.cluster.pass(100);
  t.same([chaos.status('PodChaos', 'x')?.phase, chaos.podNames()], ['Paused', ['a']]);
});

t.test('pod-kill: it is not repeated when its record is deleted', async (t) => {
  const chaos = await ChaosCluster.start(t);
  await chaos.addPods('web', ['a', 'b']);
  await chaos.cluster.lead('chaos');
  await chaos.create('PodChaos', 'x', { ...KILL, mode: 'one' });
  await chaos.reach('PodChaos', 'x', 'Finished');
  const records = CHAOS_KINDS.ExperimentRecord as KindName;
  const [record] = chaos.cluster.list(records) as KubeObject[];
  await chaos.cluster.client.delete(records, { name: record?.metadata.name ?? '' });
  await chaos.cluster.pass(100);
  t.equal(chaos.podNames().length, 1);
  t.match(chaos.status('PodChaos', 'x'), { effect: 'Proven', message: /Record was deleted/ });
});

t.test('container-kill: a node that never answers is not asked again', async (t) => {
  const chaos = await ChaosCluster.start(t);
  await chaos.addPods('web', ['a']);
  chaos.silent.add('n1');
  await chaos.cluster.lead('chaos');
  await chaos.create('PodChaos', 'x', CONTAINER_KILL);
  await chaos.reach('PodChaos', 'x', 'Injecting');
  for (const ms of [60_000, 35_000]) {
    chaos.cluster.clock.advance(ms);
    await chaos.cluster.pass(50);
  }
  const status = { phase: 'Finished', effect: 'NoEffect', message: /node n1 did not report/ };
  t.match(chaos.status('PodChaos', 'x'), status);
  t.same([chaos.ordered.length, chaos.injections()], [1, []]);
});

t.test('budgets: a kill takes what they allow, and says what it spared', async (t) => {
  const chaos = await guarded(t, 2);
  await chaos.create('PodChaos', 'x', KILL);
  const status = await chaos.reach('PodChaos', 'x', 'Finished');
  t.equal(chaos.podNames().length, 2);
  t.match(status.message, /PodDisruptionBudget default\/web needs 2 healthy pods/);
  await chaos.create('PodChaos', 'y', KILL);
  const blocked = (await chaos.reach('PodChaos', 'y', 'Waiting')).conditions?.[4];
  t.match(blocked, { type: 'Blocked', status: 'True', reason: 'DisruptionBudget' });
  await chaos.cluster.until('an Event', () => chaos.reasons('y').includes('DisruptionBudget'));
  await chaos.annotate('PodChaos', 'y', { [IGNORE_BUDGETS_ANNOTATION]: 'true' });
  await chaos.reach('PodChaos', 'y', 'Finished');
  t.same(chaos.podNames(), []);
});

t.test('budgets: experiments at once share one disruption, before any pod shows it', async (t) => {
  const chaos = await guarded(t, 2);
  const aimed = (spec: object, name: string) => ({
    ...spec,
    selector: { pods: { default: [name] } },
  });
  await Promise.all([
    chaos.create('PodChaos', 'first', aimed(CONTAINER_KILL, 'a')),
    chaos.create('PodChaos', 'second', aimed(FAILURE, 'b')),
  ]);
  await chaos.cluster.pass(1000);
  const asked = () => chaos.ordered.map(({ spec }) => spec.experiment.name);
  t.same(asked(), ['first']);
  await chaos.reach('PodChaos', 'second', 'Injected', 6000);
  await chaos.create('PodChaos', 'third', aimed(KILL, 'c'));
  await chaos.cluster.pass(200);
  t.equal(chaos.podNames().length, 3);
  await chaos.delete('PodChaos', 'second');
  await chaos.reach('PodChaos', 'third', 'Finished', 6000);
  t.same(chaos.podNames(), ['a', 'b']);
});

t.test('budgets: a pod-failure keeps its pod, but is checked again after a pause', async (t) => {
  const chaos = await guarded(t, 2);
  await chaos.create('PodChaos', 'x', FAILURE);
  await chaos.reach('PodChaos', 'x', 'Injected');
  const hit = chaos.hit();
  t.equal(hit.length, 1);
  const other = chaos.cluster
    .list('Pod')
    .find(({ metadata }) => `default/${metadata.name}` !== hit[0]);
  await chaos.cluster.client.delete('Pod', {
    namespace: 'default',
    name: other?.metadata.name ?? '',
  });
  await chaos.cluster.pass(100);
  t.same(chaos.hit(), hit);
  await chaos.annotate('PodChaos', 'x', { [PAUSE_ANNOTATION]: 'true' });
  await chaos.reach('PodChaos', 'x', 'Paused');
  await chaos.annotate('PodChaos', 'x', { [PAUSE_ANNOTATION]: null });
  await chaos.reach('PodChaos', 'x', 'Waiting');
  t.equal(chaos.ordered.length, 1);
});

t.test('budgets: a pod-failure is checked again after its lease has expired', async (t) => {
  const chaos = await guarded(t, 1);
  const spec = { ...FAILURE, selector: { pods: { default: ['a'] } } };
  await chaos.create('PodChaos', 'x', spec);
  await chaos.reach('PodChaos', 'x', 'Injected');
  for (const one of chaos.cluster.list('Pod').slice(1)) await chaos.nodes.setReady(one, false);
  await chaos.cluster.pass(100);
  for (const injection of chaos.injections()) await chaos.report(injection, 'LeaseExpired');
  await chaos.cluster.pass(100);
  t.same([chaos.status('PodChaos', 'x')?.phase, chaos.ordered.length], ['Waiting', 1]);
});

t.test('budgets: a pod outside of them is chosen instead', async (t) => {
  const chaos = await guarded(t, 3);
  await chaos.addPods('free', ['f']);
  await chaos.create('PodChaos', 'x', { ...KILL, mode: 'one', selector: {} });
  t.equal((await chaos.reach('PodChaos', 'x', 'Finished')).message, 'Hit 1 of 1 target.');
  t.same(chaos.podNames(), ['a', 'b', 'c']);
});

t.test('PodChaos: an unfit field is refused by name', async (t) => {
  const chaos = await ChaosCluster.start(t);
  const refused: [object, RegExp][] = [
    [
      { ...CONTAINER_KILL, containerNames: [] },
      /spec.containerNames: Required.*name the containers/,
    ],
    [{ ...KILL, gracePeriod: -1 }, /spec.gracePeriod/],
    [
      { ...KILL, selector: { fieldSelectors: { 'spec.node': 'a' } } },
      /fieldSelectors.*spec.nodeName/,
    ],
  ];
  for (const [spec, message] of refused) {
    await t.rejects(chaos.create('PodChaos', 'x', spec), { message });
  }
});
