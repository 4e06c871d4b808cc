/** Bodies that come from elsewhere: a container's log, or the response of a proxied server. */

import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { drained } from './drain.ts';
import type { Exchange } from './exchange.ts';
import { READER_PATIENCE_MS } from './paused-readers.ts';

/**
 * Writes `body` as fast as the client reads it, and ends the response. `body` must end or fail when
 * the signal fires. Never rejects.
 */
export async function relayBody(
  { response, signal }: Pick<Exchange, 'response' | 'signal'>,
  body: AsyncIterable<Uint8Array | string>,
  clock: Clock,
): Promise<void> {
  try {
    for await (const chunk of body) {
      if (response.write(chunk)) continue;
      await drained(response, clock, { deadlineMs: READER_PATIENCE_MS, signal });
    }
    signal.throwIfAborted();
    response.end();
  } catch (error) {
    // The client recognizes an incomplete body by the reset, which over HTTP/2 needs an error.
    response.destroy(new Error(messageOf(error)));
  }
}
