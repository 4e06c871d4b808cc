/**
 * Which pod has a volume that is for one pod at a time. It is written down, so that after a restart of the agent no waiting
 * pod takes the volume from the one that runs.
 */

import { mkdir, readlink, symlink, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { namesIn } from './mounter.ts';

export class Holders {
  readonly #root: string;

  /** @param root a directory for this alone: a link for each volume, whose target is the pod's uid. */
  constructor(root: string) {
    this.#root = root;
  }

  /** True if the pod has the volume now; false if another one has it. */
  async take(volume: string, podUid: string): Promise<boolean> {
    await mkdir(this.#root, { recursive: true });
    const path = join(this.#root, volume);
    try {
      // A link is there with its target or not at all, and only one can make it.
      await symlink(podUid, path);
      return true;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
      return (await holderAt(path)) === podUid;
    }
  }

  /** Gives back what the pod has. Idempotent. */
  async release(podUid: string): Promise<void> {
    for (const name of await namesIn(this.#root)) {
      const path = join(this.#root, name);
      if ((await holderAt(path)) === podUid) await unlink(path);
    }
  }

  /** Pods that have something. */
  async uids(): Promise<readonly string[]> {
    const names = await namesIn(this.#root);
    const uids = await Promise.all(names.map((name) => holderAt(join(this.#root, name))));
    return uids.filter((uid) => uid !== undefined);
  }
}

/** Undefined when it has just been given back. */
function holderAt(path: string): Promise<string | undefined> {
  return readlink(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error;
    return undefined;
  });
}
