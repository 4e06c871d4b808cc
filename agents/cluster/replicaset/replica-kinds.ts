/** ReplicaSets and ReplicationControllers behind one interface. */

import type { Client } from '../../../src/client/types.ts';
import type { ReplicaSet, ReplicaSetStatus, ReplicationController } from '../../common/kinds.ts';
import { addOwnerIndex, siblingsOf } from '../common/owner-index.ts';
import { type Owners, ownersOf } from '../common/pod-owners.ts';
import { addPlainSelectorIndex, plainSelecting } from '../common/selector-index.ts';

/** Reads and writes the objects of a kind as ReplicaSets. */
export type ReplicaKind = Owners<ReplicaSet> & {
  /** Name of the agent. */
  readonly name: string;
  /** source.component of its events. */
  readonly component: string;
  readonly apiVersion: string;
  readonly kind: 'ReplicaSet' | 'ReplicationController';
  /** `object`, and all others of its kind with the same controller. */
  siblings(client: Client, object: ReplicaSet): readonly Pick<ReplicaSet, 'metadata'>[];
  report(client: Client, object: ReplicaSet, status: ReplicaSetStatus): Promise<unknown>;
};

export const REPLICA_SETS: ReplicaKind = {
  name: 'replicaset',
  component: 'replicaset-controller',
  apiVersion: 'apps/v1',
  ...ownersOf('ReplicaSet'),
  addIndexes(client) {
    ownersOf('ReplicaSet').addIndexes(client);
    addOwnerIndex(client.informer('ReplicaSet'));
  },
  siblings: (client, object) => siblingsOf(client.informer('ReplicaSet'), object),
  report: (client, object, status) => client.updateStatus('ReplicaSet', { ...object, status }),
};

export const REPLICATION_CONTROLLERS: ReplicaKind = {
  name: 'replicationcontroller',
  component: 'replication-controller',
  apiVersion: 'v1',
  kind: 'ReplicationController',
  get: (client, key) => {
    const found = client.informer('ReplicationController').get(key);
    return found === undefined ? undefined : asReplicaSet(found);
  },
  addIndexes(client) {
    addPlainSelectorIndex(client.informer('ReplicationController'));
    addOwnerIndex(client.informer('ReplicationController'));
  },
  siblings: (client, object) => siblingsOf(client.informer('ReplicationController'), object),
  selecting: (client, pod) =>
    plainSelecting(client.informer('ReplicationController'), pod).map(asReplicaSet),
  report: (client, { metadata }, status) => {
    const { namespace = '', name } = metadata;
    const current = client.informer('ReplicationController').get({ namespace, name });
    if (current === undefined) return Promise.resolve();
    // Conditional on the resourceVersion.
    return client.updateStatus('ReplicationController', { ...current, metadata, status });
  },
};

function asReplicaSet(controller: ReplicationController): ReplicaSet {
  const { metadata, spec, status } = controller;
  const selector = { matchLabels: spec.selector };
  return {
    metadata,
    spec: { ...spec, selector },
    ...(status === undefined ? {} : { status }),
  };
}
