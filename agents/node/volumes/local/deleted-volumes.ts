/** Keeps the data of deleted local volumes: <parent>/<name> becomes <parent>/deleted/<name>. */

import { chmod, mkdir, opendir, readdir, readFile, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Reconciler } from '../../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../../src/client/types.ts';
import { KeyedMutex } from '../../../../src/lib/keyed-mutex.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { requireUnmounted } from '../../../../src/lib/linux/remove-tree.ts';
import { exists, ifMissing } from '../../../../src/lib/missing-files.ts';
import { syncDirectory, writePrivateFile } from '../../../../src/lib/private-file.ts';
import { KEEP_MS_DEFAULT } from '../../../../src/resources/core/volumes/retention.ts';
import { deletionFor, parseDeletion } from '../../../../src/resources/storage/deleted-volumes.ts';
import { Countdown } from '../../../common/countdown.ts';
import type { PersistentVolume } from '../../../common/kinds.ts';
import type { DeletedLocalVolume } from '../../../common/local-volume-report.ts';
import type { NodeAgentContext } from '../../common/node-agent.ts';
import { DELETED_DIRECTORY } from '../../common/volume-directory.ts';
import type { KeptData, VolumeDisk } from '../../common/volume-disk.ts';
import { removeVolumeData } from '../remove-volume-data.ts';
import { isOwnName, needsData } from './provisioning.ts';

type Deps = NodeAgentContext & { readonly disk: VolumeDisk };
/**
 * The content of <name>.json beside the data. `bytes` is absent until the data has been measured.
 */
type Entry = DeletedLocalVolume & { readonly bytes?: number };

/** Ends the name of a directory that is being removed, and must not come back. */
const PARTIAL = '.partial';
/**
 * A mode that marks a directory as being removed. It replaces the suffix PARTIAL on a full disk,
 * where even a rename may need a block. The mode has no other use.
 */
const PARTIAL_MODE = 0o5700;
const COUNT_DEADLINE_MS = 60_000;
/** Each deleted volume is checked this often, since an operator may remove its data by hand. */
const RECHECK_MS = 60_000;

/** The deleted volumes of one parent directory, which may be a disk of its own. */
export class DeletedVolumes {
  readonly #deps: Deps;
  readonly #root: string;
  readonly #entries = new Map<string, Entry>();
  readonly #mutex = new KeyedMutex();
  readonly #countdown: Countdown;
  #reconciler: Reconciler | undefined;

  constructor(deps: Deps, parent: string) {
    this.#deps = deps;
    this.#root = join(parent, DELETED_DIRECTORY);
    this.#countdown = new Countdown(deps.clock);
  }

