/** Performs one backup task at a time, for as long as the leader keeps repeating its order. */

import type { NodeAgentContext } from '../../../../../agents/node/common/node-agent.ts';
import type { Timer } from '../../../../lib/clock.ts';
import { hasCode, messageOf } from '../../../../lib/errors.ts';
import {
  BACKUP_LEASE_MS,
  type BackupOrder,
  type BackupReport,
  type BackupTask,
} from '../../protocol/backup-orders.ts';
import { AbandonedLocks } from './abandoned-locks.ts';
import { HookWindows } from './hook-windows.ts';
import type { BackupPorts } from './ports.ts';
import { performInRepository } from './repository-tasks.ts';

type Current = {
  readonly id: string;
  readonly stop: AbortController;
  /** Never rejects. */
  readonly ended: Promise<void>;
  readonly listeners: Set<() => void>;
  report: BackupReport;
};

const ANSWER_MS = 2000;

export class TaskRunner {
  readonly #context: NodeAgentContext;
  readonly #ports: BackupPorts;
  readonly #windows: HookWindows;
  readonly #locks: AbandonedLocks;
  #current: Current | undefined;
  #lease: Timer | undefined;

  /** @param owed the files of post hooks that an earlier process left without running them. */
  constructor(context: NodeAgentContext, ports: BackupPorts, owed: readonly string[]) {
    this.#context = context;
    this.#ports = ports;
    this.#windows = new HookWindows(context, ports, owed);
    this.#locks = new AbandonedLocks(context.clock);
    context.defer(() => this.#lease?.cancel());
  }

  /** Starts the order's task unless it is the current one. */
  async obey(order: BackupOrder): Promise<BackupReport> {
    const { clock, signal } = this.#context;
    signal.throwIfAborted();
    if (order.kind === 'renew') {
      this.#windows.renew(order.window);
      return { kind: 'done' };
    }
    if (this.#current?.id !== order.id || this.#current.stop.signal.aborted) {
      this.#current = this.#start(order.id, order.task);
    }
    const current = this.#current;
    this.#lease?.cancel();
    this.#lease = clock.after(BACKUP_LEASE_MS, () => current.stop.abort());
    if (current.report.kind === 'working') {
      const { promise, resolve } = Promise.withResolvers<void>();
      const timer = clock.after(ANSWER_MS, resolve);
      current.listeners.add(resolve);
      await promise;
      current.listeners.delete(resolve);
      timer.cancel();
    }
    return current.report;
  }

  #start(id: string, task: BackupTask): Current {
    const previous = this.#current?.ended;
    this.#current?.stop.abort();
    const stop = new AbortController();
    const signal = AbortSignal.any([stop.signal, this.#context.signal]);
    const ended = this.#perform(task, previous, signal)
      .catch(
        (error: unknown): BackupReport => ({
          kind: 'failed',
          message: `on node ${this.#context.nodeName}: ${messageOf(error)}`,
          isFinal: hasCode(error, 'config-invalid'),
        }),
      )
      .then((report) => {
        // A task that was stopped has not failed: the next order starts it again.
        if (!signal.aborted) current.report = report;
        for (const listener of current.listeners) listener();
      });
    const current: Current = { id, stop, ended, listeners: new Set(), report: { kind: 'working' } };
    this.#context.background(ended);
    return current;
  }

  async #perform(
    task: BackupTask,
    previous: Promise<void> | undefined,
    signal: AbortSignal,
  ): Promise<BackupReport> {
    // Hooks do not wait for the previous task to end, since its restic may be hanging on a disk.
    if (task.action === 'PreHook') return this.#windows.open(task, signal);
    if (task.action === 'PostHook') return this.#windows.close(task.window);
    await previous;
    const { nodeName } = this.#context;
    return performInRepository({ ...this.#ports, nodeName, locks: this.#locks, signal }, task);
  }
}
