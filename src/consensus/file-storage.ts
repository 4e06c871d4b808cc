/**
 * Durable storage in a directory: `wal/` with the log's segments, `snapshots/`, and `lock`, which
 * names the process that uses it. Directories are 0700, files 0600: the state contains all Secrets
 * of the cluster.
 */

import { chmod, mkdir, readFile, unlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { LogIndex } from '../../raft/types.ts';
import { REJOIN_REMEDY, SkeinError } from '../lib/errors.ts';
import { invariant } from '../lib/invariant.ts';
import { readProcessStat } from '../lib/linux/process-stat.ts';
import { SnapshotFiles } from './snapshot/files.ts';
import type { Storage, StoredState } from './storage.ts';
import { LogReplay } from './wal/log-replay.ts';
import { WriteAheadLog, type WriteAheadLogOptions } from './wal/write-ahead-log.ts';

export type FileStorageOptions = Omit<WriteAheadLogOptions, 'directory'> & {
  /** Created if missing. */
  readonly directory: string;
};

/** Returns the directory of the log's segments. */
export const walDirectory = (directory: string): string => join(directory, 'wal');

/**
 * Creates storage in `options.directory`. `open` refuses a directory of another node or cluster.
 */
export function createFileStorage(options: FileStorageOptions): Storage {
  const segments = walDirectory(options.directory);
  const snapshotDirectory = join(options.directory, 'snapshots');
  const lock = join(options.directory, 'lock');
  const snapshots = new SnapshotFiles(snapshotDirectory, options);
  let log: WriteAheadLog | undefined;
  const opened = (): WriteAheadLog => {
    invariant(log !== undefined, 'storage is opened before it is used');
    return log;
  };
  return {
    async open() {
      for (const directory of [options.directory, segments, snapshotDirectory]) {
        await mkdir(directory, { recursive: true, mode: 0o700 });
        await chmod(directory, 0o700);
      }
      await takeLock(lock);
      const snapshot = await snapshots.open();
      const replay = new LogReplay();
      log = await WriteAheadLog.open({ ...options, directory: segments }, replay);
      const state = complete(replay.finish(snapshot), options.directory);
      if (replay.isVoid(snapshot)) {
        await log.append({ reset: snapshot, entries: [], hardState: state.hardState });
      }
      return state;
    },
    append: (batch) => opened().append(batch),
    compact: (upTo) => opened().compact(upTo),
    roll: (upTo) => opened().roll(upTo),
    oldest: async () => ({
      entry: opened().oldestIndex as LogIndex | undefined,
      snapshot: (await snapshots.oldestIndex()) as LogIndex | undefined,
    }),
    writeSnapshot: (meta) => snapshots.write(meta),
    snapshotBytes: () => snapshots.newestBytes,
    readSnapshot: () => snapshots.read(),
    incoming: snapshots.incoming,
    async close() {
      await log?.close();
      await unlink(lock).catch(() => {});
    },
  };
}

/**
 * Checks that log and snapshot are contiguous and contain everything known to be committed. Throws
 * data-damaged.
 */
export function complete(state: StoredState | undefined, directory: string): StoredState {
  if (state === undefined)
    throw incomplete(directory, 'entries between snapshot and log are missing');
  const last = state.entries.at(-1)?.index ?? state.snapshot?.index ?? 0;
  const commit = state.hardState?.commit ?? 0;
  if (commit > last) throw incomplete(directory, `entries ${last + 1} to ${commit} are missing`);
  return state;
}

function incomplete(directory: string, why: string): SkeinError {
  return new SkeinError(
    'data-damaged',
    `the log in ${directory} is incomplete: ${why}; ${REJOIN_REMEDY}`,
  );
}

/**
 * Locks the directory: two processes writing one log would destroy it. A lock of a dead process is
 * taken over.
 */
async function takeLock(path: string): Promise<void> {
  const mine = `${process.pid} ${(await readProcessStat(process.pid))?.startTime}\n`;
  for (let attempt = 0; attempt < 3; attempt++) {
    try {
      await writeFile(path, mine, { flag: 'wx', mode: 0o600 });
      return;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    }
    const [pid = '', start] = (await readFile(path, 'utf8').catch(() => '')).trim().split(' ');
    const holder = await readProcessStat(Number(pid));
    if (holder !== undefined && holder.startTime === start && holder.pid !== process.pid) {
      const text = `${path}: process ${pid} uses this data directory; stop it first`;
      throw new SkeinError('config-invalid', text);
    }
    await unlink(path).catch(() => {});
  }
  throw new SkeinError('config-invalid', `${path}: the lock could not be taken`);
}
