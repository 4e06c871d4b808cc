/** Transfers image blobs and packages between nodes, and to sites: one stream per transfer, with backpressure. */

import { promisify } from 'node:util';
import { zstdCompress, zstdDecompress } from 'node:zlib';
import type { BlobRequest, BlobSource, OpenBlob } from '../contracts/blobs.ts';
import type { Channels, MeshStream } from '../contracts/channels.ts';
import { abortError, withDeadline } from '../lib/async.ts';
import type { Clock } from '../lib/clock.ts';
import { decode, encode } from '../lib/codec.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { decodeFailure, encodeFailure } from './container-wire.ts';
import { type TaggedFrame, Tunnel } from './tunnel.ts';
import type { Mesh, PeerId } from './types.ts';

/**
 * Image blobs have one protocol for each role of the reader. For upgrade packages, replicas and
 * workers share one protocol, and witnesses have their own.
 */
const PROTOCOLS = {
  replica: '/skein/blobs/1',
  worker: '/skein/worker/blobs/1',
  packages: '/skein/worker/packages/1',
  witnessPackages: '/skein/witness/packages/1',
  site: '/skein/fleet/blobs/1',
} as const;

/** Tag: the first byte of a frame. */
const TAG = {
  /** Reader, first frame: a BlobRequest. */
  open: 0,
  /** Server: the blob is still being prepared. */
  wait: 1,
  /** Server: the size of the blob; its bytes follow. */
  opened: 2,
  data: 3,
  /** Server: an error, which ends the transfer. */
  failed: 4,
  /**
   * Like `data`, but compressed with zstd. Each frame is compressed by itself, so offsets still
   * refer to the uncompressed blob.
   */
  compressed: 5,
} as const;

const OPEN_DEADLINE_MS = 10_000;
/** Interval of `wait` frames while a blob is being prepared. */
const WAIT_MS = 5_000;
/** Longest time without progress, on either side. */
const STALL_MS = 30_000;
/**
 * Replaces STALL_MS for transfers to a site. A frame of 256 KiB takes about this long at 12 kbit/s.
 */
const SITE_STALL_MS = 180_000;
const DECOMPRESSED_BYTES_MAX = 4 * 1024 * 1024;

const isToSite = ({ protocol }: MeshStream): boolean => protocol === PROTOCOLS.site;
const stallMsOf = (stream: MeshStream): number => (isToSite(stream) ? SITE_STALL_MS : STALL_MS);

/** Lets members read blobs from `source`. Call once per mesh. */
export function serveBlobs(mesh: Mesh, source: BlobSource, clock: Clock): void {
  mesh.handle(PROTOCOLS.replica, (stream) => serve(stream, source, clock));
}

/**
 * Lets each worker read blobs from the source that `sourceFor` returns for it. Call once per mesh.
 */
export function serveWorkerBlobs(
  mesh: Mesh,
  sourceFor: (worker: PeerId) => BlobSource,
  clock: Clock,
): void {
  mesh.handle(PROTOCOLS.worker, (stream) => serve(stream, sourceFor(stream.peer), clock));
}

/** Lets every node and witness read the packages of upgrades from `source`. Call once per mesh. */
export function servePackages(mesh: Mesh, source: BlobSource, clock: Clock): void {
  for (const protocol of [PROTOCOLS.packages, PROTOCOLS.witnessPackages])
    mesh.handle(protocol, (stream) => serve(stream, source, clock));
}

/**
 * Lets each site of a hub read blobs from the source that `sourceFor` returns for it. The data is
 * sent compressed.
 */
export function serveSiteBlobs(
  channels: Channels,
  sourceFor: (site: string) => BlobSource,
  clock: Clock,
): void {
  channels.handle(PROTOCOLS.site, (stream) => serve(stream, sourceFor(stream.peer), clock));
}

async function serve(stream: MeshStream, source: BlobSource, clock: Clock): Promise<void> {
  const tunnel = new Tunnel(stream);
  const send = (tag: number, payload?: Uint8Array): Promise<void> =>
    withDeadline(() => tunnel.send(tag, payload), {
      deadlineMs: stallMsOf(stream),
      clock,
      what: 'sending a part of a blob',
    });
  // Aborted before the stream is closed. Closing can wait for a slow reader, and the transfer must
  // not keep its slot at the source during that wait.
  const served = new AbortController();
  try {
    const frames = tunnel.frames();
    const first = await next(tunnel, frames, clock);
    if (first?.tag !== TAG.open) throw new SkeinError('data-damaged', 'no blob was asked for');
    const request = requestOf(first.payload);
    // Keep reading, although the reader sends nothing more: otherwise its abort goes unnoticed.
    void frames.next().catch(() => {});
    const { sizeBytes, chunks } = await whileWaiting(
      () => source.open(request, AbortSignal.any([stream.closed, served.signal])),
      () => void send(TAG.wait).catch(() => {}),
      clock,
    );
    await send(TAG.opened, encode({ sizeBytes }));
    for await (const chunk of chunks) {
      if (isToSite(stream)) await send(TAG.compressed, await promisify(zstdCompress)(chunk));
      else await send(TAG.data, chunk);
    }
    served.abort();
    await stream.closeWrite();
  } catch (error) {
    served.abort();
    const known = error instanceof SkeinError;
    const reported = known ? error : new SkeinError('runtime-failed', messageOf(error));
    await send(TAG.failed, encodeFailure(reported)).catch(() => {});
    await stream.closeWrite().catch(() => stream.abort(reported));
  }
}

