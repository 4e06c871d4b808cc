/**
 * Detects a member that sends and answers heartbeats but makes no progress. Pure: the time is an
 * input.
 */

import type { RaftStatus } from '../../raft/types.ts';

type StallOptions = {
  /** Age of a pending write that counts as a stall: to the own disk, or to a quorum. */
  readonly diskMs: number;
  /** Time without an applied entry, while there are committed ones, that counts as a stall. */
  readonly applyMs: number;
};

/** The observations at one tick. */
type StallObservation = {
  readonly nowMs: number;
  /** How long the oldest write has been pending. */
  readonly writeAgeMs: number;
  readonly applied: number;
  /** How long the state machine has not answered. */
  readonly machineSilentMs: number;
  readonly status: Pick<RaftStatus, 'role' | 'term' | 'commit' | 'lastIndex' | 'progress'>;
};

/**
 * `disk`: a write does not end. `apply`: the state machine does not take committed entries.
 * `commit`: this member leads, but its entries do not reach the disks of a quorum.
 */
export type Stall = { readonly of: 'disk' | 'apply' | 'commit'; readonly ageMs: number };

/**
 * A voter's progress does not show while it is sent a snapshot, so a commit may then take this many
 * times as long. The wait is bounded, because the snapshot for a voter whose disk hangs never ends.
 */
const SNAPSHOT_PATIENCE = 12;

export class StallWatch {
  readonly #options: StallOptions;
  readonly #applying = new Standstill();
  readonly #committing = new Standstill();

  constructor(options: StallOptions) {
    this.#options = options;
  }

  /** Must be called at every tick; returns the stall, if any. */
  observe(observation: StallObservation): Stall | undefined {
    const { nowMs, writeAgeMs, applied, machineSilentMs, status } = observation;
    const { diskMs, applyMs } = this.#options;
    const standingMs = this.#applying.ageMs(applied < status.commit ? applied : undefined, nowMs);
    const uncommittedMs = this.#committing.ageMs(wayToCommit(status), nowMs);
    // Entries that are not durable are not applied either: report the cause, not its consequence.
    if (writeAgeMs >= diskMs) return { of: 'disk', ageMs: writeAgeMs };
    const ageMs = Math.max(standingMs, machineSilentMs);
    if (ageMs >= applyMs) return { of: 'apply', ageMs };
    if (uncommittedMs < diskMs) return undefined;
    const sendsSnapshot = status.progress.some((one) => !one.learner && one.state === 'snapshot');
    if (sendsSnapshot && uncommittedMs < SNAPSHOT_PATIENCE * diskMs) return undefined;
    return { of: 'commit', ageMs: uncommittedMs };
  }
}

/**
 * Returns a number that grows with each step of a leader towards its next commit; undefined if no
 * entry waits for one. A voter that catches up makes such steps. A voter that already has the next
 * entry to commit makes none, however many later entries it acknowledges.
 */
function wayToCommit(status: StallObservation['status']): number | undefined {
  const { role, term, commit, lastIndex, progress } = status;
  if (role !== 'leader' || commit === lastIndex) return undefined;
  let way: number = term + commit;
  for (const { learner, match } of progress) if (!learner) way += Math.min(match, commit + 1);
  return way;
}

/** Measures for how long a position has not changed. */
class Standstill {
  #position: number | undefined;
  #sinceMs = 0;

  /** `position` is undefined while nothing is expected to move. */
  ageMs(position: number | undefined, nowMs: number): number {
    if (position === undefined || position !== this.#position) this.#sinceMs = nowMs;
    this.#position = position;
    return nowMs - this.#sinceMs;
  }
}
