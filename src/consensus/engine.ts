/**
 * The driver of the Raft core: takes `Ready` batches and carries them out, in the order that
 * raft/types.ts requires. Writing, sending and applying overlap: the leader's own disk counts like
 * one more voter.
 */

import type { RaftNode } from '../../raft/raw-node.ts';
import { decodeConfChange } from '../../raft/raw-node.ts';
import type {
  Entry,
  HardState,
  LogIndex,
  Message,
  RaftStatus,
  ReadState,
  Ready,
  SnapshotMeta,
  Term,
} from '../../raft/types.ts';
import type { Clock, Timer } from '../lib/clock.ts';
import { afterThisEvent } from '../lib/event-loop/turn-end.ts';
import { invariant } from '../lib/invariant.ts';
import { Applier, type ApplierOptions } from './applier.ts';
import type { Storage } from './storage.ts';
import type { StateMachine } from './types.ts';

export type EngineComponents = {
  readonly raft: RaftNode;
  readonly storage: Storage;
  readonly machine: StateMachine;
  readonly clock: Clock;
  /** The clock for leases. Default: none, so that there are no leases. */
  readonly leaseNowMs?: () => number;
  /** Returns the part of a committed entry that this member applies. Default: the whole entry. */
  readonly readable?: ((entry: Entry) => Entry) | undefined;
};

export type EngineEvents = {
  send(message: Message): void;
  onApplied(entry: Entry, result: unknown): void;
  onProgress(index: LogIndex, term: Term): void;
  /** A leader's snapshot is installed as the state. `onProgress` follows. */
  onInstalled(meta: SnapshotMeta): void;
  onRead(state: ReadState): void;
  /** Called after each turn of the event loop with work. */
  onStatus(status: RaftStatus): void;
  /** The state of this member is not reliable any more: the process must end. */
  onFatal(error: unknown): void;
};

/** Idle time after which a deferred commit index gets a sync of its own. */
const QUIET_MS = 200;

/** A batch taken from the core whose entries are being written. */
type Outstanding = { readonly ready: Ready; readonly sinceMs: number; durable: boolean };

type Phase =
  | { readonly kind: 'running' }
  /** A leader's snapshot replaces the state; no batch is taken meanwhile. */
  | { readonly kind: 'installing' }
  /** Final. `midInstall`: the state may be half restored, so no snapshot may be taken of it. */
  | { readonly kind: 'ended'; readonly midInstall: boolean };

/**
 * A hard state with only a new commit index needs no sync: it is written with the next batch, or
 * when `timer` fires.
 */
type DeferredCommit = { readonly hardState: HardState; readonly timer: Timer };

/** Drives one member. */
export class Engine {
  readonly #raft: RaftNode;
  readonly #storage: Storage;
  readonly #machine: StateMachine;
  readonly #clock: Clock;
  readonly #leaseNowMs: (() => number) | undefined;
  readonly #readable: EngineComponents['readable'];
  readonly #events: EngineEvents;
  readonly #applier: Applier;
  readonly #outstanding: Outstanding[] = [];
  #phase: Phase = { kind: 'running' };
  #deferred: DeferredCommit | undefined;
  /** True while a microtask for #pump is queued, or takes batches: it will see what changes. */
  #scheduled = false;

