/**
 * The messages between a witness and the replicas, besides Raft's. A witness cannot read the store,
 * so the replicas send it the list of members, without the node names.
 */

import type { LevelRange } from '../consensus/versions.ts';
import type { WitnessRecord } from '../data-directory/data-dir.ts';
import { SkeinError } from '../lib/errors.ts';
import { isRecord } from '../lib/is-record.ts';

/** To a witness, with a `PeerList`: when it connects, and at every change. */
export const PEERS_METHOD = 'witness.peers';
/** From a witness, with an `Announcement`: once for each of its starts. */
export const ANNOUNCE_METHOD = 'witness.announce';
/**
 * From a witness, with `{ isExhausted }`: in every period in which it has no free file descriptor,
 * and once when it has one again.
 */
export const DESCRIPTORS_METHOD = 'witness.descriptors';
export const DESCRIPTORS_PERIOD_MS = 10_000;
/** From a witness that asks for its own removal. */
export const WITNESS_LEAVE_METHOD = 'witness.leave';
/** The RPC method that informs a node or a witness of its removal, while it is still connected. */
export const REMOVED_METHOD = 'node.removed';

export type Announcement = Pick<WitnessRecord, 'addresses' | 'start' | 'incarnation'>;

export type ListedPeer = Announcement & { readonly peer: string; readonly witness?: true };

/** All replicas and witnesses, with the revision of the newest change among them. */
export type PeerList = { readonly peers: readonly ListedPeer[]; readonly revision: number };

export type WitnessRequest = Pick<WitnessRecord, 'node' | 'addresses'> & {
  readonly role: 'witness';
  readonly version: string;
  readonly levels: LevelRange;
};

export type WitnessGrant = PeerList & { readonly role: 'witness'; readonly clusterId: string };

const TEXT_LENGTH_MAX = 512;
const ADDRESSES_MAX = 64;

/** Throws not-admitted when `value` is malformed. */
export function parseAnnouncement(value: unknown): Announcement {
  const { addresses, start, incarnation } = fieldsOf(value);
  const isList = Array.isArray(addresses) && addresses.length <= ADDRESSES_MAX;
  if (!isList || !addresses.every(isText)) throw lacks('addresses');
  if (start === undefined) return { addresses };
  if (!Number.isSafeInteger(start) || !isText(incarnation)) throw lacks('start');
  return { addresses, start: Number(start), incarnation };
}

/** Throws not-admitted when `value` is malformed. */
export function parsePeerList(value: unknown): PeerList {
  const { peers, revision } = fieldsOf(value);
  if (!Array.isArray(peers)) throw lacks('peers');
  if (!Number.isSafeInteger(revision)) throw lacks('revision');
  return { peers: peers.map(parsePeer), revision: Number(revision) };
}

/** Throws not-admitted when `value` is malformed. */
export function parseWitnessGrant(value: unknown): WitnessGrant {
  const { clusterId } = fieldsOf(value);
  if (!isText(clusterId)) throw lacks('clusterId');
  return { role: 'witness', clusterId, ...parsePeerList(value) };
}

function parsePeer(value: unknown): ListedPeer {
  const { peer, witness } = fieldsOf(value);
  if (!isText(peer)) throw lacks('peer');
  return { peer, ...parseAnnouncement(value), ...(witness === true && { witness }) };
}

const fieldsOf = (value: unknown): Readonly<Record<string, unknown>> =>
  isRecord(value) ? value : {};

const isText = (value: unknown): value is string =>
  typeof value === 'string' && value !== '' && value.length <= TEXT_LENGTH_MAX;

const lacks = (field: string): SkeinError =>
  new SkeinError('not-admitted', `the exchange with a witness lacks a valid "${field}"`);
