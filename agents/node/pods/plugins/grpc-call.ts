/**
 * One gRPC call on an HTTP/2 session: the messages in both directions, and the status
 * ("gRPC over HTTP2" in gRPC's documents). Messages are bytes here, and never compressed.
 */

import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  constants,
  type IncomingHttpHeaders,
} from 'node:http2';
import { messageOf } from '../../../../src/lib/errors.ts';
import { Code, decodeStatusMessage, GrpcError } from './grpc-error.ts';

export type CallOptions = {
  /** Fails the call with Canceled. */
  readonly signal?: AbortSignal;
  /** Fails the call with DeadlineExceeded, and is sent to the server. Default: no limit. */
  readonly timeoutMs?: number;
  /** Metadata of the request. Default none. */
  readonly headers?: Readonly<Record<string, string>>;
};

export type CallRequest = CallOptions & {
  /** `/package.Service/Method` */
  readonly path: string;
  /** A larger message of the server fails the call with ResourceExhausted. */
  readonly messageBytesMax: number;
};

/** Each message follows a byte that tells whether it is compressed, and four of its length. */
const PREFIX_BYTES = 5;
/** `grpc-timeout` has at most eight digits. */
const TIMEOUT_VALUE_MAX = 99_999_999;
const CODE_OF_HTTP_STATUS: Readonly<Record<string, Code>> = {
  400: Code.Internal,
  401: Code.Unauthenticated,
  403: Code.PermissionDenied,
  404: Code.Unimplemented,
  429: Code.Unavailable,
  502: Code.Unavailable,
  503: Code.Unavailable,
  504: Code.Unavailable,
};
const CODE_OF_SYSTEM_ERROR: Readonly<Record<string, Code>> = {
  ECONNREFUSED: Code.Unavailable,
  ECONNRESET: Code.Aborted,
};

/** The server is held back while a message waits to be taken. */
export class GrpcCall {
  readonly #stream: ClientHttp2Stream;
  readonly #request: CallRequest;
  readonly #deadline: NodeJS.Timeout | undefined;
  readonly #messages: Buffer[] = [];
  /** Received bytes that do not yet make a message, and the number that it takes to read on. */
  #partial: Buffer[] = [];
  #partialBytes = 0;
  #neededBytes = PREFIX_BYTES;
  /** The header or trailer that has `grpc-status`. */
  #status: IncomingHttpHeaders | undefined;
  #outcome: GrpcError | 'ok' | undefined;
  #wake: (() => void) | undefined;
  #wakeSender: (() => void) | undefined;

