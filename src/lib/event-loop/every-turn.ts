/**
 * Tells the observers of this thread's event loop how long each turn lasted. They share one
 * unreferenced immediate, which runs once in every turn and never wakes the loop.
 */

import { busyMs } from './loop-meter.ts';

/** Receives the length of the turn and its end, both by `busyMs`. */
export type TurnListener = (turnMs: number, endMs: number) => void;

/** Replaced on change, so that a listener may unsubscribe while it is called. */
let listeners: readonly TurnListener[] = [];
let immediate: NodeJS.Immediate | undefined;
let lastBusyMs = 0;

/** Calls `listener` at the end of every turn, from this one on. Returns the function that ends it. */
export function onEveryTurn(listener: TurnListener): () => void {
  if (listeners.length === 0) {
    lastBusyMs = busyMs();
    immediate = setImmediate(onTurn).unref();
  }
  listeners = [...listeners, listener];
  return () => {
    listeners = listeners.filter((other) => other !== listener);
    if (listeners.length === 0) clearImmediate(immediate);
  };
}

function onTurn(): void {
  immediate = setImmediate(onTurn).unref();
  const turnMs = busyMs() - lastBusyMs;
  lastBusyMs += turnMs;
  for (const listener of listeners) listener(turnMs, lastBusyMs);
}
