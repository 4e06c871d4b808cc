/** Measures the volumes that are file systems. */

import { join } from 'node:path';
import type { PersistentVolumeDetails } from '../../../src/contracts/node-details.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import type { VolumePath } from './volume-directory.ts';

type Measurement = { details?: PersistentVolumeDetails | undefined; dueMs: number };

const FRESH_MS = 30_000;
/** Callers wait this long for new results, then get the previous ones. */
const WAIT_MS = 1_500;

/**
 * Caches the usage of each volume. A file system may hang, so each is measured by its own `stat`
 * process, and never by two at once.
 */
export class FileSystemUsage {
  readonly #clock: Clock;
  /** By mount point. */
  #known = new Map<string, Measurement>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The latest results; volumes that do not answer are omitted. Never rejects. */
  async of(volumes: readonly VolumePath[]): Promise<readonly PersistentVolumeDetails[]> {
    this.#known = new Map(volumes.map(({ path }) => [path, this.#known.get(path) ?? { dueMs: 0 }]));
    const { promise: late, resolve } = Promise.withResolvers<void>();
    const timer = this.#clock.after(WAIT_MS, resolve);
    await Promise.race([Promise.all(volumes.map((volume) => this.#maybeMeasure(volume))), late]);
    timer.cancel();
    return [...this.#known.values()].flatMap(({ details }) => details ?? []);
  }

  async #maybeMeasure(volume: VolumePath): Promise<void> {
    const known = this.#known.get(volume.path);
    if (known === undefined || this.#clock.monotonicMs() < known.dueMs) return;
    known.dueMs = Number.POSITIVE_INFINITY;
    known.details = await measure(volume).catch(() => undefined);
    known.dueMs = this.#clock.monotonicMs() + FRESH_MS;
  }
}

async function measure({ name, path }: VolumePath): Promise<PersistentVolumeDetails> {
  // Measure `data`, not the mount point: after an unmount `data` is gone, whereas the mount point
  // would report the file system below it.
  const text = await runCommand('stat', ['-f', '-c', '%S %b %f %a %c %d', join(path, 'data')]);
  const [unit = 0, blocks = 0, free = 0, available = 0, inodes = 0, inodesFree = 0] = text
    .split(' ')
    .map(Number);
  const usedBytes = (blocks - free) * unit;
  const disk = {
    capacityBytes: blocks * unit,
    availableBytes: available * unit,
    usedBytes,
    inodes,
    inodesFree,
  };
  return { name, bytes: usedBytes, files: inodes - inodesFree, disk };
}
