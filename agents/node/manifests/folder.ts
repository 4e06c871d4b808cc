/** Reads and watches the manifests folder. */

import { subtle } from 'node:crypto';
import { existsSync, type FSWatcher, type Stats, watch } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';
import { type SyncQueue, syncQueue } from '../common/sync-queue.ts';

export type FolderFile = {
  /** Relative to the folder. */
  readonly path: string;
  readonly checksum: string;
  /** RFC 3339, with milliseconds. */
  readonly modified: string;
  /** True beside a file `<path>.skip`. */
  readonly skipped: boolean;
  /** The content, or the reason why it cannot be read. */
  readonly content: Buffer | Error;
};

const MANIFEST = /\.(ya?ml|json)$/i;
const FILE_MIB_MAX = 16;
const FOLDER_MIB_MAX = 64;
const ENTRIES_MAX = 4096;
const MIB = 1024 * 1024;
/** Merges the events of one save. */
const SETTLE_MS = 200;
const RETRY_MS = 15_000;

/** Reports all files at the start and after each change. A missing folder is an empty one. */
export class ManifestFolder {
  readonly #log: Logger;
  readonly #root: string;
  readonly #listener: (files: readonly FolderFile[]) => void;
  readonly #queue: SyncQueue;
  #watchers: FSWatcher[] = [];

  constructor(
    agent: NodeAgentContext,
    root: string,
    listener: (files: readonly FolderFile[]) => void,
  ) {
    this.#log = agent.log;
    this.#root = resolve(root);
    this.#listener = listener;
    this.#queue = syncQueue(agent, { name: 'manifests-folder', run: () => this.#scan() });
    agent.defer(() => this.#unwatch());
  }

  #changed(): void {
    this.#queue.request(SETTLE_MS);
  }

  /** Each path is watched before it is read, so that no change is missed. */
  async #scan(): Promise<ReconcileResult> {
    this.#unwatch();
    try {
      // The folder may appear later, or be replaced.
      let top = this.#root;
      while (!existsSync(dirname(top))) top = dirname(top);
      this.#watch(dirname(top), basename(top));
      if (top !== this.#root && existsSync(top)) this.#changed();
      this.#listener(existsSync(this.#root) ? await this.#read() : []);
    } catch (error) {
      const facts = { folder: this.#root, error: messageOf(error) };
      this.#log.warn(facts, 'the manifests folder cannot be read');
      this.#retryLater();
    }
    return { kind: 'done' };
  }

  async #read(): Promise<FolderFile[]> {
    const files: FolderFile[] = [];
    // By inode, since links may form a cycle.
    const folders = new Map([[inodeOf(await stat(this.#root)), '']]);
    let [entries, bytes] = [0, 0];
    for (const folder of folders.values()) {
      this.#watch(join(this.#root, folder));
      const names = await readdir(join(this.#root, folder));
      for (const name of names.filter((one) => !one.startsWith('.')).sort()) {
        const path = join(folder, name);
        const full = join(this.#root, path);
        const stats = await stat(full).catch(() => this.#retryLater());
        if (stats?.isDirectory() && !folders.has(inodeOf(stats))) folders.set(inodeOf(stats), path);
        if (++entries > ENTRIES_MAX || bytes > FOLDER_MIB_MAX * MIB) {
          throw new Error(`it has more than ${ENTRIES_MAX} entries or ${FOLDER_MIB_MAX} MiB`);
        }
        if (!stats?.isFile() || !MANIFEST.test(name)) continue;
        // The folder's watch does not cover the target of a link.
        this.#watch(full);
        const file = await readOne(full, stats);
        if (Buffer.isBuffer(file.content)) bytes += file.content.length;
        files.push({ ...file, path, skipped: names.includes(`${name}.skip`) });
      }
    }
    return files;
  }

  #watch(path: string, only?: string): void {
    try {
      const watcher = watch(path, { persistent: false }, (_event, name) => {
        if (only === undefined || name === only || name === basename(path)) this.#changed();
      });
      this.#watchers.push(watcher.on('error', () => this.#retryLater()));
    } catch {
      this.#retryLater(); // The machine's inotify watches may be used up.
    }
  }

  #retryLater(): undefined {
    this.#queue.request(RETRY_MS);
  }

  #unwatch(): void {
    for (const watcher of this.#watchers.splice(0)) watcher.close();
  }
}

const inodeOf = ({ dev, ino }: Stats): string => `${dev}:${ino}`;

async function readOne(path: string, stats: Stats): Promise<Omit<FolderFile, 'path' | 'skipped'>> {
  const content =
    stats.size > FILE_MIB_MAX * MIB
      ? new Error(`the file is larger than ${FILE_MIB_MAX} MiB; split it`)
      : await readFile(path).catch((error: Error) => error);
  const digest = content instanceof Error ? undefined : await subtle.digest('SHA-256', content);
  const checksum = digest ? Buffer.from(digest).toString('hex') : '';
  return { content, checksum, modified: stats.mtime.toISOString() };
}
