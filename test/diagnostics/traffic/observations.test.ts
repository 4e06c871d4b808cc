import t from 'tap';
import type { NodeStatusReport } from '../../../src/control/types.ts';
import {
  NODES_MAX,
  Observations,
  PACES,
  type Pace,
  type TrafficNode,
} from '../../../src/diagnostics/traffic/observations.ts';
import { PROBES_MAX, type Probe, TRAFFIC_HOST } from '../../../src/diagnostics/traffic/protocol.ts';
import { observeTraffic } from '../../../src/diagnostics/traffic/sources.ts';
import type { World } from '../../../src/diagnostics/why/common/explainer.ts';
import { silent } from '../../../src/diagnostics/why/network/probed/hops.ts';
import { SkeinError } from '../../../src/lib/errors.ts';
import { FakeInformers } from '../../support/fake-informers.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { replica } from '../why/situations/fake-traffic.ts';

/** Node a probes ports on node b. */
function start(b: Partial<TrafficNode> = {}) {
  const clock = new VirtualClock();
  const nodes = new Map([
    ['a', replica('a')],
    ['b', { ...replica('b'), ...b }],
  ]);
  const state = {
    outcome: 'open' as unknown,
    generation: 1,
    podNetwork: '',
    probes: 0,
    batchMs: 0,
    error: undefined as Error | undefined,
    requestsToB: 0,
  };
  const request = async (peer: string, method: string, body: unknown) => {
    if (peer === 'b') state.requestsToB++;
    if (state.error) throw state.error;
    if (method === TRAFFIC_HOST.method)
      return { cidrs: [], generation: peer === 'b' ? state.generation : 0 };
    state.probes += (body as Probe[]).length;
    const outcome = await state.outcome;
    clock.advance(state.batchMs);
    return (body as Probe[]).map(() => outcome);
  };
  const observations = new Observations({
    clock,
    mesh: { request },
    podNetworkOf: () => state.podNetwork,
    cluster: () => ({ nodes, apiAddress: undefined }),
  });
  const ask = async (pace: Pace, afterMs = 0, length = 1) => {
    clock.advance(afterMs);
    return observations.around(pace, async ({ outcomeOf }) =>
      Array.from({ length }, (_, port) =>
        outcomeOf({ kind: 'port', from: 'a', to: 'b', address: '10.244.1.2', port }),
      ),
    );
  };
  return { state, ask, clock, nodes, observations };
}

for (const [name, pace] of Object.entries(PACES)) {
  t.test(`observations: a success counts only for the age of the pace ${name}`, async (t) => {
    const { state, ask } = start();
    await ask(pace);
    state.outcome = 'timeout';
    t.strictSame(await ask(pace, pace.probeMs - 1), ['open']);
    t.strictSame(await ask(pace, 1), ['timeout']);
    state.outcome = 'open';
    t.strictSame(await ask(pace, pace.recheckMs), ['open']);
  });
}

for (const change of [{ generation: 2 }, { podNetwork: 'True' }]) {
  t.test(
    `observations: a change of a node's ${Object.keys(change)} repeats its probes`,
    async (t) => {
      const { state, ask } = start();
      await ask(PACES.alerts);
      Object.assign(state, change, { outcome: 'timeout' });
      t.strictSame(await ask(PACES.alerts, PACES.alerts.recheckMs), ['timeout']);
    },
  );
}

for (const [node, counts] of [
  [{}, { probes: 12, requestsToB: 180 }],
  [{ role: 'worker' }, { probes: 12, requestsToB: 12 }],
  [{ isMetered: true }, { probes: 1, requestsToB: 1 }],
] as const) {
  t.test(
    `observations: the cost of an idle hour with alerts, ${JSON.stringify(node)}`,
    async (t) => {
      const { state, ask } = start(node);
      for (let round = 0; round < 360; round++) await ask(PACES.alerts, 10_000);
      t.has(state, counts);
    },
  );
}

t.test('observations: a malformed answer ends a success', async (t) => {
  const { state, ask } = start();
  t.strictSame(await ask(PACES.object), ['open']);
  state.outcome = { open: true };
  t.strictSame(await ask(PACES.object, 2000), [undefined]);
});

t.test('observations: a failure outlasts a lost answer, but not for long', async (t) => {
  const { state, ask } = start();
  state.outcome = 'timeout';
  await ask(PACES.overview);
  state.outcome = null;
  t.strictSame(await ask(PACES.overview, 2000), ['timeout']);
  t.strictSame(await ask(PACES.overview, 30_000), [undefined]);
});

t.test('observations: questions at one time share a probe', async (t) => {
  const { state, ask } = start();
  t.strictSame(await Promise.all([ask(PACES.object), ask(PACES.object)]), [['open'], ['open']]);
  t.equal(state.probes, 1);
});

