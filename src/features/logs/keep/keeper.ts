/** Takes over the logs of removed containers, compresses them, and deletes what exceeds a limit. */

import {
  type FileHandle,
  mkdir,
  open,
  readlink,
  rename,
  rm,
  stat,
  symlink,
  utimes,
} from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { keptLogsName } from '../../../../agents/node/common/container-logs.ts';
import type { GiveUpWhile } from '../../../../agents/node/common/volume-disk.ts';
import { logRootOf } from '../../../../agents/node/pods/runtime/logs/log-formats.ts';
import { beyondHeadroom } from '../../../../agents/node/volumes/deleted-space.ts';
import type { Clock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { KeyedMutex } from '../../../lib/keyed-mutex.ts';
import type { Logger } from '../../../lib/logger.ts';
import { exists, ifMissing } from '../../../lib/missing-files.ts';
import { syncDirectory, writePrivateFile } from '../../../lib/private-file.ts';
import { pipeThrough } from '../lines/pipeline.ts';
import { folderOf, linkRun, readRecord } from './kept-files.ts';
import { Ledger, type LedgerFile } from './ledger.ts';
import { decideDrops, dropOrder } from './retention.ts';
import type { RunRecord } from './run-record.ts';

export type KeeperOptions = {
  /** The symlink to the kept logs. */
  readonly link: string;
  readonly nodeName: string;
  readonly bytesMax: number;
  readonly ageMsMax: number;
  /**
   * The free space that the keeper leaves on the disk, in addition to the disk's usual headroom.
   */
  readonly reserveBytes: number;
  /** The number of files at which a rotation deletes a container's oldest. */
  readonly filesMax: number;
};

/** `busy`: there is more to do at once. `empty`: nothing is kept. */
export type Upkeep = 'busy' | 'resting' | 'empty';

/** The limit for files that wait for gzip. They use only space that the runtime's logs used before. */
const BACKLOG_BYTES_MAX = 1024 ** 3;
/** When space is short, about this much is deleted before the free space is measured again. */
const GIVE_UP_BYTES = 4 * 1024 ** 2;
const GZIP = { stages: ['gzip -cn'], cpuSeconds: 600 };

export class Keeper {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #options: KeeperOptions;
  readonly #ledger: Ledger;
  readonly #locks = new KeyedMutex();
  #packing: AbortController | undefined;

  constructor({ clock, log }: { clock: Clock; log: Logger }, options: KeeperOptions) {
    this.#clock = clock;
    this.#log = log;
    this.#options = options;
    this.#ledger = new Ledger(options.link);
  }

  /** Resolves when a power cut can no longer lose the files. It does not wait for `upkeep`. */
  async keep(record: RunRecord, logPath: string): Promise<void> {
    const { link, filesMax } = this.#options;
    await this.#locked('link', () => this.#linkBeside(logPath));
    await this.#ledger.adding(record, async () => {
      if (await readRecord(folderOf(link, record))) return;
      await linkRun(link, record, { logPath, filesMax });
    });
  }

  /** Drops what exceeds a limit, and compresses one file. */
  upkeep(signal: AbortSignal): Promise<Upkeep> {
    const { link, bytesMax, ageMsMax, reserveBytes } = this.#options;
    const ledger = this.#ledger;
    return this.#locked('ledger', async () => {
      await ledger.refresh();
      // An age limit of 0 turns keeping off, whatever the time is.
      const isAgeKnown = ageMsMax === 0 || !this.#clock.isInDoubt?.();
      const expiredMs = isAgeKnown ? this.#clock.nowMs() - ageMsMax : 0;
      await ledger.drop(ledger.files().filter(({ endedAtMs }) => endedAtMs < expiredMs));
      const { waiting = [], settled = [] } = Object.groupBy(ledger.files(), (file) => file.state);
      await ledger.drop(decideDrops(settled, bytesMax));
      await ledger.drop(decideDrops(waiting, bytesMax > 0 ? BACKLOG_BYTES_MAX : 0));
      await this.#dropWhile(async () => (await beyondHeadroom(link)) < reserveBytes);
      await ledger.forgetDrops(expiredMs);
      for (const file of ledger.files()) {
        // While the runtime still has its link to the file, ours takes no extra space, and the file may
        // grow.
        if (file.state === 'settled' || (await linksOf(file)) > 1) continue;
        await this.#pack(file, signal);
        return 'busy';
      }
      return ledger.isEmpty ? 'empty' : 'resting';
    });
  }

  readonly giveUpWhile: GiveUpWhile = async (path, isShort) => {
    const own = await stat(this.#options.link).catch(ifMissing(undefined));
    if (own?.dev !== (await stat(path)).dev) return;
    // Stop gzip, which holds the lock and may be slow on a busy node: evictions wait for this call.
    this.#packing?.abort();
    await this.#locked('ledger', async () => {
      await this.#ledger.refresh();
      await this.#dropWhile(isShort);
    });
  };

  async #dropWhile(isShort: () => Promise<boolean>): Promise<void> {
    let bytes = 0;
    while (this.#ledger.files().length > 0 && (await isShort())) {
      const goal = bytes + GIVE_UP_BYTES;
      const drops: LedgerFile[] = [];
      for (const file of dropOrder(this.#ledger.files())) {
        if (bytes >= goal) break;
        drops.push(file);
        bytes += file.bytes;
      }
      await this.#ledger.drop(drops);
    }
    if (bytes > 0) this.#log.warn({ bytes }, 'gave up kept logs, since their space was needed');
  }

  /** A file that cannot be compressed stays as it is, and counts with its full size. */
  async #pack(file: LedgerFile, signal: AbortSignal): Promise<void> {
    const { path, writtenAtMs } = file;
    this.#packing = new AbortController();
    const stop = AbortSignal.any([signal, this.#packing.signal]);
    let input: FileHandle | undefined;
    try {
      input = await open(path);
      await writePrivateFile(`${path}.gz`, pipeThrough(input, GZIP, stop));
      await utimes(`${path}.gz`, writtenAtMs / 1000, writtenAtMs / 1000);
      await rm(path);
    } catch (error) {
      if (stop.aborted) return;
      this.#log.warn({ path, error: messageOf(error) }, 'cannot compress a kept log');
    } finally {
      await input?.close();
    }
    await this.#ledger.settle(file);
  }

  /**
   * Creates the folder for kept logs beside the runtime's logs, and points the symlink to it. The
   * folder must be there because a hard link cannot cross file systems.
   */
  async #linkBeside(logPath: string): Promise<void> {
    const { link, nodeName } = this.#options;
    const target = join(logRootOf(logPath), keptLogsName(nodeName));
    if ((await readlink(link).catch(ifMissing(''))) === target && (await exists(target))) return;
    // Create the symlink before the folder, since `skein reset` finds the folder through it.
    await rm(`${link}.new`, { force: true });
    await symlink(target, `${link}.new`);
    await rename(`${link}.new`, link);
    await mkdir(target, { recursive: true, mode: 0o700 });
    await Promise.all([link, target].map((path) => syncDirectory(dirname(path))));
    this.#ledger.invalidate();
  }

  async #locked<T>(key: 'link' | 'ledger', work: () => Promise<T>): Promise<T> {
    const release = await this.#locks.take(key);
    return work().finally(release);
  }
}

const linksOf = ({ path }: LedgerFile): Promise<number> =>
  stat(path).then(({ nlink }) => nlink, ifMissing(0));
