/** The stream of one API request: a frame with the user, an empty one as the answer, then HTTP/1.1. */

import type { Channels, MeshStream } from '../../../../contracts/channels.ts';
import type { OpenSite, Vouched } from '../../../../contracts/site-access.ts';
import { withDeadline } from '../../../../lib/async.ts';
import type { Clock } from '../../../../lib/clock.ts';
import { encode } from '../../../../lib/codec.ts';
import { SkeinError } from '../../../../lib/errors.ts';

export type AccessPorts = {
  /** At a hub: makes `open` the way of all replicas to the sites, until `signal` fires. */
  offer(open: OpenSite, signal: AbortSignal): void;
  /** At a site: hands the stream to this node's API server. */
  serve(stream: MeshStream, vouched: Vouched): void;
};

export const API_PROTOCOL = '/skein/fleet/api/1';

/** For the first frame. It ends the wait on a link that is dead, but not yet known to be. */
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

/** Opens a stream, sends `hello` and reads the answer. `deadlineMs` holds for each of the two waits. */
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

/** Calls `listener` once the stream is over, also if it is already. */
export function onClosed({ closed }: MeshStream, listener: () => void): void {
  if (closed.aborted) listener();
  else closed.addEventListener('abort', listener, { once: true });
}
