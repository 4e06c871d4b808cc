/**
 * Codec of Raft messages: one frame is a msgpack list of messages, each a list of its fields.
 * Decoding validates: the core's invariants may assume that a message is well-formed, so that a
 * peer's bad message is refused but never ends the process.
 */

import { Packr } from 'msgpackr';
import type { Entry, Epoch, Message, NodeId, SnapshotMeta } from '../../raft/types.ts';
import { asIndex, asTerm } from '../../raft/types.ts';
import { messageOf } from '../lib/errors.ts';
import { unreachable } from '../lib/invariant.ts';
import { EPOCHS_MAX, type LineageReport } from './lineage/lineage.ts';

/** The stream protocol of Raft messages. */
export const RAFT_PROTOCOL = '/skein/raft/1';

const packr = new Packr({ useRecords: false });

const TYPES = [
  'vote',
  'vote-response',
  'pre-vote',
  'pre-vote-response',
  'append',
  'append-response',
  'heartbeat',
  'heartbeat-response',
  'snapshot',
  'timeout-now',
  'transfer-leader',
  'read-index',
  'read-index-response',
] as const satisfies readonly Message['type'][];

const ENTRY_KINDS = ['data', 'config', 'empty'] as const satisfies readonly Entry['kind'][];

/** Longest node id accepted from the network. */
const NODE_ID_LENGTH_MAX = 256;
/** Most members of a configuration accepted from the network. */
const MEMBERS_MAX = 10_000;

/** The first byte of a frame with a lineage; no msgpack value begins with it. */
const LINEAGE_MARK = 0xc1;

/** Thrown while decoding only; never leaves this file. */
class Malformed extends Error {}

/**
 * Encodes one frame. `anonymous` omits the ids of sender and receiver, which the connection implies
 * and which are most of a heartbeat; it needs QUIET_LEVEL.
 */
export function encodeMessages(messages: readonly Message[], anonymous = false): Buffer {
  return packr.pack(
    messages.map((message) => [
      TYPES.indexOf(message.type),
      anonymous ? null : message.from,
      anonymous ? null : message.to,
      message.term,
      ...bodyOf(message),
    ]),
  );
}

/** Decodes a frame that `peer` sent to `self`, or returns why it is refused. */
export function decodeMessages(
  frame: Uint8Array,
  peer: NodeId,
  self: NodeId,
): readonly Message[] | string {
  try {
    return list(packr.unpack(frame)).map((raw) => decodeMessage(list(raw), peer, self));
  } catch (error) {
    return messageOf(error);
  }
}

/** Encodes the frame that precedes a member's messages; it needs INTEGRITY_LEVEL. */
export function encodeLineage({ epochs, through, soleVoter }: LineageReport): Buffer {
  return Buffer.concat([Buffer.of(LINEAGE_MARK), packr.pack([epochs, through, soleVoter ?? null])]);
}

/** Undefined for any other frame, and for a malformed one, which `decodeMessages` then refuses. */
export function decodeLineage(frame: Uint8Array): LineageReport | undefined {
  if (frame[0] !== LINEAGE_MARK) return undefined;
  try {
    const [rawEpochs, through, voter] = list(packr.unpack(frame.subarray(1)));
    const soleVoter = voter === null ? undefined : nodeId(voter);
    return { epochs: epochs(rawEpochs), through: count(through), soleVoter };
  } catch {
    return undefined;
  }
}

/** Decodes a snapshot's metadata from the network; undefined if it is malformed. */
export function decodeSnapshotMeta(raw: unknown): SnapshotMeta | undefined {
  try {
    return snapshotMeta(raw);
  } catch {
    return undefined;
  }
}

function bodyOf(message: Message): unknown[] {
  switch (message.type) {
    case 'vote':
    case 'pre-vote':
      return [message.lastIndex, message.lastTerm, message.transfer, ...knownCommit(message)];
    case 'vote-response':
    case 'pre-vote-response':
      return [message.reject, ...knownCommit(message)];
    case 'append':
      return [
        message.prevIndex,
        message.prevTerm,
        message.commit,
        message.entries.map((entry) => [entry.term, ENTRY_KINDS.indexOf(entry.kind), entry.data]),
      ];
    case 'append-response':
      return [message.index, message.reject, message.hintIndex, message.hintTerm];
    case 'heartbeat':
      return [message.commit, message.readContext];
    case 'heartbeat-response':
      return message.promiseMs === undefined
        ? [message.readContext]
        : [message.readContext, message.promiseMs];
    case 'snapshot':
      return [message.snapshot];
    case 'timeout-now':
      return [];
    case 'transfer-leader':
      return [message.target];
    case 'read-index':
      return [message.requestId];
    case 'read-index-response':
      return [message.requestId, message.index];
    default:
      return unreachable(message);
  }
}

function knownCommit({ commit, commitTerm }: { commit?: number; commitTerm?: number }): number[] {
  return commit === undefined || commitTerm === undefined ? [] : [commit, commitTerm];
}

