/**
 * The worker thread for long tasks, and its queue. The thread is started for the first task and
 * kept for a while, because tasks come in series and a worker whose code is already compiled is
 * several times as fast. An idle thread ends, which frees its memory.
 */

import { type Clock, systemClock, type Timer } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { runYielding, type Steps } from '../../lib/event-loop/time-budget.ts';
import { startWorker, type WorkerThread } from '../../lib/event-loop/worker-thread.ts';
import { stringifyJsonInSteps } from '../../lib/exact-json.ts';
import type { PermissionQuestion } from '../../resources/cel/library/authorizer.ts';
import { ApiError, failure } from '../status.ts';
import type { Task } from './tasks.ts';

/** The result of a task or of a permission check. */
export type Reply = { readonly value: unknown } | { readonly error: string };
/** After a question the worker sleeps until `answered` is set. */
export type WorkerMessage =
  | Reply
  | { readonly question: PermissionQuestion; readonly answered: Int32Array };

type Job = {
  readonly task: Task;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: Error) => void;
};

const IDLE_MS = 10_000;
/** For one task, without the time in the queue. */
const DEADLINE_MS = 30_000;
const WAITING_MAX = 64;
const MEMORY_MB_MAX = 512;

/** Runs one task at a time. */
export class EvaluationThread {
  readonly #clock: Pick<Clock, 'after'>;
  /** Waiting jobs by user, in the order of the users' turns. */
  readonly #queues = new Map<string, Job[]>();
  #worker: WorkerThread | undefined;
  #running: Job | undefined;
  /** The deadline of the running job, or the end of the idle worker. */
  #timer: Timer | undefined;

  constructor(clock: Pick<Clock, 'after'>) {
    this.#clock = clock;
  }

  /** True while the thread exists. */
  get isStarted(): boolean {
    return this.#worker !== undefined;
  }

  /**
   * The result of a task, which must not change until then. Rejects with ApiError: 429 if too many
   * wait, 500 if it exceeds the time or memory of the worker.
   */
  run<T>(user: string, task: Task): Promise<T> {
    return new Promise<unknown>((resolve, reject) => {
      this.#queues.set(user, [...(this.#queues.get(user) ?? []), { task, resolve, reject }]);
      if (this.#running === undefined) this.#runNext();
      else this.#limitQueues();
    }) as Promise<T>;
  }

  /** Rejects the newest job of the longest queue, so that one user cannot lock others out. */
  #limitQueues(): void {
    if ([...this.#queues.values()].flat().length <= WAITING_MAX) return;
    const [user, jobs] = [...this.#queues].reduce((a, b) => (a[1].length > b[1].length ? a : b));
    const why = 'too many large schemas and rules are being evaluated, please try again later';
    jobs.pop()?.reject(failure(429, 'TooManyRequests', why, { retryAfterSeconds: 1 }));
    if (jobs.length === 0) this.#queues.delete(user);
  }

  #runNext(): void {
    this.#timer?.cancel();
    const [[user, [job, ...others]] = ['', []]] = this.#queues;
    this.#running = job;
    if (job === undefined) {
      this.#worker?.unref();
      this.#timer = this.#clock.after(IDLE_MS, () => this.#stop());
      return;
    }
    this.#queues.delete(user);
    if (others.length > 0) this.#queues.set(user, others);
    const late = `it takes longer than ${DEADLINE_MS / 1000} s`;
    this.#timer = this.#clock.after(DEADLINE_MS, () => this.#fail(late));
    void this.#send(job);
  }

  async #send(job: Job): Promise<void> {
    try {
      this.#worker ??= this.#start();
      this.#worker.ref();
      const text = await runYielding(encodeTask(job.task), systemClock);
      if (this.#running === job) this.#worker.postMessage(text);
    } catch (error) {
      if (this.#running === job) this.#fail(messageOf(error));
    }
  }

  #start(): WorkerThread {
    return startWorker(
      new URL('./worker.ts', import.meta.url),
      { memoryMbMax: MEMORY_MB_MAX },
      {
        onMessage: (message: WorkerMessage) => this.#receive(message),
        onFailure: (error) => this.#fail(messageOf(error)),
      },
    );
  }

  #receive(message: WorkerMessage): void {
    if (!('question' in message)) {
      this.#finish(message);
      return;
    }
    this.#worker?.postMessage(this.#authorize(message.question));
    Atomics.store(message.answered, 0, 1);
    Atomics.notify(message.answered, 0);
  }

  #authorize(question: PermissionQuestion): Reply {
    const task = this.#running?.task;
    try {
      const decision = task?.do === 'expressions' ? task.facts.ask?.(question) : undefined;
      return { value: { allowed: decision?.allowed ?? false, reason: decision?.reason ?? '' } };
    } catch (error) {
      return { error: messageOf(error) };
    }
  }

  #finish(reply: Reply): void {
    if ('value' in reply) this.#running?.resolve(reply.value);
    else {
      const why = `schemas and rules could not be evaluated: ${reply.error} (try simpler rules, or a smaller object)`;
      this.#running?.reject(failure(500, 'InternalError', why));
    }
    this.#runNext();
  }

  #fail(error: string): void {
    this.#stop();
    this.#finish({ error });
  }

  #stop(): void {
    void this.#worker?.stop();
    this.#worker = undefined;
  }
}

/**
 * JSON is several times as fast as a structured clone, and leaves `facts.ask` out. An object and its
 * old state are encoded in separate steps.
 */
function* encodeTask(task: object): Steps<string> {
  const members: string[] = [];
  for (const [key, value] of Object.entries(task)) {
    if (value === undefined || typeof value === 'function') continue;
    const encode = ['validation', 'facts', 'check'].includes(key)
      ? encodeTask
      : stringifyJsonInSteps;
    members.push(`"${key}":${yield* encode(value)}`);
    yield;
  }
  return `{${members.join()}}`;
}

/** The one thread of this process. Its timers do not keep the process alive. */
export const evaluationThread = new EvaluationThread(systemClock);

/**
 * A task that the worker gave up, as an outcome that `failurePolicy` applies to. Rethrows other
 * errors: a full queue must not switch policies off.
 */
export function asFailed(error: unknown): { readonly kind: 'failed'; readonly why: string } {
  if (!(error instanceof ApiError) || error.status.code !== 500) throw error;
  return { kind: 'failed', why: error.message };
}
