/**
 * The protocol of the stream that carries one API request. The hub sends a frame that names the
 * user, the site answers with an empty frame, and the rest is HTTP/1.1.
 */

import type { Channels, MeshStream } from '../../../../contracts/channels.ts';
import type { OpenSite, Vouched } from '../../../../contracts/site-access.ts';
import { withDeadline } from '../../../../lib/async.ts';
import type { Clock } from '../../../../lib/clock.ts';
import { encode } from '../../../../lib/codec.ts';
import { SkeinError } from '../../../../lib/errors.ts';

export type AccessPorts = {
  /** At a hub: lets all replicas reach the sites through `open`, until `signal` fires. */
  offer(open: OpenSite, signal: AbortSignal): void;
  /** At a site: hands the stream to this node's API server. */
  serve(stream: MeshStream, vouched: Vouched): void;
};

export const API_PROTOCOL = '/skein/fleet/api/1';

/**
 * The deadline for a stream's first frame. It bounds the wait on a link that has died without
 * either side having noticed yet.
 */
export const OPEN_MS = 10_000;

type Wait = { readonly clock: Clock; readonly deadlineMs: number; readonly signal: AbortSignal };

/** Reads the first frame. Rejects, and resets the stream, if none comes in time. */
export async function firstFrame(stream: MeshStream, wait: Wait): Promise<Uint8Array> {
  try {
    const next = () => stream.frames[Symbol.asyncIterator]().next();
    const { done, value } = await withDeadline(next, { ...wait, what: 'the handshake' });
    if (done) throw new SkeinError('stream-closed', 'the stream ended before its first frame');
    return value;
  } catch (error) {
    stream.abort();
    throw error;
  }
}

/**
 * Opens a stream, sends `hello` and reads the answer. `deadlineMs` applies separately to opening
 * the stream and to waiting for the answer.
 */
export async function openWithHello(
  channels: Pick<Channels, 'openStream'>,
  { peer, protocol, hello }: { peer: string; protocol: string; hello: object },
  wait: Wait,
): Promise<{ readonly stream: MeshStream; readonly answer: Uint8Array }> {
  const { deadlineMs, signal } = wait;
  const stream = await channels.openStream(peer, protocol, { deadlineMs, signal });
  const [answer] = await Promise.all([firstFrame(stream, wait), stream.send(encode(hello))]);
  return { stream, answer };
}

/** Calls `listener` when the stream closes, or at once if it is already closed. */
export function onClosed({ closed }: MeshStream, listener: () => void): void {
  if (closed.aborted) listener();
  else closed.addEventListener('abort', listener, { once: true });
}
