/** Streams whose client may stop reading for a long time, as a pager does. */

import type { IncomingMessage } from 'node:http';
import { setTcpUserTimeout } from '../../lib/linux/tcp-user-timeout.ts';

/** A client that reads nothing of a stream for this long is disconnected. */
export const READER_PATIENCE_MS = 3_600_000;

/**
 * Removes the listener's limit on unacknowledged data from the request's connection. The kernel
 * applies that limit also to a client that is alive and only has a full window.
 */
export function allowPauses({ socket }: IncomingMessage): void {
  setTcpUserTimeout(socket, 0);
}
