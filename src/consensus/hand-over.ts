/**
 * What a leader does that should not lead (own-fitness.ts). It asks the voters how fit they are,
 * and transfers leadership to one that is fitter than itself. If there is none, nothing moves.
 *
 * A stalled leader may reach no fitter replica, and still block the election of one: the voters
 * that hear its heartbeats refuse their votes. So a stalled leader steps down after a while.
 */

import { isFitter } from '../../raft/fitness.ts';
import { isWitness, voteResult } from '../../raft/quorum.ts';
import type { RaftNode } from '../../raft/raw-node.ts';
import type { NodeId, RaftStatus } from '../../raft/types.ts';
import { backoffMs } from '../lib/backoff.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { successors } from './control.ts';
import type { Unfitness } from './own-fitness.ts';
import type { ProbeAnswer, QuorumProbe } from './quorum-probe.ts';

export type HandOverComponents = {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly quorumProbe: Pick<QuorumProbe, 'ask'>;
  /** Runs an action on the core, unless the member has ended. */
  readonly use: (action: (core: RaftNode) => void) => void;
  /** Returns the present problem of this member. */
  readonly problem: () => Unfitness | undefined;
  /** See `MembershipOptions.unfit`. */
  readonly unfit: () => ReadonlySet<NodeId>;
};

type HandOverFacts = {
  readonly status: RaftStatus;
  readonly problem: Unfitness;
  /** The answers of the voters; a voter that gave none is missing. */
  readonly answers: ReadonlyMap<NodeId, ProbeAnswer>;
  readonly unfit: ReadonlySet<NodeId>;
};

/** `targets`: the best first. `mayStepDown`: an election could find a better leader. */
type HandOverDecision = {
  readonly targets: readonly NodeId[];
  readonly mayStepDown: boolean;
};

/**
 * A transfer refuses proposals until its target has the whole log. So a leader that still works
 * only picks a target that lacks at most this many committed entries.
 */
const LAG_MAX = 500;
/** A leader that still works waits this long, so that a shared fault shows in every member. */
const SETTLE_MS = 1_000;
/** The pause between attempts of a leader that still works, since each failed one costs writes. */
const RETRY = { initialMs: 500, maxMs: 16_000 };
/**
 * How long a stalled leader tries transfers before it steps down. The time doubles while the same
 * member is elected again, because that member may be the only one that can pass the log on.
 */
const STEP_DOWN = { initialMs: 4_000, maxMs: 300_000 };

/** Decides what a leader with a problem can do. Pure. */
function decideHandOver(facts: HandOverFacts): HandOverDecision {
  const { status, problem, answers, unfit } = facts;
  const { id, confState } = status;
  // If too many disks hang for a quorum, no candidate gets enough votes, and no leader commits.
  const canWrite = (node: NodeId) =>
    node === id ? problem !== 'disk' : answers.get(node) !== 'disk-silent';
  if (voteResult(confState, canWrite) !== 'won') return { targets: [], mayStepDown: false };
  const fitnessOf = (node: NodeId) => {
    const answer = answers.get(node);
    if (answer === 'disk-silent') return 'stalled';
    return answer === 'fit' && unfit.has(node) ? 'impaired' : answer;
  };
  const own = problem === 'impaired' ? 'impaired' : 'stalled';
  const fitter = candidatesOf(status, problem, unfit).filter((node) =>
    isFitter(fitnessOf(node) ?? 'stalled', own),
  );
  const fit = fitter.filter((node) => fitnessOf(node) === 'fit');
  const mightLead = (node: NodeId) =>
    node !== id && !isWitness(confState, node) && fitnessOf(node) !== 'stalled';
  return {
    targets: [...new Set([...fit, ...fitter])],
    mayStepDown: own === 'stalled' && confState.voters.some(mightLead),
  };
}

export class HandOver {
  readonly #components: HandOverComponents;
  #isAsking = false;
  /** Since when this leader has had a problem, and its attempts to hand over since then. */
  #episode: Episode | undefined;
  /** How often this member has stepped down since another member last led. */
  #stepDowns = 0;

  constructor(components: HandOverComponents) {
    this.#components = components;
  }

  /** Must be called at every tick. */
  observe({ id, role, leader }: RaftStatus): void {
    if (leader !== undefined && leader !== id) this.#stepDowns = 0;
    const problem = role === 'leader' ? this.#components.problem() : undefined;
    if (problem !== this.#episode?.problem) this.#episode = undefined;
  }

  /** Makes one attempt, if one is due. For a leader with a `problem`. */
  async attempt(status: RaftStatus, problem: Unfitness): Promise<void> {
    const { clock, quorumProbe, unfit, use } = this.#components;
    const nowMs = clock.monotonicMs();
    this.#episode ??= {
      problem,
      sinceMs: nowMs,
      attempts: 0,
      nextMs: nowMs + (problem === 'impaired' ? SETTLE_MS : 0),
    };
    const episode = this.#episode;
    if (this.#isAsking || nowMs < episode.nextMs) return;
    if (problem === 'impaired') {
      if (candidatesOf(status, problem, unfit()).length === 0) return;
      episode.nextMs = nowMs + backoffMs(episode.attempts, RETRY);
    }
    const active = status.progress.filter((peer) => peer.recentlyActive && !peer.learner);
    this.#isAsking = true;
    const answers = await quorumProbe.ask(active.map(({ node }) => node));
    this.#isAsking = false;
    use((core) => {
      const now = core.status();
      if (this.#episode !== episode || now.role !== 'leader' || now.term !== status.term) return;
      // Use the earlier status: a quorum check may just have marked all peers inactive.
      this.#carryOut(core, episode, decideHandOver({ status, problem, answers, unfit: unfit() }));
    });
  }

  #carryOut(core: RaftNode, episode: Episode, { targets, mayStepDown }: HandOverDecision): void {
    const { clock, logger } = this.#components;
    const { problem, sinceMs } = episode;
    if (mayStepDown && clock.monotonicMs() - sinceMs >= backoffMs(this.#stepDowns, STEP_DOWN)) {
      this.#stepDowns++;
      logger.error({ problem }, 'no voter took over, so this stalled leader steps down');
      core.stepDown();
      return;
    }
    if (core.status().transferTarget !== undefined) return;
    // The targets are tried in turn: a transfer may fail for a reason that its target did not know.
    const target = targets[episode.attempts++ % Math.max(1, targets.length)];
    if (target === undefined) return;
    logger.warn({ problem, target }, 'transferring leadership');
    core.transferLeadership(target);
  }
}

type Episode = {
  readonly problem: Unfitness;
  readonly sinceMs: number;
  attempts: number;
  nextMs: number;
};

/** Returns the voters that are worth a transfer, as far as the leader knows without asking them. */
function candidatesOf(
  status: RaftStatus,
  problem: Unfitness,
  unfit: ReadonlySet<NodeId>,
): NodeId[] {
  const all = successors(status, unfit);
  if (problem !== 'impaired') return all;
  const upToDate = status.progress
    .filter(({ state, match }) => state === 'replicate' && match + LAG_MAX >= status.commit)
    .map(({ node }) => node);
  return all.filter((node) => !unfit.has(node) && upToDate.includes(node));
}
