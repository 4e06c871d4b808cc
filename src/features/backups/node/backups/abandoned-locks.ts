/**
 * Removes the locks that dead processes have left in repositories.
 *
 * `restic unlock` alone is not enough, because it judges a lock by its host name and its date. It
 * would remove the live lock of another site whose machine has the same host name or a slow clock,
 * and a prune would then delete what that site is uploading. It also never removes a lock dated in
 * the future.
 */

import type { Clock } from '../../../../lib/clock.ts';
import type { RepositoryTask } from '../../protocol/backup-orders.ts';
import { tagValue } from '../../restic/layout.ts';
import type { Restic } from '../../restic/restic.ts';

/** A lock that stays this long is abandoned: a live restic replaces its lock every 5 minutes. */
const UNRENEWED_MS_MAX = 30 * 60_000;

export class AbandonedLocks {
  readonly #clock: Clock;
  /** For each repository, the monotonic time at which each of its locks was first seen. */
  readonly #seen = new Map<string, ReadonlyMap<string, number>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Removes the locks that are known to be abandoned. Does not wait: a lock that may still be in
   * use stays until a later call. `restic unlock` is trusted only if no other site uses the
   * repository.
   */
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
