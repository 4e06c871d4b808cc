/**
 * Checks for free space before a write. A gate is called before a transaction is proposed, on the
 * proposing node, for that node's replica: it is not part of apply, so members with different
 * settings still have equal states. Concurrent writes may exceed the limit by their own size.
 *
 * Writes that keep a full cluster manageable must still succeed: deletions, updates that do not
 * grow, the small steps of a deletion (a timestamp, a removed finalizer), node status and leases,
 * and internal records.
 */

import type { SkeinError } from '../lib/errors.ts';
import { INTERNAL_PREFIX } from './keys.ts';
import type { Key, StoredObject, Transaction } from './types.ts';

/** The growth of the state by a transaction. */
export type Growth = {
  /** Bytes by which the state would grow; negative if it shrinks. */
  readonly bytes: number;
  /** The cluster needs the write to stay manageable: it may use the reserve. */
  readonly essential: boolean;
};

export interface WriteGate {
  /** Returns why there is no room, or undefined. */
  refuse(growth: Growth): SkeinError | undefined;
}

/** Most bytes by which an essential write may grow the state. */
const ESSENTIAL_BYTES_MAX = 64 * 1024;
/**
 * An update that grows by no more than this is a step of an object's lifecycle, such as its
 * deletion.
 */
const SMALL_UPDATE_BYTES = 4 * 1024;
const ESSENTIAL_PREFIXES = [INTERNAL_PREFIX, '/core/nodes/', '/coordination.k8s.io/leases/'];

/** Returns how much `transaction` would grow the state. `get` reads the current objects. */
export function growthOf(
  transaction: Transaction,
  get: (key: Key) => StoredObject | undefined,
): Growth {
  let bytes = 0;
  let creates = false;
  let essential = true;
  for (const operation of transaction.operations) {
    const { key } = operation;
    const present = get(key);
    if (present !== undefined) bytes -= key.length + present.bytes.length;
    if (operation.op === 'delete') continue;
    bytes += key.length + operation.value.length;
    creates ||= present === undefined;
    essential &&= ESSENTIAL_PREFIXES.some((prefix) => key.startsWith(prefix));
  }
  const small = !creates && bytes <= SMALL_UPDATE_BYTES;
  return { bytes, essential: small || (essential && bytes <= ESSENTIAL_BYTES_MAX) };
}
