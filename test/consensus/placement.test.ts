import fc from 'fast-check';
import t from 'tap';
import { emptyConfState } from '../../raft/config-change.ts';
import { LinkReports } from '../../src/consensus/link-reports.ts';
import { decideMembership } from '../../src/consensus/membership.ts';
import { betterLeader, type LinkReport } from '../../src/consensus/placement.ts';
import { SkeinError } from '../../src/lib/errors.ts';
import type { PathListener, PeerPath } from '../../src/mesh/paths.ts';
import type { RequestHandler } from '../../src/mesh/types.ts';
import { withInbox } from '../support/inbox.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

/** `sites[n]` is the router of the n-th member, a, b, ...; `-` for one that can be dialled. */
function membersAt(sites: string, zones = '') {
  const nodes = [...'abcdefgh'.slice(0, sites.length)];
  return nodes.map((node, at) => {
    const elsewhere = (isOpen: boolean) =>
      nodes.filter((_, other) => sites[other] !== sites[at] && (sites[other] === '-') === isOpen);
    const links =
      sites[at] === '-' ? undefined : { relayed: elsewhere(false), hiddenFrom: elsewhere(true) };
    return { node, links, zone: zones[at], stale: false, healthyMs: 60_000, silentMs: 0 };
  });
}

/** Applies the decisions of the leader `a` until there is none. Returns the voters. */
function settle(members: ReturnType<typeof membersAt>, first: string, votersMax = 3): string {
  const voters = new Set(first);
  for (let round = 0; round < 40; round++) {
    const learners = members.flatMap(({ node }) => (voters.has(node) ? [] : node));
    const confState = { ...emptyConfState, voters: [...voters], learners };
    const limits = { votersMax, promotionStableMs: 1000, voterGoneMs: 60_000 };
    const decision = decideMembership({ self: 'a', confState, members }, limits);
    if (decision === undefined) return [...voters].sort().join('');
    for (const { kind, node } of decision.steps) {
      if (kind === 'add-voter') voters.add(node);
      else voters.delete(node);
    }
  }
  throw new Error('the voters change for ever');
}

t.test('placement: voters are those that reach each other directly', async (t) => {
  t.equal(settle(membersAt('-xy--'), 'a'), 'ade', 'when they are promoted');
  t.equal(settle(membersAt('-xy--'), 'abc'), 'ade', 'in place of voters behind NAT');
  t.equal(settle(membersAt('-xyy'), 'abc'), 'acd', 'two of one site in place of a relayed pair');
  t.equal(settle(membersAt('x-xx'), 'abc'), 'acd', 'three of one site');
  t.equal(settle(membersAt('-xyz'), 'abd'), 'abd', 'no exchange without a gain');
  t.equal(settle(membersAt('-xyy', 'pqrr'), 'abc'), 'abc', 'zones come first');
});

t.test(
  'placement: a newcomer that has not reported its links yet displaces no voter',
  async (t) => {
    const newcomer = { node: 'd', links: undefined, zone: undefined, stale: false, silentMs: 0 };
    const votersAfter = (healthyMs: number) =>
      settle([...membersAt('-xx'), { ...newcomer, healthyMs }], 'abc');
    t.strictSame([votersAfter(12_000), votersAfter(60_000)], ['abc', 'abd']);
  },
);

t.test('placement: exchanges of voters come to an end on any network', async () => {
  const text = (letters: string, minLength: number) =>
    fc.string({ unit: fc.constantFrom(...letters), minLength, maxLength: 8 });
  fc.assert(
    fc.property(text('-xyz', 5), text('pqr', 0), fc.constantFrom(3, 5), (sites, zones, max) => {
      return settle(membersAt(sites, zones), 'abcde'.slice(0, max), max).length === max;
    }),
  );
});

t.test(
  'placement: the leader moves only if its majority needs a relay or its router',
  async (t) => {
    const successor = (sites: string) => {
      const [leader, ...others] = membersAt(sites);
      return leader && betterLeader(leader, others, [leader, ...others])?.node;
    };
    const moves = { 'xy-': 'c', 'x--': 'b', 'xx-': undefined, '-xy': undefined, xyz: undefined };
    for (const [sites, node] of Object.entries({ ...moves, 'xxx-y': undefined, 'xxy-z': 'd' })) {
      t.equal(successor(sites), node, sites);
    }
  },
);

/** The reports of `b`, and the requests that it sends. */
function reporter() {
  const clock = new VirtualClock();
  const world = { sent: [] as [string, unknown][], isCut: false };
  let listener: PathListener = () => {};
  let serve: RequestHandler = async () => {};
  const mesh = {
    self: 'b',
    peers: () => ['a', 'c'].map((peer) => ({ peer, connected: true, addresses: [] })),
    serve: (_: string, handler: RequestHandler) => {
      serve = handler;
    },
    onPath: (given: PathListener) => {
      listener = given;
      return () => {};
    },
    request: async (peer: string, _: string, body: unknown) => {
      if (world.isCut) throw new SkeinError('peer-unreachable', 'it is cut off');
      world.sent.push([peer, body]);
    },
  };
  const reports = new LinkReports({ ...withInbox(mesh), clock });
  const direct = { dialledBy: 'self', behindNat: false, peerBehindNat: false } as const;
  return {
    reports,
    world,
    clock,
    path: (peer: string, path?: Partial<PeerPath>) =>
      listener(peer, path && { ...direct, peer, ...path }),
    receive: (from: string, body: unknown) => serve(body, from, new AbortController().signal),
    async pass(ms: number) {
      clock.advance(ms);
      await new Promise(setImmediate);
    },
  };
}

t.test('link reports: without NAT, and for a moment with a relay, nothing is sent', async (t) => {
  const { reports, world, clock, path, pass } = reporter();
  reports.follow('a');
  path('a', {});
  path('worker', { via: 'a' });
  t.equal(clock.msToNext(), undefined);
  path('c', { via: 'a' });
  await pass(9000);
  path('c', {});
  await pass(60_000);
  t.strictSame(world.sent, []);
});

t.test(
  'link reports: each leader gets the report, which an hour cut off leaves as it is',
  async (t) => {
    const { reports, world, path, pass } = reporter();
    const report: LinkReport = { relayed: ['c'], hiddenFrom: ['a'] };
    path('a', { behindNat: true, canDialUs: false });
    path('c', { via: 'a' });
    await pass(10_000);
    world.isCut = true;
    reports.follow('a');
    for (const peer of ['a', 'c']) path(peer, undefined);
    await pass(3_600_000);
    await pass(0);
    world.isCut = false;
    await pass(5000);
    reports.follow('c');
    await pass(3_600_000);
    t.strictSame(world.sent, [
      ['a', report],
      ['c', report],
    ]);
  },
);

t.test('link reports: a leader keeps what it is sent until another one leads', async (t) => {
  const { reports, receive } = reporter();
  await receive('a', { relayed: ['c'], hiddenFrom: [] });
  await t.rejects(receive('c', 'nonsense'), { code: 'message-invalid' });
  reports.follow('b');
  t.strictSame([reports.of('a')?.relayed, reports.of('c')], [['c'], undefined]);
  reports.follow('c');
  t.equal(reports.of('a'), undefined);
});
