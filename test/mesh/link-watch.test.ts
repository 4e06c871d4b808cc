import t from 'tap';

import { MESH_LIMITS } from '../../src/mesh/limits.ts';
import { decideLinkPace, type LinkFacts } from '../../src/mesh/link-pace.ts';
import { LinkWatch } from '../../src/mesh/link-watch.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

const DELAY_MS = 20;
const HOUR_MS = 3_600_000;
/** A probe or its answer with all headers, and the TCP acknowledgement of an answer. */
const FRAME_BYTES = 106;
const ACK_BYTES = 66;

type End = { watch: LinkWatch; bytes: number; cut: boolean; deadAfterMs?: number };

/** Both ends of a link between `a` and `b`; nothing that an end sends while `cut` arrives. */
function link(clock: VirtualClock, a: string, b: string, facts: Omit<LinkFacts, 'self' | 'peer'>) {
  const end = (self: string, peer: string, other: () => End): End => {
    const send = (arrive: (to: End) => void) => {
      made.bytes += FRAME_BYTES;
      if (!made.cut) clock.after(DELAY_MS, () => arrive(other()));
    };
    const probe = () =>
      send((to) => {
        to.watch.heard();
        if (to.deadAfterMs === undefined) to.watch.answer();
      });
    const answer = () =>
      send((to) => {
        to.bytes += ACK_BYTES;
        to.watch.heard();
      });
    const onDead = (silentMs: number) => {
      made.deadAfterMs = silentMs;
    };
    const pace = decideLinkPace({ ...facts, self, peer }, MESH_LIMITS);
    const watch = new LinkWatch({ clock, probe, answer, onDead }, pace);
    const made: End = { watch, bytes: 0, cut: false };
    return made;
  };
  const ends: [End, End] = [end(a, b, () => ends[1]), end(b, a, () => ends[0])];
  return ends;
}

const group = (members: number, metered = false) => {
  const voters = ['n0', 'n1', 'n2', 'n3', 'n4'].slice(0, members < 6 ? 3 : 5);
  return { roles: { leader: 'n0', voters }, members, metered };
};

/** What `node` sends on all its links while they are idle, in MB a day. */
function idleMegabytes(node: string, members: number, metered = false): number {
  const clock = new VirtualClock();
  const peers = Array.from({ length: members }, (_, at) => `n${at}`).filter((one) => one !== node);
  const ends = peers.map((peer) => link(clock, node, peer, group(members, metered))[0]);
  clock.advance(HOUR_MS / 2);
  return (ends.reduce((sum, { bytes }) => sum + bytes, 0) * 48) / 1e6;
}

t.test('link watch: the idle traffic of a learner does not grow with the cluster', async (t) => {
  for (const [node, members] of [
    ['n3', 4],
    ['n10', 30],
  ] as const) {
    t.ok(idleMegabytes(node, members) < 16, `of ${members}`);
    t.ok(idleMegabytes(node, members, true) < 1, `of ${members}, metered`);
  }
});

t.test('link watch: both links of a metered witness are probed every 15 s', async (t) => {
  const { roles, ...rest } = group(3, true);
  const facts = { ...rest, roles: { ...roles, witnesses: ['n2'] } };
  const clock = new VirtualClock();
  const links = ['n0', 'n1'].map((replica) => link(clock, replica, 'n2', facts));
  const [between] = link(clock, 'n0', 'n1', facts);
  clock.advance(HOUR_MS / 2);
  const megabytes = (links.flat().reduce((sum, { bytes }) => sum + bytes, 0) * 48) / 1e6;
  t.ok(megabytes < 4, `${megabytes} MB a day in both directions`);
  t.ok(between.bytes > 25 * (links[0]?.[0].bytes ?? 0), 'the link of the replicas is not spared');
  for (const [, witness] of links) witness.cut = true;
  clock.advance(60_000);
  t.strictSame(
    links.map(([replica]) => replica.deadAfterMs),
    [20_000, 20_000],
  );
});

t.test('link watch: a silent peer is dead after the time of its role', async (t) => {
  for (const [peer, facts, expectedMs] of [
    ['n1', group(3), 1750],
    ['n3', group(4), 2000],
    ['n3', group(4, true), 20_000],
    ['n1', group(3, true), 1750],
    ['n3', { ...group(4, true), roles: undefined }, 1750],
  ] as const) {
    const clock = new VirtualClock();
    const [leader, other] = link(clock, 'n0', peer, facts);
    clock.advance(60_000);
    t.equal(leader.deadAfterMs ?? other.deadAfterMs, undefined, 'not while it answers');
    other.cut = true;
    clock.advance(60_000);
    t.equal(leader.deadAfterMs, expectedMs);
    t.ok(other.deadAfterMs, 'a cut in one direction ends the link at both ends');
  }
});

t.test('link watch: a rarely probed link is checked when it is used', async (t) => {
  const clock = new VirtualClock();
  const [sender, other] = link(clock, 'n10', 'n11', group(30));
  other.cut = true;
  clock.advance(10_000);
  t.equal(sender.bytes, 0);
  sender.watch.sent();
  clock.advance(1749);
  t.equal(sender.deadAfterMs, undefined);
  clock.advance(1);
  t.ok(sender.deadAfterMs);
});

t.test('link watch: a sender whose probe waits behind its data keeps the link', async (t) => {
  const clock = new VirtualClock();
  const [sender, receiver] = link(clock, 'n10', 'n11', group(30));
  sender.cut = true;
  for (let chunk = 0; chunk < 100; chunk++) {
    sender.watch.sent();
    receiver.watch.received();
    clock.advance(100);
  }
  t.equal(sender.deadAfterMs ?? receiver.deadAfterMs, undefined);
});

t.test('link watch: a link with traffic both ways is not probed', async (t) => {
  const clock = new VirtualClock();
  const ends = link(clock, 'n0', 'n1', group(3));
  for (let beat = 0; beat < 100; beat++) {
    for (const { watch } of ends) watch.sent();
    for (const { watch } of ends) watch.received();
    clock.advance(100);
  }
  t.same([ends[0].bytes, ends[1].bytes], [0, 0]);
});
