/** Runs each ordered task until it succeeds, for as long as its order is repeated. */

import { sleep } from '../../../../lib/async.ts';
import { backoffMs } from '../../../../lib/backoff.ts';
import type { Clock, Timer } from '../../../../lib/clock.ts';
import { hasCode, messageOf } from '../../../../lib/errors.ts';
import { KeyedMutex } from '../../../../lib/keyed-mutex.ts';
import type { Logger } from '../../../../lib/logger.ts';
import type { Random } from '../../../../lib/random.ts';
import {
  BACKUP_DAMAGED,
  type Fault,
  type RestoreOrder,
  type RestoreReport,
  type TaskResult,
} from '../../protocol/restore-orders.ts';
import { ResticError } from '../../restic/failure.ts';

export type JobsComponents = {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
};

/**
 * Performs a task. The promise must not settle while a program that the task started still runs.
 */
type Work = (order: RestoreOrder, signal: AbortSignal) => Promise<TaskResult>;

type Job = {
  readonly stop: AbortController;
  /**
   * The most recent order for the task. It is kept because `task.source` changes with the leader.
   */
  order: RestoreOrder;
  report: RestoreReport;
  lease?: Timer;
};

const LEASE_MS = 300_000;
/** Retries become rare, because each one may download a whole volume over a metered link. */
const RETRY = { initialMs: 5_000, maxMs: 3_600_000 };
const MESSAGE_CHARACTERS_MAX = 1_000;

export class Jobs {
  readonly #components: JobsComponents;
  readonly #work: Work;
  readonly #jobs = new Map<string, Job>();
  readonly #running = new Set<Promise<void>>();
  /** Allows one task of each kind at a time, so two tasks never write to the same volume. */
  readonly #turns = new KeyedMutex();

  constructor(components: JobsComponents, work: Work) {
    this.#components = components;
    this.#work = work;
  }

  /** Begins the task unless it has begun, and returns its report. */
  obey(order: RestoreOrder): RestoreReport {
    const job = this.#jobs.get(order.id) ?? this.#begin(order);
    job.order = order;
    job.lease?.cancel();
    job.lease = this.#components.clock.after(LEASE_MS, () => this.cancel(order.id));
    return job.report;
  }

  /** Ends a task, and forgets it. */
  cancel(id: string): void {
    const job = this.#jobs.get(id);
    job?.lease?.cancel();
    job?.stop.abort();
    this.#jobs.delete(id);
  }

  async stop(): Promise<void> {
    for (const id of this.#jobs.keys()) this.cancel(id);
    await Promise.all(this.#running);
  }

  #begin(order: RestoreOrder): Job {
    const job: Job = { stop: new AbortController(), order, report: { state: 'working' } };
    this.#jobs.set(order.id, job);
    const running = this.#run(job).finally(() => this.#running.delete(running));
    this.#running.add(running);
    return job;
  }

  async #run(job: Job): Promise<void> {
    const { clock, random, log } = this.#components;
    const { signal } = job.stop;
    for (let failures = 0; job.report.state !== 'done'; failures++) {
      try {
        if (failures > 0) await sleep(backoffMs(failures - 1, RETRY, random), clock, signal);
        const end = await this.#turns.take(job.order.task.kind, signal);
        job.report = { state: 'done', status: await this.#work(job.order, signal).finally(end) };
      } catch (error) {
        if (signal.aborted) return;
        const fault = faultOf(error);
        log.warn({ task: job.order.id, error: fault.message }, 'a task of a Restore failed');
        // Do not report a lost source on the first try: that happens when a leader dies, and the
        // retry needs no help from an operator.
        if (failures > 0 || !isSourceLost(error)) job.report = { state: 'working', fault };
      }
    }
  }
}

const isSourceLost = (error: unknown): boolean =>
  hasCode(error, 'stream-closed', 'peer-unreachable');

function faultOf(error: unknown): Fault {
  if (isSourceLost(error)) {
    const message = 'the replica that sends the data was lost; check the links with skein status';
    return { reason: 'SourceLost', message };
  }
  const message = messageOf(error).slice(0, MESSAGE_CHARACTERS_MAX);
  if (hasCode(error, 'config-invalid', 'version-unsupported'))
    return { reason: 'Refused', message };
  if (hasCode(error, 'prerequisite-missing')) return { reason: 'ProgramMissing', message };
  if (hasCode(error, 'data-damaged')) {
    const remedy =
      'if that lasts, delete this Restore and name another of the runs that skein restore --list shows, or delete its blocked claim too';
    return {
      reason: BACKUP_DAMAGED,
      message: `the backup cannot be read in full: ${message}; ${remedy}`,
    };
  }
  if (error instanceof ResticError && error.reason !== 'ResticFailed') {
    return { reason: error.reason, message };
  }
  return { reason: 'TaskFailed', message: `${message}; remove the cause, and it is tried again` };
}
