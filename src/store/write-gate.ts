/**
 * Checks for free space before a write. A gate is called before a transaction is proposed, on the
 * proposing node, for that node's replica: it is not part of apply, so members with different
 * settings still have equal states. Writes through other nodes may exceed a limit by their size.
 */

import type { SkeinError } from '../lib/errors.ts';
import { type Amount, PODS_PREFIX } from './footprint.ts';
import { INTERNAL_PREFIX } from './keys.ts';
import type { Key, Need, StoredObject, Transaction } from './types.ts';

/** The growth of the state by a transaction; negative if the state shrinks. */
export type Growth = Amount & { readonly need: Need };

export interface WriteGate {
  /**
   * Returns why there is no room, or undefined. `pending` is the growth by the writes of this node
   * that have passed the gates and are not applied yet.
   */
  refuse(growth: Growth, pending: Amount): SkeinError | undefined;
}

/** A write that grows the state by more than this is ordinary, whoever needs it. */
const NEEDED_BYTES_MAX = 64 * 1024;
/** An update that grows by no more than this is a step of an object's life, such as a new label. */
const SMALL_UPDATE_BYTES = 4 * 1024;
const LEASES_PREFIX = '/coordination.k8s.io/leases/';
/** These objects grow with the number of nodes, and not with what users deploy. */
const VITAL_PREFIXES = [INTERNAL_PREFIX, '/core/nodes/', `${LEASES_PREFIX}kube-node-lease/`];

/**
 * Returns how much `transaction` would grow the state. `get` reads the current objects. `stated` is
 * the need according to the writer; without one, the keys and the size decide.
 */
export function growthOf(
  transaction: Transaction,
  get: (key: Key) => StoredObject | undefined,
  stated?: Need,
): Growth {
  let bytes = 0;
  let objects = 0;
  let pods = 0;
  let creates = false;
  let isVital = true;
  let isLease = true;
  for (const operation of transaction.operations) {
    const { key } = operation;
    const present = get(key);
    const added = Number(operation.op === 'put') - Number(present !== undefined);
    objects += added;
    if (key.startsWith(PODS_PREFIX)) pods += added;
    if (present !== undefined) bytes -= key.length + present.bytes.length;
    if (operation.op === 'delete') continue;
    bytes += key.length + operation.value.length;
    creates ||= present === undefined;
    isVital &&= VITAL_PREFIXES.some((prefix) => key.startsWith(prefix));
    isLease &&= key.startsWith(LEASES_PREFIX);
  }
  const needOf = (): Need => {
    if (bytes > NEEDED_BYTES_MAX) return 'ordinary';
    if (isVital) return 'vital';
    if (stated !== undefined) return stated;
    const isSmallUpdate = !creates && bytes <= SMALL_UPDATE_BYTES;
    // An operator whose pod was lost continues only once its new pod has taken over the lease.
    if (isLease) return isSmallUpdate ? 'recovery' : 'upkeep';
    return isSmallUpdate ? 'upkeep' : 'ordinary';
  };
  return { bytes, objects, pods, need: needOf() };
}
