/**
 * Notes a process that gets almost no processor time, as under a tiny CPU quota. The kernel counts
 * how long the main thread ran, and how long it was runnable without a processor.
 *
 * Load alone is no symptom. Skein has three times the weight of an ordinary process, so its share
 * stays above the limit on a busy machine. A thread that has little to do is not starved either,
 * because it seldom waits.
 */

import type { Evidence } from '../contracts/node-health.ts';
import type { Clock } from '../lib/clock.ts';
import type { Gap } from '../lib/event-loop/loop-stall.ts';

export type ProcessorWatchComponents = {
  readonly clock: Clock;
  readonly evidence: Pick<Evidence, 'note'>;
  /** Returns the times of the main thread since the last call. */
  readonly meter: { read(): Times };
};

type Times = Pick<Gap, 'wallMs' | 'cpuMs' | 'waitedMs'>;

const INTERVAL_MS = 5_000;
/** A starved thread waits for at least this share of the time. */
const WAITING_SHARE = 0.5;
/** A starved thread gets less than this share of the processor time that it asks for. */
const GRANTED_SHARE = 0.05;
/** The symptom begins, and ends, after this many intervals in a row that say so. */
const INTERVALS = { begin: 2, end: 3 };
const DETAIL = `Skein gets less than ${GRANTED_SHARE * 100} % of a core; check its CPU quota, and what else runs on the machine`;

/** Watches until the returned function is called. */
export function watchProcessor({ clock, evidence, meter }: ProcessorWatchComponents): () => void {
  let isNoted = false;
  let contrary = 0;
  let timer = clock.after(INTERVAL_MS, check);
  function check(): void {
    timer = clock.after(INTERVAL_MS, check);
    contrary = isStarved(meter.read(), isNoted) === isNoted ? 0 : contrary + 1;
    if (contrary < (isNoted ? INTERVALS.end : INTERVALS.begin)) return;
    isNoted = !isNoted;
    contrary = 0;
    evidence.note('processor', isNoted ? DETAIL : undefined);
  }
  return () => timer.cancel();
}

/**
 * A starved node loses its work, and then waits less although its quota is the same. So once the
 * symptom is noted, a fifth of the waiting time keeps it.
 */
function isStarved({ wallMs, cpuMs, waitedMs }: Times, isNoted: boolean): boolean {
  const waitingShare = isNoted ? WAITING_SHARE / 5 : WAITING_SHARE;
  return waitedMs >= waitingShare * wallMs && cpuMs < GRANTED_SHARE * (cpuMs + waitedMs);
}
