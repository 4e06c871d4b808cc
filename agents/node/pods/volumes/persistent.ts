/** Volumes that outlive their pod: hostPath, local directories and NFS shares, inline or behind a claim. */

import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { messageOf } from '../../../../src/lib/errors.ts';
import { VOLUME_SETTINGS } from '../../../../src/resources/core/volumes/storage.ts';
import { matchesNodeSelector } from '../../../cluster/common/node-selectors.ts';
import type { FieldContext } from '../common/downward-api.ts';
import type { PersistentVolume, Pod, Volume } from '../kinds.ts';
import type { ClaimSource, Mounter } from '../ports.ts';
import { claimedVolume, isForOnePod, mountOptionsOf } from './claims.ts';
import type { FileWork, NewGroup, UserFiles } from './file-work.ts';
import type { Holders } from './holders.ts';
import { removeMountPoints } from './mounter.ts';
import { notProcessed, type Outcome, placed, setUpFailed } from './outcome.ts';

export type PersistentDeps = {
  readonly mounter: Mounter;
  readonly files: UserFiles;
  readonly objects: ClaimSource;
  readonly holders: Holders;
};

type Spec = NonNullable<PersistentVolume['spec']>;
type Nfs = NonNullable<Volume['nfs']>;

/** The group of a volume's files, where its maker names one. */
const GID_ANNOTATION = 'pv.beta.kubernetes.io/gid';

/** What keeps users of a volume from something. A directory is mounted as it is, read-only at most; options for speed mean nothing there. */
const PROTECTING: readonly string[] = ['noexec', 'nosuid', 'nodev', 'nosymfollow'];

export class PersistentVolumes {
  readonly #deps: PersistentDeps;
  readonly #root: string;
  /** Pods of this node by the persistent volume that they have mounted, or are mounting. */
  readonly #users = new Map<string, Set<string>>();

  /** @param root a directory that holds NFS mounts alone: <root>/<pod uid>/<volume>. */
  constructor(deps: PersistentDeps, root: string) {
    this.#deps = deps;
    this.#root = root;
  }

