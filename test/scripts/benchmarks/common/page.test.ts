import { readFileSync } from 'node:fs';
import t from 'tap';
import { longestStallRow } from '../../../../scripts/benchmarks/common/limits.ts';
import {
  withResults,
  withSection,
  withSummary,
} from '../../../../scripts/benchmarks/common/page.ts';
import { rowsTable } from '../../../../scripts/benchmarks/common/report.ts';
import { VERSION } from '../../../../src/lib/version.ts';

const PAGE = readFileSync(
  new URL('../../../../docs/reference/benchmarks.md', import.meta.url),
  'utf8',
);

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
    { what: 'get', measured: '1 ms', goal: '' },
  ]);
  t.match(table, '| 1 ms (MISSED) |', 'the terminal shows the goal');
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

t.test('bench: the summary of the page follows its sections', async (t) => {
  t.equal(withSummary(PAGE), PAGE);
  const text = rowsTable([{ what: 'resident memory', measured: '7 MiB (at most)', goal: '' }]);
  const changed = withSummary(withResults(PAGE, 'Idle node', { part: 'idle', text }));
  t.match(changed, /\]\(#idle-node\) +\| 7 MiB +\|/);
});

t.test('bench: the summary leaves out a section only while it has no figures', async (t) => {
  const saved = (text: string) =>
    withSummary(withResults(PAGE, 'Memory of a whole node', { part: 'footprint', text }));
  const table = (what: string) => rowsTable([{ what, measured: '9.5 MiB (4 of files)', goal: '' }]);
  t.match(saved(table('PSS of an idle node with all')), /whole-node\) +\| 9.5 MiB +\|/);
  t.notMatch(saved('No figures are recorded.'), /\(#memory-of-a-whole-node\) +\|/);
  t.throws(() => saved(table('another row')), /has no row "PSS of an idle node"/);
});

t.test("bench: the summary has the ratios to etcd's puts, not a rate", async (t) => {
  t.equal(withSummary(PAGE).match(/beside-etcd\) +\| \d\.\d\d x +\|/g)?.length, 2);
});
