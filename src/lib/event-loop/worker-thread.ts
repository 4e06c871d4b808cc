/**
 * Starts worker threads. Callers name the entry as a literal URL relative to their own module, the
 * form by which the build finds it (scripts/packaging/README.md).
 */

import { Worker, type WorkerOptions } from 'node:worker_threads';

export type ThreadOptions = Pick<WorkerOptions, 'name' | 'workerData' | 'transferList'> & {
  /** Limit of the thread's heap; the thread fails beyond it. Default: that of the process. */
  readonly memoryMbMax?: number;
};

/** Neither is called once the thread has failed or is being stopped. */
export type ThreadListeners<Message> = {
  readonly onMessage?: (message: Message) => void;
  /** The thread has thrown, run out of memory, or ended by itself. */
  readonly onFailure: (error: unknown) => void;
};

export interface WorkerThread extends Pick<Worker, 'ref' | 'unref'> {
  postMessage(message: unknown): void;
  /** Resolves when the thread has ended. */
  stop(): Promise<void>;
}

/** Starts a thread that runs until it fails or is stopped. */
export function startWorker<Message>(
  entry: URL,
  { memoryMbMax, ...options }: ThreadOptions,
  { onMessage, onFailure }: ThreadListeners<Message>,
): WorkerThread {
  const resourceLimits = memoryMbMax === undefined ? {} : { maxOldGenerationSizeMb: memoryMbMax };
  const worker = new Worker(entry, { ...options, resourceLimits });
  let isOver = false;
  const fail = (error: unknown): void => {
    if (isOver) return;
    isOver = true;
    onFailure(error);
  };
  worker.on('message', (message: Message) => isOver || onMessage?.(message));
  worker.on('error', fail);
  const { name = 'worker' } = options;
  worker.on('exit', (code) => fail(new Error(`the ${name} thread ended with code ${code}`)));
  return {
    postMessage: (message) => worker.postMessage(message),
    ref: () => worker.ref(),
    unref: () => worker.unref(),
    stop: async () => {
      isOver = true;
      await worker.terminate();
    },
  };
}

/**
 * Runs a thread until its first message, and resolves with that. Rejects with its failure, or with
 * the reason of `signal`.
 */
export async function runInWorker<Result>(
  entry: URL,
  options: ThreadOptions,
  signal?: AbortSignal,
): Promise<Result> {
  signal?.throwIfAborted();
  const { promise, resolve, reject } = Promise.withResolvers<Result>();
  const thread = startWorker(entry, options, { onMessage: resolve, onFailure: reject });
  const onAbort = () => reject(signal?.reason);
  signal?.addEventListener('abort', onAbort);
  return promise.finally(() => {
    signal?.removeEventListener('abort', onAbort);
    void thread.stop();
  });
}
