/** Gives pods the replicated volumes that another agent mounts, and notices mounts that have died. */

import { mkdir, readlink, rm, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { abortableWait } from '../../../../src/lib/async.ts';
import { listedPath, readMounts } from '../../../../src/lib/linux/mounts.ts';
import { ifMissing } from '../../../../src/lib/missing-files.ts';
import type { ReplicatedMounts } from '../../common/managed-volumes.ts';
import type { RecordMessage } from '../state/protocol.ts';
import type { FsGroup, UserFiles } from './file-work.ts';
import { mountedAt, type Outcome, setUpFailed } from './outcome.ts';

export type ReplicatedHost = {
  readonly mounts: ReplicatedMounts;
  readonly tell: (podUid: string, message: RecordMessage) => void;
  /** Fires when the agent stops. */
  readonly signal: AbortSignal;
};

/** A volume of a pod, by its name in the pod's spec. */
type PodVolume = { readonly podUid: string; readonly volume: string };

/**
 * The mount that a pod was given. The device tells a dead mount from its successor: a container
 * that holds the dead mount keeps its block device in use, so the next mount gets another device.
 */
type Given = { readonly path: string; readonly device: string };

export class ReplicatedVolumes {
  readonly #host: ReplicatedHost;
  readonly #files: UserFiles;
  readonly #root: string;
  /** The name of the ReplicatedVolume, by pod uid and volume. Waiting pods are included. */
  readonly #uses = new Map<string, Map<string, string>>();

  /** @param root a tmpfs, where each `Given` outlives this process: <root>/<pod uid>/.<volume>. */
  constructor(host: ReplicatedHost, files: UserFiles, root: string) {
    this.#host = host;
    this.#files = files;
    this.#root = root;
    const stop = host.mounts.follow((name, event) => this.#onChanged(name, event));
    host.signal.addEventListener('abort', stop);
  }

  /**
   * Idempotent. Only the first call for a mount applies `group`; later calls do not access the
   * volume.
   */
  async setUp(
    use: PodVolume & { readonly name: string; readonly group: FsGroup | undefined },
    signal: AbortSignal,
  ): Promise<Outcome> {
    const { podUid, volume, name, group } = use;
    this.#uses.set(podUid, (this.#uses.get(podUid) ?? new Map()).set(volume, name));
    const given = await this.#given(use);
    if (given !== undefined) {
      if (await isCurrent(given)) return mountedAt(given.path);
      this.#host.tell(podUid, { kind: 'volume-lost', volume });
      return { kind: 'pending' };
    }
    const mount = await this.#host.mounts.mountOf(name, signal);
    if (mount.kind === 'waiting') {
      return mount.why === undefined ? { kind: 'pending' } : setUpFailed(name, mount.why);
    }
    const { path } = mount;
    const device = await deviceOf(path);
    if (device === undefined) return setUpFailed(name, `nothing is mounted at ${dirname(path)}`);
    if (group !== undefined) {
      // A subprocess that waits for a stalled volume does not end when it is killed.
      const work = this.#files.work({ kind: 'local-volume', path, group }, signal);
      const problem = await abortableWait(work, signal);
      if (problem !== undefined) return setUpFailed(name, problem);
    }
    await mkdir(join(this.#root, podUid), { recursive: true });
    // Store the record as a symlink's target, because symlink(2) is atomic.
    await symlink(JSON.stringify({ path, device } satisfies Given), this.#linkOf(use));
    return mountedAt(path);
  }

  /**
   * Forgets a lost mount, so that the next `setUp` gets a new one. Call it only when no container
   * holds the lost mount any more.
   */
  forget(use: PodVolume): Promise<void> {
    return rm(this.#linkOf(use), { force: true });
  }

  /** The pod has ended. Its directory in `root` is the caller's to remove. */
  release(podUid: string): void {
    this.#uses.delete(podUid);
  }

  #onChanged(name: string, event: 'mounted' | 'lost'): void {
    for (const [podUid, volumes] of this.#uses) {
      for (const [volume, used] of volumes) {
        if (used !== name) continue;
        if (event === 'lost') this.#host.tell(podUid, { kind: 'volume-lost', volume });
        else this.#host.tell(podUid, { kind: 'volume-mounted' });
      }
    }
  }

  #given(use: PodVolume): Promise<Given | undefined> {
    return readlink(this.#linkOf(use)).then(JSON.parse, ifMissing(undefined));
  }

  #linkOf({ podUid, volume }: PodVolume): string {
    return join(this.#root, podUid, `.${volume}`);
  }
}

async function isCurrent({ path, device }: Given): Promise<boolean> {
  return (await deviceOf(path)) === device;
}

/** The device that is mounted at the parent of `path`. It does not touch that mount. */
async function deviceOf(path: string): Promise<string | undefined> {
  const listed = await listedPath(dirname(path));
  return (await readMounts()).findLast(({ point }) => point === listed)?.device;
}
