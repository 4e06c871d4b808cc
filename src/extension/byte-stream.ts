/** Transfers bytes of unknown length from another node, such as the archive of a volume. */

import { abortError, withDeadline } from '../lib/async.ts';
import type { Clock } from '../lib/clock.ts';
import { decode, encode } from '../lib/codec.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { decodeFailure, encodeFailure } from '../mesh/container-wire.ts';
import { Tunnel } from '../mesh/tunnel.ts';
import type { Mesh, PeerId } from '../mesh/types.ts';

/** `signal` fires when the reader has gone. */
export type OpenBytes = (
  request: unknown,
  from: PeerId,
  signal: AbortSignal,
) => AsyncIterable<Uint8Array>;

export type ReadOptions = {
  readonly protocol: string;
  readonly request: unknown;
  readonly clock: Clock;
  readonly signal: AbortSignal;
};

const TAG = { open: 0, data: 1, end: 2, failed: 3 } as const;
const OPEN_DEADLINE_MS = 10_000;
/**
 * The reader's longest wait for the next bytes. The sender has no such deadline, because the reader
 * may be throttled.
 */
const STALL_MS = 600_000;

/** Answers each `readBytes` of `protocol` with what `open` yields or throws. */
export function serveBytes(mesh: Pick<Mesh, 'handle'>, protocol: string, open: OpenBytes): void {
  mesh.handle(protocol, async (stream) => {
    const tunnel = new Tunnel(stream);
    try {
      const frames = tunnel.frames();
      const first = (await frames.next()).value;
      if (first?.tag !== TAG.open) throw new SkeinError('data-damaged', 'nothing was asked for');
      // Without a pending read the reader's abort goes unnoticed.
      void frames.next().catch(() => {});
      for await (const chunk of open(decode(first.payload), stream.peer, stream.closed)) {
        await tunnel.sendData(TAG.data, chunk);
      }
      await tunnel.send(TAG.end);
    } catch (error) {
      const known = error instanceof SkeinError;
      const failure = known ? error : new SkeinError('runtime-failed', messageOf(error));
      await tunnel.send(TAG.failed, encodeFailure(failure)).catch(() => {});
    }
    await stream.closeWrite().catch(() => stream.abort());
  });
}

/** Yields the bytes. Throws the other side's error, or stream-closed unless all have arrived. */
export async function* readBytes(
  mesh: Pick<Mesh, 'openStream'>,
  peer: PeerId,
  { protocol, request, clock, signal }: ReadOptions,
): AsyncGenerator<Uint8Array, void> {
  const stream = await mesh.openStream(peer, protocol, { deadlineMs: OPEN_DEADLINE_MS, signal });
  const onAbort = () => stream.abort(abortError(signal));
  signal.addEventListener('abort', onAbort);
  try {
    const tunnel = new Tunnel(stream);
    await tunnel.send(TAG.open, encode(request));
    const frames = tunnel.frames();
    const waiting = { deadlineMs: STALL_MS, clock, signal, what: 'the wait for more data' };
    for (;;) {
      const frame = (await withDeadline(() => frames.next(), waiting)).value;
      if (!frame) throw new SkeinError('stream-closed', 'the data broke off', { retryable: true });
      if (frame.tag === TAG.failed) throw decodeFailure(frame.payload);
      if (frame.tag === TAG.end) return;
      yield frame.payload;
    }
  } finally {
    signal.removeEventListener('abort', onAbort);
    stream.abort();
  }
}
