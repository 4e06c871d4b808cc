/**
 * The store of a cluster: local reads, writes through consensus that take effect exactly once. A
 * write with an unknown outcome (the leader died, a connection broke) is proposed again under the
 * same sequence until the deadline, so that a change of leader is a delay and not an error.
 */

import { randomUUID } from 'node:crypto';
import type { Consensus } from '../consensus/types.ts';
import { abortError, sleep } from '../lib/async.ts';
import { backoffMs } from '../lib/backoff.ts';
import { type Clock, systemClock } from '../lib/clock.ts';
import { SkeinError } from '../lib/errors.ts';
import { entropyRandom, type Random } from '../lib/random.ts';
import { type CommandResult, encodeCommand, transactionFault } from './commands.ts';
import { type Amount, addAmounts } from './footprint.ts';
import { SESSION_RESULTS_MAX } from './sessions.ts';
import type { StoreState } from './state.ts';
import type {
  Need,
  Revision,
  Store,
  Transaction,
  TransactionResult,
  TransactOptions,
} from './types.ts';
import { waitForLocal } from './waiting.ts';
import { growthOf, type WriteGate } from './write-gate.ts';

/** The replica's state (which consensus uses as its state machine) and consensus. */
export type ReplicatedStoreComponents = {
  readonly state: StoreState;
  readonly consensus: Pick<Consensus, 'propose' | 'readBarrier'> &
    Partial<Pick<Consensus, 'diskSilence'>>;
  /** Default: the system clock. */
  readonly clock?: Clock;
  readonly random?: Random;
  /** Checks for free space, called before each transaction. Default: none. */
  readonly gates?: readonly WriteGate[];
};

export type ReplicatedStoreOptions = {
  /** How long a write is retried without a deadline of its caller. Default 10 s. */
  readonly deadlineMs?: number;
  /** Must be unique for ever. Default: a random UUID. */
  readonly clientId?: string;
};

/** Most writes of one process in flight; below the limit of the replicated session table. */
const IN_FLIGHT_MAX = SESSION_RESULTS_MAX / 2;
const RETRY = { initialMs: 5, maxMs: 200 };
/**
 * An election takes one or two seconds at worst. After a longer time without a leader a majority is
 * unreachable, and callers should get an error instead of waiting. A write that may be in a log is
 * retried until its deadline, to learn its outcome.
 */
const LEADER_WAIT_MS = 4_000;
/** How often a command from a lagging replica is encoded again. */
const REMAKES_MAX = 3;

const NOTHING: Amount = { bytes: 0, objects: 0, pods: 0 };

type CommandBody =
  | { readonly kind: 'transaction'; readonly transaction: Parameters<Store['transact']>[0] }
  | { readonly kind: 'claim'; readonly name: string; readonly term: number };

/** Creates a store over `components`. It reads from `state`. */
export function createReplicatedStore(
  components: ReplicatedStoreComponents,
  options: ReplicatedStoreOptions = {},
): Store {
  const { state, consensus, clock = systemClock } = components;
  const writer = new Writer(components, options);
  /** The growth by this node's writes in flight. Without it, a burst would pass the gates whole. */
  let pending = NOTHING;
  const waitForRevision: Store['waitForRevision'] = (revision, wait) =>
    waitForLocal({ state, consensus, clock }, revision, wait);
  return {
    revision: () => state.revision(),
    oldestRevision: () => state.oldestRevision(),
    changedAt: (prefix) => state.changedAt(prefix),
    get: (key) => state.get(key),
    list: (prefix, listOptions) => state.list(prefix, listOptions),
    count: (prefix) => state.count(prefix),
    view: (prefix) => state.view(prefix),
    eventsSince: (prefix, from, eventsMax) => state.eventsSince(prefix, from, eventsMax),
    endangeredRevision: () => state.endangeredRevision(),
    usage: () => state.usage(),
    watch: (prefix, from, sink) => state.watch(prefix, from, sink),
    readBarrier: (barrier) => consensus.readBarrier(barrier),
    waitForRevision,
    onRevision: (revision, listener) => state.onRevision(revision, listener),
    async transact(transaction, transactOptions) {
      const fault = transactionFault(transaction);
      if (fault !== undefined)
        throw new SkeinError('proposal-dropped', `bad transaction: ${fault}`);
      const growth = requireRoom(transaction, transactOptions?.need);
      pending = addAmounts(pending, growth);
      try {
        const { result, remainingMs } = await writer.write(
          { kind: 'transaction', transaction },
          transactOptions,
        );
        if (result.kind === 'claimed') throw unexpected(result);
        if (result.kind === 'committed' && result.revision > state.revision()) {
          await waitUntilReadable(result.revision, remainingMs);
        }
        return result;
      } finally {
        pending = addAmounts(pending, growth, -1);
      }
    },
    async claimFence(name, term) {
      const { result, remainingMs } = await writer.write({ kind: 'claim', name, term });
      if (result.kind === 'fenced') {
        const newest = result.newestTerm;
        throw new SkeinError('fenced', `term ${newest} has claimed ${name} before term ${term}`);
      }
      if (result.kind !== 'claimed') throw unexpected(result);
      await waitUntilReadable(result.revision, remainingMs);
    },
  };

  /** Throws the refusal of a gate. Returns the room that the transaction takes. */
  function requireRoom(transaction: Transaction, need: Need | undefined): Amount {
    const { gates = [] } = components;
    if (gates.length === 0) return NOTHING;
    const growth = growthOf(transaction, (key) => state.get(key), need);
    for (const gate of gates) {
      const refusal = gate.refuse(growth, pending);
      if (refusal !== undefined) throw refusal;
    }
    return growth.bytes > 0 ? growth : NOTHING;
  }

  /**
   * Waits until the writer can read its own write here. A replica that lags, or whose disk does not
   * answer, does not turn a successful write into an error: later linearizable reads wait for the
   * write, or reject.
   */
  async function waitUntilReadable(revision: Revision, remainingMs: number): Promise<void> {
    await waitForRevision(revision, { deadlineMs: remainingMs }).catch(() => {});
  }
}

