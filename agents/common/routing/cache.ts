/** Keeps the results of costly parsing from one translation to the next. */

import type { Steps } from '../../../src/lib/event-loop/time-budget.ts';
import type { KubeObject } from '../../../src/resources/types.ts';

type Entry = { readonly version: string; readonly output: unknown; readonly usedInRound: number };

const caches: Map<string, Entry>[] = [];
let round = 0;

/** Returns `compute`, which then runs once for each uid and resourceVersion. */
export function cachedByVersion<Input extends KubeObject, Output>(
  compute: (object: Input) => Output,
): (object: Input) => Output {
  const cache = new Map<string, Entry>();
  caches.push(cache);
  return (object) => {
    const { uid, resourceVersion: version } = object.metadata;
    if (uid === undefined || version === undefined) return compute(object);
    const known = cache.get(uid);
    const output = known?.version === version ? (known.output as Output) : compute(object);
    cache.set(uid, { version, output, usedInRound: round });
    return output;
  };
}

/** Runs a translation, then drops the results that it did not use. Translations may overlap. */
export function* withCaches<T>(translation: Steps<T>): Steps<T> {
  const first = ++round;
  const result = yield* translation;
  for (const cache of caches) {
    for (const [uid, { usedInRound }] of cache) if (usedInRound < first) cache.delete(uid);
  }
  return result;
}
