/**
 * Removes a node from the cluster: from the Raft group, from the members (which closes its
 * connections everywhere), its Node object, and its pods, so that they are replaced at once. Every
 * step is idempotent, so that an interrupted removal can be repeated.
 */

import { askPeer } from '../actors/messages/message.ts';
import { isNotFound } from '../client/errors.ts';
import type { Client } from '../client/types.ts';
import { MEMBER_STATUS } from '../consensus/messages.ts';
import type { Consensus } from '../consensus/types.ts';
import type { MemberRecord, WitnessRecord } from '../data-directory/data-dir.ts';
import { hasCode, messageOf, SkeinError } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import type { Mesh } from '../mesh/types.ts';
import { NODE_GONE } from '../resources/core/pod/disruption.ts';
import type { Store } from '../store/types.ts';
import { LIVENESS_REPORT } from './liveness/protocol.ts';
import { deleteMember, memberOfNode, memberOfPeer, readAllNodes } from './members.ts';
import { returnTokenKey, withdrawOffer } from './return-offer.ts';
import { REMOVED } from './witness-protocol.ts';
import { readWitnesses, witnessOfName } from './witness-records.ts';
import { changeWitness } from './witnesses.ts';
import { workerOfNode } from './worker-records.ts';
import { deleteWorker } from './workers.ts';

export type RemovalComponents = {
  readonly store: Store;
  readonly consensus: Pick<Consensus, 'removeMember'>;
  readonly mesh: Pick<Mesh, 'self' | 'request'>;
  readonly client: Pick<Client, 'get' | 'list' | 'delete'>;
  readonly clusterId: string;
  readonly log: Logger;
};

type GroupComponents = Omit<RemovalComponents, 'client'>;

export type Removed = {
  readonly node: string;
  readonly peer: string | undefined;
  /**
   * True if the node was still a worker when it was removed, and so never had the cluster's keys.
   */
  readonly wasWorker: boolean;
  readonly wasWitness?: true;
  /**
   * Undefined if the node was informed: it stops. Otherwise the reason why not: it continues to
   * run, disconnected, until it is stopped by hand.
   */
  readonly untold: string | undefined;
};

/** Returns the error of a node that was removed, with the remedy. */
export function removedError(clusterId: string, root: string): SkeinError {
  return new SkeinError(
    'not-admitted',
    `this node was removed from cluster ${clusterId} and may not return under its old identity; to use the machine again: skein reset --yes --data-dir ${root}, then skein join with a new token`,
  );
}

/**
 * Removes node or witness `name`. Rejects with config-invalid when there is none, when it is this node, or
 * when the remaining voters would have no quorum (with the reason); with no-leader while there is
 * no quorum.
 */
export async function removeNode(components: RemovalComponents, name: string): Promise<Removed> {
  const { store, mesh, log } = components;
  await store.readBarrier();
  const witness = witnessOfName(store, name);
  if (witness !== undefined) return removeWitness(components, witness);
  // Withdraw the node's return offer (return-offer.ts) first. After that, a machine that returns
  // after a recovery either is a member already, and is removed below, or will be refused.
  const mayReturn = store.get(returnTokenKey(name)) !== undefined;
  if (mayReturn) await store.transact({ checks: [], operations: [withdrawOffer(name)] });
  const member = memberOfNode(store, name);
  if (!member && !mayReturn && !(await hasNodeObject(components, name))) {
    const known = [...readAllNodes(store), ...readWitnesses(store)].map(({ node }) => node).sort();
    throw new SkeinError(
      'config-invalid',
      `there is no node "${name}"; nodes are ${known.join(', ')}`,
    );
  }
  if (member?.peer === mesh.self) {
    throw new SkeinError(
      'config-invalid',
      `${name} is the node of this machine: a node cannot complete its own removal; run this command on another node`,
    );
  }
  const { untold, wasWorker } = member
    ? await removeMember(components, member)
    : { untold: 'only a record of it was left here, as after a recovery', wasWorker: false };
  await deleteNodeObject(components, name);
  await deletePods(components, name);
  log.info({ member: name, peer: member?.peer, untold }, 'a node was removed from the cluster');
  return { node: name, peer: member?.peer, untold, wasWorker };
}

