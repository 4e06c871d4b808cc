import t from 'tap';
import { SkeinError } from '../../src/lib/errors.ts';
import { stopped } from '../../src/mesh/handlers.ts';
import { watchPacketSizes } from '../../src/mesh/packet-size-watch.ts';
import type { PeerEvent } from '../../src/mesh/types.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

/** `narrow` loses large requests, `clogged` all of them, and `old` does not serve the method. */
type Path = 'good' | 'narrow' | 'clogged' | 'old' | 'metered';

function bench(paths: Record<string, Path>) {
  const clock = new VirtualClock();
  const state = { detail: undefined as string | undefined, asked: [] as string[] };
  let emit = (_: PeerEvent) => {};
  const mesh = {
    peers: () =>
      Object.entries(paths).map(([peer, path]) => ({
        peer,
        connected: true,
        addresses: [],
        ...(path === 'metered' && { metered: true as const }),
      })),
    onPeer: (listener: typeof emit) => {
      emit = listener;
      return () => {};
    },
    request: async (peer: string, _: string, body: unknown) => {
      state.asked.push(peer);
      const isLarge = (body as Uint8Array).length > 1500;
      if (paths[peer] === 'old') throw new SkeinError('remote-failed', 'not served');
      if (paths[peer] === 'clogged' || (paths[peer] === 'narrow' && isLarge))
        throw new SkeinError('deadline-exceeded', 'no answer');
      return body;
    },
  };
  const note = (_: string, detail: string | undefined) => {
    state.detail = detail;
  };
  const stop = watchPacketSizes({ mesh, clock, evidence: { note } });
  const run = async (seconds: number) => {
    for (let left = seconds; left > 0; left--) {
      await new Promise(setImmediate);
      clock.advance(1000);
    }
    await new Promise(setImmediate);
  };
  const flap = (silence: { silentMs?: number } = { silentMs: 1750 }, downMs = 100) => {
    emit({ kind: 'disconnected', peer: 'a', ...silence });
    clock.advance(downMs);
    emit({ kind: 'connected', peer: 'a' });
  };
  return { clock, mesh, stop, state, run, flap };
}

t.test('packet sizes: a node that loses large packets says so, until they pass', async (t) => {
  const paths: Record<string, Path> = { a: 'clogged', b: 'narrow' };
  const { clock, state, run, flap } = bench(paths);
  flap();
  await run(1);
  t.equal(state.detail, undefined, 'one test is not enough');
  await run(2);
  t.match(state.detail, /large ones are lost; check the MTU/);
  Object.assign(paths, { a: 'good', b: 'good' });
  await run(20);
  t.equal(state.detail, undefined);
  t.equal(clock.msToNext(), undefined, 'the tests have ended');
});

t.test('packet sizes: the symptom ends when no peer is left to test', async (t) => {
  const paths: Record<string, Path> = { a: 'narrow', b: 'narrow' };
  const { state, run, flap } = bench(paths);
  flap();
  await run(3);
  t.match(state.detail, /check the MTU/);
  Object.assign(paths, { a: 'metered', b: 'metered' });
  await run(20);
  t.equal(state.detail, undefined);
});

for (const [what, paths] of Object.entries<Record<string, Path>>({
  'a peer has the wrong MTU': { a: 'narrow', b: 'good' },
  'the peer that large packets reach is of an old release': { a: 'narrow', b: 'old' },
  'there is only one peer to compare with': { a: 'narrow', b: 'metered' },
  'small packets are lost too': { a: 'clogged', b: 'clogged' },
})) {
  t.test(`packet sizes: a node does not blame itself if ${what}`, async (t) => {
    const { stop, state, run, flap } = bench(paths);
    for (let round = 0; round < 5; round++) {
      flap();
      await run(4);
      t.equal(state.detail, undefined);
    }
    stop();
  });
}

t.test('packet sizes: a restart or a long outage of a peer causes no test', async (t) => {
  const { state, run, flap } = bench({ a: 'good', b: 'good' });
  flap({});
  flap({ silentMs: 1750 }, 60_000);
  await run(10);
  t.same(state.asked, []);
});

t.test('packet sizes: the tests end if the link is down altogether', async (t) => {
  const { clock, run, flap } = bench({ a: 'clogged', b: 'clogged' });
  flap();
  await run(20);
  t.equal(clock.msToNext(), undefined);
});

t.test('packet sizes: the tests end quietly if the mesh stops before the watch', async (t) => {
  const { clock, mesh, run, flap } = bench({ a: 'narrow', b: 'narrow' });
  flap();
  await run(3);
  mesh.peers = () => {
    throw stopped();
  };
  await run(20);
  t.equal(clock.msToNext(), undefined);
});
