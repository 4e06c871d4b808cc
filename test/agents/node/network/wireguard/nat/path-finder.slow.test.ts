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
  generation: 0,
  createdAtMs: 0,
  request: '',
});

function pair({ isMetered = false } = {}) {
  const [clock, random, keys] = [new VirtualClock(), seededRandom(1), { a: newKey(), b: newKey() }];
  const link = { delayMs: 1, lossPercent: 0, open: ['direct', 'relay'], datagrams: 0 };
  /** By endpoint, the largest UDP payload; and the bytes of all that were sent. */
  const sizes = { max: { direct: 1472, relay: 1412 } as Record<string, number>, sent: 0 };
  /** Each MTU that `a` has had. */
  const mtus: (number | undefined)[] = [];
  /** Each endpoint that a finder has moved to. */
  const moves = { a: [] as string[], b: [] as string[] };
  const start = (self: 'a' | 'b', other: 'a' | 'b'): PathFinder => {
    const finder: PathFinder = new PathFinder({
      clock,
      isUsable: () => true,
      send(datagram, endpoint) {
        if (!/"(probe|echo)"/.test(datagram.toString())) link.datagrams++;
        else sizes.sent += datagram.length;
        if (datagram.length > (sizes.max[endpoint] ?? 0)) return;
        if (!link.open.includes(endpoint) || random.int(0, 100) < link.lossPercent) return;
        clock.after(link.delayMs, () => finders[other].receive(datagram, endpoint));
      },
      changed() {
        const endpoint = finder.candidatesOf(other, 0)?.choice?.endpoint ?? '';
        if (moves[self].at(-1) !== endpoint) moves[self].push(endpoint);
        const mtu = finder.mtuOf(other, 0);
        if (self === 'a' && mtus.at(-1) !== mtu) mtus.push(mtu);
      },
    });
    const known = [
      { endpoint: 'direct', kind: 'observed' },
      { endpoint: 'relay', kind: 'relayed' },
    ] as const;
    const { publicKey } = keys[other];
    const path = { isOutside: false, isMetered, via: 'c', mtuMax: { direct: 1440, relayed: 1376 } };
    finder.setTargets([{ name: other, own: keys[self], publicKey, known, ...path }]);
    return finder;
  };
  const finders = { a: start('a', 'b'), b: start('b', 'a') };
  const stateOf = () => finders.a.candidatesOf('b', 0)?.choice?.state;
  return { clock, link, moves, finders, keys, stateOf, sizes, mtus };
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

t.test('paths: a slow link comes to rest, also after a change of path', async (t) => {
  for (const delayMs of [210, 300, 600, 1200]) {
    const { clock, link, moves, finders } = pair();
    Object.assign(link, { delayMs, open: ['relay'] });
    clock.advance(60_000);
    link.open = ['direct', 'relay'];
    clock.advance(60_000);
    link.datagrams = 0;
    clock.advance(600_000);
    t.ok(link.datagrams <= 4 * 120, `${link.datagrams} datagrams at ${delayMs} ms each way`);
    t.strictSame(moves, { a: ['relay', 'direct'], b: ['relay', 'direct'] });
    t.equal(finders.a.mtuOf('b', 0), 1440);
  }
});

t.test('mtu: it is the largest size that fits after padding, on any path', async (t) => {
  const found = [1500, 1499, 1492, 1404, 1403, 1400, 1280, 700, 500].map((pathMtu) => {
    const { clock, sizes, mtus } = pair();
    sizes.max['direct'] = pathMtu - 28;
    clock.advance(8000);
    return mtus.at(-1);
  });
  t.strictSame(found, [1440, 1424, 1424, 1344, 1328, 1328, 1216, 640, 576]);
});

t.test('mtu: neither six hours with 2 % loss nor cuts of any length change it', async (t) => {
  const { clock, link, sizes, mtus, finders } = pair();
  sizes.max['direct'] = 1372;
  Object.assign(link, { delayMs: 150, lossPercent: 2, open: ['direct'] });
  clock.advance(6 * HOUR_MS);
  for (const cutMs of [500, 2000, 5000, HOUR_MS]) {
    link.open = [];
    finders.a.search();
    clock.advance(cutMs);
    link.open = ['direct'];
    clock.advance(60_000);
  }
  t.strictSame(mtus, [1440, 1328]);
});

t.test('mtu: it follows a new path at once, and the same path in ten minutes', async (t) => {
  const { clock, link, sizes, mtus } = pair();
  const after = (ms: number) => {
    clock.advance(ms);
    return mtus.at(-1);
  };
  sizes.max['relay'] = 1300;
  t.equal(after(60_000), 1440);
  link.open = ['relay'];
  t.equal(after(15_000), 1264);
  link.open = ['direct', 'relay'];
  t.equal(after(60_000), 1440);
  sizes.max['direct'] = 1372;
  t.equal(after(610_000), 1328);
  clock.advance(60_000);
  sizes.max['direct'] = 1464;
  t.equal(after(610_000), 1424);
});

t.test('mtu: a narrow metered path costs less than 400 kB of probes a day', async (t) => {
  const { clock, sizes, mtus } = pair({ isMetered: true });
  sizes.max['direct'] = 1372;
  clock.advance(HOUR_MS);
  sizes.sent = 0;
  clock.advance(24 * HOUR_MS);
  t.equal(mtus.at(-1), 1328);
  t.ok(sizes.sent > 0 && sizes.sent < 400_000, `${sizes.sent} bytes`);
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
