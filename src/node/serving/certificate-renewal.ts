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

/** A twelfth of the certificates' lifetime, so that many consecutive failures do no harm. */
export const RENEW_AFTER_MS = 30 * 86_400_000;
/**
 * The wall clock is polled, because no timer fires when it is set, and clients may refuse the
 * certificates after such a jump.
 */
export const CHECK_MS = 60_000;

/**
 * Both arguments are wall times. If the clock was set back, the certificate's age is unknown, so it
 * is renewed to be safe.
 */
export const isRenewalDue = (madeAtMs: number, nowMs: number): boolean =>
  nowMs < madeAtMs || nowMs - madeAtMs >= RENEW_AFTER_MS;

/**
 * Starts renewing; returns the function that stops it. `firstMadeAtMs` is when the present
 * certificates were issued, which matters if the clock has been corrected since. Default: now.
 */
export function startRenewal(
  { clock, log, renew }: RenewalComponents,
  firstMadeAtMs = clock.nowMs(),
): () => void {
  let madeAtMs = firstMadeAtMs;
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
