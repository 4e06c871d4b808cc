/** Reads a request's body whole, within a limit of size; the server's request timeout bounds its time. */

import { SkeinError } from '../../lib/errors.ts';
import { failure } from '../status.ts';
import type { HttpRequest } from '../types.ts';
import { bodyStreamOf, onBodyEnd } from './request.ts';

/** Largest body, as upstream's. */
const BODY_BYTES_MAX = 3 * 1024 * 1024;
const DISCARDED_BYTES_MAX = 64 * 1024 * 1024;

/** A body that is arriving or complete. */
export type Arrival = {
  readonly bytes: Promise<Buffer>;
  /** Stops reading: `bytes` rejects with `error`, unless it is complete. */
  refuse(error: Error): void;
};

const ARRIVAL = Symbol('the body that arrives');
type RequestWithBody = HttpRequest & { [ARRIVAL]?: Arrival };

/**
 * The body's bytes; repeated calls return the same ones. Rejects with ApiError 413 when too large,
 * SkeinError aborted when the client goes away.
 */
export function readBody(request: HttpRequest): Promise<Buffer> {
  return receiveBody(request).bytes;
}

/** The body, if reading has started. */
export function receivedBody(request: RequestWithBody): Promise<Buffer> | undefined {
  return request[ARRIVAL]?.bytes;
}

/** Starts to read a body, or continues. */
export function receiveBody(request: RequestWithBody): Arrival {
  request[ARRIVAL] ??= receive(request, BODY_BYTES_MAX);
  return request[ARRIVAL];
}

/**
 * Fails present and later reads of a body that is not complete. The request's own events do not
 * suffice: a later reader has missed them, and once the response is sent, Node emits none.
 */
export function abandonBody(request: RequestWithBody, error: Error): void {
  const arrival = receiveBody(request);
  // There may never be a reader.
  arrival.bytes.catch(() => undefined);
  arrival.refuse(error);
}

function receive(request: HttpRequest, bytesMax: number): Arrival {
  const { promise: bytes, resolve, reject } = Promise.withResolvers<Buffer>();
  const chunks: Buffer[] = [];
  let size = 0;
  let isSettled = false;
  const refuse = (error: Error) => {
    if (isSettled) return;
    isSettled = true;
    chunks.length = 0;
    discard(request);
    reject(error);
  };
  const declared = Number(request.headers['content-length'] ?? 0);
  if (declared > bytesMax) {
    refuse(tooLarge(bytesMax));
    return { bytes, refuse };
  }
  const body = bodyStreamOf(request);
  body.on('data', (chunk: Buffer) => {
    size += chunk.length;
    if (isSettled) return;
    if (size <= bytesMax) chunks.push(chunk);
    else refuse(tooLarge(bytesMax));
  });
  onBodyEnd(request, () => {
    isSettled = true;
    const [first] = chunks;
    resolve(first !== undefined && chunks.length === 1 ? first : Buffer.concat(chunks));
  });
  const gone = () => {
    if (isSettled || request.complete) return;
    reject(new SkeinError('aborted', 'the client went away before its body ended'));
  };
  body.on('error', gone);
  body.on('close', gone);
  return { bytes, refuse };
}

/**
 * Discards the rest of the body: a client whose connection is closed while it sends does not see
 * the error. Beyond a limit, the connection is closed all the same.
 */
function discard(request: HttpRequest): void {
  let left = DISCARDED_BYTES_MAX;
  const body = bodyStreamOf(request);
  body.on('data', (chunk: Buffer) => {
    left -= chunk.length;
    if (left < 0) body.destroy();
  });
}

function tooLarge(bytesMax: number) {
  return failure(413, 'RequestEntityTooLarge', `Request entity too large: limit is ${bytesMax}`);
}