type Answer = {
  readonly result: TransactionResult | (CommandResult & { readonly kind: 'claimed' });
  readonly remainingMs: number;
};

/** One client session: numbers the commands and retries each until its outcome is known. */
class Writer {
  readonly #components: ReplicatedStoreComponents;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #client: string;
  readonly #deadlineMs: number;
  /** Sequences without a result yet, in order. */
  readonly #outstanding = new Set<number>();
  #sequence = 0;

  constructor(components: ReplicatedStoreComponents, options: ReplicatedStoreOptions) {
    this.#components = components;
    this.#clock = components.clock ?? systemClock;
    this.#random = components.random ?? entropyRandom();
    this.#client = options.clientId ?? randomUUID();
    this.#deadlineMs = options.deadlineMs ?? 10_000;
  }

  async write(body: CommandBody, options: TransactOptions = {}): Promise<Answer> {
    const endMs = this.#clock.monotonicMs() + (options.deadlineMs ?? this.#deadlineMs);
    const { state, consensus } = this.#components;
    // A replica without an encryption record may lag: catch up first, so that no Secret is written
    // to the log unencrypted.
    if (body.kind === 'transaction' && state.encryption.isUncertain(body.transaction)) {
      await consensus.readBarrier({ ...options, deadlineMs: this.#leftMs(endMs) });
    }
    for (let attempt = 0; ; attempt++) {
      if (this.#outstanding.size >= IN_FLIGHT_MAX) {
        const text = `${IN_FLIGHT_MAX} writes of this node are in flight`;
        throw new SkeinError('proposal-dropped', text, { retryable: true });
      }
      const sequence = ++this.#sequence;
      this.#outstanding.add(sequence);
      try {
        const result = await this.#propose(this.#encode(body, sequence), endMs, options.signal);
        if (result !== 'made-too-early') return { result, remainingMs: this.#leftMs(endMs) };
      } finally {
        this.#outstanding.delete(sequence);
      }
      // This replica lags too far. The command certainly had no effect: catch up and encode it
      // again.
      const deadlineMs = this.#leftMs(endMs);
      if (attempt >= REMAKES_MAX || deadlineMs <= 0) {
        const text = 'the local replica is too far behind to write';
        throw new SkeinError('proposal-dropped', text, { retryable: true });
      }
      await consensus.readBarrier({ ...options, deadlineMs });
    }
  }

  #leftMs(endMs: number): number {
    return Math.max(0, endMs - this.#clock.monotonicMs());
  }

  /**
   * Encodes a command that acknowledges every sequence before the oldest pending command. This also
   * invalidates a command that ended with an unknown outcome: once a later command has acknowledged
   * its sequence, apply refuses it.
   */
  #encode(body: CommandBody, sequence: number): Buffer {
    const [oldest = sequence] = this.#outstanding.keys();
    const { state } = this.#components;
    return encodeCommand(
      {
        client: this.#client,
        sequence,
        acknowledged: oldest - 1,
        born: state.appliedIndex,
        ...body,
      },
      state.encryption.inForce,
    );
  }

  /** Proposes the same bytes until their result is known. */
  async #propose(
    data: Buffer,
    endMs: number,
    signal: AbortSignal | undefined,
  ): Promise<Answer['result'] | 'made-too-early'> {
    let uncertain = false;
    for (let attempt = 0; ; attempt++) {
      if (signal?.aborted) throw abortError(signal);
      const outcome = await this.#components.consensus.propose(data, {
        deadlineMs: this.#leftMs(endMs),
        leaderWaitMs: LEADER_WAIT_MS,
        ...(signal && { signal }),
      });
      if (outcome.kind === 'applied') {
        const result = asCommandResult(outcome.result);
        if (result.kind === 'invalid') {
          throw new SkeinError('proposal-dropped', `refused at apply: ${result.reason}`);
        }
        // Certainly without effect: a retry of an applied command would have got its earlier
        // result.
        if (result.kind === 'stale-key') return 'made-too-early';
        if (result.kind !== 'expired') return result;
        if (!uncertain) return 'made-too-early';
        throw unknownOutcome('its session has expired');
      }
      if (outcome.kind === 'unknown') uncertain = true;
      const waitMs = backoffMs(attempt, RETRY, this.#random);
      const code = outcome.kind === 'dropped' ? outcome.code : undefined;
      const hopeless = code === 'no-leader' && !uncertain;
      if (hopeless || this.#clock.monotonicMs() + waitMs >= endMs) {
        if (signal?.aborted) throw abortError(signal);
        if (uncertain) throw unknownOutcome(outcome.reason);
        throw new SkeinError(code ?? 'proposal-dropped', outcome.reason, { retryable: true });
      }
      await sleep(waitMs, this.#clock, signal);
    }
  }
}

/** The value is from the apply here, or came over the mesh from a member with the same apply. */
function asCommandResult(value: unknown): CommandResult {
  if (typeof value === 'object' && value !== null && 'kind' in value) return value as CommandResult;
  throw new SkeinError('outcome-unknown', 'the answer to a write cannot be read');
}

function unknownOutcome(reason: string): SkeinError {
  const text = `the write may or may not have taken effect: ${reason}`;
  return new SkeinError('outcome-unknown', text, { retryable: false });
}

function unexpected(result: CommandResult): SkeinError {
  return new SkeinError('outcome-unknown', `the write was answered with ${result.kind}`);
}
