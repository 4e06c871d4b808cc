/**
 * What passes between a witness and the other members. Both directions have a list of what is open,
 * so that a new method neither serves a witness nor sends it the cluster's data by oversight.
 */

import { SkeinError } from '../lib/errors.ts';

/** Who opens the stream or sends the request. */
export type WitnessDirection = 'from-witness' | 'to-witness';

const OPEN_PREFIXES = [
  '/skein/raft/',
  '/skein/raft-snapshot/',
  '/skein/witness/',
  '/libp2p/circuit/relay/',
  'witness.',
  'mesh.',
];
const OPEN_BOTH_WAYS = ['consensus.levels'];
/** From a witness the first would change the voters. */
const OPEN_TO_WITNESS = ['consensus.control', 'consensus.status', 'node.removed'];

/** Returns the error for a method or protocol that is closed in `direction`; undefined if it is open. */
export function witnessRefusal(name: string, direction: WitnessDirection): SkeinError | undefined {
  const isOpen =
    OPEN_PREFIXES.some((prefix) => name.startsWith(prefix)) ||
    OPEN_BOTH_WAYS.includes(name) ||
    (direction === 'to-witness' && OPEN_TO_WITNESS.includes(name));
  return isOpen ? undefined : new SkeinError('not-admitted', `${name} is not open to witnesses`);
}
