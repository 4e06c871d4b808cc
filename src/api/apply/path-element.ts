/**
 * One step of a path into an object, as field sets spell it:
 *
 *   f:replicas              a field, or a key of a map
 *   k:{"name":"main"}       an item of a keyed list; keys in order of name
 *   v:"example.com/hold"    an item of a set
 *   i:0                     an item by its place (read from others' sets, never written)
 *
 * The spelling is canonical, so equal steps are equal strings.
 */

import { parseJson } from '../../lib/exact-json.ts';
import { isRecord } from '../../lib/is-record.ts';
import type { KeyedMerge } from '../../resources/schema-types.ts';

/** The path element of a field. */
export function fieldStep(name: string): string {
  return `f:${name}`;
}

/** The path element of an item in a set. */
export function valueStep(item: unknown): string {
  return `v:${JSON.stringify(item)}`;
}

/**
 * The path element of an item in a keyed list. An item may omit optional keys, such as the shareID
 * of a device. Undefined if it omits all keys, and none has a default.
 */
export function itemStep({ keys, keyDefaults }: KeyedMerge, item: unknown): string | undefined {
  if (!isRecord(item)) return undefined;
  let text = '';
  for (const key of keys) {
    const value = item[key] ?? keyDefaults[key];
    if (value === undefined) continue;
    text += `${text === '' ? '' : ','}${JSON.stringify(key)}:${JSON.stringify(value)}`;
  }
  return text === '' ? undefined : `k:{${text}}`;
}

/** The canonical spelling of a client's path element; undefined if it is malformed. */
export function canonicalStep(step: string): string | undefined {
  const rest = step.slice(2);
  switch (step.slice(0, 2)) {
    case 'f:':
      return step;
    case 'i:':
      return /^\d+$/.test(rest) ? step : undefined;
    case 'v:':
      return canonicalJson(rest, (value) => value);
    case 'k:':
      return canonicalJson(rest, sortKeys);
    default:
      return undefined;
  }

  function canonicalJson(text: string, arrange: (value: unknown) => unknown): string | undefined {
    try {
      const value = arrange(parseJson(text));
      return value === undefined ? undefined : `${step.slice(0, 2)}${JSON.stringify(value)}`;
    } catch {
      return undefined;
    }
  }
}

function sortKeys(value: unknown): unknown {
  if (!isRecord(value)) return undefined;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** A path as messages show it: `.spec.containers[name="main"].image`. */
export function pathText(steps: readonly string[]): string {
  return steps.map(stepText).join('');
}

function stepText(step: string): string {
  const rest = step.slice(2);
  switch (step.slice(0, 2)) {
    case 'f:':
      return `.${rest}`;
    case 'v:':
      return `[=${rest}]`;
    case 'k:': {
      const keys = Object.entries(parseJson(rest) as object);
      return `[${keys.map(([name, value]) => `${name}=${JSON.stringify(value)}`).join(',')}]`;
    }
    default:
      return `[${rest}]`;
  }
}
