/** Takes the space of deleted volumes back when anything else needs it. */

import { stat, statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import { messageOf } from '../../../src/lib/errors.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type { GiveUpWhile, KeptData } from '../common/volume-disk.ts';

export type DeletedSpaceSources = {
  readonly kept: () => Promise<readonly KeptData[]>;
  /** The bytes that volumes may reserve without purging any deleted volume. */
  readonly freeBytes: () => Promise<number>;
  readonly onGivenUp: (volume: KeptData) => void;
  readonly log: Logger;
};

export type DeletedSpaceOptions = {
  readonly volumesDir: string;
  /** The directory of the Raft log. */
  readonly dataDir: string;
  /** With less free space than this in `dataDir`, the node refuses writes. */
  readonly logReserveBytes: number;
};

const MIB = 1024 ** 2;
/**
 * The space to keep free by purging deleted volumes: a share of the disk, up to `bytesMax`. It is
 * needed because directory volumes grow without reserving space, and no eviction threshold guards a
 * disk that only holds volumes.
 */
const HEADROOM = { share: 0.05, bytesMax: 1024 * MIB };

export class DeletedSpace {
  readonly #sources: DeletedSpaceSources;
  readonly #options: DeletedSpaceOptions;

  constructor(sources: DeletedSpaceSources, options: DeletedSpaceOptions) {
    this.#sources = sources;
    this.#options = options;
  }

  /**
   * Implements `VolumeDisk.freeBytes`. Nothing is purged for a reservation that cannot succeed
   * anyway.
   */
  async freeBytes(wantedBytes: number | 'spare' = 0): Promise<number> {
    if (wantedBytes === 'spare') return this.#spareBytes();
    const { freeBytes } = this.#sources;
    const { volumesDir } = this.#options;
    const keptBytes = (await this.#keptBeside(volumesDir)).reduce((sum, one) => sum + one.bytes, 0);
    const possibleBytes = (await freeBytes()) + Math.floor(keptBytes / MIB) * MIB;
    if (wantedBytes <= 0 || wantedBytes > possibleBytes) return possibleBytes;
    await this.giveUpWhile(volumesDir, async () => (await freeBytes()) < wantedBytes);
    return freeBytes();
  }

  readonly giveUpWhile: GiveUpWhile = async (path, isShort) => {
    const { log, onGivenUp } = this.#sources;
    for (const kept of await this.#keptBeside(path)) {
      if (!(await isShort())) return;
      try {
        if (await kept.giveUp()) onGivenUp(kept);
      } catch (error) {
        log.warn({ volume: kept.name, error: messageOf(error) }, 'cannot give up a deleted volume');
      }
    }
  };

  /**
   * Purges deleted volumes on disks that are nearly full. Resolves with false if the node keeps no
   * deleted volume.
   */
  async keepHeadroom(): Promise<boolean> {
    const kept = await this.#sources.kept();
    if (kept.length === 0) return false;
    const { dataDir, logReserveBytes } = this.#options;
    const reserves = new Map(kept.map(({ path }) => [dirname(path), 0]));
    for (const [path, reserveBytes] of reserves.set(dataDir, logReserveBytes)) {
      const isShort = async () => (await beyondHeadroom(path)) < reserveBytes;
      if (await isShort()) await this.giveUpWhile(path, isShort);
    }
    return true;
  }

  async #spareBytes(): Promise<number> {
    const { volumesDir, dataDir, logReserveBytes } = this.#options;
    const freeBytes = await this.#sources.freeBytes();
    if ((await this.#keptBeside(volumesDir)).length === 0) return freeBytes;
    const reserveBytes = (await this.#keptBeside(dataDir)).length > 0 ? logReserveBytes : 0;
    return Math.max(0, Math.min(freeBytes, (await beyondHeadroom(volumesDir)) - reserveBytes));
  }

  async #keptBeside(path: string): Promise<readonly KeptData[]> {
    const kept = await this.#sources.kept();
    if (kept.length === 0) return kept;
    const [device, ...devices] = await Promise.all([{ path }, ...kept].map(deviceOf));
    return kept
      .filter((_, index) => device !== undefined && devices[index] === device)
      .sort((a, b) => Date.parse(a.deletedAt) - Date.parse(b.deletedAt));
  }
}

async function deviceOf({ path }: { readonly path: string }): Promise<number | undefined> {
  return (await stat(path).catch(() => undefined))?.dev;
}

/** The free bytes less the headroom. Negative also if inodes run out. */
export async function beyondHeadroom(path: string): Promise<number> {
  const { bavail, blocks, bsize, ffree, files } = await statfs(path);
  const headroomBytes = Math.min(blocks * bsize * HEADROOM.share, HEADROOM.bytesMax);
  return ffree < files * HEADROOM.share ? -1 : bavail * bsize - headroomBytes;
}