  /** Starts tracking the deleted volumes that are on the disk. Idempotent. */
  async load(): Promise<void> {
    const files = await readdir(this.#root).catch(ifMissing([]));
    const names = new Set(files.map((file) => file.replace(/\..*/, '')).filter(isOwnName));
    for (const name of names) if (!this.#entries.has(name)) this.#follow(name);
  }

  list(): readonly DeletedLocalVolume[] {
    return [...this.#entries.values()];
  }

  kept(): readonly KeptData[] {
    return [...this.#entries.values()].map(({ name, claim, deletedAt, bytes = 0 }) => ({
      name,
      claim,
      deletedAt,
      bytes,
      path: this.#pathOf(name),
      giveUp: () =>
        this.#locked(name, () => this.#maybeRemove(name)).finally(() => this.#follow(name)),
    }));
  }

  /**
   * Moves the volume's data to deleted/, unless it is empty or not to be kept, or the disk is full.
   * Idempotent.
   */
  async maybeKeep(volume: PersistentVolume): Promise<void> {
    const { name } = volume.metadata;
    const deletion = deletionFor(volume, this.#deps.clock.nowMs());
    const home = this.#homeOf(name);
    if (deletion === undefined || (await isEmpty(home))) return;
    if (((await stat(home)).mode & 0o7777) === PARTIAL_MODE) return;
    await requireUnmounted(home);
    await this.#locked(name, async () => {
      this.#countdown.forget(name);
      this.#follow(name);
      await mkdir(this.#root, { recursive: true, mode: 0o700 });
      await this.#save({ ...deletion, name, local: volume.spec.local });
      await move(home, this.#pathOf(name));
    }).catch(async (error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOSPC') throw error;
      // The disk is full, so the caller now removes the data. Mark the directory first: if the
      // removal is interrupted, there is room again, and the next attempt would keep the incomplete
      // rest.
      await chmod(home, PARTIAL_MODE);
      await syncDirectory(home);
    });
  }

  /** True if the data of the volume `name` is here. */
  has(name: string): Promise<boolean> {
    return exists(this.#pathOf(name));
  }

  /** Moves the data back. Rejects if other data is in its place. */
  bringBack(name: string): Promise<void> {
    return this.#locked(name, async () => {
      this.#follow(name);
      await move(this.#pathOf(name), this.#homeOf(name));
      this.#deps.log.info({ volume: name }, 'brought a deleted volume back');
    });
  }

  #follow(name: string): void {
    this.#reconciler ??= this.#deps.reconcile({
      name: `deleted-${basename(dirname(this.#root))}`,
      watches: [],
      reconcile: (key) => this.#locked(key, () => this.#tend(key)),
    });
    this.#reconciler.add(name);
  }

  async #tend(name: string): Promise<ReconcileResult> {
    const { disk, signal } = this.#deps;
    const path = this.#pathOf(name);
    if (!(await exists(path))) {
      this.#entries.delete(name);
      this.#countdown.forget(name);
      await removeVolumeData(path + PARTIAL, signal);
      await rm(`${path}.json`, { force: true });
      disk.changed();
      return { kind: 'done' };
    }
    const entry = await this.#read(name);
    const isKnown = isDeepStrictEqual(entry, this.#entries.get(name));
    this.#entries.set(name, entry);
    if (!isKnown) disk.changed();
    const step = this.#countdown.next(name, entry.remainingMs);
    if (step.kind === 'expired') {
      if (!(await this.#maybeRemove(name))) return { kind: 'again', afterMs: RECHECK_MS };
    } else if (step.kind === 'store') {
      await this.#save({ ...entry, remainingMs: step.remainingMs });
    } else if (entry.bytes === undefined) {
      await this.#save({ ...entry, bytes: await countBytes(path, signal) });
    } else {
      return { kind: 'again', afterMs: Math.min(step.afterMs, RECHECK_MS) };
    }
    return { kind: 'again', afterMs: 0 };
  }

  /**
   * Removes the kept data, unless a PersistentVolume needs it again. This needs no quorum, since no
   * pod has used the data since its deletion.
   */
  async #maybeRemove(name: string): Promise<boolean> {
    const { client, nodeName, signal, log } = this.#deps;
    const path = this.#pathOf(name);
    const volume = client.informer('PersistentVolume').get({ name });
    if (needsData(volume, nodeName) || !(await exists(path))) return false;
    await move(path, path + PARTIAL);
    this.#entries.delete(name);
    await removeVolumeData(path + PARTIAL, signal);
    log.info({ volume: name }, 'removed the data of a deleted volume');
    return true;
  }

  /** Reads a volume's record. If it is damaged, the data is kept for the default time from now. */
  async #read(name: string): Promise<Entry> {
    const text = await readFile(`${this.#pathOf(name)}.json`, 'utf8').catch(ifMissing(undefined));
    const deletion = parseDeletion(text) ?? {
      claim: '',
      keptUntil: '',
      storageClass: '',
      storage: '',
      accessModes: [],
      deletedAt: new Date(this.#deps.clock.nowMs()).toISOString(),
      remainingMs: KEEP_MS_DEFAULT,
    };
    return { local: undefined, ...deletion, name };
  }

  #save(entry: Entry): Promise<void> {
    return writePrivateFile(`${this.#pathOf(entry.name)}.json`, JSON.stringify(entry));
  }

  async #locked<T>(name: string, work: () => Promise<T>): Promise<T> {
    const end = await this.#mutex.take(name, this.#deps.signal);
    return work().finally(end);
  }

  #pathOf(name: string): string {
    return join(this.#root, name);
  }

  #homeOf(name: string): string {
    return join(dirname(this.#root), name);
  }
}

async function move(from: string, to: string): Promise<void> {
  await rename(from, to);
  for (const parent of new Set([dirname(to), dirname(from)])) await syncDirectory(parent);
}

/** True also for a missing directory. */
export async function isEmpty(path: string): Promise<boolean> {
  const directory = await opendir(path).catch(ifMissing(undefined));
  return !(await directory?.read().finally(() => directory.close()));
}

/**
 * The disk space that the data takes. It is 0 if `du` fails or is too slow, so that space that
 * could not be measured is not promised to new volumes.
 */
async function countBytes(path: string, signal: AbortSignal): Promise<number> {
  const options = { deadlineMs: COUNT_DEADLINE_MS, signal };
  const output = await runCommand('du', ['-sxB1', '--', path], options).catch(() => '0');
  signal.throwIfAborted();
  return Number.parseInt(output, 10);
}
