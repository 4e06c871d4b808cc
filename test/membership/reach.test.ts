import t from 'tap';
import { followReach, placesOf, ReachTracker } from '../../src/membership/reach.ts';
import type { PathListener } from '../../src/mesh/paths.ts';
import type { PeerEvent, PeerInfo } from '../../src/mesh/types.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

/** Returns how often the set of unreachable members changes while a link is up and down in turn. */
function changesWhile(upMs: number, downMs: number, forMs: number): number {
  const tracker = new ReachTracker();
  let [changes, before, connected] = [0, '', true];
  tracker.see('b', true, 0);
  for (let nowMs = 0, nextMs = upMs; nowMs <= forMs; nowMs += 100) {
    if (nowMs >= nextMs) {
      connected = !connected;
      nextMs = nowMs + (connected ? upMs : downMs);
      tracker.see('b', connected, nowMs);
    }
    const now = tracker.lost(nowMs).join();
    if (now !== before) changes++;
    before = now;
  }
  return changes;
}

t.test(
  'reach: a member without a link for 2.5 s is lost, and back when a new one holds',
  async (t) => {
    const tracker = new ReachTracker();
    tracker.see('b', true, 0);
    tracker.see('b', false, 10_000);
    t.strictSame(tracker.lost(12_499), []);
    t.equal(tracker.nextMs(12_499), 12_500);
    t.strictSame(tracker.lost(12_500), ['b']);
    t.equal(tracker.nextMs(12_500), undefined, 'only the mesh can tell more');
    tracker.see('b', true, 20_000);
    t.strictSame(tracker.lost(20_001), ['b'], 'a link that has only just come is on trial');
    const backMs = tracker.nextMs(20_001) ?? 0;
    t.ok(backMs > 20_001 && backMs <= 24_000);
    t.strictSame(tracker.lost(backMs), []);
    t.equal(tracker.nextMs(backMs), undefined);
  },
);

t.test('reach: a process that restarts within 2.5 s stays reachable', async (t) => {
  const tracker = new ReachTracker();
  tracker.see('b', true, 0);
  tracker.see('b', false, 1000);
  tracker.see('b', true, 3000);
  for (const nowMs of [3000, 3500, 4000, 9000]) t.strictSame(tracker.lost(nowMs), []);
});

t.test('reach: a member that never had a link is lost after the same time', async (t) => {
  const tracker = new ReachTracker();
  tracker.see('b', false, 500);
  t.strictSame(tracker.lost(2999), []);
  t.strictSame(tracker.lost(3000), ['b']);
  tracker.keep(new Set());
  t.strictSame(tracker.lost(3000), [], 'until it is no member any more');
});

t.test(
  'reach: a link that comes and goes is lost as a whole, and the rules do not follow it',
  async (t) => {
    const hourMs = 3_600_000;
    t.equal(changesWhile(1500, 1500, hourMs), 1, 'never up for long enough');
    t.equal(changesWhile(10_000, 1000, hourMs), 0, 'short breaks');
    const slow = changesWhile(10_000, 4000, hourMs);
    t.ok(slow < 20, `each relapse makes the trial longer (${slow} changes in 257 breaks)`);
    t.equal(
      changesWhile(hourMs / 4, 10_000, hourMs),
      6,
      'one that held for long is trusted soon again',
    );
  },
);

t.test('reach: changes of the mesh and timeouts are reported once', async (t) => {
  const clock = new VirtualClock();
  const listeners = new Set<(event: PeerEvent) => void>();
  let peers: readonly PeerInfo[] = [];
  const mesh = {
    peers: () => peers,
    onPeer: (listener: (event: PeerEvent) => void) => {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
  };
  const link = (peer: string, connected: boolean, silentMs = 0) => {
    peers = [...peers.filter((one) => one.peer !== peer), { peer, connected, addresses: [] }];
    const kind = connected ? 'connected' : 'disconnected';
    for (const listener of listeners) listener({ kind, peer, ...(silentMs && { silentMs }) });
  };
  const told: string[] = [];
  const end = followReach({ mesh, clock }, (lost) => told.push(lost.join()));
  link('b', true);
  link('c', true);
  link('b', false);
  clock.advance(2499);
  t.strictSame(told, []);
  clock.advance(1);
  t.strictSame(told, ['b']);
  link('b', true);
  clock.advance(60_000);
  t.strictSame(told, ['b', '']);
  link('b', false, 3000);
  clock.advance(1249);
  t.strictSame(told, ['b', '']);
  clock.advance(1);
  t.strictSame(told, ['b', '', 'b'], 'a rarely probed link takes no longer in all');
  link('c', false, 60_000);
  clock.advance(999);
  end();
  clock.advance(60_000);
  t.strictSame(told, ['b', '', 'b'], 'but there is always time to dial again');
  t.equal(listeners.size, 0);
});

t.test('reach: unreachable nodes are reported by name and address', async (t) => {
  const members = [
    { peer: 'p1', node: 'node1' },
    { peer: 'p2', node: 'node2' },
  ];
  const nodes = members.map(({ node }, at) => ({
    name: node,
    addresses: [`10.0.0.${at + 1}`],
    ports: [],
  }));
  t.strictSame(
    [...placesOf(['p2', 'gone'], members, { nodes, ranges: [] })],
    ['node2', '10.0.0.2'],
  );
});

t.test('reach: a member that only a witness relays is lost, until a node relays it', async (t) => {
  const clock = new VirtualClock();
  const [listeners, told] = [new Set<PathListener>(), [] as string[]];
  const linked = { connected: true, addresses: [] };
  let via = 'w';
  const mesh = {
    peers: (): PeerInfo[] => [
      { ...linked, peer: 'w', witness: true },
      { ...linked, peer: 'b', via },
    ],
    onPeer: () => () => {},
    onPath: (listener: PathListener) => {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
  };
  t.teardown(followReach({ mesh, clock }, (lost) => told.push(lost.join())));
  clock.advance(2500);
  t.strictSame(told, ['b']);
  via = 'c';
  const path = { via, dialledBy: 'self', behindNat: false, peerBehindNat: false } as const;
  for (const listener of listeners) listener('b', { ...path, peer: 'b' });
  clock.advance(60_000);
  t.strictSame(told, ['b', '']);
});
