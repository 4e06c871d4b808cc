/** The ReplicatedVolume as a linearizable register with compare-and-swap. */

import type { Transition } from '../../../src/features/volumes/kinds/transitions.ts';
import { SIZE_UNIT_BYTES } from '../../../src/resources/storage/replicated/limits.ts';
import type {
  ReplicatedVolume,
  VolumeSpec,
  VolumeStatus,
} from '../../../src/resources/storage/replicated/replicated-volume.ts';
import type { Task, VolumeWorld } from './world.ts';

/** Its identity stands for its resourceVersion. */
export type Version = ReplicatedVolume & { readonly status: VolumeStatus };

export type Client = { readonly name: string; readonly reachesStore: boolean };

export const VOLUME_UID = 'volume';
const SPEC: VolumeSpec = {
  sizeBytes: 3 * SIZE_UNIT_BYTES,
  fsType: 'xfs',
  rebuildBytesPerSecond: SIZE_UNIT_BYTES,
  replaceAfterSeconds: 60,
  owner: { kind: 'PersistentVolumeClaim', namespace: 'default', name: 'data', uid: 'claim' },
};

/** Holds one volume, and its earlier versions for stale views and backups. */
export class Store {
  cluster: string;
  current: Version;
  hasQuorum = true;
  commits = 0;
  /** Called after each transition. */
  onCommit: (change: Transition, before: VolumeStatus) => void = () => {};
  readonly #world: VolumeWorld;
  #history: Version[];

  constructor(world: VolumeWorld) {
    this.#world = world;
    this.cluster = world.newId('cluster');
    this.current = {
      apiVersion: 'skein.io/v1',
      kind: 'ReplicatedVolume',
      metadata: { name: 'pvc-claim', uid: VOLUME_UID, creationTimestamp: world.now },
      spec: SPEC,
      status: world.product.initialStatus(this.cluster),
    };
    this.#history = [this.current];
  }

  get status(): VolumeStatus {
    return this.current.status;
  }

  /** A linearizable read. It waits until the client reaches a quorum. */
  *read(client: Client): Task<Version> {
    if (!this.#serves(client)) yield () => this.#serves(client);
    return this.current;
  }

  /** What a cache may hold: the current version, or any earlier one. */
  view(): Version {
    return this.#world.mayFail(0.2) ? this.#world.random.pick(this.#history) : this.current;
  }

  /**
   * Applies `change` if `base` is still current. After a timeout that may happen much later.
   * Returns false if the state machine refuses it.
   */
  *write(client: Client, base: Version, change: Transition): Task<boolean> {
    const world = this.#world;
    const context = { cluster: this.cluster, now: world.now };
    const status = world.product.transition(base.status, change, context);
    if (status === undefined) return false;
    if (!client.reachesStore) return true;
    const isLate = !this.hasQuorum || world.mayFail(0.03);
    const delayMs = isLate ? world.random.int(1, 2000) : world.latencyMs();
    world.after(delayMs, () => {
      if (!this.hasQuorum) return world.count('write lost');
      if (base !== this.current) return world.count('write conflict');
      if (isLate) world.count('write landed late');
      this.#put({ ...base, status });
      world.note(client.name, `commit ${change.kind}`, change);
      this.onCommit(change, base.status);
    });
    if (!isLate) yield delayMs;
    return true;
  }

  /** Asks for one more block. */
  grow(): void {
    const { spec } = this.current;
    this.#put({ ...this.current, spec: { ...spec, sizeBytes: spec.sizeBytes + SIZE_UNIT_BYTES } });
  }

  /** The versions that `restore` can go back to. */
  backups(): readonly Version[] {
    return this.#history.filter(({ status }) => status.seededAt !== undefined);
  }

  /** Begins a new cluster from `backup`. */
  restore(backup: Version): void {
    this.cluster = this.#world.newId('cluster');
    this.#history = [];
    this.#put({ ...backup });
  }

  #serves(client: Client): boolean {
    return this.hasQuorum && client.reachesStore;
  }

  #put(version: Version): void {
    this.commits++;
    this.current = version;
    this.#history.push(version);
  }
}
