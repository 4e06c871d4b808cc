/**
 * Applies committed entries to the state machine, in order, in pages: the event loop runs every few
 * milliseconds, so that a long backlog never delays a heartbeat.
 */

import type { Entry, LogIndex, Term } from '../../raft/types.ts';
import type { Clock } from '../lib/clock.ts';
import { invariant } from '../lib/invariant.ts';
import type { CommittedEntry, LeanData, OnLean, StateMachine } from './types.ts';

export type ApplierOptions = {
  /** Most entries in one call of the state machine. Default 256. */
  readonly pageEntriesMax?: number;
  /** Time after which the applier yields to the event loop. Default 8 ms. */
  readonly sliceMs?: number;
};

export type ApplierEvents = {
  /** An entry is applied; `result` is undefined for entries that are not the state machine's. */
  onApplied(entry: Entry, result: unknown): void;
  /** A committed configuration change takes effect. */
  onConfig(entry: Entry): void;
  /** Everything up to `index` is applied. */
  onProgress(index: LogIndex, term: Term): void;
  /** Replacements for applied entries that read the same but take less memory. */
  onLean(entries: readonly Entry[]): void;
  onError(error: unknown): void;
};

/** Applies committed entries to the state machine. */
export class Applier {
  readonly #machine: StateMachine;
  readonly #clock: Clock;
  readonly #events: ApplierEvents;
  readonly #pageEntriesMax: number;
  readonly #sliceMs: number;
  #queue: Entry[] = [];
  #applied: LogIndex;
  #running = false;
  #held = false;
  /** The state machine has returned a promise for a page, which has not settled yet. */
  #pageUnderWay = false;
  #onIdle: (() => void)[] = [];
  #onSettled: (() => void)[] = [];

  constructor(
    components: { readonly machine: StateMachine; readonly clock: Clock },
    applied: LogIndex,
    events: ApplierEvents,
    options: ApplierOptions = {},
  ) {
    this.#machine = components.machine;
    this.#clock = components.clock;
    this.#applied = applied;
    this.#events = events;
    this.#pageEntriesMax = options.pageEntriesMax ?? 256;
    this.#sliceMs = options.sliceMs ?? 8;
  }

  get applied(): LogIndex {
    return this.#applied;
  }

  add(entries: readonly Entry[]): void {
    if (entries.length === 0) return;
    this.#queue.push(...entries);
    if (!this.#running) this.#run();
  }

  /**
   * Calls `action` in a turn in which the state is exactly that of `applied`: now, or between the
   * page that is being applied and the next.
   */
  whenSettled(action: () => void): void {
    if (this.#pageUnderWay) this.#onSettled.push(action);
    else action();
  }

  /** Waits until everything added is applied, then queues later entries until `resume`. */
  async hold(): Promise<void> {
    if (this.#running) await new Promise<void>((resolve) => this.#onIdle.push(resolve));
    this.#held = true;
  }

  /** Continues after a snapshot: the state machine is at `index`. */
  resume(index: LogIndex): void {
    this.#held = false;
    this.#applied = index;
    if (!this.#running) this.#run();
  }

  #run(): void {
    if (this.#held) return;
    this.#running = true;
    const startMs = this.#clock.monotonicMs();
    try {
      while (this.#queue.length > 0) {
        const page = this.#applyPage();
        if (page !== undefined) {
          page.then(
            () => this.#run(),
            (error: unknown) => this.#events.onError(error),
          );
          return;
        }
        if (this.#clock.monotonicMs() - startMs < this.#sliceMs) continue;
        if (this.#queue.length === 0) break;
        this.#clock.soon(() => this.#run());
        return;
      }
    } catch (error) {
      this.#events.onError(error);
      return;
    }
    this.#running = false;
    for (const resolve of this.#onIdle.splice(0)) resolve();
  }

  /**
   * Applies the next run of data entries as one page, or one other entry. Returns undefined if the
   * page was applied synchronously.
   */
  #applyPage(): Promise<void> | undefined {
    const page: Entry[] = [];
    for (const entry of this.#queue) {
      if (page.length > 0 && (entry.kind !== 'data' || page[0]?.kind !== 'data')) break;
      page.push(entry);
      if (page.length >= this.#pageEntriesMax) break;
    }
    this.#queue.splice(0, page.length);
    const [first] = page;
    const last = page.at(-1);
    if (first === undefined || last === undefined) return undefined;
    invariant(first.index === this.#applied + 1, 'entries are applied without gaps', {
      applied: this.#applied,
      index: first.index,
    });
    const lean: Entry[] = [];
    const onLean: OnLean = (entry, data) => lean.push(new LeanEntry(entry, data));
    const results =
      first.kind === 'data' ? this.#machine.apply(page as CommittedEntry[], onLean) : [];
    if (!(results instanceof Promise)) {
      this.#finishPage(page, results, lean);
      return undefined;
    }
    this.#pageUnderWay = true;
    return results.then((arrived) => {
      this.#pageUnderWay = false;
      this.#finishPage(page, arrived, lean);
    });
  }

  #finishPage(page: readonly Entry[], results: readonly unknown[], lean: readonly Entry[]): void {
    const last = page.at(-1);
    if (last === undefined) return;
    if (last.kind === 'config') this.#events.onConfig(last);
    this.#applied = last.index;
    for (const [at, entry] of page.entries()) this.#events.onApplied(entry, results[at]);
    this.#events.onProgress(last.index, last.term);
    if (lean.length > 0) this.#events.onLean(lean);
    for (const action of this.#onSettled.splice(0)) action();
  }
}

/**
 * An applied entry that the log keeps for lagging members, without holding its data in memory. The
 * data is rarely needed, and is read only once when a batch is sent, so it is rebuilt at each read
 * and not cached. Every field reads the same as in the original entry.
 */
class LeanEntry implements Entry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly #data: LeanData;

  constructor(entry: Pick<Entry, 'index' | 'term'>, data: LeanData) {
    this.index = entry.index;
    this.term = entry.term;
    this.#data = data;
  }

  get kind(): 'data' {
    return 'data';
  }

  get data(): Uint8Array {
    return this.#data.bytes();
  }

  get dataBytes(): number {
    return this.#data.length;
  }
}