function decodeMessage(raw: readonly unknown[], peer: NodeId, self: NodeId): Message {
  const [code, rawFrom, rawTo, rawTerm, ...body] = raw;
  const type = TYPES[count(code)];
  if (type === undefined) throw new Malformed(`message type ${String(code)} is not known`);
  const from = rawFrom === null ? peer : nodeId(rawFrom);
  const to = rawTo === null ? self : nodeId(rawTo);
  if (from !== peer) throw new Malformed(`a message claims to come from ${from}`);
  if (to !== self) throw new Malformed(`a message is meant for ${to}`);
  const envelope = { from, to, term: asTerm(count(rawTerm)) };
  const index = (at: number) => asIndex(count(body[at]));
  const term = (at: number) => asTerm(count(body[at]));
  switch (type) {
    case 'vote':
    case 'pre-vote':
      return {
        type,
        ...envelope,
        lastIndex: index(0),
        lastTerm: term(1),
        transfer: flag(body[2]),
        ...(body.length > 3 ? { commit: index(3), commitTerm: term(4) } : {}),
      };
    case 'vote-response':
    case 'pre-vote-response':
      return {
        type,
        ...envelope,
        reject: flag(body[0]),
        // Members of an earlier version do not send their commit index.
        ...(body.length > 1 ? { commit: index(1), commitTerm: term(2) } : {}),
      };
    // The next four types are nearly all the messages that a member decodes. They avoid spreading
    // `envelope`, which would double their cost.
    case 'append': {
      const prevIndex = index(0);
      const prevTerm = term(1);
      const entries = decodeEntries(list(body[3]), { prevIndex, prevTerm, term: envelope.term });
      return {
        type,
        from,
        to,
        term: envelope.term,
        prevIndex,
        prevTerm,
        entries,
        commit: index(2),
      };
    }
    case 'append-response':
      return {
        type,
        from,
        to,
        term: envelope.term,
        index: index(0),
        reject: flag(body[1]),
        hintIndex: index(2),
        hintTerm: term(3),
      };
    case 'heartbeat':
      return { type, from, to, term: envelope.term, commit: index(0), readContext: count(body[1]) };
    case 'heartbeat-response': {
      const response = { type, from, to, term: envelope.term, readContext: count(body[0]) };
      // Only members with lease promises send one.
      return body.length > 1 ? { ...response, promiseMs: count(body[1]) } : response;
    }
    case 'snapshot':
      return { type, ...envelope, snapshot: snapshotMeta(body[0]) };
    case 'timeout-now':
      return { type, ...envelope };
    case 'transfer-leader':
      return { type, ...envelope, target: nodeId(body[0]) };
    case 'read-index':
      return { type, ...envelope, requestId: count(body[0]) };
    case 'read-index-response':
      return { type, ...envelope, requestId: count(body[0]), index: index(1) };
    default:
      return unreachable(type);
  }
}

/** Indexes follow from the position; terms never decrease, and never exceed the sender's. */
function decodeEntries(
  raw: readonly unknown[],
  base: { readonly prevIndex: number; readonly prevTerm: number; readonly term: number },
): Entry[] {
  let former = base.prevTerm;
  return raw.map((item, at) => {
    const [rawTerm, kindCode, data] = list(item);
    const term = count(rawTerm);
    const kind = ENTRY_KINDS[count(kindCode)];
    if (kind === undefined || !(data instanceof Uint8Array)) throw new Malformed('bad entry');
    if (term < former || term > base.term) throw new Malformed('entry terms are out of order');
    former = term;
    return { index: asIndex(base.prevIndex + 1 + at), term: asTerm(term), kind, data };
  });
}

function snapshotMeta(raw: unknown): SnapshotMeta {
  const meta = record(raw);
  const confState = record(meta['confState']);
  const members = (field: string) => {
    const ids = list(confState[field]);
    if (ids.length > MEMBERS_MAX) throw new Malformed('too many members');
    return ids.map(nodeId);
  };
  return {
    index: asIndex(count(meta['index'])),
    term: asTerm(count(meta['term'])),
    ...(meta['level'] === undefined ? {} : { level: count(meta['level']) }),
    ...(meta['epochs'] === undefined ? {} : { epochs: epochs(meta['epochs']) }),
    confState: {
      voters: members('voters'),
      votersOutgoing: members('votersOutgoing'),
      learners: members('learners'),
      learnersNext: members('learnersNext'),
      autoLeave: flag(confState['autoLeave']),
      ...(confState['removed'] === undefined ? {} : { removed: members('removed') }),
      ...(confState['witnesses'] === undefined ? {} : { witnesses: members('witnesses') }),
    },
  };
}

function epochs(raw: unknown): Epoch[] {
  if (list(raw).length > EPOCHS_MAX) throw new Malformed('too many epochs');
  return list(raw)
    .map(list)
    .map(([index, term, nonce]) => [count(index), count(term), count(nonce)]);
}

function list(value: unknown): readonly unknown[] {
  if (!Array.isArray(value)) throw new Malformed('a list was expected');
  return value;
}

function record(value: unknown): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null) throw new Malformed('a record was expected');
  return value as Readonly<Record<string, unknown>>;
}

function count(value: unknown): number {
  if (!Number.isSafeInteger(value) || (value as number) < 0) {
    throw new Malformed('a whole number was expected');
  }
  return value as number;
}

function flag(value: unknown): boolean {
  if (typeof value !== 'boolean') throw new Malformed('a flag was expected');
  return value;
}

function nodeId(value: unknown): NodeId {
  if (typeof value !== 'string' || value === '' || value.length > NODE_ID_LENGTH_MAX) {
    throw new Malformed('a node id was expected');
  }
  return value;
}
