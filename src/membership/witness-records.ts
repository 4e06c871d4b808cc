/**
 * The records of witnesses, under `/skein/witnesses/` by name. They are apart from the records of
 * nodes, so that code which hands keys, requests or pods to "all members" cannot reach a witness.
 */

import type { WitnessRecord } from '../data-directory/data-dir.ts';
import type { StoreReader } from '../store/types.ts';

export const WITNESSES_PREFIX = '/skein/witnesses/';

/** Returns all witnesses, sorted by name. */
export function readWitnesses(store: Pick<StoreReader, 'list'>): readonly WitnessRecord[] {
  const listed = store.list(WITNESSES_PREFIX);
  return listed.kind === 'listed' ? listed.items.map(({ object }) => object as WitnessRecord) : [];
}
