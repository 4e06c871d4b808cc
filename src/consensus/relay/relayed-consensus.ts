/**
 * Consensus for the store, while it runs in another thread. The state is on this side: a read waits
 * here for the index that a quorum has confirmed.
 */

import type { LogIndex, NodeId, Term } from '../../../raft/types.ts';
import { abortError } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { hasCode, messageOf, SkeinError } from '../../lib/errors.ts';
import type { ThreadCalls } from '../../lib/event-loop/thread-calls.ts';
import type { LevelReport } from '../level-keeper.ts';
import { diskSilence } from '../read-barrier.ts';
import type { OldestStored } from '../storage.ts';
import {
  type Consensus,
  type ConsensusStatus,
  type LeadershipEvent,
  type MemberKind,
  PROPOSE_DEADLINE_MS,
  type ProposeOptions,
  type ProposeResult,
  READ_DEADLINE_MS,
} from '../types.ts';
import type { ProposeAnswer, StatusMessage } from './consensus-relay.ts';
import { type LocalMachine, MachineServer } from './machine-server.ts';

export type RelayedConsensusComponents = {
  readonly nodeId: NodeId;
  readonly calls: ThreadCalls;
  readonly stateMachine: LocalMachine;
  readonly clock: Clock;
  /** Called with the error of a leadership listener. */
  readonly onError: (error: unknown) => void;
};

export type StartedConsensus = Consensus & {
  /**
   * Resolves when the state has every entry that the log on disk holds as committed, which needs no
   * quorum. Until then the log is being replayed, and readers would see outdated states. Stays
   * pending if consensus fails.
   */
  readonly replayed: Promise<void>;
  /** Calls `listener` when `status().leader` has changed. Returns the function that stops it. */
  onLeader(listener: () => void): () => void;
};

/** A read that waits until the state has applied an index. */
type Reader = {
  readonly position: LogIndex;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
};

/** Deadline of one confirmation; readers have deadlines of their own. */
const POSITION_DEADLINE_MS = 30_000;

/**
 * Serves the state machine, then calls `start`, with which the other thread joins the group.
 * Resolves when it has joined: the state is restored from the newest snapshot by then.
 */
export async function startRelayedConsensus(
  components: RelayedConsensusComponents,
  start: () => Promise<unknown>,
): Promise<StartedConsensus> {
  const consensus = new RelayedConsensus(components);
  await start();
  return consensus;
}

class RelayedConsensus implements StartedConsensus {
  readonly nodeId: NodeId;
  readonly #replay = Promise.withResolvers<void>();
  readonly replayed = this.#replay.promise;
  readonly #calls: ThreadCalls;
  readonly #clock: Clock;
  readonly #machine: MachineServer;
  readonly #onError: (error: unknown) => void;
  readonly #listeners = new Set<(event: LeadershipEvent) => void>();
  readonly #leaderListeners = new Set<() => void>();
  readonly #readers = new Set<Reader>();
  #status: ConsensusStatus;
  #levels: LevelReport = { level: 0, members: new Map() };
  /** When the oldest pending disk write began. */
  #writingSinceMs: number | undefined;
  #gained: LeadershipEvent | undefined;
  #applied = 0 as LogIndex;
  /** The commit index of the first status. */
  #replayEnd: LogIndex | undefined;
  /** A read index request not sent yet: readers of this turn share it. */
  #position: Promise<LogIndex> | undefined;

