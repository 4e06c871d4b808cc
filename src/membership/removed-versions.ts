/**
 * Whether discovery lists the API versions that Kubernetes has removed. Releases up to 0.5.0 always
 * listed them, so their clusters keep listing them until `--list-removed-versions` is set. A later
 * cluster starts with a mark in its state, which backups keep and older releases ignore.
 */

import { internalKey } from '../store/keys.ts';
import type { StoreReader } from '../store/types.ts';
import { readApiNames } from './api-names.ts';

/** The key that marks a cluster which never listed the removed versions to every client. */
export const UNLISTED_FROM_START_KEY = internalKey('discovery', 'removed-versions-unlisted');

/** `inherited`: they are listed, because an older release created the cluster and nobody decided. */
export type RemovedVersions = 'listed' | 'inherited' | 'unlisted';

/** The cluster's choice, from this node's replica. */
export function readRemovedVersions(store: Pick<StoreReader, 'get'>): RemovedVersions {
  const { listRemovedVersions } = readApiNames(store);
  if (listRemovedVersions !== undefined) return listRemovedVersions ? 'listed' : 'unlisted';
  return store.get(UNLISTED_FROM_START_KEY) === undefined ? 'inherited' : 'unlisted';
}
