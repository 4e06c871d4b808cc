/** A timer for checks whose result changes mostly with writes, so that an idle node rarely wakes. */

import type { Clock, Timer } from '../lib/clock.ts';
import type { Revision, Store } from './types.ts';

export type AfterWriteComponents = {
  readonly clock: Clock;
  readonly store: Pick<Store, 'revision' | 'onRevision'>;
};

export type AfterWriteOptions = { readonly earliestMs: number; readonly latestMs: number };

/** Calls `action` once: after the next applied write, but within these two delays from now. */
export function afterWrite(
  { clock, store }: AfterWriteComponents,
  { earliestMs, latestMs }: AfterWriteOptions,
  action: () => void,
): Timer {
  const earliestAtMs = clock.monotonicMs() + earliestMs;
  let timer = clock.after(Math.max(earliestMs, latestMs), () => {
    withdraw();
    action();
  });
  const withdraw = store.onRevision((store.revision() + 1) as Revision, () => {
    timer.cancel();
    timer = clock.after(Math.max(0, earliestAtMs - clock.monotonicMs()), action);
  });
  return {
    cancel() {
      withdraw();
      timer.cancel();
    },
  };
}
