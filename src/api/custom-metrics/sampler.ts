/** Measures a metric of a pod on demand, and remembers the few scrapes that rates need. */

import { sleep, withDeadline } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { Slots } from '../../lib/slots.ts';
import { formatSelector, type Selector } from '../../resources/common/labels.ts';
import type { Pod } from '../../resources/generated/kinds.ts';
import { type Measurement, rateBetween, type Scrape } from './measurement.ts';
import { PageReader } from './page-reader.ts';

export type SamplerComponents = {
  readonly clock: Clock;
  /** Passes each line of the pod's page to `read`. */
  readonly scrape: (pod: Pod, read: (line: string) => void) => Promise<void>;
};

/** A metric's name, and the selector of its series. */
export type MetricName = { readonly metric: string; readonly selector: Selector };

export type Sample =
  | { readonly kind: 'measured'; readonly measurement: Measurement }
  /** The page lacks the metric. */
  | { readonly kind: 'absent' }
  | { readonly kind: 'failed'; readonly message: string; readonly hadMetric: boolean };

type Entry = {
  /** Earlier scrapes of a counter or histogram, oldest first. */
  history: readonly Scrape[];
  hadMetric: boolean;
  sample?: Promise<Sample>;
  freshUntilMs: number;
};

/** Queries within this time share a sample. */
const FRESH_MS = 5000;
const FIRST_WINDOW_MS = 2000;
/**
 * A rate is measured from the oldest scrape that is at most this old, which covers two periods of
 * the autoscaler.
 */
const WINDOW_MS_MAX = 40_000;
/** Scrapes in the history are at least this far apart. */
const HISTORY_STEP_MS = 10_000;
/** Deadline for taking a sample, including the waits for a free scrape slot. */
const SAMPLE_MS = 12_000;
/** Maximum of remembered pairs of pod and metric. The least recently sampled is evicted first. */
const ENTRIES_MAX = 5000;
/**
 * Maximum of concurrent scrapes, in total and per namespace, so that slow pods of one namespace
 * leave room for the others.
 */
const SCRAPES_MAX = 32;
const NAMESPACE_SCRAPES_MAX = 8;

/** One per node. */
export class Sampler {
  readonly #components: SamplerComponents;
  readonly #entries = new Map<string, Entry>();
  readonly #slots: Slots;
  readonly #namespaces = new Map<string, { readonly slots: Slots; users: number }>();

  constructor(components: SamplerComponents) {
    this.#components = components;
    this.#slots = new Slots(components.clock, { slotsMax: SCRAPES_MAX });
  }

  /** Never rejects. */
  sample(pod: Pod, name: MetricName): Promise<Sample> {
    const { clock } = this.#components;
    const key = `${pod.metadata.uid} ${name.metric} ${formatSelector(name.selector)}`;
    const entry = this.#entries.get(key) ?? { history: [], hadMetric: false, freshUntilMs: 0 };
    if (entry.sample !== undefined && clock.monotonicMs() < entry.freshUntilMs) return entry.sample;
    entry.freshUntilMs = Number.POSITIVE_INFINITY;
    this.#remember(key, entry);
    entry.sample = withDeadline(
      (signal) => this.#measure(entry, () => this.#scrape(pod, name, signal)),
      { deadlineMs: SAMPLE_MS, clock, what: 'scraping the pods' },
    )
      .catch(
        (error): Sample => ({
          kind: 'failed',
          message: messageOf(error),
          hadMetric: entry.hadMetric,
        }),
      )
      .finally(() => {
        entry.freshUntilMs = clock.monotonicMs() + FRESH_MS;
      });
    return entry.sample;
  }

  #remember(key: string, entry: Entry): void {
    const staleMs = this.#components.clock.monotonicMs() - WINDOW_MS_MAX;
    this.#entries.delete(key);
    for (const [oldest, { freshUntilMs }] of this.#entries) {
      if (this.#entries.size < ENTRIES_MAX && freshUntilMs > staleMs) break;
      this.#entries.delete(oldest);
    }
    this.#entries.set(key, entry);
  }

  async #measure(entry: Entry, scrape: () => Promise<Scrape | undefined>): Promise<Sample> {
    const now = await scrape();
    entry.hadMetric = now !== undefined;
    if (now === undefined) return { kind: 'absent' };
    if (now.kind === 'gauge') return { kind: 'measured', measurement: { ...now, windowMs: 0 } };
    const recent = entry.history.filter(({ atMs }) => now.atMs - atMs <= WINDOW_MS_MAX);
    const [oldest, newest] = [recent[0], recent.at(-1)];
    let measurement: Measurement | undefined;
    if (oldest && newest && rateBetween(newest, now)) {
      entry.history = now.atMs - newest.atMs < HISTORY_STEP_MS ? recent : [...recent, now];
      measurement = rateBetween(oldest, now);
    } else {
      entry.history = [now];
      await sleep(FIRST_WINDOW_MS, this.#components.clock);
      const next = await scrape();
      measurement = next && rateBetween(now, next);
    }
    if (measurement === undefined) throw new Error('the counter went down between two scrapes');
    return { kind: 'measured', measurement };
  }

  async #scrape(pod: Pod, name: MetricName, signal: AbortSignal): Promise<Scrape | undefined> {
    const { clock, scrape } = this.#components;
    const { namespace = '' } = pod.metadata;
    const share = this.#namespaces.get(namespace) ?? {
      slots: new Slots(clock, { slotsMax: NAMESPACE_SCRAPES_MAX }),
      users: 0,
    };
    this.#namespaces.set(namespace, share);
    share.users++;
    const reader = new PageReader(name.metric, name.selector);
    const read = () => scrape(pod, (line) => reader.read(line));
    try {
      await share.slots.run(() => this.#slots.run(read, signal), signal);
    } finally {
      if (--share.users === 0) this.#namespaces.delete(namespace);
    }
    const { totals } = reader;
    return totals && { kind: totals.kind, sums: totals.sums, atMs: clock.monotonicMs() };
  }
}
