/** Backpressure towards slow clients, with a deadline. */

import type { EventEmitter } from 'node:events';
import { Http2ServerResponse } from 'node:http2';
import { abortError } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';

/** A client that reads nothing for this long is disconnected. */
export const DRAIN_DEADLINE_MS = 30_000;

export type DrainOptions = {
  /** Default 30 s. */
  readonly deadlineMs?: number;
  /** Ends the wait early, with its reason. */
  readonly signal?: AbortSignal;
};

/** True if `stream` is destroyed. Node's compatibility class for HTTP/2 has no `destroyed`. */
export function isDestroyed(stream: EventEmitter): boolean {
  const own = stream instanceof Http2ServerResponse ? stream.stream : stream;
  return 'destroyed' in own && own.destroyed === true;
}

/**
 * Resolves when `stream` can take more; rejects with deadline-exceeded if it does not drain in
 * time, stream-closed if it closes.
 */
export function drained(
  stream: EventEmitter,
  clock: Clock,
  options: DrainOptions = {},
): Promise<void> {
  const { deadlineMs = DRAIN_DEADLINE_MS, signal } = options;
  return new Promise((resolve, reject) => {
    const settle = (error?: SkeinError) => {
      timer.cancel();
      stream.off('drain', onDrain);
      stream.off('close', onClose);
      signal?.removeEventListener('abort', onAbort);
      if (error === undefined) resolve();
      else reject(error);
    };
    const onDrain = () => settle();
    const onClose = () =>
      settle(new SkeinError('stream-closed', 'the client closed the connection'));
    const onAbort = () => signal && settle(abortError(signal));
    const timer = clock.after(deadlineMs, () =>
      settle(new SkeinError('deadline-exceeded', `the client took nothing for ${deadlineMs} ms`)),
    );
    stream.once('drain', onDrain);
    stream.once('close', onClose);
    if (signal?.aborted) onAbort();
    else if (isDestroyed(stream)) onClose();
    else signal?.addEventListener('abort', onAbort, { once: true });
  });
}
