/**
 * Sub-paths of volumes, pinned: what a subPath names is opened without leaving the volume and bound to a place of the agent's
 * own, and the runtime mounts that place. Nothing a container does to the volume afterwards changes where it leads.
 */

import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Mounter } from '../ports.ts';
import type { UserFiles } from './file-work.ts';
import { namesIn, removeMountPoints } from './mounter.ts';

/** One mount of one container: each has a place of its own. */
export type SubPathUse = {
  readonly podUid: string;
  readonly container: string;
  /** Position in the container's volumeMounts. */
  readonly index: number;
};

/** Below the directory of a pod: its containers, and their mounts. */
const LEVELS = 2;

export class SubPaths {
  readonly #mounter: Mounter;
  readonly #files: UserFiles;
  readonly #root: string;

  /** @param root a directory that holds these mounts alone: <root>/<pod uid>/<container>/<index>. */
  constructor(
    { mounter, files }: { readonly mounter: Mounter; readonly files: UserFiles },
    root: string,
  ) {
    this.#mounter = mounter;
    this.#files = files;
    this.#root = root;
  }

  /**
   * Answers where `path`, relative to the directory `volume`, is mounted for this use; it is made if it is missing. What the
   * container's run before had there is replaced. Rejects if it leads out of the volume, and with the system's errors.
   */
  async bind(
    use: SubPathUse,
    { volume, path }: { readonly volume: string; readonly path: string },
    signal: AbortSignal,
  ): Promise<string> {
    const place = join(this.#root, use.podUid, use.container, String(use.index));
    await this.#mounter.unmountBelow(place);
    await removeMountPoints(place, 0);
    await mkdir(dirname(place), { recursive: true, mode: 0o755 });
    await this.#files.work({ kind: 'sub-path', path: volume, below: path, place }, signal);
    return place;
  }

  /** Unmounts everything of the pod and removes its places. Idempotent. */
  async release(podUid: string): Promise<void> {
    const pod = join(this.#root, podUid);
    await this.#mounter.unmountBelow(pod);
    await removeMountPoints(pod, LEVELS);
  }

  /** Pods of which something is left. */
  uids(): Promise<readonly string[]> {
    return namesIn(this.#root);
  }
}
