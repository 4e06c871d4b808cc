/** The words by which users see the state of a replicated volume and of its copies. Pure. */

import {
  COPIES_WANTED,
  type Copy,
  copiesInSync,
  isInDoubt,
  type VolumeStatus,
} from './replicated-volume.ts';
import { copiesDiffer, DISPUTED, isDisputed } from './scrub.ts';

export type CopyState =
  | 'Primary'
  | 'InSync'
  | 'Creating'
  | 'CatchingUp'
  | 'OutOfDate'
  | 'Unreachable'
  | 'Failed'
  | 'InDoubt';

/**
 * Healthy: two usable copies are in sync. Degraded: only one is, or a scrub found that the copies
 * differ. Unavailable: none is.
 */
export type VolumeHealth = 'Provisioning' | 'Healthy' | 'Degraded' | 'Unavailable' | 'InDoubt';

export type SummaryContext = {
  /** The id of the running cluster. */
  readonly cluster: string;
  /** False for a node whose host is down or that was removed. Default: every node is up. */
  readonly isNodeUp?: (node: string) => boolean;
};

/** The annotation of a PersistentVolume that holds the text from `describeCopies`. */
export const COPIES_ANNOTATION = 'skein.io/copies';
/** The annotation of a ReplicatedVolume that says what its controller waits for. */
export const OBSTACLE_ANNOTATION = 'skein.io/obstacle';

/**
 * The `problem` of a copy that is recorded as in sync, but whose image lacks the current
 * generation.
 */
export const WENT_BACK = 'its file went back to an older state, or is damaged';
/** The `failure` of a copy on which the mounted file system stopped working. */
export const FILE_SYSTEM_FAILED = 'its file system met an error, and turned read-only or shut down';

/** The state of `copy` in one word. Unreachable is a copy in sync whose node is down. */
export function copyState(status: VolumeStatus, copy: Copy, context: SummaryContext): CopyState {
  if (isInDoubt(status, context.cluster)) return 'InDoubt';
  if (faultOf(copy) !== undefined || cannotOpen(status, copy)) return 'Failed';
  if (status.seededAt === undefined) return 'Creating';
  const isUp = ({ node }: Pick<Copy, 'node'>) => context.isNodeUp?.(node) ?? true;
  if (copy.state === 'OutOfDate') {
    const hasBegun = copy.receiver !== undefined && copy.progress !== undefined;
    return hasBegun && isUp(copy) && isUp(status.primary ?? copy) ? 'CatchingUp' : 'OutOfDate';
  }
  if (!isUp(copy)) return 'Unreachable';
  return status.primary?.node === copy.node ? 'Primary' : 'InSync';
}

/** `copyState` with the progress of a catch-up, such as `CatchingUp(40%)`, or with `(differs)`. */
function describeCopy(status: VolumeStatus, copy: Copy, context: SummaryContext): string {
  const state = copyState(status, copy, context);
  if (isDisputed(status, copy)) return `${state}(differs)`;
  return state === 'CatchingUp' ? `${state}(${copy.progress}%)` : state;
}

/** All copies, such as `node1:Primary,node2:CatchingUp(40%)`. */
export function describeCopies(status: VolumeStatus, context: SummaryContext): string {
  return status.copies.map((copy) => `${copy.node}:${describeCopy(status, copy, context)}`).join();
}

/** The state of a whole volume in one word. */
export function volumeHealth(
  status: VolumeStatus | undefined,
  { cluster, isNodeUp = () => true }: SummaryContext,
): VolumeHealth {
  if (status && isInDoubt(status, cluster)) return 'InDoubt';
  if (!status?.isProvisioned) return 'Provisioning';
  const usable = copiesInSync(status).filter(
    (copy) => !isFailed(copy) && !cannotOpen(status, copy) && isNodeUp(copy.node),
  );
  if (usable.length >= COPIES_WANTED && !copiesDiffer(status)) return 'Healthy';
  return usable.length > 0 ? 'Degraded' : 'Unavailable';
}

/**
 * The copies that may be opened. A copy that has failed is included only if no healthy copy is in
 * sync.
 */
export function usableCopies(status: VolumeStatus | undefined): readonly Copy[] {
  const present = copiesInSync(status).filter(({ problem }) => problem === undefined);
  const healthy = present.filter((copy) => !isFailed(copy));
  return healthy.length > 0 ? healthy : present;
}

/** Describes the copy's failure as a clause. Undefined if `failedAt` is not set. */
export function failureOf({ failedAt, failure }: Copy): string | undefined {
  if (failedAt === undefined) return undefined;
  if (failure === FILE_SYSTEM_FAILED) return failure;
  return failure ? `its node could not open it (${failure})` : 'its disk returned an error';
}

/**
 * Describes what is wrong with the copy itself, as a clause. Undefined if the copy is healthy, or
 * if its only problem is DISPUTED.
 */
export function faultOf(copy: Copy): string | undefined {
  return (copy.problem === DISPUTED ? undefined : copy.problem) ?? failureOf(copy);
}

/** True if the copy's node cannot use it, or it has failed and waits for a retry. */
export function isFailed({ problem, failedAt }: Copy): boolean {
  return problem !== undefined || failedAt !== undefined;
}

/**
 * True if the copy's node is the primary, has not opened the volume, and reports a warning. The
 * controller marks such a copy as failed only after a delay, and only if another copy is usable, so
 * `failedAt` alone would not show it.
 */
function cannotOpen({ primary }: VolumeStatus, { node, warning }: Copy): boolean {
  return primary?.node === node && primary.key === undefined && warning !== undefined;
}
