/**
 * The question that a follower sends through a witness to a leader that it cannot reach directly,
 * and the witness's forwarding of that question.
 */

import * as v from 'valibot';
import type { Inbox } from '../../actors/messages/inbox.ts';
import { askPeer, declareMessage } from '../../actors/messages/message.ts';
import { bytes, type Infer } from '../../lib/schema.ts';
import type { PathMesh } from '../../mesh/paths.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';

export type Question = Infer<typeof QUESTION>;
export type Answer = Infer<typeof ASK_LEADER.answer>;

/** Two round trips of up to 300 ms, and a lost packet. */
const DEADLINE_MS = 2000;
const NONCE_LENGTH_MAX = 64;

const QUESTION = v.object({
  /** The other replica, which answers only if it leads. */
  peer: v.string(),
  nonce: v.pipe(v.string(), v.maxLength(NONCE_LENGTH_MAX)),
  /** True if the follower has given up the leader's addresses after an earlier answer. */
  isCutOff: v.boolean(),
});

/**
 * From the witness to the leader. The answer has the addresses that the leader can announce: a JSON
 * array, encrypted and bound to the question's nonce.
 */
export const LEADER_ADDRESSES = declareMessage({
  method: 'witness.leader-addresses',
  senders: ['witness'],
  body: QUESTION,
  answer: bytes,
  deadlineMs: DEADLINE_MS,
});

/** From a follower to a witness, which passes the question on as LEADER_ADDRESSES. */
export const ASK_LEADER = declareMessage({
  method: 'witness.ask-leader',
  senders: ['replica'],
  body: QUESTION,
  answer: v.object({
    addresses: LEADER_ADDRESSES.answer,
    /** The IP addresses at which the witness sees the follower and the leader. */
    followerAt: v.optional(v.string()),
    leaderAt: v.optional(v.string()),
  }),
  deadlineMs: DEADLINE_MS,
});

/** Makes a witness forward these questions. */
export function forwardSplitQuestions(
  mesh: Pick<Mesh, 'request'> & Pick<PathMesh, 'paths'>,
  inbox: Inbox,
): void {
  const addressOf = (peer: PeerId) => mesh.paths().find((path) => path.peer === peer)?.address;
  inbox.serve(ASK_LEADER, async (body, from, signal) => {
    const addresses = await askPeer(mesh, LEADER_ADDRESSES, { peer: body.peer, body, signal });
    return { addresses, followerAt: addressOf(from), leaderAt: addressOf(body.peer) };
  });
}
