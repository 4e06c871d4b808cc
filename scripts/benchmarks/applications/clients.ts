/** The clients whose requests show when an application is back. */

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { get } from 'node:http';
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { pause, waitUntil } from '../../../src/lab/wait.ts';
import type { Probe } from '../failover/scene.ts';

const PACE_MS = 100;
const ATTEMPT_MS = 2_000;
const OUTAGE_MS_MAX = 120_000;

/**
 * Starts a probe every 100 ms, without waiting for the earlier ones. Resolves with the time of the
 * first success, by `performance.now()`. Rejects if there is none within two minutes.
 */
export async function firstSuccess(what: string, probe: Probe): Promise<number> {
  const deadlineMs = performance.now() + OUTAGE_MS_MAX;
  let successMs: number | undefined;
  const attempt = async () => {
    if (await probe().catch(() => false)) successMs ??= performance.now();
  };
  while (successMs === undefined) {
    if (performance.now() > deadlineMs) throw new Error(`${what}: no success within two minutes`);
    void attempt();
    await pause(PACE_MS);
  }
  return successMs;
}

/** Gets a page on a new connection. */
export function getsPage(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const options = { host, port, agent: false, signal: AbortSignal.timeout(ATTEMPT_MS) };
    get(options, (response) => resolve(response.resume().statusCode === 200)).on('error', () =>
      resolve(false),
    );
  });
}

/** Runs `sql` on a new connection to a PostgreSQL that trusts its clients. True if it commits. */
export function commits(host: string, port: number, sql: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, signal: AbortSignal.timeout(ATTEMPT_MS) });
    const chunks: Buffer[] = [];
    // The messages are StartupMessage of protocol 3.0, Query and Terminate.
    const messages = [
      frame('', '\0\x03\0\0user\0postgres\0\0'),
      frame('Q', `${sql}\0`),
      frame('X'),
    ];
    socket.write(Buffer.concat(messages));
    socket.on('data', (chunk: Buffer) => chunks.push(chunk));
    socket.on('error', () => {});
    // CommandComplete and ReadyForQuery. A commit that fails sends an ErrorResponse.
    socket.on('close', () => resolve(/^[^E]*CZ$/.test(typesOf(Buffer.concat(chunks)))));
  });
}

function frame(type: string, body = ''): Buffer {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(length.length + body.length);
  return Buffer.concat([Buffer.from(type), length, Buffer.from(body)]);
}

/** The letters that name the messages of a server's answer. */
function typesOf(answer: Buffer): string {
  let types = '';
  for (let at = 0; at + 5 <= answer.length; at += 1 + answer.readUInt32BE(at + 1)) {
    types += answer.toString('latin1', at, at + 1);
  }
  return types;
}

/**
 * One connection of a pool, in a pod's network. It has no timeout, and is replaced only after an
 * error. The server answers each line with the name of its node.
 */
export class PooledConnection implements Disposable {
  readonly #command: readonly string[];
  #connection: { child: ChildProcessWithoutNullStreams; lines: AsyncIterator<string> } | undefined;
  #isAsking = false;

  /** `enterPod` is the start of a command that runs a program in the pod's network. */
  constructor(enterPod: readonly string[], address: string, port: number) {
    this.#command = [...enterPod, 'busybox', 'nc', address, String(port)];
  }

  /** Connects again and again, until the Service has chosen the pod on `node`. */
  async connectTo(node: string): Promise<void> {
    await waitUntil(`a connection to the pod on ${node}`, async () => {
      this[Symbol.dispose]();
      return (await Promise.race([this.ask(), pause(ATTEMPT_MS)])) === node;
    });
  }

  /** Resolves with the answer; undefined after an error, or while another request is waiting. */
  async ask(): Promise<string | undefined> {
    if (this.#isAsking) return undefined;
    this.#isAsking = true;
    this.#connection ??= this.#connect();
    const connection = this.#connection;
    connection.child.stdin.write('request\n');
    const { done, value } = await connection.lines.next();
    if (connection !== this.#connection) return undefined;
    this.#isAsking = false;
    if (done) this[Symbol.dispose]();
    return value;
  }

  [Symbol.dispose](): void {
    this.#connection?.child.kill();
    this.#connection = undefined;
    this.#isAsking = false;
  }

  #connect() {
    const [program = '', ...args] = this.#command;
    const child = spawn(program, args);
    // nc exits when its connection breaks, which `ask` sees as the end of the lines.
    child.stdin.on('error', () => {});
    return { child, lines: createInterface(child.stdout)[Symbol.asyncIterator]() };
  }
}