  constructor(
    components: EngineComponents,
    applied: LogIndex,
    events: EngineEvents,
    options: ApplierOptions = {},
  ) {
    this.#raft = components.raft;
    this.#storage = components.storage;
    this.#machine = components.machine;
    this.#clock = components.clock;
    this.#leaseNowMs = components.leaseNowMs;
    this.#readable = components.readable;
    this.#events = events;
    this.#applier = new Applier(
      components,
      applied,
      {
        onApplied: (entry, result) => events.onApplied(entry, result),
        onConfig: (entry) => void this.#raft.applyConfChange(decodeConfChange(entry.data)),
        onProgress: (index, term) => {
          this.#raft.applied(index);
          events.onProgress(index, term);
          this.wake();
        },
        onLean: (entries) => this.#raft.hold(entries),
        onError: (error) => this.#fail(error),
      },
      options,
    );
  }

  get applied(): LogIndex {
    return this.#applier.applied;
  }

  /** See Applier.whenSettled. */
  whenSettled(action: () => void): void {
    this.#applier.whenSettled(action);
  }

  /** How long the oldest batch has been waiting for the disk; 0 without one. */
  get writeAgeMs(): number {
    const oldest = this.#outstanding[0];
    return oldest === undefined ? 0 : this.#clock.monotonicMs() - oldest.sinceMs;
  }

  /** Runs `action` on the core, and schedules the next batch. */
  use<T>(action: (raft: RaftNode) => T): T {
    invariant(this.running, 'an engine that ended is not used');
    this.wake();
    return action(this.#raft);
  }

  /** False after the end; check it before handling events of the network. */
  get running(): boolean {
    return this.#phase.kind !== 'ended';
  }

  /** True while a leader's snapshot is being installed; the core is at its index already. */
  get installing(): boolean {
    const phase = this.#phase;
    return phase.kind === 'ended' ? phase.midInstall : phase.kind === 'installing';
  }

  /** Schedules the next batch for the end of this turn. */
  wake(): void {
    if (this.#scheduled || !this.running) return;
    this.#scheduled = true;
    afterThisEvent(() => this.#pump());
  }

  /** Stops taking batches, and waits for pending writes. */
  async end(): Promise<void> {
    if (!this.running) return;
    this.#phase = { kind: 'ended', midInstall: this.installing };
    const hardState = this.#takeDeferred();
    if (hardState !== undefined) await this.#storage.append({ entries: [], hardState });
  }

  #pump(): void {
    try {
      while (this.#phase.kind === 'running' && this.#raft.hasReady()) {
        this.#handle(this.#raft.ready(this.#leaseNowMs?.()));
      }
      this.#scheduled = false;
      if (this.running) this.#events.onStatus(this.#raft.status());
    } catch (error) {
      this.#fail(error);
    }
  }

  #handle(ready: Ready): void {
    for (const message of ready.messages) this.#send(message);
    if (ready.snapshot !== undefined) {
      this.#become('installing');
      this.#install(ready, ready.snapshot).catch((error: unknown) => this.#fail(error));
      return;
    }
    this.#persist(ready);
    this.#deliver(ready);
  }

  #deliver({ committed, readStates }: Ready): void {
    this.#applier.add(this.#readable === undefined ? committed : committed.map(this.#readable));
    for (const state of readStates) this.#events.onRead(state);
  }

  #persist(ready: Ready): void {
    const { entries, mustSync } = ready;
    const write = entries.length > 0 || (mustSync && ready.hardState !== undefined);
    const hardState = ready.hardState ?? this.#deferred?.hardState;
    const sinceMs = this.#clock.monotonicMs();
    const outstanding = { ready, sinceMs, durable: !write };
    this.#outstanding.push(outstanding);
    if (!write) {
      if (hardState !== undefined) this.#defer(hardState);
      this.#acknowledge();
      return;
    }
    this.#takeDeferred();
    this.#storage.append({ entries, hardState }).then(
      () => {
        outstanding.durable = true;
        this.#acknowledge();
      },
      (error: unknown) => this.#fail(error),
    );
  }

  /**
   * Persists a deferred commit index in an idle group. A member that starts while it is partitioned
   * applies only what it knows to be committed: without this it would start without the last write
   * before its crash.
   */
  #defer(hardState: HardState): void {
    const timer = this.#deferred?.timer ?? this.#clock.after(QUIET_MS, () => this.#writeDeferred());
    this.#deferred = { hardState, timer };
  }

  #writeDeferred(): void {
    // While a snapshot is being installed, its own write carries the hard state.
    if (this.#phase.kind !== 'running') return;
    const hardState = this.#takeDeferred();
    this.#storage.append({ entries: [], hardState }).catch((error: unknown) => this.#fail(error));
  }

  #takeDeferred(): HardState | undefined {
    const deferred = this.#deferred;
    this.#deferred = undefined;
    deferred?.timer.cancel();
    return deferred?.hardState;
  }

  /** Acknowledges batches in order: one without a write waits for those before it. */
  #acknowledge(): void {
    if (!this.running) return;
    try {
      for (let head = this.#outstanding[0]; head?.durable; head = this.#outstanding[0]) {
        this.#outstanding.shift();
        for (const message of head.ready.messagesAfterPersist) this.#send(message);
        this.#raft.persisted(head.ready);
      }
    } catch (error) {
      this.#fail(error);
    }
    this.wake();
  }

  /**
   * Installs a leader's snapshot. Its file is durable already; the log must record the snapshot
   * before any later entry.
   */
  async #install(ready: Ready, meta: SnapshotMeta): Promise<void> {
    await this.#applier.hold();
    const reader = await this.#storage.readSnapshot();
    invariant(reader?.meta.index === meta.index, 'a snapshot is stored before it is stepped', {
      stepped: meta.index,
      stored: reader?.meta.index,
    });
    try {
      await this.#machine.restore(reader.chunks(), reader.meta.level);
    } finally {
      await reader.release();
    }
    const deferred = this.#takeDeferred();
    const { entries, hardState = deferred } = ready;
    await this.#storage.append({ reset: meta, entries, hardState });
    if (!this.running) return;
    this.#outstanding.push({ ready, sinceMs: this.#clock.monotonicMs(), durable: true });
    this.#acknowledge();
    this.#raft.applied(meta.index);
    this.#become('running');
    this.#applier.resume(meta.index);
    this.#events.onInstalled(reader.meta);
    this.#events.onProgress(meta.index, meta.term);
    this.#deliver(ready);
    this.wake();
  }

  /** Any event handler may end the engine in the middle of a batch; it then stays ended. */
  #become(kind: 'running' | 'installing'): void {
    this.#phase = this.running ? { kind } : { kind: 'ended', midInstall: kind === 'installing' };
  }

  #send(message: Message): void {
    this.#events.send(message);
  }

  #fail(error: unknown): void {
    if (!this.running) return;
    this.#phase = { kind: 'ended', midInstall: this.installing };
    this.#events.onFatal(error);
  }
}