  constructor({ nodeId, calls, stateMachine, clock, onError }: RelayedConsensusComponents) {
    this.nodeId = nodeId;
    this.#calls = calls;
    this.#clock = clock;
    this.#onError = onError;
    this.#status = statusBeforeStart(nodeId);
    this.#machine = new MachineServer(calls, stateMachine, (index) => this.#onProgress(index));
    calls.listen('consensus.status', ([message]) => this.#onStatus(message as StatusMessage));
    calls.listen('consensus.leadership', ([event]) => this.#onLeadership(event as LeadershipEvent));
  }

  async propose(data: Uint8Array, options: ProposeOptions = {}): Promise<ProposeResult> {
    const { deadlineMs = PROPOSE_DEADLINE_MS, leaderWaitMs = deadlineMs, signal } = options;
    try {
      const args = [data, deadlineMs, leaderWaitMs];
      const answer = (await this.#calls.call('consensus.propose', args, signal)) as ProposeAnswer;
      if (typeof answer !== 'number') return answer;
      return { kind: 'applied', index: answer, result: this.#machine.resultAt(answer) };
    } catch (error) {
      if (hasCode(error, 'outcome-unknown')) return { kind: 'unknown', reason: messageOf(error) };
      // The proposal may have been appended to the log before the caller aborted, or this node
      // began to stop.
      if (!hasCode(error, 'aborted')) throw error;
      return { kind: 'unknown', reason: 'withdrawn while in flight' };
    }
  }

  async readBarrier(
    options: { readonly deadlineMs?: number; readonly signal?: AbortSignal } = {},
  ): Promise<void> {
    const { deadlineMs = READ_DEADLINE_MS, signal } = options;
    if (signal?.aborted) throw abortError(signal);
    const asked = this.#ask();
    await new Promise<void>((resolve, reject) => {
      let reader: Reader | undefined;
      const settle = (action: () => void) => () => {
        timer.cancel();
        signal?.removeEventListener('abort', onAbort);
        if (reader !== undefined) this.#readers.delete(reader);
        action();
      };
      const fail = (error: Error) => settle(() => reject(error))();
      const onAbort = () => signal && fail(abortError(signal));
      const timer = this.#clock.after(deadlineMs, () => fail(this.diskSilence() ?? unconfirmed()));
      signal?.addEventListener('abort', onAbort, { once: true });
      asked.then((position) => {
        if (position <= this.#applied) return settle(resolve)();
        reader = { position, resolve: settle(resolve), reject: fail };
        this.#readers.add(reader);
      }, fail);
    });
  }

  diskSilence(): SkeinError | undefined {
    const since = this.#writingSinceMs;
    return diskSilence(since === undefined ? 0 : this.#clock.monotonicMs() - since);
  }

  status(): ConsensusStatus {
    return this.#status;
  }

  levels(): LevelReport {
    return this.#levels;
  }

  onLeadership(listener: (event: LeadershipEvent) => void): () => void {
    this.#listeners.add(listener);
    if (this.#gained !== undefined) this.#notify(listener, this.#gained);
    return () => void this.#listeners.delete(listener);
  }

  onLeader(listener: () => void): () => void {
    this.#leaderListeners.add(listener);
    return () => void this.#leaderListeners.delete(listener);
  }

  async transferLeadership(target?: NodeId): Promise<void> {
    await this.#calls.call('consensus.transfer', [target]);
  }

  async addMember(node: NodeId, kind: MemberKind = 'replica'): Promise<void> {
    await this.#calls.call('consensus.add', [node, kind]);
  }

  async removeMember(node: NodeId): Promise<void> {
    await this.#calls.call('consensus.remove', [node]);
  }

  async oldestStored(): Promise<OldestStored> {
    return (await this.#calls.call('consensus.oldest', [])) as OldestStored;
  }

  async discardOld(upTo: LogIndex): Promise<void> {
    await this.#calls.call('consensus.discard', [upTo]);
  }

  async stop(): Promise<void> {
    await this.#calls.call('consensus.stop', []);
  }

  /** Requests a read index for all readers of this turn: it is not valid for later ones. */
  #ask(): Promise<LogIndex> {
    if (this.#position !== undefined) return this.#position;
    const answer = this.#calls.call('consensus.position', [POSITION_DEADLINE_MS]);
    const position = answer as Promise<LogIndex>;
    this.#position = position;
    this.#calls.whenSent(() => {
      this.#position = undefined;
    });
    return position;
  }

  #onProgress(index: LogIndex): void {
    if (this.#machine.hasFailed) return;
    this.#applied = index;
    if (this.#replayEnd !== undefined && index >= this.#replayEnd) this.#replay.resolve();
    for (const reader of this.#readers) if (reader.position <= index) reader.resolve();
  }

  #onStatus({ status, levels, writeAgeMs }: StatusMessage): void {
    const hasOtherLeader = status.leader !== this.#status.leader;
    this.#status = status;
    this.#replayEnd ??= status.commit;
    this.#levels = { ...levels, members: new Map(levels.members) };
    // Entries without data, and an installed snapshot, advance the index as well.
    this.#onProgress(Math.max(this.#applied, status.applied) as LogIndex);
    this.#writingSinceMs = writeAgeMs > 0 ? this.#clock.monotonicMs() - writeAgeMs : undefined;
    const silence = this.#readers.size > 0 ? this.diskSilence() : undefined;
    if (silence !== undefined) for (const { reject } of this.#readers) reject(silence);
    if (hasOtherLeader) for (const listener of this.#leaderListeners) listener();
  }

  #onLeadership(event: LeadershipEvent): void {
    if (event.kind === 'gained' && this.#machine.hasFailed) return;
    this.#gained = event.kind === 'gained' ? event : undefined;
    for (const listener of this.#listeners) this.#notify(listener, event);
  }

  #notify(listener: (event: LeadershipEvent) => void, event: LeadershipEvent): void {
    try {
      listener(event);
    } catch (error) {
      this.#onError(error);
    }
  }
}

function unconfirmed(): SkeinError {
  const text =
    'no leader confirmed the read before its deadline: a quorum of voters is out of reach';
  return new SkeinError('no-leader', text, { retryable: true });
}

/** The status of a member before it has contact with a group. */
function statusBeforeStart(nodeId: NodeId): ConsensusStatus {
  const confState = {
    voters: [],
    votersOutgoing: [],
    learners: [],
    learnersNext: [],
    autoLeave: false,
  };
  const position = { term: 0 as Term, commit: 0 as LogIndex, applied: 0 as LogIndex };
  return { nodeId, role: 'follower', leader: undefined, ...position, confState, progress: [] };
}
