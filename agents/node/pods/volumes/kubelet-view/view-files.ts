/** The mounts and links of the view, and the records that say which of them this node made. */

import { mkdir, readlink, rm, rmdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { removeTree } from '../../../../../src/lib/linux/remove-tree.ts';
import { ifMissing } from '../../../../../src/lib/missing-files.ts';
import { isMountPoint, preparePath, removePath, shareKubeletDir } from '../csi/kubelet-dir.ts';
import { namesIn } from '../mounter.ts';
import type { ViewEntry } from './layout.ts';
import { recordsIn, type ViewDeps } from './records.ts';

/** Marks a pod that reads the view. No volume's name starts with a dot. */
const READER = '.reader';

export class ViewFiles {
  readonly #deps: ViewDeps;
  readonly #records: string;
  #isShared = false;

  constructor(deps: ViewDeps) {
    this.#deps = deps;
    this.#records = recordsIn(deps.root);
  }

  /**
   * Removes the mount points that a reboot left empty, which would pass for empty volumes. Returns
   * the uids of the recorded readers.
   */
  async restore(): Promise<string[]> {
    const readers: string[] = [];
    for (const uid of await namesIn(this.#records)) {
      for (const name of await namesIn(join(this.#records, uid))) {
        if (name === READER) readers.push(uid);
        else if (!(await isMountPoint(await readlink(join(this.#records, uid, name))))) {
          await this.hideVolume(uid, name);
        }
      }
    }
    return readers;
  }

  /** Creates the pod's directory. Idempotent. */
  async showPod(uid: string, { isReader }: { readonly isReader: boolean }): Promise<void> {
    const { kubeletDir } = this.#deps;
    await mkdir(join(this.#records, uid), { recursive: true });
    if (isReader) await writeFile(join(this.#records, uid, READER), '');
    await preparePath(kubeletDir, this.#directoryOf(uid), { data: undefined, withItself: true });
    // Before the first mount: sharing may bind the directory onto itself, which would cover it.
    if (!this.#isShared) await shareKubeletDir(this.#deps);
    this.#isShared = true;
  }

  /** Idempotent. A failure leaves no empty directory in the volume's place. */
  async showVolume(uid: string, { volume, source, place, isDevice }: ViewEntry): Promise<void> {
    const { kubeletDir, mounter } = this.#deps;
    const path = join(this.#directoryOf(uid), place);
    await symlink(path, join(this.#records, uid, volume)).catch(ignoreExisting);
    if (await isMountPoint(path)) return;
    try {
      await preparePath(kubeletDir, path, { data: undefined, withItself: !isDevice });
      if (isDevice) await symlink(source, path).catch(ignoreExisting);
      else await mounter.bind(source, path, { isPrivate: true });
    } catch (error) {
      await this.hideVolume(uid, volume);
      throw error;
    }
  }

  /** Idempotent. Rejects if the mount stays. */
  async hideVolume(uid: string, volume: string): Promise<void> {
    const record = join(this.#records, uid, volume);
    const path = await readlink(record).catch(ifMissing(undefined));
    if (path === undefined) return;
    await this.#deps.mounter.unmountBelow(path);
    await removePath(this.#deps.kubeletDir, path);
    await rm(record);
  }

  /** Removes what this node has recorded for the pod. Idempotent. */
  async hidePod(uid: string): Promise<void> {
    const records = join(this.#records, uid);
    for (const name of await namesIn(records)) {
      if (name !== READER) await this.hideVolume(uid, name);
    }
    // A CSI volume may still be mounted in the directory. Its own removal takes the directory along.
    await rmdir(this.#directoryOf(uid)).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT' && error.code !== 'ENOTEMPTY') throw error;
    });
    await removeTree(records);
  }

  /** For a node whose containers are gone. */
  async hideAll(): Promise<void> {
    for (const uid of await namesIn(this.#records)) await this.hidePod(uid);
    await rmdir(join(this.#deps.kubeletDir, 'pods')).catch(() => {}); // Others may have files there.
  }

  #directoryOf(uid: string): string {
    return join(this.#deps.kubeletDir, 'pods', uid);
  }
}

function ignoreExisting(error: NodeJS.ErrnoException): void {
  if (error.code !== 'EEXIST') throw error;
}
