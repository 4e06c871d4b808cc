/** Bounds the writes that a controller starts at once. */

/**
 * The most pods that one reconcile of a ReplicaSet, StatefulSet or Job creates. The ReplicaSet
 * controller also limits its deletions to this number. Later reconciles handle the rest.
 */
export const BURST_MAX = 500;
/** The most concurrent writes. The writes of a batch run in the same turns of the event loop. */
export const BATCH_MAX = 32;

/** Calls `write` for each item, a batch at a time. Rejects with the first failure. */
export async function inBatches<T>(
  items: Iterable<T>,
  write: (item: T) => Promise<unknown>,
): Promise<void> {
  let batch: Promise<unknown>[] = [];
  for (const item of items) {
    if (batch.push(write(item)) < BATCH_MAX) continue;
    await Promise.all(batch);
    batch = [];
  }
  await Promise.all(batch);
}
