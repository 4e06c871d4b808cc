/** The locks of ReadWriteOncePod volumes. They are files, so they survive a restart of the node. */

import { mkdir, readlink, symlink, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { ifMissing } from '../../../../src/lib/missing-files.ts';
import { namesIn } from './mounter.ts';

export class Holders {
  readonly #root: string;

  /**
   * @param root a dedicated directory, with one symlink per volume that points to the pod's uid.
   */
  constructor(root: string) {
    this.#root = root;
  }

  /** Takes the lock; false if another pod holds it. */
  async take(volume: string, podUid: string): Promise<boolean> {
    await mkdir(this.#root, { recursive: true });
    const path = join(this.#root, volume);
    try {
      // symlink(2) is atomic and exclusive.
      await symlink(podUid, path);
      return true;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
      return (await holderAt(path)) === podUid;
    }
  }

  /** Releases all locks of the pod. Idempotent. */
  async release(podUid: string): Promise<void> {
    for (const name of await namesIn(this.#root)) {
      const path = join(this.#root, name);
      if ((await holderAt(path)) === podUid) await unlink(path);
    }
  }

  /** The uids of pods that hold a lock. */
  async uids(): Promise<readonly string[]> {
    const names = await namesIn(this.#root);
    const uids = await Promise.all(names.map((name) => holderAt(join(this.#root, name))));
    return uids.filter((uid) => uid !== undefined);
  }
}

/** Undefined if the lock was just released. */
function holderAt(path: string): Promise<string | undefined> {
  return readlink(path).catch(ifMissing(undefined));
}