t.test('observations: the overview makes all its probes, and alerts one batch', async (t) => {
  const { state, ask } = start();
  await ask(PACES.alerts, 0, 2000);
  t.equal(state.probes, PACES.alerts.probesMax);
  t.strictSame(new Set(await ask(PACES.overview, 0, 2000)), new Set(['open']));
  t.equal(state.probes, 2000);
});

t.test('observations: a hop that appears during a question is probed too', async (t) => {
  const { state, observations } = start();
  const outcome = await observations.around(PACES.overview, async ({ outcomeOf }) =>
    outcomeOf({
      kind: 'port',
      from: 'a',
      to: 'b',
      address: '10.244.1.2',
      port: state.probes ? 81 : 80,
    }),
  );
  t.equal(outcome, 'open');
});

t.test('observations: an older release is known by its version, not by its error', async (t) => {
  const members = ['0.4.0', '0.5.0', undefined].map((version, at) => ({
    node: `n${at}`,
    peer: `p${at}`,
    connected: true,
    version,
  }));
  const error = new SkeinError('remote-failed', 'the peer does not serve it');
  const observations = observeTraffic({
    clock: new VirtualClock(),
    mesh: { request: () => Promise.reject(error) },
    client: new FakeInformers().client,
    status: () => ({ members }) as unknown as NodeStatusReport,
    apiAddress: () => undefined,
    linkOf: replica,
  });
  const reasons = await observations.around(PACES.overview, async (traffic) => {
    const world = { traffic, mayRead: () => true } as unknown as World;
    return members.map(({ node }) => traffic.cidrsOf(node) ?? silent(world, node).reason);
  });
  t.strictSame(reasons, ['NotProbed', 'ProbeMissed', 'ProbeMissed']);
});

t.test(
  'observations: past the deadline nothing is a success, and all get their turn',
  async (t) => {
    const { state, ask } = start();
    state.batchMs = 10_000;
    const first = await ask(PACES.object, 0, PROBES_MAX + 1);
    t.equal(first.indexOf(undefined), PROBES_MAX);
    const second = await ask(PACES.object, 2000, PROBES_MAX + 1);
    t.equal(second.lastIndexOf(undefined), PROBES_MAX - 1);
  },
);

t.test('observations: a known failure does not hold up a survey', async (t) => {
  const { state, ask, clock } = start();
  state.outcome = 'timeout';
  await ask(PACES.overview);
  state.outcome = new Promise(() => {});
  const answer = ask(PACES.overview, 2000);
  await new Promise(setImmediate);
  clock.advance(500);
  t.strictSame(await answer, ['timeout']);
});

t.test('observations: a metered node that has not answered is soon asked again', async (t) => {
  const { state, observations, clock } = start({ isMetered: true });
  const ask = () => observations.around(PACES.overview, async ({ cidrsOf }) => cidrsOf('b'));
  state.error = new SkeinError('deadline-exceeded', 'no answer');
  t.equal(await ask(), undefined);
  state.error = undefined;
  clock.advance(PACES.overview.probeMs);
  t.strictSame(await ask(), []);
});

t.test(
  "observations: many workers do not keep a replica's addresses from being renewed",
  async (t) => {
    const { state, observations, clock, nodes } = start();
    for (let index = 0; index < 3 * NODES_MAX; index++)
      nodes.set(`w${index}`, { ...replica(`w${index}`), role: 'worker' });
    for (const round of [1, 2]) {
      await observations.around(PACES.overview, async ({ cidrsOf }) =>
        [...nodes.keys()].map(cidrsOf),
      );
      t.equal(state.requestsToB, round);
      clock.advance(PACES.overview.recheckMs);
    }
  },
);

t.test('observations: an excess hop is NotProbed, but a silent node ProbeMissed', async (t) => {
  const { observations, nodes } = start();
  for (const name of ['c', 'd']) nodes.set(name, { ...replica(name), isConnected: false });
  const seen = await observations.around(PACES.overview, async (traffic) => {
    const world = { traffic, mayRead: () => true } as unknown as World;
    const ask = (from: string, port: number) =>
      traffic.outcomeOf({ kind: 'port', from, to: 'b', address: '10.244.1.2', port }) ??
      silent(world, from).reason;
    ask('c', 0);
    const all = Array.from({ length: 16_384 }, (_, port) => ask('a', port));
    return [all[0], all.at(-1), ask('c', 0), traffic.cidrsOf('d') ?? silent(world, 'd').reason];
  });
  t.strictSame(seen, ['open', 'NotProbed', 'ProbeMissed', 'ProbeMissed']);
});
