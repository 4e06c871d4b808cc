/**
 * Request and grant of a join: the request describes the new node, the grant contains the cluster's
 * keys, settings and members. Both are validated field by field on receipt.
 */

import type { Consensus } from '../../consensus/types.ts';
import {
  FIRST_LEVELS,
  type LevelRange,
  levelFault,
  parseLevels,
} from '../../consensus/versions.ts';
import type { ClusterSettings, MemberRecord } from '../../data-directory/data-dir.ts';
import { ClusterKey } from '../../encryption/cluster-key.ts';
import { type ClusterKeys, keysOf, malformedRotationField } from '../../encryption/key-set.ts';
import type { Keyring } from '../../encryption/keyring.ts';
import { hasCode, messageOf, SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { isNodeName, NODE_NAME_RULE } from '../../settings/setting-readers.ts';
import type { Store } from '../../store/types.ts';
import { type MemberList, memberKey, putMember, readMemberList } from '../members.ts';
import { currentCidrs } from '../second-family.ts';
import { joinWith } from './join-tokens.ts';

export type JoinRequest = MemberRecord & {
  readonly version: string;
  /** The feature levels that the new node supports; absent from the first release. */
  readonly levels?: LevelRange;
  /** The machine's identity before its data directory was lost. */
  readonly former?: string;
};

export type JoinGrant = ClusterSettings & ClusterKeys & MemberList;

/** Limit for keys and certificates; everything else is shorter. */
const TEXT_LENGTH_MAX = 64 * 1024;
const NAME_LENGTH_MAX = 256;
const ADDRESSES_MAX = 32;

function field(value: unknown, name: string, lengthMax = TEXT_LENGTH_MAX): string {
  const found = (value as Record<string, unknown> | null | undefined)?.[name];
  if (typeof found === 'string' && found.length > 0 && found.length <= lengthMax) return found;
  throw new SkeinError('not-admitted', `the join exchange lacks a valid "${name}"`);
}

function parseMember(value: unknown): MemberRecord {
  const addresses = (value as { addresses?: unknown } | null | undefined)?.addresses;
  const valid =
    Array.isArray(addresses) &&
    addresses.length <= ADDRESSES_MAX &&
    addresses.every((address) => typeof address === 'string' && address.length <= NAME_LENGTH_MAX);
  if (!valid) throw new SkeinError('not-admitted', 'the join exchange lacks valid "addresses"');
  return {
    peer: field(value, 'peer', NAME_LENGTH_MAX),
    node: field(value, 'node', NAME_LENGTH_MAX),
    api: field(value, 'api', NAME_LENGTH_MAX),
    addresses,
  };
}

/** Parses another node's list of members. Throws not-admitted when it is malformed. */
export function parseMemberList(value: unknown): MemberList {
  const { members, membersRevision = 0 } = (value ?? {}) as Record<string, unknown>;
  if (!Array.isArray(members)) throw new SkeinError('not-admitted', 'the grant names no members');
  if (!Number.isSafeInteger(membersRevision)) {
    throw new SkeinError('not-admitted', 'the join exchange lacks a valid "membersRevision"');
  }
  return { members: members.map(parseMember), membersRevision: Number(membersRevision) };
}

/** Parses a grant. Throws not-admitted when it is malformed. */
export function parseGrant(value: unknown): JoinGrant {
  const list = parseMemberList(value);
  return {
    clusterId: field(value, 'clusterId'),
    clusterCidr: field(value, 'clusterCidr'),
    serviceCidr: field(value, 'serviceCidr'),
    caCertificatePem: field(value, 'caCertificatePem'),
    caKeyPem: field(value, 'caKeyPem'),
    tokenKeyPem: field(value, 'tokenKeyPem'),
    ...secretsKeyOf(value),
    ...rotationOf(value as ClusterKeys),
    ...list,
  };
}

/** Members of versions without cluster keys grant none. */
function secretsKeyOf(value: unknown): { readonly secretsKey?: string } {
  if ((value as { secretsKey?: unknown }).secretsKey === undefined) return {};
  const secretsKey = field(value, 'secretsKey', NAME_LENGTH_MAX);
  try {
    ClusterKey.fromText(secretsKey);
  } catch (cause) {
    const text = 'the join exchange lacks a valid "secretsKey"';
    throw new SkeinError('not-admitted', text, { cause });
  }
  return { secretsKey };
}

/** Absent until the keys are rotated. */
function rotationOf(grant: ClusterKeys): Pick<ClusterKeys, 'rotation' | 'crossCertificatePems'> {
  const malformed = malformedRotationField(grant);
  if (malformed !== undefined) {
    throw new SkeinError('not-admitted', `the join exchange lacks a valid "${malformed}"`);
  }
  const { rotation, crossCertificatePems } = grant;
  return { ...(rotation && { rotation }), ...(crossCertificatePems && { crossCertificatePems }) };
}

/** A machine that has proven its identity, and that it knows the secret of a token. */
export type Applicant = { readonly peer: string; readonly tokenId: string };

export type AcceptComponents = {
  readonly cluster: ClusterSettings;
  readonly keyring: Pick<Keyring, 'keys'>;
  readonly store: Store;
  readonly consensus: Pick<Consensus, 'addMember' | 'levels'>;
  readonly log: Logger;
  /** Returns true if the process of a member answers now. */
  readonly isAlive: (peer: string) => Promise<boolean>;
  /** Removes a node like `skein remove`. */
  readonly remove: (node: string) => Promise<unknown>;
};

/**
 * Admits a node that has proven its token: adds its record to the replicated state, so that all
 * members admit it, and adds it as a learner. If its name belongs to a dead member on the same
 * machine, it replaces that member. Otherwise throws not-admitted with the remedy when its name is
 * taken.
 */
export async function acceptJoin(
  components: AcceptComponents,
  { peer: from, tokenId }: Applicant,
  request: unknown,
): Promise<JoinGrant> {
  const { cluster, keyring, store, consensus, log } = components;
  const record = { ...parseMember(request), peer: from };
  if (!isNodeName(record.node)) {
    const text = `"${record.node}" is no valid node name: ${NODE_NAME_RULE}`;
    throw new SkeinError('not-admitted', text);
  }
  refuseOtherVersion(consensus.levels().level, request as Partial<JoinRequest>);
  const put = async () => {
    const outcome = await putMember(store, record, { along: joinWith(tokenId, from) });
    if (outcome.kind !== 'refused') return outcome;
    throw new SkeinError('not-admitted', 'the token has been revoked; ask for a new token');
  };
  const first = await put();
  if (first.kind === 'name-taken') {
    await replace(components, first.by, record, (request as Partial<JoinRequest>).former);
    const second = await put();
    if (second.kind === 'name-taken') throw nameTaken(second.by, 'somebody else took it meanwhile');
  }
  await consensus.addMember(from);
  log.info({ member: record.node, peer: from }, 'a node joined the cluster');
  // The keys are those of a state in which it is a member: earlier ones were in no envelope for
  // it, and those after its removal are not for it.
  const isMember = () => store.get(memberKey(from)) !== undefined;
  if (!isMember()) await store.readBarrier();
  if (!isMember()) throw new SkeinError('not-admitted', `${record.node} was removed as it joined`);
  return {
    clusterId: cluster.clusterId,
    ...currentCidrs(store, cluster),
    ...keysOf(keyring.keys),
    ...readMemberList(store),
  };
}

/**
 * Replaces the former identity of a machine that lost its data directory: it holds the name, and
 * can never return. It is removed like any dead member: refused when the others need it for a
 * quorum.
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
 * Checked before it is admitted: a member that does not support the cluster's level could not
 * follow, and the others would wait for it.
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

const hostOf = (api: string): string => api.slice(0, api.lastIndexOf(':'));
