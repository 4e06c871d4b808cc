/** One node's copy of the journal: the newest entries of each topic. */

import type { JournalEntry } from '../../contracts/diagnostics.ts';
import type { JournalFilter } from '../../contracts/journal.ts';

export type Topic = JournalEntry['topic'];

/** Each topic has its own limit, so that a burst of scheduling cannot push out the elections. */
export const ENTRIES_MAX: Readonly<Record<Topic, number>> = {
  election: 100,
  node: 200,
  rollout: 300,
  eviction: 300,
  autoscaling: 300,
  scheduling: 1000,
};

export const TOPICS = Object.keys(ENTRIES_MAX) as readonly Topic[];

/** Orders entries by time, whatever order they arrive in. */
export class JournalRing {
  /** The oldest first. */
  readonly #byTopic = new Map(TOPICS.map((topic) => [topic, [] as JournalEntry[]]));
  readonly #ids = new Set<string>();

  /** Ignores an entry that it has, and one of a topic that only a later release knows. */
  add(entry: JournalEntry): void {
    const entries = this.#byTopic.get(entry.topic);
    if (entries === undefined || this.#ids.has(entry.id)) return;
    this.#ids.add(entry.id);
    entries.splice(entries.findLastIndex(({ time }) => time <= entry.time) + 1, 0, entry);
    if (entries.length > ENTRIES_MAX[entry.topic]) this.#ids.delete(entries.shift()?.id ?? '');
  }

  /** The entries of a topic from `time` (ISO 8601) on, the oldest first. */
  since(topic: Topic, time: string): JournalEntry[] {
    return this.#byTopic.get(topic)?.filter((entry) => entry.time >= time) ?? [];
  }

  /** The newest first. */
  read({ topic, subject }: JournalFilter): JournalEntry[] {
    const matches = ({ subject: { kind, namespace = '', name } }: JournalEntry) =>
      subject === undefined ||
      (name === subject.name && kind === subject.kind && namespace === (subject.namespace ?? ''));
    const found = (topic === undefined ? TOPICS : [topic])
      .flatMap((one) => this.#byTopic.get(one)?.filter(matches) ?? [])
      .reverse();
    return topic === undefined ? found.sort(newestFirst) : found;
  }
}

/** Compares entries for `sort`. */
export function newestFirst(a: JournalEntry, b: JournalEntry): number {
  return a.time > b.time ? -1 : a.time < b.time ? 1 : 0;
}
