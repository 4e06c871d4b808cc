/**
 * Detects peers whose committed log differs from ours (a fork), keeps their messages from the Raft
 * core, and decides which side gives up. See README.md.
 */

import { isSoleVoter } from '../../../raft/quorum.ts';
import type {
  Entry,
  Epoch,
  InitialState,
  Message,
  NodeId,
  RaftStatus,
  SnapshotMeta,
} from '../../../raft/types.ts';
import type { Clock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { extend, findFork, type Lineage, type LineageReport, lineageOf } from './lineage.ts';

export type ForkGuardComponents = {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly status: () => RaftStatus;
  readonly isWitness: (peer: NodeId) => boolean;
  /** The history of `peer` differs from ours. Called again at each of its messages. */
  readonly onFork: (peer: NodeId) => void;
  /** Called at each change of the peers whose committed logs differ from ours. */
  readonly onDiverged?: ((peers: readonly NodeId[]) => void) | undefined;
  readonly onFatal: (error: SkeinError) => void;
};

/** A leader of another history, and its heartbeats in one term. */
type Rival = {
  readonly term: number;
  readonly fork: number;
  readonly sinceMs: number;
  heartbeats: number;
};

/**
 * This member gives up once the leader of another history has lasted for this time and this many
 * heartbeats. That proves a quorum: a leader without one steps down long before.
 */
const YIELD_AFTER = { ms: 5000, heartbeats: 20 };

export class ForkGuard {
  readonly #components: ForkGuardComponents;
  #lineage: Lineage;
  readonly #reports = new Map<NodeId, LineageReport>();
  /** The index of the fork, for each peer whose report contradicts our lineage. */
  readonly #forks = new Map<NodeId, number>();
  readonly #rivals = new Map<NodeId, Rival>();

  constructor(components: ForkGuardComponents, { snapshot, entries, hardState }: InitialState) {
    this.#components = components;
    const committed = entries.filter(({ index }) => index <= hardState.commit);
    this.#lineage = committed.reduce(extend, lineageOf(snapshot));
  }

  /** Returns the same array object until a term is added, so callers can compare by identity. */
  get epochs(): readonly Epoch[] {
    return this.#lineage.epochs;
  }

  report(): LineageReport {
    const { confState } = this.#components.status();
    const soleVoter = confState.voters.find((voter) => isSoleVoter(confState, voter));
    return { ...this.#lineage, soleVoter };
  }

  applied(entry: Entry): void {
    this.#advance(extend(this.#lineage, entry));
  }

  installed(snapshot: SnapshotMeta): void {
    this.#advance(lineageOf(snapshot));
  }

  /** Takes the report that precedes a peer's messages. */
  reported(peer: NodeId, report: LineageReport): void {
    this.#reports.set(peer, report);
    this.#compare(peer, report);
  }

  /** False for a snapshot of another history, which would replace the only copy of ours. */
  admitsSnapshot(peer: NodeId, snapshot: SnapshotMeta): boolean {
    return !this.#forks.has(peer) && findFork(this.#lineage, lineageOf(snapshot)) === undefined;
  }

  /** False if the core must not see `message`. May end this member. */
  admits(message: Message): boolean {
    const fork = this.#forks.get(message.from) ?? this.#forkOfLeader(message);
    if (fork === undefined) return !this.#isFalseVote(message);
    this.#components.onFork(message.from);
    if (message.type === 'append' || message.type === 'heartbeat') this.#maybeYield(message, fork);
    return false;
  }

  #advance(lineage: Lineage): void {
    const isSameTerm = lineage.epochs === this.#lineage.epochs;
    this.#lineage = lineage;
    if (!isSameTerm) for (const [peer, report] of this.#reports) this.#compare(peer, report);
  }

  #compare(peer: NodeId, report: LineageReport): void {
    const { logger, status, isWitness, onFork, onDiverged, onFatal } = this.#components;
    const fork = findFork(this.#lineage, report);
    if (fork === this.#forks.get(peer)) return;
    if (fork === undefined) this.#forks.delete(peer);
    else this.#forks.set(peer, fork);
    onDiverged?.([...this.#forks.keys()]);
    if (fork === undefined) return;
    logger.error({ peer, index: fork }, 'a member has committed other log entries than this one');
    onFork(peer);
    const { id, confState } = status();
    // This member is the only voter in both histories, so it committed both of them itself. Its own
    // disk must have been rolled back.
    if (report.soleVoter === id && isSoleVoter(confState, id) && !isWitness(peer)) {
      const text = `its data is an older copy: ${peer} has log entries from ${fork} on that this member committed, and lacks now`;
      onFatal(new SkeinError('rolled-back', text));
    }
  }

  /**
   * Returns the index at which the log of the leader that sent `message` differs from our committed
   * log, if it does. A legitimate leader has every entry that was committed up to its term (Raft
   * 5.4), so its appends reveal a fork even before it commits anything.
   */
  #forkOfLeader(message: Message): number | undefined {
    if (message.type !== 'append' && message.type !== 'heartbeat') return undefined;
    const rival = this.#rivals.get(message.from);
    if (rival?.term === message.term) return rival.fork;
    if (message.type !== 'append' || message.prevIndex > this.#lineage.through) return undefined;
    const { prevIndex: index, prevTerm: term, entries } = message;
    const isUsual = term === message.term && term === this.epochs.at(-1)?.[1];
    if (isUsual || message.term < this.#components.status().term) return undefined;
    return findFork(this.#lineage, entries.reduce(extend, lineageOf({ index, term })));
  }

  /**
   * True for a granted vote that must be ignored, because a replica has reported committed entries
   * beyond the end of our log. Only voters that have lost entries could elect this member then.
   */
  #isFalseVote(message: Message): boolean {
    if (message.type !== 'vote-response' && message.type !== 'pre-vote-response') return false;
    if (message.reject) return false;
    const { lastIndex } = this.#components.status();
    return [...this.#reports].some(
      ([peer, { through }]) =>
        through > lastIndex && !this.#forks.has(peer) && !this.#components.isWitness(peer),
    );
  }

  /** Ends this member once the other history has kept a quorum while ours had no leader. */
  #maybeYield({ type, from, term }: Message, fork: number): void {
    const { clock, status, isWitness, onFatal } = this.#components;
    const nowMs = clock.monotonicMs();
    const rival = this.#rivals.get(from);
    if (rival?.term !== term || status().leader !== undefined) {
      this.#rivals.set(from, { term, fork, sinceMs: nowMs, heartbeats: 0 });
      return;
    }
    // A witness is not trusted, so its heartbeats must not make a replica stop.
    if (type !== 'heartbeat' || isWitness(from)) return;
    rival.heartbeats++;
    if (rival.heartbeats < YIELD_AFTER.heartbeats || nowMs - rival.sinceMs < YIELD_AFTER.ms) return;
    const text = `its log has diverged from that of the leader ${from} at entry ${fork}: a voter was started from an older copy of its disk, and the cluster went on without writes that this member has`;
    onFatal(new SkeinError('rolled-back', text));
  }
}
