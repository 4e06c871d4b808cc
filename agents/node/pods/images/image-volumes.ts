/**
 * Image volumes (KEP 4639). An image's files are extracted once per node, to `images/<id>`, and
 * removed with the last pod that links to them from `pods/<uid>/<volume>`. The links are the only state.
 */

import { existsSync } from 'node:fs';
import {
  chmod,
  mkdir,
  readdir,
  readlink,
  rename,
  rm,
  rmdir,
  statfs,
  symlink,
} from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { SkeinError } from '../../../../src/lib/errors.ts';
import { KeyedMutex } from '../../../../src/lib/keyed-mutex.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { fileCall } from '../../../../src/lib/linux/file-call.ts';
import { removeTree } from '../../../../src/lib/linux/remove-tree.ts';
import { ifMissing } from '../../../../src/lib/missing-files.ts';
import { LABEL } from '../common/labels.ts';
import type { ImageInfo } from '../ports.ts';
import type { ImageStore } from './store.ts';

export type ImageVolumesDeps = {
  readonly store: Pick<ImageStore, 'exportFiles' | 'endExport'>;
  readonly nodeName: string;
  /** The bytes that must stay free on a disk of this size. */
  readonly reservedBytes: (capacityBytes: number) => number;
};

/** The suffix of a directory that is being extracted or removed. */
const PARTIAL = '.partial';
const MIB = 2 ** 20;
const CHECK_EVERY_BYTES = 8 * MIB;
const FILES_DEADLINE_MS = 3_600_000;
const REMOVE_DEADLINE_MS = 30_000;

export class ImageVolumes {
  readonly #deps: ImageVolumesDeps;
  readonly #images: string;
  readonly #pods: string;
  /** By image directory. */
  readonly #mutex = new KeyedMutex();

  /** @param root a dedicated directory. */
  constructor(deps: ImageVolumesDeps, root: string) {
    this.#deps = deps;
    this.#images = join(root, 'images');
    this.#pods = join(root, 'pods');
  }

  /** The host path of a pod's volume; it exists after `setUp`. */
  pathOf(podUid: string, volume: string): string {
    return join(this.#pods, podUid, volume);
  }

  /** True once the volume has its files. They stay the same for the pod's life, even if the tag moves. */
  has(podUid: string, volume: string): boolean {
    return existsSync(this.pathOf(podUid, volume));
  }

  /** Gives the volume the files of a local image. Rejects if the runtime or tar fails, or space is short. */
  async setUp(
    { podUid, volume }: { readonly podUid: string; readonly volume: string },
    image: Pick<ImageInfo, 'id' | 'sizeBytes'>,
    signal: AbortSignal,
  ): Promise<void> {
    const directory = join(this.#images, image.id.replace(/\W/g, '-'));
    const link = this.pathOf(podUid, volume);
    const end = await this.#mutex.take(directory, signal);
    try {
      if (existsSync(link)) return;
      // Mode 0700: users of the machine must not reach an image's setuid programs and devices.
      for (const path of [this.#images, dirname(link)])
        await mkdir(path, { recursive: true, mode: 0o700 });
      // The link comes first, so that the pod's teardown also removes an interrupted extraction.
      await rm(link, { force: true });
      await symlink(directory, link);
      if (existsSync(directory)) return;
      await this.#removePartial(directory);
      await this.#requireSpace(image.sizeBytes);
      await this.#extract(image.id, directory, signal);
    } finally {
      end();
    }
  }

  /** Removes the pod's links, and all files that no pod links to. Idempotent. */
  async release(podUid: string): Promise<void> {
    const pod = join(this.#pods, podUid);
    if (!existsSync(pod)) return;
    for (const volume of await namesIn(pod)) await rm(join(pod, volume), { force: true });
    const linked = await this.#linked();
    for (const name of await namesIn(this.#images)) {
      const directory = join(this.#images, basename(name, PARTIAL));
      if (!linked.has(directory)) await this.#removeUnlessLinked(directory);
    }
    await removeTree(pod);
  }

  /** The uids of pods that have image volumes. */
  uids(): Promise<readonly string[]> {
    return namesIn(this.#pods);
  }

  async #extract(image: string, directory: string, signal: AbortSignal): Promise<void> {
    const { store, nodeName } = this.#deps;
    const partial = directory + PARTIAL;
    const limits = { deadlineMs: FILES_DEADLINE_MS, signal };
    await mkdir(partial);
    await chmod(partial, 0o755);
    try {
      const files = await store.exportFiles(image, { [LABEL.node]: nodeName }, signal);
      const flags = [
        '--extract',
        '--file=-',
        '--numeric-owner',
        '--anchored',
        `--directory=${partial}`,
      ];
      const excluded = files.excluded.map((path) => `--exclude=${path}`);
      const input = this.#whileSpaceLasts(files.archive);
      await runCommand('tar', [...flags, ...excluded], { ...limits, input });
      await rmdir(join(partial, 'etc')).catch(() => {}); // Stays if the image has files there.
      await fileCall('syncfs', partial, limits);
      await store.endExport(image, signal);
      await rename(partial, directory);
    } finally {
      await this.#removePartial(directory);
    }
  }

  /**
   * Passes the archive through and checks the free space along the way. The first check is not
   * enough: an image's reported size may be the compressed one, and others write to the disk too.
   */
  async *#whileSpaceLasts(archive: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
    let uncheckedBytes = 0;
    for await (const chunk of archive) {
      uncheckedBytes += chunk.length;
      if (uncheckedBytes >= CHECK_EVERY_BYTES) {
        await this.#requireSpace(CHECK_EVERY_BYTES);
        uncheckedBytes = 0;
      }
      yield chunk;
    }
  }

  async #requireSpace(bytes: number): Promise<void> {
    const { blocks, bavail, bsize } = await statfs(this.#images);
    const reserved = this.#deps.reservedBytes(blocks * bsize);
    if (bavail * bsize - bytes >= reserved) return;
    const mib = (amount: number): string => `${Math.ceil(amount / MIB)} MiB`;
    throw new SkeinError(
      'store-full',
      `not enough disk space for an image volume: it needs at least ${mib(bytes)} more, ${mib(bavail * bsize)} are free in ${this.#images}, and ${mib(reserved)} must stay free (nodefs.available)`,
    );
  }

  async #removeUnlessLinked(directory: string): Promise<void> {
    const end = await this.#mutex.take(directory);
    try {
      if ((await this.#linked()).has(directory)) return;
      if (existsSync(directory)) await rename(directory, directory + PARTIAL);
      await this.#removePartial(directory);
    } finally {
      end();
    }
  }

  async #removePartial(directory: string): Promise<void> {
    if (!existsSync(directory + PARTIAL)) return;
    await this.#deps.store.endExport(imageOf(directory), AbortSignal.timeout(REMOVE_DEADLINE_MS));
    await removeTree(directory + PARTIAL, { deadlineMs: FILES_DEADLINE_MS });
  }

  /**
   * The image directories that pods link to. Throws for any error other than a missing file,
   * because an unreadable link must not make an image's files look unused.
   */
  async #linked(): Promise<ReadonlySet<string>> {
    const linked = new Set<string>();
    for (const uid of await this.uids()) {
      for (const volume of await namesIn(join(this.#pods, uid))) {
        linked.add(await readlink(this.pathOf(uid, volume)).catch(ifMissing('')));
      }
    }
    return linked;
  }
}

const imageOf = (directory: string): string => basename(directory).replace('-', ':');

const namesIn = (path: string): Promise<string[]> => readdir(path).catch(ifMissing([]));
