/**
 * Removes the locks that dead processes have left in repositories.
 *
 * `restic unlock` evaluates a lock by its host's name and its date. So it removes the live lock of another
 * site whose machine has this one's name or a slow clock, and a prune then deletes what that site is
 * uploading. And it never removes a lock with a date in the future.
 */

import type { Clock } from '../../../../lib/clock.ts';
import type { RepositoryTask } from '../../protocol/backup-orders.ts';
import { tagValue } from '../../restic/layout.ts';
import type { Restic } from '../../restic/restic.ts';

/** A live restic would have replaced its lock six times. */
const UNRENEWED_MS_MAX = 30 * 60_000;

export class AbandonedLocks {
  readonly #clock: Clock;
  /** For each repository, the monotonic time at which each of its locks was first seen. */
  readonly #seen = new Map<string, ReadonlyMap<string, number>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Does not wait: a lock that may be alive stays, until a later call. */
  async remove(restic: Restic, { access: { url }, run }: RepositoryTask): Promise<void> {
    const ids = await restic.locks();
    const nowMs = this.#clock.monotonicMs();
    const seen = new Map(ids.map((id) => [id, this.#seen.get(url)?.get(id) ?? nowMs]));
    this.#seen.delete(url);
    if (seen.size === 0) return;
    this.#seen.set(url, seen);
    if (nowMs - Math.max(...seen.values()) >= UNRENEWED_MS_MAX) return restic.unlockAll();
    const { snapshots, unreadable } = await restic.inventory();
    const isShared =
      unreadable.length > 0 || snapshots.some((one) => tagValue(one, 'site') !== run.site);
    if (!isShared) await restic.unlock();
  }
}