/** Calls `tell` every WAIT_MS until `work` is done. */
async function whileWaiting<T>(work: () => Promise<T>, tell: () => void, clock: Clock): Promise<T> {
  const again = () => {
    tell();
    timer = clock.after(WAIT_MS, again);
  };
  let timer = clock.after(WAIT_MS, again);
  try {
    return await work();
  } finally {
    timer.cancel();
  }
}

/** Decodes a request. Throws data-damaged if it is malformed: the nodes' versions differ. */
function requestOf(payload: Uint8Array): BlobRequest {
  const { image, digest, offset } = (decode(payload) ?? {}) as Record<string, unknown>;
  const isOffset = Number.isSafeInteger(offset) && Number(offset) >= 0;
  if (typeof image === 'string' && typeof digest === 'string' && isOffset) {
    return { image, digest, offset: Number(offset) };
  }
  throw new SkeinError('data-damaged', 'a blob was asked for in an unknown form');
}

/**
 * Returns the BlobSource of `peer`. Its calls reject with the other side's error, peer-unreachable
 * or stream-closed.
 */
export function remoteBlobs(
  mesh: Pick<Channels, 'openStream'>,
  peer: string,
  clock: Clock,
  protocol: keyof typeof PROTOCOLS = 'replica',
): BlobSource {
  return {
    async open(request, signal) {
      const deadline = { deadlineMs: OPEN_DEADLINE_MS, signal };
      const stream = await mesh.openStream(peer, PROTOCOLS[protocol], deadline);
      const onAbort = () => stream.abort(abortError(signal));
      signal.addEventListener('abort', onAbort, { once: true });
      stream.closed.addEventListener('abort', () => signal.removeEventListener('abort', onAbort));
      try {
        if (signal.aborted) throw abortError(signal);
        return await opened(new Tunnel(stream), request, clock);
      } catch (error) {
        stream.abort(error instanceof Error ? error : undefined);
        throw signal.aborted ? abortError(signal) : error;
      }
    },
  };
}

async function opened(tunnel: Tunnel, request: BlobRequest, clock: Clock): Promise<OpenBlob> {
  await tunnel.send(TAG.open, encode(request));
  const frames = tunnel.frames();
  for (;;) {
    const frame = await next(tunnel, frames, clock);
    if (frame?.tag === TAG.wait) continue;
    if (frame?.tag === TAG.failed) throw decodeFailure(frame.payload);
    if (frame?.tag !== TAG.opened) throw closed();
    const { sizeBytes } = decode(frame.payload) as { sizeBytes: number };
    const left = sizeBytes - request.offset;
    return { sizeBytes, chunks: bytes(tunnel, frames, { left, clock }) };
  }
}

/** Yields the blob's chunks. Throws unless exactly `expected.left` bytes arrive. */
async function* bytes(
  tunnel: Tunnel,
  frames: AsyncGenerator<TaggedFrame, void>,
  expected: { left: number; readonly clock: Clock },
): AsyncGenerator<Uint8Array, void> {
  let isWhole = false;
  try {
    for (;;) {
      const frame = await next(tunnel, frames, expected.clock);
      if (frame === undefined) break;
      if (frame.tag === TAG.failed) throw decodeFailure(frame.payload);
      const chunk = await chunkOf(frame);
      expected.left -= chunk.byteLength;
      if (expected.left < 0) break;
      yield chunk;
    }
    if (expected.left !== 0) throw closed();
    isWhole = true;
    await tunnel.stream.closeWrite();
  } finally {
    if (!isWhole) tunnel.stream.abort();
  }
}

async function chunkOf({ tag, payload }: TaggedFrame): Promise<Uint8Array> {
  if (tag !== TAG.compressed) return payload;
  return promisify(zstdDecompress)(payload, { maxOutputLength: DECOMPRESSED_BYTES_MAX });
}

async function next(
  { stream }: Tunnel,
  frames: AsyncGenerator<TaggedFrame, void>,
  clock: Clock,
): Promise<TaggedFrame | undefined> {
  const options = { deadlineMs: stallMsOf(stream), clock, what: 'the next part of a blob' };
  return (await withDeadline(() => frames.next(), options)).value ?? undefined;
}

function closed(): SkeinError {
  return new SkeinError('stream-closed', 'the blob broke off', { retryable: true });
}
