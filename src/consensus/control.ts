/**
 * Membership commands: add a member, remove one, transfer leadership. Accepted on any node, carried
 * out by the leader; retried until done or the deadline, as all of them are idempotent.
 */

import { isWitness } from '../../raft/quorum.ts';
import type {
  ConfChangeStep,
  Fitness,
  LogIndex,
  NodeId,
  RaftStatus,
  Term,
} from '../../raft/types.ts';
import { askPeer } from '../actors/messages/message.ts';
import { sleep } from '../lib/async.ts';
import type { Clock } from '../lib/clock.ts';
import { hasCode, messageOf, SkeinError } from '../lib/errors.ts';
import type { Infer } from '../lib/schema.ts';
import type { Mesh } from '../mesh/types.ts';
import type { Engine } from './engine.ts';
import type { Leadership } from './leadership.ts';
import { CONTROL } from './messages.ts';
import { diskSilence } from './read-barrier.ts';

/** `changed`: leadership or the configuration changed during the probe. Check again. */
export type QuorumProbeOutcome =
  | { readonly kind: 'spared' }
  | { readonly kind: 'needed'; readonly why: string }
  | { readonly kind: 'changed' };

type ControlCommand = Exclude<Infer<typeof CONTROL.body>, { order: 'ping' }>;
type ControlAnswer = Infer<typeof CONTROL.answer>;

export type ControlComponents = {
  readonly mesh: Mesh;
  readonly clock: Clock;
  readonly engine: Engine;
  readonly leadership: Leadership;
  readonly status: () => RaftStatus;
  readonly fitness: () => Fitness;
  /** See `MembershipOptions.unfit`. */
  readonly unfit: () => ReadonlySet<NodeId>;
  readonly quorumProbe: {
    canSpare(node: NodeId): Promise<QuorumProbeOutcome>;
    firstAnswering(nodes: readonly NodeId[]): Promise<NodeId | undefined>;
  };
  /** Returns the `context` of membership changes. */
  readonly changeContext: () => Uint8Array;
};

const DEADLINE_MS = 15_000;
const PAUSE_MS = 50;
const HANDING_OVER = { kind: 'again', reason: 'leadership is being handed over' } as const;

type AppliedWaiter = { readonly index: LogIndex; readonly term: Term; done(ok: boolean): void };

/** Sends and serves the commands of one node. */
export class Control {
  readonly #components: ControlComponents;
  readonly #shutdown = new AbortController();
  #waiters: AppliedWaiter[] = [];

  constructor(components: ControlComponents) {
    this.#components = components;
  }

  /**
   * Resolves when a command is done. Rejects with config-invalid if it is refused, no-leader or
   * deadline-exceeded otherwise.
   */
  async give(order: ControlCommand): Promise<void> {
    const { clock, leadership } = this.#components;
    const endMs = clock.monotonicMs() + DEADLINE_MS;
    for (;;) {
      const answer = await this.#ask(order);
      if (answer.kind === 'done') return;
      if (answer.kind === 'refused') throw new SkeinError('config-invalid', answer.reason);
      if (clock.monotonicMs() + PAUSE_MS >= endMs) {
        const code = leadership.leader === undefined ? 'no-leader' : 'deadline-exceeded';
        const text = `${order.order} ${order.node ?? ''} was not done in time: ${answer.reason}`;
        throw new SkeinError(code, text, { retryable: true });
      }
      await sleep(PAUSE_MS, clock, this.#shutdown.signal);
    }
  }

  /** Serves a command from the network on the leader. */
  async serve(command: Infer<typeof CONTROL.body>): Promise<ControlAnswer> {
    return command.order === 'ping' ? this.#answerPing() : this.#carryOut(command);
  }

  /**
   * Answers the leader's quorum probe. A member whose disk hangs cannot acknowledge entries, so it
   * must not count as reachable, although it can still answer.
   */
  #answerPing(): ControlAnswer {
    const { engine, fitness } = this.#components;
    const silence = diskSilence(engine.writeAgeMs);
    if (silence !== undefined) return { kind: 'again', reason: silence.message };
    return { kind: 'done', fitness: fitness() };
  }

