import { readFileSync } from 'node:fs';
import t from 'tap';
import { applicationRows } from '../../../../scripts/benchmarks/applications/table.ts';
import { withHeadlines } from '../../../../scripts/benchmarks/common/headlines.ts';
import { longestStallRow } from '../../../../scripts/benchmarks/common/limits.ts';
import { withResults } from '../../../../scripts/benchmarks/common/page.ts';
import { rowsTable } from '../../../../scripts/benchmarks/common/report.ts';
import { withSection } from '../../../../scripts/benchmarks/common/sections.ts';
import {
  LOADS,
  type Turn,
  threeNodesTable,
} from '../../../../scripts/benchmarks/three-nodes/table.ts';
import { VERSION } from '../../../../src/lib/version.ts';

const read = (path: string) =>
  readFileSync(new URL(`../../../../${path}`, import.meta.url), 'utf8');
const PAGE = read('docs/reference/benchmarks.md');
const README = read('README.md');

/** README.md after a run that has saved `text` under `heading`. */
const readmeAfter = (heading: string, text: string) =>
  withHeadlines(README, withResults(PAGE, heading, { part: 'one', text }));

t.test('bench: a run replaces its section and leaves the others', async (t) => {
  const text = withSection(withSection('# Benchmarks\n', 'One', 'first'), 'Two', 'second');
  t.equal(text, '# Benchmarks\n\n## One\n\nfirst\n\n## Two\n\nsecond\n');
  const changed = withSection(text, 'One', 'third');
  t.equal(changed, '# Benchmarks\n\n## One\n\nthird\n\n## Two\n\nsecond\n');
  t.equal(withSection(changed, 'Two', 'x'), '# Benchmarks\n\n## One\n\nthird\n\n## Two\n\nx\n');
});

t.test('bench: saved results have the method, the command and the peer, but no goal', async (t) => {
  const before = '# B\n\n## One\n\nThe method.\n\nCommand: earlier\n\n| old |\n\n## Two\n\nx\n';
  const table = rowsTable([
    { what: 'put', measured: '2 ms', peer: 'etcd: 3 ms', goal: '1 ms', isMissed: true },
    { what: 'get', measured: '1 ms', absolute: '7 ms', goal: '' },
  ]);
  t.match(table, '| 1 ms (MISSED) |', 'the terminal shows the goal');
  t.match(table, '| 7 ms ', 'and the figure that stands in another section');
  t.equal(
    withResults(before, 'One', { part: 'one', text: `Machine: mine.\n\n${table}` }),
    `# B

## One

The method.

Command: \`scripts/bench one\`, version ${VERSION}.
Machine: mine.

| what | measured | peer       |
| ---- | -------- | ---------- |
| put  | 2 ms     | etcd: 3 ms |
| get  | 1 ms     |            |

## Two

x
`,
  );
});

t.test('bench: the function that stalled is printed, but not saved', async (t) => {
  const stalls = [
    { loop: 'main', cpuMs: 120, heaviest: ['90% parse a.ts:1'] },
    { loop: 'main', cpuMs: 186, heaviest: ['17% check b.ts:2'] },
  ];
  const text = rowsTable([longestStallRow(stalls, 'meanwhile')]);
  t.match(text, '| 17% check b.ts:2 |');
  t.strictSame(withResults('# B\n', 'One', { part: 'one', text }).trim().split('\n').slice(-3), [
    '| what                                           | measured |',
    '| ---------------------------------------------- | -------- |',
    '| longest stall of an event loop (CPU) meanwhile | 186 ms   |',
  ]);
});

t.test('bench: the page has no goal and no line of the profiler', async (t) => {
  t.equal(PAGE.match(/.*(\bgoals?\b|\.[jt]s:\d).*/gi), null);
});

t.test('bench: the figures of README.md are those of the page', async (t) => {
  t.equal(withHeadlines(README, PAGE), README);
});

t.test('bench: README.md leaves out a section only while it has no figures', async (t) => {
  const saved = (text: string) => readmeAfter('Pods', text);
  const table = (what: string) => rowsTable([{ what, measured: 'p50 9 ms, p99 10 ms', goal: '' }]);
  t.match(
    saved(table('a pod, API call to Ready')),
    '[p50 9 ms](docs/reference/benchmarks.md#pods)',
  );
  t.notMatch(saved('No figures are recorded.'), '#pods');
  t.throws(() => saved(table('another row')), /no figure in a row "a pod, API call to Ready"/);
});

t.test("bench: README.md has three nodes' rates as ratios to Kubernetes", async (t) => {
  const turns = Object.values(LOADS).flatMap((load, at): Turn[] => [
    { product: 'Kubernetes', load, perSecond: 100, p99Ms: 1, cpuMs: 1 },
    { product: 'Skein', load, perSecond: 100 * (at + 1), p99Ms: 1, cpuMs: 9 },
  ]);
  const readme = readmeAfter('Three nodes beside Kubernetes', threeNodesTable(turns));
  t.strictSame(readme.match(/(?<=\| \[)[^\]]+(?=\]\(\S+#three-nodes)/g), [
    '1.00 x; 2.00 x',
    '3.00 x; 4.00 x',
    '5.00 x',
  ]);
});

t.test('bench: README.md leads with the times after a power cut', async (t) => {
  const cuts = [
    { victim: 'leader', webMs: 4_000, databaseMs: 6_000, connectionMs: 3_000, notReadyMs: 1 },
    { victim: 'other', webMs: 2_000, databaseMs: 5_000, connectionMs: 2_500, notReadyMs: 1 },
  ] as const;
  const swarm = cuts.map(({ victim }) => ({ victim, webMs: 20_000 }));
  const table = rowsTable(applicationRows(cuts, swarm, 'Swarm'));
  const readme = readmeAfter('Applications after a power cut', table);
  t.strictSame(readme.match(/(?<=\| \[)[^\]]+(?=\]\(docs\/reference\/bench)/g)?.slice(0, 4), [
    'median 4.0 s, worst 4.0 s; median 2.0 s, worst 2.0 s',
    '0.20 x; 0.10 x',
    'median 6.0 s, worst 6.0 s; median 5.0 s, worst 5.0 s',
    'median 3.0 s, worst 3.0 s; median 2.5 s, worst 2.5 s',
  ]);
});
