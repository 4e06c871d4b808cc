/**
 * How much of a replica's memory the objects take, and how much they may take. The factors come
 * from scripts/benchmarks/store/footprint.ts. Pure.
 */

import type { StoreReader } from './types.ts';

/** The size of a state, or its growth by a write. */
export type Amount = {
  /** Text and keys. */
  readonly bytes: number;
  readonly objects: number;
  /** How many of the objects are pods. */
  readonly pods: number;
};

export type MeasuredStore = Pick<StoreReader, 'usage' | 'count'>;

export const PODS_PREFIX = '/core/pods/';

const MIB = 1024 ** 2;
/** The memory for one byte of text. The excess is the gaps that the allocator leaves. */
const TEXT_FACTOR = 1.25;
/**
 * The memory for an object besides its text: its key, its version, and its buffer's bookkeeping.
 */
const OBJECT_BYTES = 1024;
/** The further memory for a pod, in the indexes and queues of the scheduler and the controllers. */
const POD_BYTES = 8 * 1024;
/** A node's default reserves: for the system, for Skein and Docker, and the eviction threshold. */
const RESERVED_BYTES = 400 * MIB;
/** The memory for a burst of writes or lists: their connections, buffers and garbage. */
const BURST_BYTES = 32 * MIB;
/**
 * The objects' share of the remaining memory. A replica that installs a snapshot holds the state
 * twice, and the other half is left for caches and pods.
 */
const ROOM_SHARE = 1 / 4;
/** The room on the smallest machines: enough for a cluster's own objects and some applications. */
const ROOM_BYTES_MIN = 16 * MIB;

/** Returns the present size of `store`. */
export function amountIn(store: MeasuredStore): Amount {
  const { bytes, objects } = store.usage();
  return { bytes, objects, pods: store.count(PODS_PREFIX) };
}

/** Returns `a` plus `times` times `b`. */
export function addAmounts(a: Amount, b: Amount, times = 1): Amount {
  return {
    bytes: a.bytes + times * b.bytes,
    objects: a.objects + times * b.objects,
    pods: a.pods + times * b.pods,
  };
}

/** Estimates the bytes of memory that the objects take on a replica. */
export function footprintOf({ bytes, objects, pods }: Amount): number {
  return bytes * TEXT_FACTOR + objects * OBJECT_BYTES + pods * POD_BYTES;
}

/** Returns the largest footprint that a replica with `memoryBytes` should hold. */
export function roomOf(memoryBytes: number): number {
  return Math.max(ROOM_BYTES_MIN, (memoryBytes - RESERVED_BYTES - BURST_BYTES) * ROOM_SHARE);
}
