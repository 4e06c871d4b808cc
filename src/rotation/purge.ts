/**
 * Deletes data encrypted with a former key. After a change of the key (or the first one) the log
 * and the snapshot on this disk still contain earlier data: with the former key, or unencrypted.
 * Each member deletes its own as soon as it has applied the change, and continues after every
 * restart until it is done. This needs no coordination: a change of leader, or a member that was
 * offline, makes no difference.
 */

import type { LogIndex } from '../../raft/types.ts';
import { storedUpTo } from '../consensus/storage.ts';
import type { Consensus } from '../consensus/types.ts';
import { sleep } from '../lib/async.ts';
import { backoffMs } from '../lib/backoff.ts';
import type { Clock } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import type { Random } from '../lib/random.ts';
import type { Encryption } from '../store/encryption.ts';

export type PurgeComponents = {
  readonly consensus: Pick<Consensus, 'oldestStored' | 'discardOld'>;
  readonly encryption: Pick<Encryption, 'since' | 'onChange'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
};

/** Backoff while a transfer or another member needs the old data. */
export const PURGE_RETRY = { initialMs: 250, maxMs: 30_000 };

/** Deletes data older than the current encryption record. */
export class Purge {
  readonly #components: PurgeComponents;
  readonly #shutdown = new AbortController();
  readonly #unfollow: () => void;
  #running: Promise<void> | undefined;
  /** Something changed that the current run may have missed. */
  #again = false;

  /** Starts at once. */
  constructor(components: PurgeComponents) {
    this.#components = components;
    this.#unfollow = components.encryption.onChange(() => this.#wake());
    this.#wake();
  }

  /** Returns what this disk still holds from before the current record; undefined when nothing. */
  async left(): Promise<string | undefined> {
    const { consensus, encryption } = this.#components;
    // The entry at `since` is the record itself, or one that arrived too late with the former key.
    return storedUpTo(await consensus.oldestStored(), encryption.since);
  }

  async stop(): Promise<void> {
    this.#shutdown.abort();
    this.#unfollow();
    await this.#running;
  }

  #wake(): void {
    this.#again = this.#running !== undefined;
    if (this.#again || this.#shutdown.signal.aborted) return;
    this.#running = this.#run().finally(() => {
      this.#running = undefined;
      if (this.#again) this.#wake();
    });
  }

  async #run(): Promise<void> {
    const { consensus, encryption, clock, random, log } = this.#components;
    const { signal } = this.#shutdown;
    try {
      for (let attempt = 0; !signal.aborted; attempt++) {
        const left = await this.left();
        if (left === undefined) {
          if (attempt > 0) {
            log.info(
              { position: encryption.since },
              'all data older than the current key was deleted from this disk',
            );
          }
          return;
        }
        log.debug({ left, attempt }, 'deleting data older than the current key');
        if (attempt > 0) await sleep(backoffMs(attempt - 1, PURGE_RETRY, random), clock, signal);
        await consensus.discardOld(encryption.since as LogIndex);
      }
    } catch (error) {
      if (signal.aborted) return;
      log.error(
        { error: messageOf(error) },
        'data older than the current key could not be deleted yet',
      );
    }
  }
}
