/** Sends responses: one header list per response, bodies as existing bytes. */

import type { ServerResponse } from 'node:http';
import { Http2ServerResponse } from 'node:http2';
import type { Writable } from 'node:stream';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { parseJson } from '../../lib/exact-json.ts';
import { encodeProtobuf } from '../protobuf/envelope.ts';
import type { StatusObject } from '../types.ts';
import { drained, isDestroyed } from './drain.ts';
import { observerOf } from './exchange.ts';
import { acceptsGzip, compress, GZIP_BYTES_MIN } from './gzip.ts';
import { PROTOBUF, prefersProtobuf, type Representation } from './negotiate.ts';
import { writeYamlInWorker } from './yaml-thread.ts';

/**
 * Maximum of Warning headers on one response, and of their length, so that headers stay within
 * clients' limits.
 */
const WARNINGS_MAX = 50;
const WARNING_CHARS_MAX = 1024;

/**
 * The most bytes that are written to a connection at once. TLS encrypts a write as a whole, into a
 * buffer that the connection keeps until it closes. So a body that is written at once would stay in
 * memory once for each client that has asked for it, even if all of them share the body itself.
 */
export const PIECE_BYTES = 64 * 1024;

const NO_CACHE = 'no-cache, private';

/** Headers of a compressed body. */
export const GZIP_HEADERS = ['Content-Encoding', 'gzip', 'Vary', 'Accept-Encoding'] as const;

const FLOW = Symbol('headers of flow control');
type ResponseWithFlow = ServerResponse & { [FLOW]?: readonly string[] };

/** Adds headers, as alternating names and values, to whatever response will be sent. */
export function markFlow(response: ResponseWithFlow, headers: readonly string[]): void {
  response[FLOW] = headers;
}

/** The headers added by `markFlow`. */
export function flowHeaders(response: ResponseWithFlow): readonly string[] {
  return response[FLOW] ?? [];
}

/** The headers of every response with a body, as alternating names and values. */
export function commonHeaders(response: ResponseWithFlow, contentType: string): string[] {
  return ['Content-Type', contentType, 'Cache-Control', NO_CACHE, ...flowHeaders(response)];
}

/**
 * Sends a complete body. `parts` are written in order without copying. Large bodies are compressed
 * first if the client accepts it: then the result is a promise.
 */
export function send(
  response: ServerResponse,
  code: number,
  contentType: string,
  parts: readonly Buffer[],
  warnings: readonly string[] = [],
): Promise<void> | undefined {
  const headers = commonHeaders(response, contentType);
  addWarnings(headers, warnings);
  observerOf(response)?.onBody(code, contentType, parts);
  const length = lengthOf(parts);
  if (length > GZIP_BYTES_MIN && acceptsGzip(response.req)) {
    return sendCompressed(response, code, headers, parts);
  }
  write(response, code, headers, parts);
  return undefined;
}

async function sendCompressed(
  response: ServerResponse,
  code: number,
  headers: string[],
  parts: readonly Buffer[],
): Promise<void> {
  const compressed = await compress(parts);
  if (compressed === undefined) return write(response, code, headers, parts);
  headers.push(...GZIP_HEADERS);
  write(response, code, headers, [compressed]);
}

function write(
  response: ServerResponse,
  code: number,
  headers: string[],
  parts: readonly Buffer[],
): void {
  if (response.headersSent || response.destroyed) return;
  const length = lengthOf(parts);
  headers.push('Content-Length', String(length));
  writeHead(response, code, headers);
  if (length > PIECE_BYTES) {
    writePieces(response, piecesOf(parts), systemClock);
    return;
  }
  const [only] = parts;
  if (parts.length === 1) {
    response.end(only);
    return;
  }
  response.cork();
  for (const part of parts) response.write(part);
  response.end();
}

/**
 * Writes the pieces as fast as the client reads them, and ends the response. A client that stops
 * reading is disconnected, because its body would otherwise stay in memory and in the list budget.
 */
export function writePieces(response: Writable, pieces: Iterator<Buffer>, clock: Clock): void {
  if (isDestroyed(response)) return;
  response.cork();
  for (let next = pieces.next(); !next.done; next = pieces.next()) {
    if (response.write(next.value)) continue;
    drained(response, clock).then(
      () => writePieces(response, pieces, clock),
      () => response.destroy(),
    );
    response.uncork();
    return;
  }
  response.end();
}

function* piecesOf(parts: readonly Buffer[]): Generator<Buffer> {
  for (const part of parts) {
    for (let at = 0; at < part.length; at += PIECE_BYTES) yield part.subarray(at, at + PIECE_BYTES);
  }
}

