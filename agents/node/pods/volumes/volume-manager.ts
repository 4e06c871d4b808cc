/** The volume manager: sets up, refreshes and tears down the volumes of this node's pods. */

import { access, chmod, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { hasCode, messageOf } from '../../../../src/lib/errors.ts';
import { KeyedMutex } from '../../../../src/lib/keyed-mutex.ts';
import { removeTree } from '../../../../src/lib/linux/remove-tree.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import { REPLICATED_DRIVER } from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import type { Pod, Volume } from '../../../common/kinds.ts';
import type { FieldContext } from '../common/downward-api.ts';
import { type AnyContainer, containersOf } from '../common/pod-spec.ts';
import type { ImageVolumes } from '../images/image-volumes.ts';
import type { KubeletMetrics, VolumeState } from '../metrics.ts';
import type { ClaimSource, ObjectSource, TrustSource } from '../ports.ts';
import type { FileLabels } from '../security/selinux.ts';
import type { SetUpResult } from '../state/pod.ts';
import { terminalPhase } from '../state/record.ts';
import { writeAtomically } from './atomic-writer.ts';
import type { PodCertificates } from './certificates/pod-certificates.ts';
import type { CertificateHost, Credentials } from './certificates/types.ts';
import { claimNameOf, usedVolumes } from './claims.ts';
import { CsiVolumes } from './csi/csi-volumes.ts';
import type { CsiHost } from './csi/types.ts';
import { MODE_IN_MEMORY, setUpEmptyDir } from './empty-dir.ts';
import { UserFiles } from './file-work.ts';
import { setUpGitRepo } from './git-repo.ts';
import { Holders } from './holders.ts';
import { KubeletView } from './kubelet-view/kubelet-view.ts';
import { placeOf, type ViewEntry } from './kubelet-view/layout.ts';
import { type ExpansionHost, LocalExpansion } from './local-expansion.ts';
import { type Mounter, namesIn } from './mounter.ts';
import { nestedMountPoints } from './nested-mounts.ts';
import { type MountedVolume, mountedAt, type Outcome, setUpFailed } from './outcome.ts';
import { SETGID, setVolumeOwnership } from './ownership.ts';
import { hasPayload, isImmutable, payloadOf } from './payload.ts';
import { PersistentVolumes } from './persistent.ts';
import { type ReplicatedHost, ReplicatedVolumes } from './replicated.ts';
import { makeInside } from './safe-path.ts';
import { SubPaths, type SubPathUse } from './sub-paths.ts';
import type { TokenManager } from './tokens.ts';

export type VolumesDeps = {
  /** Default none: pod certificates are refused. */
  readonly certificates?: CertificateHost | undefined;
  /** Default none: CSI volumes are refused. */
  readonly csi?: CsiHost | undefined;
  /** Default none: replicated volumes are refused. */
  readonly replicated?: ReplicatedHost | undefined;
  /** Default none: the claim of an enlarged local volume keeps its capacity. */
  readonly expansion?: ExpansionHost | undefined;
  /** Default none: image volumes are refused. */
  readonly imageVolumes?: ImageVolumes | undefined;
  /** Default none: no other pod can find a pod's volumes. */
  readonly kubeletDir?: string | undefined;
  readonly mounter: Mounter;
  readonly objects: ObjectSource & ClaimSource & TrustSource;
  readonly tokens: TokenManager;
  readonly log: Logger;
  /** Default: nothing is measured. */
  readonly metrics?: KubeletMetrics;
};

export class VolumeManager {
  readonly csi: CsiVolumes | undefined;
  readonly #deps: VolumesDeps;
  readonly #root: string;
  readonly #files: UserFiles;
  readonly #subPaths: SubPaths;
  readonly #persistent: PersistentVolumes;
  readonly #replicated: ReplicatedVolumes | undefined;
  readonly #holders: Holders;
  readonly #view: KubeletView | undefined;
  /** Mounted volumes by pod uid and name. */
  readonly #mounted = new Map<string, Map<string, MountedVolume>>();
  /** Serializes work on each volume: a ConfigMap may change faster than its files are written. */
  readonly #mutex = new KeyedMutex();
  /** Loaded for the first pod that needs it. */
  #certificates: PodCertificates | undefined;

  /** @param root the agent's directory, with pods/, memory/, mounts/ and holders/. */
  constructor(deps: VolumesDeps, root: string) {
    this.#deps = deps;
    this.#root = root;
    this.#files = new UserFiles(deps.mounter, root);
    this.#subPaths = new SubPaths(
      { ...deps, files: this.#files },
      join(root, 'mounts', 'sub-paths'),
    );
    this.#holders = new Holders(join(root, 'holders'));
    const { csi, tokens, log, kubeletDir, mounter } = deps;
    this.#view = kubeletDir ? new KubeletView({ kubeletDir, root, mounter, log }) : undefined;
    this.csi = csi && new CsiVolumes({ ...csi, tokens, log, root, files: this.#files });
    this.#replicated =
      deps.replicated && new ReplicatedVolumes(deps.replicated, this.#files, this.#memory());
    const localExpansion =
      deps.expansion && new LocalExpansion({ ...deps.expansion, log, files: this.#files });
    const drivers = { csi: this.csi, replicated: this.#replicated, localExpansion };
    const persistent = { ...deps, ...drivers, files: this.#files, holders: this.#holders };
    this.#persistent = new PersistentVolumes(persistent, join(root, 'mounts'));
  }

  /** Prepares the directories; secrets and tokens live on a tmpfs, never on disk. */
  async init(): Promise<void> {
    await mkdir(join(this.#root, 'pods'), { recursive: true, mode: 0o755 });
    await mkdir(this.#memory(), { recursive: true, mode: 0o755 });
    await this.#deps.mounter.mountTmpfs(this.#memory(), { mode: 0o755 });
    await this.csi?.init();
    await this.#view?.init();
  }

  /** Sets up every volume that a container of the pod uses. Idempotent. */
  async setUp(fields: FieldContext, signal: AbortSignal): Promise<SetUpResult> {
    const outcomes = await Promise.all(
      usedVolumes(fields.pod).map((volume) => {
        const outcome = this.#setUpLocked(fields, volume, signal);
        this.#deps.metrics?.mount(volume, outcome);
        return outcome;
      }),
    );
    if (!signal.aborted) await this.#view?.add(fields.pod, this.#viewEntries(fields.pod));
    const messages = outcomes.flatMap((out) => (out.kind === 'failed' ? [out.message] : []));
    const isReady = outcomes.every(({ kind }) => kind === 'mounted');
    return isReady ? { kind: 'ready' } : { kind: 'failed', messages };
  }

  /** Releases a lost mount and its subPaths, once no container holds the mount. Idempotent. */
  async forget(pod: Pod, volume: string): Promise<void> {
    const { uid: podUid = '' } = pod.metadata;
    this.#mounted.get(podUid)?.delete(volume);
    await this.#view?.forget(podUid, volume);
    for (const { spec } of containersOf(pod)) {
      for (const [index, { name }] of (spec.volumeMounts ?? []).entries()) {
        if (name === volume) await this.#subPaths.unbind({ podUid, container: spec.name, index });
      }
    }
    await this.#replicated?.forget({ podUid, volume });
  }

  /** The volumes that the pod needs, for metrics. */
  statesOf(pod: Pod): readonly VolumeState[] {
    const mounted = this.#mounted.get(pod.metadata.uid ?? '');
    const needed = terminalPhase(pod) === undefined ? usedVolumes(pod) : [];
    return needed.map((volume) => ({ volume, isMounted: mounted?.has(volume.name) === true }));
  }

  /**
   * Updates configMap, secret, downwardAPI and projected volumes; on failure the old files stay.
   * Volumes of immutable objects are never updated, even if the object is recreated.
   */
  async refresh(fields: FieldContext, signal: AbortSignal): Promise<void> {
    const { uid = '' } = fields.pod.metadata;
    for (const volume of usedVolumes(fields.pod)) {
      if (!hasPayload(volume) || this.mountedVolume(uid, volume.name)?.immutable) continue;
      await this.#setUpLocked(fields, volume, signal);
    }
    await this.#view?.show(uid);
  }

  /** True if the pod has files that change with time or with other objects. */
  needsRefresh(pod: Pod): boolean {
    return (pod.spec.volumes ?? []).some(hasPayload);
  }

  /** A mounted volume of the pod; undefined before its setup. */
  mountedVolume(podUid: string, volume: string): MountedVolume | undefined {
    return this.#mounted.get(podUid)?.get(volume);
  }

  /** False if a container needs a volume that was not set up when the pod started. */
  hasAllOf({ metadata }: Pod, spec: AnyContainer): boolean {
    const { uid = '' } = metadata;
    return [...(spec.volumeMounts ?? []), ...(spec.volumeDevices ?? [])].every(
      ({ name }) => this.mountedVolume(uid, name) !== undefined,
    );
  }

  /** The supplemental GIDs from the pod's volumes. */
  groupsOf(podUid: string): readonly number[] {
    const byName = [...(this.#mounted.get(podUid)?.values() ?? [])];
    return byName.flatMap(({ gid }) => (gid === undefined ? [] : [gid]));
  }

  /**
   * Mounts a subPath for one container. Error details could reveal host files, so they are only
   * logged; a timeout is returned as `why`.
   */
  async bindSubPath(
    use: SubPathUse,
    where: { readonly volume: string; readonly path: string; readonly mustExist?: boolean },
    signal: AbortSignal,
  ): Promise<{ readonly path: string } | { readonly why: string | undefined }> {
    try {
      if (where.mustExist) await access(join(where.volume, where.path));
      return { path: await this.#subPaths.bind(use, where, signal) };
    } catch (error) {
      signal.throwIfAborted();
      this.#deps.log.warn(
        { ...use, ...where, error: messageOf(error) },
        'failed to prepare subPath',
      );
      return { why: hasCode(error, 'deadline-exceeded') ? error.message : undefined };
    }
  }

  /** Gives the volumes that a container mounts their SELinux labels. Rejects if one cannot get it. */
  async relabel(
    { pod, spec }: { readonly pod: Pod; readonly spec: AnyContainer },
    labels: FileLabels,
    signal: AbortSignal,
  ): Promise<void> {
    const { uid = '' } = pod.metadata;
    const { mounter } = this.#deps;
    for (const volume of pod.spec.volumes ?? []) {
      const mounts = ({ volumeMounts = [] }: AnyContainer) =>
        volumeMounts.some(({ name }) => name === volume.name);
      const mounted = this.mountedVolume(uid, volume.name);
      if (mounted === undefined || !mounts(spec) || !isRelabelled(volume, mounted)) continue;
      const { path, relabelled, shared } = mounted;
      // Lock the volume. A refresh during the walk would leave files with the old label, and pods
      // that share a claim must not relabel it at the same time.
      const end = await this.#mutex.take(relabelled ?? `${uid}/${volume.name}`, signal);
      try {
        const isShared = shared || (!labels.isChosen && this.#isUsedByOthers(uid, relabelled));
        const label = isShared ? labels.shared : labels.usedBy(mounts);
        if (hasPayload(volume)) await mounter.labelFiles([path], label, signal);
        else await mounter.relabelVolume(path, label, signal);
      } finally {
        end();
      }
    }
  }

  /** Gives files that the node has written for a container an SELinux label. */
  labelFiles(paths: readonly string[], label: string, signal: AbortSignal): Promise<void> {
    return this.#deps.mounter.labelFiles(paths, label, signal);
  }

  /** Unmounts and removes the pod's volumes; CSI volumes follow in the background. Idempotent. */
  async tearDown(podUid: string): Promise<void> {
    this.#deps.tokens.forget(podUid);
    this.#certificates?.forget(podUid);
    this.#mounted.delete(podUid);
    await this.#view?.remove(podUid);
    await this.#subPaths.release(podUid);
    this.csi?.loaded?.release(podUid);
    await this.#persistent.release(podUid);
    await this.#deps.imageVolumes?.release(podUid);
    const directory = join(this.#root, 'pods', podUid, 'volumes');
    await this.#deps.mounter.unmountBelow(directory);
    await removeTree(directory);
    await removeTree(join(this.#memory(), podUid));
  }

  /** The uids of pods that have volume state on the node, for the cleanup of orphans. */
  async uids(): Promise<readonly string[]> {
    const all = [
      this.#subPaths.uids(),
      this.#persistent.uids(),
      this.#holders.uids(),
      this.#view?.uids() ?? [],
      namesIn(this.#memory()),
      this.#deps.imageVolumes?.uids() ?? [],
    ];
    return [...new Set((await Promise.all([...all, this.csi?.loaded?.uids() ?? []])).flat())];
  }

  async #setUpLocked(fields: FieldContext, volume: Volume, signal: AbortSignal): Promise<Outcome> {
    const { uid = '' } = fields.pod.metadata;
    const end = await this.#mutex.take(`${uid}/${volume.name}`, signal);
    let outcome: Outcome;
    try {
      outcome = await this.#setUpOne(fields, volume, signal);
    } catch (error) {
      signal.throwIfAborted();
      outcome = setUpFailed(volume.name, messageOf(error));
    } finally {
      end();
    }
    if (outcome.kind === 'mounted') {
      const byName = this.#mounted.get(uid) ?? new Map<string, MountedVolume>();
      this.#mounted.set(uid, byName.set(volume.name, outcome.mounted));
    }
    return outcome;
  }

  async #setUpOne(fields: FieldContext, volume: Volume, signal: AbortSignal): Promise<Outcome> {
    const { name, hostPath, emptyDir, gitRepo, nfs } = volume;
    const { pod } = fields;
    const { uid = '' } = pod.metadata;
    const outcomeOf = (why: string | undefined, path: string): Outcome =>
      why === undefined ? mountedAt(path) : setUpFailed(name, why);
    if (hostPath) {
      const { path, type = '' } = hostPath;
      await this.csi?.prepareHostPath(pod, volume);
      return outcomeOf(await this.#files.work({ kind: 'host-path', path, type }, signal), path);
    }
    const onDisk = join(this.#root, 'pods', uid, 'volumes', name);
    if (emptyDir) {
      return outcomeOf(await setUpEmptyDir(fields, emptyDir, onDisk, this.#deps.mounter), onDisk);
    }
    if (gitRepo) {
      const fsGroup = pod.spec.securityContext?.fsGroup;
      return outcomeOf(await setUpGitRepo(gitRepo, onDisk, { fsGroup, signal }), onDisk);
    }
    if (hasPayload(volume)) {
      const path = volume.configMap ? onDisk : join(this.#memory(), uid, name);
      const credentials = await this.#credentialsFor(pod, volume);
      if ('kind' in credentials) return credentials;
      const why = await this.#writePayload(fields, volume, { path, credentials }, signal);
      if (why !== undefined) return setUpFailed(name, why);
      const immutable = isImmutable(volume, pod, this.#deps.objects);
      // These volume types are always mounted read-only.
      return mountedAt(path, { readOnly: true, immutable });
    }
    if (claimNameOf(pod, volume) !== undefined) {
      return this.#persistent.setUpClaimed(fields, volume, signal);
    }
    if (volume.csi?.driver === REPLICATED_DRIVER) {
      const why = `${REPLICATED_DRIVER} has no inline volumes: use persistentVolumeClaim or ephemeral`;
      return setUpFailed(name, why);
    }
    if (volume.csi && this.csi)
      return this.csi.setUp({ pod, inline: volume, readOnly: false }, signal);
    if (nfs) return this.#persistent.setUpNfs(pod, volume, nfs, signal);
    // An image volume is extracted later, when the first container that mounts it starts, so that a
    // failed pull shows in that container's status.
    const extracted = volume.image && this.#deps.imageVolumes?.pathOf(uid, name);
    if (extracted) return mountedAt(extracted, { readOnly: true, shared: true });
    const kind = Object.keys(volume).find((key) => key !== 'name') ?? 'unknown';
    return setUpFailed(name, `volumes of type ${kind} are not supported by this node`);
  }

  async #credentialsFor(pod: Pod, volume: Volume): Promise<Credentials | Outcome> {
    const { certificates: host } = this.#deps;
    if (!host || !volume.projected?.sources?.some((one) => one.podCertificate)) return new Map();
    const { PodCertificates } = await import('./certificates/pod-certificates.ts');
    this.#certificates ??= new PodCertificates(host, this.#memory());
    return this.#certificates.credentialsFor(pod, volume);
  }

  async #writePayload(
    fields: FieldContext,
    volume: Volume,
    { path, credentials }: { readonly path: string; readonly credentials: Credentials },
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const tokens = await this.#deps.tokens.tokensFor(fields.pod, volume, signal);
    const { objects } = this.#deps;
    const result = payloadOf({ fields, objects, tokens, credentials }, volume);
    if (result.kind === 'missing') return result.message;
    await mkdir(path, { recursive: true });
    // The mode of the emptyDir that wraps these volumes upstream.
    const mode = volume.configMap ? 0o777 : MODE_IN_MEMORY;
    const gid = fields.pod.spec.securityContext?.fsGroup;
    await chmod(path, gid === undefined ? mode : mode | SETGID);
    const hasChanged = await writeAtomically(path, result.payload);
    for (const point of nestedMountPoints(fields.pod, volume.name, result.payload)) {
      await makeInside(path, point);
    }
    if (gid === undefined) return undefined;
    // The files have the group from the start. This gives it to the directories and links.
    const policy = hasChanged ? 'Always' : 'OnRootMismatch';
    await setVolumeOwnership(path, { gid, readOnly: true, policy, signal });
    return undefined;
  }

  #viewEntries(pod: Pod): ViewEntry[] {
    return usedVolumes(pod).flatMap((volume) => {
      const source = this.mountedVolume(pod.metadata.uid ?? '', volume.name)?.path;
      const place = placeOf(pod, volume, this.#deps.objects);
      return source && place ? [{ ...place, volume: volume.name, source }] : [];
    });
  }

  #isUsedByOthers(podUid: string, persistentVolume: string | undefined): boolean {
    if (persistentVolume === undefined) return false;
    return [...this.#mounted].some(
      ([uid, byName]) =>
        uid !== podUid && byName.values().some(({ relabelled }) => relabelled === persistentVolume),
    );
  }

  #memory(): string {
    return join(this.#root, 'memory');
  }
}

/**
 * True if the volume gets SELinux labels. hostPath and NFS volumes never do, because their files
 * belong to the machine or to a server.
 */
function isRelabelled(volume: Volume, { relabelled, readOnly }: MountedVolume): boolean {
  const { emptyDir, gitRepo, image, csi } = volume;
  return Boolean(
    relabelled || emptyDir || gitRepo || image || hasPayload(volume) || (csi && !readOnly),
  );
}
