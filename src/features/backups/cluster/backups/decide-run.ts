/** Decides a run's next step, what follows from a report, and how the run has ended. Pure. */

import { parseKey } from '../../../../client/keys.ts';
import { invariant, unreachable } from '../../../../lib/invariant.ts';
import type { Action, RunStatus, Step } from '../../kinds/backup-run.ts';
import { failedSteps, hasDone, titleOf } from '../../kinds/run-steps.ts';
import type { BackupReport } from '../../protocol/backup-orders.ts';
import type { RunParts, VolumePart } from '../../restic/schemas.ts';

type Steps = readonly Step[];

const ATTEMPTS_MAX = 3;
const ROUNDS_MAX = 3;
const MESSAGE_CHARACTERS_MAX = 800;
const FAILURES_NAMED_MAX = 3;
/** The failure of one of these ends the run. */
const ESSENTIAL: readonly Action[] = ['Open', 'State', 'Index', 'Verify'];
/** After the failure of one of these the backup is whole all the same. */
const AUXILIARY: readonly Action[] = ['Snapshot', 'PostHook', 'Prune'];
/** The words that lead up to the message of a step that has succeeded. */
const NOTES: Partial<Record<Action, string>> = {
  Index: 'The check of the repository has failed:',
  Verify: 'The trial restore has',
};

/** Undefined when the run is over. A snapshot is read only after the post hooks. */
export function nextStep(steps: Steps): Step | undefined {
  const pending = steps.filter(isPending);
  const [first] = pending;
  if (first?.action !== 'Volume') return first;
  return pending.find((step) => step.group === first.group && !readsSnapshot(steps, step)) ?? first;
}

/** True for the step of a volume whose snapshot has been made. */
export function readsSnapshot(steps: Steps, step: Step): boolean {
  return step.action === 'Volume' && siblingOf(steps, step, 'Snapshot')?.state === 'Succeeded';
}

/** The step with this action for the same claim or pod. */
export function siblingOf(steps: Steps, { subject }: Step, action: Action): Step | undefined {
  return steps.find((step) => step.action === action && step.subject === subject);
}

/** The steps, with `step` changed. */
export function withChange(steps: Steps, step: Step, change: Partial<Step>): Steps {
  const message = 'message' in change && {
    message: change.message?.replace(/\p{Cc}+/gu, ' ').slice(0, MESSAGE_CHARACTERS_MAX),
  };
  return steps.map((one) => (one === step ? { ...one, ...change, ...message } : one));
}

/** The report on a claim's step. With a `doubt`, what it has saved counts as a torn copy. */
export function withDoubt(report: BackupReport, doubt: string | undefined): BackupReport {
  if (report.kind !== 'done' || doubt === undefined) return report;
  const { saved } = report;
  return { ...report, message: doubt, ...(saved && { saved: { ...saved, isTorn: true } }) };
}

/** The steps after a report on `step`. */
export function afterReport(steps: Steps, step: Step, report: BackupReport): Steps {
  switch (report.kind) {
    case 'working':
      return steps;
    case 'done':
      return withChange(report.isDamaged ? withTrial(steps, step) : steps, step, {
        // A torn copy is better than none, and another attempt would tear too.
        state: report.saved?.isTorn ? 'Failed' : 'Succeeded',
        saved: report.saved,
        message: report.message,
      });
    case 'failed': {
      const { message, isFinal } = report;
      const failures = (step.failures ?? 0) + 1;
      // A hook need not be repeatable.
      const isOver = isFinal || failures >= ATTEMPTS_MAX || step.action.endsWith('Hook');
      return isOver
        ? giveUp(steps, step, message)
        : withChange(steps, step, { failures, message, node: undefined });
    }
    case 'lapsed':
      return beginGroupAgain(steps, step, report.message);
    default:
      return unreachable(report);
  }
}

/** The steps of a run that cannot go on. */
export function abandon(steps: Steps, message: string): Steps {
  const { action = 'Open' } = steps.find((step) => isPending(step) && !step.subject) ?? {};
  return [
    ...steps.filter((step) => !isPending(step)),
    { action, state: 'Failed', failures: 1, message },
  ];
}

/** The phase of a run with these steps. */
export function phaseOf(steps: Steps): RunStatus['phase'] {
  if (steps.some(isPending)) return 'Running';
  if (!hasDone(steps, 'Index')) return 'Failed';
  return failedSteps(steps).every(({ action }) => AUXILIARY.includes(action))
    ? 'Completed'
    : 'PartiallyFailed';
}

