/**
 * Executes volume decisions: reserves chosen volumes, sets the selected node of claims to be
 * provisioned, and waits until the PersistentVolume controller has bound every claim. Until then
 * the decision is *assumed*: other pods of the same batch see its volumes as taken and its claims
 * as placed.
 */

import type { Client, Informer } from '../../../src/client/types.ts';
import { withDeadline } from '../../../src/lib/async.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import { isFullyBound, SELECTED_NODE } from '../../../src/resources/core/volumes/storage.ts';
import {
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
} from '../../../src/resources/storage/replicated/replicated-volume.ts';
import type { CSIStorageCapacity, Node, PersistentVolumeClaim } from '../../common/kinds.ts';
import { reaches } from '../../common/volume-matching.ts';
import { reserveVolume } from '../../common/writes.ts';
import { addAttachmentIndex, attachmentsOn, volumesFor } from '../common/volume-index.ts';
import { type StorageView, type VolumePlan, whyNoCopy } from './storage.ts';

/** Timeout of a provisioner; the pod is then scheduled again. */
const BIND_DEADLINE_MS = 600_000;

/** A change of one of these may make a pod with claims schedulable. */
export const STORAGE_KINDS = [
  'StorageClass',
  'CSIDriver',
  'CSINode',
  'CSIStorageCapacity',
  'VolumeAttachment',
] as const;

const CAPACITIES = 'scheduler/capacities-of-classes';
const classOf = ({ storageClassName }: CSIStorageCapacity) => [storageClassName];

type Assumption = {
  readonly node: string;
  /** Uids of claims. */
  readonly claims: ReadonlySet<string>;
  readonly volumes: ReadonlySet<string>;
  readonly bytes: number;
};

export class VolumeBinder {
  readonly #client: Client;
  readonly #clock: Clock;
  /** By uid of the pod. */
  readonly #assumed = new Map<string, Assumption>();
  /** Waiters by the claim's key. */
  readonly #waiting = new Map<string, Set<() => void>>();
  readonly #stops = new Map<string, AbortController>();

  constructor(client: Client, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
    addStorageIndexes(client);
  }

  /** The storage objects for the next decision, including assumptions. */
  view(): StorageView {
    return storageView(this.#client, [...this.#assumed.values()]);
  }

  /** Assumes the plan for all later decisions. */
  assume(pod: string, node: string, { bindings, provisions, bytes }: VolumePlan): void {
    if (bindings.length + provisions.length === 0) return;
    const claims = [...bindings.map(({ claim }) => claim), ...provisions];
    this.#assumed.set(pod, {
      node,
      bytes,
      claims: new Set(claims.map(({ metadata }) => metadata.uid ?? '')),
      volumes: new Set(bindings.map(({ volume }) => volume.metadata.name)),
    });
  }

  /**
   * Resolves when all claims of the plan are bound to volumes that the node can use. Rejects if
   * that fails.
   */
  async bind(pod: string, node: Node, plan: VolumePlan, signal: AbortSignal): Promise<void> {
    if (plan.awaited.length === 0) return;
    const stop = new AbortController();
    this.#stops.set(pod, stop);
    try {
      await this.#write(node.metadata.name, plan);
      const deadline = {
        deadlineMs: BIND_DEADLINE_MS,
        clock: this.#clock,
        what: 'binding volumes',
        signal: AbortSignal.any([signal, stop.signal]),
      };
      await Promise.all(
        plan.awaited.map((claim) =>
          withDeadline((inner) => this.#untilBound(claim, node, inner), deadline),
        ),
      );
    } finally {
      this.#assumed.delete(pod);
      this.#stops.delete(pod);
    }
  }

  /** The pod was deleted: stops waiting for its volumes. */
  abandon(pod: string): void {
    this.#stops.get(pod)?.abort();
  }

  /** A claim, or the volume reserved for it, has changed. */
  notice(claim: string): void {
    for (const look of this.#waiting.get(claim) ?? []) look();
  }

  async #write(node: string, { bindings, provisions }: VolumePlan): Promise<void> {
    for (const { claim, volume } of bindings) await reserveVolume(this.#client, claim, volume);
    for (const { metadata } of provisions) {
      const { namespace, name, uid, resourceVersion } = metadata;
      const annotations = { [SELECTED_NODE]: node };
      const body = { metadata: { uid, resourceVersion, annotations } };
      const key = { namespace, name };
      await this.#client.patch('PersistentVolumeClaim', key, { type: 'merge', body });
    }
  }

  #untilBound(claim: PersistentVolumeClaim, node: Node, signal: AbortSignal): Promise<void> {
    const key = `${claim.metadata.namespace}/${claim.metadata.name}`;
    const waiting = this.#waiting.get(key) ?? new Set();
    this.#waiting.set(key, waiting);
    return new Promise<void>((resolve, reject) => {
      const look = () => {
        try {
          if (signal.aborted || this.#isBound(claim, node)) end(resolve);
        } catch (error) {
          end(() => reject(error));
        }
      };
      const end = (settle: () => void) => {
        waiting.delete(look);
        if (waiting.size === 0) this.#waiting.delete(key);
        signal.removeEventListener('abort', look);
        settle();
      };
      waiting.add(look);
      signal.addEventListener('abort', look, { once: true });
      look();
    });
  }

  /** True once the claim is bound; throws if the decision is no longer valid. */
  #isBound({ metadata }: PersistentVolumeClaim, node: Node): boolean {
    const { namespace, name, uid } = metadata;
    const claim = this.#client.informer('PersistentVolumeClaim').get({ namespace, name });
    const volumes = this.#client.informer('PersistentVolume');
    if (claim === undefined || claim.metadata.uid !== uid) {
      throw new Error(`persistentvolumeclaim "${name}" not found`);
    }
    if (isFullyBound(claim)) {
      const volume = volumes.get({ name: claim.spec.volumeName ?? '' });
      if (volume === undefined) return true;
      if (whyNoCopy(volume, node, this.view())) {
        throw new Error(`pv "${volume.metadata.name}" has no usable copy on ${node.metadata.name}`);
      }
      if (reaches(volume, node)) return true;
      throw new Error(`pv "${volume.metadata.name}" node affinity doesn't match node`);
    }
    const isReserved = volumesFor(volumes, claim).some(({ spec }) => spec.claimRef?.uid === uid);
    const isSelected = claim.metadata.annotations?.[SELECTED_NODE] === node.metadata.name;
    if (isReserved || isSelected) return false;
    throw new Error(`provisioning failed for PVC "${name}"`);
  }
}

