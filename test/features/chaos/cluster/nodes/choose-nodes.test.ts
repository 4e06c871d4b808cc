import t from 'tap';
import {
  chooseNodes,
  type NodeWorld,
} from '../../../../../src/features/chaos/cluster/nodes/choose-nodes.ts';
import type { NodeChaosSpec } from '../../../../../src/features/chaos/kinds/schemas/node-chaos.ts';
import {
  drained as draining,
  paused as pausing,
  situationWith,
} from '../../../../extension/disruption/situations.ts';

const ZONES = { a: 'east', b: 'east', c: 'west', d: 'west', e: 'north', worker: 'north' };

type Situation = {
  /** Default a, b and c. The leader is a. */
  readonly groups?: readonly (readonly string[])[];
  readonly down?: readonly string[];
  /** The nodes that the NodeChaos `other` pauses. */
  readonly paused?: readonly string[];
  readonly drained?: readonly string[];
};

function choose(spec: Partial<NodeChaosSpec>, situation: Situation = {}, seed = '1') {
  const { groups = [['a', 'b', 'c']], down = [], paused = [], drained = [] } = situation;
  const holds = [...paused.map((name) => pausing(name)), ...drained.map((name) => draining(name))];
  const world: NodeWorld = {
    nodes: Object.entries(ZONES).map(([name, zone]) => {
      return { name, labels: { 'topology.kubernetes.io/zone': zone }, isLost: false };
    }),
    ...situationWith({ voters: { groups, down }, holds }),
  };
  const whole = { action: 'pause', target: { role: 'leader' }, ...spec } as const;
  const choice = chooseNodes({ metadata: { name: 'own' }, spec: whole }, seed, world);
  return choice.blocked ?? choice.nodes.toSorted();
}

const named = (...nodes: string[]) => ({ target: { nodes } });
const MINORITY = { target: { role: 'minority' } } as const;
const FIVE = [['a', 'b', 'c', 'd', 'e']];
const SEEDS = Array.from({ length: 20 }, (_, seed) => String(seed));

t.test('nodes: each kind of target finds its nodes', async (t) => {
  t.same(choose({}), ['a']);
  t.same(choose({ target: { zone: 'west' } }), ['c', 'd']);
  t.same(choose(named('worker', 'b')), ['b', 'worker']);
  const matchLabels = { 'topology.kubernetes.io/zone': 'north' };
  t.same(choose({ target: { selector: { matchLabels } } }), ['e', 'worker']);
  t.match(choose({ target: { zone: 'south' } }), { reason: 'NoTargets' });
  t.match(choose(named('b', 'z')), { message: /node z does not exist or is down/ });
});

t.test('nodes: the seed decides among equals, and the guard only narrows the choice', async (t) => {
  const one = { mode: 'one', target: { selector: {} } } as const;
  const picks = (situation: Situation) =>
    new Set(SEEDS.flatMap<unknown>((seed) => choose(one, situation, seed)));
  t.equal(picks({}).size, 6);
  t.same([...picks({ down: ['b'] })].sort(), ['d', 'e', 'worker']);
  t.same(choose(one, {}, '7'), choose(one, {}, '7'));
});

t.test('nodes: a minority is what the quorum can spare, the leader last', async (t) => {
  const leaders = SEEDS.flatMap<unknown>((seed) => choose(MINORITY, { groups: FIVE }, seed));
  t.equal(leaders.length, 2 * SEEDS.length);
  t.notOk(leaders.includes('a'));
  t.match(choose(MINORITY, { groups: FIVE, down: ['e'] }), { length: 1 });
  t.match(choose(MINORITY, { groups: FIVE, down: ['e'], paused: ['d'] }), {
    reason: /Quorum|NodeBusy/,
  });
  t.same(choose(MINORITY, { groups: [['a', 'b', 'witness']] }), ['b']);
  t.match(choose(MINORITY, { groups: [['a']] }), { message: /has no minority/ });
});

t.test('nodes: no experiment costs the quorum, alone or with what is down', async (t) => {
  t.same(choose({ target: { zone: 'east' } }), {
    reason: 'Quorum',
    message:
      'Hitting a, b would leave 1 of 3 voters, and the quorum needs 2; spec.allowQuorumLoss: true overrides this.',
  });
  t.match(choose({}, { down: ['c'] }), { reason: 'Quorum', message: /\(c is down\)/ });
  t.match(choose({}, { paused: ['b'] }), { message: /\(b is hit by NodeChaos other\)/ });
  t.match(choose({}, { groups: [['a', 'b', 'witness']], down: ['witness'] }), { reason: 'Quorum' });
  t.match(choose({}, { groups: [['a']] }), { reason: 'Quorum' });
  const joint = { groups: [FIVE[0] ?? [], ['a', 'b', 'c']] };
  t.match(choose(named('b', 'c'), joint), { reason: 'Quorum' }, 'both majorities count');
});

t.test('nodes: the guard lets pass what takes no vote, and what overrides it', async (t) => {
  const strained = { down: ['c'] };
  t.same(choose(named('worker', 'd'), strained), ['d', 'worker']);
  t.same(choose({ process: 'docker' }, strained), ['a']);
  t.same(choose({ action: 'drain' }, strained), ['a']);
  t.same(choose({ allowQuorumLoss: true }, strained), ['a']);
  t.same(choose({}, { drained: ['b'] }), ['a']);
  t.same(choose({ allowQuorumLoss: true }, { paused: ['b'] }), ['a']);
  t.match(choose({ allowQuorumLoss: true }, { drained: ['a'] }), { reason: 'NodeBusy' });
});

t.test('nodes: a target that is down for another holder names that holder', async (t) => {
  const held = { down: ['e'], paused: ['e'] };
  const busy = { reason: 'NodeBusy', message: /e is hit by NodeChaos other/ };
  t.match(choose(named('d', 'e'), held), busy);
  t.match(choose({ target: { zone: 'north' } }, { ...held, down: ['e', 'worker'] }), busy);
  t.same(choose({ target: { zone: 'north' } }, held), ['worker']);
  t.match(choose(named('e', 'z'), held), { reason: 'NoTargets', message: /node z/ });
  t.match(choose({ target: { zone: 'south' } }, held), { reason: 'NoTargets' });
  t.match(choose(named('e'), { down: ['e'] }), { reason: 'NoTargets' });
});
