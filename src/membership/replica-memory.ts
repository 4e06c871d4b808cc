/**
 * The memory of the replicas, which limits the store. Each node states its memory in its record, so
 * all replicas find the same smallest one, whether or not that replica is connected.
 */

import type { MemberRecord } from '../data-directory/data-dir.ts';
import { parseQuantity, unitsOf } from '../resources/common/quantity.ts';
import type { Node } from '../resources/generated/kinds.ts';
import { roomOf } from '../store/footprint.ts';
import { objectKey, resourcePrefix } from '../store/keys.ts';
import { hasRoomFor, type ReplicaMemory } from '../store/space-quota.ts';
import type { StoreReader } from '../store/types.ts';
import { MEMBERS_PREFIX, readMembers } from './members.ts';

type Known = Pick<MemberRecord, 'node' | 'memoryMib'>;

const NODES_PREFIX = resourcePrefix('', 'nodes');
/**
 * Machines of one model differ by a few MiB. So a node equals a replica if it has this share of the
 * replica's memory, and of the replica's room for objects.
 */
const EQUAL_SHARE = 0.9;

/**
 * Returns a function that finds the replica with the least memory. `own` is this node, whose record
 * may be missing or be from before a restart. The function is cheap enough for every write.
 */
export function smallestReplicaOf(store: StoreReader, own: ReplicaMemory): () => ReplicaMemory {
  let smallest = own;
  let readsNodes = false;
  let readAt = 0;
  return () => {
    const ofNodes = readsNodes ? store.changedAt(NODES_PREFIX) : 0;
    if (Math.max(store.changedAt(MEMBERS_PREFIX), ofNodes) <= readAt) return smallest;
    readAt = store.revision();
    const members = readMembers(store);
    readsNodes = members.some(({ memoryMib }) => memoryMib === undefined);
    const sizes = members.map((member) => ({
      node: member.node,
      memoryBytes: member.node === own.node ? own.memoryBytes : memoryBytesOf(store, member),
    }));
    // Of equal replicas the first is named, so that every node names the same.
    smallest = [...sizes, own].reduce((a, b) => (b.memoryBytes < a.memoryBytes ? b : a));
    return smallest;
  };
}

/**
 * True unless the node has too little memory for the present store. As a replica, such a node would
 * lower the quota to about the store's size or below, or would run out of memory itself. A node
 * that equals a present replica always qualifies: otherwise a cluster of equal machines with a full
 * store could not replace a lost replica.
 */
export function canHoldStore(store: StoreReader, node: Known): boolean {
  const memoryBytes = memoryBytesOf(store, node);
  if (hasRoomFor(store, memoryBytes)) return true;
  return readMembers(store)
    .map((replica) => memoryBytesOf(store, replica))
    .some(
      (bytes) =>
        memoryBytes >= EQUAL_SHARE * bytes && roomOf(memoryBytes) >= EQUAL_SHARE * roomOf(bytes),
    );
}

/**
 * Release 0.5.0 states no memory, so the capacity of its Node is used, which lacks only the limit
 * of a cgroup. Returns Infinity if that is unknown too.
 */
function memoryBytesOf(store: StoreReader, { node, memoryMib }: Known): number {
  if (memoryMib !== undefined) return memoryMib * 1024 ** 2;
  const found = store.get(objectKey({ group: '', plural: 'nodes', name: node }));
  const capacity = (found?.object as Node | undefined)?.status?.capacity?.['memory'];
  const quantity = capacity === undefined ? undefined : parseQuantity(capacity);
  return (quantity && unitsOf(quantity)) || Number.POSITIVE_INFINITY;
}
