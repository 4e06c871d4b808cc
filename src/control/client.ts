/**
 * Client of this machine's Skein process over its control socket: a Unix socket in the data
 * directory that only root can open. It works without certificates and without a quorum.
 */

import { existsSync } from 'node:fs';
import type { IncomingMessage, RequestOptions } from 'node:http';
import { dirname } from 'node:path';
import { ERROR_CODES, type ErrorCode, SkeinError } from '../lib/errors.ts';
import { http } from '../lib/node-http.ts';

/** Default data directory of a node. */
export const DEFAULT_DATA_DIR = '/var/lib/skein';

/**
 * Limits how much of an error response is read, because root also reads streams from a witness,
 * which it does not trust.
 */
const REFUSAL_BYTES_MAX = 64 * 1024;
const DEADLINE_MS = 10_000;

export const controlSocketPath = (dataDir: string): string => `${dataDir}/skein.sock`;

export type ControlRequest = {
  readonly method: 'GET' | 'POST' | 'DELETE';
  readonly path: string;
  readonly body?: object;
  /** Default 10 s. */
  readonly deadlineMs?: number;
  /** Ends the request before its deadline. */
  readonly signal?: AbortSignal | undefined;
};

/**
 * Sends one request and resolves with the decoded JSON response. Rejects with peer-unreachable when
 * no Skein process listens, deadline-exceeded when it does not respond, and with the process's own
 * error when it refuses.
 */
export async function callControl<T>(socketPath: string, options: ControlRequest): Promise<T> {
  const { method, path, body, deadlineMs = DEADLINE_MS } = options;
  const timeout = AbortSignal.timeout(deadlineMs);
  const signal = options.signal ? AbortSignal.any([timeout, options.signal]) : timeout;
  const text = body === undefined ? undefined : JSON.stringify(body);
  // Set the length explicitly, because Node.js adds no Content-Length to a DELETE.
  const length = Buffer.byteLength(text ?? '');
  const headers = { 'content-type': 'application/json', 'content-length': length };
  const answer = await exchange({ socketPath, method, path, headers, signal }, text).catch(
    (cause: unknown) => {
      throw timeout.aborted ? late(deadlineMs, cause) : unanswered(socketPath, cause);
    },
  );
  return decode(answer);
}

/** As `callControl`, for a GET of the process that has the data directory. */
export function readControl<T>(
  dataDir: string,
  path: string,
  deadlineMs = DEADLINE_MS,
): Promise<T> {
  return callControl(controlSocketPath(dataDir), { method: 'GET', path, deadlineMs });
}

/** Rebuilds the process's error. */
function refusal(text: string): SkeinError {
  const { message, code } = (parse(text) ?? {}) as { message?: unknown; code?: unknown };
  if (typeof message !== 'string') {
    return new SkeinError('remote-failed', `unexpected answer: ${text.slice(0, 200)}`);
  }
  return new SkeinError(isErrorCode(code) ? code : 'remote-failed', message);
}

/**
 * Sends one request whose response is a stream of bytes. The stream ends with the response,
 * complete or not: the reader must check. Rejects like callControl; `deadlineMs` applies to the
 * start of the response, `signal` to all of it.
 */
export async function streamControl(
  socketPath: string,
  options: ControlRequest,
): Promise<AsyncIterable<Buffer>> {
  const { method, path, body, deadlineMs = DEADLINE_MS, signal } = options;
  const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
  const headers = { 'content-type': 'application/json' };
  const call = http.request({ socketPath, method, path, headers, signal }, resolve);
  const timer = setTimeout(() => call.destroy(late(deadlineMs, undefined)), deadlineMs);
  call.on('error', (cause) =>
    reject(cause instanceof SkeinError ? cause : unanswered(socketPath, cause)),
  );
  call.end(JSON.stringify(body ?? {}));
  const response = await promise.finally(() => clearTimeout(timer));
  if (response.statusCode === 200) return response;
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > REFUSAL_BYTES_MAX) break;
  }
  throw refusal(Buffer.concat(chunks).toString('utf8'));
}

/**
 * Sends bytes of any length as the body of a request, and resolves with the decoded JSON response.
 * Rejects like callControl, and with an error of `source`. There is no deadline, as the duration of
 * the upload is unknown.
 */
export async function uploadControl<T>(
  socketPath: string,
  path: string,
  source: NodeJS.ReadableStream,
): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
  const call = http.request({ socketPath, method: 'POST', path }, resolve);
  source.once('error', (error) => {
    reject(error);
    call.destroy();
  });
  call.on('error', (cause) => reject(unanswered(socketPath, cause)));
  source.pipe(call);
  return decode(await readAnswer(await promise));
}

type Answer = { readonly status: number; readonly text: string };

function exchange(options: RequestOptions, body: string | undefined): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const call = http.request(options, (response) => readAnswer(response).then(resolve, reject));
    call.on('error', reject);
    call.end(body);
  });
}

async function readAnswer(response: IncomingMessage): Promise<Answer> {
  const text = Buffer.concat(await response.toArray()).toString('utf8');
  return { status: response.statusCode ?? 500, text };
}

function decode<T>({ status, text }: Answer): T {
  const value = parse(text);
  if (status < 300 && value !== undefined) return value as T;
  throw refusal(text);
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch {
    return undefined;
  }
}

const isErrorCode = (code: unknown): code is ErrorCode =>
  typeof code === 'string' && Object.hasOwn(ERROR_CODES, code);

function late(deadlineMs: number, cause: unknown): SkeinError {
  const text = `the Skein process of this machine did not answer within ${deadlineMs / 1000} s`;
  return new SkeinError('deadline-exceeded', text, { cause, retryable: true });
}

function unanswered(socketPath: string, cause: unknown): SkeinError {
  const denied = ['EACCES', 'EPERM'].includes((cause as NodeJS.ErrnoException).code ?? '');
  const remedy = denied
    ? 'permission is denied; run this command as root'
    : 'is "skein up" running on this machine, and is --data-dir the same?';
  // A witness keeps its data in `<data-dir>-witness`. On such a machine do not suggest `skein up`,
  // which would create a cluster there.
  const dataDir = dirname(socketPath);
  const isWitness = !existsSync(dataDir) && existsSync(`${dataDir}-witness`);
  const advice = isWitness ? 'this is a witness, not a node; see: skein witness list' : remedy;
  return new SkeinError(
    'peer-unreachable',
    `no Skein process answers at ${socketPath}: ${advice}`,
    { cause, retryable: true },
  );
}
