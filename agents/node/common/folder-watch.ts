/** Lists the files below a folder at the start and after each change, by inotify. */

import { existsSync, type FSWatcher, lstatSync, type Stats, watch } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import type { ReconcileResult } from '../../../src/client/types.ts';
import type { NodeAgentContext } from './node-agent.ts';
import { type SyncQueue, syncQueue } from './sync-queue.ts';

/** A regular file, or a link to one. `path` is relative to the folder. */
export type WatchedFile = { readonly path: string; readonly stats: Stats };

export type FolderWatchOptions = {
  /** Name of the reconciler. */
  readonly name: string;
  /**
   * The folder to watch. It may be missing, which counts as empty, appear later, or be replaced.
   */
  readonly root: string;
  /** The names of the files to list. Hidden files and folders are never listed. */
  readonly names: RegExp;
  /** Calls never overlap. A change during a call leads to another. */
  onFiles(files: readonly WatchedFile[]): Promise<void>;
  /** The listing or `onFiles` has failed, and will be repeated. */
  onError(error: unknown): void;
};

const ENTRIES_MAX = 4096;
/** Merges the events of one save. */
const SETTLE_MS = 200;
const RETRY_MS = 15_000;

/** Watches until the agent ends. */
export class FolderWatch {
  readonly #options: FolderWatchOptions;
  readonly #root: string;
  readonly #queue: SyncQueue;
  #watchers: FSWatcher[] = [];

  constructor(agent: NodeAgentContext, options: FolderWatchOptions) {
    this.#options = options;
    this.#root = resolve(options.root);
    this.#queue = syncQueue(agent, { name: options.name, run: () => this.#scan() });
    agent.defer(() => this.#unwatch());
  }

  /** Lists the files again within `delayMs`, also without a change. */
  scanWithin(delayMs: number): undefined {
    this.#queue.request(delayMs);
  }

  /** Each path is watched before it is read, so that no change is missed. */
  async #scan(): Promise<ReconcileResult> {
    this.#unwatch();
    try {
      let top = this.#root;
      while (!existsSync(dirname(top))) top = dirname(top);
      this.#watch(dirname(top), basename(top));
      if (top !== this.#root && existsSync(top)) this.scanWithin(SETTLE_MS);
      // `top` is a dangling symlink. Poll it: there is no inotify event when the link's target
      // appears, as when a disk is mounted.
      if (!existsSync(top) && lstatSync(top, { throwIfNoEntry: false })) this.scanWithin(RETRY_MS);
      await this.#options.onFiles(existsSync(this.#root) ? await this.#list() : []);
    } catch (error) {
      this.#options.onError(error);
      this.scanWithin(RETRY_MS);
    }
    return { kind: 'done' };
  }

  async #list(): Promise<WatchedFile[]> {
    const files: WatchedFile[] = [];
    // By inode, since links may form a cycle.
    const folders = new Map([[inodeOf(await stat(this.#root)), '']]);
    let entries = 0;
    for (const folder of folders.values()) {
      this.#watch(join(this.#root, folder));
      const names = await readdir(join(this.#root, folder));
      for (const name of names.filter((one) => !one.startsWith('.')).sort()) {
        if (++entries > ENTRIES_MAX) throw new Error(`it has more than ${ENTRIES_MAX} entries`);
        const path = join(folder, name);
        const full = join(this.#root, path);
        const isWanted = this.#options.names.test(name);
        // The folder's watch does not cover the target of a link.
        if (isWanted) this.#watch(full);
        const stats = await stat(full).catch(() => this.scanWithin(RETRY_MS));
        if (stats?.isDirectory() && !folders.has(inodeOf(stats))) folders.set(inodeOf(stats), path);
        if (stats?.isFile() && isWanted) files.push({ path, stats });
      }
    }
    return files;
  }

  #watch(path: string, only?: string): void {
    try {
      const watcher = watch(path, { persistent: false }, (_event, name) => {
        const matters = only === undefined || name === only || name === basename(path);
        if (matters) this.scanWithin(SETTLE_MS);
      });
      this.#watchers.push(watcher.on('error', () => this.scanWithin(RETRY_MS)));
    } catch {
      this.scanWithin(RETRY_MS); // The machine's inotify watches may be used up.
    }
  }

  #unwatch(): void {
    for (const watcher of this.#watchers.splice(0)) watcher.close();
  }
}

const inodeOf = ({ dev, ino }: Stats): string => `${dev}:${ino}`;
