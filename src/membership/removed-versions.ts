/**
 * Whether discovery lists the API versions that Kubernetes has removed. Releases up to 0.5.0 always
 * did, so their clusters go on with it until `--list-removed-versions` decides. A later cluster
 * starts with a mark in its state, which backups keep and older releases ignore.
 */

import { internalKey } from '../store/keys.ts';
import type { StoreReader } from '../store/types.ts';
import { readApiNames } from './api-names.ts';

/** The key of that mark. */
export const UNLISTED_FROM_START_KEY = internalKey('discovery', 'removed-versions-unlisted');

/** `inherited`: they are listed, because an older release created the cluster and nobody decided. */
export type RemovedVersions = 'listed' | 'inherited' | 'unlisted';

/** The cluster's choice, from this node's replica. */
export function readRemovedVersions(store: Pick<StoreReader, 'get'>): RemovedVersions {
  const { listRemovedVersions } = readApiNames(store);
  if (listRemovedVersions !== undefined) return listRemovedVersions ? 'listed' : 'unlisted';
  return store.get(UNLISTED_FROM_START_KEY) === undefined ? 'inherited' : 'unlisted';
}
