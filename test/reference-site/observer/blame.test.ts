import t from 'tap';
import { changedConditions, mentionsIn, misjudgementsIn, type View } from './blame.ts';

const SUSPECTS = { culprit: 'node2', healthy: ['node1', 'node4', 'witness'], isHarmless: false };
const problem = (name: string, cause: string, kind = 'Node') => ({
  subject: { kind, name },
  reason: 'Fault',
  cause,
  remedies: [],
});
const RIGHT: View = {
  host: 'node1',
  faults: ['WARN   cluster: node node2 is not ready; see skein why'],
  problems: [problem('node2', 'its disk hangs'), problem('web', 'a pod is missing', 'Deployment')],
};
const judge = (change: Partial<View>) => misjudgementsIn({ ...RIGHT, ...change }, SUSPECTS);

t.test('observer: both commands must name the broken machine', async (t) => {
  t.strictSame(judge({}), []);
  t.strictSame(judge({ problems: [problem('node1', 'node1 cannot reach node2')] }), []);
  t.strictSame(judge({ faults: [] }), [
    'skein status --check on node1 does not name node2: silence',
  ]);
  t.match(judge({ problems: [problem('node20', 'its disk hangs')] }), [/why .* not name node2/]);
});

t.test('observer: naming the broken machine does not excuse blaming a healthy one', async (t) => {
  const summary = 'WARN   cluster: node node2 is not ready; node node4 is not ready; see skein why';
  t.match(judge({ faults: [summary] }), [/--check on node1 blames the healthy node4/]);
  t.match(judge({ faults: [...RIGHT.faults, 'FAIL   clock: 2 h off'] }), [/healthy node1: FAIL/]);
  const problems = [...RIGHT.problems, problem('node4', 'its clock is wrong')];
  t.match(judge({ problems }), [/why on node1 blames the healthy node4/]);
});

t.test('observer: a harmless fault need not be named, but is blamed on nobody else', async (t) => {
  const view = { host: 'node1', faults: [], problems: [problem('node4', 'it is slow')] };
  const findings = misjudgementsIn(view, { ...SUSPECTS, isHarmless: true });
  t.strictSame(findings, [
    'skein why on node1 blames the healthy node4: Node node4: Fault: it is slow',
  ]);
});

t.test('observer: a machine has returned once no command names it', async (t) => {
  t.equal(mentionsIn(RIGHT, 'node2').length, 2);
  t.strictSame(mentionsIn(RIGHT, 'node4'), []);
});

t.test('observer: a condition that came and went between two lists is seen', async (t) => {
  const nodes = (...conditions: { type: string; status: string; lastTransitionTime: string }[]) => [
    { metadata: { name: 'a' }, status: { conditions } },
  ];
  const impaired = (at: string) => ({ type: 'Impaired', status: 'False', lastTransitionTime: at });
  const changes = (before = nodes(), after = nodes()) =>
    changedConditions([before, after], ['Impaired']);
  t.strictSame(changes(), []);
  t.strictSame(changes(nodes(impaired('T1')), nodes(impaired('T1'))), []);
  t.match(changes(nodes(), nodes(impaired('T1'))), [/Impaired of a became False at T1/]);
  t.match(changes(nodes(impaired('T1')), nodes(impaired('T2'))), [/at T2/]);
});
