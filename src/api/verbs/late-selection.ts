/**
 * Watches with selectors over objects that need a conversion webhook. A feed translates events
 * synchronously, when no webhook can be called; so it passes on all events together with their
 * causes, and they are converted and selected here.
 */

import type { StoredObject, StoreEvent } from '../../store/types.ts';
import { convertAhead } from '../custom/conversion.ts';
import type { ApiRequest } from '../objects/context.ts';
import type { WatchEvent, WatchHandle } from '../types.ts';

/** An event whose selection is pending. */
type Undecided = WatchEvent & { readonly cause?: StoreEvent };

/** The store's events, for later selection. */
export function undecided(events: readonly StoreEvent[]): readonly Undecided[] {
  return events.map((event) => ({ type: 'MODIFIED', item: event.object, cause: event }));
}

export type LateOptions = {
  /** Translates events once their objects are converted. */
  readonly translate: (events: readonly StoreEvent[]) => readonly WatchEvent[];
  readonly wants: (item: StoredObject) => boolean;
};

/** The selected events of a feed whose `translate` is `undecided`. */
export function selectLate(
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
