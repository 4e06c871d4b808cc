/** Keeps the local volumes whose size is enforced mounted, and as large as their claims ask. */

import type { Reconciler } from '../../../../src/client/reconciler.ts';
import type { ObjectKey, ReconcileResult } from '../../../../src/client/types.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import type { KeyedMutex } from '../../../../src/lib/keyed-mutex.ts';
import { quantityOf, unitsOf } from '../../../../src/resources/common/quantity.ts';
import { nodeOfLocalVolume } from '../../../../src/resources/core/volumes/storage.ts';
import { requestedBytes } from '../../../../src/resources/storage/replicated/parameters.ts';
import type { SizedSpec } from '../../../../src/resources/storage/sized-local.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../common/kinds.ts';
import { getIfPresent } from '../../../common/writes.ts';
import type { NodeAgentContext } from '../../common/node-agent.ts';
import type { VolumeDisk } from '../../common/volume-disk.ts';
import { needsProvisioning, storageText, volumeNameOf } from './provisioning.ts';
import { type NoRoom, VolumeImages } from './volume-images.ts';

type Deps = NodeAgentContext & {
  readonly disk: VolumeDisk;
  /**
   * Locks by volume name. Callers of `create`, `keepMounted` and `images` must hold the volume's
   * lock.
   */
  readonly mutex: KeyedMutex;
};

/**
 * The node's start waits this long for the mounts. After that, only the pods that use those volumes
 * wait.
 */
const RESTORE_WAIT_MS = 5_000;
const FAILED = 'its file system met an error, and is read-only or shut down';

export class SizedVolumes {
  readonly images: VolumeImages;
  readonly #deps: Deps;
  readonly #names = new Set<string>();
  readonly #failed = new Set<string>();
  readonly #reconciler: Reconciler;

