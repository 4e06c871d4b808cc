/**
 * The proposals of one member, its own and those that followers forward to it: their way into the
 * leader's log, and the way of their outcome back.
 */

import type { Entry, LogIndex, NodeId, ProposeOutcome, RaftStatus } from '../../../raft/types.ts';
import type { Inbox } from '../../actors/messages/inbox.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Mesh, MeshStream } from '../../mesh/types.ts';
import type { StateMachine, Submission, SubmitOptions } from '../types.ts';
import { type Attempt, type Outcome, type Placement, refused, unknown } from './attempt.ts';
import { PROPOSE, serveRequest } from './by-request.ts';
import { Forwarder } from './forwarder.ts';
import { Placements } from './placements.ts';
import { RoutedProposal, type Router } from './router.ts';
import { type Host, ProposalServer } from './server.ts';
import { PROPOSALS_PROTOCOL } from './wire.ts';

export type ProposalsOptions = {
  /** Longest proposal; must fit a frame of the mesh. Default 2 MiB. */
  readonly proposalBytesMax?: number;
  /** Most proposals queued or not committed yet. Default 65 536. */
  readonly pendingMax?: number;
};

export type ProposalsComponents = Pick<Host, 'onServing' | 'hurry'> & {
  readonly mesh: Mesh;
  readonly inbox: Inbox;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly leadership: Router['leadership'];
  readonly stateMachine: Pick<StateMachine, 'resultAt'>;
  /** Appends an entry to the core's log, and schedules the next batch. */
  readonly append: (data: Uint8Array) => ProposeOutcome;
  /** Throws for a peer that may not propose. */
  readonly admit: (peer: NodeId) => void;
};

export class Proposals {
  readonly #components: ProposalsComponents;
  readonly #bytesMax: number;
  readonly #pendingMax: number;
  readonly #placements: Placements;
  readonly #router: Router;
  readonly #host: Host;
  readonly #servers = new Set<ProposalServer>();
  /** Created with the first proposal for a leader. */
  #forwarder: Forwarder | undefined;
  #stopped = false;

  constructor(components: ProposalsComponents, applied: LogIndex, options: ProposalsOptions = {}) {
    const { clock, leadership, onServing, hurry } = components;
    this.#components = components;
    this.#bytesMax = options.proposalBytesMax ?? 2 * 1024 * 1024;
    this.#pendingMax = options.pendingMax ?? 65_536;
    this.#placements = new Placements(applied);
    this.#router = {
      clock,
      leadership,
      isStopped: () => this.#stopped,
      send: (leader, attempt) => this.#send(leader, attempt),
    };
    this.#host = {
      clock,
      onServing,
      hurry,
      append: (attempt) => this.#append(attempt),
      withResult: (outcome) => this.#withResult(outcome),
    };
  }

  start(): void {
    const { mesh, inbox, leadership, admit } = this.#components;
    mesh.handle(PROPOSALS_PROTOCOL, (stream) => this.#serve(stream));
    inbox.serve(PROPOSE, (body, from) => {
      admit(from);
      if (leadership.leader === mesh.self) return serveRequest(this.#host, body, from);
      throw new SkeinError('not-leader', 'this node does not lead', { retryable: true });
    });
  }

  /** The proposals that wait for a leader's answer or for their apply. */
  get pending(): number {
    return this.#forwarder?.pending ?? this.#placements.size;
  }

  /** See `ConsensusMember.submit`. */
  submit(data: Uint8Array, options: SubmitOptions): Submission {
    if (data.length > this.#bytesMax) throw new SkeinError('frame-too-large', this.#tooLarge(data));
    const proposal = new RoutedProposal(this.#router, data, options);
    proposal.route();
    return proposal;
  }

  /** Must be called for every applied entry. */
  applied(entry: Entry, result: unknown): void {
    this.#placements.applied(entry, result);
  }

  /** Must be called when a leader's snapshot has become the state. */
  installed(index: LogIndex): void {
    this.#placements.installed(index);
  }

  /** Must be called when the leader changes, and when this member stops leading a term. */
  leaderGone(reason: string): void {
    this.#forwarder?.stop(reason);
    this.#forwarder = undefined;
    this.#placements.abandon(reason);
  }

  /** Must be called at every tick. */
  tick({ progress }: RaftStatus): void {
    this.#placements.sweep(this.#components.clock.monotonicMs());
    for (const server of this.#servers) {
      server.sendMissingResults(progress.find(({ node }) => node === server.peer)?.match ?? 0);
    }
  }

  stop(): void {
    this.#stopped = true;
    this.leaderGone('the node is stopping');
    for (const server of this.#servers) server.stop();
  }

  #send(leader: NodeId, attempt: Attempt): void {
    const { mesh, clock } = this.#components;
    if (leader === mesh.self) return void this.#append(attempt);
    if (this.pending >= this.#pendingMax) {
      attempt.settle(this.#tooMany());
      return;
    }
    this.#forwarder ??= new Forwarder({ mesh, clock, placements: this.#placements }, leader);
    this.#forwarder.forward(attempt);
  }

  #append(attempt: Attempt): Placement | undefined {
    const placed = this.#place(attempt.data);
    if (placed.kind !== 'accepted') return void attempt.settle(placed);
    this.#placements.add(placed, attempt);
    return placed;
  }

  #place(data: Uint8Array): Outcome | (Placement & { readonly kind: 'accepted' }) {
    if (data.length > this.#bytesMax) return { kind: 'dropped', reason: this.#tooLarge(data) };
    if (this.pending >= this.#pendingMax) return this.#tooMany();
    const outcome = this.#components.append(data);
    if (outcome.kind === 'accepted') return outcome;
    return refused(outcome.kind === 'dropped' ? outcome.reason : 'this node does not lead');
  }

  async #withResult(outcome: Outcome): Promise<Outcome> {
    if (outcome.kind !== 'applied' || outcome.result !== undefined) return outcome;
    try {
      return { ...outcome, result: await this.#components.stateMachine.resultAt?.(outcome.index) };
    } catch (error) {
      return unknown(messageOf(error));
    }
  }

  async #serve(stream: MeshStream): Promise<void> {
    if (this.#stopped) return stream.abort();
    const server = new ProposalServer(this.#host, stream);
    try {
      this.#components.admit(stream.peer);
      this.#servers.add(server);
      await server.serve();
    } catch (error) {
      server.stop();
      const facts = { peer: stream.peer, reason: messageOf(error) };
      this.#components.logger.debug(facts, 'a stream of proposals ended');
    } finally {
      this.#servers.delete(server);
    }
  }

  #tooLarge({ length }: Uint8Array): string {
    return `a proposal of ${length} bytes exceeds the limit of ${this.#bytesMax}`;
  }

  #tooMany(): Outcome {
    return refused(`${this.#pendingMax} proposals are waiting`);
  }
}
