/**
 * The protocols that are allowed between a witness and the other members, and the methods that may
 * be sent to a witness. These are allowlists, so that nothing new can by oversight send the
 * cluster's data to a witness. The rules of each method say whether a witness may send it.
 */

import { SkeinError } from '../lib/errors.ts';

/** The join of a witness on a stream that a member opens; see join.ts. */
export const INVITATION_PROTOCOL = '/skein/join-invitation/1';

const PROTOCOL_PREFIXES = [
  '/skein/raft/',
  '/skein/raft-snapshot/',
  '/skein/witness/',
  '/libp2p/circuit/relay/',
];
const METHOD_PREFIXES = ['witness.', 'mesh.'];
const METHODS = [
  'consensus.control',
  'consensus.levels',
  'consensus.status',
  'node.clock',
  'node.removed',
];

/** True for a protocol that may be opened to a witness, and by a witness. */
export function isOpenToWitnesses(protocol: string): boolean {
  return PROTOCOL_PREFIXES.some((prefix) => protocol.startsWith(prefix));
}

/** Returns the error for a method or protocol that must not be sent to a witness, or undefined. */
export function witnessRefusal(name: string): SkeinError | undefined {
  const isOpen =
    isOpenToWitnesses(name) ||
    METHOD_PREFIXES.some((prefix) => name.startsWith(prefix)) ||
    METHODS.includes(name);
  return isOpen ? undefined : new SkeinError('not-admitted', `${name} is not open to witnesses`);
}
