/**
 * Time as an input. Everything that waits or timestamps takes a Clock, so that tests and the
 * simulator run on virtual time. Durations use monotonic time only: wall time may jump.
 */

export type Timer = { cancel(): void };

export interface Clock {
  /** Wall time, milliseconds since the epoch. Only for timestamps shown to users. */
  nowMs(): number;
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

function timeout(delayMs: number, action: () => void): Timer {
  const handle = setTimeout(action, delayMs);
  handle.unref();
  return { cancel: () => clearTimeout(handle) };
}
