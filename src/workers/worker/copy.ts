/** A worker's part of the store, in memory. */

import type { Logger } from '../../lib/logger.ts';
import { StoreState } from '../../store/state.ts';
import type { Store, StoredObject } from '../../store/types.ts';

/**
 * The copy counts its own revisions. Each object keeps the cluster's resourceVersion in its JSON
 * text.
 */
export type Copy = StoreState & Pick<Store, 'readBarrier'>;

/** What a session needs of a copy. */
export type FedCopy = Pick<Copy, 'mirror'> & {
  view(prefix: string): { values(): Iterable<Pick<StoredObject, 'key' | 'checksum'>> };
};

/** Returns an empty copy. It keeps no past events: no watch resumes on a worker. */
export function createCopy(logger: Logger, readBarrier: Store['readBarrier']): Copy {
  return Object.assign(new StoreState({ logger, historyEventsMax: 0 }), { readBarrier });
}
