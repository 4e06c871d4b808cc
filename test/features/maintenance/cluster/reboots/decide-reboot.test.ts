/** The gates of a reboot in each of its phases. */

import t from 'tap';
import { decideReboot } from '../../../../../src/features/maintenance/cluster/reboots/decide-reboot.ts';
import { decideStatus } from '../../../../../src/features/maintenance/cluster/reboots/decide-status.ts';
import type {
  NodeFacts,
  World,
} from '../../../../../src/features/maintenance/cluster/reboots/facts.ts';
import {
  type Differences,
  drained,
  rebooted as heldForReboot,
  paused,
  situationWith,
} from '../../../../extension/disruption/situations.ts';

/** Differences from two healthy nodes, of which a asks for a reboot and b leads. */
type Case = Differences & {
  readonly a?: Partial<NodeFacts>;
  readonly b?: Partial<NodeFacts>;
};

const POLICY = {
  name: 'nightly',
  uid: 'uid',
  closed: undefined,
  periodSeconds: 60,
  drainTimeoutSeconds: 600,
  returnTimeoutSeconds: 600,
  pauseSeconds: 60,
};
const ASKS = { bootId: 'old', isRequired: true };
const CONTENT = { ...ASKS, isRequired: false };
const CANCELLED = 'RebootCancelled';

const inPhase = (phase: 'Draining' | 'Rebooting', ageMs = 0) => ({
  isCordoned: true,
  note: { policy: 'nightly', phase, since: '', bootId: 'old', wasCordoned: false, ageMs },
});
const rebooted = (ageMs: number) =>
  ({ result: { reason: 'Rebooted', message: '', time: '', bootId: 'old', ageMs } }) as const;

function worldOf({ a, b, ...rest }: Case, phase: Partial<NodeFacts> = {}): World {
  const well = { policy: POLICY, isHealthy: true, isCordoned: false, pods: [], budgets: [] };
  const node = { ...well, note: undefined, result: undefined };
  const nodes = [
    { name: 'a', ...node, report: ASKS, ...phase, ...a },
    { name: 'b', ...node, report: CONTENT, ...b },
  ];
  return { nodes, ...situationWith({ ...rest, voters: { leader: 'b', ...rest.voters } }) };
}

const stepOf = (given: Case, phase?: Partial<NodeFacts>) => decideReboot(worldOf(given, phase));

function outcomeOf(given: Case, phase: Partial<NodeFacts>): string {
  const step = stepOf(given, phase);
  if (step?.kind === 'note') return step.note.phase;
  return step?.kind === 'end' ? step.reason : (step?.kind ?? 'rest');
}

const CASES: Record<string, readonly [Case, idle: string, draining: string, rebooting: string]> = {
  'all is well': [{}, 'Draining', 'Rebooting', 'order'],
  'it has pods': [{ a: { pods: ['shop/db'] } }, 'Draining', 'evict', 'order'],
  'it does not ask': [{ a: { report: CONTENT } }, 'rest', CANCELLED, 'wait'],
  'it is silent': [{ a: { report: undefined } }, 'rest', 'wait', 'wait'],
  'it is not healthy': [{ a: { isHealthy: false } }, 'wait', CANCELLED, 'wait'],
  'it is uncordoned': [{ a: { isCordoned: false } }, 'Draining', CANCELLED, 'order'],
  'it refuses': [
    { a: { report: { ...ASKS, refusal: 'no' } } },
    'rest',
    'Rebooting',
    'RebootFailed',
  ],
  'it has no policy': [{ a: { policy: undefined } }, 'rest', CANCELLED, CANCELLED],
  'the window is closed': [
    { a: { policy: { ...POLICY, closed: 'day' } } },
    'rest',
    CANCELLED,
    'wait',
  ],
  'a volume needs it': [
    { volumes: [{ name: 'data', copies: ['a', 'b'], inSync: ['a'] }] },
    'wait',
    'wait',
    'wait',
  ],
  'a voter is down': [{ voters: { leader: 'b', down: ['witness'] } }, 'wait', 'wait', 'wait'],
  'an upgrade runs': [{ rollOut: 'next' }, 'wait', CANCELLED, 'order'],
  'an experiment pauses b': [{ holds: [paused('b')] }, 'wait', CANCELLED, 'wait'],
  'an experiment drains b': [{ holds: [drained('b')] }, 'wait', CANCELLED, 'wait'],
  'b is not healthy': [{ b: { isHealthy: false } }, 'wait', CANCELLED, 'wait'],
  'b reboots': [
    { b: inPhase('Rebooting'), holds: [heldForReboot('b')] },
    'wait',
    CANCELLED,
    'wait',
  ],
  'b is silent': [{ b: { report: undefined } }, 'wait', 'Rebooting', 'order'],
  'b is not asked': [
    { b: { report: undefined, policy: undefined } },
    'Draining',
    'Rebooting',
    'order',
  ],
  'b has just rebooted': [{ b: rebooted(59_000) }, 'wait', 'Rebooting', 'order'],
  'the pause has ended': [{ b: rebooted(60_000) }, 'Draining', 'Rebooting', 'order'],
};

t.test('reboots: each obstacle holds a node back in the phases that it concerns', async (t) => {
  const phases = [{}, inPhase('Draining'), inPhase('Rebooting')];
  for (const [name, [given, ...expected]] of Object.entries(CASES))
    t.strictSame(
      phases.map((phase) => outcomeOf(given, phase)),
      expected,
      name,
    );
});

t.test('reboots: only a healthy node with a new boot has rebooted', async (t) => {
  const late = (given: Case) => outcomeOf(given, inPhase('Rebooting', 600_000));
  const report = { ...CONTENT, bootId: 'new' };
  t.equal(late({ a: { report } }), 'Rebooted');
  t.equal(late({ a: { report, isHealthy: false } }), 'wait');
  t.equal(late({ a: { report: { ...report, isRequired: true } } }), 'RebootStillRequired');
  t.equal(late({}), 'RebootFailed');
  t.equal(late({ holds: [paused('b')] }), CANCELLED);
});

t.test('reboots: a drain that takes too long ends without a reboot', async (t) => {
  t.equal(outcomeOf({ a: { pods: ['shop/db'] } }, inPhase('Draining', 600_000)), 'DrainTimedOut');
});

t.test('reboots: the leader goes last', async (t) => {
  const voters = { leader: 'a', down: [] };
  t.equal(stepOf({ voters, b: { report: ASKS } })?.node.name, 'b');
  t.equal(stepOf({ voters })?.node.name, 'a');
});

t.test('reboots: an idle policy is healthy only if all its nodes have answered', async (t) => {
  const healthWith = (report: NodeFacts['report']) =>
    decideStatus(POLICY, worldOf({ a: { report } }), undefined).healthy;
  t.match(healthWith(CONTENT), { status: 'True', reason: 'Idle' });
  t.match(healthWith(undefined), { status: 'Unknown', message: /Node a does not answer/ });
});

t.test('reboots: an order that is held back names the holder', async (t) => {
  const step = stepOf({ holds: [paused('b')] }, inPhase('Rebooting'));
  t.match(step, { kind: 'wait', message: /b is hit by NodeChaos other$/ });
});
