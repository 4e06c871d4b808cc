/**
 * Releases memory after the start, and after a busy time: expired events of the watch window, parsed
 * objects, the Raft log before a new snapshot, and then the garbage of both threads.
 */

import type { Consensus } from '../consensus/types.ts';
import type { Clock } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { forgetParsed } from '../store/stored-version.ts';
import type { StoreUsage } from '../store/types.ts';
import { residentMib } from './release-memory.ts';

export type IdleMemoryComponents = {
  readonly clock: Clock;
  readonly log: Logger;
  /** Absent on a worker and on a witness, as is `consensus`. */
  readonly store?: {
    /** Drops expired events from the watch window. */
    dropOld(): void;
    usage(): Pick<StoreUsage, 'bytes' | 'historyBytes'>;
  };
  readonly consensus?: Pick<Consensus, 'status' | 'oldestStored' | 'discardOld'>;
  /** Collects the garbage of both threads. */
  readonly releaseHeaps: () => Promise<void>;
  /** True once the cluster has been a fleet's hub. The node then also releases after bursts. */
  readonly isHub: () => boolean;
};

/** One sample: the event loop's utilization since the last sample (0 to 1), and resident memory. */
export type Usage = { readonly utilization: number; readonly residentMib: number };

const SAMPLE_MS = 30_000;
const IDLE_UTILIZATION = 0.1;
/**
 * The number of idle samples in a row (11 minutes) before a release. By then the watch events of
 * the busy time have expired, if the watch window has its default length.
 */
const IDLE_SAMPLES = 22;
/** The growth since the last release below which another release is not worthwhile. */
const GROWTH_MIB = 8;
/**
 * To trigger a release, the store and its watch window must have shrunk by this fraction of the
 * process's resident memory.
 */
const SHRINKAGE = 0.02;
/** A Raft log with fewer entries is not worth compacting with a snapshot. */
const LOG_ENTRIES_MIN = 5000;
/** The first release waits until the event loop's utilization is below this for QUIET_MS. */
const QUIET_UTILIZATION = 0.25;
const QUIET_MS = 1000;
/**
 * V8 drops a function's bytecode only after the function has not run for six collections, so that
 * takes a second release. The second release waits until the node has been idle for this long: a
 * pause between two bursts is not enough.
 */
const SECOND_RELEASE_MS = 32_000;
/** In a larger process the garbage of the start is not worth a collection. */
const START_RELEASE_MIB_MAX = 300;
/** A burst has ended when the event loop has been idle for this time. */
const BURST_END_MS = 15_000;
/**
 * After a burst, memory must have grown by this factor to be released. It is a factor and not a
 * fixed amount, since a collection costs more in a larger process.
 */
const BURST_GROWTH = 1.25;

/**
 * Decides when an idle node releases memory: it has grown and been idle for long, or its store has
 * shrunk. Growth alone would miss this:
 *
 * 1. Pods come and go, too slowly to make the node busy. It grows and releases, with a full window.
 * 2. The work ends. The window expires, and an hour later the pods' Events.
 * 3. The node is no larger than after its release, and allocates too little for V8 to collect.
 */
export class IdleDetector {
  /**
   * The lowest resident memory since the last release. It starts at zero so that the start counts
   * as growth, since a start replays the Raft log.
   */
  #lowestMib = 0;
  #idleSamples = 0;
  #storedMib = 0;
  /** The largest size of the store since the last release. */
  #storedMibMax = 0;

