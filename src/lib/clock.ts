/**
 * Time as an input. Everything that waits or timestamps takes a Clock, so that tests and the
 * simulator run on virtual time. Durations use monotonic time only: wall time may jump.
 */

export type Timer = { cancel(): void };

export interface Clock {
  /**
   * Wall time, milliseconds since the epoch, for timestamps. In a node this is the time on which
   * the cluster's machines agree (src/membership/clocks).
   */
  nowMs(): number;
  /** How far `nowMs` is ahead of the machine's own wall clock. Default 0. */
  correctionMs?(): number;
  /**
   * True from a node's start until its time was compared with another machine's. Nothing may be
   * deleted or failed by age meanwhile. Default false.
   */
  isInDoubt?(): boolean;
  /** Milliseconds since an arbitrary start, never going back. For every duration and deadline. */
  monotonicMs(): number;
  /** Calls `action` once after `delayMs` (>= 0, however long) unless cancelled. */
  after(delayMs: number, action: () => void): Timer;
  /**
   * Calls `action` in a later turn of the event loop, after the events that have arrived already.
   */
  soon(action: () => void): void;
}

/** The longest delay of `setTimeout`, about 25 days: it fires at once for a longer one. */
export const TIMEOUT_MS_MAX = 2 ** 31 - 1;

/** The machine's clock. Timers do not keep the process alive. */
export const systemClock: Clock = {
  nowMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  after: (delayMs, action) => chainTimers(delayMs, action, timeout),
  soon: (action) => void setImmediate(action),
};

/**
 * Like `systemClock`, but a timer keeps the process alive. For code that a command may run while
 * nothing else is open: the command would otherwise exit in the middle of a wait.
 */
export const holdingClock: Clock = {
  ...systemClock,
  after: (delayMs, action) => chainTimers(delayMs, action, holdingTimeout),
};

/** The machine's own wall time, by which the kernel, Docker and other programs go. */
export function machineNowMs(clock: Pick<Clock, 'nowMs' | 'correctionMs'>): number {
  return clock.nowMs() - (clock.correctionMs?.() ?? 0);
}

/**
 * Converts a past time that the machine's clock has stamped, such as a file's mtime, to the time of
 * `clock`. A stamp from before the machine's clock went wrong needs no correction, and cannot be
 * told from a later stamp. So the result is the later of both readings that is not in the future,
 * by which nothing seems older than it is.
 */
export function fromMachineMs(
  clock: Pick<Clock, 'nowMs' | 'correctionMs'>,
  stampMs: number,
): number {
  const correctionMs = clock.correctionMs?.() ?? 0;
  if (correctionMs === 0) return stampMs;
  const nowMs = clock.nowMs();
  const laterMs = stampMs + Math.max(0, correctionMs);
  return laterMs <= nowMs ? laterMs : Math.min(nowMs, stampMs + Math.min(0, correctionMs));
}

/**
 * Waits `delayMs` with a chain of timers of `start`, none longer than TIMEOUT_MS_MAX, then calls
 * `action`.
 */
export function chainTimers(delayMs: number, action: () => void, start: Clock['after']): Timer {
  if (!(delayMs > TIMEOUT_MS_MAX)) return start(delayMs, action);
  let timer: Timer;
  const startPart = (leftMs: number): void => {
    const partMs = Math.min(leftMs, TIMEOUT_MS_MAX);
    timer = start(partMs, leftMs > partMs ? () => startPart(leftMs - partMs) : action);
  };
  startPart(delayMs);
  return { cancel: () => timer.cancel() };
}

function holdingTimeout(delayMs: number, action: () => void): Timer {
  const handle = setTimeout(action, delayMs);
  return { cancel: () => clearTimeout(handle) };
}

function timeout(delayMs: number, action: () => void): Timer {
  const handle = setTimeout(action, delayMs);
  handle.unref();
  return { cancel: () => clearTimeout(handle) };
}
