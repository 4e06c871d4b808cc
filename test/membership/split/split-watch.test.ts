/** Replicas a and b and the witness w on virtual time; a leads. The links to w always work. */

import { randomBytes } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { ValueCipher } from '../../../src/encryption/value-cipher.ts';
import { silentLogger as log } from '../../../src/lib/logger.ts';
import {
  ADDRESSES_METHOD,
  ASK_METHOD,
  forwardSplitQuestions,
} from '../../../src/membership/split/protocol.ts';
import { SplitWatch } from '../../../src/membership/split/split-watch.ts';
import type { PeerPath } from '../../../src/mesh/paths.ts';
import type { PeerEvent, PeerInfo, RequestHandler } from '../../../src/mesh/types.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const ADDRESSES = { a: ['192.0.2.10'], b: ['192.0.2.10', '192.0.2.11'] };
const CUT_OFF = { kind: 'cut-off', addresses: ADDRESSES.a };

function site({ replicas = 'ab', leaderAt = '198.51.100.1', hasWitness = true } = {}) {
  const clock = new VirtualClock();
  const cipher = new ValueCipher(randomBytes(32), 'test');
  const world = { leader: 'a', link: 'direct', answers: [] as unknown[] };
  const handlers = new Map<string, RequestHandler>();
  const listeners: ((event: PeerEvent) => void)[] = [];
  const meshOf = (self: string) => ({
    peers: (): PeerInfo[] => [
      ...[...replicas.replace(self, '')].map((peer) => ({
        ...{ peer, connected: world.link !== 'cut', addresses: [] },
        ...(world.link === 'relayed' && { via: 'w' }),
      })),
      ...(hasWitness
        ? [{ peer: 'w', connected: true, witness: true as const, addresses: [] }]
        : []),
    ],
    paths: () =>
      Object.entries({ a: leaderAt, b: '198.51.100.1' }).map(
        ([peer, address]) => ({ peer, address }) as PeerPath,
      ),
    onPeer(listener: (event: PeerEvent) => void) {
      listeners.push(listener);
      return () => {};
    },
    serve: (method: string, handler: RequestHandler) => handlers.set(`${self} ${method}`, handler),
    async request(peer: string, method: string, body: unknown) {
      const answer = await handlers.get(`${peer} ${method}`)?.(body, self, AbortSignal.any([]));
      if (method === ADDRESSES_METHOD) world.answers.push(answer);
      return answer;
    },
  });
  forwardSplitQuestions(meshOf('w'));
  const [a, b] = (['a', 'b'] as const).map((self) => {
    const leads = () => world.leader === self;
    const isOnLink = (address: string) => address.startsWith('192.0.2.');
    const watch = new SplitWatch({ mesh: meshOf(self), leads, cipher, clock, log, isOnLink });
    watch.follow({ addresses: () => ADDRESSES[self], changed() {} });
    return watch;
  }) as [SplitWatch, SplitWatch];
  /** Returns the states of a and b afterwards. */
  const pass = async (seconds: number, link = world.link) => {
    if (link !== world.link) {
      world.link = link;
      for (const listener of listeners) listener({ kind: 'disconnected', peer: '' });
    }
    for (let step = 0; step < seconds * 10; step++) {
      clock.advance(100);
      await nextTurn();
    }
    return [a.state().kind, b.state().kind];
  };
  return { world, handlers, b, pass };
}

for (const link of ['cut', 'relayed']) {
  t.test(`split: the follower gives way while the link is ${link}, and not longer`, async (t) => {
    const { world, b, pass } = site();
    t.strictSame([await pass(10), world.answers], [['whole', 'whole'], []], 'idle before');
    t.strictSame(await pass(2, link), ['leading', 'cut-off']);
    t.strictSame(await pass(20), ['leading', 'cut-off']);
    t.strictSame(b.state(), CUT_OFF);
    t.notMatch(Buffer.concat(world.answers as Buffer[]).toString(), '192.0.2', 'w reads nothing');
    t.strictSame(await pass(1, 'direct'), ['leading', 'whole']);
    const { length } = world.answers;
    t.strictSame([await pass(10), world.answers.length], [['whole', 'whole'], length]);
  });
}

t.test('split: the sides change with the leader, and nobody gives way without one', async (t) => {
  const { world, pass } = site();
  await pass(3, 'cut');
  world.leader = 'b';
  t.strictSame(await pass(3), ['cut-off', 'leading']);
  world.leader = '';
  t.strictSame(await pass(6), ['whole', 'whole']);
});

t.test('split: a relayed link between two sites is no cut', async (t) => {
  t.strictSame(await site({ leaderAt: '203.0.113.7' }).pass(5, 'relayed'), ['whole', 'whole']);
  t.strictSame(await site({ leaderAt: '192.0.2.1' }).pass(5, 'relayed'), ['leading', 'cut-off']);
});

t.test('split: nobody asks without a witness, or with a third replica', async (t) => {
  for (const { world, pass } of [site({ hasWitness: false }), site({ replicas: 'abc' })]) {
    t.strictSame([await pass(5, 'cut'), world.answers], [['whole', 'whole'], []]);
  }
});

t.test('split: an old answer of the leader does not count again', async (t) => {
  const { world, handlers, pass } = site();
  await pass(2, 'cut');
  handlers.set(`w ${ASK_METHOD}`, async () => ({ addresses: world.answers[0] }));
  t.strictSame(await pass(6), ['whole', 'whole']);
});
