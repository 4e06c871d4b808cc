/**
 * Renews certificates in a process that runs longer than they are valid. They are renewed well
 * before they expire, by the wall clock, like their verification.
 */

import type { Clock, Timer } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';

export type RenewalComponents = {
  readonly clock: Clock;
  readonly log: Logger;
  /** Creates and installs new certificates. */
  readonly renew: () => Promise<void>;
};

/** A twelfth of their lifetime: many consecutive failures do no harm. */
export const RENEW_AFTER_MS = 30 * 86_400_000;
/** No timer tells that the clock was set, after which clients may refuse the certificates. */
export const CHECK_MS = 60_000;

/** Both are wall times. After the clock was set back the age is unknown: rather renew too early. */
export const isRenewalDue = (madeAtMs: number, nowMs: number): boolean =>
  nowMs < madeAtMs || nowMs - madeAtMs >= RENEW_AFTER_MS;

/** Starts renewing; returns the function that stops it. */
export function startRenewal({ clock, log, renew }: RenewalComponents): () => void {
  let madeAtMs = clock.nowMs();
  let timer: Timer;
  let stopped = false;
  const check = async (): Promise<void> => {
    if (isRenewalDue(madeAtMs, clock.nowMs())) {
      try {
        await renew();
        madeAtMs = clock.nowMs();
        log.info({}, 'the certificates of this node were renewed');
      } catch (error) {
        log.warn({ error: messageOf(error) }, 'the certificates of this node were not renewed');
      }
    }
    if (!stopped) schedule();
  };
  const schedule = (): void => {
    timer = clock.after(CHECK_MS, () => void check());
  };
  schedule();
  return () => {
    stopped = true;
    timer.cancel();
  };
}
