/**
 * Watch. The initial state and the subscription are taken in one turn, so there is no gap; the type
 * of an event depends on the selectors: an object that stops matching is DELETED for this watch.
 */

import type { Timer } from '../../lib/clock.ts';
import { deletedVersion } from '../../store/stored-version.ts';
import type { Revision, StoredObject, StoreEvent, StoreView } from '../../store/types.ts';
import { convertAhead } from '../custom/conversion.ts';
import type { ApiContext, ApiRequest } from '../objects/context.ts';
import { apiVersionOf } from '../objects/encode.ts';
import { freshEnough, parseRevision } from '../objects/freshness.ts';
import { keyFor, prefixFor } from '../objects/keys.ts';
import type { Target, WatchEvent, WatchHandle, WatchOptions } from '../types.ts';
import type { BookmarkSchedule } from './bookmarks.ts';
import { checkWatchOptions } from './list-options.ts';
import { eventsOfNode, podsOfNode, selectedNode } from './node-selection.ts';
import { parseSelection, type Selection, selects } from './selection.ts';
import type { WakeQueue } from './wake-queue.ts';
import { type FeedOptions, WatchFeed } from './watch-feed.ts';

/** A call of watch, with the wake queue and the bookmark schedule that all watches share. */
export type WatchRequest = ApiRequest<
  ApiContext & { readonly wakeQueue: WakeQueue; readonly bookmarks: BookmarkSchedule }
>;

/**
 * A watch without timeoutSeconds ends after a random time between these, to spread reconnections.
 */
const TIMEOUT_MIN_MS = 1_800_000;
const TIMEOUT_MAX_MS = 3_600_000;
const INITIAL_EVENTS_END = 'k8s.io/initial-events-end';

/** An event whose selection is pending. */
type Undecided = WatchEvent & { readonly cause?: StoreEvent };

/** Starts a watch. An expired revision (410) is the first event of the stream, as upstream. */
export async function watchObjects(
  request: WatchRequest,
  options: WatchOptions,
): Promise<WatchHandle> {
  checkWatchOptions(options);
  const selection = parseSelection(request.target, options);
  const node = await selectedNode(request.verbs, selection);
  await freshEnough(request, options.resourceVersion);

  const wants = (item: StoredObject) => selects(selection, item);
  const translate = selection.all
    ? plain
    : (events: readonly StoreEvent[]) => selectEvents(selection, events);
  if (!selection.afterConversion) {
    return startWatch(request, { options, selection, node, wants, translate });
  }
  const everything = { wants: () => true, translate: undecided };
  const feed = startWatch(request, { options, selection, ...everything });
  return selectLate(request, feed, { translate, wants });
}

type WatchSetup = {
  readonly options: WatchOptions;
  readonly selection: Selection;
  /** The node whose pods are selected. Default: none. */
  readonly node?: string | undefined;
} & Pick<FeedOptions, 'wants' | 'translate'>;

function startWatch(
  { verbs, context: { signal }, target }: WatchRequest,
  { options, selection, node, wants, translate }: WatchSetup,
): WatchHandle {
  const ends: (() => void)[] = [];
  const bookmarks = options.allowWatchBookmarks === true;
  const prefix = watchedPrefix(target, selection);
  const feed = new WatchFeed(
    {
      store: node === undefined ? verbs.store : eventsOfNode(verbs, node),
      wakeQueue: verbs.wakeQueue,
    },
    {
      prefix,
      ...startOf(verbs, () => viewOf(verbs, prefix, node), options),
      wants,
      translate,
      ...(bookmarks && { bookmark: (revision, end) => bookmarkOf(target, revision, end) }),
      markInitialEnd: options.sendInitialEvents === true,
      onEnd: () => {
        for (const end of ends) end();
      },
    },
  );
  const timer = startTimeout(verbs, options, () => feed.finish());
  ends.push(() => timer.cancel());
  if (bookmarks) ends.push(verbs.bookmarks.add(feed));
  if (signal !== undefined) {
    const onAbort = () => feed.close();
    signal.addEventListener('abort', onAbort, { once: true });
    ends.push(() => signal.removeEventListener('abort', onAbort));
    if (signal.aborted) onAbort();
  }
  return feed;
}

/** The watch of one object subscribes to its key: changes of other objects cost it nothing. */
function watchedPrefix(target: Target, { name }: Selection): string {
  const inNamespace = (target.namespace ?? '') !== '';
  if (name === undefined || (target.kind.namespaced && !inNamespace)) return prefixFor(target);
  return keyFor(target, name);
}

