/**
 * Stands in for a browser: replays a console's recorded requests, with its own connection and
 * session.
 */

import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2';
import { json } from 'node:stream/consumers';
import type { ConsoleSession } from '../../../src/contracts/console-session.ts';
import type { LoadTarget } from '../common/load-request.ts';

export type RecordedRequest = {
  readonly atMs: number;
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | undefined;
};

const HEARTBEAT_PATH = '/skein/v1/heartbeat';
/** A console repeats these at an interval that is longer than a recording. */
const RARE_PATHS = ['/api', '/apis', HEARTBEAT_PATH];
const RARE_MS = 60_000;

export function originOf({ host, port }: LoadTarget): string {
  return `https://${host}:${port}`;
}

/** Sends an empty POST as the administrator, and returns the JSON of the response. */
export async function post<T>(target: LoadTarget, path: string): Promise<T> {
  const connection = connect(originOf(target), target);
  // The stream reports the same failure.
  connection.on('error', () => {});
  try {
    const answer = await json(connection.request({ ':method': 'POST', ':path': path }).end());
    const { kind, message } = answer as { kind?: string; message?: string };
    if (kind === 'Status') throw new Error(`POST ${path}: ${message}`);
    return answer as T;
  } finally {
    connection.close();
  }
}

export class ReplayedConsole {
  /** Received on watches and streams. */
  watchedBytes = 0;
  /** The first refusal or broken connection, which makes a measurement worthless. */
  failure: Error | undefined;
  readonly #connection: ClientHttp2Session;
  readonly #token: string;
  readonly #timers: NodeJS.Timeout[] = [];
  #heartbeat: ClientHttp2Stream | undefined;

  /** Resolves when each request is answered once. Watches stay open, and periodic requests go on. */
  static async open(
    target: LoadTarget,
    recording: readonly RecordedRequest[],
  ): Promise<ReplayedConsole> {
    const { token } = await post<ConsoleSession>(target, '/skein/v1/sessions');
    const replayed = new ReplayedConsole(connect(originOf(target), { ca: target.ca }), token);
    const alike = Map.groupBy(recording, ({ path, body }) => `${path} ${body}`);
    for (const [first, ...later] of alike.values()) {
      if (first === undefined) continue;
      await replayed.#send(first);
      const last = later.at(-1);
      if (RARE_PATHS.includes(first.path)) replayed.#repeat(first, RARE_MS);
      else if (last) replayed.#repeat(first, (last.atMs - first.atMs) / later.length);
    }
    return replayed;
  }

  private constructor(connection: ClientHttp2Session, token: string) {
    this.#connection = connection.on('error', (error) => this.#fail(error));
    this.#token = token;
  }

  close(): void {
    for (const timer of this.#timers) clearTimeout(timer);
    this.#connection.destroy();
  }

  /**
   * Repeats a request. It starts at a random point of the interval, like consoles that were opened
   * at different times.
   */
  #repeat(request: RecordedRequest, everyMs: number): void {
    const begin = () => {
      void this.#send(request);
      this.#timers.push(setInterval(() => void this.#send(request), everyMs));
    };
    this.#timers.push(setTimeout(begin, Math.random() * everyMs));
  }

  #send({ method, path, headers, body }: RecordedRequest): Promise<void> {
    if (this.#connection.destroyed) return Promise.resolve();
    const isWatch = path.includes('watch=true');
    const stream = this.#connection.request({
      ':method': method,
      ':path': path,
      'accept-encoding': 'gzip, br',
      ...headers,
      ...(headers['authorization'] && { authorization: `Bearer ${this.#token}` }),
    });
    if (method !== 'GET') stream.end(body);
    if (path === HEARTBEAT_PATH) {
      this.#heartbeat?.destroy();
      this.#heartbeat = stream;
    }
    stream.on('error', (error) => this.#fail(error));
    stream.on('data', (chunk: Buffer) => {
      if (isWatch) this.watchedBytes += chunk.length;
    });
    return new Promise((resolve) => {
      stream.on('response', ({ ':status': status = 0 }) => {
        if (status >= 300) this.#fail(new Error(`${method} ${path}: ${status}`));
        if (isWatch || path === HEARTBEAT_PATH) resolve();
      });
      stream.on('close', () => {
        if (isWatch) this.#fail(new Error(`${path} ended`));
        resolve();
      });
    });
  }

  #fail(error: Error): void {
    this.failure ??= error;
  }
}
