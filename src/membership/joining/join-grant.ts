/**
 * Request and grant of a join: the request describes the new node, the grant contains the cluster's
 * settings and members, and for a replica its keys. Both are validated field by field on receipt.
 */

import { isIP } from 'node:net';
import type { LevelRange } from '../../consensus/versions.ts';
import type {
  ClusterSettings,
  MemberRecord,
  WitnessRecord,
} from '../../data-directory/data-dir.ts';
import { ClusterKey } from '../../encryption/cluster-key.ts';
import { type ClusterKeys, malformedRotationField } from '../../encryption/key-set.ts';
import { SkeinError } from '../../lib/errors.ts';
import { parseIp, parsePort } from '../../lib/ip.ts';
import { splitHostPort } from '../../settings/setting-readers.ts';
import type { MemberList } from '../members.ts';
import { parseAnnouncement } from '../witness-protocol.ts';

export type JoinRequest = MemberRecord & {
  readonly version: string;
  /** The feature levels that the new node supports; absent from the first release. */
  readonly levels?: LevelRange;
  /** The machine's identity before its data directory was lost. */
  readonly former?: string;
};

export type JoinGrant = ClusterSettings & ClusterKeys & MemberList;

/**
 * The grant of a worker, which has no keys. The CA certificate serves only to check that this is
 * the token's cluster.
 */
export type WorkerGrant = ClusterSettings &
  Pick<ClusterKeys, 'caCertificatePem'> &
  Pick<MemberList, 'members'> & {
    readonly role: 'worker';
    /** Why the node takes no free place of a replica. Release 0.5.0 ignores this field. */
    readonly warning?: string;
  };

/** Limit for keys and certificates; everything else is shorter. */
const TEXT_LENGTH_MAX = 64 * 1024;
const NAME_LENGTH_MAX = 256;
const ADDRESSES_MAX = 32;
const MESH_ADDRESS = /^\/ip[46]\/([^/]+)\/tcp\/(\d+)(?:\/p2p\/\w+)?$/;

function field(value: unknown, name: string, lengthMax = TEXT_LENGTH_MAX): string {
  const found = (value as Record<string, unknown> | null | undefined)?.[name];
  if (typeof found === 'string' && found.length > 0 && found.length <= lengthMax) return found;
  throw new SkeinError('not-admitted', `the join exchange lacks a valid "${name}"`);
}

/** Parses a node's record, without its start. Throws not-admitted when it is malformed. */
export function parseMember(value: unknown): MemberRecord {
  const addresses = (value as { addresses?: unknown } | null | undefined)?.addresses;
  const valid =
    Array.isArray(addresses) &&
    addresses.length <= ADDRESSES_MAX &&
    addresses.every((address) => typeof address === 'string' && address.length <= NAME_LENGTH_MAX);
  if (!valid) throw new SkeinError('not-admitted', 'the join exchange lacks valid "addresses"');
  const { nodeAddresses, memoryMib } = value as { nodeAddresses?: unknown; memoryMib?: unknown };
  const hasMemory =
    typeof memoryMib === 'number' && Number.isSafeInteger(memoryMib) && memoryMib > 0;
  const hasBoth = Array.isArray(nodeAddresses) && nodeAddresses.length === 2;
  return {
    ...(hasBoth && nodeAddresses.every((one) => isIP(String(one))) && { nodeAddresses }),
    peer: field(value, 'peer', NAME_LENGTH_MAX),
    node: field(value, 'node', NAME_LENGTH_MAX),
    api: field(value, 'api', NAME_LENGTH_MAX),
    addresses,
    ...(hasMemory && { memoryMib }),
  };
}

/**
 * As `parseMember`, but also throws not-admitted unless all addresses and ports are valid. They
 * become part of every node's nftables rules, and one invalid value would make the kernel refuse
 * all the rules.
 */
export function parseWorkerPlace(value: unknown): MemberRecord {
  const record = parseMember(value);
  const { host, port } = splitHostPort(record.api);
  const mesh = record.addresses.map((address) => MESH_ADDRESS.exec(address) ?? []);
  const hosts = [host, ...(record.nodeAddresses ?? []), ...mesh.map((parts) => parts[1])];
  const ports = [port, ...mesh.map((parts) => parts[2])];
  const isHost = (text: unknown) =>
    typeof text === 'string' && !text.includes('%') && parseIp(text) !== undefined;
  if (hosts.every(isHost) && ports.every((one) => parsePort(String(one)))) return record;
  throw new SkeinError('not-admitted', 'a worker has named an invalid address or port');
}

/** Parses another node's list of members. Throws not-admitted when it is malformed. */
export function parseMemberList(value: unknown): MemberList {
  const { members, witnesses, membersRevision = 0 } = (value ?? {}) as Record<string, unknown>;
  if (!Array.isArray(members)) throw new SkeinError('not-admitted', 'the grant names no members');
  if (!Number.isSafeInteger(membersRevision)) {
    throw new SkeinError('not-admitted', 'the join exchange lacks a valid "membersRevision"');
  }
  const hasWitnesses = Array.isArray(witnesses) && witnesses.length > 0;
  return {
    members: members.map(parseMember),
    ...(hasWitnesses && { witnesses: witnesses.map(parseWitness) }),
    membersRevision: Number(membersRevision),
  };
}

function parseWitness(value: unknown): WitnessRecord {
  const peer = field(value, 'peer', NAME_LENGTH_MAX);
  const isInvited = (value as Partial<WitnessRecord>).invitedAt !== undefined;
  return {
    peer,
    node: field(value, 'node', NAME_LENGTH_MAX),
    ...parseAnnouncement(value),
    ...(isInvited && { invitedAt: field(value, 'invitedAt') }),
  };
}

/** Parses a grant. Throws not-admitted when it is malformed. */
export function parseGrant(value: unknown): JoinGrant {
  const list = parseMemberList(value);
  return {
    ...settingsOf(value),
    caKeyPem: field(value, 'caKeyPem'),
    tokenKeyPem: field(value, 'tokenKeyPem'),
    ...secretsKeyOf(value),
    ...rotationOf(value as ClusterKeys),
    ...list,
  };
}

/**
 * Parses a worker's grant; undefined if `value` is not a grant for a worker. Throws as
 * `parseGrant`.
 */
export function parseWorkerGrant(value: unknown): WorkerGrant | undefined {
  if ((value as Partial<WorkerGrant> | null)?.role !== 'worker') return undefined;
  const { warning } = value as { warning?: unknown };
  return {
    role: 'worker',
    ...settingsOf(value),
    members: parseMemberList(value).members,
    ...(typeof warning === 'string' && { warning }),
  };
}

const settingsOf = (value: unknown) => ({
  clusterId: field(value, 'clusterId'),
  clusterCidr: field(value, 'clusterCidr'),
  serviceCidr: field(value, 'serviceCidr'),
  caCertificatePem: field(value, 'caCertificatePem'),
});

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

/** Parses the grant's rotation fields, which are absent until the keys have been rotated. */
function rotationOf(grant: ClusterKeys): Pick<ClusterKeys, 'rotation' | 'crossCertificatePems'> {
  const malformed = malformedRotationField(grant);
  if (malformed !== undefined) {
    throw new SkeinError('not-admitted', `the join exchange lacks a valid "${malformed}"`);
  }
  const { rotation, crossCertificatePems } = grant;
  return { ...(rotation && { rotation }), ...(crossCertificatePems && { crossCertificatePems }) };
}
