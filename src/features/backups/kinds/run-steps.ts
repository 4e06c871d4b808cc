/** Reads the steps of a BackupRun, without loading its schema. Pure. */

import type { Action, BackupRun, Step } from './backup-run.ts';

const TITLES: Readonly<Record<Action, string>> = {
  Open: 'opening the repository',
  State: "the cluster's state",
  PreHook: 'the pre hook of pod',
  Snapshot: 'the snapshot of claim',
  Volume: 'claim',
  PostHook: 'the post hook of pod',
  Image: 'image',
  Index: "the run's index",
  Verify: 'the trial restore',
  Prune: 'the removal of old runs',
};

/** A step's name for people, such as "claim shop/data". */
export function titleOf({ action, subject, names }: Step): string {
  if (subject === undefined && (action === 'Volume' || action === 'Image'))
    return `${TITLES[action]}s`;
  return `${TITLES[action]} ${names?.[0] ?? subject ?? ''}`.trimEnd();
}

/** True once the run has ended, successfully or not. */
export function isFinished({ status }: BackupRun): boolean {
  return status?.completionTime !== undefined;
}

/** The steps that have failed and will not be retried. */
export function failedSteps(steps: readonly Step[] = []): readonly Step[] {
  return steps.filter(({ state }) => state === 'Failed');
}

/** True if a step with this action has succeeded. */
export function hasDone(steps: readonly Step[] | undefined, action: Action): boolean {
  return steps?.some((step) => step.action === action && step.state === 'Succeeded') ?? false;
}
