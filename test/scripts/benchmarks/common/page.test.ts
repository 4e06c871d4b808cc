import { readFileSync } from 'node:fs';
import t from 'tap';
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

t.test('bench: the summary of the page follows its sections', async (t) => {
  t.equal(withSummary(PAGE), PAGE);
  const text = rowsTable([{ what: 'resident memory', measured: '7 MiB (at most)', goal: '' }]);
  const changed = withSummary(withResults(PAGE, 'Idle node', { part: 'idle', text }));
  t.match(changed, /\[Memory of an idle node\]\(#idle-node\) +\| 7 MiB +\|/);
});
