/** An in-memory index of the kept files, so that enforcing the limits needs no walk of the disk. */

import { readdir, rm } from 'node:fs/promises';
import { removeTree } from '../../../lib/linux/remove-tree.ts';
import { ifMissing } from '../../../lib/missing-files.ts';
import { removePrivateFile, writePrivateFile } from '../../../lib/private-file.ts';
import {
  DROPPED,
  filesIn,
  folderOf,
  listKept,
  measure,
  RECORD,
  readDroppedMs,
  readRecord,
} from './kept-files.ts';
import type { Weighed } from './retention.ts';

/** One run of a container, from its start to its end. Its log is kept as one or more files. */
type Run = { readonly namespace: string; readonly id: string };

export type LedgerFile = Run &
  Weighed & {
    readonly path: string;
    readonly writtenAtMs: number;
    /** `waiting`: gzip has yet to run. `settled`: the file is compressed, or gzip has failed. */
    readonly state: 'waiting' | 'settled';
  };

const FOLDER_BYTES = 4096;

/** Only `adding` may overlap with other calls. */
export class Ledger {
  readonly root: string;
  /** By folder. */
  readonly #files = new Map<string, readonly LedgerFile[]>();
  readonly #droppedMs = new Map<string, number>();
  /** The folders that are being written. `#added` has those written since the last `refresh`. */
  readonly #adding = new Map<string, Promise<void>>();
  readonly #added = new Map<string, Run>();
  #isLoaded = false;
  /**
   * The latest removal of an incomplete folder. `adding` waits for it, so that the removal cannot
   * delete the files of a new attempt to keep the same run.
   */
  #removal: Promise<unknown> = Promise.resolve();

  constructor(root: string) {
    this.root = root;
  }

  get isEmpty(): boolean {
    return this.#files.size + this.#droppedMs.size === 0;
  }

  files(): LedgerFile[] {
    return [...this.#files.values()].flat();
  }

  /** The next `refresh` reads all folders. */
  invalidate(): void {
    this.#isLoaded = false;
  }

  /** Runs `write`. If a write for this run is under way already, returns that write's promise. */
  adding({ namespace, id }: Run, write: () => Promise<void>): Promise<void> {
    const folder = folderOf(this.root, { namespace, id });
    const written =
      this.#adding.get(folder) ??
      this.#removal.then(write).finally(() => {
        this.#adding.delete(folder);
        this.#added.set(folder, { namespace, id });
      });
    this.#adding.set(folder, written);
    return written;
  }

  /** Reads the folders that are new, and removes what an interrupted write has left in them. */
  async refresh(): Promise<void> {
    if (!this.#isLoaded) {
      const all = await listKept(this.root);
      this.#isLoaded = true;
      this.#files.clear();
      for (const run of all) this.#added.set(folderOf(this.root, run), run);
    }
    for (const [folder, run] of [...this.#added]) {
      this.#added.delete(folder);
      if (this.#adding.has(folder)) continue;
      if (run.id !== DROPPED) await this.#read(run);
      else this.#droppedMs.set(run.namespace, await readDroppedMs(this.root, run.namespace));
    }
  }

  /** Updates the index after the file has been compressed, or after gzip has failed. */
  async settle(file: LedgerFile): Promise<void> {
    await this.#read(file, file.path);
  }

  /** Deletes the files. A run's folder is deleted together with its last file. */
  async drop(files: readonly LedgerFile[]): Promise<void> {
    const noted = new Map<string, number>();
    for (const { namespace, writtenAtMs } of files) {
      if (writtenAtMs <= (this.#droppedMs.get(namespace) ?? 0)) continue;
      this.#droppedMs.set(namespace, writtenAtMs);
      noted.set(namespace, writtenAtMs);
    }
    // Write the `_dropped` markers before deleting, or a power cut could hide the loss from
    // searches. If that fails, as on a full disk, write them again after the deletion has freed
    // space.
    const isNoted = await this.#note(noted);
    for (const file of files) {
      const folder = folderOf(this.root, file);
      const left = this.#files.get(folder)?.filter((other) => other !== file) ?? [];
      await removeTree(left.length > 0 ? file.path : folder);
      if (left.length > 0) this.#files.set(folder, left);
      else this.#files.delete(folder);
    }
    if (!isNoted) await this.#note(noted);
  }

  /**
   * Deletes the `_dropped` markers of drops before `beforeMs`. Logs that old have expired anyway,
   * so no search expects them.
   */
  async forgetDrops(beforeMs: number): Promise<void> {
    for (const [namespace, atMs] of this.#droppedMs) {
      if (atMs >= beforeMs) continue;
      await removePrivateFile(folderOf(this.root, { namespace, id: DROPPED }));
      this.#droppedMs.delete(namespace);
    }
  }

  /** Writes the namespaces' `_dropped` markers. Resolves with false if a write has failed. */
  async #note(droppedMs: ReadonlyMap<string, number>): Promise<boolean> {
    const written = [...droppedMs].map(([namespace, atMs]) =>
      writePrivateFile(folderOf(this.root, { namespace, id: DROPPED }), `${Math.ceil(atMs)}`),
    );
    return (await Promise.allSettled(written)).every(({ status }) => status === 'fulfilled');
  }

  async #read({ namespace, id }: Run, settledPath?: string): Promise<void> {
    const folder = folderOf(this.root, { namespace, id });
    const endedAtMs = (await readRecord(folder))?.ended?.atMs;
    const found = await filesIn(folder);
    const before = this.#files.get(folder);
    this.#files.delete(folder);
    if (endedAtMs === undefined || found.length === 0) {
      // Do not remove the folder if a new attempt to keep this run has begun meanwhile.
      if (this.#adding.has(folder) || this.#added.has(folder)) return;
      const removal = removeTree(folder);
      this.#removal = removal.catch(() => {});
      return removal;
    }
    const known = [`${folder}/${RECORD}`, ...found.map(({ path }) => path)];
    for (const name of await readdir(folder).catch(ifMissing([])))
      if (!known.includes(`${folder}/${name}`)) await rm(`${folder}/${name}`, { force: true });
    const recordBytes = FOLDER_BYTES + (await measure(`${folder}/${RECORD}`)).bytes;
    const files = found.map(async ({ path, age, isPacked }): Promise<LedgerFile> => {
      const { bytes, writtenAtMs } = await measure(path);
      const wasSettled = before?.some((one) => one.path === path && one.state === 'settled');
      return {
        namespace,
        id,
        endedAtMs,
        path,
        age,
        writtenAtMs,
        bytes: bytes + (age === 0 ? recordBytes : 0),
        state: isPacked || wasSettled || path === settledPath ? 'settled' : 'waiting',
      };
    });
    this.#files.set(folder, await Promise.all(files));
  }
}
