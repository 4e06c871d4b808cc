/**
 * Caches that nodes keep ready while they do not lead: informers of all kinds, the indexes that
 * controllers share, and the scheduler's snapshot. A new leader then starts at once, without
 * reading every object.
 */

import type { Client, KindName } from '../../src/client/types.ts';
import type { ResourceKind } from '../../src/resources/types.ts';
import { addOwnerIndex } from './common/owner-index.ts';
import { addLabelIndex, addNodeIndex } from './common/pod-index.ts';
import { addPlainSelectorIndex, addSelectorIndex } from './common/selector-index.ts';
import { addVolumeIndexes } from './common/volume-index.ts';
import { addTrackedIndex } from './job/tracked-index.ts';
import { ReadySnapshot } from './scheduler/ready-snapshot.ts';
import { addClaimIndex } from './statefulset/claims.ts';

/** Starts the caches of all stored kinds and the shared indexes; they are kept from then on. */
export function startStandbyCaches(client: Client, kinds: readonly ResourceKind[]): void {
  for (const { kind, computed } of kinds) {
    if (computed === undefined) client.informer(kind as KindName);
  }
  // Only outlines of CustomResourceDefinitions are cached; no controller needs their schemas.
  client.definitionOutlines();
  const pods = client.informer('Pod');
  addOwnerIndex(pods);
  addLabelIndex(pods);
  addNodeIndex(pods);
  addTrackedIndex(pods);
  ReadySnapshot.of(client);
  addVolumeIndexes(client);
  addClaimIndex(client);
  for (const kind of [
    'ReplicaSet',
    'ReplicationController',
    'Job',
    'ControllerRevision',
  ] as const) {
    // Informers of several kinds have no common type but that of their metadata.
    addOwnerIndex(client.informer(kind as 'ReplicaSet'));
  }
  for (const kind of [
    'Deployment',
    'ReplicaSet',
    'DaemonSet',
    'StatefulSet',
    'Job',
    'PodDisruptionBudget',
  ] as const) {
    addSelectorIndex(client.informer(kind as 'Deployment'));
  }
  addPlainSelectorIndex(client.informer('Service'));
  addPlainSelectorIndex(client.informer('ReplicationController'));
}
