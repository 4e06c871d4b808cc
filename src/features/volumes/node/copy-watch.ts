/** Polls what changes without any event: a copy's files, and its mounted file system. */

import { messageOf } from '../../../lib/errors.ts';
import {
  copyOn,
  type ReplicatedVolume,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import { isBehind } from '../kinds/generations.ts';
import type { CopyFiles } from './copy-files.ts';
import type { MonitorDeps } from './link-monitor.ts';
import type { Session } from './session.ts';
import type { Disk } from './steps.ts';
import { maybeRestoreSynchronous } from './write-through.ts';

type WatchDeps = MonitorDeps & { readonly wake: () => void };

export const CHECK_INTERVAL_MS = 5000;
/**
 * A new generation is written at most once in this many checks, because each costs a Raft write. An
 * image that is reverted to a moment within the latest generation is therefore not detected.
 */
const CHECKS_PER_GENERATION = 2;

export class CopyWatch {
  readonly #deps: WatchDeps;
  readonly #files: CopyFiles;
  /** What the keeper's last step has seen. */
  #seen: { readonly verdict: string; hasChanged: boolean } | undefined;
  /**
   * When the next check is due. Infinity during a check, so that checks do not pile up on a hanging
   * disk.
   */
  #dueMs = 0;
  #checks = 0;

  constructor(deps: WatchDeps, files: CopyFiles) {
    this.#deps = deps;
    this.#files = files;
  }

  /** True if a check has found that the copy's files changed since the last `observe`. */
  get hasChanged(): boolean {
    return this.#seen?.hasChanged ?? false;
  }

  /** The copy as it is now. Later checks compare with this. */
  async observe(volume: ReplicatedVolume | undefined): Promise<Disk | undefined> {
    const { disk, verdict } = await this.#read(volume);
    this.#seen = { verdict, hasChanged: false };
    return disk;
  }

  /** Starts a check if one is due. The check wakes the keeper if it finds work for the keeper. */
  check(session: Session | undefined): void {
    const { clock, log } = this.#deps;
    if (clock.monotonicMs() < this.#dueMs) return;
    const nextMs = clock.monotonicMs() + CHECK_INTERVAL_MS;
    this.#dueMs = Infinity;
    this.#inspect(session)
      .catch((error: unknown) => log.warn({ error: messageOf(error) }, 'cannot check the copy'))
      .finally(() => {
        this.#dueMs = nextMs;
      });
  }

  async #inspect(session: Session | undefined): Promise<void> {
    const { api, log, wake } = this.#deps;
    const seen = this.#seen;
    if (seen && (await this.#read(api.cached())).verdict !== seen.verdict) {
      seen.hasChanged = true;
      wake();
    }
    if (session?.phase !== 'started') return;
    await session.checkFileSystem();
    if (++this.#checks % CHECKS_PER_GENERATION !== 0 || !session.maybeOutdateGeneration()) return;
    wake();
    // Check the image's attribute only after writes, so that an idle volume spawns no process for
    // it.
    const { image, writesThrough } = session;
    if (writesThrough && (await maybeRestoreSynchronous(image))) {
      log.warn(
        { image },
        'the image had lost its attribute S, which makes writes durable; it is set again',
      );
    }
  }

  async #read(
    volume: ReplicatedVolume | undefined,
  ): Promise<{ readonly disk: Disk | undefined; readonly verdict: string }> {
    const { node, cluster } = this.#deps.api;
    const status = volume?.status;
    const current = status?.generations?.current;
    const disk = await this.#files.observe(current && { ...current, cluster });
    const isInSync = copyOn(status, node)?.state === 'InSync';
    const wentBack = status && isInSync && isBehind(status, disk?.generation);
    return { disk, verdict: [disk?.id, disk?.inode, wentBack].join() };
  }
}
