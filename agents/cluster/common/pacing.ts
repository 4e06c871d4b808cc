/**
 * Spaces the reconciles of an object that has many pods. Each reads all of them, and each change of
 * one asks for the next: a rollout of a thousand pods would read millions. After a pause one
 * reconcile serves all changes of that time.
 */

import type { ReconcileResult } from '../../../src/client/types.ts';
import type { Clock } from '../../../src/lib/clock.ts';

type Reconcile = (key: string) => Promise<ReconcileResult>;

/** An object with up to so many pods never waits. */
const PODS_UNPACED = 200;
/** For each further pod: several times what a reconcile spends on it. */
const PAUSE_MS_PER_POD = 0.2;
const PAUSE_MS_MAX = 1000;

/** Returns `reconcile`, with a pause after each success by the key's number of pods. */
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
    // The answer `again` during a pause would reset the backoff of a key that fails.
    if (pauseMs > 0 && result.kind !== 'retry') notBeforeMs.set(key, clock.monotonicMs() + pauseMs);
    return result;
  };
}
