/**
 * Keeps a worker's copy on disk, encrypted, so that it restarts its Services, names and policies while
 * it is cut off. The file is a cache: without it the worker waits for a replica.
 */

import { readFile } from 'node:fs/promises';
import type { Vault } from '../../../agents/node/pods/ports.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { decode, encode } from '../../lib/codec.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { writePrivateFile } from '../../lib/private-file.ts';
import type { StoreState } from '../../store/state.ts';
import type { StoredObject, StoreWatch } from '../../store/types.ts';
import type { Change } from '../protocol.ts';
import { operationOf } from './session.ts';

export type SavedCopyComponents = {
  readonly copy: Pick<StoreState, 'view' | 'mirror' | 'watch' | 'usage'>;
  readonly vault: Vault;
  readonly clock: Clock;
  readonly log: Logger;
};

/**
 * The file is a sequence of parts, each preceded by its length. Each part is encrypted in a
 * separate turn of the event loop.
 */
const PART_BYTES = 256 * 1024;
const LENGTH_BYTES = 4;
const DELAY_MIN_MS = 1000;
/**
 * The whole file is written each time, so the delay before a save grows with its size. That limits
 * the average rate to 50 kB a second.
 */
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
    const changes = bytes && decodeParts(bytes, vault);
    if (changes) copy.mirror(changes.map(operationOf));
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
    const write = () =>
      writePrivateFile(this.#path, encodeParts([...copy.view('/').values()], vault));
    this.#writing = this.#writing.then(write).catch((error: unknown) => {
      log.warn({ path: this.#path, error: messageOf(error) }, 'the copy could not be saved');
    });
  }
}

/**
 * The context with which a part is encrypted. It binds the part to its offset and to whether it is
 * the last, so that a truncated file does not decrypt.
 */
const placeOf = (offset: number, isLast: boolean): string => `copy ${offset} ${isLast}`;

function* encodeParts(objects: readonly StoredObject[], vault: Vault): Generator<Uint8Array> {
  const left = objects.values();
  for (let offset = 0, taken = 0, isLast = false; !isLast; ) {
    const changes: Change[] = [];
    let size = 0;
    for (const { key, bytes } of left) {
      changes.push([key, bytes]);
      size += bytes.length;
      if (size >= PART_BYTES) break;
    }
    taken += changes.length;
    isLast = taken === objects.length;
    const encrypted = vault.encrypt(placeOf(offset, isLast), encode(changes));
    const part = Buffer.concat([Buffer.alloc(LENGTH_BYTES), encrypted]);
    part.writeUInt32BE(encrypted.length);
    offset += part.length;
    yield part;
  }
}

/** Undefined if the file is damaged. */
function decodeParts(file: Buffer, vault: Vault): Change[] | undefined {
  const parts: Change[][] = [];
  for (let offset = 0; offset + LENGTH_BYTES <= file.length; ) {
    const start = offset + LENGTH_BYTES;
    const end = start + file.readUInt32BE(offset);
    const isLast = end === file.length;
    const plain = vault.decrypt(placeOf(offset, isLast), file.subarray(start, end));
    if (plain === undefined) break;
    parts.push(decode(plain) as Change[]);
    if (isLast) return parts.flat();
    offset = end;
  }
  return undefined;
}
