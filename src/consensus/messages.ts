/** The messages between members that several files use. Raft's own messages travel on streams. */

import * as v from 'valibot';
import type { LogIndex } from '../../raft/types.ts';
import { anyRecord, declareMessage, NO_BODY, UNCHECKED } from '../actors/messages/message.ts';
import { amount, count } from '../lib/schema.ts';
import type { ConsensusStatus } from './types.ts';

const NODE = v.pipe(v.string(), v.nonEmpty());
const INDEX = v.custom<LogIndex>((value) => v.is(count, value));

/** Returns a member's status. */
export const MEMBER_STATUS = declareMessage({
  method: 'consensus.status',
  senders: ['replica'],
  body: NO_BODY,
  answer: anyRecord<ConsensusStatus>(),
  deadlineMs: 1500,
});

/**
 * A command for the leader. A transfer without a node goes to the most up-to-date voter. A ping may
 * go to any member, and only checks that the member and its disk answer.
 */
export const CONTROL = declareMessage({
  method: 'consensus.control',
  senders: ['replica'],
  body: v.variant('order', [
    v.object({ order: v.picklist(['add', 'add-witness', 'remove']), node: NODE }),
    v.object({ order: v.literal('transfer'), node: v.nullish(NODE) }),
    v.object({ order: v.literal('ping') }),
  ]),
  answer: v.variant('kind', [
    // Only the answer to a ping has a fitness, and not in release 0.5.0 or earlier.
    v.object({ kind: v.literal('done'), fitness: v.optional(v.string()) }),
    // `again`: not now, or not here; the sender retries.
    v.object({ kind: v.picklist(['refused', 'again']), reason: v.string() }),
  ]),
  deadlineMs: 5000,
});

/** Tells the leader a replica's `LinkReport`; see link-reports.ts. */
export const LINK_REPORT = declareMessage({
  method: 'consensus.links',
  senders: ['replica'],
  body: v.object({ relayed: v.array(NODE), hiddenFrom: v.array(NODE) }),
  answer: UNCHECKED,
  deadlineMs: 5000,
});

/**
 * Makes the leader ask the sender for its liveness report again. `silentMs` says for how long the
 * sender's main thread has given no sign of life.
 */
export const DOUBT = declareMessage({
  method: 'liveness.doubt',
  senders: ['replica'],
  body: v.object({ silentMs: amount }),
  answer: UNCHECKED,
  deadlineMs: 2000,
});

/** Asks the leader for a snapshot. The body is the lowest index that the snapshot must cover. */
export const SEND_SNAPSHOT = declareMessage({
  method: 'witness.snapshot',
  senders: ['witness'],
  body: count,
  answer: UNCHECKED,
  deadlineMs: 2000,
  concurrentMax: 16,
});

/**
 * Makes a witness delete its log up to the index in the body, and older snapshots. The witness
 * answers at once with `OldestStored`: ask again until that shows the deletion.
 */
export const DISCARD_LOG = declareMessage({
  method: 'witness.discard',
  senders: ['replica'],
  body: count,
  answer: v.object({ entry: v.optional(INDEX), snapshot: v.optional(INDEX) }),
  deadlineMs: 3000,
});