  constructor(deps: Deps, root: string) {
    this.#deps = deps;
    this.images = new VolumeImages(deps.disk, root);
    const own = (...names: string[]) => names.filter((name) => this.#names.has(name));
    this.#reconciler = deps.reconcile({
      name: 'sized-volumes',
      watches: [
        { kind: 'PersistentVolume', since: 'now', keys: ({ metadata }) => own(metadata.name) },
        {
          kind: 'PersistentVolumeClaim',
          since: 'now',
          keys: (claim) => own(volumeNameOf(claim), claim.spec.volumeName ?? ''),
        },
      ],
      reconcile: (name, signal) => this.#locked(name, signal, () => this.#tend(name, signal)),
    });
  }

  /** Mounts the volumes on the disk, and retries those that fail. It needs no quorum. */
  async restore(): Promise<void> {
    const untried = new Set(await this.images.names());
    if (untried.size === 0) return;
    const { promise: tried, resolve } = Promise.withResolvers<void>();
    const mounts = this.#deps.reconcile({
      name: 'sized-volume-mounts',
      watches: [],
      reconcile: (name, signal) =>
        this.#locked(name, signal, () => this.#remount(name)).finally(() => {
          this.#follow(name);
          untried.delete(name);
          if (untried.size === 0) resolve();
        }),
    });
    for (const name of untried) mounts.add(name);
    const timer = this.#deps.clock.after(RESTORE_WAIT_MS, resolve);
    await Promise.race([tried, mounts.stopped]).finally(() => timer.cancel());
  }

  /** Makes and mounts the volume of a claim, and returns the directory for pods. Idempotent. */
  async create(
    claim: PersistentVolumeClaim,
    spec: SizedSpec,
  ): Promise<{ readonly path: string } | NoRoom> {
    const name = volumeNameOf(claim);
    const pendingFor = { namespace: claim.metadata.namespace, name: claim.metadata.name };
    const lack = await this.images.create(name, { ...spec, pendingFor }, this.#deps.signal);
    if (lack !== undefined) return lack;
    this.#follow(name);
    await this.images.mount(name);
    return { path: this.images.pathOf(name) };
  }

  /**
   * Mounts an image that is not mounted. A file system that has failed is remounted once no
   * container uses it.
   */
  async keepMounted(name: string): Promise<void> {
    if (!(await this.images.recordOf(name))) throw new Error('its file volume.json is missing');
    if (!this.#names.has(name)) this.#follow(name);
    try {
      if (await this.images.hasFailed(name)) {
        const claim = this.#bindingOf(name)?.claim;
        if (claim && !this.#failed.has(name))
          this.#warn(claim, 'VolumeFailed', `volume ${name}: ${FAILED}`);
        this.#failed.add(name);
        await this.images.unmount(name, this.#deps.signal);
      }
      await this.images.mount(name);
      this.#failed.delete(name);
    } catch (cause) {
      throw this.#failed.has(name) ? new Error(`${FAILED}; ${messageOf(cause)}`, { cause }) : cause;
    }
  }

  #follow(name: string): void {
    this.#names.add(name);
    this.#reconciler.add(name);
  }

  async #locked(
    name: string,
    signal: AbortSignal,
    work: () => Promise<void>,
  ): Promise<ReconcileResult> {
    const end = await this.#deps.mutex.take(name, signal);
    await work().finally(end);
    return { kind: 'done' };
  }

  async #remount(name: string): Promise<void> {
    try {
      await this.images.removePartial(name);
      await this.images.mount(name);
    } catch (error) {
      const claim = this.#bindingOf(name)?.claim;
      if (claim) this.#warn(claim, 'FailedMount', `volume ${name}: ${messageOf(error)}`);
      throw error;
    }
  }

  async #tend(name: string, signal: AbortSignal): Promise<void> {
    const record = await this.images.recordOf(name);
    if (record === undefined) return void this.#names.delete(name);
    if (record.pendingFor) await this.#keepOrDiscard(name, record.pendingFor, signal);
    await this.#maybeExpand(name, signal);
  }

  /** An image is discarded if it never got its PersistentVolume, and its claim has gone or moved. */
  async #keepOrDiscard(name: string, claimKey: ObjectKey, signal: AbortSignal): Promise<void> {
    const { client, nodeName, disk } = this.#deps;
    const volume = await getIfPresent(client, 'PersistentVolume', { name });
    if (volume && nodeOfLocalVolume(volume) === nodeName) return this.images.keep(name);
    const claim = client.informer('PersistentVolumeClaim').get(claimKey);
    if (claim && volumeNameOf(claim) === name && needsProvisioning(claim, nodeName)) return;
    await this.images.remove(name, signal);
    this.#names.delete(name);
    disk.changed();
  }

  /** The volume's capacity is written last. The binder copies it to the claim's status. */
  async #maybeExpand(name: string, signal: AbortSignal): Promise<void> {
    const binding = this.#bindingOf(name);
    if (binding === undefined) return;
    const { volume, claim } = binding;
    const sizeBytes = await this.images
      .grow(name, requestedBytes(claim), signal)
      .catch((error: unknown) => {
        this.#warn(
          claim,
          'VolumeResizeFailed',
          `failed to expand volume ${name}: ${messageOf(error)}`,
        );
        throw error;
      });
    if (sizeBytes <= unitsOf(quantityOf(volume.spec.capacity?.['storage']))) return;
    const body = { spec: { capacity: { storage: storageText(sizeBytes) } } };
    await this.#deps.client.patch('PersistentVolume', { name }, { type: 'merge', body });
  }

  #bindingOf(name: string): { volume: PersistentVolume; claim: PersistentVolumeClaim } | undefined {
    const { client, nodeName } = this.#deps;
    const volume = client.informer('PersistentVolume').get({ name });
    if (volume === undefined || nodeOfLocalVolume(volume) !== nodeName) return undefined;
    const { namespace, name: claimName = '', uid } = volume.spec.claimRef ?? {};
    const claim = client.informer('PersistentVolumeClaim').get({ namespace, name: claimName });
    return claim && claim.metadata.uid === uid ? { volume, claim } : undefined;
  }

  #warn({ metadata }: PersistentVolumeClaim, reason: string, message: string): void {
    const subject = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata };
    this.#deps.events.event(subject, 'Warning', reason, message);
  }
}
