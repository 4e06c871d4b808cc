/** The choice of voters where there are witnesses, as a pure decision. */

import fc from 'fast-check';
import t from 'tap';
import { changeConfig, emptyConfState } from '../../../raft/config-change.ts';
import { majorityOf } from '../../../raft/quorum.ts';
import type { ConfChangeStep, ConfState } from '../../../raft/types.ts';
import { decideMembership, removalFault } from '../../../src/consensus/membership.ts';
import { holds } from '../../raft/support/holds.ts';

const WITNESSES = ['w', 'x'];

/** Each field lists members by their letters; `a` leads, `w` and `x` are witnesses. */
type World = {
  readonly voters: string;
  readonly learners: string;
  readonly gone?: string;
  readonly lagging?: string;
  readonly metered?: string;
  readonly votersMax?: number;
};

function confStateOf({ voters, learners }: World): ConfState {
  return { ...emptyConfState, voters: [...voters], learners: [...learners], witnesses: WITNESSES };
}

function changed(confState: ConfState, steps: readonly ConfChangeStep[]): ConfState {
  const outcome = changeConfig(confState, { steps, context: new Uint8Array() });
  if (outcome.kind === 'refused') throw new Error(outcome.reason);
  const after = outcome.confState;
  return after.votersOutgoing.length > 0 ? changed(after, []) : after;
}

/** Returns the voters after each decision, until there is none. */
function history(world: World): string[] {
  const { voters, learners, gone = '', lagging = '', metered = '', votersMax = 5 } = world;
  const members = [...voters, ...learners].map((node) => ({
    node,
    zone: undefined,
    stale: false,
    metered: metered.includes(node),
    ...(gone.includes(node)
      ? { healthyMs: 0, silentMs: 90_000 }
      : { healthyMs: lagging.includes(node) ? 0 : 5_000, silentMs: 0 }),
  }));
  const limits = { votersMax, promotionStableMs: 1_000, voterGoneMs: 60_000 };
  const seen: string[] = [];
  for (let confState = confStateOf(world); seen.length < 20; ) {
    const decision = decideMembership({ self: 'a', confState, members }, limits);
    if (decision === undefined) return seen;
    confState = changed(confState, decision.steps);
    seen.push(confState.voters.join(''));
  }
  throw new Error(`it never ends: ${seen}`);
}

const CASES: readonly (readonly [string, World, readonly string[]])[] = [
  ['one replica votes alone', { voters: 'a', learners: 'wx' }, []],
  ['two replicas take one', { voters: 'a', learners: 'bw' }, ['abw']],
  ['of two witnesses one votes', { voters: 'a', learners: 'bwx' }, ['abw']],
  ['one that is not metered first', { voters: 'a', learners: 'bwx', metered: 'w' }, ['abx']],
  ['a metered one votes for two', { voters: 'a', learners: 'bw', metered: 'w' }, ['abw']],
  ['three replicas need none', { voters: 'a', learners: 'bcw' }, ['abc']],
  ['a third replica takes its vote', { voters: 'abw', learners: 'c' }, ['abcw', 'abc']],
  ['four replicas take one', { voters: 'abc', learners: 'dw' }, ['abcdw']],
  ['but no metered one', { voters: 'abc', learners: 'dw', metered: 'w' }, []],
  ['nor beyond the limit', { voters: 'abc', learners: 'dw', votersMax: 3 }, []],
  ['a fifth replica takes its vote', { voters: 'abcdw', learners: 'e' }, ['abcdew', 'abcde']],
  ['a dead replica keeps its vote', { voters: 'abw', learners: 'x', gone: 'b' }, []],
  ['until a replica replaces it', { voters: 'abw', learners: 'c', gone: 'b' }, ['aw', 'acw']],
  ['it stands in for one of three', { voters: 'abc', learners: 'w', gone: 'c' }, ['ab', 'abw']],
  ['a dead one keeps its vote', { voters: 'abw', learners: '', gone: 'w' }, []],
  ['until a witness replaces it', { voters: 'abw', learners: 'x', gone: 'w' }, ['ab', 'abx']],
  ['or a replica', { voters: 'abw', learners: 'c', gone: 'w' }, ['ab', 'abc']],
  ['it loses its vote with the second replica', { voters: 'aw', learners: '' }, ['a']],
  [
    'beside a dead replica a dead one goes first',
    { voters: 'abcdw', learners: 'x', gone: 'bw' },
    ['abcd', 'acd'],
  ],
  [
    'four replicas take the one that is not metered',
    { voters: 'abc', learners: 'dwx', metered: 'w' },
    ['abcdx'],
  ],
  ['two voters take a ready replica', { voters: 'ab', learners: 'cw' }, ['abc']],
  ['but wait for none', { voters: 'ab', learners: 'cw', lagging: 'c' }, ['abw']],
  ['one voter waits for it', { voters: 'a', learners: 'bcw', lagging: 'c' }, []],
  ['they become no majority', { voters: 'abwx', learners: '', gone: 'b' }, ['abw']],
  ['a metered leader keeps its vote', { voters: 'abcd', learners: 'w', metered: 'aw' }, ['abc']],
];

for (const [name, world, expected] of CASES) {
  t.test(`voters with witnesses: ${name}`, async (t) => t.strictSame(history(world), expected));
}

t.test('voters with witnesses: the last replica cannot be removed', async (t) => {
  const fault = (voters: string, node: string) =>
    removalFault(
      { id: 'a', confState: confStateOf({ voters, learners: '' }) },
      node,
      new Set(voters),
    );
  t.equal(fault('abw', 'b'), undefined);
  t.match(fault('aw', 'a'), /witnesses would be a majority/);
});

const someOf = (names: string) => fc.subarray([...names]).map((chosen) => chosen.join(''));
const worlds = fc
  .record({
    members: someOf('bcdefwx'),
    voting: someOf('bcdew'),
    gone: someOf('bcdefwx'),
    metered: someOf('abcdefwx'),
    votersMax: fc.constantFrom(1, 3, 5),
  })
  .map(({ members, voting, ...rest }) => ({
    ...rest,
    voters: `a${[...members].filter((node) => voting.includes(node)).join('')}`,
    learners: [...members].filter((node) => !voting.includes(node)).join(''),
  }));

t.test('voters with witnesses: decisions converge, and keep a quorum', async (t) => {
  holds(
    t,
    fc.property(worlds, (world) => {
      const spare = (voters: string) =>
        [...voters].filter((node) => !world.gone.includes(node)).length - majorityOf(voters.length);
      const steps = history(world);
      for (const voters of steps) {
        if (spare(voters) < 0) throw new Error(`${voters} has no quorum`);
        if (voters.includes('wx')) throw new Error(`two witnesses vote in ${voters}`);
      }
      const last = steps.at(-1) ?? world.voters;
      if (spare(last) >= 0 && last.length % 2 === 0) throw new Error(`it ends with ${last}`);
      const alive = [...world.voters, ...world.learners].filter((one) => !world.gone.includes(one));
      const canFailOver = alive.length >= 3 && alive.filter((one) => one < 'w').length >= 2;
      if (canFailOver && world.votersMax >= 3 && spare(world.voters) >= 0 && spare(last) < 1) {
        throw new Error(`${last} bears no loss, although ${alive} are alive`);
      }
    }),
    { numRuns: 3_000 },
  );
});
