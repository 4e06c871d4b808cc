/** Takes over the logs of removed containers, compresses them, and deletes what exceeds a limit. */

import { type FileHandle, open, rm, stat, utimes } from 'node:fs/promises';
import { join } from 'node:path';
import { formerLogsLink, keptLogsName } from '../../../../agents/node/common/container-logs.ts';
import type { GiveUpWhile } from '../../../../agents/node/common/volume-disk.ts';
import { logRootOf } from '../../../../agents/node/pods/runtime/logs/log-formats.ts';
import { beyondHeadroom } from '../../../../agents/node/volumes/deleted-space.ts';
import type { Clock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { KeyedMutex } from '../../../lib/keyed-mutex.ts';
import type { Logger } from '../../../lib/logger.ts';
import { ifMissing } from '../../../lib/missing-files.ts';
import { writePrivateFile } from '../../../lib/private-file.ts';
import { pipeThrough } from '../lines/pipeline.ts';
import { folderOf, linkRun, readRecord } from './kept-files.ts';
import { hasFormer, moveFormer, placeKeptLogs } from './kept-place.ts';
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
  /** The runs in the former runtime's folder. */
  readonly #former: Ledger;
  readonly #locks = new KeyedMutex();
  #packing: AbortController | undefined;

  constructor({ clock, log }: { clock: Clock; log: Logger }, options: KeeperOptions) {
    this.#clock = clock;
    this.#log = log;
    this.#options = options;
    this.#ledger = new Ledger(options.link);
    this.#former = new Ledger(formerLogsLink(options.link));
  }

  /** Resolves when a power cut can no longer lose the files. It does not wait for `upkeep`. */
  async keep(record: RunRecord, logPath: string): Promise<void> {
    const { link, nodeName, filesMax } = this.#options;
    const target = join(logRootOf(logPath), keptLogsName(nodeName));
    await this.#locked('link', async () => {
      if (!(await placeKeptLogs(link, target))) return;
      this.#ledger.invalidate();
      this.#former.invalidate();
    });
    await this.#ledger.adding(record, async () => {
      if (await readRecord(folderOf(link, record))) return;
      await linkRun(link, record, { logPath, filesMax });
    });
  }

  /** Drops what exceeds a limit, and compresses or moves one file or run. */
  upkeep(signal: AbortSignal): Promise<Upkeep> {
    const { bytesMax, ageMsMax, reserveBytes } = this.#options;
    return this.#locked('ledger', async () => {
      const ledgers = await this.#ledgers();
      for (const ledger of ledgers) await ledger.refresh();
      // An age limit of 0 turns keeping off, whatever the time is.
      const isAgeKnown = ageMsMax === 0 || !this.#clock.isInDoubt?.();
      const expiredMs = isAgeKnown ? this.#clock.nowMs() - ageMsMax : 0;
      const files = () => ledgers.flatMap((ledger) => ledger.files());
      const expired = files().filter(({ endedAtMs }) => endedAtMs < expiredMs);
      await dropFrom(ledgers, expired);
      const { waiting = [], settled = [] } = Object.groupBy(files(), (file) => file.state);
      await dropFrom(ledgers, decideDrops(settled, bytesMax));
      await dropFrom(ledgers, decideDrops(waiting, bytesMax > 0 ? BACKLOG_BYTES_MAX : 0));
      for (const ledger of ledgers) {
        await this.#dropWhile(
          ledger,
          async () => (await beyondHeadroom(ledger.root)) < reserveBytes,
        );
        await ledger.forgetDrops(expiredMs);
      }
      for (const ledger of ledgers) {
        for (const file of ledger.files()) {
          // While the runtime still has its link to the file, ours takes no extra space, and the
          // file may grow.
          if (file.state === 'settled' || (await linksOf(file)) > 1) continue;
          await this.#pack(ledger, file, signal);
          return 'busy';
        }
      }
      if (await this.#moveFormer()) return 'busy';
      return ledgers.every(({ isEmpty }) => isEmpty) ? 'empty' : 'resting';
    });
  }

  readonly giveUpWhile: GiveUpWhile = async (path, isShort) => {
    for (const ledger of await this.#ledgers()) {
      const own = await stat(ledger.root).catch(ifMissing(undefined));
      if (own?.dev !== (await stat(path)).dev) continue;
      // Stop gzip, which holds the lock and may be slow on a busy node: evictions wait for this call.
      this.#packing?.abort();
      await this.#locked('ledger', async () => {
        await ledger.refresh();
        await this.#dropWhile(ledger, isShort);
      });
    }
  };

  /** The ledgers of the folders that exist, the one with the older runs first. */
  async #ledgers(): Promise<Ledger[]> {
    return (await hasFormer(this.#options.link)) ? [this.#former, this.#ledger] : [this.#ledger];
  }

  async #dropWhile(ledger: Ledger, isShort: () => Promise<boolean>): Promise<void> {
    let bytes = 0;
    while (ledger.files().length > 0 && (await isShort())) {
      const goal = bytes + GIVE_UP_BYTES;
      const drops: LedgerFile[] = [];
      for (const file of dropOrder(ledger.files())) {
        if (bytes >= goal) break;
        drops.push(file);
        bytes += file.bytes;
      }
      await ledger.drop(drops);
    }
    if (bytes > 0) this.#log.warn({ bytes }, 'gave up kept logs, since their space was needed');
  }

  /** A file that cannot be compressed stays as it is, and counts with its full size. */
  async #pack(ledger: Ledger, file: LedgerFile, signal: AbortSignal): Promise<void> {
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
    await ledger.settle(file);
  }

  /** A run that cannot be moved stays where searches find it, and the next upkeep tries again. */
  #moveFormer(): Promise<boolean> {
    const { link, reserveBytes } = this.#options;
    const ledgers = { current: this.#ledger, former: this.#former };
    return moveFormer(link, ledgers, reserveBytes).catch((error: unknown) => {
      this.#log.warn(
        { error: messageOf(error) },
        'cannot move the kept logs of the former runtime',
      );
      return false;
    });
  }

  async #locked<T>(key: 'link' | 'ledger', work: () => Promise<T>): Promise<T> {
    const release = await this.#locks.take(key);
    return work().finally(release);
  }
}

async function dropFrom(ledgers: readonly Ledger[], files: readonly LedgerFile[]): Promise<void> {
  for (const ledger of ledgers)
    await ledger.drop(files.filter(({ path }) => path.startsWith(`${ledger.root}/`)));
}

const linksOf = ({ path }: LedgerFile): Promise<number> =>
  stat(path).then(({ nlink }) => nlink, ifMissing(0));
