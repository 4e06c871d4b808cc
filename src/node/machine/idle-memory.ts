/**
 * Releases memory after a busy time: expired events of the watch window, parsed objects, the Raft
 * log before a new snapshot, and then the garbage of both threads.
 */

import type { Consensus } from '../../consensus/types.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { forgetParsed } from '../../store/stored-version.ts';
import { residentMib } from './release-memory.ts';

export type IdleMemoryComponents = {
  readonly clock: Clock;
  readonly log: Logger;
  /** Drops expired events. */
  readonly history: { dropOld(): void };
  readonly consensus: Pick<Consensus, 'status' | 'oldestStored' | 'discardOld'>;
  /** Collects the garbage of both threads. */
  readonly releaseHeaps: () => Promise<void>;
};

/** One measurement: the event loop's utilization since the last, 0 to 1, and resident memory. */
export type Usage = { readonly utilization: number; readonly residentMib: number };

const SAMPLE_MS = 30_000;
const IDLE_UTILIZATION = 0.1;
/** By then the events of the busy time have expired, if the window has its default age. */
const IDLE_SAMPLES = 22;
/** Less growth since the last release is not worth another. */
const GROWTH_MIB = 8;
/** A shorter log is not worth a snapshot. */
const LOG_ENTRIES_MIN = 5000;

/** Decides when to release memory: it has grown, and the event loop has been idle for long. */
export class IdleDetector {
  /** The least memory since the last release. Zero at first: a start replays the log. */
  #lowestMib = 0;
  #idleSamples = 0;

  isDue({ utilization, residentMib }: Usage): boolean {
    this.#lowestMib = Math.min(this.#lowestMib, residentMib);
    this.#idleSamples = utilization < IDLE_UTILIZATION ? this.#idleSamples + 1 : 0;
    if (this.#idleSamples < IDLE_SAMPLES || residentMib < this.#lowestMib + GROWTH_MIB)
      return false;
    this.#lowestMib = residentMib;
    this.#idleSamples = 0;
    return true;
  }
}

/** Releases memory after busy times until the returned function is called. */
export function keepIdleMemoryLow(
  components: IdleMemoryComponents,
  measure = usageMeter(),
): () => void {
  const { clock, log, history } = components;
  const idle = new IdleDetector();
  const sample = () => {
    timer = clock.after(SAMPLE_MS, sample);
    history.dropOld();
    if (!idle.isDue(measure())) return;
    release(components).catch((error: unknown) => {
      log.debug({ error: messageOf(error) }, 'memory of an idle node could not be released');
    });
  };
  let timer = clock.after(SAMPLE_MS, sample);
  return () => timer.cancel();
}

async function release({ consensus, releaseHeaps }: IdleMemoryComponents): Promise<void> {
  forgetParsed();
  const { applied } = consensus.status();
  const { entry = applied } = await consensus.oldestStored();
  if (applied - entry >= LOG_ENTRIES_MIN) await consensus.discardOld(applied);
  await releaseHeaps();
}

function usageMeter(): () => Usage {
  let before = performance.eventLoopUtilization();
  return () => {
    const { utilization } = performance.eventLoopUtilization(before);
    before = performance.eventLoopUtilization();
    return { utilization, residentMib: residentMib() };
  };
}
