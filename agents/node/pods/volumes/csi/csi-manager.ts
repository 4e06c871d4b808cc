/**
 * The CSI volumes of a node. A pod's actor drives their setup. Everything later runs from a work
 * queue of unique volume names, so that it is retried also when the pod is gone.
 */

import { EventEmitter, once } from 'node:events';
import { ApiError } from '../../../../../src/client/errors.ts';
import { type Reconciler, runReconciler } from '../../../../../src/client/reconciler.ts';
import type { InformerEvent, ReconcileResult } from '../../../../../src/client/types.ts';
import type { PersistentVolumeDetails } from '../../../../../src/contracts/node-details.ts';
import { hasCode } from '../../../../../src/lib/errors.ts';
import { KeyedMutex } from '../../../../../src/lib/keyed-mutex.ts';
import { entropyRandom } from '../../../../../src/lib/random.ts';
import { sameJson } from '../../../../../src/resources/common/equality.ts';
import {
  attachedVolumes,
  attachmentName,
  requiresAttach,
  uniqueVolumeName,
} from '../../../../../src/resources/storage/csi-volumes.ts';
import type { Node, PersistentVolumeClaim } from '../../../../common/kinds.ts';
import { uidOf } from '../../common/pod-spec.ts';
import { grpcMessageOf } from '../../plugins/grpc-error.ts';
import type { Plugin } from '../../plugins/plugin.ts';
import { mountedAt, type Outcome, setUpFailed } from '../outcome.ts';
import { awaitsNode } from '../resize-progress.ts';
import { Drivers } from './drivers.ts';
import { claimOf, maybeExpand } from './expansion.ts';
import { NodeObjects } from './node-objects.ts';
import {
  driverObjectOf,
  isPublished,
  type OperationDeps,
  publish,
  republish,
  stage,
  unpublish,
  unstage,
} from './operations.ts';
import { type Publication, Records, type VolumeRecord } from './records.ts';
import { type CsiMount, mountOf, whyUnsupported } from './requests.ts';
import { VolumeStats } from './stats.ts';
import type { CsiDeps, CsiUse } from './types.ts';

/**
 * What a publication (a volume published for one pod) is needed for. After a restart it has no
 * state until its pod sets the volume up again or releases it.
 */
type PublicationState =
  | { readonly kind: 'used'; readonly mount: CsiMount; publishedAtMs: number }
  | { readonly kind: 'released' };

/** A pod's unfinished setup of the volume with the unique `name`. */
type Waiting = {
  readonly uid: string;
  readonly name: string;
  readonly sinceMs: number;
  /** Aborts an fsGroup change when the pod is released. The change may outlast its attempt. */
  readonly released: AbortController;
};

/** An attachment may take this long before its pod gets a FailedMount event. */
const ATTACH_PATIENCE_MS = 15_000;
const REPUBLISH_MS = 60_000;
/** High concurrency, so that the volumes of a hanging driver leave workers for other volumes. */
const QUEUE = { concurrency: 32, timeoutMs: 600_000, backoff: { initialMs: 500, maxMs: 120_000 } };

export class CsiManager {
  readonly #deps: OperationDeps;
  readonly #objects: NodeObjects;
  readonly #stats: VolumeStats;
  readonly #queue: Reconciler;
  readonly #mutex = new KeyedMutex();
  readonly #states = new WeakMap<Publication, PublicationState>();
  /** Volumes that their driver refused to expand while in use. */
  readonly #unexpandable = new WeakSet<VolumeRecord>();
  /** By target path. A new driver or attachment wakes these pods. */
  readonly #waiting = new Map<string, Waiting>();
  readonly #progress = new EventEmitter().setMaxListeners(0);

  /** Restores the records; the manager runs until `deps.signal` fires. */
  static async start(deps: CsiDeps): Promise<CsiManager> {
    const records = await Records.load(deps.root, deps.log);
    return new CsiManager({ ...deps, records, drivers: new Drivers(deps.signal) });
  }

