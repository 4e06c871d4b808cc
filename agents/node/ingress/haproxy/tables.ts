/**
 * Tables: the parts of the routes map that belong to one host or one kind of stream. Tables and
 * rules files are named by their content, so one entry switches a host between complete states.
 */

import type { Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { Backend, Rule, Target } from '../../../common/routing/model.ts';
import { rulesEncoder } from '../rules/index.ts';
import { base64, digest } from './names.ts';
import { candidatesByKey, withNormalPath } from './path-keys.ts';
import { shortcutsOf, soleBackendOf } from './shortcuts.ts';

export type Table = {
  readonly name: string;
  /** Lines of `<name>:<key> <route>`. */
  readonly text: string;
  readonly rulesFiles: ReadonlyMap<string, Uint8Array>;
};

/** Returns the name of the HAProxy backend that serves a backend of the model. */
type SlotOf = (backend: Backend) => string;
type Entry = readonly [key: string, route: string];

/** Streams choose their target by a random number of this many decimal digits. */
export const DRAW_DIGITS = 4;

/**
 * Builds a host's table, which has two kinds of entries:
 * - The keys of path-keys.ts. Their route is `slot|source in base64`, or `||rules file`.
 * - For each rules file, the keys of shortcuts.ts, prefixed with the file's name and a colon.
 */
export function* hostTable(
  hostRules: readonly Rule[],
  options: { readonly slotOf: SlotOf; readonly clientPort: number },
): Steps<Table> {
  const rules = hostRules.map(withNormalPath);
  const byKey = yield* candidatesByKey(rules);
  const rulesFiles = new Map<string, Uint8Array>();
  const entries: Entry[] = [];
  const encodeRules = rulesEncoder(options);
  function* scriptedRoute(candidates: readonly Rule[]): Steps<string> {
    const content = yield* encodeRules(candidates);
    const file = digest(content);
    if (!rulesFiles.has(file)) {
      const shortcuts = yield* shortcutsOf(byKey === undefined ? [] : candidates, options.slotOf);
      for (const [key, shortcut] of shortcuts) entries.push([`${file}:${key}`, shortcut]);
    }
    rulesFiles.set(file, content);
    return `||${file}`;
  }
  if (byKey === undefined) entries.push(['', yield* scriptedRoute(rules)]);
  for (const [key, candidates] of byKey ?? []) {
    entries.push([
      key,
      plainRoute(candidates, options.slotOf) ?? (yield* scriptedRoute(candidates)),
    ]);
    yield;
  }
  return tableOf(entries, rulesFiles);
}

/**
 * Builds the table of a stream, which gives each target a share of the random numbers (draws) by
 * its weight. A route is `slot|SNI in base64`.
 */
export function streamTable(targets: readonly Target[], slotOf: SlotOf): Table {
  const total = targets.reduce((sum, { weight }) => sum + weight, 0);
  const drawAt = (weight: number) => Math.round((weight / total) * 10 ** DRAW_DIGITS);
  let passed = 0;
  const entries = targets.flatMap(({ weight, backend }) => {
    passed += weight;
    if (weight === 0 || backend === undefined) return [];
    const route = `${slotOf(backend)}|${base64(backend.tls?.serverName ?? '')}`;
    return prefixesOf(drawAt(passed - weight), drawAt(passed)).map((key): Entry => [key, route]);
  });
  return tableOf(entries, new Map());
}

function tableOf(entries: readonly Entry[], rulesFiles: Table['rulesFiles']): Table {
  const name = digest(entries.join('\n'));
  const text = entries.map(([key, route]) => `${name}:${key} ${route}\n`).join('');
  return { name, text, rulesFiles };
}

/** The route of requests that need no script: one rule sends them all, unchanged, to one backend. */
function plainRoute([rule]: readonly Rule[], slotOf: SlotOf): string | undefined {
  if (rule === undefined || rule.path.type === 'regex' || rule.filters.length > 0) return undefined;
  const backend = soleBackendOf(rule);
  return backend && `${slotOf(backend)}|${base64(rule.source)}`;
}

/** The fewest prefixes that cover the draws from `first` up to, but without, `end`. */
function prefixesOf(first: number, end: number): string[] {
  const prefixes: string[] = [];
  for (let draw = first; draw < end; ) {
    let free = DRAW_DIGITS;
    while (draw % 10 ** free !== 0 || draw + 10 ** free > end) free--;
    prefixes.push(`${draw}`.padStart(DRAW_DIGITS, '0').slice(0, DRAW_DIGITS - free));
    draw += 10 ** free;
  }
  return prefixes;
}
