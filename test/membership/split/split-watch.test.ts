/** Replicas a and b and the witness w on virtual time; a leads. The links to w always work. */

import { randomBytes } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { ValueCipher } from '../../../src/encryption/value-cipher.ts';
import { silentLogger as log } from '../../../src/lib/logger.ts';
import {
  ASK_LEADER,
  forwardSplitQuestions,
  LEADER_ADDRESSES,
} from '../../../src/membership/split/protocol.ts';
import { SplitWatch } from '../../../src/membership/split/split-watch.ts';
import type { PathListener, PeerPath } from '../../../src/mesh/paths.ts';
import type { PeerEvent, PeerInfo, RequestHandler } from '../../../src/mesh/types.ts';
import { inboxOn, withInbox } from '../../support/inbox.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const ADDRESSES = { a: ['192.0.2.10'], b: ['192.0.2.10', '192.0.2.11'] };
const CUT_OFF = { kind: 'cut-off', addresses: ADDRESSES.a };

const ROUTER = '198.51.100.1';

function site({ replicas = 'ab', leaderAt = ROUTER, followerAt = ROUTER, hasWitness = true } = {}) {
  const clock = new VirtualClock();
  const cipher = new ValueCipher(randomBytes(32), 'test');
  const world = { leader: 'a', link: 'direct', answers: [] as unknown[] };
  const handlers = new Map<string, RequestHandler>();
  const listeners: ((event: PeerEvent) => void)[] = [];
  const pathListeners: PathListener[] = [];
  const meshOf = (self: string) => ({
    peers: (): PeerInfo[] => [
      ...[...replicas.replace(self, '')].map((peer) => ({
        peer,
        connected: world.link !== 'cut',
        addresses: [],
        ...(world.link === 'relayed' && { via: 'w' }),
      })),
      ...(hasWitness
        ? [{ peer: 'w', connected: true, witness: true as const, addresses: [] }]
        : []),
    ],
    paths: () =>
      Object.entries({ a: leaderAt, b: followerAt }).map(
        ([peer, address]) => ({ peer, address }) as PeerPath,
      ),
    onPeer(listener: (event: PeerEvent) => void) {
      listeners.push(listener);
      return () => {};
    },
    onPath(listener: PathListener) {
      pathListeners.push(listener);
      return () => {};
    },
    serve: (method: string, handler: RequestHandler) => handlers.set(`${self} ${method}`, handler),
    async request(peer: string, method: string, body: unknown) {
      const answer = await handlers.get(`${peer} ${method}`)?.(body, self, AbortSignal.any([]));
      if (method === LEADER_ADDRESSES.method) world.answers.push(answer);
      return answer;
    },
  });
  forwardSplitQuestions(meshOf('w'), inboxOn(meshOf('w')));
  const [a, b] = (['a', 'b'] as const).map((self) => {
    const leads = () => world.leader === self;
    const isOnLink = (address: string) => /^(192\.0\.2\.|2001:db8:)/.test(address);
    const watch = new SplitWatch({
      ...withInbox(meshOf(self)),
      leads,
      cipher,
      clock,
      log,
      isOnLink,
    });
    watch.follow({ addresses: () => ADDRESSES[self], changed() {} });
    return watch;
  }) as [SplitWatch, SplitWatch];
  /** Returns the states of a and b afterwards. */
  const pass = async (seconds: number, link = world.link) => {
    if (link !== world.link) {
      // As in the mesh, a link that replaces another causes no peer event.
      const isReplaced = link !== 'cut' && world.link !== 'cut';
      world.link = link;
      const path = { peer: '', ...(link === 'relayed' && { via: 'w' }) } as PeerPath;
      for (const listener of pathListeners) listener('', link === 'cut' ? undefined : path);
      const kind = link === 'cut' ? 'disconnected' : 'connected';
      if (!isReplaced) for (const listener of listeners) listener({ kind, peer: '' });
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
  for (const [leaderAt, followerAt, state, what] of [
    ['203.0.113.7', ROUTER, 'whole', 'two routers'],
    ['192.0.2.1', ROUTER, 'whole', "the same range at the witness' site and at the follower's"],
    ['192.0.2.1', '192.0.2.2', 'cut-off', 'one link'],
    ['2001:db8::1', ROUTER, 'cut-off', 'one link, and NAT for IPv4 only'],
  ] as const) {
    t.equal((await site({ leaderAt, followerAt }).pass(5, 'relayed'))[1], state, what);
  }
});

t.test('split: nobody asks without a witness, or with a third replica', async (t) => {
  for (const { world, pass } of [site({ hasWitness: false }), site({ replicas: 'abc' })]) {
    t.strictSame([await pass(5, 'cut'), world.answers], [['whole', 'whole'], []]);
  }
});

t.test('split: an old answer of the leader does not count again', async (t) => {
  const { world, handlers, pass } = site();
  await pass(2, 'cut');
  handlers.set(`w ${ASK_LEADER.method}`, async () => ({ addresses: world.answers[0] }));
  t.strictSame(await pass(6), ['whole', 'whole']);
});