  private constructor(deps: OperationDeps) {
    const { client, signal, log: logger } = deps;
    this.#deps = deps;
    this.#objects = new NodeObjects(deps);
    this.#stats = new VolumeStats({ ...deps, mountsOf: (name) => this.#mountsOf(name) });
    // No `watches`: they would hold the queue until the informers sync, which needs a quorum.
    this.#queue = runReconciler({
      ...deps,
      ...QUEUE,
      name: 'csi-volumes',
      logger,
      random: entropyRandom(),
      watches: [],
      reconcile: (name, inner) => this.#locked(name, inner, () => this.#reconcile(name)),
    });
    const changes = { changesOnly: true };
    for (const unsubscribe of [
      client.informer('Node').subscribe((event) => this.#onNode(event), undefined, changes),
      client
        .informer('PersistentVolumeClaim')
        .subscribe((event) => this.#onClaim(event), undefined, changes),
      client.informer('CSIDriver').subscribe(() => this.#retryAll(), undefined, changes),
    ]) {
      signal.addEventListener('abort', unsubscribe, { once: true });
    }
    this.#retryAll();
  }

  /** Rejects if the driver is unusable or its topology is refused; succeeds also without a quorum. */
  async register(plugin: Plugin, signal: AbortSignal): Promise<void> {
    await this.#deps.drivers.add(plugin, signal);
    await this.#objects.syncDriver(plugin.name).catch((error: unknown) => {
      const isRefused =
        error instanceof ApiError && ['Forbidden', 'Invalid'].includes(error.reason);
      if (!isRefused && !hasCode(error, 'config-invalid')) return;
      this.deregister(plugin);
      throw error;
    });
    this.#objects.driverChanged(plugin.name);
    this.#retryAll();
  }

  deregister(plugin: Plugin): void {
    this.#deps.drivers.remove(plugin);
    this.#objects.driverChanged(plugin.name);
  }

  /** Stages and publishes a volume, unless it is mounted already. */
  setUp(use: CsiUse, signal: AbortSignal): Promise<Outcome> {
    const { kubeletDir, clock } = this.#deps;
    const mount = mountOf(use, kubeletDir);
    const { targetPath, readOnly } = mount;
    const name = uniqueVolumeName(mount.source);
    return this.#locked(name, signal, async () => {
      signal.throwIfAborted();
      const waiting = this.#waiting.get(targetPath) ?? {
        uid: uidOf(use.pod),
        name,
        sinceMs: clock.monotonicMs(),
        released: new AbortController(),
      };
      const holder = this.#publications().find((one) => one.targetPath === targetPath);
      if (waiting.name !== name || holder !== this.#publicationOf(mount)) {
        return setUpFailed(
          mount.name,
          'an inline volume has the name of a PersistentVolume of the pod; rename it',
        );
      }
      this.#waiting.set(targetPath, waiting);
      try {
        const isMounted = await isPublished(this.#publicationOf(mount));
        const failure = isMounted ? undefined : await this.#mount(mount, waiting);
        if (failure) return failure;
        signal.throwIfAborted();
        const publication = this.#publicationOf(mount);
        if (publication)
          this.#states.set(publication, {
            kind: 'used',
            mount,
            publishedAtMs: clock.monotonicMs(),
          });
        this.#waiting.delete(targetPath);
        return mountedAt(targetPath, { readOnly });
      } finally {
        this.#queue.add(name);
      }
    });
  }

  /** Has the pod's volumes unpublished in the background. Idempotent. */
  release(podUid: string): void {
    for (const [path, { uid, name, released }] of this.#waiting) {
      if (uid !== podUid) continue;
      released.abort();
      this.#waiting.delete(path);
      this.#queue.add(name);
    }
    for (const record of this.#deps.records.all()) {
      for (const publication of record.publications) {
        if (publication.pod.uid !== podUid || this.#isReleased(publication)) continue;
        this.#states.set(publication, { kind: 'released' });
        this.#queue.add(uniqueVolumeName(record));
      }
    }
  }

  /** Resolves when the pod's released volumes are unpublished. */
  async whenReleased(podUid: string, signal: AbortSignal): Promise<void> {
    while (this.#publications().some((one) => one.pod.uid === podUid && this.#isReleased(one))) {
      await once(this.#progress, 'unlocked', { signal });
    }
  }

  /** The uids of pods with a publication. */
  uids(): readonly string[] {
    return this.#publications().map(({ pod }) => pod.uid);
  }

  /** The latest measurements of mounted PersistentVolumes. */
  usage(): readonly PersistentVolumeDetails[] {
    return this.#stats.all();
  }

  /** Returns undefined on success. */
  async #mount(mount: CsiMount, { sinceMs, released }: Waiting): Promise<Outcome | undefined> {
    const deps = this.#deps;
    const object = driverObjectOf(deps, mount);
    const refusal = whyUnsupported(mount, object);
    if (refusal !== undefined) return setUpFailed(mount.name, refusal);
    const { driver, volumeHandle } = mount.source;
    const capacity = claimOf(deps, mount)?.status?.capacity?.['storage'];
    const record = deps.records.get(uniqueVolumeName(mount.source)) ?? {
      driver,
      volumeHandle,
      capacity,
      attachable: false,
      publications: [],
    };
    const [staging, publishing] = mount.isBlock
      ? ['MapVolume.SetUpDevice', 'MapVolume.MapPodDevice']
      : ['MountVolume.MountDevice', 'MountVolume.SetUp'];
    let step = mount.persistent ? staging : publishing;
    try {
      deps.drivers.get(driver);
      if (mount.persistent && requiresAttach(object) && !(await this.#claimAttached(record))) {
        if (deps.clock.monotonicMs() - sinceMs < ATTACH_PATIENCE_MS) return { kind: 'pending' };
        const why = `VolumeAttachment ${attachmentName(record, deps.nodeName)} is not attached yet`;
        return setUpFailed(mount.name, why, 'MountVolume.WaitForAttach');
      }
      await stage(deps, record, mount);
      step = publishing;
      await publish(deps, record, mount, AbortSignal.any([released.signal, deps.signal]));
    } catch (error) {
      return setUpFailed(mount.name, grpcMessageOf(error), step);
    }
    return this.#expandAtMount(record, mount);
  }

  /**
   * Expands the volume if due. Containers must start with the new size, so a failure fails the
   * mount.
   */
  async #expandAtMount(record: VolumeRecord, mount: CsiMount): Promise<Outcome | undefined> {
    try {
      await this.#expand(record, mount);
      return undefined;
    } catch (error) {
      const publication = this.#publicationOf(mount);
      if (publication) publication.complete = false;
      await this.#deps.records.save(record);
      const step = mount.isBlock ? 'MapVolume.MarkVolumeAsMounted' : 'MountVolume.Setup';
      const message = `${step} failed while expanding volume for volume "${mount.name}" : ${grpcMessageOf(error)}`;
      return { kind: 'failed', message };
    }
  }

  async #expand(record: VolumeRecord, mount: CsiMount): Promise<void> {
    this.#unexpandable.delete(record);
    if ((await maybeExpand(this.#deps, record, mount)) === 'in-use') this.#unexpandable.add(record);
  }

  async #claimAttached(record: VolumeRecord): Promise<boolean> {
    if (!this.#isAttached(record)) return false;
    record.attachable = true;
    await this.#deps.records.save(record);
    return this.#objects.claimAttached(uniqueVolumeName(record));
  }

  #isAttached(record: VolumeRecord): boolean {
    const node = this.#deps.client.informer('Node').get({ name: this.#deps.nodeName });
    return attachedVolumes(node).includes(uniqueVolumeName(record));
  }

  async #reconcile(name: string): Promise<ReconcileResult> {
    const record = this.#deps.records.get(name);
    if (record === undefined) return { kind: 'done' };
    let result: ReconcileResult = { kind: 'done' };
    let failure: string | undefined;
    for (const publication of record.publications) {
      try {
        if (await this.#tend(record, publication))
          result = { kind: 'again', afterMs: REPUBLISH_MS };
      } catch (error) {
        failure = grpcMessageOf(error);
      }
    }
    this.#stats.refresh(name);
    if (record.publications.length === 0 && !this.#isAwaited(record)) {
      await unstage(this.#deps, record);
      this.#objects.recordsChanged();
    }
    return failure === undefined ? result : { kind: 'retry', reason: failure };
  }

  /** Unpublishes, republishes or expands, as due. True if the driver requires republishing. */
  async #tend(record: VolumeRecord, publication: Publication): Promise<boolean> {
    const deps = this.#deps;
    const state = this.#states.get(publication);
    const warn = (reason: string, operation: string) => (error: unknown) => {
      const message = `${operation} failed for volume "${uniqueVolumeName(record)}" : ${grpcMessageOf(error)}`;
      deps.events.record(
        { apiVersion: 'v1', kind: 'Pod', metadata: publication.pod },
        { type: 'Warning', reason, message },
      );
      throw error;
    };
    if (state?.kind === 'released') {
      await unpublish(deps, record, publication).catch(
        warn('FailedUnmount', 'UnmountVolume.TearDown'),
      );
    }
    if (state?.kind !== 'used') return false;
    const repeats = driverObjectOf(deps, state.mount)?.spec.requiresRepublish === true;
    // Republish after half the period already. A volume has one timer for all its pods, so a pod
    // that is not quite due would otherwise wait almost two periods.
    if (repeats && deps.clock.monotonicMs() - state.publishedAtMs >= REPUBLISH_MS / 2) {
      await republish(deps, record, state.mount).catch(warn('FailedMount', 'MountVolume.SetUp'));
      state.publishedAtMs = deps.clock.monotonicMs();
    }
    if (!this.#unexpandable.has(record)) await this.#expand(record, state.mount);
    return repeats;
  }

  #onNode(event: InformerEvent<Node>): void {
    if (event.key.name !== this.#deps.nodeName) return;
    const before = event.type === 'modified' ? attachedVolumes(event.previous) : [];
    const added = attachedVolumes(event.object).filter((name) => !before.includes(name));
    for (const { uid, name } of this.#waiting.values())
      if (added.includes(name)) this.#deps.wake(uid);
  }

  /**
   * Queues a volume when its claim needs expansion or changes capacity. This node's own progress
   * reports in the claim are ignored, because they would bypass the retry backoff.
   */
  #onClaim(event: InformerEvent<PersistentVolumeClaim>): void {
    const read = (claim: PersistentVolumeClaim) => [awaitsNode(claim), claim.status?.capacity];
    if (event.type !== 'modified' || sameJson(read(event.object), read(event.previous))) return;
    const volume = this.#deps.client
      .informer('PersistentVolume')
      .get({ name: event.object.spec.volumeName ?? '' });
    if (volume?.spec.csi) this.#queue.add(uniqueVolumeName(volume.spec.csi));
  }

  #retryAll(): void {
    for (const { uid } of this.#waiting.values()) this.#deps.wake(uid);
    for (const record of this.#deps.records.all()) this.#queue.add(uniqueVolumeName(record));
  }

  async #locked<T>(name: string, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    const unlock = await this.#mutex.take(name, signal);
    try {
      return await work();
    } finally {
      unlock();
      this.#progress.emit('unlocked');
    }
  }

  /** True while a pod retries its setup: a slow NodeStageVolume must not be undone between attempts. */
  #isAwaited(record: VolumeRecord): boolean {
    // After a forced detach another node may have written to the volume, so the staged mount is
    // stale and must be undone.
    if (record.attachable && !this.#isAttached(record)) return false;
    const name = uniqueVolumeName(record);
    return [...this.#waiting.values()].some((one) => one.name === name);
  }

  #mountsOf(name: string): readonly CsiMount[] {
    return (this.#deps.records.get(name)?.publications ?? []).flatMap((publication) => {
      const state = this.#states.get(publication);
      return state?.kind === 'used' ? [state.mount] : [];
    });
  }

  #publicationOf({ source, targetPath }: CsiMount): Publication | undefined {
    return this.#deps.records
      .get(uniqueVolumeName(source))
      ?.publications.find((one) => one.targetPath === targetPath);
  }

  #publications(): readonly Publication[] {
    return this.#deps.records.all().flatMap(({ publications }) => publications);
  }

  #isReleased(publication: Publication): boolean {
    return this.#states.get(publication)?.kind === 'released';
  }
}
