/**
 * HTTP/2 (RFC 9113) for clients that negotiate it, as all Go clients do. Each response uses Node's
 * compatibility class, which is used like that of HTTP/1.1; what it lacks is added here.
 */

import type { ServerResponse } from 'node:http';
import {
  Http2ServerResponse,
  performServerHandshake,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2';
import type { TLSSocket } from 'node:tls';
import { type Clock, systemClock, type Timer } from '../../lib/clock.ts';
import { withoutStack } from '../../lib/errors.ts';
import type { LogRefusal } from '../refusal-log.ts';
import type { HttpRequest } from '../types.ts';
import { HEAD_BYTES_MAX, HEADERS_MAX } from './head-limits.ts';
import { READER_PATIENCE_MS } from './paused-readers.ts';
import { Http2Request } from './request.ts';

export type Http2Options = {
  /** An idle connection is closed after this time. */
  readonly idleMs: number;
  readonly onRequest: (request: HttpRequest, response: ServerResponse) => void;
  readonly logRefusal: LogRefusal;
  /** Default: the machine's clock. */
  readonly clock?: Clock;
};

/** As in Go's server. A client that needs more opens another connection. */
const STREAMS_MAX = 250;
/**
 * A connection ends if its client cancels more requests than this in a second. Node's default of
 * 33 a second hits a controller that restarts its watches, or whose requests time out.
 */
const CANCELS_PER_SECOND_MAX = 1000;
/**
 * Node's HTTP/2 library has the two limits of headers built in, and counts bytes after compression.
 * It ends the connection, and reports all of these causes as the same error.
 */
const UNREADABLE = `an HTTP/2 client has sent a header of more than 64 KiB, headers of more than 144 KiB, or malformed frames, or has cancelled more than ${CANCELS_PER_SECOND_MAX} requests in a second; for a token of more than about 75 KiB use HTTP/1.1, which DISABLE_HTTP2=1 selects in kubectl`;
/**
 * Flow-control windows: bytes that a client may send of one body, and of all together, before they
 * are read.
 */
const STREAM_WINDOW_BYTES = 1024 * 1024;
const SESSION_WINDOW_BYTES = 8 * 1024 * 1024;
/**
 * In MB. Unsent data of slow clients is limited by its writers; beyond this, further requests are
 * refused.
 */
const SESSION_MEMORY_MAX = 256;
/**
 * Node counts what a reset stream left unsent against that limit for as long as the connection
 * lasts. At half of the limit, the client is told to use a new connection.
 */
const ABANDONED_BYTES_MAX = (SESSION_MEMORY_MAX * 1e6) / 2;
/**
 * Node refuses requests beyond the limits of streams and memory with ENHANCE_YOUR_CALM, and ends
 * the connection after more than this many refusals in a row. It counts a cancelled stream until it
 * has handled all frames that arrived with the cancellation. So a client within the limit can
 * have this many refused, if it replaces all of its streams at once.
 */
const REJECTED_STREAMS_MAX = STREAMS_MAX;
/** See `destroyStream`. */
const UNFINISHED = withoutStack(new Error('the stream has ended before its response was written'));

/** The connections of one server. */
export class Http2Connections {
  readonly #options: Http2Options;
  readonly #sessions = new Set<ServerHttp2Session>();

  constructor(options: Http2Options) {
    this.#options = options;
  }

  /** Serves a connection that negotiated HTTP/2. */
  serve(socket: TLSSocket): void {
    const { idleMs, onRequest, logRefusal, clock = systemClock } = this.#options;
    const session = performServerHandshake(socket, {
      maxSessionMemory: SESSION_MEMORY_MAX,
      maxSessionRejectedStreams: REJECTED_STREAMS_MAX,
      // `allowPauses` sends a ping at the end of a stream, and Node drops pings beyond this limit.
      maxOutstandingPings: STREAMS_MAX,
      streamResetBurst: CANCELS_PER_SECOND_MAX,
      streamResetRate: CANCELS_PER_SECOND_MAX,
      maxHeaderListPairs: HEADERS_MAX,
      settings: {
        maxConcurrentStreams: STREAMS_MAX,
        initialWindowSize: STREAM_WINDOW_BYTES,
        maxHeaderListSize: HEAD_BYTES_MAX,
      },
    });
    const { remoteAddress } = socket;
    const idleWatch = new IdleWatch({ session, socket, clock }, idleMs);
    let abandonedBytes = 0;
    function onStreamClose(this: ServerHttp2Stream): void {
      idleWatch.onStreamClose();
      if (this.aborted || this.rstCode) abandonedBytes += this.writableLength;
      if (abandonedBytes > ABANDONED_BYTES_MAX) session.close();
    }
    session.on('stream', (stream, headers, _flags, rawHeaders) => {
      idleWatch.onStream();
      // A stream emits each of these events once at most. Unlike `once`, `on` with a shared
      // function allocates nothing, and has no listener to remove.
      stream.on('close', onStreamClose);
      stream.on('aborted', destroyIfClosed);
      stream.on('end', destroyIfClosed);
      // The request's handler learns of an error from the response's 'close'.
      stream.on('error', ignore);
      stream.destroy = destroyStream;
      const request = new Http2Request(stream, socket, headers, rawHeaders);
      const response = new Http2ServerResponse(stream) as unknown as ServerResponse;
      (response as { req: HttpRequest }).req = request;
      // For HEAD, Node emits the response's 'close' only after `end`, even if the client has gone.
      if (request.method === 'HEAD') stream.once('close', () => response.end());
      if (headers.expect === '100-continue') response.writeContinue();
      onRequest(request, response);
    });
    session.once('connect', () => session.setLocalWindowSize(SESSION_WINDOW_BYTES));
    // A protocol error or broken connection only affects the client's own requests, and each of
    // them is notified.
    session.on('error', ({ code }: NodeJS.ErrnoException) => {
      if (code === 'ERR_HTTP2_ERROR') logRefusal({ problem: UNREADABLE }, remoteAddress);
      session.destroy();
    });
    this.#sessions.add(session);
    session.once('close', () => this.#sessions.delete(session));
  }

  /** Accepts no further requests; each connection closes after its last one. */
  close(): void {
    for (const session of this.#sessions) session.close();
  }
}

type IdleWatchComponents = {
  readonly session: ServerHttp2Session;
  readonly socket: TLSSocket;
  readonly clock: Clock;
};

/**
 * Closes a connection that has had no stream for `idleMs`. Node's own timeout of a session would
 * move its timer at every read and write, five times for each request.
 */
class IdleWatch {
  readonly #session: ServerHttp2Session;
  readonly #socket: TLSSocket;
  readonly #clock: Clock;
  readonly #idleMs: number;
  #streams = 0;
  #lastUsedMs: number;
  #timer: Timer;

  constructor({ session, socket, clock }: IdleWatchComponents, idleMs: number) {
    this.#session = session;
    this.#socket = socket;
    this.#clock = clock;
    this.#idleMs = idleMs;
    this.#lastUsedMs = clock.monotonicMs();
    this.#timer = clock.after(idleMs, this.#check);
    session.once('close', () => this.#timer.cancel());
  }

  onStream(): void {
    this.#streams++;
  }

  onStreamClose(): void {
    if (--this.#streams === 0) this.#lastUsedMs = this.#clock.monotonicMs();
  }

  readonly #check = (): void => {
    const unusedMs = this.#streams > 0 ? 0 : this.#clock.monotonicMs() - this.#lastUsedMs;
    if (unusedMs >= this.#idleMs) this.#close();
    else this.#timer = this.#clock.after(this.#idleMs - unusedMs, this.#check);
  };

  /**
   * Node closes a session only after its data has been sent and the client has closed, too. It can
   * miss that the client has reset the connection during a write, and would then wait forever.
   */
  #close(): void {
    this.#timer = this.#clock.after(READER_PATIENCE_MS, () => this.#socket.destroy());
    this.#session.close();
  }
}

/**
 * Node keeps a stream that closed without an error code until its writes have completed, and counts
 * it against `STREAMS_MAX`. They never do if the client reset the stream, or if the last of several
 * chunks is empty, as in an empty list in protobuf. The first case emits 'aborted' or 'end', and
 * the second 'end': once a stream has closed, Node reads an unread request to its end.
 */
function destroyIfClosed(this: ServerHttp2Stream): void {
  if (this.closed && !this.writableFinished) this.destroy();
}

/**
 * Gives a stream an error if it is destroyed before its response is written, for two reasons:
 * - Without an error, Node resets an open stream with NO_ERROR. Some clients then take the part of
 *   the body that they have received for the whole.
 * - If a request's body has been read, Node destroys the closed stream while the last write of the
 *   response is still pending. When that write completes, Node creates an error that nobody
 *   receives, unless the stream has an error already. Its stack trace would cost more than parsing
 *   a small body. A test in `http2-leaks.test.ts` fails if Node ceases to behave like this.
 */
function destroyStream(this: ServerHttp2Stream, error?: Error): ServerHttp2Stream {
  const isUnfinished = this.writableLength > 0 || !(this.closed || this.writableEnded);
  const { destroy }: ServerHttp2Stream = Object.getPrototypeOf(this);
  return destroy.call(this, error ?? (isUnfinished ? UNFINISHED : undefined));
}

function ignore(): void {}
