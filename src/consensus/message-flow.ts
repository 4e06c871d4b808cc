/**
 * The path of a Raft message between the network and the core: which parts of a member may refuse
 * it, and which observe it, and in what order.
 */

import { isVoter } from '../../raft/quorum.ts';
import type { RaftNode } from '../../raft/raw-node.ts';
import type { Message, RaftStatus } from '../../raft/types.ts';
import type { AwaitedPeers } from './awaited-peers.ts';
import type { ElectionCauses } from './election-causes.ts';
import type { LeaderDuties } from './leader-duties.ts';
import type { ForkGuard } from './lineage/fork-guard.ts';
import { lostDataError } from './open-state.ts';
import type { Pace } from './pace.ts';
import type { SnapshotTransfer } from './snapshot/transfer.ts';
import type { Transport } from './transport.ts';
import type { WitnessBoundary } from './witness-boundary/boundary.ts';

type FlowParts = {
  readonly boundary: WitnessBoundary;
  readonly forkGuard: ForkGuard;
  readonly pace: Pace;
  readonly duties: LeaderDuties;
  readonly causes: ElectionCauses;
  readonly awaited: AwaitedPeers;
  readonly transport: Transport;
  readonly transfer: SnapshotTransfer;
  /** The status after the engine's last turn. */
  readonly lastStatus: () => RaftStatus;
  readonly coreStatus: () => RaftStatus;
  /** Runs an action on the core, unless the member has ended. An error ends the member. */
  readonly use: (action: (core: RaftNode) => void) => void;
};

export class MessageFlow {
  readonly #parts: FlowParts;

  constructor(parts: FlowParts) {
    this.#parts = parts;
  }

  /** Takes a message from the transport. */
  receive(message: Message): void {
    const accepted = this.#parts.boundary.incoming(message);
    if (accepted !== undefined) this.step(accepted);
  }

  /**
   * Takes a message that the witness boundary has already verified. A snapshot message enters here,
   * because the snapshot was verified during its transfer.
   */
  step(message: Message): void {
    const { boundary, forkGuard, pace, duties, causes, awaited } = this.#parts;
    if (!forkGuard.admits(message)) return;
    if (boundary.refuses(message, this.#parts.coreStatus)) return;
    const { id, role, term, confState } = this.#parts.lastStatus();
    if (role !== 'leader' || message.term > term) pace.catchUp();
    if ((message.type === 'heartbeat' || message.type === 'append') && message.term >= term) {
      pace.heardLeader();
      // A learner gets heartbeats rarely. The pauses must not be measured as network delay.
      if (!isVoter(confState, id)) duties.electionTimeout.forget(message.from);
    }
    if (message.type === 'read-index') awaited.serves(message.from);
    this.#parts.use((core) => {
      if (message.type === 'heartbeat') {
        // The core would also detect lost entries, as a violated invariant, but its error would not
        // tell the operator what to do.
        const lost = lostDataError(message.from, message.commit, core.status().lastIndex);
        if (lost !== undefined) throw lost;
      }
      // The delays of a link to a witness must not lengthen the election timeout, and a witness's
      // hand-over of leadership must not be reported as the cause of an election.
      if (!boundary.separates(message.from)) {
        duties.received(message);
        causes.received(message);
      }
      core.step(message);
    });
  }

  /** Takes a message from the core. */
  send(message: Message): void {
    const { boundary, duties, transfer, transport } = this.#parts;
    if (!boundary.separates(message.to)) duties.sent(message);
    const allowed = boundary.outgoing(message);
    if (allowed?.type === 'snapshot') transfer.send(allowed);
    else if (allowed !== undefined) transport.send(allowed);
  }
}
