/** Tells from the store whether this cluster is the hub of a fleet: it is while it has a hub's key. */

import { HUB_KEY_SECRET } from '../features/fleet/kinds/site.ts';
import { objectKey } from '../store/keys.ts';
import type { StoreReader } from '../store/types.ts';

/** The key in the store of the Secret. */
export const HUB_KEY = objectKey({ group: '', plural: 'secrets', ...HUB_KEY_SECRET });

/** Always false on a worker, whose copy lacks the Secret. */
export function isHub(store: Pick<StoreReader, 'get'>): boolean {
  return store.get(HUB_KEY) !== undefined;
}
