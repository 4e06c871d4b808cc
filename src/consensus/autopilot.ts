/**
 * Autopilot of the leader: observes the peers' progress, and turns the decisions of membership.ts
 * into membership changes, one at a time. It also finds the voter that is better placed to lead.
 */

import { isWitness } from '../../raft/quorum.ts';
import type { ConfChangeStep, NodeId, RaftStatus } from '../../raft/types.ts';
import { backoffMs } from '../lib/backoff.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import {
  decideMembership,
  type MembershipLimits,
  type MembershipOptions,
  type MembershipView,
  type MemberView,
  PRESENT_MS,
  unfitOf,
} from './membership.ts';
import { betterLeader } from './placement.ts';

/**
 * How long a voter must have kept up before leadership moves to it. Longer than the time after
 * which a member reports its links (`SETTLE_MS` in link-reports.ts).
 */
const SUCCESSOR_STABLE_MS = 15_000;
/**
 * The pause after a leadership transfer to a better placed voter. It doubles with repeated
 * transfers, because the successor may refuse or hand leadership back.
 */
const MOVE_PAUSE_MS = 60_000;
const MOVE_PAUSE_MS_MAX = 3_600_000;

type Watched = {
  healthySinceMs: number | undefined;
  unfitSinceMs?: number | undefined;
  heardMs: number;
  heard: boolean;
};

/** Observes the peers during one term of leadership. */
export class Autopilot {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #limits: MembershipLimits;
  readonly #promotionLagMax: number;
  readonly #directory: NonNullable<MembershipOptions['directory']>;
  readonly #unfit: () => ReadonlySet<NodeId>;
  readonly #watched = new Map<NodeId, Watched>();
  #move = { atMs: Number.NEGATIVE_INFINITY, pauseMs: 0 };

  constructor(clock: Clock, logger: Logger, options: MembershipOptions = {}) {
    const { votersMax = 5, promotionStableMs = 1_000, voterGoneMs = 60_000 } = options;
    this.#clock = clock;
    this.#logger = logger;
    this.#limits = { votersMax, promotionStableMs, voterGoneMs };
    this.#promotionLagMax = options.promotionLagMax ?? 500;
    this.#directory = options.directory ?? (() => new Map());
    this.#unfit = unfitOf(options);
  }

  /** Forgets all observations: a new leader has none. */
  reset(): void {
    this.#watched.clear();
  }

  /**
   * Records the peers' progress; returns the membership change to propose, empty if there is none.
   */
  observe(status: RaftStatus): readonly ConfChangeStep[] {
    const nowMs = this.#clock.monotonicMs();
    const unfit = this.#unfit();
    for (const peer of status.progress) {
      if (peer.node === status.id) continue;
      const watched = this.#watched.get(peer.node) ?? unheard(nowMs);
      this.#watched.set(peer.node, watched);
      watched.unfitSinceMs = unfit.has(peer.node) ? (watched.unfitSinceMs ?? nowMs) : undefined;
      // The core counts every peer as active for the first election timeout; only a matchIndex
      // shows that one answered us.
      if (peer.match > 0) watched.heard = true;
      if (peer.recentlyActive && watched.heard) watched.heardMs = nowMs;
      const caughtUp =
        peer.state === 'replicate' && peer.match + this.#promotionLagMax >= status.commit;
      if (!caughtUp) watched.healthySinceMs = undefined;
      else if (peer.recentlyActive) watched.healthySinceMs ??= nowMs;
    }
    const decision = decideMembership(this.#view(status), this.#limits);
    if (decision === undefined) return [];
    this.#logger.info(decision, 'changing the voters');
    return decision.steps;
  }

  /** Returns the voter that should lead instead, if a transfer is due now. Call after `observe`. */
  maybeSuccessor(status: RaftStatus): NodeId | undefined {
    const nowMs = this.#clock.monotonicMs();
    const { atMs, pauseMs } = this.#move;
    const { confState, members } = this.#view(status);
    const [self] = members;
    if (self === undefined || nowMs < atMs + pauseMs || confState.votersOutgoing.length > 0) return;
    const voters = members.filter(({ node }) => confState.voters.includes(node));
    const able = voters
      .filter(({ unfitMs }) => unfitMs === undefined)
      .filter(({ node, metered }) => !isWitness(confState, node) && (self.metered || !metered))
      .filter(
        ({ healthyMs, silentMs }) => healthyMs >= SUCCESSOR_STABLE_MS && silentMs < PRESENT_MS,
      );
    const successor = betterLeader(self, able, voters)?.node;
    if (successor === undefined) return undefined;
    const doubledMs = backoffMs(1, { initialMs: pauseMs, maxMs: MOVE_PAUSE_MS_MAX });
    this.#move = { atMs: nowMs, pauseMs: nowMs - atMs > 2 * pauseMs ? MOVE_PAUSE_MS : doubledMs };
    this.#logger.info({ successor }, 'transferring leadership to a voter with more direct links');
    return successor;
  }

  #view({ id: self, confState, progress }: RaftStatus): MembershipView {
    const directory = this.#directory();
    const others = progress.filter(({ node }) => node !== self).map(({ node }) => node);
    const members = [self, ...others].map((node) => this.#memberView(node, directory));
    return { self, confState, members };
  }

  #memberView(
    node: NodeId,
    directory: ReturnType<NonNullable<MembershipOptions['directory']>>,
  ): MemberView {
    const nowMs = this.#clock.monotonicMs();
    const { heardMs, heard, healthySinceMs, unfitSinceMs } =
      this.#watched.get(node) ?? unheard(nowMs);
    const facts = directory.get(node);
    return {
      node,
      zone: facts?.zone,
      metered: facts?.metered === true,
      links: facts?.links,
      unfitMs: unfitSinceMs === undefined ? undefined : nowMs - unfitSinceMs,
      stale: facts === undefined && directory.size > 0,
      // A member that has not answered this leader yet must not count as present. Otherwise a new
      // leader would count its dead predecessor as present, could demote a live voter, and would be
      // left without a majority.
      silentMs: nowMs - heardMs + (heard ? 0 : PRESENT_MS),
      healthyMs: healthySinceMs === undefined ? 0 : nowMs - healthySinceMs,
    };
  }
}

function unheard(nowMs: number): Watched {
  return { healthySinceMs: undefined, heardMs: nowMs, heard: false };
}
