/** The usage history of one node and its pods, and the queries on it. Pure. */

import * as v from 'valibot';
import type { ObjectRef } from '../../contracts/diagnostics.ts';
import type { HistoryRange, Metric, UsageSeries } from '../../contracts/views.ts';
import { finite, listOf, recordOf } from '../../lib/schema.ts';
import { NODE_METRICS, POD_METRICS, type Reading, Track } from './track.ts';

export type PodReading = {
  readonly uid: string;
  readonly namespace: string;
  readonly name: string;
  /** Empty if nothing of the pod runs. */
  readonly reading: Reading;
};

/** Sent between nodes. */
export type HistoryQuestion = {
  readonly kind: 'Node' | 'Pod';
  /** Empty for all namespaces. */
  readonly namespace: string;
  /** If empty, the question asks for the largest consumers of the metric `top`. */
  readonly name: string;
  readonly top: Metric;
  readonly range: HistoryRange;
};

export type WeighedSeries = UsageSeries & { readonly weight: number };

type Entry = { readonly subject: ObjectRef; readonly track: Track };

/** Series in one answer: a plot with more lines cannot be read. */
const SERIES_MAX = 6;
/**
 * The limit on the points of a series in another node's answer. Far more than any range has steps.
 */
const POINTS_MAX = 10_000;
/** How many ended pods that still exist, such as those of Jobs, keep their history. */
const ENDED_PODS_MAX = 20;

export class NodeHistory {
  readonly #node: Entry;
  /** By uid; the pod that ran last comes last. */
  readonly #pods = new Map<string, Entry>();

  constructor(name: string) {
    const subject = { apiVersion: 'v1', kind: 'Node', name };
    this.#node = { subject, track: new Track(NODE_METRICS) };
  }

  recordNode(atMs: number, reading: Reading): void {
    this.#node.track.record(atMs, reading);
  }

  /** `pods` must be all pods of the node: the history of any other pod is dropped. */
  recordPods(atMs: number, pods: readonly PodReading[]): void {
    const running = pods.filter(({ reading }) => reading.size > 0);
    for (const { uid, namespace, name, reading } of running) {
      const entry = this.#pods.get(uid) ?? {
        subject: { apiVersion: 'v1', kind: 'Pod', namespace, name },
        track: new Track(POD_METRICS),
      };
      entry.track.record(atMs, reading);
      this.#pods.delete(uid);
      this.#pods.set(uid, entry);
    }
    const existing = new Set(pods.map(({ uid }) => uid));
    for (const uid of this.#pods.keys()) if (!existing.has(uid)) this.#pods.delete(uid);
    for (const uid of this.#pods.keys()) {
      if (this.#pods.size > running.length + ENDED_PODS_MAX) this.#pods.delete(uid);
    }
  }

  answer(nowMs: number, { kind, namespace, name, top, range }: HistoryQuestion): WeighedSeries[] {
    const matching = (kind === 'Node' ? [this.#node] : [...this.#pods.values()]).filter(
      ({ subject }) =>
        (namespace === '' || subject.namespace === namespace) &&
        (name === '' || subject.name === name),
    );
    // For a single pod take the newest match: an earlier pod of the same name may still be here.
    const weighed = (name === '' ? matching : matching.slice(-1)).map((entry) => ({
      ...entry,
      weight: entry.track.weigh(nowMs, range, top),
    }));
    return heaviest(weighed).map(({ track, ...rest }) => ({
      ...rest,
      values: track.read(nowMs, range),
    }));
  }
}

/** The items that one answer has room for, heaviest first. */
export function heaviest<T extends { readonly weight: number }>(items: readonly T[]): T[] {
  return items.toSorted((a, b) => b.weight - a.weight).slice(0, SERIES_MAX);
}

/** True if `node` can have answered `question` with `value`. An untrusted worker may send anything. */
export function isAnswerOf(
  node: string,
  { kind, namespace }: HistoryQuestion,
  value: unknown,
): value is WeighedSeries[] {
  const subject = v.object({
    kind: v.literal(kind),
    name: kind === 'Node' ? v.literal(node) : v.string(),
    namespace: namespace === '' ? v.optional(v.string()) : v.literal(namespace),
  });
  const values = recordOf(listOf(v.nullable(finite), POINTS_MAX));
  return v.is(listOf(v.object({ subject, values, weight: finite }), SERIES_MAX), value);
}
