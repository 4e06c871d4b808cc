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
/** If a step with one of these actions fails for good, the run ends. */
const ESSENTIAL: readonly Action[] = ['Open', 'State', 'Index', 'Verify'];
/** Steps with these actions may fail without making the backup incomplete. */
const AUXILIARY: readonly Action[] = ['Snapshot', 'PostHook', 'Prune'];
/** A step that succeeded may still have a message. The run's summary shows it after this prefix. */
const NOTES: Partial<Record<Action, string>> = {
  Index: 'The check of the repository has failed:',
  Verify: 'The trial restore has',
};

/**
 * The next step to perform, or undefined when the run is over. Volumes that are read from a
 * snapshot come last in their group, after the post hooks, so the pods need not wait for them.
 */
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

/**
 * Marks the report of a claim's step as doubtful. If there is a `doubt` (see `whyDoubtful`), it
 * becomes the report's message, and the saved data counts as torn, that is, possibly inconsistent.
 */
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
        // A torn (possibly inconsistent) copy fails the step, but is kept and not retried: it is
        // better than no copy, and another attempt would be torn too.
        state: report.saved?.isTorn ? 'Failed' : 'Succeeded',
        saved: report.saved,
        message: report.message,
      });
    case 'failed': {
      const { message, isFinal } = report;
      const failures = (step.failures ?? 0) + 1;
      // Hooks are not retried, because their commands may not be safe to run twice.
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

/** Ends a run that cannot go on: replaces its pending steps with one failed step with `message`. */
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

/**
 * Adds a trial restore after the Index step, unless the run has one. Called when the repository is
 * damaged: only a trial shows whether the damage affects this run.
 */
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

/**
 * Fails the claims in the group of the failed `hook`, and drops the group's pending steps. Post
 * hooks stay pending for the pods whose pre hook was already assigned to a node.
 */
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
  // After a failed pre hook the group is not restarted: `failClaims` has removed some of its steps,
  // and no volume was saved that could now be inconsistent.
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
