import t from 'tap';
import { Damper } from '../../../../../src/features/fleet/cluster/summary/damper.ts';
import {
  type FoundProblem,
  type Observation,
  summarize,
} from '../../../../../src/features/fleet/cluster/summary/summarize.ts';
import { bytesOf, fits } from '../../../../../src/features/fleet/kinds/messages.ts';
import {
  type SiteSummary,
  SUMMARY_REPORT,
} from '../../../../../src/features/fleet/kinds/summary.ts';

const LOOK_MS = 15_000;
const LOOKS_A_DAY = 86_400_000 / LOOK_MS;
const READY = { ready: 'True', version: '0.4.0' };
const WELL: Observation = { members: [READY, READY], problems: [], backupTimes: [] };

const crash = (name: string, cause = 'it crashes'): FoundProblem => ({
  subject: { apiVersion: 'v1', kind: 'Pod', namespace: 'shop', name },
  severity: 'error',
  reason: 'Crashing',
  cause,
  remedies: [{ text: cause, command: cause }],
});

/** The reports of a day, by the number of the look that caused each. */
function day(observe: (look: number) => Partial<Observation>): Map<number, SiteSummary> {
  const damper = new Damper();
  const reports = new Map<number, SiteSummary>();
  for (let look = 0; look < LOOKS_A_DAY; look++) {
    const summary = damper.next({ ...WELL, ...observe(look) }, look * LOOK_MS);
    if (summary) reports.set(look, summary);
  }
  return reports;
}

t.test('summary: a problem is sent when it begins, and a minute after its end', async (t) => {
  const reports = day((look) => ({ problems: look >= 10 && look <= 1000 ? [crash('till')] : [] }));
  t.strictSame(
    [...reports].map(([look, { problemCount }]) => [look, problemCount]),
    [
      [0, 0],
      [10, 1],
      [1004, 0],
    ],
  );
});

t.test('summary: a crash loop with a counter in its text costs a report an hour', async (t) => {
  t.equal(
    day((look) => ({ problems: look % 3 ? [] : [crash('till', `${look} restarts`)] })).size,
    24,
  );
});

t.test('summary: ever new problems keep to the budget, and delay no news of a node', async (t) => {
  const reports = day((look) => ({
    problems: [crash(`job-${look}`, `${look}`.padEnd(400, 'x'))],
    members: [READY, { ...READY, ready: look < 3001 ? 'True' : 'Unknown' }],
  }));
  const bytes = reports.values().reduce((sum, summary) => sum + bytesOf(summary) + 1000, 0);
  t.ok(bytes > 400_000 && bytes <= 564_000, `${bytes} bytes`);
  t.equal(reports.get(3001)?.nodes, '1/2');
});

t.test('summary: a flapping node keeps to the budget, and its last state arrives', async (t) => {
  const reports = day((look) => ({
    members: look > 5000 ? [READY] : [READY, { ready: look % 2 ? 'True' : 'False' }],
  }));
  t.ok(reports.size <= 564, `${reports.size} reports`);
  t.equal([...reports.values()].at(-1)?.nodes, '1/1');
});

t.test('summary: any problems fit what the hub accepts, the most severe first', async (t) => {
  const problems = Array.from({ length: 500 }, (_, n) =>
    crash(`${n}`, '\u001b[2J\n😀'.repeat(900)),
  );
  const summary = summarize({
    members: [{ ready: 'False', version: '0.4.1' }, READY, READY],
    problems: [...problems, { ...crash('last'), severity: 'critical' }],
    backupTimes: ['2026-02-01T00:00:00.5Z', 'soon', '2026-01-01T00:00:00Z'],
  });
  t.has(summary, {
    versions: '0.4.0,0.4.1',
    nodes: '2/3',
    problemCount: 501,
    lastBackupTime: '2026-02-01T00:00:00Z',
  });
  t.equal(summary.problems[0]?.severity, 'critical');
  t.strictSame(Object.keys(summary.problems[1]?.remedies[0] ?? {}), ['text'], 'no half command');
  t.ok(fits(SUMMARY_REPORT.schema, summary) && bytesOf(summary) < 7000);
  for (const bad of [
    { versions: '\u009b2J' },
    { nodes: 3 },
    { problemCount: -1 },
    { problems: [{}] },
  ]) {
    t.notOk(fits(SUMMARY_REPORT.schema, { ...summary, ...bad }), `refuses bad ${Object.keys(bad)}`);
  }
});
