/** BackupRun (`skein.io/v1`): one run of a BackupSchedule, with the state of each step. Pure. */

import type { Condition } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { Part } from '../restic/layout.ts';

export type Action = (typeof ACTIONS)[number];

/** A restic snapshot, and the size of its contents. Only one of a directory has `root`. */
export type SavedPart = Part & {
  readonly root?: { readonly uid: number; readonly gid: number; readonly mode: number };
};

export type Step = {
  readonly action: Action;
  /** `<namespace>/<name>` of a claim or pod, or the id of an image. */
  readonly subject?: string;
  /** The steps of a group share hooks. */
  readonly group?: number;
  /** The PersistentVolume of a claim. */
  readonly volume?: string;
  /** An image's names, and the replicas that have it. */
  readonly names?: readonly string[];
  readonly sources?: readonly string[];
  readonly state: 'Pending' | 'Succeeded' | 'Failed';
  /** The node of the latest attempt. */
  readonly node?: string | undefined;
  /** Attempts that have failed, and how often its group was begun again. Default 0. */
  readonly failures?: number | undefined;
  readonly round?: number;
  readonly message?: string | undefined;
  readonly saved?: SavedPart | undefined;
};

export type RunStatus = {
  /** `Completed` has all parts in the repository, `PartiallyFailed` some, `Failed` none to restore. */
  readonly phase: 'Running' | 'Completed' | 'PartiallyFailed' | 'Failed';
  readonly startTime: string;
  readonly completionTime?: string;
  /** A digest of the schedule's `spec.repository` at the start. */
  readonly repository?: string;
  readonly steps: readonly Step[];
  readonly conditions?: readonly Condition[];
};

/** Without a status it waits for its turn. */
export type BackupRun = KubeObject & {
  readonly spec: { readonly schedule: string; readonly verify?: boolean };
  readonly status?: RunStatus;
};

/** The name of the definition, by which clients address the kind. */
export const BACKUP_RUNS = 'backupruns.skein.io';

export const ACTIONS = [
  'Open',
  'State',
  'PreHook',
  'Snapshot',
  'Volume',
  'PostHook',
  'Image',
  'Index',
  'Verify',
  'Prune',
] as const;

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

/** True once nothing more is done for the run. */
export function isFinished({ status }: BackupRun): boolean {
  return status?.completionTime !== undefined;
}

/** The steps that were given up. */
export function failedSteps(steps: readonly Step[] = []): readonly Step[] {
  return steps.filter(({ state }) => state === 'Failed');
}

/** True if a step with this action has succeeded. */
export function hasDone(steps: readonly Step[] | undefined, action: Action): boolean {
  return steps?.some((step) => step.action === action && step.state === 'Succeeded') ?? false;
}
