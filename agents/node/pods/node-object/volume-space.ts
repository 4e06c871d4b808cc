/** Measures the node's room for volumes, and decides when its annotation is worth a write. */

import { statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import { exists } from '../../../../src/lib/missing-files.ts';
import type { LocalVolumeReport } from '../../../common/local-volume-report.ts';
import type { VolumeSpace } from '../../../common/volume-space.ts';
import type { VolumeDisk } from '../../common/volume-disk.ts';
import { onSameFileSystem } from '../eviction/observe.ts';
import { levelIn } from '../eviction/thresholds.ts';
import { evictionOptions, type ResourceOptions } from './resources.ts';

export type SpaceSources = {
  readonly freeBytes: VolumeDisk['freeBytes'];
  /** Undefined while it is not known. */
  readonly localVolumes?: () => LocalVolumeReport | undefined;
  /** The prerequisites for replicated volumes that the node is missing. */
  readonly lacks: () => readonly string[];
  /** True with `--link metered`. Default false. */
  readonly isMetered?: boolean;
};

const MIB = 1024 * 1024;
/**
 * A change of free space that other programs cause is reported only if it exceeds both `share` and
 * `bytes` for `forMs`.
 */
const DRIFT = { share: 0.1, bytes: 256 * MIB, forMs: 60_000 };

export class VolumeSpaceReporter implements VolumeDisk {
  readonly #sources: SpaceSources;
  readonly #listeners = new Set<() => void>();
  #hasChanged = false;
  #driftsSinceMs: number | undefined;
  /** The value to report. It is kept until a new one is due, so that a failed write is repeated. */
  #reportedBytes: number | undefined;

  constructor(sources: SpaceSources) {
    this.#sources = sources;
  }

  freeBytes(wantedBytes?: number | 'spare'): Promise<number> {
    return this.#sources.freeBytes(wantedBytes);
  }

  localVolumes(): LocalVolumeReport | undefined {
    return this.#sources.localVolumes?.();
  }

  changed(): void {
    this.#hasChanged = true;
    for (const listener of this.#listeners) listener();
  }

  /** Calls `listener` when a report is due at once. Returns the function that unsubscribes. */
  follow(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /**
   * The annotation's next value, given the `published` one and monotonic time. An unreadable disk
   * counts as full.
   */
  async report(published: VolumeSpace | undefined, nowMs: number): Promise<VolumeSpace> {
    const hasChanged = this.#hasChanged;
    this.#hasChanged = false;
    const measured = await this.freeBytes().catch(() => 0);
    const before = this.#reportedBytes ?? published?.freeBytes ?? measured;
    const drifts = Math.abs(measured - before) > Math.max(DRIFT.bytes, before * DRIFT.share);
    const sinceMs = this.#driftsSinceMs ?? nowMs;
    const isDue = hasChanged || (drifts && nowMs - sinceMs >= DRIFT.forMs);
    this.#driftsSinceMs = drifts && !isDue ? sinceMs : undefined;
    this.#reportedBytes = isDue ? measured : before;
    const lacks = this.#sources.lacks().join('; ');
    return {
      freeBytes: this.#reportedBytes,
      ...(lacks && { lacks }),
      ...(this.#sources.isMetered && { metered: true }),
      writesThrough: true,
      repliesAtOnce: true,
    };
  }
}

/**
 * The free bytes for `directory`, which need not exist, rounded down to whole MiB. Unless the
 * directory is on a disk of its own, the highest eviction threshold is subtracted. That includes
 * the imagefs threshold, because images are usually on the same disk.
 */
export async function freeVolumeBytes(
  directory: string,
  options: ResourceOptions,
): Promise<number> {
  const parent = dirname(directory);
  const path = (await exists(directory)) ? directory : parent;
  const { bavail, blocks, bsize } = await statfs(path);
  const levels = evictionOptions(options)
    .thresholds.filter(({ signal }) => ['nodefs.available', 'imagefs.available'].includes(signal))
    .map(({ level }) => levelIn(level, blocks * bsize));
  const keptBytes = (await onSameFileSystem(path, parent)) ? Math.max(0, ...levels) : 0;
  return Math.max(0, Math.floor((bavail * bsize - keptBytes) / MIB) * MIB);
}
