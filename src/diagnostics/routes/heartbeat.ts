/**
 * Heartbeats by which the console notices a dead node. A machine that loses power does not close
 * its connections; it only stops sending.
 */

import type { HealthCheck } from '../../api/http/health.ts';
import type { Heartbeat } from '../../contracts/diagnostics.ts';
import { sleep } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';

type Components = { readonly clock: Clock; readonly health: readonly HealthCheck[] };

const HEARTBEAT_MS = 3000;
/**
 * The stream ends after this many beats. The client then reconnects, and so learns if its session
 * has ended.
 */
const BEATS_MAX = 20;
/** A timer that fires this much early must not beat twice. */
const EARLY_MS = 10;

/** Yields a line of JSON at once and at each beat, for about a minute or until `signal` fires. */
export async function* heartbeats(
  { clock, health }: Components,
  signal: AbortSignal,
): AsyncGenerator<Buffer> {
  const quorum = health.find(({ name }) => name === 'quorum');
  for (let beat = 0; !signal.aborted; beat++) {
    const line: Heartbeat = { quorum: quorum?.check() === undefined };
    yield Buffer.from(`${JSON.stringify(line)}\n`);
    if (beat === BEATS_MAX) return;
    // All streams beat at the same moments, so the process wakes once for them.
    const sinceBeatMs = (clock.monotonicMs() + EARLY_MS) % HEARTBEAT_MS;
    await sleep(HEARTBEAT_MS + EARLY_MS - sinceBeatMs, clock, signal).catch(() => {});
  }
}
