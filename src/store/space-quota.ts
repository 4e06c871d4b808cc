/**
 * The quota of the state's size: the setting if there is one, and otherwise what the smallest
 * replica can hold. Beyond the quota, only writes that shrink the state or that the cluster needs
 * are accepted.
 */

import { SkeinError } from '../lib/errors.ts';
import {
  type Amount,
  addAmounts,
  amountIn,
  footprintOf,
  type MeasuredStore,
  roomOf,
} from './footprint.ts';
import type { Need } from './types.ts';
import type { Growth, WriteGate } from './write-gate.ts';

export type ReplicaMemory = { readonly node: string; readonly memoryBytes: number };

export type SpaceQuotaOptions = {
  /** Most bytes of all objects, keys included. Default: what the smallest replica can hold. */
  readonly quotaBytes?: number | undefined;
  /** Called for every write. Default: memory sets no limit. */
  readonly smallestReplica?: () => ReplicaMemory;
};

const MIB = 1024 ** 2;
/** The quota without a setting, however much memory the replicas have. */
const DERIVED_BYTES_MAX = 2048 * MIB;
/** From this share of the quota on, the store is nearly full. */
const WARNING_SHARE = 0.8;
/** The share of the quota by which writes of each need may grow a full store. */
const RESERVE_SHARES = { upkeep: 0.05, recovery: 0.25 } as const satisfies Partial<
  Record<Need, number>
>;
/**
 * The gates of this release stop growth at the largest reserve. A store that has grown by this much
 * more was filled in another way: it has caught up, or a member has a larger quota.
 */
const FOREIGN_GROWTH_SHARE = RESERVE_SHARES.recovery + 0.05;
/**
 * A setting cannot fit if the objects could take this many times their room: half of what is free.
 */
const ROOMS_MAX = 2;
const UNLIMITED: ReplicaMemory = { node: '', memoryBytes: Number.POSITIVE_INFINITY };

/** True if a replica with `memoryBytes` would not find `store` nearly full. */
export function hasRoomFor(store: MeasuredStore, memoryBytes: number): boolean {
  return footprintOf(amountIn(store)) < WARNING_SHARE * roomOf(memoryBytes);
}

/** The quota of one node. */
export class SpaceQuota implements WriteGate {
  readonly #state: MeasuredStore;
  readonly #givenBytes: number | undefined;
  readonly #smallestReplica: () => ReplicaMemory;
  /**
   * The share of the quota at which the reserves begin, and the memory that determined the quota.
   * The share is 1, unless this node has found the store over the quota, as after an upgrade: such
   * a cluster needs its reserves too. The share follows the store down as objects are deleted.
   */
  #reserves: { readonly from: number; readonly memoryBytes: number } | undefined;

  constructor(state: MeasuredStore, options: SpaceQuotaOptions = {}) {
    this.#state = state;
    this.#givenBytes = options.quotaBytes;
    this.#smallestReplica = options.smallestReplica ?? (() => UNLIMITED);
  }

  /**
   * The most bytes of text and keys. Small objects take more memory for each byte, so a derived
   * quota is that for objects like the present ones.
   */
  get quotaBytes(): number {
    if (this.#givenBytes !== undefined) return this.#givenBytes;
    const amount = amountIn(this.#state);
    const sample = amount.bytes > 0 ? amount : { bytes: 1, objects: 0, pods: 0 };
    return Math.round(sample.bytes / this.#shareOf(sample));
  }

  /** True from 80 % of the quota on. */
  isNearlyFull(): boolean {
    return this.#shareOf(amountIn(this.#state)) >= WARNING_SHARE;
  }

  /** Returns why no new objects can be stored, or undefined while there is room. */
  problem(): string | undefined {
    return this.#shareOf(amountIn(this.#state)) < 1 ? undefined : this.#explainFull();
  }

  /** Returns a warning if the store is nearly full, or if the setting allows more than fits. */
  warning(): string | undefined {
    const nearlyFull = this.isNearlyFull()
      ? `the cluster's store is nearly full, and will then refuse new objects: ${this.#describe()}`
      : undefined;
    const warnings = [nearlyFull, this.settingProblem()].filter((text) => text !== undefined);
    return warnings.length === 0 ? undefined : warnings.join('; also, ');
  }

  /** Returns why the smallest replica cannot hold what the setting allows, or undefined. */
  settingProblem(): string | undefined {
    const bytes = this.#givenBytes;
    if (bytes === undefined) return undefined;
    const { node, memoryBytes } = this.#smallestReplica();
    const footprint = footprintOf({ ...amountIn(this.#state), bytes });
    if (footprint <= ROOMS_MAX * roomOf(memoryBytes)) return undefined;
    return `the setting storeQuotaMib allows ${Math.round(bytes / MIB)} MiB of objects, which do not fit into the ${Math.round(memoryBytes / MIB)} MiB of memory of replica ${node}: the kernel may kill Skein there before the store is full; remove the setting, so that the quota follows the memory, or lower it`;
  }

  refuse(growth: Growth, pending: Amount): SkeinError | undefined {
    const amount = amountIn(this.#state);
    const reservesFrom = this.#followReserves(this.#shareOf(amount));
    const { bytes, need } = growth;
    if (bytes <= 0 || need === 'vital') return undefined;
    const limit = need === 'ordinary' ? 1 : reservesFrom + RESERVE_SHARES[need];
    // `growth` omits the revision's digits, which are added at apply. Those few bytes are less than
    // the amount by which writes through other nodes may exceed the quota anyway.
    if (this.#shareOf(addAmounts(addAmounts(amount, pending), growth)) <= limit) return undefined;
    return new SkeinError('store-full', this.#explainFull(), { retryable: true });
  }

  /** Returns the share of the quota that `amount` takes. */
  #shareOf(amount: Amount): number {
    if (this.#givenBytes !== undefined) return amount.bytes / this.#givenBytes;
    const room = roomOf(this.#smallestReplica().memoryBytes);
    return Math.max(amount.bytes / DERIVED_BYTES_MAX, footprintOf(amount) / room);
  }

  /** Updates `#reserves` for a store that takes `share` of the quota, and returns their start. */
  #followReserves(share: number): number {
    const { memoryBytes } = this.#smallestReplica();
    const known = this.#reserves?.memoryBytes === memoryBytes ? this.#reserves.from : undefined;
    const isFound = known === undefined || share > known + FOREIGN_GROWTH_SHARE;
    const from = Math.max(1, isFound ? share : Math.min(known, share));
    if (from !== known) this.#reserves = { from, memoryBytes };
    return from;
  }

  #explainFull(): string {
    return `the cluster's store is full: ${this.#describe()}; until then only deletions, small updates and the replacement of lost pods are accepted`;
  }

  /** Returns the size, the quota with its origin, and the remedies. */
  #describe(): string {
    const { quotaBytes } = this;
    const size = `its objects take ${mib(this.#state.usage().bytes)} of ${mib(quotaBytes)} MiB`;
    if (this.#givenBytes !== undefined || quotaBytes >= DERIVED_BYTES_MAX) {
      return `${size}; delete objects, or raise the setting storeQuotaMib on every node`;
    }
    const { node, memoryBytes } = this.#smallestReplica();
    return `${size}, which is what replica ${node} can hold in its ${Math.round(memoryBytes / MIB)} MiB of memory; delete objects, give ${node} more memory, or remove ${node} from the cluster`;
  }
}

function mib(bytes: number): string {
  return (bytes / MIB).toFixed(1);
}
