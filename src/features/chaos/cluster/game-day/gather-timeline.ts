/** What has happened around a GameDay: the journal's entries, and the restarts of its pods. */

import type { Pod } from '../../../../../agents/common/kinds.ts';
import type { JournalEntry } from '../../../../contracts/diagnostics.ts';
import { endsStep, runInSharedBudget, type Steps } from '../../../../lib/event-loop/time-budget.ts';
import type { TimelineEntry } from '../../kinds/game-day.ts';
import type { Watcher } from './watch-probe.ts';

const JOURNAL_TOPICS = ['election', 'node', 'eviction', 'rollout', 'autoscaling'] as const;
/** In a namespace with more pods than this, the restarts of the remaining pods are not reported. */
const PODS_MAX = 2_000;

/**
 * Returns all entries since the GameDay's start that are still known, not only new ones, so that a
 * new leader misses nothing.
 */
export function gatherTimeline(watcher: Watcher): Promise<TimelineEntry[]> {
  return runInSharedBudget(watcher.context, gather(watcher));
}

function* gather({ client, reference, ports, time, mayRead }: Watcher): Steps<TimelineEntry[]> {
  const entries: TimelineEntry[] = [];
  const nowMs = time.nowMs();
  const add = (topic: TimelineEntry['topic'], stamp: string | null | undefined, text: string) => {
    const stampedMs = Date.parse(stamp ?? '') - time.originMs;
    // Pod timestamps have only whole seconds. Date a restart at the end of its second, so that it
    // is not listed before its cause.
    const atMs = topic === 'restart' ? stampedMs + 999 : stampedMs;
    if (stampedMs >= 0 && atMs <= nowMs) entries.push({ atMs, topic, text });
  };
  const ownNodes = new Set<string | undefined>();
  for (const pod of client.informer('Pod').scan(reference.namespace).take(PODS_MAX)) {
    ownNodes.add(pod.spec.nodeName);
    for (const [stamp, text] of restartsOf(pod)) add('restart', stamp, text);
    if (endsStep()) yield;
  }
  // For a Node that the status may not mention, keep only the text before the colon, and only if
  // the namespace has pods there. Those pods show the loss of the node anyway, but the rest of the
  // message may reveal more.
  const textOf = ({ topic, subject, text }: JournalEntry): string | undefined => {
    if (mayRead(subject)) return text;
    return topic === 'node' && ownNodes.has(subject.name) ? text.split(':')[0] : undefined;
  };
  for (const topic of JOURNAL_TOPICS) {
    for (const entry of ports.journal?.read({ topic }) ?? []) {
      const text = textOf(entry);
      if (text !== undefined) add(topic, entry.time, text);
    }
  }
  return entries;
}

function* restartsOf({
  metadata,
  spec,
  status,
}: Pod): Generator<[string | null | undefined, string]> {
  if (spec.nodeName)
    yield [metadata.creationTimestamp, `${metadata.name} was created on ${spec.nodeName}`];
  for (const { name, state, lastState } of status?.containerStatuses ?? []) {
    for (const ended of [lastState?.terminated, state?.terminated]) {
      if (ended === undefined) continue;
      const how = `exit code ${ended.exitCode}${ended.reason ? ` (${ended.reason})` : ''}`;
      yield [ended.finishedAt, `${metadata.name}: container ${name} ended with ${how}`];
    }
  }
}
