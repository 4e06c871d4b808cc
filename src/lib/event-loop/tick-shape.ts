/**
 * Keeps `process.nextTick` fast, which streams call some twenty times for each HTTP request.
 *
 * `nextTick` builds its queue entry from an object literal with computed keys. If a full garbage
 * collection finds no entry alive, it frees the entries' hidden class. V8 then treats the next
 * hidden class as a second shape, and from then on defines each key by a call into its runtime,
 * which makes `nextTick` seven times slower.
 */

import { createHook } from 'node:async_hooks';

const kept: object[] = [];

/** Keeps one entry of the calling thread alive. Call it before the first full collection. */
export function keepTickShape(): void {
  // A hook that tracked promises would slow them down for the life of the thread.
  const hook = createHook({
    init: (_id, _type, _trigger, entry) => kept.push(entry),
    trackPromises: false,
  }).enable();
  process.nextTick(() => {});
  hook.disable();
}
