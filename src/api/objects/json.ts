/** Helpers for plain JSON values, faster than general ones. */

import { isRecord } from '../../lib/is-record.ts';
import { badRequest } from '../status.ts';

/**
 * Maximum nesting of lists and objects. Real objects have a few dozen levels; traversals are
 * recursive.
 */
export const NESTING_MAX = 1000;
/**
 * A container with no nested containers and at most this many members is not remembered as visited:
 * scanning it again is cheaper.
 */
const LEAF_MEMBERS_MAX = 8;

/** A deep copy of a parsed JSON value. */
export function cloneJson<T>(value: T): T {
  return copy(value) as T;
}

function copy(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(copy);
  const result: Record<string, unknown> = {};
  for (const key in value) {
    const inner = (value as Record<string, unknown>)[key];
    if (key === '__proto__') define(result, key, copy(inner));
    else result[key] = copy(inner);
  }
  return result;
}

/** A label may be named `__proto__`; an assignment would set the prototype. */
function define(target: Record<string, unknown>, key: string, value: unknown): void {
  Object.defineProperty(target, key, {
    value,
    enumerable: true,
    configurable: true,
    writable: true,
  });
}

const isContainer = (value: unknown): value is object =>
  typeof value === 'object' && value !== null;

/** Throws 400 for a value that is nested too deeply. */
export function requireShallow(value: unknown): void {
  let level = isContainer(value) ? [value] : [];
  for (let depth = 0; level.length > 0; depth++) {
    if (depth > NESTING_MAX) throw badRequest(`exceeded max depth: ${NESTING_MAX}`);
    // YAML aliases let one list occur in many places, even within itself.
    const entered = new Set<object>();
    const inner: object[] = [];
    for (const container of level) {
      if (entered.has(container)) continue;
      const before = inner.length;
      const members = Array.isArray(container) ? container : Object.values(container);
      for (const member of members) if (isContainer(member)) inner.push(member);
      if (inner.length > before || members.length > LEAF_MEMBERS_MAX) entered.add(container);
    }
    level = inner;
  }
}

/** Replaces lone surrogates by U+FFFD, in keys as well, as Go does. */
export function wellFormed(value: unknown): unknown {
  if (typeof value === 'string') return value.toWellFormed();
  if (Array.isArray(value)) return value.map(wellFormed);
  if (!isRecord(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, inner]) => [key.toWellFormed(), wellFormed(inner)]),
  );
}