  /**
   * Takes one sample, and returns whether to release memory now.
   * @param storedMib the size of the store including its watch window.
   */
  isDue({ utilization, residentMib }: Usage, storedMib = 0): boolean {
    const isShrinking = storedMib < this.#storedMib;
    this.#storedMib = storedMib;
    this.#storedMibMax = Math.max(this.#storedMibMax, storedMib);
    this.#lowestMib = Math.min(this.#lowestMib, residentMib);
    this.#idleSamples = utilization < IDLE_UTILIZATION ? this.#idleSamples + 1 : 0;
    const hasGrown = residentMib >= this.#lowestMib + GROWTH_MIB;
    const hasShrunk = !isShrinking && this.#storedMibMax - storedMib >= residentMib * SHRINKAGE;
    const isDue =
      (hasGrown && this.#idleSamples >= IDLE_SAMPLES) || (hasShrunk && this.#idleSamples > 0);
    if (!isDue) return false;
    this.#lowestMib = residentMib;
    this.#storedMibMax = storedMib;
    this.#idleSamples = 0;
    return true;
  }
}

/** Releases memory after busy times until the returned function is called. */
export function keepIdleMemoryLow(
  components: IdleMemoryComponents,
  createMeter = usageMeter,
): () => void {
  const { clock, log, store } = components;
  const idle = new IdleDetector();
  const measure = createMeter();
  let endBursts: (() => void) | undefined;
  const sample = () => {
    timer = clock.after(SAMPLE_MS, sample);
    store?.dropOld();
    if (components.isHub()) endBursts ??= releaseAfterBursts(components, createMeter());
    const { bytes = 0, historyBytes = 0 } = store?.usage() ?? {};
    if (!idle.isDue(measure(), (bytes + historyBytes) / 2 ** 20)) return;
    release(components).catch((error: unknown) => {
      log.debug({ error: messageOf(error) }, 'memory of an idle node could not be released');
    });
  };
  let timer = clock.after(SAMPLE_MS, sample);
  return () => {
    timer.cancel();
    endBursts?.();
  };
}

/**
 * Releases parsed objects and garbage soon after each burst of work, until the returned function is
 * called. A hub's roll-out rewrites every Site several times, and nothing reads the old versions.
 */
function releaseAfterBursts(
  { clock, releaseHeaps }: Pick<IdleMemoryComponents, 'clock' | 'releaseHeaps'>,
  measure: () => Usage,
): () => void {
  let lowestMib = measure().residentMib;
  const sample = async () => {
    timer = clock.after(BURST_END_MS, sample);
    const { utilization, residentMib } = measure();
    lowestMib = Math.min(lowestMib, residentMib);
    if (utilization >= IDLE_UTILIZATION || residentMib < lowestMib * BURST_GROWTH) return;
    forgetParsed();
    await releaseHeaps();
    lowestMib = measure().residentMib;
  };
  let timer = clock.after(BURST_END_MS, sample);
  return () => timer.cancel();
}

/**
 * Releases the garbage of the start, and later its bytecode, until the returned function is called.
 * A busy node is left alone: the collections would cost it its optimized code.
 */
export function releaseAfterStart(
  { clock, releaseHeaps }: Pick<IdleMemoryComponents, 'clock' | 'releaseHeaps'>,
  measure = usageMeter(),
): () => void {
  let isFirst = true;
  const watch = () => {
    measure();
    timer = clock.after(isFirst ? QUIET_MS : SECOND_RELEASE_MS, sample);
  };
  const sample = () => {
    const { utilization, residentMib } = measure();
    if (residentMib >= START_RELEASE_MIB_MAX) return;
    if (utilization >= (isFirst ? QUIET_UTILIZATION : IDLE_UTILIZATION)) return watch();
    forgetParsed();
    void releaseHeaps();
    if (!isFirst) return;
    isFirst = false;
    watch();
  };
  let timer = clock.after(QUIET_MS, sample);
  return () => timer.cancel();
}

async function release({ consensus, releaseHeaps }: IdleMemoryComponents): Promise<void> {
  forgetParsed();
  if (consensus !== undefined) {
    const { applied } = consensus.status();
    const { entry = applied } = await consensus.oldestStored();
    if (applied - entry >= LOG_ENTRIES_MIN) await consensus.discardOld(applied);
  }
  await releaseHeaps();
  // Release a second time, so that V8 also drops the code that only ran during the busy time.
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
