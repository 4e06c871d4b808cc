/**
 * Lists and watches of pods with `spec.nodeName=<node>`, of which every node has one. They read only
 * that node's pods and events, so that a write costs the same among a thousand nodes as among three.
 * Selectors are applied to the result as usual.
 */

import { covers } from '../../store/keys.ts';
import type { Revision, StoredObject, StoreEvent } from '../../store/types.ts';
import { NodePods } from '../auth/nodes/node-pods.ts';
import type { ApiContext } from '../objects/context.ts';
import type { Selection } from './selection.ts';
import type { FeedComponents } from './watch-feed.ts';

/**
 * Maximum of unread revisions remembered for one watch. A reader that falls further behind searches
 * the events of all pods instead.
 */
const UNREAD_MAX = 500;

/** Resolves with the node whose pods are selected, once they are indexed; else with undefined. */
export async function selectedNode(
  { store, clock }: ApiContext,
  { kind, fields }: Selection,
): Promise<string | undefined> {
  if (kind.kind !== 'Pod' || kind.group !== '') return undefined;
  const node = fields.find(({ field, operator }) => field === 'spec.nodeName' && operator === '=');
  if (!node?.value) return undefined;
  await NodePods.in(store).whenIndexed(clock);
  return node.value;
}

/** The current pods under `prefix` that may be bound to the node, in key order. */
export function podsOfNode({ store }: ApiContext, node: string, prefix: string): StoredObject[] {
  const keys = [...NodePods.in(store).keysOf(node)].filter((key) => covers(prefix, key));
  return keys.sort().flatMap((key) => store.get(key) ?? []);
}

/**
 * A view of the store for one watch feed. It wakes the feed, and returns events, only for revisions
 * that concern the node's pods.
 */
export function eventsOfNode({ store }: ApiContext, node: string): FeedComponents['store'] {
  /**
   * `unread` lists every revision after `since` that concerns the node and that the feed has not
   * read yet.
   */
  let since = store.revision();
  let unread: Revision[] = [];
  return {
    revision: () => store.revision(),
    oldestRevision: () => store.oldestRevision(),
    watch(_prefix, _from, sink) {
      const watch = NodePods.in(store).watch(node, (event, revision) => {
        if (unread.length >= UNREAD_MAX) [since, unread] = [revision, []];
        if (unread.at(-1) !== event.object.revision) unread.push(event.object.revision);
        sink([event], revision);
      });
      return { kind: 'watching', watch };
    },
    eventsSince(prefix, from, eventsMax) {
      unread = unread.filter((revision) => revision > from);
      if (from < since) return store.eventsSince(prefix, from, eventsMax);
      const events: StoreEvent[] = [];
      for (const revision of unread) {
        const page = store.eventsSince(prefix, (revision - 1) as Revision, 1);
        // The result is also `too-old` for a revision among the changes that a snapshot brought,
        // because those changes can only be read as a whole. Fall back to the full search.
        if (page.kind === 'too-old') return store.eventsSince(prefix, from, eventsMax);
        events.push(...page.events.filter(({ object }) => object.revision === revision));
      }
      return { kind: 'events', events, through: store.revision(), complete: true };
    },
  };
}
