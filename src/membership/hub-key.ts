/** Tells from the store whether this cluster is the hub of a fleet: it is while it has a hub's key. */

import { objectKey } from '../store/keys.ts';
import type { StoreReader } from '../store/types.ts';

/** A cluster that has this Secret is a hub. */
export const HUB_KEY_SECRET = { namespace: 'kube-system', name: 'skein-fleet-hub' } as const;

/** On that Secret: the hub's state may be older than one that it has acted on. */
export const HUB_RESTORED = 'skein.io/restored';

/** The key in the store of the Secret. */
export const HUB_KEY = objectKey({ group: '', plural: 'secrets', ...HUB_KEY_SECRET });

/** Always false on a worker, whose copy lacks the Secret. */
export function isHub(store: Pick<StoreReader, 'get'>): boolean {
  return store.get(HUB_KEY) !== undefined;
}
