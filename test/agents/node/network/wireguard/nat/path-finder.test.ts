/** Two path finders on virtual time. `a` and `b` have a direct path and a relayed one. */

import t from 'tap';
import { deriveKeyPair } from '../../../../../../agents/node/network/wireguard/keys.ts';
import { PathFinder } from '../../../../../../agents/node/network/wireguard/nat/path-finder.ts';
import {
  decodePing,
  encodePing,
  type PingKeys,
  pingKeysOf,
} from '../../../../../../agents/node/network/wireguard/nat/ping-format.ts';
import { seededRandom } from '../../../../../../src/lib/random.ts';
import { VirtualClock } from '../../../../../support/virtual-clock.ts';

const HOUR_MS = 3_600_000;
const newKey = () => ({
  ...deriveKeyPair(new Uint8Array(1)),
  ...{ generation: 0, createdAtMs: 0, request: '' },
});

function pair({ isMetered = false } = {}) {
  const [clock, random, keys] = [new VirtualClock(), seededRandom(1), { a: newKey(), b: newKey() }];
  const link = { delayMs: 1, lossPercent: 0, open: ['direct', 'relay'], datagrams: 0 };
  /** Each endpoint that a finder has moved to. */
  const moves = { a: [] as string[], b: [] as string[] };
  const start = (self: 'a' | 'b', other: 'a' | 'b'): PathFinder => {
    const finder: PathFinder = new PathFinder({
      clock,
      isUsable: () => true,
      send(datagram, endpoint) {
        link.datagrams++;
        if (!link.open.includes(endpoint) || random.int(0, 100) < link.lossPercent) return;
        clock.after(link.delayMs, () => finders[other].receive(datagram, endpoint));
      },
      changed() {
        const endpoint = finder.candidatesOf(other, 0)?.choice?.endpoint ?? '';
        if (moves[self].at(-1) !== endpoint) moves[self].push(endpoint);
      },
    });
    const known = [
      { endpoint: 'direct', kind: 'observed' },
      { endpoint: 'relay', kind: 'relayed' },
    ] as const;
    const { publicKey } = keys[other];
    finder.setTargets([
      { name: other, own: keys[self], publicKey, known, isOutside: false, isMetered },
    ]);
    return finder;
  };
  const finders = { a: start('a', 'b'), b: start('b', 'a') };
  const stateOf = () => finders.a.candidatesOf('b', 0)?.choice?.state;
  return { clock, link, moves, finders, keys, stateOf };
}

t.test('paths: a day at 150 ms each way with 2 % loss moves nothing', async (t) => {
  const { clock, link, moves } = pair();
  clock.advance(10_000);
  Object.assign(link, { delayMs: 150, lossPercent: 2 });
  clock.advance(24 * HOUR_MS);
  t.strictSame(moves, { a: ['direct'], b: ['direct'] });
});

t.test('paths: the relay takes over within 8 s, and gives way within 21 s', async (t) => {
  const { clock, link, moves } = pair();
  clock.advance(10_000);
  link.open = ['relay'];
  clock.advance(8000);
  t.strictSame(moves, { a: ['direct', 'relay'], b: ['direct', 'relay'] });
  clock.advance(HOUR_MS);
  link.open = ['direct', 'relay'];
  clock.advance(21_000);
  t.strictSame(moves.a, ['direct', 'relay', 'direct']);
  t.strictSame(moves.b, moves.a);
});

t.test('paths: the endpoint stays through a cut of an hour, and works within 6 s', async (t) => {
  const { clock, link, moves, stateOf } = pair();
  clock.advance(10_000);
  link.open = [];
  clock.advance(HOUR_MS);
  t.equal(stateOf(), 'lost');
  link.open = ['direct'];
  clock.advance(6000);
  t.match(stateOf(), /confirmed|asked/);
  t.strictSame(moves, { a: ['direct'], b: ['direct'] });
});

t.test('paths: an idle pair sends four datagrams in 5 s, and if metered in a minute', async (t) => {
  for (const [isMetered, intervals] of [
    [false, 720],
    [true, 60],
  ] as const) {
    const { clock, link } = pair({ isMetered });
    clock.advance(10_000);
    link.datagrams = 0;
    clock.advance(HOUR_MS);
    t.ok(Math.abs(link.datagrams - 4 * intervals) <= 4, `${link.datagrams} in an hour`);
  }
});

t.test('paths: without targets no timer is left', async (t) => {
  const { clock, finders } = pair();
  clock.advance(10_000);
  for (const finder of Object.values(finders)) finder.setTargets([]);
  clock.advance(10);
  t.equal(clock.msToNext(), undefined);
});

t.test('pings: only the peer can write one, and a damaged one is ignored', async (t) => {
  const [a, b, c] = [newKey(), newKey(), newKey()];
  const keysOf = (own: typeof a, other: typeof a) => pingKeysOf(own, other.publicKey) as PingKeys;
  const message = { ping: 'nonce', outer: ['203.0.113.1:61820'] };
  const datagram = encodePing(keysOf(a, b), 1, message);
  t.strictSame(decodePing(keysOf(b, a), datagram), message);
  t.equal(decodePing(keysOf(a, b), datagram), undefined, 'reflected');
  t.equal(decodePing(keysOf(b, c), datagram), undefined, 'of another node');
  const damaged = [...datagram.keys()].flatMap((at) => [
    datagram.subarray(0, at),
    Buffer.from(datagram.map((byte, index) => (index === at ? byte ^ 1 : byte))),
  ]);
  t.notOk(damaged.some((one) => decodePing(keysOf(b, a), one)));
  const malformed = encodePing(keysOf(a, b), 0, { ping: 'nonce', outer: [1] } as never);
  t.equal(decodePing(keysOf(b, a), malformed), undefined);
  t.equal(pingKeysOf(a, Buffer.alloc(32).toString('base64')), undefined, 'a key of low order');
});