  /** Mounts what the claim of `volume` is bound to. */
  async setUpClaimed(
    { pod, nodeName }: FieldContext,
    volume: Volume,
    signal: AbortSignal,
  ): Promise<Outcome> {
    const claimed = claimedVolume(pod, volume, this.#deps.objects);
    if (claimed.kind === 'refused') return notProcessed(volume.name, claimed.message);
    const { volume: persistent, readOnly } = claimed;
    const { name } = persistent.metadata;
    const refusal = await this.#refusal(pod, persistent, nodeName);
    if (refusal) return refusal;
    const users = this.#users.get(name) ?? new Set();
    this.#users.set(name, users.add(pod.metadata.uid ?? ''));
    try {
      const path = await this.#mount(pod, volume.name, { persistent, readOnly, signal });
      const gid = Number(persistent.metadata.annotations?.[GID_ANNOTATION] || Number.NaN);
      const group = Number.isInteger(gid) ? { gid } : {};
      return placed(path, { readOnly, ...group });
    } catch (error) {
      this.#forget(name, pod.metadata.uid ?? '');
      signal.throwIfAborted();
      return setUpFailed(name, messageOf(error));
    }
  }

  /** Mounts a share that the pod names itself. */
  async setUpNfs(pod: Pod, volume: Volume, nfs: Nfs, signal: AbortSignal): Promise<Outcome> {
    const path = await this.#mountNfs(pod, volume.name, { nfs, options: [], signal });
    return placed(path, { readOnly: nfs.readOnly === true });
  }

  /** Unmounts the shares of a pod. Idempotent. */
  async release(podUid: string): Promise<void> {
    for (const name of this.#users.keys()) this.#forget(name, podUid);
    await this.#deps.holders.release(podUid);
    const pod = join(this.#root, podUid);
    await this.#deps.mounter.unmountBelow(pod);
    await removeMountPoints(pod, 1);
  }

  async #refusal(
    pod: Pod,
    persistent: PersistentVolume,
    nodeName: string,
  ): Promise<Outcome | undefined> {
    const { metadata, spec } = persistent;
    const { name } = metadata;
    const required = spec?.nodeAffinity?.required;
    const node = this.#deps.objects.node(nodeName);
    // The scheduler sees to it, but a pod may name its node itself.
    if (required && node && !matchesNodeSelector(required, node)) {
      const message = `MountVolume.NodeAffinity check failed for volume "${name}" : no matching NodeSelectorTerms`;
      return { kind: 'failed', message };
    }
    if (spec?.volumeMode === 'Block') {
      const why = 'volumeMode Block is not supported by this node; use volumeMode Filesystem';
      return { kind: 'failed', message: `MapVolume.SetUp failed for volume "${name}" : ${why}` };
    }
    const { uid = '' } = pod.metadata;
    if (isForOnePod(persistent) && !(await this.#deps.holders.take(name, uid))) {
      const why =
        'volume uses the ReadWriteOncePod access mode and is already in use by another pod';
      return setUpFailed(name, why);
    }
    return undefined;
  }

  #isUsedByOthers(name: string, { metadata }: Pod): boolean {
    return [...(this.#users.get(name) ?? [])].some((uid) => uid !== metadata.uid);
  }

  #forget(name: string, podUid: string): void {
    const users = this.#users.get(name);
    users?.delete(podUid);
    if (users?.size === 0) this.#users.delete(name);
  }

  /** Rejects with the reason in upstream's words. */
  async #mount(
    pod: Pod,
    name: string,
    how: {
      readonly persistent: PersistentVolume;
      readonly readOnly: boolean;
      readonly signal: AbortSignal;
    },
  ): Promise<string> {
    const { persistent, readOnly, signal } = how;
    const spec: Spec = persistent.spec ?? {};
    const { hostPath, local, nfs, mountOptions = [] } = spec;
    const unkept = mountOptionsOf(persistent).filter((option) => PROTECTING.includes(option));
    if ((hostPath || local) && unkept.length > 0) {
      const why = 'are not supported for directories of the node; remove them from the volume';
      throw new Error(`mount options ${unkept.join(', ')} ${why}`);
    }
    if (hostPath) {
      const { path, type = '' } = hostPath;
      return this.#checked({ kind: 'host-path', path, type }, signal);
    }
    if (local) {
      const group = readOnly ? undefined : this.#groupFor(pod, persistent);
      return this.#checked({ kind: 'local-volume', path: local.path, group }, signal);
    }
    if (nfs) return this.#mountNfs(pod, name, { nfs, options: mountOptions, signal });
    const kind = Object.keys(spec).find((key) => !VOLUME_SETTINGS.has(key)) ?? 'unknown';
    throw new Error(`persistent volumes of type ${kind} are not supported by this node`);
  }

  async #checked(work: FileWork, signal: AbortSignal): Promise<string> {
    const complaint = await this.#deps.files.work(work, signal);
    if (complaint !== undefined) throw new Error(complaint);
    return work.path;
  }

  /** Whose a local volume becomes: its first pod on the node says so. */
  #groupFor(pod: Pod, { metadata }: PersistentVolume): NewGroup | undefined {
    const { fsGroup: gid, fsGroupChangePolicy } = pod.spec.securityContext ?? {};
    if (gid === undefined || this.#isUsedByOthers(metadata.name, pod)) return undefined;
    const isLazy = fsGroupChangePolicy === 'OnRootMismatch';
    return { gid, policy: isLazy ? 'OnRootMismatch' : 'Always' };
  }

  async #mountNfs(
    pod: Pod,
    name: string,
    how: { readonly nfs: Nfs; readonly options: readonly string[]; readonly signal: AbortSignal },
  ): Promise<string> {
    const { nfs, options, signal } = how;
    const path = join(this.#root, pod.metadata.uid ?? '', name);
    await mkdir(dirname(path), { recursive: true, mode: 0o755 });
    // A directory that is there may be mounted already: nothing must look into it, its server may be away.
    await mkdir(path, { mode: 0o755 }).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'EEXIST') throw error;
    });
    const { server, path: exported, readOnly = false } = nfs;
    const share = { server, path: exported, readOnly, options };
    await this.#deps.mounter.mountNfs(path, share, signal);
    return path;
  }
}
