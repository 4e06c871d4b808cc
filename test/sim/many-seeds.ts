/** Many small simulations, each from a seed: no law is violated, and the group does its work. */

import type { Test } from 'tap';
import { runSeeds } from './parallel.ts';
import { describeFailure, Sum } from './report.ts';
import { replayCommand, whole } from './shrink.ts';
import type { Outcome, RunOptions } from './simulation.ts';

const short: RunOptions = { seconds: 5 };

/**
 * Runs the seeds from 1 on; every violation is a failure of `t`, with the command that replays it.
 */
export async function keepsItsLaws(t: Test, seeds: number, jobs: number): Promise<Sum> {
  const sum = new Sum();
  const failed: Outcome[] = [];
  const onOutcome = (outcome: Outcome) => {
    sum.add(outcome);
    if (outcome.failure !== undefined) failed.push(outcome);
    return failed.length < 3;
  };
  await runSeeds({ from: 1, seeds }, { seconds: 5, jobs, onOutcome });
  for (const outcome of failed) {
    const how = { events: 40, replay: replayCommand(outcome.seed, 5, whole) };
    t.fail(await describeFailure(outcome, short, how));
  }
  t.ok(sum.elections > seeds, 'there was more than one election per run');
  t.ok(sum.count('write committed') > 10 * seeds, 'writes were acknowledged');
  t.ok(sum.count('read answered') > 5 * seeds, 'reads were answered');
  t.ok(sum.count('history undecided') <= seeds / 30, 'nearly every history was checked');
  t.comment(sum.line());
  return sum;
}
