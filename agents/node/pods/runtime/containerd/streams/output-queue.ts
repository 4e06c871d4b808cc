/** The output of a process between its arrival and its reader. */

import type { ExecOutput } from '../../../../../../src/contracts/container-streams.ts';

/** Unread output above which the producer waits. */
const UNREAD_BYTES_HIGH = 256 * 1024;
/** More than the pipes between a command and this process hold. */
const REST_BYTES_MAX = 4 * 1024 * 1024;

export class OutputQueue {
  #unread: ExecOutput[] = [];
  #unreadBytes = 0;
  #unreadBytesHigh = UNREAD_BYTES_HIGH;
  #hasEnded = false;
  #change = Promise.withResolvers<void>();

  /** Resolves when there is room for more. After the end, `output` is dropped. */
  async push(output: ExecOutput): Promise<void> {
    if (this.#hasEnded) return;
    this.#unread.push(output);
    this.#unreadBytes += output.data.length;
    this.#changed();
    while (!this.#hasEnded && this.#unreadBytes > this.#unreadBytesHigh) await this.#change.promise;
  }

  async *read(): AsyncGenerator<ExecOutput, void, undefined> {
    for (;;) {
      const next = this.#unread.shift();
      if (next !== undefined) {
        this.#unreadBytes -= next.data.length;
        this.#changed();
        yield next;
      } else if (this.#hasEnded) return;
      else await this.#change.promise;
    }
  }

  /** Makes room for all that a command which has exited may have left in its pipes. */
  takeRest(): void {
    this.#unreadBytesHigh = REST_BYTES_MAX;
    this.#changed();
  }

  /** The reader still gets what is unread. */
  end(): void {
    this.#hasEnded = true;
    this.#changed();
  }

  discard(): void {
    this.#unread = [];
    this.end();
  }

  #changed(): void {
    this.#change.resolve();
    this.#change = Promise.withResolvers();
  }
}
