/**
 * The records of witnesses, under `/skein/witnesses/` by name. They are apart from the records of
 * nodes, so that code which hands keys, requests or pods to "all members" cannot reach a witness.
 */

import type { WitnessRecord } from '../data-directory/data-dir.ts';
import { internalKey, listNewest } from '../store/keys.ts';
import type { StoreReader } from '../store/types.ts';

export const WITNESSES_PREFIX = '/skein/witnesses/';

export const witnessKey = (name: string): string => internalKey('witnesses', name);

/** Returns the witness of this name. Nodes and witnesses share one set of names. */
export function witnessOfName(
  store: Pick<StoreReader, 'get'>,
  name: string,
): WitnessRecord | undefined {
  return store.get(witnessKey(name))?.object as WitnessRecord | undefined;
}

/** Returns the witness with this peer id. */
export function witnessOfPeer(
  store: Pick<StoreReader, 'list'>,
  peer: string,
): WitnessRecord | undefined {
  return readWitnesses(store).find((witness) => witness.peer === peer);
}

/** Returns all witnesses, sorted by name. */
export function readWitnesses(store: Pick<StoreReader, 'list'>): readonly WitnessRecord[] {
  return listNewest(store, WITNESSES_PREFIX).map(({ object }) => object as WitnessRecord);
}

/** Returns the addresses at which to dial a witness, the likeliest first. */
export function witnessAddresses({ invitedAt, addresses }: WitnessRecord): readonly string[] {
  return invitedAt === undefined ? addresses : [invitedAt, ...addresses];
}
