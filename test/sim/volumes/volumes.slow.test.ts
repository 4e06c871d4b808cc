/** Ten thousand schedules of a replicated volume, and the proof that its laws detect faults. */

import t from 'tap';
import { tryMutant } from '../mutation-run.ts';
import { runSeeds } from '../parallel.ts';
import { describeFailure, Sum } from '../report.ts';
import type { Outcome } from '../simulation.ts';
import { FAULTS } from './faults.ts';
import { volumeMutants } from './mutants.ts';
import { replayCommand, runVolume, SECONDS } from './volume-run.ts';

t.setTimeout(0);

const SEEDS = 10_000;
const OCCURRENCES_MIN = 50;
const TRANSITIONS =
  `add remove promote reject retry release choose seed open abandon announce report
  mounted close drop fail progress caught-up grow-device grown track-generations branch advanced`.split(
    /\s+/,
  );

/** Runs that never reach these prove nothing about them. */
const EXPECTED = [
  ...Object.keys(FAULTS).map((name) => `fault ${name}`),
  ...TRANSITIONS.map((kind) => `commit ${kind}`),
  ...[1, 2, 3].map((copies) => `flushed with ${copies} in sync`),
  ...['failover', 'write by a replaced session', 'link released', 'write landed late'],
  ...['image put back', 'older image found'],
  ...['write in a catch-up', 'block copied', 'block skipped'],
  ...['flushed in doubt', 'good copy chosen', 'stale copy chosen'],
  ...['step delete', 'step grow-receiver', 'failed allocate', 'failed extend', 'pod deleted'],
];

t.test(`sim: a replicated volume keeps its laws and recovers under ${SEEDS} seeds`, async (t) => {
  const sum = new Sum();
  const failed: Outcome[] = [];
  const onOutcome = (outcome: Outcome) => {
    sum.add(outcome);
    if (outcome.failure !== undefined) failed.push(outcome);
    return failed.length < 3;
  };
  await runSeeds({ from: 1, seeds: SEEDS }, { seconds: SECONDS, world: 'volume', onOutcome });
  for (const outcome of failed) {
    const how = { events: 40, replay: replayCommand(outcome.seed), run: runVolume };
    t.fail(await describeFailure(outcome, {}, how));
  }
  const rare = EXPECTED.filter((what) => sum.count(what) < OCCURRENCES_MIN);
  t.same(rare, [], 'every fault, transition and race occurred');
  t.ok(sum.count('recovered') > 0.9 * SEEDS, 'few runs lost every copy to wiped disks');
  t.comment(sum.line());
});

t.test('sim: mutants of replicated volumes are detected', async (t) => {
  const checkers = new Set<string | undefined>();
  for (const mutant of volumeMutants) {
    const { caught } = await tryMutant(mutant, { from: 1, seeds: 3000 });
    t.ok(caught !== undefined, `${mutant.name}: ${caught?.checker} at seed ${caught?.seed}`);
    checkers.add(caught?.checker);
  }
  t.notOk(checkers.has('simulator'), 'each broke a law, and not the simulator');
});
