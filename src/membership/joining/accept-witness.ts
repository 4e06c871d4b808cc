/** A member's side of the join of a witness, whether the member or the witness dialled. */

import type { Consensus } from '../../consensus/types.ts';
import { FIRST_LEVELS, levelFault, parseLevels } from '../../consensus/versions.ts';
import type { ClusterSettings, WitnessRecord } from '../../data-directory/data-dir.ts';
import type { Clock } from '../../lib/clock.ts';
import { hasCode, messageOf, SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { inviteToJoin } from '../../mesh/join.ts';
import type { JoinableMesh } from '../../mesh/mesh.ts';
import { isNodeName, NODE_NAME_RULE } from '../../settings/setting-readers.ts';
import { checkUnchanged } from '../../store/keys.ts';
import type { Store } from '../../store/types.ts';
import {
  CONFLICTS_MAX,
  memberKey,
  memberNameKey,
  memberOfNode,
  putRecord,
  readAllNodes,
  readMemberList,
  tooManyConflicts,
} from '../members.ts';
import { parseAnnouncement, type WitnessGrant, type WitnessRequest } from '../witness-protocol.ts';
import { readWitnesses, witnessKey, witnessOfName, witnessOfPeer } from '../witness-records.ts';
import { changeWitness, peerListOf } from '../witnesses.ts';
import { workerKey } from '../worker-records.ts';
import { checkToken, findToken, tokenSecret, workerJoinKey } from './join-tokens.ts';

export type AcceptWitnessComponents = {
  readonly cluster: Pick<ClusterSettings, 'clusterId'>;
  readonly store: Store;
  readonly consensus: Pick<Consensus, 'addMember' | 'levels'>;
  readonly log: Logger;
};

type Applicant = Pick<WitnessRecord, 'peer' | 'invitedAt'> & { readonly tokenId: string };

/**
 * One witness votes, and the others stand by. The leader sends each witness a copy of every write.
 */
const WITNESSES_MAX = 3;
const INVITATION_DEADLINE_MS = 30_000;

/**
 * True if the request or the token is for a witness. In both cases the join must never be granted a
 * key.
 */
export function isWitnessJoin(store: Store, tokenId: string, request: unknown): boolean {
  const { role } = (request ?? {}) as Partial<WitnessRequest>;
  return role === 'witness' || findToken(store, tokenId)?.role === 'witness';
}

/** Admits a witness that has proven its token. Throws not-admitted with the remedy. */
export async function acceptWitness(
  { cluster, store, consensus, log }: AcceptWitnessComponents,
  { tokenId, ...applicant }: Applicant,
  request: unknown,
): Promise<WitnessGrant> {
  const { role, node, version, levels } = (request ?? {}) as Partial<WitnessRequest>;
  if (role !== 'witness') {
    throw refusal('this token admits only witnesses; use it with: skein join --witness');
  }
  if (typeof node !== 'string' || !isNodeName(node)) {
    throw refusal(`"${node}" is no valid name: ${NODE_NAME_RULE}`);
  }
  const understood = parseLevels(levels) ?? FIRST_LEVELS;
  const fault = levelFault(consensus.levels().level, understood, String(version));
  if (fault !== undefined) throw refusal(fault.message);
  const { addresses } = parseAnnouncement(request);
  await store.readBarrier();
  await putWitness(store, { ...applicant, node, addresses }, tokenId);
  log.info({ witness: node, peer: applicant.peer }, 'a witness joins the cluster');
  await consensus.addMember(applicant.peer, 'witness');
  await store.readBarrier();
  if (!witnessOfPeer(store, applicant.peer)) throw refusal('this witness was removed as it joined');
  return { role, clusterId: cluster.clusterId, ...peerListOf(readMemberList(store)) };
}

/**
 * `skein witness add`: dials a witness that waits at `address`, a multiaddr, and admits it. If the
 * witness is a member already, only its address is changed. Resolves with its name.
 */
export async function inviteWitness(
  components: AcceptWitnessComponents & { readonly mesh: JoinableMesh; readonly clock: Clock },
  { peer, address }: { readonly peer: string; readonly address: string },
): Promise<string> {
  const { mesh, store, clock } = components;
  await store.readBarrier();
  const known = witnessOfPeer(store, peer);
  if (known?.start !== undefined) {
    await changeWitness(store, peer, (record) => ({ ...record, invitedAt: address }));
    return known.node;
  }
  let failure: unknown = refusal(
    'the token of that witness is of another cluster, or has expired; see: skein token list',
  );
  const accept = async (request: unknown, _from: string, tokenId: string) => {
    try {
      const grant = await acceptWitness(components, { peer, tokenId, invitedAt: address }, request);
      failure = undefined;
      return grant;
    } catch (error) {
      failure = error;
      throw error;
    }
  };
  const verify = (id: string) => tokenSecret(store, clock, id);
  const newcomer = { peer, addresses: [`${address}/p2p/${peer}`] };
  const options = { verify, accept, clock, deadlineMs: INVITATION_DEADLINE_MS };
  await inviteToJoin(mesh, newcomer, options).catch((cause: unknown) => {
    if (!hasCode(cause, 'peer-unreachable', 'deadline-exceeded')) throw cause;
    const text = `${messageOf(cause)}; \`skein join --witness\` must be waiting there, and its firewall must admit that TCP port. Through a proxy, give it --https-port and name port 443`;
    throw new SkeinError('peer-unreachable', text, { cause });
  });
  const name = witnessOfPeer(store, peer)?.node;
  if (failure !== undefined || name === undefined) throw failure;
  return name;
}

/** A witness that repeats its join keeps its record. Throws overloaded after CONFLICTS_MAX. */
async function putWitness(store: Store, record: WitnessRecord, tokenId: string): Promise<void> {
  const { node, peer } = record;
  for (let attempt = 0; attempt < CONFLICTS_MAX; attempt++) {
    refuseToken(store, tokenId);
    refuseClash(store, record);
    const joinKey = workerJoinKey(peer);
    const read = [witnessKey(node), memberNameKey(node), workerKey(node), memberKey(peer), joinKey];
    const result = await store.transact({
      checks: [checkToken(tokenId), ...read.map((key) => checkUnchanged(key, store.get(key)))],
      operations: [
        putRecord(witnessKey(node), { ...witnessOfName(store, node), ...record }),
        putRecord(joinKey, { peer }),
      ],
    });
    if (result.kind === 'committed') return;
  }
  throw tooManyConflicts(node, 'written');
}

function refuseToken(store: Store, tokenId: string): void {
  const token = findToken(store, tokenId);
  if (token === undefined) throw refusal('the token has been revoked; ask for a new token');
  if (token.role === 'witness') return;
  throw refusal(
    "this token admits nodes, so the witness' machine could use it to become a node; revoke it, and make one with: skein token create --role witness",
  );
}

function refuseClash(store: Store, { node, peer }: WitnessRecord): void {
  const witnesses = readWitnesses(store);
  const known = [...readAllNodes(store), ...witnesses.filter((one) => one.node !== node)];
  const same = known.find((one) => one.peer === peer);
  if (same !== undefined) throw refusal(`this machine has joined as "${same.node}" already`);
  const holder = memberOfNode(store, node) ?? witnessOfName(store, node);
  if (holder !== undefined && holder.peer !== peer) {
    throw refusal(
      `the cluster has a ${'api' in holder ? 'node' : 'witness'} "${node}" already; choose another --node-name, or remove the old one first: skein remove ${node}`,
    );
  }
  if (holder === undefined && witnesses.length >= WITNESSES_MAX) {
    const names = witnesses.map((one) => one.node).join(', ');
    throw refusal(`the cluster has ${WITNESSES_MAX} witnesses already; remove one of ${names}`);
  }
}

const refusal = (text: string): SkeinError => new SkeinError('not-admitted', text);
