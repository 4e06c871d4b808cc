import t from 'tap';
import {
  applicationRows,
  type SkeinCut,
} from '../../../../scripts/benchmarks/applications/table.ts';

const FAST = { webMs: 4_000, databaseMs: 6_000, connectionMs: 3_000, notReadyMs: 2_500 };
const CUTS: readonly SkeinCut[] = [
  { victim: 'leader', ...FAST },
  { victim: 'other', ...FAST },
];

function missed(cuts: readonly SkeinCut[], swarmMs: number): string[] {
  const swarm = CUTS.map(({ victim }) => ({ victim, webMs: swarmMs }));
  return applicationRows(cuts, swarm, 'Swarm').flatMap((row) => (row.isMissed ? row.what : []));
}

t.test('applications: one slow cut misses only the row of its figure and machine', async (t) => {
  t.strictSame(missed(CUTS, 8_000), []);
  const slow = { victim: 'other', ...FAST, databaseMs: 10_001 } as const;
  t.strictSame(missed([...CUTS, ...CUTS, slow], 8_000), [
    'PostgreSQL on a replicated volume: another machine',
  ]);
});

t.test("applications: more than half of Swarm's time is a miss", async (t) => {
  t.strictSame(missed(CUTS, 7_999), [
    "one replica, beside Swarm: the leader's machine",
    'one replica, beside Swarm: another machine',
  ]);
});
