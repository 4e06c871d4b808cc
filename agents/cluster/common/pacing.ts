/**
 * Adds pauses between the reconciles of an object that has many pods. Each reconcile reads all the
 * pods, and each change of a pod triggers another reconcile, so a rollout of a thousand pods would
 * cause millions of reads. After a pause, one reconcile handles all changes made during the pause.
 */

import type { ReconcileResult } from '../../../src/client/types.ts';
import type { Clock } from '../../../src/lib/clock.ts';

type Reconcile = (key: string) => Promise<ReconcileResult>;

/** An object with at most this many pods is reconciled without pauses. */
const PODS_UNPACED = 200;
/** The pause per pod above PODS_UNPACED: several times what a reconcile spends on one pod. */
const PAUSE_MS_PER_POD = 0.2;
const PAUSE_MS_MAX = 1000;

/** Wraps `reconcile` so that each success is followed by a pause that grows with the pod count. */
export function paced(
  { clock }: { readonly clock: Clock },
  countPods: (key: string) => number,
  reconcile: Reconcile,
): Reconcile {
  const notBeforeMs = new Map<string, number>();
  return async (key) => {
    const afterMs = Math.ceil(
      (notBeforeMs.get(key) ?? Number.NEGATIVE_INFINITY) - clock.monotonicMs(),
    );
    if (afterMs > 0) return { kind: 'again', afterMs };
    notBeforeMs.delete(key);
    const result = await reconcile(key);
    const pauseMs = Math.min(PAUSE_MS_MAX, (countPods(key) - PODS_UNPACED) * PAUSE_MS_PER_POD);
    // No pause after a failure: answering `again` during the pause would reset the key's backoff.
    if (pauseMs > 0 && result.kind !== 'retry') notBeforeMs.set(key, clock.monotonicMs() + pauseMs);
    return result;
  };
}
