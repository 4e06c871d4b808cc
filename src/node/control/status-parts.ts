/** The parts of `skein status` that replicas and workers report alike. */

import { faultsOf } from '../../../agents/node/common/node-faults.ts';
import { skeinVersionOf } from '../../api/discovery/version.ts';
import type { MemberStatus, NodeStatusReport } from '../../control/types.ts';
import type { WorkerRecord } from '../../membership/worker-records.ts';
import { findCondition } from '../../resources/common/conditions.ts';
import type { Node } from '../../resources/generated/kinds.ts';
import { objectKey } from '../../store/keys.ts';
import type { StoreReader } from '../../store/types.ts';

export type NodeHealth = {
  readonly check: string;
  /** Undefined when healthy, otherwise the reason. */
  readonly why: string | undefined;
  /** A warning that does not make the check fail. */
  readonly note?: string | undefined;
};

export function describeHealth(health: readonly NodeHealth[]): NodeStatusReport['health'] {
  return health.map(({ check, why, note }) => {
    const detail = why ?? note;
    return { check, ok: why === undefined, ...(detail === undefined ? {} : { detail }) };
  });
}

export function conditionsOf(
  store: StoreReader,
  name: string,
): Pick<MemberStatus, 'ready' | 'faults'> {
  const node = nodeOf(store, name);
  const status = findCondition(node, 'Ready')?.status;
  const faults = faultsOf(node);
  return {
    ready: status === 'True' || status === 'False' ? status : 'Unknown',
    ...(faults.length > 0 && { faults }),
  };
}

/** Without a `quorum` this node cannot know whether the leader hears from the worker. */
export function ofWorker(store: StoreReader, worker: WorkerRecord, quorum: boolean): MemberStatus {
  const { node, peer, addresses, trusted } = worker;
  const conditions = conditionsOf(store, node);
  const role = trusted ? 'worker' : 'untrusted-worker';
  const connected = quorum && conditions.ready !== 'Unknown';
  const version = skeinVersionOf(nodeOf(store, node)?.status?.nodeInfo?.kubeletVersion ?? '');
  const known = { ...conditions, ...(version && { version }) };
  return { node, peer, role, leader: false, connected, addresses, ...known };
}

/** The Node `name` in the local store. */
const nodeOf = (store: StoreReader, name: string) =>
  store.get(objectKey({ group: '', plural: 'nodes', name }))?.object as Node | undefined;
