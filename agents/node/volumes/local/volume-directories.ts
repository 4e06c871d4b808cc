/** The data of local volumes whose size is not enforced. */

import { chmod, mkdir, rmdir } from 'node:fs/promises';
import { invariant } from '../../../../src/lib/invariant.ts';
import { removeVolumeData } from '../remove-volume-data.ts';
import { isOwnName } from './provisioning.ts';

/** Containers may run as any user; the root directory keeps the host's users out. */
const MODE = 0o777;
const ROOT_MODE = 0o700;

/** The data directories of volumes, named after them, below one root. */
export class VolumeDirectories {
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
  }

  /** The path of a volume's data. Derived from its name, never from its spec. */
  pathOf(name: string): string {
    invariant(isOwnName(name), 'a volume made here is named after the uid of its claim', { name });
    return `${this.#root}/${name}`;
  }

  /** Creates the directory. Idempotent. */
  async create(name: string): Promise<string> {
    const path = this.pathOf(name);
    await mkdir(this.#root, { recursive: true, mode: ROOT_MODE });
    await mkdir(path, { recursive: true });
    // The mode of mkdir is subject to the umask.
    await chmod(path, MODE);
    return path;
  }

  /** Removes the directory with its data. Rejects while anything is mounted below it. */
  async remove(name: string, signal: AbortSignal): Promise<void> {
    await removeVolumeData(this.pathOf(name), signal);
  }

  /** Removes the directory if it is empty. */
  async discard(name: string): Promise<void> {
    await rmdir(this.pathOf(name)).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOTEMPTY' && error.code !== 'ENOENT') throw error;
    });
  }
}
