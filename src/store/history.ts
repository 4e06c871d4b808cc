/**
 * The window of recent events, from which watches resume and earlier lists are served. Compaction
 * drops its oldest events: at once beyond a number of events or bytes, and over time beyond an age.
 *
 * Each replica has its own window, by its own clock: it is not part of the replicated state, so the
 * oldest available revision may differ a little between members.
 */

import { covers } from './keys.ts';
import type { SortedReader } from './sorted-map.ts';
import type { EventPage, Key, ListOptions, Revision, StoredObject, StoreEvent } from './types.ts';

/** The window's limits. */
export type HistoryOptions = {
  /** Most events kept. Default 250 000. */
  readonly historyEventsMax?: number;
  /**
   * Most memory used by the window alone: former versions, and a little for each event. Default 64
   * MiB.
   */
  readonly historyBytesMax?: number;
  /** Events are kept for this long, if their number and size allow. Default 10 minutes. */
  readonly historyAgeMs?: number;
  /** A monotonic clock for the age. Default: none, so that events have no maximum age. */
  readonly monotonicMs?: () => number;
};

/** Memory of an event itself, and of a version beyond its text. */
const EVENT_BYTES = 64;
const VERSION_BYTES = 400;
/** Resolution of the events' age. */
const MARK_MS = 1_000;
/** Events scanned for one page: about a millisecond. */
const SCAN_MAX = 10_000;

/** All events up to `revision` were present at `ms`. */
type Mark = { readonly revision: Revision; readonly ms: number };
/**
 * A gap in the window, left by installing a snapshot. Only the net difference between the two
 * revisions is known, not the changes in between.
 */
type Jump = { readonly from: Revision; readonly to: Revision };

/**
 * The last request and its page, cached because many watches at the same revision make the same
 * request one after the other.
 */
type Asked = {
  readonly from: Revision;
  readonly prefix: string;
  readonly eventsMax: number;
  readonly page: EventPage;
};

/** Events in revision order; the oldest are dropped when a limit is exceeded. */
export class History {
  readonly #eventsMax: number;
  readonly #bytesMax: number;
  readonly #ageMs: number;
  readonly #monotonicMs: (() => number) | undefined;
  #events: StoreEvent[] = [];
  #head = 0;
  #bytes = 0;
  #oldest: Revision;
  #exactSince = 0 as Revision;
  #marks: Mark[] = [];
  #jumps: Jump[] = [];
  #lastAsked: Asked | undefined;

  constructor(options: HistoryOptions = {}, oldest = 0 as Revision) {
    this.#eventsMax = options.historyEventsMax ?? 250_000;
    this.#bytesMax = options.historyBytesMax ?? 64 * 1024 * 1024;
    this.#ageMs = options.historyAgeMs ?? 10 * 60_000;
    this.#monotonicMs = options.monotonicMs;
    this.#oldest = oldest;
  }

  /** All events after this revision are still here. */
  get oldest(): Revision {
    return this.#oldest;
  }

  /** Number of events. */
  get size(): number {
    return this.#events.length - this.#head;
  }

