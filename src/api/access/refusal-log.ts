/** The client gets only a 401, so the log is where an administrator finds why a login is refused. */

import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';

/** Logs a refusal. `facts` must hold no credential. */
export type LogRefusal = (facts: { readonly problem: string; readonly issuerUrl?: string }) => void;

const PAUSE_MS = 10_000;
/**
 * Maximum of distinct reasons logged within PAUSE_MS. Anybody can cause a refusal, and some reasons
 * vary with the credential that is presented.
 */
const REASONS_MAX = 64;

/** Logs each reason at most once in 10 s, with `message`. */
export function createRefusalLog(
  { clock, log }: { readonly clock: Clock; readonly log: Logger },
  message: string,
): LogRefusal {
  /** The oldest first. */
  const loggedAtMs = new Map<string, number>();
  return (facts) => {
    const nowMs = clock.monotonicMs();
    for (const [reason, atMs] of loggedAtMs) {
      if (nowMs - atMs < PAUSE_MS) break;
      loggedAtMs.delete(reason);
    }
    const reason = JSON.stringify(facts);
    if (loggedAtMs.has(reason) || loggedAtMs.size >= REASONS_MAX) return;
    loggedAtMs.set(reason, nowMs);
    log.info(facts, `${message}; the same reason is not logged again for ${PAUSE_MS / 1_000} s`);
  };
}
