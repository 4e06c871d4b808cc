/**
 * The question that a follower sends through a witness to a leader that it cannot reach directly,
 * and the witness's forwarding of that question.
 */

import { SkeinError } from '../../lib/errors.ts';
import type { PathMesh } from '../../mesh/paths.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';

/** From a follower to a witness, with a Question; answered with an Answer. */
export const ASK_METHOD = 'witness.ask-leader';
/** From the witness to the leader, with the same Question; answered with the Answer's `addresses`. */
export const ADDRESSES_METHOD = 'witness.leader-addresses';
/** Two round trips of up to 300 ms, and a lost packet. */
export const QUESTION_DEADLINE_MS = 2000;

export type Question = {
  /** The other replica, which answers only if it leads. */
  readonly peer: PeerId;
  readonly nonce: string;
  /** True if the follower has given up the leader's addresses after an earlier answer. */
  readonly isCutOff: boolean;
};

export type Answer = {
  /**
   * The addresses that the leader can announce: a JSON array, encrypted and bound to the question's
   * nonce.
   */
  readonly addresses: Uint8Array;
  /** The IP addresses at which the witness sees the follower and the leader. */
  readonly followerAt?: string | undefined;
  readonly leaderAt?: string | undefined;
};

const NONCE_LENGTH_MAX = 64;

/** Parses a question from the network. Throws config-invalid. */
export function parseQuestion(body: unknown): Question {
  const { peer, nonce, isCutOff } = (body ?? {}) as Record<string, unknown>;
  if (typeof peer === 'string' && typeof nonce === 'string' && nonce.length <= NONCE_LENGTH_MAX) {
    return { peer: peer as PeerId, nonce, isCutOff: isCutOff === true };
  }
  throw new SkeinError('config-invalid', 'peer and nonce must be strings');
}

/** Makes a witness forward these questions. */
export function forwardSplitQuestions(
  mesh: Pick<Mesh, 'serve' | 'request'> & Pick<PathMesh, 'paths'>,
): void {
  const addressOf = (peer: PeerId) => mesh.paths().find((path) => path.peer === peer)?.address;
  mesh.serve(ASK_METHOD, async (body, from, signal): Promise<Answer> => {
    const question = parseQuestion(body);
    const options = { deadlineMs: QUESTION_DEADLINE_MS, signal };
    const addresses = await mesh.request(question.peer, ADDRESSES_METHOD, question, options);
    const seen = { followerAt: addressOf(from), leaderAt: addressOf(question.peer) };
    return { addresses: addresses as Uint8Array, ...seen };
  });
}
