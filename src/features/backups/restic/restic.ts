/** The commands of restic that backups and restores use; from version 0.14 on. */

import { stat } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { SkeinError } from '../../../lib/errors.ts';
import { ResticError } from './failure.ts';
import { type Invocation, type ResticOptions, runRestic } from './process.ts';
import type { Ownership, RepositoryAccess } from './schemas.ts';

export type Snapshot = {
  readonly id: string;
  /** RFC 3339, by the writer's clock and in its zone. */
  readonly time: string;
  readonly tags?: readonly string[];
  /** The snapshot's former id, if restic has rewritten it, as `restic repair` does. */
  readonly original?: string;
};

export type Saved = {
  /** The snapshot's id. restic 0.14 reports only its first eight digits. */
  readonly snapshot: string;
  readonly bytes: number;
};

export type SavedDirectory = Saved & { readonly root: Ownership };

/** How much a volume holds, as far as that is known. Its entries are files, folders and links. */
export type Contents = { readonly bytes?: number; readonly entries?: number | undefined };

export type Inventory = {
  readonly snapshots: readonly Snapshot[];
  /** The ids of the snapshots that are there and cannot be read. */
  readonly unreadable: readonly string[];
};

type Summary = {
  readonly snapshot_id?: string;
  readonly total_bytes_processed?: number;
};

const OUTPUT_BYTES_MAX = 32 * 1024 * 1024;
/** How long a command that reads a few small files may go without output. */
const PROBE_SILENCE_MS = 120_000;
/** The same limit for a command that first loads all snapshots, or the repository's index. */
const READ_SILENCE_MS = 900_000;
const BACKUP = ['backup', '--json', '--quiet', '--host=skein'];

/**
 * One repository. Methods reject with the errors of `runRestic`. Methods that only read take no
 * lock, so they work with read-only credentials, and despite a lock left by a site that was
 * destroyed during a prune.
 */
export class Restic {
  readonly #access: RepositoryAccess;
  readonly #options: ResticOptions;

  constructor(access: RepositoryAccess, options: ResticOptions) {
    this.#access = access;
    this.#options = options;
  }

