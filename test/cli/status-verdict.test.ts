/** What makes `skein status --check` fail. */

import t from 'tap';
import { describeStatus } from '../../src/cli/describe.ts';
import {
  type CheckedStatus,
  describeVerdict,
  faultsIn,
  outagesAmong,
} from '../../src/cli/status-verdict.ts';
import type { Problem } from '../../src/contracts/diagnostics.ts';
import type { MemberStatus, NodeStatusReport } from '../../src/control/types.ts';

const RISK = '(one more failure ends the quorum)';
const LOST = { connected: false, ready: 'Unknown' } as const;
const PEER = { peer: '', addresses: [], connected: true };

/** Healthy voters n1, n2 and so on, but for the given differences. */
const nodes = (...all: Partial<MemberStatus>[]) => ({
  members: all.map(
    (one, at): MemberStatus => ({
      ...PEER,
      node: `n${at + 1}`,
      role: 'voter',
      leader: at === 0,
      ready: 'True',
      ...one,
    }),
  ),
});
const witness = (more: object) => ({ witnesses: [{ ...PEER, node: 'w', voter: true, ...more }] });
const statusOf = (given: Partial<NodeStatusReport>) =>
  ({
    quorum: true,
    health: [{ check: 'disk', ok: true }],
    ...nodes({}, {}, {}),
    ...given,
  }) as NodeStatusReport;
const unobserved = (missedCount: number) => {
  const subject = { apiVersion: 'v1', kind: 'Node', name: 'n2' };
  return { unobserved: { count: 1, missedCount, objects: [{ subject, reason: '', cause: '' }] } };
};

const CASES: Record<string, readonly [Partial<CheckedStatus>, ...faults: string[]]> = {
  'three voters': [{}],
  'two voters and a witness': [{ ...nodes({}, {}), ...witness({}) }],
  'one of three is lost': [nodes({}, {}, LOST), `voter n3 is not connected ${RISK}`],
  'one of five is lost': [
    { ...nodes({}, {}, {}, LOST), ...witness({}) },
    'voter n4 is not connected',
  ],
  'a witness without a vote is no spare': [
    { ...nodes({}, {}, {}, LOST), ...witness({ voter: false }) },
    `voter n4 is not connected ${RISK}`,
  ],
  'the witness is lost': [
    { ...nodes({}, {}), ...witness(LOST) },
    `witness w is not connected ${RISK}`,
  ],
  'the witness is connected, but has a fault': [
    { ...nodes({}, {}), ...witness({ fault: 'has no link to the leader' }) },
    'witness w has no link to the leader',
  ],
  'one without a vote is lost': [
    { ...nodes({}), ...witness({ ...LOST, voter: false }) },
    'witness w is not connected',
  ],
  'the quorum is lost': [
    { ...nodes({}, LOST), quorum: false, health: [{ check: 'quorum', ok: false }] },
    'there is no quorum',
    'voter n2 is not connected',
  ],
  'a worker is lost': [nodes({}, { ...LOST, role: 'worker' }), 'node n2 is not ready'],
  'a voter is not ready': [nodes({ ready: 'False' }), 'node n1 is not ready'],
  'a node reports a fault': [nodes({ faults: ['DiskPressure'] }), 'node n1 has DiskPressure'],
  'a check fails': [
    { health: [{ check: 'disk', ok: false, detail: 'full' }] },
    'the check disk fails',
  ],
  'a check warns': [
    { health: [{ check: 'disk', ok: true, detail: 'low' }] },
    'the check disk warns',
  ],
  'a probe was missed': [unobserved(1), '1 object could not be observed (Node n2)'],
  'an object is never probed': [unobserved(0)],
  'no outage is counted': [{ outageCounts: { outages: 0, missedProbes: 0 } }],
  'only the numbers are known': [
    { outageCounts: { outages: 2, missedProbes: 1 } },
    '2 outages are hidden from your user',
    '1 missed probe is hidden from your user',
  ],
  'one of two outages is named': [
    { outages: ['web fails'], ...unobserved(1), outageCounts: { outages: 2, missedProbes: 1 } },
    'web fails',
    '1 object could not be observed (Node n2)',
    '1 outage is hidden from your user',
  ],
  'checks of the replica of a worker': [
    {
      home: {
        node: 'n1',
        health: [
          { check: 'disk', ok: true },
          { check: 'space', ok: false, detail: 'full' },
          { check: 'lost-writes', ok: true, detail: 'some' },
          { check: 'priority', ok: true, detail: 'usual' },
        ],
      },
    },
    'the check space of n1 fails',
    'the check lost-writes of n1 warns',
  ],
  'the priority is not raised': [{ health: [{ check: 'priority', ok: true, detail: 'usual' }] }],
};

t.test('status: each fault is named once, and the last line is ok only without any', async (t) => {
  for (const [name, [given, ...faults]] of Object.entries(CASES)) {
    t.strictSame(faultsIn(statusOf(given)), faults, name);
    const line = faults.length === 0 ? /^ok / : `WARN   cluster: ${faults.join('; ')}; see`;
    t.match(describeVerdict(statusOf(given)), line, name);
  }
});

t.test('status: the last line counts the faults that it leaves out', async (t) => {
  t.match(describeVerdict(statusOf(nodes({ faults: [...'ABCDEFG'] }))), 'has E; and 2 more; see');
});

t.test('status: an outage is what clients feel, or a critical problem of no node', async (t) => {
  const of = (kind: string, severity: string, more = {}) =>
    outagesAmong([{ subject: { kind, name: 'x' }, severity, reason: 'Why', ...more } as Problem]);
  const outage = { kind: 'Service', namespace: 'shop', name: 'web' };
  t.strictSame(of('Pod', 'error'), []);
  t.strictSame(of('Pod', 'error', { outage }), ['Service shop/web fails (Why)']);
  t.strictSame(of('ReplicatedVolume', 'critical'), ['ReplicatedVolume x fails (Why)']);
  t.strictSame(of('Node', 'critical'), []);
});

t.test('status: a worker does not speak for nodes that it cannot see', async (t) => {
  t.notMatch(describeVerdict(statusOf({ role: 'worker' })), 'every node');
  const outageCounts = { outages: 0, missedProbes: 0 };
  t.match(describeVerdict(statusOf({ role: 'worker', outageCounts })), 'every node');
  t.match(
    describeVerdict(statusOf({ role: 'worker', quorum: false })),
    /reaches no replica with a quorum; see skein why on a replica$/,
  );
});

t.test('status: a worker that is cut off calls no replica ready, and knows no quota', async (t) => {
  const store = { objects: 3, bytes: 0, quotaBytes: 0, oldestRevision: 0 };
  const text = describeStatus(
    statusOf({ role: 'worker', quorum: false, store, ...nodes({ connected: false }) }),
  );
  t.match(text, /^n1 .* no +Unknown/m);
  t.match(text, /3 objects, 0.0 MiB$/m);
});

t.test('status: a check that warns is not printed as ok', async (t) => {
  const health = ['disk', 'priority'].map((check) => ({ check, ok: true, detail: 'low' }));
  const store = { objects: 3, bytes: 0, quotaBytes: 0, oldestRevision: 0 };
  t.match(describeStatus(statusOf({ health, store })), 'WARN   disk: low\nok     priority: low');
});
