/**
 * Uses the generation in a copy's image to detect that the image, or the volume's status, was
 * reverted to an older state. See "Generations" in README.md. Pure.
 */

import { BRANCHES_MAX } from '../../../resources/storage/replicated/limits.ts';
import type {
  Branch,
  Generation,
  Generations,
  VolumeStatus,
} from '../../../resources/storage/replicated/replicated-volume.ts';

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

/** True if `one` came before `other`. A missing generation counts as older than any other. */
export function isOlder(one: Generation | undefined, other: Generation): boolean {
  return one === undefined || (one.epoch - other.epoch || one.count - other.count) < 0;
}

/** True if an image with the generation `held` lacks writes that every copy in sync has had. */
export function isBehind(status: VolumeStatus, held: Generation | undefined): boolean {
  const current = status.generations?.current;
  // While the file system grows, resize2fs may move the generation block, so a missing generation
  // proves nothing. The block's new offset is recorded before the new size is.
  if (held === undefined && status.fileSystemBytes < status.deviceBytes) return false;
  return current !== undefined && isOlder(held, current);
}

/**
 * True if the generation `held` belongs to a branch that the status should list but does not. The
 * status has then lost transitions that the image has seen.
 */
export function isUnrecorded({ generations }: VolumeStatus, held: Generation | undefined): boolean {
  if (generations === undefined || held === undefined) return false;
  return held.epoch >= generations.fromEpoch && !hasBranch(generations, held);
}
