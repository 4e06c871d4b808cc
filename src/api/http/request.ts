/**
 * Requests of HTTP/2, and the body of a request of either version. Node's class for such requests
 * is not used: it pumps the body through a second stream, which it sets up and drains even for a
 * request without a body.
 */

import type { IncomingMessage } from 'node:http';
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import type { Readable, Writable } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import type { HttpRequest } from '../types.ts';

export class Http2Request implements HttpRequest {
  readonly stream: ServerHttp2Stream;
  readonly headers: IncomingHttpHeaders;
  readonly rawHeaders: string[];
  /** The connection itself: the client's identity is cached by it. */
  readonly socket: TLSSocket;
  readonly method: string | undefined;

  constructor(
    stream: ServerHttp2Stream,
    socket: TLSSocket,
    headers: IncomingHttpHeaders,
    rawHeaders: string[],
  ) {
    this.stream = stream;
    this.socket = socket;
    this.headers = headers;
    this.rawHeaders = rawHeaders;
    this.method = headers[':method'];
    // HTTP/2 expresses these two headers differently (RFC 9113, 8.2.2 and 8.3.1).
    headers.host ??= headers[':authority'];
    if (!stream.endAfterHeaders && headers['content-length'] === undefined) {
      headers['transfer-encoding'] = 'chunked';
    }
  }

  get url(): string | undefined {
    return this.headers[':path'];
  }

  set url(url: string | undefined) {
    this.headers[':path'] = url;
  }

  /**
   * True if the whole body has been read, and the client still waits for the response. The stream's
   * 'end' alone does not show that, because Node also ends a stream that the client has reset.
   */
  get complete(): boolean {
    return this.stream.readableEnded && !this.stream.closed;
  }

  pipe(destination: Writable): void {
    let isPiped = true;
    onBodyEnd(this, () => isPiped && destination.end());
    // What is read after an `unpipe` is missing from the destination.
    destination.once('unpipe', () => {
      isPiped = false;
    });
    if (!this.stream.readableEnded) this.stream.pipe(destination, { end: false });
  }
}

/**
 * The stream that emits the body's 'data'; destroying it ends the exchange. Use `onBodyEnd` in
 * place of its 'end'.
 */
export function bodyStreamOf(request: HttpRequest): Readable {
  return request instanceof Http2Request ? request.stream : (request as IncomingMessage);
}

/** True if the client has neither sent the end of the body nor reset its HTTP/2 stream. */
export function isStillSending(request: HttpRequest): boolean {
  if (!(request instanceof Http2Request)) return !request.complete;
  const { stream } = request;
  // These spare most requests the native call for `state`.
  if (stream.endAfterHeaders || stream.readableEnded || stream.closed) return false;
  return stream.state.remoteClose === 0;
}

/** Calls `listener` when the body has been read whole; never for a body that was cut off. */
export function onBodyEnd(request: HttpRequest, listener: () => void): void {
  if (!(request instanceof Http2Request)) bodyStreamOf(request).on('end', listener);
  // An HTTP/2 stream with an empty body may end before anybody reads it.
  else if (request.complete) listener();
  else request.stream.on('end', () => request.complete && listener());
}
