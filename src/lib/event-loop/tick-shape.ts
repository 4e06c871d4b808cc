/**
 * Keeps `process.nextTick` fast, which streams call some twenty times for an HTTP request. It builds
 * its queue entry from a literal with computed keys. When a full garbage collection finds no entry
 * alive, it frees their hidden class, and V8 takes the next one for a second shape: from then on it
 * defines each key by a call into its runtime, and `nextTick` takes seven times as long.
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
