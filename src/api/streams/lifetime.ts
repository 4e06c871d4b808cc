/**
 * How long the node's side of a stream outlasts the client's connection. After an orderly close,
 * input may still be on its way to a slow reader. After any other end, nothing is kept.
 */

import { setMaxListeners } from 'node:events';
import type { Clock, Timer } from '../../lib/clock.ts';
import { SkeinError, withoutStack } from '../../lib/errors.ts';

/** Time for a command or a server to take its input and finish, after an orderly close. */
export const LINGER_MS = 3_600_000;
/** Output that is read and dropped meanwhile: its writer may not read on until it is taken. */
const DISCARDED_BYTES_MAX = 64 * 1024 * 1024;

/**
 * Interval at which a client is sent something while its input is not read. Only a failed write
 * shows that such a client is gone. It is long, because the write also resets the connection of a
 * client that has closed its socket with data still unsent.
 */
export const PROBE_MS = 600_000;

/** The reason of a connection's signal when the client announced the close. */
export const ORDERLY_CLOSE = withoutStack(
  new SkeinError('stream-closed', 'the client closed the connection'),
);

/** True if the connection has closed, with a WebSocket's close message or SPDY's GOAWAY. */
export const isOrderly = (closed: AbortSignal): boolean => closed.reason === ORDERLY_CLOSE;

/** Calls `listener` when the signal fires, or at once if it has. */
export function whenAborted(signal: AbortSignal, listener: () => void): void {
  if (signal.aborted) listener();
  else signal.addEventListener('abort', listener, { once: true });
}

/** Calls `probe` every `intervalMs` until `wait` has resolved. */
export async function probeDuring(
  wait: Promise<void>,
  { clock, intervalMs }: { readonly clock: Clock; readonly intervalMs: number },
  probe: () => void,
): Promise<void> {
  let timer: Timer;
  const schedule = (): void => {
    timer = clock.after(intervalMs, () => {
      probe();
      schedule();
    });
  };
  schedule();
  await wait.finally(() => timer.cancel());
}

/** The lifetime of what one connection has opened on a node. */
export class Lifetime {
  readonly #clock: Clock;
  readonly #controller = new AbortController();
  #timer: Timer | undefined;
  #isReleased = false;
  #discardedBytes = 0;

  /** `stopping` fires when the server stops. */
  constructor(clock: Clock, stopping: AbortSignal) {
    this.#clock = clock;
    // Every forwarded connection listens.
    setMaxListeners(0, this.signal);
    whenAborted(stopping, () => this.end());
  }

  /** Fires when the node's side must be aborted. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  end(): void {
    this.release();
    this.#controller.abort();
  }

  /** Replaces an earlier deadline. */
  endIn(delayMs: number): void {
    this.#timer?.cancel();
    if (!this.#isReleased) this.#timer = this.#clock.after(delayMs, () => this.end());
  }

  /** Counts output that no client takes. */
  discard(data: Uint8Array): void {
    this.#discardedBytes += data.length;
    if (this.#discardedBytes > DISCARDED_BYTES_MAX) this.end();
  }

  /** The node's side has ended by itself, and needs no deadline. */
  release(): void {
    this.#isReleased = true;
    this.#timer?.cancel();
  }
}