  /** Memory used by the window alone. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The oldest revision that can be listed. The exact state at earlier revisions is not known. */
  get exactSince(): Revision {
    return Math.max(this.#oldest, this.#exactSince) as Revision;
  }

  /**
   * The middle of a window that is nearly full: a watch at an earlier revision may soon be unable
   * to resume. 0 while there is room.
   */
  get endangered(): Revision | 0 {
    if (this.size * 2 < this.#eventsMax && this.#bytes * 2 < this.#bytesMax) return 0;
    return this.#events[this.#head + (this.size >>> 1)]?.object.revision ?? 0;
  }

  push(event: StoreEvent): void {
    this.#lastAsked = undefined;
    this.#events.push(event);
    this.#bytes += costOf(event);
    while (this.size > this.#eventsMax || this.#bytes > this.#bytesMax) this.#dropOldest();
    this.#trim();
  }

  /**
   * Records the time of everything up to `revision`, and drops events that are too old. Called at
   * the end of an apply, and periodically without one: otherwise the window would stay as large as
   * after the last busy time.
   */
  settle(revision: Revision): void {
    if (this.#monotonicMs === undefined) return;
    const nowMs = this.#monotonicMs();
    const last = this.#marks.at(-1);
    if (last !== undefined && nowMs - last.ms < MARK_MS) return;
    this.#marks.push({ revision, ms: nowMs });
    const kept = this.#marks.findIndex(({ ms }) => nowMs - ms <= this.#ageMs);
    const expired = this.#marks[kept - 1];
    if (expired === undefined) return;
    this.#marks.splice(0, kept);
    this.#lastAsked = undefined;
    while (this.size > 0 && (this.#first()?.object.revision ?? 0) <= expired.revision) {
      this.#dropOldest();
    }
    this.#trim();
  }

  /**
   * Returns undefined if a watch at `from` can resume; otherwise a revision from which one can.
   *
   * A watch cannot resume inside a jump. Suppose that a key is created at revision 60 and deleted
   * at 90, and that this replica jumps from 50 to 100, so it has neither event. A watch that saw
   * the creation on another replica and resumed here would never learn of the deletion.
   */
  unableToResume(from: Revision): Revision | undefined {
    if (from < this.#oldest) return this.#oldest;
    return this.#jumpAt(from)?.to;
  }

  /**
   * Returns the events under `prefix` after `from`, in order. A watch must be able to resume there.
   */
  since(from: Revision, prefix: string): StoreEvent[] {
    const found: StoreEvent[] = [];
    for (let at = this.#firstBehind(from); at < this.#events.length; at++) {
      const event = this.#events[at] as StoreEvent;
      if (covers(prefix, event.object.key)) found.push(event);
    }
    return found;
  }

  /**
   * Returns the next events under `prefix` after `from`, about `eventsMax`, but whole revisions and
   * whole jumps: the next page begins after `through`, where a watch must be able to resume.
   * Repeated requests before the next event get the same page.
   */
  page(from: Revision, prefix: string, eventsMax: number): EventPage {
    const last = this.#lastAsked;
    const same = last?.from === from && last.prefix === prefix && last.eventsMax === eventsMax;
    if (same) return last.page;
    const page = this.#read(from, prefix, eventsMax);
    this.#lastAsked = { from, prefix, eventsMax, page };
    return page;
  }

  #read(from: Revision, prefix: string, eventsMax: number): EventPage {
    const events: StoreEvent[] = [];
    const first = this.#firstBehind(from);
    let through = from;
    for (let at = first; at < this.#events.length; at++) {
      const event = this.#events[at] as StoreEvent;
      const { revision, key } = event.object;
      const enough = events.length >= eventsMax || at - first >= SCAN_MAX;
      if (enough && revision !== through && this.#jumpAt(through) === undefined) {
        return { events, through, complete: false };
      }
      if (covers(prefix, key)) events.push(event);
      through = revision;
    }
    return { events, through, complete: true };
  }

  /** Records a jump of the state: `events` lead there, without the intermediate versions. */
  jump(events: readonly StoreEvent[], span: Jump): void {
    for (const event of events) this.push(event);
    this.#exactSince = span.to;
    this.#jumps = this.#jumps.filter(({ to }) => to > this.#oldest);
    this.#jumps.push(span);
  }

  /**
   * Returns, for every key under `prefix` that changed after `at`, its version at that revision
   * (undefined: it did not exist).
   */
  overlay(at: Revision, prefix: string): Map<Key, StoredObject | undefined> {
    const former = new Map<Key, StoredObject | undefined>();
    for (const event of this.since(at, prefix)) {
      if (!former.has(event.object.key)) former.set(event.object.key, event.previous);
    }
    return former;
  }

  /** Drops everything: the state begins at `revision`. */
  reset(revision: Revision): void {
    this.#lastAsked = undefined;
    this.#events = [];
    this.#marks = [];
    this.#jumps = [];
    this.#head = 0;
    this.#bytes = 0;
    this.#oldest = revision;
  }

  /** Returns the jump that has `revision` strictly between its two ends, if any. */
  #jumpAt(revision: Revision): Jump | undefined {
    return this.#jumps.find(({ from, to }) => from < revision && revision < to);
  }

  #first(): StoreEvent | undefined {
    return this.#events[this.#head];
  }

  /** Drops all events of one revision together: a watch at `oldest` has seen all of it. */
  #dropOldest(): void {
    const revision = this.#first()?.object.revision as Revision;
    for (let event = this.#first(); event?.object.revision === revision; event = this.#first()) {
      (this.#events as (StoreEvent | undefined)[])[this.#head] = undefined;
      this.#head++;
      this.#bytes -= costOf(event);
    }
    this.#oldest = revision;
  }

  #trim(): void {
    if (this.size > 0 && (this.#head <= 1024 || this.#head * 2 <= this.#events.length)) return;
    this.#events = this.#events.slice(this.#head);
    this.#head = 0;
  }

  #firstBehind(from: Revision): number {
    let low = this.#head;
    let high = this.#events.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#events[middle] as StoreEvent).object.revision <= from) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/**
 * Returns the memory an event adds to the window. A put's version belongs to the state, or to the
 * event that replaced it; only former versions count here.
 */
function costOf(event: StoreEvent): number {
  const { previous } = event;
  const former = previous === undefined ? 0 : previous.bytes.length + VERSION_BYTES;
  const last = event.type === 'delete' ? event.object.bytes.length + VERSION_BYTES : 0;
  return EVENT_BYTES + former + last;
}

/**
 * Lists one page at an earlier resourceVersion: the current objects, with later changes undone.
 * `former` has, for every key under `prefix` that changed since, its version at that time
 * (undefined: it did not exist). The cost is that of the page and the changes, however many objects
 * there are.
 */
export function listFormer(
  present: SortedReader<StoredObject>,
  former: ReadonlyMap<Key, StoredObject | undefined>,
  prefix: string,
  options: ListOptions,
): { readonly items: StoredObject[]; readonly remaining: number } {
  const { after = '', limit = Number.POSITIVE_INFINITY } = options;
  const restored = [...former.values()]
    .filter((object) => object !== undefined && object.key > after)
    .sort((left, right) => ((left?.key ?? '') < (right?.key ?? '') ? -1 : 1));
  const items: StoredObject[] = [];
  let next = 0;
  /** Adds the former versions of keys before `end`; false when the page is full. */
  const restoreUpTo = (end: Key | undefined): boolean => {
    for (let object = restored[next]; object !== undefined; object = restored[++next]) {
      if (end !== undefined && object.key > end) return true;
      if (items.length >= limit) return false;
      items.push(object);
    }
    return true;
  };
  for (const object of present.values(prefix, after)) {
    if (!restoreUpTo(object.key) || items.length >= limit) break;
    if (!former.has(object.key)) items.push(object);
  }
  restoreUpTo(undefined);
  return { items, remaining: remainingBehind(items.at(-1)?.key ?? after) };

  function remainingBehind(last: Key): number {
    let total = present.count(prefix, last);
    for (const [key, object] of former) {
      if (key <= last) continue;
      if (present.get(key) !== undefined) total--;
      if (object !== undefined) total++;
    }
    return total;
  }
}
