/**
 * When the next test file starts. Labs compute in bursts and wait for leases and time-outs in between,
 * in a ratio that depends on the machine. So one further file starts whenever processors are idle.
 */

import { availableParallelism } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { machineWorkMs } from '../../../src/control/start-progress.ts';

export type QueueOptions = {
  /** Files run at once. */
  readonly jobs: number;
  /** Observes the machine for a while; if true, one file more than `jobs` runs. Default: never. */
  readonly hasRoom?: () => Promise<boolean>;
  /** Asked when it is a file's turn; if false, the file is left out. Default: true. */
  readonly mayStart?: (file: string) => boolean;
};

const OBSERVED_MS = 5_000;
/** About what a lab uses on average. */
const IDLE_CORES_MIN = 0.6;

/** Hands out files in their order, each once. */
export class FileQueue {
  readonly #waiting: string[];
  readonly #options: QueueOptions;
  #running = 0;

  constructor(files: readonly string[], options: QueueOptions) {
    this.#waiting = [...files];
    this.#options = options;
  }

  /** Returns the files of each job. A file runs until its job asks for the next one. */
  jobs(): AsyncGenerator<string>[] {
    const { jobs, hasRoom } = this.#options;
    return Array.from({ length: hasRoom ? jobs + 1 : jobs }, () => this.#job());
  }

  async *#job(): AsyncGenerator<string> {
    const { jobs, hasRoom, mayStart } = this.#options;
    while (this.#waiting.length > 0) {
      const left = this.#waiting.length;
      if (hasRoom && this.#running >= jobs) {
        // A file that has started meanwhile takes the room that was seen.
        if (!(await hasRoom()) || this.#waiting.length < left) continue;
      }
      let file = this.#waiting.shift();
      while (file !== undefined && mayStart?.(file) === false) file = this.#waiting.shift();
      if (file === undefined) return;
      this.#running++;
      yield file;
      this.#running--;
    }
  }
}

/** Resolves after some seconds: true if the processors had time for another lab in them. */
export async function hasIdleCores(): Promise<boolean> {
  const before = { workMs: await machineWorkMs(), atMs: performance.now() };
  await sleep(OBSERVED_MS);
  const busyCores = ((await machineWorkMs()) - before.workMs) / (performance.now() - before.atMs);
  return availableParallelism() - busyCores >= IDLE_CORES_MIN;
}