/** As `removeNode`, for a witness. */
export async function removeWitness(
  components: GroupComponents,
  witness: WitnessRecord,
): Promise<Removed> {
  const { node, peer } = witness;
  const untold = await removeFromGroup(components, witness);
  await changeWitness(components.store, peer, () => undefined);
  components.log.info({ witness: node, peer, untold }, 'a witness was removed from the cluster');
  return { node, peer, untold, wasWorker: false, wasWitness: true };
}

async function removeMember(
  components: RemovalComponents,
  member: MemberRecord,
): Promise<Pick<Removed, 'untold' | 'wasWorker'>> {
  const { store } = components;
  const { node, peer } = member;
  if (workerOfNode(store, node) !== undefined) {
    const untold = await tell(components, peer);
    const wasWorker = await deleteWorker(store, member);
    // If the worker's record was gone and the peer is a member, it was promoted meanwhile. Then go
    // on and remove it as a replica.
    if (wasWorker || !memberOfPeer(store, peer)) return { untold, wasWorker };
  }
  const untold = await removeFromGroup(components, member);
  await deleteMember(store, peer);
  return { untold, wasWorker: false };
}

/** Removes a member from the Raft group and informs it. Resolves with `Removed.untold`. */
async function removeFromGroup(
  components: GroupComponents,
  { node, peer }: Pick<MemberRecord, 'node' | 'peer'>,
): Promise<string | undefined> {
  try {
    await components.consensus.removeMember(peer);
  } catch (error) {
    // The reason names the peer id; users know the node's name.
    if (!hasCode(error, 'config-invalid')) throw error;
    const text = messageOf(error).replaceAll(peer, node);
    throw new SkeinError('config-invalid', text, { cause: error });
  }
  // Inform the member now. Deleting its record closes its connections, and then it can no longer be
  // informed.
  return tell(components, peer);
}

async function tell(
  { mesh, clusterId }: GroupComponents,
  peer: string,
): Promise<string | undefined> {
  return askPeer(mesh, REMOVED, { peer, body: { clusterId } }).then(
    () => undefined,
    (error: unknown) => messageOf(error),
  );
}

/** True if the process of `peer` answers now. */
export async function answers(mesh: Pick<Mesh, 'request'>, peer: string): Promise<boolean> {
  const to = { peer, deadlineMs: REMOVED.deadlineMs };
  // A worker serves only LIVENESS_REPORT, and release 0.3.0 only MEMBER_STATUS.
  const asked = [askPeer(mesh, MEMBER_STATUS, to), askPeer(mesh, LIVENESS_REPORT, to)];
  return Promise.any(asked).then(
    () => true,
    () => false,
  );
}

async function hasNodeObject({ client }: RemovalComponents, name: string): Promise<boolean> {
  try {
    await client.get('Node', { name });
    return true;
  } catch (error) {
    if (isNotFound(error)) return false;
    throw error;
  }
}

/** Call after the member's record is deleted. Until then the node would register its Node again. */
async function deleteNodeObject({ client }: RemovalComponents, name: string): Promise<void> {
  try {
    await client.delete('Node', { name });
  } catch (error) {
    if (!isNotFound(error)) throw error;
  }
}

/**
 * Call after the Node is deleted, so that the pods' replacements are not scheduled to the same
 * node. There is no grace period, as no kubelet is left to end the pods.
 */
async function deletePods({ client, log }: RemovalComponents, name: string): Promise<void> {
  const { items } = await client.list('Pod', { fieldSelector: `spec.nodeName=${name}` });
  for (const { metadata } of items) {
    const { namespace = 'default', name: pod, uid } = metadata;
    const key = { namespace, name: pod };
    const preconditions = uid === undefined ? {} : { uid };
    try {
      await client.delete('Pod', key, {
        gracePeriodSeconds: 0,
        preconditions,
        disruption: NODE_GONE,
      });
    } catch (error) {
      // The pod garbage collector deletes any that remain.
      if (!isNotFound(error))
        log.warn({ pod: key, error: messageOf(error) }, 'a pod was not deleted');
    }
  }
}
