/** Streams whose client may stop reading for a long time, as a pager does. */

import type { Socket } from 'node:net';
import { setTcpUserTimeout } from '../../lib/linux/tcp-user-timeout.ts';
import type { HttpRequest } from '../types.ts';
import { Http2Request } from './request.ts';

/** A client that reads nothing of a stream for this long is disconnected. */
export const READER_PATIENCE_MS = 3_600_000;
/**
 * Timeout for a client that does not acknowledge data; keep-alive detects a dead idle one in the
 * same time.
 */
export const UNACKNOWLEDGED_MS = 25_000;

/** For each connection without that timeout, the streams that its client may still be reading. */
const pausableStreams = new WeakMap<Socket, number>();

/**
 * Removes the limit on unacknowledged data from the request's connection, because the kernel
 * applies it also to a client that is alive and only has a full window.
 *
 * When the response ends, megabytes of it may still be in the kernel's buffer. So the limit returns
 * only when the client has read them. Over HTTP/2, the reply to a ping shows that. Over HTTP/1.1,
 * the next request does, for which the listener calls `endPause`.
 */
export function allowPauses(request: HttpRequest): void {
  const { socket } = request;
  if (request instanceof Http2Request) {
    const { stream } = request;
    const { session } = stream;
    // The stream has closed already.
    if (session === undefined) return;
    stream.once('close', () => {
      if (!session.closed && !session.destroyed) session.ping(() => endPause(socket));
    });
  }
  pausableStreams.set(socket, (pausableStreams.get(socket) ?? 0) + 1);
  setTcpUserTimeout(socket, 0);
}

/** Undoes one call of `allowPauses`, if the connection had any. */
export function endPause(socket: Socket): void {
  const count = pausableStreams.get(socket);
  if (count === undefined) return;
  if (count > 1) {
    pausableStreams.set(socket, count - 1);
    return;
  }
  pausableStreams.delete(socket);
  setTcpUserTimeout(socket, UNACKNOWLEDGED_MS);
}
