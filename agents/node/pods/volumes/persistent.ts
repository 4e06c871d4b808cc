/** Volumes that outlive their pod: hostPath, local and NFS, inline or behind a claim. */

import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { messageOf } from '../../../../src/lib/errors.ts';
import {
  mountOptionsOf,
  nodeOfLocalVolume,
  VOLUME_SETTINGS,
} from '../../../../src/resources/core/volumes/storage.ts';
import { REPLICATED_DRIVER } from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import type { PersistentVolume, Pod, Volume } from '../../../common/kinds.ts';
import { matchesNodeSelector } from '../../../common/node-selectors.ts';
import type { FieldContext } from '../common/downward-api.ts';
import type { ClaimSource } from '../ports.ts';
import { claimedVolume, claimNameOf, isReadWriteOncePod, usedVolumes } from './claims.ts';
import type { CsiVolumes } from './csi/csi-volumes.ts';
import type { FileWork, FsGroup, UserFiles } from './file-work.ts';
import type { Holders } from './holders.ts';
import type { LocalExpansion } from './local-expansion.ts';
import { type Mounter, namesIn, removeMountPoints } from './mounter.ts';
import { mountedAt, notProcessed, type Outcome, setUpFailed } from './outcome.ts';
import type { ReplicatedVolumes } from './replicated.ts';

export type PersistentDeps = {
  readonly mounter: Mounter;
  readonly files: UserFiles;
  readonly objects: ClaimSource;
  readonly holders: Holders;
  readonly csi: CsiVolumes | undefined;
  readonly replicated: ReplicatedVolumes | undefined;
  readonly localExpansion: LocalExpansion | undefined;
};

type Spec = NonNullable<PersistentVolume['spec']>;
type Nfs = NonNullable<Volume['nfs']>;
type ClaimedUse = {
  readonly pod: Pod;
  readonly volume: Volume;
  readonly persistent: PersistentVolume;
  /** The group that the files of a local volume get. */
  readonly fsGroup: FsGroup | undefined;
};

/** The subdirectories for the mounts of shares and of devices. */
const MOUNT_KINDS = ['nfs', 'devices'] as const;

/** Adds a supplemental GID to pods that use the volume. */
const GID_ANNOTATION = 'pv.beta.kubernetes.io/gid';

/**
 * Security options that cannot be applied to a directory of the node, and so are rejected.
 * Performance options are ignored.
 */
const SECURITY_OPTIONS: readonly string[] = ['noexec', 'nosuid', 'nodev', 'nosymfollow'];

export class PersistentVolumes {
  readonly #deps: PersistentDeps;
  readonly #root: string;
  /** The uids of the pods that use each PersistentVolume on this node. */
  readonly #users = new Map<string, Set<string>>();

  /** @param root has the mounts of shares and devices: <root>/{nfs,devices}/<pod uid>/<volume>. */
  constructor(deps: PersistentDeps, root: string) {
    this.#deps = deps;
    this.#root = root;
  }

