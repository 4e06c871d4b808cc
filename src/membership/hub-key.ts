/**
 * Finds out from the store whether this cluster is the hub of a fleet. A cluster is a hub while it
 * has the Secret with the hub's key.
 */

import { objectKey } from '../store/keys.ts';
import type { StoreReader } from '../store/types.ts';

/** A cluster that has this Secret is a hub. */
export const HUB_KEY_SECRET = { namespace: 'kube-system', name: 'skein-fleet-hub' } as const;

/**
 * Marks the hub's Secret when the hub's state may have gone back in time, and so be older than a
 * state that the hub has already acted on.
 */
export const HUB_RESTORED = 'skein.io/restored';

/** The store key of the hub's Secret. */
export const HUB_KEY = objectKey({ group: '', plural: 'secrets', ...HUB_KEY_SECRET });

/** Always false on a worker, whose copy lacks the Secret. */
export function isHub(store: Pick<StoreReader, 'get'>): boolean {
  return store.get(HUB_KEY) !== undefined;
}