/** The initial state if it is requested, and the revision to watch from. */
function startOf(
  { store }: ApiContext,
  view: () => StoreView,
  { resourceVersion, sendInitialEvents }: WatchOptions,
): { readonly initial?: StoreView; readonly from: Revision } {
  const asked = parseRevision(resourceVersion) ?? 0;
  if (sendInitialEvents ?? asked === 0) {
    const initial = view();
    return { initial, from: initial.revision };
  }
  return { from: asked === 0 ? store.revision() : asked };
}

function viewOf(verbs: ApiContext, prefix: string, node: string | undefined): StoreView {
  if (node === undefined) return verbs.store.view(prefix);
  const pods = podsOfNode(verbs, node, prefix);
  return { revision: verbs.store.revision(), size: pods.length, values: () => pods.values() };
}

function startTimeout(
  { clock, random }: ApiContext,
  { timeoutSeconds }: WatchOptions,
  finish: () => void,
): Timer {
  const drawn = timeoutSeconds === undefined || timeoutSeconds <= 0;
  const timeoutMs = drawn ? random.int(TIMEOUT_MIN_MS, TIMEOUT_MAX_MS) : timeoutSeconds * 1_000;
  return clock.after(timeoutMs, finish);
}

function bookmarkOf(
  { kind, served }: Target,
  revision: Revision,
  initialEventsEnd: boolean,
): WatchEvent {
  const metadata = {
    resourceVersion: String(revision),
    creationTimestamp: null,
    ...(initialEventsEnd ? { annotations: { [INITIAL_EVENTS_END]: 'true' } } : {}),
  };
  const object = { kind: kind.kind, apiVersion: apiVersionOf(served ?? kind), metadata };
  return { type: 'BOOKMARK', revision, bytes: Buffer.from(JSON.stringify(object), 'utf8') };
}

/** Translated pages of events: watches that get the same page share the result. */
const plainOnes = new WeakMap<readonly StoreEvent[], readonly WatchEvent[]>();

/** Translates every event without a selector. */
function plain(events: readonly StoreEvent[]): readonly WatchEvent[] {
  let batch = plainOnes.get(events);
  if (batch === undefined) {
    batch = events.map(plainOne);
    plainOnes.set(events, batch);
  }
  return batch;
}

function plainOne({ type, object, previous }: StoreEvent): WatchEvent {
  if (type === 'delete') return { type: 'DELETED', item: object };
  return { type: previous === undefined ? 'ADDED' : 'MODIFIED', item: object };
}

function selectEvents(selection: Selection, events: readonly StoreEvent[]): readonly WatchEvent[] {
  return events.flatMap((event) => selectedOne(selection, event) ?? []);
}

function selectedOne(selection: Selection, event: StoreEvent): WatchEvent | undefined {
  const { previous } = event;
  const before = previous !== undefined && selects(selection, previous);
  if (event.type === 'delete') return before ? { type: 'DELETED', item: event.object } : undefined;
  const now = selects(selection, event.object);
  if (now) return { type: before ? 'MODIFIED' : 'ADDED', item: event.object };
  return before ? { type: 'DELETED', item: leaving(previous, event.object) } : undefined;
}

/** The last matching state, with the revision at which the object stopped matching. */
function leaving(previous: StoredObject, now: StoredObject): StoredObject {
  return deletedVersion(previous, now.revision);
}

/**
 * Watches with selectors over objects that need a conversion webhook. A feed translates events
 * synchronously, when no webhook can be called; so it passes on all events together with their
 * causes, and they are converted and selected here.
 */
function undecided(events: readonly StoreEvent[]): readonly Undecided[] {
  return events.map((event) => ({ type: 'MODIFIED', item: event.object, cause: event }));
}

export type LateOptions = {
  /** Translates events once their objects are converted. */
  readonly translate: (events: readonly StoreEvent[]) => readonly WatchEvent[];
  readonly wants: (item: StoredObject) => boolean;
};

/** The selected events of a feed whose `translate` is `undecided`. */
function selectLate(
  request: ApiRequest,
  feed: WatchHandle,
  { translate, wants }: LateOptions,
): WatchHandle {
  const decide = (event: Undecided): readonly WatchEvent[] => {
    if (!('item' in event)) return [event];
    if (event.cause === undefined) return wants(event.item) ? [event] : [];
    return translate([event.cause]);
  };
  return {
    close: () => feed.close(),
    async *[Symbol.asyncIterator]() {
      for await (const events of feed) {
        await convertAhead(request, events.flatMap(objectsOf));
        const wanted = events.flatMap(decide);
        if (wanted.length > 0) yield wanted;
      }
    },
  };
}

function objectsOf(event: Undecided): readonly StoredObject[] {
  if (!('item' in event)) return [];
  const { previous } = event.cause ?? {};
  return previous === undefined ? [event.item] : [event.item, previous];
}
