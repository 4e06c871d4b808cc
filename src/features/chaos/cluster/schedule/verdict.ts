/** What the status of a Schedule says of the results of its runs. Pure. */

import { isPodFaultKind } from '../../kinds/kinds.ts';
import type { ScheduleStatus } from '../../kinds/schedule.ts';
import { type Experiment, isFinished, type RunVerdict } from '../../kinds/status.ts';
import { doubtOf } from '../common/doubt.ts';
import type { Run } from './decide-schedule.ts';

type Results = Pick<ScheduleStatus, 'verdict' | 'inconclusive'>;

/** `refused` is a run that could not be created just now. */
export function resultsOf(
  before: Results | undefined,
  runs: readonly Run[],
  refused?: { readonly run: string; readonly message: string },
): Results {
  const verdicts = runs.filter(isFinished).flatMap((run) => {
    const verdict = verdictOfRun(run);
    if (verdict === undefined) return [];
    const { outcome, reason, message } = verdict;
    return [{ run: run.metadata.name, outcome, reason, message }];
  });
  if (refused) verdicts.push({ ...refused, outcome: 'Inconclusive', reason: 'FailedCreate' });
  // Sort by time: the name of a run ends with its scheduled second.
  const all = [...(before?.verdict ? [before.verdict] : []), ...verdicts].sort(
    (a, b) => a.run.length - b.run.length || a.run.localeCompare(b.run),
  );
  const verdict = all.at(-1);
  const doubt = all.findLast(({ outcome }) => outcome === 'Inconclusive');
  const inconclusive = doubt ? `Run ${doubt.run}: ${doubt.message}` : before?.inconclusive;
  return { ...(verdict && { verdict }), ...(inconclusive && { inconclusive }) };
}

/** Undefined for a Workflow that ended under a leader of release 0.4, which wrote no verdict. */
function verdictOfRun(run: Run): RunVerdict | undefined {
  if (!isPodFaultKind(run.kind ?? '')) return run.status?.verdict;
  const doubt = doubtOf((run as unknown as Experiment).status);
  if (doubt) return { outcome: 'Inconclusive', ...doubt };
  return { outcome: 'Completed', reason: 'CarriedOut', message: 'The fault had an effect.' };
}