  /** Mounts the PersistentVolume that the claim of `volume` is bound to. */
  async setUpClaimed(
    { pod, nodeName }: FieldContext,
    volume: Volume,
    signal: AbortSignal,
  ): Promise<Outcome> {
    const claimed = claimedVolume(pod, volume, this.#deps.objects);
    if (claimed.kind === 'refused') return notProcessed(volume.name, claimed.message);
    const { volume: persistent, readOnly } = claimed;
    const { name } = persistent.metadata;
    const refusal = await this.#checkMountable(pod, persistent, nodeName);
    if (refusal) return refusal;
    const gid = Number(persistent.metadata.annotations?.[GID_ANNOTATION] || Number.NaN);
    const group = Number.isInteger(gid) ? { gid } : {};
    const outcome = await this.#setUpByDriver({ pod, volume, persistent }, signal);
    if (outcome !== undefined) {
      if (outcome.kind !== 'mounted') return outcome;
      const { mounted } = outcome;
      // As upstream, the files of a CSI volume that is published read-only keep their labels.
      const keepsLabels = mounted.readOnly && persistent.spec.csi?.driver !== REPLICATED_DRIVER;
      return mountedAt(mounted.path, {
        readOnly: readOnly || mounted.readOnly,
        ...group,
        ...(!keepsLabels && { relabelled: name }),
      });
    }
    const users = this.#users.get(name) ?? new Set();
    this.#users.set(name, users.add(pod.metadata.uid ?? ''));
    // Only the first pod on the node applies its fsGroup. This is decided before any wait, or two
    // pods that start together would each leave it to the other.
    const fsGroup = readOnly || this.#isUsedByOthers(name, pod) ? undefined : fsGroupOf(pod);
    try {
      const use = { pod, volume, persistent, fsGroup };
      const devicePoint = await this.#mountIfDevice(use, signal);
      const path = devicePoint ?? (await this.#mount(use, signal));
      const isOnlyRead = this.#isOnlyRead(pod, volume);
      this.#deps.localExpansion?.add(persistent, { pod, readOnly: isOnlyRead, devicePoint });
      return mountedAt(path, {
        readOnly,
        ...group,
        ...(persistent.spec.local && { relabelled: name }),
      });
    } catch (error) {
      this.#forget(name, pod.metadata.uid ?? '');
      signal.throwIfAborted();
      return setUpFailed(name, messageOf(error));
    }
  }

  /** Mounts an inline nfs volume. */
  async setUpNfs(pod: Pod, volume: Volume, nfs: Nfs, signal: AbortSignal): Promise<Outcome> {
    const path = await this.#mountNfs(pod, volume.name, { nfs, options: [], signal });
    return mountedAt(path, { readOnly: nfs.readOnly === true });
  }

  /** The uids of pods that have a mount point for a share or device. */
  async uids(): Promise<readonly string[]> {
    return (await Promise.all(MOUNT_KINDS.map((kind) => namesIn(join(this.#root, kind))))).flat();
  }

  /** Unmounts the shares and devices of a pod. Idempotent. */
  async release(podUid: string): Promise<void> {
    for (const name of this.#users.keys()) this.#forget(name, podUid);
    this.#deps.replicated?.release(podUid);
    this.#deps.localExpansion?.release(podUid);
    await this.#deps.holders.release(podUid);
    for (const kind of MOUNT_KINDS) {
      const pod = join(this.#root, kind, podUid);
      await this.#deps.mounter.unmountBelow(pod);
      await removeMountPoints(pod, 1);
    }
  }

  /**
   * Sets up a CSI or replicated volume. Undefined if the volume is neither, or if this node has no
   * support for its kind.
   */
  async #setUpByDriver(
    use: { readonly pod: Pod; readonly volume: Volume; readonly persistent: PersistentVolume },
    signal: AbortSignal,
  ): Promise<Outcome | undefined> {
    const { pod, volume, persistent } = use;
    const { csi, volumeMode } = persistent.spec;
    if (csi === undefined) return undefined;
    const readOnly = this.#isOnlyRead(pod, volume);
    if (csi.driver !== REPLICATED_DRIVER) {
      return this.#deps.csi?.setUp({ pod, persistent, readOnly }, signal);
    }
    if (volumeMode === 'Block') {
      const why = `${REPLICATED_DRIVER} supports only volumeMode Filesystem`;
      return setUpFailed(persistent.metadata.name, why, 'MapVolume.SetUp');
    }
    const group = readOnly || csi.readOnly ? undefined : fsGroupOf(pod);
    const { uid: podUid = '' } = pod.metadata;
    const wanted = { podUid, volume: volume.name, name: csi.volumeHandle, group };
    const outcome = await this.#deps.replicated?.setUp(wanted, signal);
    if (outcome?.kind !== 'mounted') return outcome;
    return mountedAt(outcome.mounted.path, { readOnly: csi.readOnly === true });
  }

  async #checkMountable(
    pod: Pod,
    persistent: PersistentVolume,
    nodeName: string,
  ): Promise<Outcome | undefined> {
    const { metadata, spec } = persistent;
    const { name } = metadata;
    const required = spec?.nodeAffinity?.required;
    const node = this.#deps.objects.node(nodeName);
    // The scheduler checks this too, but spec.nodeName bypasses it.
    if (required && node && !matchesNodeSelector(required, node)) {
      const message = `MountVolume.NodeAffinity check failed for volume "${name}" : no matching NodeSelectorTerms`;
      return { kind: 'failed', message };
    }
    if (spec?.volumeMode === 'Block' && !spec.csi && !spec.local) {
      const why = 'volumeMode Block needs a csi or local volume';
      return { kind: 'failed', message: `MapVolume.SetUp failed for volume "${name}" : ${why}` };
    }
    const { uid = '' } = pod.metadata;
    if (isReadWriteOncePod(persistent) && !(await this.#deps.holders.take(name, uid))) {
      const why =
        'volume uses the ReadWriteOncePod access mode and is already in use by another pod';
      return setUpFailed(name, why);
    }
    return undefined;
  }

  /**
   * True if all of the pod's volumes with this claim are read-only. They share one CSI publication,
   * which must be writable if any of them is.
   */
  #isOnlyRead(pod: Pod, volume: Volume): boolean {
    return usedVolumes(pod)
      .filter((other) => claimNameOf(pod, other) === claimNameOf(pod, volume))
      .map((other) => claimedVolume(pod, other, this.#deps.objects))
      .every((claimed) => claimed.kind !== 'bound' || claimed.readOnly);
  }

  #isUsedByOthers(name: string, { metadata }: Pod): boolean {
    return [...(this.#users.get(name) ?? [])].some((uid) => uid !== metadata.uid);
  }

  #forget(name: string, podUid: string): void {
    const users = this.#users.get(name);
    users?.delete(podUid);
    if (users?.size === 0) this.#users.delete(name);
  }

  /**
   * Mounts the file system of a `local` volume whose path is a block device, and returns the mount
   * point. Undefined for every other volume.
   */
  async #mountIfDevice(use: ClaimedUse, signal: AbortSignal): Promise<string | undefined> {
    const { pod, volume, persistent } = use;
    const { local, volumeMode } = persistent.spec;
    // The volumes that Skein provisions are always directories.
    if (!local || volumeMode === 'Block' || nodeOfLocalVolume(persistent)) return undefined;
    const { path: device, fsType } = local;
    const check = { kind: 'host-path', path: device, type: 'BlockDevice' } as const;
    if ((await this.#deps.files.work(check, signal)) !== undefined) return undefined;
    const { mountDevice } = await import('./local-devices.ts');
    const point = await this.#makeMountPoint('devices', pod, volume.name);
    const mountOptions = mountOptionsOf(persistent);
    const readOnly = this.#isOnlyRead(pod, volume);
    await mountDevice({ device, fsType, mountOptions, readOnly }, point, signal);
    return this.#prepareDirectory(point, use, signal);
  }

  /** Returns the host path; rejects with the kubelet's error message. */
  async #mount(use: ClaimedUse, signal: AbortSignal): Promise<string> {
    const { pod, volume, persistent } = use;
    const spec: Spec = persistent.spec ?? {};
    const { hostPath, local, nfs, mountOptions = [] } = spec;
    const unsupported = mountOptionsOf(persistent).filter((option) =>
      SECURITY_OPTIONS.includes(option),
    );
    if ((hostPath || local) && unsupported.length > 0) {
      const why = 'are not supported for directories of the node; remove them from the volume';
      throw new Error(`mount options ${unsupported.join(', ')} ${why}`);
    }
    if (hostPath) {
      const { path, type = '' } = hostPath;
      return this.#checkPath({ kind: 'host-path', path, type }, signal);
    }
    if (local && spec.volumeMode === 'Block') {
      return this.#checkPath({ kind: 'host-path', path: local.path, type: 'BlockDevice' }, signal);
    }
    if (local) return this.#prepareDirectory(local.path, use, signal);
    if (nfs) return this.#mountNfs(pod, volume.name, { nfs, options: mountOptions, signal });
    const kind = Object.keys(spec).find((key) => !VOLUME_SETTINGS.has(key)) ?? 'unknown';
    throw new Error(`persistent volumes of type ${kind} are not supported by this node`);
  }

  async #checkPath(work: FileWork, signal: AbortSignal): Promise<string> {
    const problem = await this.#deps.files.work(work, signal);
    if (problem !== undefined) throw new Error(problem);
    return work.path;
  }

  /** Checks the directory of a local volume, and applies fsGroup. */
  #prepareDirectory(path: string, use: ClaimedUse, signal: AbortSignal): Promise<string> {
    return this.#checkPath({ kind: 'local-volume', path, group: use.fsGroup }, signal);
  }

  async #mountNfs(
    pod: Pod,
    name: string,
    how: { readonly nfs: Nfs; readonly options: readonly string[]; readonly signal: AbortSignal },
  ): Promise<string> {
    const { nfs, options, signal } = how;
    const path = await this.#makeMountPoint('nfs', pod, name);
    const { server, path: exported, readOnly = false } = nfs;
    const share = { server, path: exported, readOnly, options };
    await this.#deps.mounter.mountNfs(path, share, signal);
    return path;
  }

  async #makeMountPoint(
    kind: (typeof MOUNT_KINDS)[number],
    pod: Pod,
    name: string,
  ): Promise<string> {
    const path = join(this.#root, kind, pod.metadata.uid ?? '', name);
    await mkdir(dirname(path), { recursive: true, mode: 0o755 });
    // Not recursive: that would stat an existing mount, which hangs if its server is down.
    await mkdir(path, { mode: 0o755 }).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'EEXIST') throw error;
    });
    return path;
  }
}

function fsGroupOf({ spec }: Pod): FsGroup | undefined {
  const { fsGroup: gid, fsGroupChangePolicy } = spec.securityContext ?? {};
  if (gid === undefined) return undefined;
  return { gid, policy: fsGroupChangePolicy === 'OnRootMismatch' ? 'OnRootMismatch' : 'Always' };
}
