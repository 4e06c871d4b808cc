/**
 * Tells the leader that this member's state machine does not answer. On a node the state machine
 * runs in the main thread. The node's connections stay up while that thread is frozen, so without a
 * notice the leader would consider the node alive.
 */

import type { NodeId } from '../../raft/types.ts';
import { askPeer } from '../actors/messages/message.ts';
import { hasCode } from '../lib/errors.ts';
import type { Mesh } from '../mesh/types.ts';
import { DOUBT } from './messages.ts';

/** A shorter silence only means that the thread is busy. */
const NOTICE_AFTER_MS = 1_000;
/** The last answer came this long before the unanswered probe; see relay/machine-relay.ts. */
const PROBE_INTERVAL_MS = 500;
const DEADLINE_MS = 1_000;

/** Sends one notice per silence and leader. */
export class SilenceNotice {
  readonly #mesh: Pick<Mesh, 'self' | 'request'>;
  /** The leader that has the notice, or is being sent it. */
  #told: NodeId | undefined;

  constructor(mesh: Pick<Mesh, 'self' | 'request'>) {
    this.#mesh = mesh;
  }

  /** Must be called at every tick. */
  observe(leader: NodeId | undefined, silentMs: number): void {
    if (silentMs < NOTICE_AFTER_MS) {
      this.#told = undefined;
      return;
    }
    if (leader === undefined || leader === this.#mesh.self || leader === this.#told) return;
    this.#told = leader;
    const body = { silentMs: silentMs + PROBE_INTERVAL_MS };
    askPeer(this.#mesh, DOUBT, { peer: leader, body, deadlineMs: DEADLINE_MS }).catch((error) => {
      // Do not resend to a leader that does not watch the members' liveness yet: it asks each
      // member when it starts watching.
      if (!hasCode(error, 'remote-failed', 'not-leader')) this.#told = undefined;
    });
  }
}