  /** The same repository, with commands that also end at `signal`. */
  until(signal: AbortSignal): Restic {
    const both = AbortSignal.any([signal, this.#options.signal ?? signal]);
    return new Restic(this.#access, { ...this.#options, signal: both });
  }

  /** Creates the repository if the server says that none is there. True if it did. */
  async initIfAbsent(): Promise<boolean> {
    try {
      await this.#text({ args: ['cat', '--no-lock', 'config'], silenceMsMax: PROBE_SILENCE_MS });
      return false;
    } catch (error) {
      if (!(error instanceof ResticError && error.reason === 'NoRepository')) throw error;
    }
    await this.#text({ args: ['init'], silenceMsMax: PROBE_SILENCE_MS });
    return true;
  }

  /**
   * Saves the entries of `directory` as the root of a snapshot. Only files that have changed since
   * the snapshot `parent` are read.
   */
  async backupDirectory(
    directory: string,
    { tags, parent }: { readonly tags: readonly string[]; readonly parent?: string | undefined },
  ): Promise<SavedDirectory> {
    const { uid, gid, mode } = await stat(directory);
    const root = { uid, gid, mode: mode & 0o7777 };
    // Name the parent, or disable it with --force. restic's own search for a parent would find the
    // snapshot of another directory, and fails if any snapshot is unreadable.
    const flags = [...tagFlags(tags), parent === undefined ? '--force' : `--parent=${parent}`];
    const args = [...BACKUP, ...flags, '.'];
    let output = '';
    try {
      for await (const chunk of this.#run({ args, directory: { path: directory, access: 'ro' } })) {
        output = (output + chunk).slice(-OUTPUT_BYTES_MAX);
      }
    } catch (error) {
      if (!(error instanceof ResticError && error.reason === 'FilesVanished')) throw error;
    }
    return { ...savedIn(output), root };
  }

  /** Saves `input` as the one file of a snapshot. If `input` throws, there is no snapshot. */
  async backupStream(
    input: NonNullable<Invocation['input']>,
    { tags, file }: { readonly tags: readonly string[]; readonly file: string },
  ): Promise<Saved> {
    const args = [...BACKUP, ...tagFlags(tags), '--stdin', `--stdin-filename=${file}`];
    let bytes = 0;
    async function* counted(): AsyncGenerator<Uint8Array> {
      for await (const chunk of input) {
        bytes += chunk.length;
        yield chunk;
      }
    }
    const saved = savedIn(await this.#text({ args, input: counted() }));
    if (saved.bytes === bytes) return saved;
    throw new SkeinError('command-failed', `restic has saved ${saved.bytes} of ${bytes} bytes`);
  }

  /** The snapshots that have all of `tags`. Omits unreadable ones, which `inventory` reports. */
  async snapshots(tags: readonly string[]): Promise<Snapshot[]> {
    const args = ['snapshots', '--no-lock', '--json', ...tagFlags(tags)];
    const text = await this.#text({ args, silenceMsMax: READ_SILENCE_MS });
    return (JSON.parse(text) as Snapshot[] | null) ?? [];
  }

  /** All snapshots as the repository has them now, whatever the cache holds. */
  async inventory(): Promise<Inventory> {
    const ids = await this.#list('snapshots');
    const snapshots = await this.#withoutCache().snapshots([]);
    const skipped = new Set(ids).difference(new Set(snapshots.map(({ id }) => id)));
    // List again: a skipped snapshot is not damaged if another site has just removed it.
    const left = skipped.size > 0 ? await this.#list('snapshots') : [];
    return { snapshots, unreadable: left.filter((id) => skipped.has(id)) };
  }

  /** Counts a snapshot's files, folders and symbolic links. Rejects if a folder cannot be read. */
  async countEntries(snapshot: string): Promise<number> {
    const args = ['ls', '--no-lock', '--json', '--', snapshot];
    let [entries, rest] = [0, ''];
    for await (const chunk of this.#run({ args, silenceMsMax: READ_SILENCE_MS })) {
      const lines = (rest + chunk).split('\n');
      rest = lines.pop() ?? '';
      entries += lines.filter((line) => /"type":"(file|dir|symlink)"/.test(line)).length;
    }
    return entries;
  }

  /**
   * Yields one file of a snapshot, or without `file` the whole snapshot as a tar archive. The
   * output may be incomplete without an error; `read-part.ts` checks it.
   */
  dump(snapshot: string, file = ''): AsyncGenerator<Buffer> {
    const args = ['dump', '--no-lock', '--quiet', '--', snapshot, `/${file}`];
    return this.#run({ args, silenceMsMax: READ_SILENCE_MS });
  }

  /** A small file of a snapshot. */
  read(snapshot: string, file: string): Promise<string> {
    return textOf(this.dump(snapshot, file));
  }

  /** Writes the files of a snapshot into `directory`, and compares them with their hashes. */
  async restore(snapshot: string, directory: string): Promise<void> {
    // Reach the target through the working directory, a private mount that follows no symbolic
    // links. The target's absolute path would bypass that mount.
    const target = `--target=/proc/self/cwd/${basename(directory)}`;
    const args = ['restore', '--no-lock', '--quiet', '--verify', target, '--', snapshot];
    await this.#text({ args, directory: { path: dirname(directory), access: 'rw' } });
  }

  /** Removes snapshots. Their data stays until `prune`. */
  async forget(snapshots: readonly string[]): Promise<void> {
    if (snapshots.length === 0) return;
    await this.#withoutCache().#text({ args: ['forget', '--quiet', '--', ...snapshots] });
    // restic skips a snapshot that it cannot read, and exits with 0.
    const [left] = new Set(await this.#list('snapshots')).intersection(new Set(snapshots));
    if (left) throw new SkeinError('command-failed', `restic has not removed snapshot ${left}`);
  }

  async prune(): Promise<void> {
    await this.#text({ args: ['prune', '--quiet'] });
  }

  /** Verifies the structure, from the cache where it can, and reads `dataPercent` of the data. */
  async check(dataPercent = 0): Promise<void> {
    const subset = dataPercent > 0 ? [`--read-data-subset=${dataPercent}%`] : [];
    const args = ['check', '--no-lock', '--with-cache', '--quiet', ...subset];
    await this.#text({ args, silenceMsMax: READ_SILENCE_MS });
  }

  /** Removes the locks of this host's dead processes, and those not renewed for 30 minutes. */
  async unlock(): Promise<void> {
    await this.#text({ args: ['unlock'], silenceMsMax: PROBE_SILENCE_MS });
  }

  /** Removes all locks, also those of live processes. */
  async unlockAll(): Promise<void> {
    await this.#text({ args: ['unlock', '--remove-all'], silenceMsMax: PROBE_SILENCE_MS });
  }

  /** The ids of the locks. A live restic replaces its lock by a new one every five minutes. */
  locks(): Promise<string[]> {
    return this.#list('locks');
  }

  #withoutCache(): Restic {
    return new Restic(this.#access, { ...this.#options, cacheDir: undefined });
  }

  /** The names of the repository's files of one kind. None of them is opened. */
  async #list(kind: 'locks' | 'snapshots'): Promise<string[]> {
    const args = ['list', '--no-lock', '--quiet', kind];
    return (await this.#text({ args, silenceMsMax: PROBE_SILENCE_MS })).match(/^\w{64}$/gm) ?? [];
  }

  #run(invocation: Invocation): AsyncGenerator<Buffer> {
    return runRestic(this.#access, this.#options, invocation);
  }

  #text(invocation: Invocation): Promise<string> {
    return textOf(this.#run(invocation));
  }
}

const tagFlags = (tags: readonly string[]): string[] =>
  tags.length === 0 ? [] : [`--tag=${tags.join(',')}`];

async function textOf(output: AsyncIterable<Buffer>): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of output) {
    bytes += chunk.length;
    if (bytes > OUTPUT_BYTES_MAX) {
      throw new SkeinError('command-failed', `restic printed more than ${OUTPUT_BYTES_MAX} bytes`);
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

function savedIn(output: string): Saved {
  const line = output.split('\n').findLast((one) => one.includes('"message_type":"summary"'));
  const summary = JSON.parse(line ?? '{}') as Summary;
  const { snapshot_id: snapshot, total_bytes_processed = 0 } = summary;
  if (!snapshot) throw new SkeinError('command-failed', 'restic has reported no snapshot');
  return { snapshot, bytes: total_bytes_processed };
}
