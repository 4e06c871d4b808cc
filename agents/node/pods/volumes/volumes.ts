/** The volumes of this node's pods: set up before the sandbox, kept current, taken down at the end. */

import { chmod, mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { hasCode, messageOf } from '../../../../src/lib/errors.ts';
import { KeyedMutex } from '../../../../src/lib/keyed-mutex.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import type { FieldContext } from '../common/downward-api.ts';
import type { AnyContainer } from '../common/pod-spec.ts';
import type { Pod, Volume } from '../kinds.ts';
import type { ClaimSource, Mounter, ObjectSource, TrustSource } from '../ports.ts';
import { writeAtomically } from './atomic-writer.ts';
import { claimNameOf, usedVolumes } from './claims.ts';
import { MODE_IN_MEMORY, setUpEmptyDir } from './empty-dir.ts';
import { UserFiles } from './file-work.ts';
import { setUpGitRepo } from './git-repo.ts';
import { Holders } from './holders.ts';
import { namesIn } from './mounter.ts';
import { type Outcome, type Place, placed, setUpFailed } from './outcome.ts';
import { hasPayload, isImmutable, payloadOf } from './payload.ts';
import { PersistentVolumes } from './persistent.ts';
import { SubPaths, type SubPathUse } from './sub-paths.ts';
import type { TokenKeeper } from './tokens.ts';

export type VolumesDeps = {
  readonly mounter: Mounter;
  readonly objects: ObjectSource & ClaimSource & TrustSource;
  readonly tokens: TokenKeeper;
  readonly log: Logger;
};

export type SetUpResult =
  | { readonly kind: 'ready' }
  /** Texts of FailedMount events, one for each volume that cannot be had. */
  | { readonly kind: 'failed'; readonly messages: readonly string[] };

export class PodVolumes {
  readonly #deps: VolumesDeps;
  readonly #root: string;
  readonly #files: UserFiles;
  readonly #subPaths: SubPaths;
  readonly #persistent: PersistentVolumes;
  readonly #holders: Holders;
  /** Where volumes lie, by pod and name. */
  readonly #places = new Map<string, Map<string, Place>>();
  /** Changes of a ConfigMap may come faster than its files are written. */
  readonly #mutex = new KeyedMutex();

  /** @param root the agent's directory; volumes live in its pods/, memory/ and mounts/, and holders/ says whose some are. */
  constructor(deps: VolumesDeps, root: string) {
    this.#deps = deps;
    this.#root = root;
    this.#files = new UserFiles(deps.mounter, root);
    this.#subPaths = new SubPaths(
      { ...deps, files: this.#files },
      join(root, 'mounts', 'sub-paths'),
    );
    this.#holders = new Holders(join(root, 'holders'));
    const persistent = { ...deps, files: this.#files, holders: this.#holders };
    this.#persistent = new PersistentVolumes(persistent, join(root, 'mounts', 'nfs'));
  }

  /** Prepares the directories; secrets and tokens live on a tmpfs, never on disk. */
  async init(): Promise<void> {
    await mkdir(join(this.#root, 'pods'), { recursive: true, mode: 0o755 });
    await mkdir(this.#memory(), { recursive: true, mode: 0o755 });
    await this.#deps.mounter.mountTmpfs(this.#memory(), { mode: 0o755 });
  }

  /** Sets up every volume that a container of the pod uses. Idempotent. */
  async setUp(fields: FieldContext, signal: AbortSignal): Promise<SetUpResult> {
    const outcomes = await Promise.all(
      usedVolumes(fields.pod).map((volume) => this.#place(fields, volume, signal)),
    );
    const messages = outcomes.flatMap((out) => (out.kind === 'failed' ? [out.message] : []));
    return messages.length > 0 ? { kind: 'failed', messages } : { kind: 'ready' };
  }

  /**
   * Brings files of ConfigMaps, Secrets, tokens and the downward API up to date; keeps them where that fails. Those of
   * immutable objects are done with, also when another object takes the name.
   */
  async refresh(fields: FieldContext, signal: AbortSignal): Promise<void> {
    const { uid = '' } = fields.pod.metadata;
    for (const volume of usedVolumes(fields.pod)) {
      if (!hasPayload(volume) || this.placeOf(uid, volume.name)?.settled) continue;
      await this.#place(fields, volume, signal);
    }
  }

  /** True if the pod has files that change with time or with other objects. */
  needsRefresh(pod: Pod): boolean {
    return (pod.spec.volumes ?? []).some(hasPayload);
  }

  /** Where a volume of the pod lies; undefined before it was set up. */
  placeOf(podUid: string, volume: string): Place | undefined {
    return this.#places.get(podUid)?.get(volume);
  }

  /** False if a container needs a volume that was not set up when the pod started. */
  hasAllOf({ metadata }: Pod, spec: AnyContainer): boolean {
    const { uid = '' } = metadata;
    return (spec.volumeMounts ?? []).every(({ name }) => this.placeOf(uid, name) !== undefined);
  }

  /** Groups that processes of the pod belong to because of its volumes. */
  groupsOf(podUid: string): readonly number[] {
    const places = [...(this.#places.get(podUid)?.values() ?? [])];
    return places.flatMap(({ gid }) => (gid === undefined ? [] : [gid]));
  }

  /**
   * Mounts a part of a volume for one container. Why that is impossible is for the node's log alone, as it would tell of files on the
   * node; but whoever waits for a server may know of it.
   */
  async bindSubPath(
    use: SubPathUse,
    where: { readonly volume: string; readonly path: string },
    signal: AbortSignal,
  ): Promise<{ readonly path: string } | { readonly why: string | undefined }> {
    try {
      return { path: await this.#subPaths.bind(use, where, signal) };
    } catch (error) {
      signal.throwIfAborted();
      this.#deps.log.warn({ ...use, ...where, error: messageOf(error) }, 'subPath refused');
      return { why: hasCode(error, 'deadline-exceeded') ? error.message : undefined };
    }
  }

  /** Removes what was set up for a pod. Idempotent. */
  async tearDown(podUid: string): Promise<void> {
    this.#deps.tokens.forget(podUid);
    this.#places.delete(podUid);
    await this.#subPaths.release(podUid);
    await this.#persistent.release(podUid);
    const directory = join(this.#root, 'pods', podUid, 'volumes');
    await this.#deps.mounter.unmountBelow(directory);
    await rm(directory, { recursive: true, force: true });
    await rm(join(this.#memory(), podUid), { recursive: true, force: true });
  }

  /** Pods of which something is left: what a sweep compares with the pods that exist. */
  async uids(): Promise<readonly string[]> {
    const all = [this.#subPaths.uids(), this.#holders.uids(), namesIn(this.#memory())];
    return [...new Set((await Promise.all(all)).flat())];
  }

  async #place(fields: FieldContext, volume: Volume, signal: AbortSignal): Promise<Outcome> {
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
    if (outcome.kind === 'placed') {
      const places = this.#places.get(uid) ?? new Map<string, Place>();
      this.#places.set(uid, places.set(volume.name, outcome.place));
    }
    return outcome;
  }

  async #setUpOne(fields: FieldContext, volume: Volume, signal: AbortSignal): Promise<Outcome> {
    const { name, hostPath, emptyDir, gitRepo, nfs } = volume;
    const { pod } = fields;
    const { uid = '' } = pod.metadata;
    const complain = (why: string | undefined, path: string): Outcome =>
      why === undefined ? placed(path) : setUpFailed(name, why);
    if (hostPath) {
      const { path, type = '' } = hostPath;
      return complain(await this.#files.work({ kind: 'host-path', path, type }, signal), path);
    }
    const onDisk = join(this.#root, 'pods', uid, 'volumes', name);
    if (emptyDir) {
      return complain(await setUpEmptyDir(fields, emptyDir, onDisk, this.#deps.mounter), onDisk);
    }
    if (gitRepo) {
      const fsGroup = pod.spec.securityContext?.fsGroup;
      return complain(await setUpGitRepo(gitRepo, onDisk, { fsGroup, signal }), onDisk);
    }
    if (hasPayload(volume)) {
      const path = volume.configMap ? onDisk : join(this.#memory(), uid, name);
      const why = await this.#writePayload(fields, volume, path, signal);
      if (why !== undefined) return setUpFailed(name, why);
      const settled = isImmutable(volume, pod, this.#deps.objects);
      // Files that the agent keeps up to date are not the container's to write.
      return placed(path, { readOnly: true, settled });
    }
    if (claimNameOf(pod, volume) !== undefined) {
      return this.#persistent.setUpClaimed(fields, volume, signal);
    }
    if (nfs) return this.#persistent.setUpNfs(pod, volume, nfs, signal);
    const kind = Object.keys(volume).find((key) => key !== 'name') ?? 'unknown';
    return setUpFailed(name, `volumes of type ${kind} are not supported by this node`);
  }

  async #writePayload(
    fields: FieldContext,
    volume: Volume,
    path: string,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const tokens = await this.#deps.tokens.tokensFor(fields.pod, volume, signal);
    const { objects } = this.#deps;
    const result = payloadOf({ fields, objects, tokens }, volume);
    if (result.kind === 'missing') return result.message;
    await mkdir(path, { recursive: true });
    // As upstream, where these lie in an emptyDir; containers get them read-only.
    await chmod(path, volume.configMap ? 0o777 : MODE_IN_MEMORY);
    await writeAtomically(path, result.payload);
    return undefined;
  }

  #memory(): string {
    return join(this.#root, 'memory');
  }
}
