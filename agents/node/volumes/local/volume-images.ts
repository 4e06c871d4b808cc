/** The data of local volumes whose size is enforced: <root>/<name>/{image,volume.json,mount}. */

import { mkdir, readdir, readFile, realpath, rename, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { ObjectKey } from '../../../../src/client/types.ts';
import { invariant } from '../../../../src/lib/invariant.ts';
import { KeyedMutex } from '../../../../src/lib/keyed-mutex.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { removeTree } from '../../../../src/lib/linux/remove-tree.ts';
import { exists, ifMissing } from '../../../../src/lib/missing-files.ts';
import { syncDirectory, writePrivateFile } from '../../../../src/lib/private-file.ts';
import type { SizedSpec } from '../../../../src/resources/storage/sized-local.ts';
import type { VolumeDisk } from '../../common/volume-disk.ts';
import {
  allocate,
  contentsOf,
  deviceAt,
  growFileSystem,
  makeFileSystem,
  mountFileSystem,
  refusesWrites,
} from '../file-system.ts';
import { isOwnName, storageText } from './provisioning.ts';

/** `sizeBytes` is that of the file system. During an expansion the image is larger. */
export type ImageRecord = SizedSpec & {
  /**
   * The claim that the image was made for. Set only until its PersistentVolume is known to exist.
   */
  readonly pendingFor?: ObjectKey | undefined;
};

/** What is needed and what is free, in words. */
export type NoRoom = { readonly noRoom: string };

const RECORD = 'volume.json';
/**
 * The suffix of a directory that is being created or removed, and so holds no data that anyone
 * needs.
 */
const PARTIAL = '.partial';

/** Every method is idempotent. The caller runs one at a time for a name. */
export class VolumeImages {
  readonly #disk: VolumeDisk;
  readonly #root: string;
  readonly #reserving = new KeyedMutex();

  constructor(disk: VolumeDisk, root: string) {
    this.#disk = disk;
    this.#root = root;
  }

  /** The names of all volumes, also of those that a crash has left incomplete. */
  async names(): Promise<readonly string[]> {
    const entries = await readdir(this.#root);
    return [...new Set(entries.map((entry) => entry.replace(PARTIAL, '')))].filter(isOwnName);
  }

  /** The directory for pods. */
  pathOf(name: string): string {
    return contentsOf(join(this.#directoryOf(name), 'mount'));
  }

  /** Undefined if there is no such volume. */
  recordOf(name: string): Promise<ImageRecord | undefined> {
    const path = join(this.#directoryOf(name), RECORD);
    return readFile(path, 'utf8').then(JSON.parse, ifMissing(undefined));
  }

  /** Makes the volume, completely or not at all. */
  async create(
    name: string,
    record: ImageRecord,
    signal: AbortSignal,
  ): Promise<NoRoom | undefined> {
    const directory = this.#directoryOf(name);
    if (await exists(directory)) return undefined;
    const partial = directory + PARTIAL;
    await this.removePartial(name);
    try {
      const lack = await this.#reserve(join(partial, 'image'), record.sizeBytes, signal);
      if (lack !== undefined) return lack;
      await makeFileSystem(join(partial, 'image'), record.fsType);
      await writePrivateFile(join(partial, RECORD), JSON.stringify(record));
      await rename(partial, directory);
      for (const above of [this.#root, dirname(this.#root)]) await syncDirectory(above);
      return undefined;
    } finally {
      await this.removePartial(name);
      this.#disk.changed();
    }
  }

  /** Records that the volume has a PersistentVolume, whose reclaim policy alone may delete it. */
  async keep(name: string): Promise<void> {
    const record = await this.recordOf(name);
    if (record?.pendingFor) await this.#save(name, { ...record, pendingFor: undefined });
  }

  /** Mounts the volume if it exists. */
  async mount(name: string): Promise<void> {
    const record = await this.recordOf(name);
    if (record === undefined) return;
    const { image, mountPoint } = await this.#filesOf(name);
    if ((await deviceAt(mountPoint)) !== undefined) return;
    const mayBeSmaller = (await stat(image)).size > record.sizeBytes;
    await mountFileSystem({ image, mountPoint, fsType: record.fsType }, { mayBeSmaller });
  }

  /** Grows image and file system to at least `wantedBytes`, and returns the size. */
  async grow(name: string, wantedBytes: number, signal: AbortSignal): Promise<number> {
    const record = await this.recordOf(name);
    if (record === undefined) throw new Error(`${this.#directoryOf(name)} has no ${RECORD}`);
    if (record.sizeBytes >= wantedBytes) return record.sizeBytes;
    await this.mount(name);
    const files = await this.#filesOf(name);
    const { size: imageBytes } = await stat(files.image);
    const sizeBytes = Math.max(wantedBytes, imageBytes);
    const lack = await this.#reserve(files.image, sizeBytes, signal);
    if (lack !== undefined) throw new Error(`its node has no room: ${lack.noRoom}`);
    if (sizeBytes > imageBytes) this.#disk.changed();
    await growFileSystem({ ...files, fsType: record.fsType }, sizeBytes);
    await this.#save(name, { ...record, sizeBytes });
    return sizeBytes;
  }

  /** True if the mounted file system has met an error: ext4 turns read-only, and XFS shuts down. */
  async hasFailed(name: string): Promise<boolean> {
    const { mountPoint } = await this.#filesOf(name);
    return (await deviceAt(mountPoint)) !== undefined && refusesWrites(mountPoint);
  }

  /** Rejects while a process of the host uses the volume. Containers keep their own mounts. */
  async unmount(name: string, signal: AbortSignal): Promise<void> {
    if (!(await exists(this.#directoryOf(name)))) return;
    const { mountPoint } = await this.#filesOf(name);
    if (await deviceAt(mountPoint)) await runCommand('umount', [mountPoint], { signal });
  }

  /** Unmounts the volume and deletes its data. Rejects while a process of the host uses it. */
  async remove(name: string, signal: AbortSignal): Promise<void> {
    const directory = this.#directoryOf(name);
    if (await exists(directory)) {
      await this.unmount(name, signal);
      await rename(directory, directory + PARTIAL);
      await syncDirectory(this.#root);
    }
    await this.removePartial(name);
  }

  /** Removes what an interrupted `create` or `remove` has left. */
  removePartial(name: string): Promise<void> {
    return removeTree(this.#directoryOf(name) + PARTIAL);
  }

  /**
   * Allocates an image's space. Reservations run one at a time, so that two volumes do not count on
   * the same free space.
   */
  async #reserve(
    image: string,
    sizeBytes: number,
    signal: AbortSignal,
  ): Promise<NoRoom | undefined> {
    const end = await this.#reserving.take('disk', signal);
    try {
      const neededBytes = sizeBytes - (await stat(image).catch(ifMissing({ size: 0 }))).size;
      const freeBytes = await this.#disk.freeBytes(neededBytes);
      if (neededBytes > freeBytes) {
        return {
          noRoom: `${storageText(neededBytes)} is needed, and ${storageText(freeBytes)} is free for volumes`,
        };
      }
      await mkdir(dirname(image), { recursive: true, mode: 0o700 });
      await allocate(image, sizeBytes);
      return undefined;
    } finally {
      end();
    }
  }

  #save(name: string, record: ImageRecord): Promise<void> {
    return writePrivateFile(join(this.#directoryOf(name), RECORD), JSON.stringify(record));
  }

  /** The paths of image and mount point, with symlinks resolved as in the mount table. */
  async #filesOf(name: string): Promise<{ readonly image: string; readonly mountPoint: string }> {
    const directory = await realpath(this.#directoryOf(name));
    return { image: join(directory, 'image'), mountPoint: join(directory, 'mount') };
  }

  #directoryOf(name: string): string {
    invariant(isOwnName(name), 'a volume made here is named after the uid of its claim', { name });
    return join(this.#root, name);
  }
}