/**
 * Sends the response head, directly on the HTTP/2 stream where possible. Node's compatibility class
 * for HTTP/2 always waits for trailers, which costs each response another frame and another turn of
 * the event loop. The class is needed only to merge headers that were set earlier.
 */
function writeHead(
  response: ServerResponse | Http2ServerResponse,
  code: number,
  headers: string[],
): void {
  if (!(response instanceof Http2ServerResponse) || response.getHeaderNames().length > 0) {
    (response as ServerResponse).writeHead(code, headers);
    return;
  }
  const { stream } = response;
  if (stream.destroyed || stream.closed) return;
  response.statusCode = code;
  stream.respond([':status', String(code), ...headers]);
}

/**
 * Sends JSON bytes in the requested format: unchanged or converted. Values without a protobuf
 * message stay JSON.
 */
export function sendFormatted(
  response: ServerResponse,
  code: number,
  representation: Pick<Representation, 'format'>,
  parts: readonly Buffer[],
  warnings: readonly string[] = [],
): Promise<void> | undefined {
  if (representation.format === 'json') {
    return send(response, code, 'application/json', parts, warnings);
  }
  const json = Buffer.concat(parts).toString();
  if (representation.format === 'protobuf') {
    const encoded = encodeProtobuf(parseJson(json));
    if (encoded === undefined) return send(response, code, 'application/json', parts, warnings);
    return send(response, code, PROTOBUF, [encoded], warnings);
  }
  const sendYaml = (text: string) =>
    send(response, code, 'application/yaml', [Buffer.from(text)], warnings);
  const text = writeYamlInWorker(json);
  return typeof text === 'string' ? sendYaml(text) : text.then(sendYaml);
}

/** Sends a value as JSON. */
export function sendValue(response: ServerResponse, code: number, value: unknown): void {
  send(response, code, 'application/json', [Buffer.from(`${JSON.stringify(value)}\n`)]);
}

/** Sends plain text. */
export function sendText(response: ServerResponse, code: number, text: string): void {
  send(response, code, 'text/plain; charset=utf-8', [Buffer.from(text)]);
}

/** Sends a failure Status, with Retry-After if it has one. */
export function sendStatus(
  response: ResponseWithFlow,
  status: StatusObject,
  warnings: readonly string[] = [],
): void {
  if (response.headersSent || response.destroyed) {
    // The response has started: closing the connection is the only way to mark the body as
    // incomplete.
    response.destroy();
    return;
  }
  const { code } = status;
  const seconds = status.details?.retryAfterSeconds;
  if (seconds !== undefined) response.setHeader('Retry-After', String(seconds));
  const encoded = prefersProtobuf(response.req?.headers.accept)
    ? encodeProtobuf(status)
    : undefined;
  const body = encoded ?? Buffer.from(`${JSON.stringify(status)}\n`);
  const contentType = encoded === undefined ? 'application/json' : PROTOBUF;
  observerOf(response)?.onBody(code, contentType, [body]);
  const common = commonHeaders(response, contentType);
  for (let index = 1; index < common.length; index += 2) {
    response.setHeader(common[index - 1] ?? '', common[index] ?? '');
  }
  response.setHeader('Content-Length', body.length);
  const headers: string[] = [];
  addWarnings(headers, warnings);
  for (let index = 1; index < headers.length; index += 2) {
    response.appendHeader('Warning', headers[index] ?? '');
  }
  response.statusCode = code;
  response.end(body);
}

function lengthOf(parts: readonly Buffer[]): number {
  let length = 0;
  for (const part of parts) length += part.length;
  return length;
}

/** Appends a `Warning` header per distinct text. */
export function addWarnings(headers: string[], warnings: readonly string[]): void {
  if (warnings.length === 0) return;
  for (const value of warningValues(warnings)) headers.push('Warning', value);
}

/** `299 - "<text>"` for each distinct text. */
export function warningValues(warnings: readonly string[]): string[] {
  return [...new Set(warnings)].slice(0, WARNINGS_MAX).map((text) => `299 - "${quotable(text)}"`);
}

/** Escapes a header value: no control characters; quotes and backslashes escaped. */
function quotable(text: string): string {
  const line = text
    .slice(0, WARNING_CHARS_MAX)
    // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what must not reach a header
    .replace(/[\u0000-\u001f\u007f]+/g, ' ')
    .replace(/[\\"]/g, '\\$&');
  return Buffer.from(line, 'utf8').toString('latin1');
}