  /** `onClose` is called when the call no longer uses the session. */
  constructor(session: ClientHttp2Session, request: CallRequest, onClose: () => void) {
    const { signal, timeoutMs } = request;
    this.#request = request;
    const stream = session.request(headersOf(request));
    this.#stream = stream;
    stream.on('response', (headers) => this.#onResponse(headers));
    stream.on('trailers', (trailers) => {
      this.#status = trailers;
    });
    stream.on('data', (chunk: Buffer) => this.#onData(chunk));
    stream.on('error', (error) => this.#end(this.#sentOutcome() ?? transportError(error)));
    // The server may end a call whose requests are still being sent.
    stream.on('end', () => {
      const outcome = this.#sentOutcome();
      if (outcome !== undefined) this.#end(outcome);
    });
    stream.on('close', () => {
      const lost = 'the connection was closed before the status of the call';
      this.#end(this.#sentOutcome() ?? new GrpcError(Code.Canceled, lost));
      onClose();
    });
    if (timeoutMs !== undefined) this.#deadline = setTimeout(this.#onDeadline, timeoutMs);
    if (signal?.aborted) this.#onAbort();
    else signal?.addEventListener('abort', this.#onAbort);
  }

  /** Resolves when the server can take another message: with false if the call is over. */
  async send(message: Uint8Array): Promise<boolean> {
    if (!this.#stream.writable) return false;
    await new Promise<void>((resolve) => {
      this.#wakeSender = resolve;
      this.#stream.write(framed(message), () => resolve());
    });
    return this.#outcome === undefined;
  }

  /** Tells the server that no message follows, after `last` if that is given. */
  endRequests(last?: Uint8Array): void {
    if (this.#stream.writable) this.#stream.end(last && framed(last));
  }

  /** Resolves with the next message, or with undefined after the last. Rejects with a GrpcError. */
  async next(): Promise<Buffer | undefined> {
    while (this.#messages.length === 0 && this.#outcome === undefined) {
      this.#stream.resume();
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    if (this.#messages.length === 0 && this.#outcome instanceof GrpcError) throw this.#outcome;
    return this.#messages.shift();
  }

  /** Ends the call, unless it is over. */
  cancel(cause: unknown = 'the call was ended'): void {
    if (this.#outcome !== undefined) return;
    this.#messages.length = 0;
    this.#end(new GrpcError(Code.Canceled, messageOf(cause), { cause }));
  }

  readonly #onDeadline = (): void => {
    this.#end(new GrpcError(Code.DeadlineExceeded, 'the operation timed out'));
  };

  readonly #onAbort = (): void => this.cancel(this.#request.signal?.reason);

  #onResponse(headers: IncomingHttpHeaders): void {
    const status = String(headers[':status']);
    // A response without messages may have its status in the header.
    if (headers['grpc-status'] !== undefined) this.#status = headers;
    else if (status !== '200') {
      this.#end(new GrpcError(CODE_OF_HTTP_STATUS[status] ?? Code.Unknown, `HTTP ${status}`));
    } else if (!headers['content-type']?.startsWith('application/grpc')) {
      this.#end(new GrpcError(Code.Unknown, `unsupported content type ${headers['content-type']}`));
    }
  }

  #onData(chunk: Buffer): void {
    if (this.#outcome !== undefined) return;
    this.#partial.push(chunk);
    this.#partialBytes += chunk.length;
    if (this.#partialBytes < this.#neededBytes) return;
    let rest = this.#partial.length === 1 ? chunk : Buffer.concat(this.#partial);
    while (rest.length >= this.#neededBytes) {
      const refusal = refusalOf(rest, this.#request.messageBytesMax);
      if (refusal) return void this.#end(refusal);
      this.#neededBytes = PREFIX_BYTES + rest.readUInt32BE(1);
      if (rest.length < this.#neededBytes) break;
      this.#messages.push(rest.subarray(PREFIX_BYTES, this.#neededBytes));
      rest = rest.subarray(this.#neededBytes);
      this.#neededBytes = PREFIX_BYTES;
    }
    this.#partial = rest.length === 0 ? [] : [rest];
    this.#partialBytes = rest.length;
    if (this.#messages.length === 0) return;
    this.#stream.pause();
    this.#wake?.();
  }

  /** The outcome according to the server, or undefined if the server has not said. */
  #sentOutcome(): GrpcError | 'ok' | undefined {
    if (this.#status === undefined || this.#outcome !== undefined) return this.#outcome;
    const { 'grpc-status': status, 'grpc-message': message = '' } = this.#status;
    if (status === '0') {
      const isWhole = this.#partialBytes === 0 && this.#stream.readableLength === 0;
      return isWhole ? 'ok' : new GrpcError(Code.Internal, 'protocol error: incomplete message');
    }
    const code = Object.values(Code).find((known) => String(known) === status);
    if (code === undefined) return new GrpcError(Code.Internal, `invalid grpc-status: ${status}`);
    return new GrpcError(code, decodeStatusMessage(String(message)), { isFromServer: true });
  }

  #end(outcome: GrpcError | 'ok'): void {
    if (this.#outcome !== undefined) return;
    this.#outcome = outcome;
    clearTimeout(this.#deadline);
    this.#request.signal?.removeEventListener('abort', this.#onAbort);
    this.#stream.close(constants.NGHTTP2_CANCEL);
    // A paused stream would never report that it is closed.
    this.#stream.resume();
    this.#wake?.();
    this.#wakeSender?.();
  }
}

/** The error for a failure of the socket or of HTTP/2. */
export function transportError(error: unknown): GrpcError {
  // A stream that waited for its connection has the socket's error as the cause of its own.
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
  const code = CODE_OF_SYSTEM_ERROR[(cause as NodeJS.ErrnoException).code ?? ''] ?? Code.Internal;
  return new GrpcError(code, messageOf(cause), { cause });
}

function framed(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(PREFIX_BYTES);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

function headersOf({ path, headers, timeoutMs }: CallRequest): Record<string, string> {
  return {
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc+proto',
    te: 'trailers',
    ...(timeoutMs !== undefined && { 'grpc-timeout': timeoutHeader(timeoutMs) }),
    ...headers,
  };
}

function timeoutHeader(ms: number): string {
  return ms <= TIMEOUT_VALUE_MAX ? `${Math.ceil(ms)}m` : `${Math.ceil(ms / 1000)}S`;
}

/** The reason not to read the message that `prefix` announces, if there is one. */
function refusalOf(prefix: Buffer, bytesMax: number): GrpcError | undefined {
  if (prefix[0] !== 0) return new GrpcError(Code.Internal, 'protocol error: compressed message');
  const bytes = prefix.readUInt32BE(1);
  if (bytes <= bytesMax) return undefined;
  const message = `message size ${bytes} is larger than the limit of ${bytesMax}`;
  return new GrpcError(Code.ResourceExhausted, message);
}