/** What a run is doing, what has failed, or what it has saved. */
export function describeSteps(steps: Steps): string {
  const next = nextStep(steps);
  if (next)
    return `Step ${steps.length - steps.filter(isPending).length + 1} of ${steps.length}: ${titleOf(next)}`;
  const isEssential = ({ action }: Step) => Number(ESSENTIAL.includes(action));
  const failed = failedSteps(steps).toSorted((a, b) => isEssential(b) - isEssential(a));
  const named = failed
    .slice(0, FAILURES_NAMED_MAX)
    .map((step) => `Failed for ${titleOf(step)}: ${step.message}`);
  if (failed.length > named.length)
    named.push(`status.steps has ${failed.length - named.length} more`);
  const count = (action: Action) => steps.filter((step) => step.action === action).length;
  const saved = `Saved the state, ${count('Volume')} volume(s) and ${count('Image')} image(s)`;
  const notes = steps.flatMap(({ action, message }) =>
    message && NOTES[action] ? `${NOTES[action]} ${message}` : [],
  );
  return named.join('. ') || [saved, ...notes].join('. ');
}

/** What the run's index lists. */
export function partsOf(steps: Steps): RunParts {
  const stepsOf = (action: Action) => steps.filter((step) => step.action === action);
  const state = stepsOf('State')[0]?.saved;
  invariant(state !== undefined, 'the state is saved before the index');
  return {
    state,
    volumes: stepsOf('Volume').flatMap(({ subject = '', saved }): VolumePart[] => {
      if (saved === undefined) return [];
      const { namespace = '', name: claim } = parseKey(subject);
      const { root, ...part } = { ...saved, namespace, claim };
      return [root ? { ...part, format: 'files', root } : { ...part, format: 'tar' }];
    }),
    images: stepsOf('Image').flatMap(({ names = [], saved }) => (saved ? { ...saved, names } : [])),
    failed: failedSteps([...stepsOf('Volume'), ...stepsOf('Image')]).map(
      ({ action, subject, names, message = '' }) => ({
        part: `${action.toLowerCase()} ${names?.[0] ?? subject ?? '*'}`,
        message,
      }),
    ),
  };
}

/** Only a trial tells whether this run shares the damage of its repository. */
function withTrial(steps: Steps, index: Step): Steps {
  if (steps.some(({ action }) => action === 'Verify')) return steps;
  return steps.toSpliced(steps.indexOf(index) + 1, 0, { action: 'Verify', state: 'Pending' });
}

function giveUp(steps: Steps, step: Step, message: string): Steps {
  const failures = (step.failures ?? 0) + 1;
  const next = withChange(steps, step, { state: 'Failed', failures, message });
  if (ESSENTIAL.includes(step.action)) return next.filter((one) => !isPending(one));
  return step.action === 'PreHook' ? failClaims(next, step) : next;
}

/** Of the group of the failed `hook`, only the post hooks of pods that were asked remain to be done. */
function failClaims(steps: Steps, hook: Step): Steps {
  const message = `${titleOf(hook)} has failed`;
  return steps.flatMap((step): Step[] => {
    if (step.group !== hook.group) return [step];
    if (step.action === 'Volume') return [{ ...step, state: 'Failed', saved: undefined, message }];
    const isOwed = step.action === 'PostHook' && siblingOf(steps, step, 'PreHook')?.node;
    return isOwed || !isPending(step) ? [step] : [];
  });
}

function beginGroupAgain(steps: Steps, step: Step, why: string): Steps {
  const round = (step.round ?? 0) + 1;
  if (round >= ROUNDS_MAX) {
    const next = giveUp(steps, step, why);
    return step.action === 'PostHook' ? failClaims(next, step) : next;
  }
  // `failClaims` has removed steps, and no copy was made that could be wrong.
  if (
    failedSteps(steps).some(({ action, group }) => action === 'PreHook' && group === step.group)
  ) {
    return withChange(steps, step, { state: 'Succeeded', message: why });
  }
  const fresh = { node: undefined, failures: undefined, message: undefined, saved: undefined };
  return steps.map((one) =>
    one.group === step.group ? { ...one, ...fresh, state: 'Pending', round } : one,
  );
}

const isPending = ({ state }: Step): boolean => state === 'Pending';