/** The informer of ReplicatedVolumes. It is empty until their definition is installed. */
export function replicatedVolumesOf(client: Pick<Client, 'informer'>): Informer<ReplicatedVolume> {
  return client.informer(REPLICATED_VOLUMES);
}

/** Registers the indexes of `storageView`, besides those of `addVolumeIndexes`. Idempotent. */
export function addStorageIndexes(client: Pick<Client, 'informer'>): void {
  addAttachmentIndex(client);
  client.informer('CSIStorageCapacity').addIndex(CAPACITIES, classOf);
}

/** The storage objects of the informers, as they will be once the `assumed` plans are executed. */
export function storageView(
  client: Pick<Client, 'informer'>,
  assumed: readonly Assumption[] = [],
): StorageView {
  const claims = client.informer('PersistentVolumeClaim');
  const volumes = client.informer('PersistentVolume');
  // Cached by class, because every node is compared with the same list.
  const capacities = new Map<string, readonly CSIStorageCapacity[]>();
  const promised = new Map<string, number>();
  for (const { node, bytes } of assumed) promised.set(node, (promised.get(node) ?? 0) + bytes);
  return {
    claim: (namespace, name) => claims.get({ namespace, name }),
    volume: (name) => volumes.get({ name }),
    replicatedVolume: (name) => replicatedVolumesOf(client).get({ name }),
    storageClass: (name) => client.informer('StorageClass').get({ name }),
    csiDriver: (name) => client.informer('CSIDriver').get({ name }),
    csiNode: (name) => client.informer('CSINode').get({ name }),
    capacitiesOf: (name) => {
      const found =
        capacities.get(name) ?? client.informer('CSIStorageCapacity').byIndex(CAPACITIES, name);
      capacities.set(name, found);
      return found;
    },
    attachmentsOn: (node) => attachmentsOn(client.informer('VolumeAttachment'), node),
    volumesFor: (claim) => volumesFor(volumes, claim),
    nodeOf: ({ metadata }) =>
      assumed.find((one) => one.claims.has(metadata.uid ?? ''))?.node ??
      metadata.annotations?.[SELECTED_NODE],
    promisedBytes: (node) => promised.get(node) ?? 0,
    chosen: new Set(assumed.flatMap((one) => [...one.volumes])),
  };
}
