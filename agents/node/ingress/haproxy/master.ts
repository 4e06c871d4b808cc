/** HAProxy's master process: starts it, reloads it, and connects to its newest worker. */

import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { SkeinError } from '../../../../src/lib/errors.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { findProgram } from '../../../../src/lib/linux/find-program.ts';
import type { Daemon } from '../../common/daemon.ts';
import { widenPipe, withAccessLog } from './access-log.ts';
import { ADMIN_SOCKET, CONFIG_FILE, MASTER_SOCKET } from './names.ts';
import { RuntimeApi } from './runtime-api.ts';

export const HAPROXY = { program: 'haproxy', package: 'haproxy' } as const;

export type Worker = Disposable & { readonly pid: number; readonly api: RuntimeApi };

type Status = { readonly reloads: number; readonly failed: number; readonly workerPid: number };

/**
 * Makes HAProxy's threads share their memory pools. A thread's own pool holds only a few of our
 * large buffers, and the rest would go through malloc.
 */
const SHARED_POOLS = '-dMglobal';
/** HAProxy raises no event when it is ready. */
const POLL_MS = 15;
const READY_MS = 60_000;
/**
 * Give up after this many polls without a HAProxy process. That is longer than the supervisor takes
 * to restart the program.
 */
const ABSENT_POLLS_MAX = 200;

export class Master {
  readonly #daemon: Daemon;
  readonly #accessLog: string | undefined;

  constructor(daemon: Daemon, accessLog: string | undefined) {
    this.#daemon = daemon;
    this.#accessLog = accessLog;
  }

  /** Starts HAProxy from its files, or adopts it. Undefined if it exits instead of answering. */
  async start(): Promise<Worker | undefined> {
    const args = [
      '-W',
      '-db',
      SHARED_POOLS,
      '-S',
      `unix@${MASTER_SOCKET},mode,600`,
      '-f',
      CONFIG_FILE,
    ];
    const command = { ...HAPROXY, program: findProgram(HAPROXY), args };
    const file = this.#accessLog;
    await this.#daemon.ensure(file === undefined ? command : withAccessLog(command, resolve(file)));
    const worker = await this.#poll(() => this.#newestWorker());
    if (worker !== undefined && file !== undefined) widenPipe(this.#daemon.directory);
    return worker;
  }

  /** Rejects with HAProxy's message if it would not start from the configuration in `file`. */
  async check(file: string): Promise<void> {
    await runCommand(findProgram(HAPROXY), ['-C', this.#daemon.directory, '-c', '-f', file]);
  }

  /** Resolves with the new worker. If it rejects, the old one serves on. */
  async reload(): Promise<Worker> {
    const [pid, before] = [this.#daemon.pid(), await this.#status()];
    if (pid !== undefined) process.kill(pid, 'SIGUSR2');
    const after = await this.#poll(async () => {
      const status = await this.#status();
      return status.reloads === before.reloads ? undefined : status;
    });
    const worker = after?.failed === 0 ? await this.#poll(() => this.#newestWorker()) : undefined;
    if (worker === undefined) throw this.failure('did not reload');
    return worker;
  }

  /** The reloads since HAProxy started. */
  async reloads(): Promise<number> {
    return (await this.#status()).reloads;
  }

  /** An error with HAProxy's last output. */
  failure(what: string): SkeinError {
    const message = `HAProxy ${what}: ${this.#daemon.lastOutput()}`;
    return new SkeinError('command-failed', message, { retryable: true });
  }

  async #status(): Promise<Status> {
    using api = await RuntimeApi.open(join(this.#daemon.directory, MASTER_SOCKET));
    const text = await api.ask('show proc');
    const [, reloads, failed] = /master +(\d+) \[failed: (\d+)\]/.exec(text) ?? [];
    const [, workerPid] = /^# workers\n(\d+)/m.exec(text) ?? [];
    if (workerPid === undefined) throw this.failure('has no worker');
    return { reloads: Number(reloads), failed: Number(failed), workerPid: Number(workerPid) };
  }

  /** Just after a reload the old worker may still accept a connection at the shared socket. */
  async #newestWorker(): Promise<Worker | undefined> {
    const { workerPid: pid } = await this.#status();
    const api = await RuntimeApi.open(join(this.#daemon.directory, ADMIN_SOCKET));
    const close = () => api[Symbol.dispose]();
    const info = await api.ask('show info');
    if (info.includes(`\nPid: ${pid}\n`)) return { pid, api, [Symbol.dispose]: close };
    close();
    return undefined;
  }

  /**
   * Polls `probe` until it has a result. Resolves with undefined if HAProxy exits. A timeout
   * rejects instead, because a HAProxy that is only slow may still be serving.
   */
  async #poll<T>(probe: () => Promise<T | undefined>): Promise<T | undefined> {
    const deadline = AbortSignal.timeout(READY_MS);
    let firstPid: number | undefined;
    for (let polls = 0; !deadline.aborted; polls++) {
      const result = await probe().catch(() => undefined);
      if (result !== undefined) return result;
      const pid = this.#daemon.pid();
      firstPid ??= pid;
      if (pid !== firstPid || (pid === undefined && polls > ABSENT_POLLS_MAX)) return undefined;
      await delay(POLL_MS);
    }
    throw this.failure('does not answer');
  }
}