  /**
   * Called when the log is applied up to `index`. Settles the membership changes that were waiting
   * for that index or an earlier one.
   */
  applied(index: LogIndex, term: Term): void {
    this.#waiters = this.#waiters.filter((waiter) => {
      if (waiter.index > index) return true;
      waiter.done(waiter.index === index && waiter.term === term);
      return false;
    });
  }

  /** Leadership is lost: a pending change may still be committed or not, so its sender retries. */
  leadershipLost(): void {
    for (const waiter of this.#waiters.splice(0)) waiter.done(false);
  }

  stop(): void {
    this.#shutdown.abort(new SkeinError('aborted', 'the node is stopping'));
    this.leadershipLost();
  }

  async #ask(order: ControlCommand): Promise<ControlAnswer> {
    const { mesh, leadership } = this.#components;
    const leader = leadership.leader;
    if (leader === undefined) return { kind: 'again', reason: 'no leader is known' };
    if (leader === mesh.self) return this.#carryOut(order);
    try {
      const { signal } = this.#shutdown;
      return await askPeer(mesh, CONTROL, { peer: leader, body: order, signal });
    } catch (error) {
      if (hasCode(error, 'aborted') && this.#shutdown.signal.aborted) throw error;
      return { kind: 'again', reason: messageOf(error) };
    }
  }

  async #carryOut({ order, node }: ControlCommand): Promise<ControlAnswer> {
    const status = this.#components.status();
    if (status.role !== 'leader') return { kind: 'again', reason: 'this node does not lead' };
    switch (order) {
      case 'transfer':
        return this.#transfer(status, node ?? undefined);
      case 'add':
        return this.#add(status, { kind: 'add-learner', node });
      case 'add-witness':
        return this.#add(status, { kind: 'add-witness', node });
      default:
        return this.#remove(status, node);
    }
  }

  async #add(status: RaftStatus, step: ConfChangeStep): Promise<ControlAnswer> {
    const { node } = step;
    const { voters, learners, learnersNext } = status.confState;
    if ([...voters, ...learners, ...learnersNext].includes(node)) {
      const witness = isWitness(status.confState, node);
      if (witness === (step.kind === 'add-witness')) return { kind: 'done' };
      const reason = `${node} is a ${witness ? 'witness' : 'replica'}: remove it, and let it join under a new identity`;
      return { kind: 'refused', reason };
    }
    if (status.confState.removed?.includes(node)) {
      const reason = `${node} was removed, and ids are never reused: it must join under a new identity`;
      return { kind: 'refused', reason };
    }
    return this.#change(step);
  }

  async #remove(status: RaftStatus, node: NodeId): Promise<ControlAnswer> {
    const { voters, learners, learnersNext } = status.confState;
    if (![...voters, ...learners, ...learnersNext].includes(node)) return { kind: 'done' };
    if (node === status.id && !voters.includes(node)) return HANDING_OVER;
    const replicas = voters.filter((voter) => !isWitness(status.confState, voter));
    if (node === status.id && replicas.length === 1) return this.#replaceOnlyVoter(status);
    const answer = await this.#components.quorumProbe.canSpare(node);
    if (answer.kind === 'changed') return { kind: 'again', reason: 'the membership has changed' };
    if (answer.kind === 'needed') {
      return { kind: 'refused', reason: `${node} cannot be removed: ${answer.why}` };
    }
    // A leader that removes itself transfers leadership first; its successor carries the command
    // out.
    if (node === status.id) {
      await this.#transfer(status, undefined);
      return HANDING_OVER;
    }
    return this.#change({ kind: 'remove', node });
  }

  /** Swaps roles with a learner in one joint change; the learner then leads, and removes this node. */
  async #replaceOnlyVoter({ id, confState, progress }: RaftStatus): Promise<ControlAnswer> {
    const learners = progress
      .filter(({ node, state }) => state === 'replicate' && confState.learners.includes(node))
      .filter(({ node }) => !isWitness(confState, node))
      .sort((a, b) => b.match - a.match)
      .map(({ node }) => node);
    const node = await this.#components.quorumProbe.firstAnswering(learners);
    if (node === undefined) {
      const only = confState.voters.length === 1 ? 'voter' : 'voter that is no witness';
      const why = `it is the only ${only}, and no other ${confState.witnesses ? 'replica' : 'member'} is up to date`;
      return { kind: 'refused', reason: `${id} cannot be removed: ${why}` };
    }
    if (this.#components.status().confState === confState) {
      await this.#change({ kind: 'add-voter', node }, { kind: 'add-learner', node: id });
    }
    return HANDING_OVER;
  }

  async #change(...steps: ConfChangeStep[]): Promise<ControlAnswer> {
    const context = this.#components.changeContext();
    const outcome = this.#components.engine.use((raft) =>
      raft.proposeConfChange({ steps, context }),
    );
    if (outcome.kind !== 'accepted') {
      const reason = outcome.kind === 'dropped' ? outcome.reason : 'this node does not lead';
      return { kind: 'again', reason };
    }
    const { index, term } = outcome;
    const done = await new Promise<boolean>((resolve) => {
      this.#waiters.push({ index, term, done: resolve });
    });
    return done ? { kind: 'done' } : { kind: 'again', reason: 'leadership was lost' };
  }

  async #transfer(status: RaftStatus, wanted: NodeId | undefined): Promise<ControlAnswer> {
    const { engine, leadership, clock, unfit } = this.#components;
    const target = wanted ?? successors(status, unfit())[0];
    if (target === undefined) return { kind: 'refused', reason: 'no other voter can be reached' };
    if (target === status.id) return { kind: 'done' };
    if (!status.confState.voters.includes(target)) {
      return { kind: 'refused', reason: `${target} is not a voter` };
    }
    if (isWitness(status.confState, target)) {
      return { kind: 'refused', reason: `${target} is a witness, which cannot take over` };
    }
    engine.use((raft) => raft.transferLeadership(target));
    const endMs = clock.monotonicMs() + CONTROL.deadlineMs / 2;
    while (clock.monotonicMs() < endMs) {
      const { leader } = leadership;
      if (leader !== undefined && leader !== status.id) {
        if (wanted === undefined || leader === wanted) return { kind: 'done' };
        return { kind: 'again', reason: `${leader} leads` };
      }
      await sleep(PAUSE_MS / 2, clock, this.#shutdown.signal);
    }
    return { kind: 'again', reason: `${target} did not take over` };
  }
}

/**
 * Returns the voters that could take over leadership: the `unfit` ones last, and otherwise the most
 * up-to-date first.
 */
export function successors(
  { id, confState, progress }: RaftStatus,
  unfit: ReadonlySet<NodeId>,
): NodeId[] {
  return progress
    .filter(({ node, recentlyActive }) => {
      return node !== id && recentlyActive && confState.voters.includes(node);
    })
    .filter(({ node }) => !isWitness(confState, node))
    .sort((a, b) => Number(unfit.has(a.node)) - Number(unfit.has(b.node)) || b.match - a.match)
    .map(({ node }) => node);
}
