/** Tells from the generation in a copy's image whether the copy or the status went back in time. Pure. */

import type { Branch, Generation, Generations, VolumeStatus } from './replicated-volume.ts';

/** A copy that has missed more branches than these is taken for an ancestor of the others. */
export const BRANCHES_MAX = 32;
/** The block of an image that holds its generation. */
export const GENERATION_BYTES = 4096;
/** The problem of a copy for which `isBehind` holds. */
export const WENT_BACK = 'its file went back to an older state, or is damaged';

const SESSION_LENGTH = 12;

/** The branch of the session with `key` at the current epoch. */
export function branchOf({ epoch }: VolumeStatus, key: string): Branch {
  return { epoch, session: key.slice(0, SESSION_LENGTH) };
}

/** True if the branch is among the recorded ones. */
export function hasBranch({ branches }: Generations, { epoch, session }: Branch): boolean {
  return branches.some((one) => one.epoch === epoch && one.session === session);
}

/** Adds a branch, and forgets the oldest beyond BRANCHES_MAX. */
export function withBranch(generations: Generations, branch: Branch): Generations {
  const branches = [...generations.branches, branch];
  const forgotten = branches.length > BRANCHES_MAX ? branches.shift() : undefined;
  return { ...generations, branches, ...(forgotten && { fromEpoch: forgotten.epoch + 1 }) };
}

/** True if `one` came before `other`. Having no generation comes before all. */
export function isOlder(one: Generation | undefined, other: Generation): boolean {
  return one === undefined || (one.epoch - other.epoch || one.count - other.count) < 0;
}

/** True if an image with the generation `held` lacks writes that every copy in sync has had. */
export function isBehind(status: VolumeStatus, held: Generation | undefined): boolean {
  const current = status.generations?.current;
  // resize2fs may move the block, whose new place is recorded before the new size is.
  if (held === undefined && status.fileSystemBytes < status.deviceBytes) return false;
  return current !== undefined && isOlder(held, current);
}

/** True if an image with the generation `held` was written in a history that the status has lost. */
export function isUnrecorded({ generations }: VolumeStatus, held: Generation | undefined): boolean {
  if (generations === undefined || held === undefined) return false;
  return held.epoch >= generations.fromEpoch && !hasBranch(generations, held);
}
