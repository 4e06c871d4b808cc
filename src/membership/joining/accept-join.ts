/** A member's side of a join: decides the new node's role, writes its record, and makes its grant. */

import type { Consensus } from '../../consensus/types.ts';
import { FIRST_LEVELS, levelFault, parseLevels, WORKERS_LEVEL } from '../../consensus/versions.ts';
import type { ClusterSettings, MemberRecord } from '../../data-directory/data-dir.ts';
import { keysOf } from '../../encryption/key-set.ts';
import type { Keyring } from '../../encryption/keyring.ts';
import { hasCode, messageOf, SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { isNodeName, NODE_NAME_RULE } from '../../settings/setting-readers.ts';
import { checkUnchanged, objectKey } from '../../store/keys.ts';
import type { Store } from '../../store/types.ts';
import {
  CONFLICTS_MAX,
  MEMBERS_PREFIX,
  memberKey,
  memberOfNode,
  memberOfPeer,
  type PutMemberOutcome,
  putMember,
  putRecord,
  readAllNodes,
  readMemberList,
  readMembers,
  tooManyConflicts,
} from '../members.ts';
import { canHoldStore } from '../replica-memory.ts';
import { isReturnToken, returnTokenId } from '../return-offer.ts';
import { currentCidrs } from '../second-family.ts';
import type { WitnessGrant } from '../witness-protocol.ts';
import { readWitnesses, witnessKey } from '../witness-records.ts';
import { readWorkers, type WorkerRecord, workerOfNode } from '../worker-records.ts';
import { putWorker } from '../workers.ts';
import { acceptWitness, isWitnessJoin } from './accept-witness.ts';
import {
  type JoinGrant,
  type JoinRequest,
  parseMember,
  parseWorkerPlace,
  type WorkerGrant,
} from './join-grant.ts';
import {
  checkToken,
  findToken,
  NEWEST_JOIN_KEY,
  recordJoin,
  type TokenInfo,
  workerJoinKey,
} from './join-tokens.ts';

/** A machine that has proven its identity, and that it knows the secret of a token. */
export type Applicant = { readonly peer: string; readonly tokenId: string };

export type GrantComponents = {
  readonly cluster: ClusterSettings;
  readonly keyring: Pick<Keyring, 'keys'>;
  readonly store: Store;
  readonly consensus: Pick<Consensus, 'addMember' | 'levels'>;
};

export type AcceptComponents = GrantComponents & {
  readonly log: Logger;
  /** Once the cluster has this many replicas, further nodes join as workers. */
  readonly replicasMax: number;
  /** Returns true if the process of a node answers now. */
  readonly isAlive: (peer: string) => Promise<boolean>;
  /** Resolves with true if any pod is bound to a node of this name. */
  readonly hasPods: (node: string) => Promise<boolean>;
  /** Removes a node like `skein remove`. */
  readonly remove: (node: string) => Promise<unknown>;
};

/**
 * Admits a node that has proven its token: as a replica while the cluster has too few and the node
 * has the memory for the store, otherwise as a worker. If the name is taken, a node with a token
 * for replicas replaces a dead node of that name on the same machine; in all other cases this
 * throws not-admitted with the remedy. Also admits witnesses.
 */
export async function acceptJoin(
  components: AcceptComponents,
  { peer, tokenId }: Applicant,
  request: unknown,
): Promise<JoinGrant | WorkerGrant | WitnessGrant> {
  const { cluster, keyring, store, consensus, log } = components;
  if (isWitnessJoin(store, tokenId, request)) {
    return acceptWitness(components, { peer, tokenId }, request);
  }
  const trusted = requireToken(store, tokenId).role === undefined;
  const record = { ...(trusted ? parseMember : parseWorkerPlace)(request), peer };
  if (!isNodeName(record.node)) {
    const text = `"${record.node}" is no valid node name: ${NODE_NAME_RULE}`;
    throw new SkeinError('not-admitted', text);
  }
  const isReturn = isReturnToken(tokenId);
  if (isReturn && tokenId !== returnTokenId(record.node)) {
    throw new SkeinError('not-admitted', `the token ${tokenId} does not admit "${record.node}"`);
  }
  refuseOtherVersion(consensus.levels().level, request as Partial<JoinRequest>);
  if (!trusted) await refuseUsedName(components, record);
  const put = () => putNode(components, { ...record, trusted }, tokenId);
  const first = await put();
  if (first.kind === 'name-taken') {
    if (!trusted) throw cannotReplace(record.node);
    if (isReturn) throw nameTaken(first.by, 'which joined after the recovery');
    await replace(components, first.by, record, (request as Partial<JoinRequest>).former);
    const second = await put();
    if (second.kind === 'name-taken') throw nameTaken(second.by, 'somebody else took it meanwhile');
  }
  const isReplica = trusted && memberOfPeer(store, peer) !== undefined;
  log.info({ member: record.node, peer, isReplica }, 'a node joins the cluster');
  if (isReplica) return grantReplica(components, peer);
  const isWorker = () => workerOfNode(store, record.node)?.peer === peer;
  if (!isWorker()) await store.readBarrier();
  if (!isWorker()) throw removedMeanwhile();
  const { caCertificatePem } = keyring.keys;
  const settings = { clusterId: cluster.clusterId, ...currentCidrs(store, cluster) };
  const members = readMembers(store);
  const grant = { role: 'worker', ...settings, caCertificatePem, members } as const;
  const isWanted = trusted && members.length < components.replicasMax;
  if (!isWanted || canHoldStore(store, record)) return grant;
  const warning = `${record.node} joins as a worker and not as a replica, because its memory is too small for the cluster's store; give it more memory, and it is promoted`;
  log.warn({ member: record.node, memoryMib: record.memoryMib }, warning);
  return { ...grant, warning };
}

/**
 * Adds a member whose record is already written to the Raft group, as a learner. Returns its grant.
 */
export async function grantReplica(
  { cluster, keyring, store, consensus }: GrantComponents,
  peer: string,
): Promise<JoinGrant> {
  await consensus.addMember(peer);
  // Read the keys from a state in which the peer is a member. A rotation before its join did not
  // encrypt the new keys for this peer, and keys made after its removal must not reach it.
  const isMember = () => memberOfPeer(store, peer) !== undefined;
  if (!isMember()) await store.readBarrier();
  if (!isMember()) throw removedMeanwhile();
  return {
    clusterId: cluster.clusterId,
    ...currentCidrs(store, cluster),
    ...keysOf(keyring.keys),
    ...readMemberList(store),
  };
}

/** Writes the record of a replica or of a worker. A node that repeats its join keeps its role. */
async function putNode(
  { store, consensus, replicasMax }: AcceptComponents,
  { trusted, ...record }: WorkerRecord,
  tokenId: string,
): Promise<PutMemberOutcome> {
  for (let attempt = 0; attempt < CONFLICTS_MAX; attempt++) {
    requireToken(store, tokenId);
    refuseSecondName(store, record, trusted);
    refuseWitness(store, record);
    const worker = workerOfNode(store, record.node);
    const isWorker = worker?.peer === record.peer;
    // A replica that returns after a recovery stays one: it needs the store to find its lost writes.
    const hasRoom =
      isReturnToken(tokenId) ||
      consensus.levels().level < WORKERS_LEVEL ||
      (store.count(MEMBERS_PREFIX) < replicasMax && canHoldStore(store, record));
    // Two joins of one identity must not both succeed, under two names.
    const joinKey = workerJoinKey(record.peer);
    const read = [joinKey, memberKey(record.peer), witnessKey(record.node)];
    const checks = [checkToken(tokenId), ...read.map((key) => checkUnchanged(key, store.get(key)))];
    let outcome: PutMemberOutcome;
    if (trusted && !isWorker && (hasRoom || memberOfPeer(store, record.peer))) {
      // Two concurrent joins must not both take the last replica slot below `replicasMax`.
      checks.push(checkUnchanged(NEWEST_JOIN_KEY, store.get(NEWEST_JOIN_KEY)));
      const along = { checks, operations: [recordJoin(record.peer)] };
      outcome = await putMember(store, record, { along });
    } else {
      const written = { ...record, trusted: isWorker ? worker.trusted : trusted };
      const operations = [putRecord(joinKey, { peer: record.peer })];
      outcome = await putWorker(store, written, { along: { checks, operations } });
    }
    if (outcome.kind !== 'refused') return outcome;
  }
  throw tooManyConflicts(record.node, 'written');
}

function requireToken(store: Store, id: string): TokenInfo {
  const token = findToken(store, id);
  if (token !== undefined) return token;
  throw new SkeinError('not-admitted', 'the token has been revoked; ask for a new token');
}

/** One identity is one node. Only a replica can take another name, with a token for replicas. */
function refuseSecondName(store: Store, { peer, node }: MemberRecord, trusted: boolean): void {
  const nodes = trusted ? readWorkers(store) : readAllNodes(store);
  const known = nodes.find((one) => one.peer === peer && one.node !== node);
  if (known === undefined) return;
  throw new SkeinError('not-admitted', `this machine has joined as "${known.node}" already`);
}

/** Refuses a join with the identity or the name of a witness. */
function refuseWitness(store: Store, { peer, node }: MemberRecord): void {
  const witness = readWitnesses(store).find((one) => one.peer === peer || one.node === node);
  if (witness === undefined) return;
  const text = `the cluster has a witness "${witness.node}" of this name or identity; choose another --node-name, or remove it first: skein remove ${witness.node}`;
  throw new SkeinError('not-admitted', text);
}

/**
 * Refuses an untrusted machine that asks for the name of another node. It would get that node's
 * pods and their Secrets, or expel a worker that is only cut off. Its claim to be the same machine
 * cannot be verified.
 */
async function refuseUsedName(
  { store, hasPods }: AcceptComponents,
  { node, peer }: MemberRecord,
): Promise<void> {
  await store.readBarrier();
  const known = workerOfNode(store, node);
  if (known?.peer === peer && !known.trusted) return;
  const key = objectKey({ group: '', plural: 'nodes', name: node });
  if (memberOfNode(store, node) === undefined && store.get(key) === undefined) {
    // A removal deletes the Node before its pods, so pods may still be bound to the name.
    if (!(await hasPods(node))) return;
    const text = `pods are bound to a node "${node}" already, which a token of --role worker cannot take over; choose another --node-name, or delete these pods first`;
    throw new SkeinError('not-admitted', text);
  }
  throw cannotReplace(node);
}

function cannotReplace(node: string): SkeinError {
  return new SkeinError(
    'not-admitted',
    `the cluster has a node "${node}" already, which a token of --role worker cannot replace; choose another --node-name, or remove the old one first: skein remove ${node}`,
  );
}

/**
 * Removes the former identity of a machine that lost its data directory. That identity still holds
 * the node name, and can never return. It is removed like any dead member, so the removal is
 * refused if the remaining voters would have no quorum.
 */
async function replace(
  { isAlive, remove, log }: AcceptComponents,
  old: MemberRecord,
  record: MemberRecord,
  former: unknown,
): Promise<void> {
  const sameMachine = former === old.peer || hostOf(old.api) === hostOf(record.api);
  if (!sameMachine) throw nameTaken(old, 'on another machine');
  if (await isAlive(old.peer)) throw nameTaken(old, 'and it is running');
  log.warn(
    { member: old.node, former: old.peer, peer: record.peer },
    'a node replaces its former identity',
  );
  await remove(old.node).catch((cause: unknown) => {
    throw hasCode(cause, 'config-invalid') ? nameTaken(old, messageOf(cause), cause) : cause;
  });
}

/**
 * Refuses a node that does not support the cluster's feature level. As a member it could not apply
 * the log, and the others would wait for it.
 */
function refuseOtherVersion(level: number, { version, levels }: Partial<JoinRequest>): void {
  const understood = parseLevels(levels) ?? FIRST_LEVELS;
  const fault = levelFault(level, understood, String(version ?? 'unknown'));
  if (fault !== undefined) throw new SkeinError('not-admitted', fault.message, { cause: fault });
}

function nameTaken(by: MemberRecord, why: string, cause?: unknown): SkeinError {
  return new SkeinError(
    'not-admitted',
    `the cluster has a node "${by.node}" already (${by.api}, ${why}); choose another --node-name, or remove the old one first: skein remove ${by.node}`,
    { cause },
  );
}

const removedMeanwhile = () => new SkeinError('not-admitted', 'this node was removed as it joined');

const hostOf = (api: string): string => api.slice(0, api.lastIndexOf(':'));
