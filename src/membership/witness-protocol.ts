/**
 * The messages between a witness and the replicas, besides Raft's. A witness cannot read the store,
 * so the replicas send it the list of members, without the node names.
 */

import * as v from 'valibot';
import { declareMessage, NO_BODY, UNCHECKED } from '../actors/messages/message.ts';
import type { LevelRange } from '../consensus/versions.ts';
import type { WitnessRecord } from '../data-directory/data-dir.ts';
import { SkeinError } from '../lib/errors.ts';
import { count, listOf, malformedText } from '../lib/schema.ts';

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

export const DESCRIPTORS_PERIOD_MS = 10_000;

const TEXT_LENGTH_MAX = 512;
const ADDRESSES_MAX = 64;
const WITNESS_REQUEST_MS = 30_000;

const TEXT = v.pipe(v.string(), v.nonEmpty(), v.maxLength(TEXT_LENGTH_MAX));
const PLACE = {
  addresses: listOf(TEXT, ADDRESSES_MAX),
  start: v.exactOptional(count),
  incarnation: v.exactOptional(TEXT),
};
/** A start is identified by its number together with its incarnation. */
const namesWholeStart = <T extends Announcement>() =>
  v.check<T>(({ start, incarnation }) => start === undefined || incarnation !== undefined);
const ANNOUNCEMENT = v.pipe(v.object(PLACE), namesWholeStart());
const LISTED_PEER = v.object({ peer: TEXT, ...PLACE, witness: v.exactOptional(v.literal(true)) });
const PEER_LIST = v.object({
  peers: v.array(v.pipe(LISTED_PEER, namesWholeStart())),
  revision: count,
});
const GRANT = v.object({ clusterId: TEXT, ...PEER_LIST.entries });

/** Tells a witness the members: when the witness connects, and at every change. */
export const WITNESS_PEERS = declareMessage({
  method: 'witness.peers',
  senders: ['replica'],
  body: PEER_LIST,
  answer: UNCHECKED,
  deadlineMs: 10_000,
  bytesMax: 4 * 1024 * 1024,
});

/** A witness sends this once for each of its starts. */
export const WITNESS_START = declareMessage({
  method: 'witness.announce',
  senders: ['witness'],
  body: v.required(v.object(PLACE)),
  answer: UNCHECKED,
  deadlineMs: WITNESS_REQUEST_MS,
  concurrentMax: 16,
});

/**
 * A witness sends this in every period in which it has no free file descriptor, and once when it
 * has a free descriptor again.
 */
export const WITNESS_DESCRIPTORS = declareMessage({
  method: 'witness.descriptors',
  senders: ['witness'],
  body: v.object({ isExhausted: v.boolean() }),
  answer: UNCHECKED,
  deadlineMs: DESCRIPTORS_PERIOD_MS,
});

/** A witness asks for its own removal. */
export const WITNESS_LEAVE = declareMessage({
  method: 'witness.leave',
  senders: ['witness'],
  body: NO_BODY,
  answer: UNCHECKED,
  deadlineMs: WITNESS_REQUEST_MS,
  concurrentMax: 16,
});

/** Informs a node or a witness of its removal, while it is still connected. */
export const REMOVED = declareMessage({
  method: 'node.removed',
  senders: ['replica'],
  body: v.object({ clusterId: v.string() }),
  answer: UNCHECKED,
  // A busy machine may need a moment. A dead machine causes no delay, because its connections have
  // failed.
  deadlineMs: 5000,
});

/** Reads the announcement in a join's request or grant. Throws not-admitted if it is malformed. */
export function parseAnnouncement(value: unknown): Announcement {
  return parseForJoin(ANNOUNCEMENT, value);
}

/** Throws not-admitted when `value` is malformed. */
export function parseWitnessGrant(value: unknown): WitnessGrant {
  return { role: 'witness', ...parseForJoin(GRANT, value) };
}

function parseForJoin<S extends v.GenericSchema>(schema: S, value: unknown): v.InferOutput<S> {
  const result = v.safeParse(schema, value, { abortEarly: true });
  if (result.success) return result.output;
  const text = malformedText('the exchange with a witness', result.issues[0]);
  throw new SkeinError('not-admitted', text);
}
