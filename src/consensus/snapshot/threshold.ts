/**
 * How much log makes the next snapshot due. Each snapshot writes the whole state, so with a fixed
 * threshold the cost of an entry would grow with the state. So the threshold grows with the size
 * of the previous snapshot. Pure.
 */

/** Entries applied since the last snapshot, or their bytes, that make the next one due. */
export type Threshold = { readonly snapshotEntries: number; readonly snapshotBytes: number };

const MIB = 1024 * 1024;

/** For a small state. */
const THRESHOLDS = {
  replica: { snapshotEntries: 50_000, snapshotBytes: 64 * MIB },
  /** Lower, since a witness runs on little memory, and a start reads the whole log. */
  witness: { snapshotEntries: 20_000, snapshotBytes: 16 * MIB },
} as const satisfies Record<string, Threshold>;

/**
 * Beyond this size the thresholds grow in proportion, so a replica's log reaches half the size of
 * the state. A longer log would save little more work, take more disk space and slow down restarts.
 */
const SMALL_STATE_BYTES = 128 * MIB;

/** The threshold after a snapshot of `stateBytes`. Values set in `given` are used unscaled. */
export function thresholdOf(
  role: keyof typeof THRESHOLDS,
  stateBytes: number,
  given: Partial<Threshold> = {},
): Threshold {
  const growth = Math.max(1, stateBytes / SMALL_STATE_BYTES);
  return {
    snapshotEntries: given.snapshotEntries ?? growth * THRESHOLDS[role].snapshotEntries,
    snapshotBytes: given.snapshotBytes ?? growth * THRESHOLDS[role].snapshotBytes,
  };
}
