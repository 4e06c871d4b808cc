/**
 * Keeps a worker's copy on disk, encrypted, so that it restarts its Services, names and policies while
 * it is cut off. The file is a cache: without it the worker waits for a replica.
 */

import { readFile } from 'node:fs/promises';
import type { Vault } from '../../../agents/node/pods/ports.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { decode, encodeApart } from '../../lib/codec.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { writePrivateFile } from '../../lib/private-file.ts';
import type { StoreState } from '../../store/state.ts';
import type { StoreWatch } from '../../store/types.ts';
import type { Change } from '../protocol.ts';
import { operationOf } from './session.ts';

export type SavedCopyComponents = {
  readonly copy: Pick<StoreState, 'view' | 'mirror' | 'watch' | 'usage'>;
  readonly vault: Vault;
  readonly clock: Clock;
  readonly log: Logger;
};

const PLACE = 'copy 1';
const DELAY_MIN_MS = 1000;
/** The whole file is written each time, so a larger one waits longer: 50 kB a second at most. */
const BYTES_PER_MS = 50;

export class SavedCopy {
  readonly #components: SavedCopyComponents;
  readonly #path: string;
  #watch: StoreWatch | undefined;
  #timer: Timer | undefined;
  #writing = Promise.resolve();

  constructor(components: SavedCopyComponents, path: string) {
    this.#components = components;
    this.#path = path;
  }

  /** Fills the copy from the file, and saves its changes from then on. */
  async open(): Promise<void> {
    const { copy, vault, clock, log } = this.#components;
    const bytes = await readFile(this.#path).catch(() => undefined);
    const plain = bytes && vault.decrypt(PLACE, bytes);
    if (plain) copy.mirror((decode(plain) as Change[]).map(operationOf));
    else if (bytes)
      log.warn({ path: this.#path }, 'the saved copy is damaged, and is fetched again');
    const started = copy.watch('/', undefined, () => {
      const delayMs = Math.max(DELAY_MIN_MS, copy.usage().bytes / BYTES_PER_MS);
      this.#timer ??= clock.after(delayMs, () => this.#save());
    });
    if (started.kind === 'watching') this.#watch = started.watch;
  }

  /** Saves what has changed. Never rejects. */
  async close(): Promise<void> {
    this.#watch?.close();
    if (this.#timer !== undefined) this.#save();
    await this.#writing;
  }

  #save(): void {
    const { copy, vault, log } = this.#components;
    this.#timer?.cancel();
    this.#timer = undefined;
    const write = () => {
      const all = [...copy.view('/').values()].map(({ key, bytes }): Change => [key, bytes]);
      return writePrivateFile(this.#path, vault.encrypt(PLACE, encodeApart(all)));
    };
    this.#writing = this.#writing.then(write).catch((error: unknown) => {
      log.warn({ path: this.#path, error: messageOf(error) }, 'the copy could not be saved');
    });
  }
}
