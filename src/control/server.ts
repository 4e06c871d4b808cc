/**
 * The control socket: a small JSON API on a Unix socket in the data directory, for the `skein`
 * command on the same machine. Any process that can open the socket (root) may use it; it needs
 * neither certificates nor a quorum.
 */

import { chmod, rm } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { pipeline } from 'node:stream/promises';
import { checkOnlyWhileConnected } from '../lib/connection-checks.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { isRecord } from '../lib/is-record.ts';
import type { Logger } from '../lib/logger.ts';
import { http } from '../lib/node-http.ts';

/** A response of bytes instead of JSON. */
export class ControlStream {
  readonly chunks: AsyncIterable<Uint8Array>;
  /** Called once when the response has ended, for any reason. */
  readonly end: () => void;

  constructor(chunks: AsyncIterable<Uint8Array>, end: () => void = () => {}) {
    this.chunks = chunks;
    this.end = end;
  }
}

/** A handler for a body of bytes of any length instead of JSON. */
export class ControlUpload {
  readonly take: (body: AsyncIterable<Uint8Array>) => Promise<object>;

  constructor(take: (body: AsyncIterable<Uint8Array>) => Promise<object>) {
    this.take = take;
  }
}

export type ControlHandler = (
  body: Readonly<Record<string, unknown>>,
  /** The decoded path. */
  path: string,
) => Promise<object> | object;

/**
 * Handlers by `METHOD /path`; a path ending in `/` matches everything one level below it, and the key
 * `*` every other request, without its body.
 */
export type ControlRoutes = Readonly<Record<string, ControlHandler | ControlUpload>>;

export interface ControlServer {
  close(): Promise<void>;
}

const BODY_BYTES_MAX = 64 * 1024;
/** Longest time without progress of a stream's reader. */
const STREAM_IDLE_MS = 60_000;
/** The longest path of a Unix socket. The kernel's 108 bytes also hold the terminating zero. */
const SOCKET_PATH_BYTES_MAX = 107;
const SOCKET_MODE = 0o600;

/**
 * Listens on a path, replacing the socket of a dead process, or on a socket that systemd has passed.
 * Rejects with config-invalid when the path is too long.
 */
export async function serveControl(
  socket: string | { readonly fd: number },
  routes: ControlRoutes,
  log: Logger,
): Promise<ControlServer> {
  if (typeof socket === 'string') {
    checkSocketPath(socket);
    await rm(socket, { force: true });
  }
  const server = http.createServer((request, response) => {
    answer(request, routes).then(
      (value) => {
        if (value instanceof ControlStream) return stream(response, value, log);
        return send(response, 200, value);
      },
      (error: unknown) => {
        const known = error instanceof SkeinError;
        if (!known) log.error({ error, url: request.url }, 'a control request failed');
        const code = known ? error.code : undefined;
        send(response, known ? 400 : 500, { message: messageOf(error), code });
      },
    );
  });
  checkOnlyWhileConnected(server);
  // A large body may take any time.
  server.requestTimeout = 0;
  // Prevents other users from connecting between bind and chmod.
  const before = process.umask(0o777 & ~SOCKET_MODE);
  try {
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen(socket, resolve);
    });
  } finally {
    process.umask(before);
  }
  if (typeof socket === 'string') await chmod(socket, SOCKET_MODE);
  return {
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

/** Throws config-invalid for a path that is too long for a Unix socket. */
export function checkSocketPath(socketPath: string): void {
  const bytes = Buffer.byteLength(socketPath);
  if (bytes <= SOCKET_PATH_BYTES_MAX) return;
  throw new SkeinError(
    'config-invalid',
    `--data-dir: the control socket ${socketPath} would have a path of ${bytes} bytes, and ${SOCKET_PATH_BYTES_MAX} are possible; choose a shorter directory`,
  );
}

/** Looks a request up in a table with the keys of `ControlRoutes`, except for `*`. */
export function findRoute<T>(
  table: Readonly<Record<string, T>>,
  method: string | undefined,
  path: string,
): T | undefined {
  return (
    table[`${method} ${path}`] ?? table[`${method} ${path.slice(0, path.lastIndexOf('/') + 1)}`]
  );
}

async function answer(request: IncomingMessage, routes: ControlRoutes): Promise<object> {
  const path = (request.url ?? '/').split('?')[0] ?? '/';
  const named = findRoute(routes, request.method, path);
  const handler = named ?? routes['*'];
  if (!handler)
    throw new SkeinError('config-invalid', `no such request: ${request.method} ${path}`);
  if (handler instanceof ControlUpload) return upload(request, handler);
  // Run the fallback route as an upload, so that the body's size is not checked. The fallback also
  // refuses uploads, and its reason is more useful than an error about the size.
  if (!named) return upload(request, new ControlUpload(async () => handler({}, path)));
  const body = await readBody(request);
  return handler(body, decodePath(path));
}

async function upload(request: IncomingMessage, { take }: ControlUpload): Promise<object> {
  try {
    return await take(request.iterator({ destroyOnReturn: false }));
  } finally {
    // The client reads the response only after it has sent the whole body.
    request.resume();
  }
}

/** Throws config-invalid for a malformed escape. */
export function decodePath(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch (cause) {
    throw new SkeinError('config-invalid', `the path ${path} cannot be read`, { cause });
  }
}

async function readBody(request: IncomingMessage): Promise<Record<string, unknown>> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    // Read and drop the excess: the client reads the response only after it has sent the whole
    // body.
    if (bytes <= BODY_BYTES_MAX) chunks.push(chunk);
  }
  if (bytes > BODY_BYTES_MAX) {
    const text = `the request has ${bytes} bytes, and ${BODY_BYTES_MAX} are taken`;
    throw new SkeinError('frame-too-large', text);
  }
  return parseBody(Buffer.concat(chunks));
}

/** Throws config-invalid unless the body is empty or a JSON object. */
export function parseBody(body: Buffer): Record<string, unknown> {
  if (body.length === 0) return {};
  try {
    const value: unknown = JSON.parse(body.toString('utf8'));
    if (isRecord(value)) return value;
  } catch {
    // Falls through to the error below.
  }
  throw new SkeinError('config-invalid', 'the body must be a JSON object');
}

/**
 * On any error the connection is aborted without the final chunk, so that the reader detects an
 * incomplete stream.
 */
async function stream(response: ServerResponse, value: ControlStream, log: Logger): Promise<void> {
  response.writeHead(200, { 'content-type': 'application/octet-stream' });
  response.setTimeout(STREAM_IDLE_MS, () => response.destroy());
  try {
    await pipeline(value.chunks, response);
  } catch (error) {
    log.warn({ error: messageOf(error) }, 'a stream on the control socket was interrupted');
  } finally {
    value.end();
  }
}

function send(response: ServerResponse, code: number, value: object): void {
  response.writeHead(code, { 'content-type': 'application/json' });
  response.end(JSON.stringify(value));
}
