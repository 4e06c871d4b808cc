/**
 * The files of a copy on this node's disk: `image` and `copy.json`. A copy counts as complete only
 * once `copy.json` has been filled in.
 */

import { randomUUID } from 'node:crypto';
import type { Stats } from 'node:fs';
import { chown, constants, mkdir, open, readFile, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { DISK_DEADLINE_MS, runScript } from '../../../../agents/node/common/disk-script.ts';
import type { VolumeDisk } from '../../../../agents/node/common/volume-disk.ts';
import { allocate } from '../../../../agents/node/volumes/file-system.ts';
import { jsonOrUndefined } from '../../../lib/json-or-undefined.ts';
import { removeTree } from '../../../lib/linux/remove-tree.ts';
import { ifMissing } from '../../../lib/missing-files.ts';
import { syncDirectory, writePrivateFile } from '../../../lib/private-file.ts';
import type {
  Generation,
  PlacedGeneration,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import { readGeneration } from './generation-block.ts';
import { shareDirectory, USER } from './run-files.ts';
import type { Disk, Stamp } from './steps.ts';

type CopyRecord = Omit<Disk, 'modifiedAt' | 'inode' | 'generation'>;
/** The generation that the status records, and the id of the running cluster. */
type Expected = PlacedGeneration & { readonly cluster: string };

export const IMAGE = 'image';
export const MOUNT_POINT = 'mount';
const RECORD = 'copy.json';

export class CopyFiles {
  readonly image: string;
  readonly #disk: VolumeDisk;
  readonly #directory: string;
  /** A cache, so that the generation is not read again from an image that has not changed. */
  #lastRead: { readonly version: string; readonly generation: Generation } | undefined;

  constructor(directory: string, disk: VolumeDisk) {
    this.#disk = disk;
    this.#directory = directory;
    this.image = join(directory, IMAGE);
  }

  /**
   * Reads the state of the copy. Undefined if the copy is incomplete or its disk returns EIO. The
   * generation is read only if `expected` is given.
   */
  async observe(expected?: Expected): Promise<Disk | undefined> {
    const [record, file] = await Promise.all([this.#read(), stat(this.image)]).catch(
      (error: NodeJS.ErrnoException) => (error.code === 'EIO' ? [] : ifMissing([])(error)),
    );
    if (!record || !file || file.size < record.sizeBytes) return undefined;
    const generation = expected && (await this.#generation(record, file, expected));
    return { ...record, modifiedAt: file.mtime.toISOString(), inode: inodeOf(file), generation };
  }

  /**
   * Creates a new copy. `fill` gets the path of the image, writes the contents, and resolves with
   * the time as of which they were taken. Whatever it does not write reads as zeros. The kept data
   * of deleted volumes is discarded to make room, unless the copy `isTemporary`.
   */
  async create(
    facts: Pick<Disk, 'volumeUid' | 'cluster' | 'sizeBytes'>,
    fill: (image: string) => Promise<string>,
    { isTemporary = false }: { readonly isTemporary?: boolean } = {},
  ): Promise<void> {
    await this.remove();
    await this.#needRoom(facts.sizeBytes, isTemporary);
    await shareDirectory(this.#directory);
    await syncDirectory(dirname(this.#directory));
    await syncDirectory(dirname(dirname(this.#directory)));
    // The empty record marks the copy as unfinished. After a crash, it distinguishes leftovers that
    // may be removed from a real copy whose record is damaged.
    await this.#write({});
    try {
      await this.reserveMountPoint();
      const createdAt = await fill(this.image);
      await allocate(this.image, facts.sizeBytes);
      // The source of a clone may have grown meanwhile.
      const [id, { size: sizeBytes }] = [randomUUID(), await stat(this.image)];
      await this.#write({ ...facts, id, sizeBytes, createdAt, epoch: 0, wasInSync: false });
      this.#disk.changed();
    } catch (error) {
      await this.remove();
      throw error;
    }
  }

  async extend(sizeBytes: number): Promise<void> {
    await this.#needRoom(sizeBytes - (await stat(this.image)).size);
    await allocate(this.image, sizeBytes);
    this.#disk.changed();
    await this.#write({ ...(await this.#read()), sizeBytes });
  }

  async stamp(stamp: Stamp): Promise<void> {
    await this.#write({ ...(await this.#read()), ...stamp });
    await this.reserveMountPoint();
  }

  /**
   * Creates the mount point in advance. A directory needs a disk block, and the disk may be full by
   * the time of the mount.
   */
  async reserveMountPoint(): Promise<void> {
    // With `recursive`, mkdir would access the file system mounted there, which may be stalled.
    await mkdir(join(this.#directory, MOUNT_POINT), 0o700).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'EEXIST') throw error;
    });
  }

  /** Removes what an interrupted `create` has left, and nothing else. */
  async removeIncomplete(): Promise<void> {
    if ((await this.#text()) === '{}') await this.remove();
  }

  /**
   * Deletes the copy durably. If the files reappeared after a power cut, when the copy's
   * registration is already gone, they would be kept as an orphan.
   */
  async remove(): Promise<void> {
    await runScript('delete the copy', 'rm -f "$1"', [this.image]);
    await removeTree(this.#directory, { deadlineMs: DISK_DEADLINE_MS });
    this.#disk.changed();
    await syncDirectory(dirname(this.#directory)).catch(ifMissing(undefined));
  }

  async #generation(
    { volumeUid }: CopyRecord,
    file: Stats,
    expected: Expected,
  ): Promise<Generation | undefined> {
    const version = JSON.stringify([inodeOf(file), file.ctimeMs, expected]);
    if (this.#lastRead?.version === version) return this.#lastRead.generation;
    const { offset, cluster } = expected;
    const generation = await readGeneration(this.image, offset, { volumeUid, cluster });
    this.#lastRead = generation && { version, generation };
    return generation;
  }

  async #needRoom(bytes: number, isTemporary = false): Promise<void> {
    if (bytes <= 0 || bytes <= (await this.#disk.freeBytes(isTemporary ? 'spare' : bytes))) return;
    throw new Error(`the disk has no room for ${Math.ceil(bytes / 2 ** 20)} MiB more: free some`);
  }

  #text(): Promise<string> {
    return readFile(join(this.#directory, RECORD), 'utf8').catch(ifMissing(''));
  }

  async #read(): Promise<CopyRecord | undefined> {
    const record = jsonOrUndefined(await this.#text()) as CopyRecord | undefined;
    return record?.id === undefined ? undefined : record;
  }

  #write(record: Partial<CopyRecord>): Promise<void> {
    return writePrivateFile(join(this.#directory, RECORD), JSON.stringify(record));
  }
}

/**
 * Identifies a file by device and inode. As long as the file is open, this distinguishes it from
 * another file that has replaced it at the same path.
 */
export function inodeOf({ dev, ino }: Stats): string {
  return `${dev}:${ino}`;
}

/** Makes USER the owner of an image. Resolves with false if its file system has no O_DIRECT. */
export async function prepareImage(image: string): Promise<boolean> {
  await shareDirectory(dirname(image));
  await chown(image, USER, USER);
  const file = await open(image, constants.O_RDONLY | constants.O_DIRECT).catch(() => undefined);
  await file?.close();
  return file !== undefined;
}
