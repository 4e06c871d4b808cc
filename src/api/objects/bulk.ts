/**
 * Guards for objects of built-in kinds with very many values. Defaults, admission and validation
 * cost time and memory for each value, and `{}` is a whole container: a body of legal size could
 * have a million.
 */

import type { KubeObject } from '../../resources/types.ts';
import { failure, objectTooLarge } from '../status.ts';

/** Maximum size of a stored object: etcd's limit for one request. */
export const OBJECT_BYTES_MAX = 1.5 * 1024 * 1024;
/**
 * Maximum of objects in all lists of a body together. This many would not fit into a stored object
 * even if each had only one short field.
 */
const LISTED_OBJECTS_MAX = 100_000;
/** An object with more values than this is bulky. Validating this many takes up to 20 ms. */
const BULKY_VALUES = 20_000;

/**
 * True if `value` contains so many values that processing each may block the event loop. Stops
 * counting at the threshold.
 */
export function isBulky(value: unknown): boolean {
  let left = BULKY_VALUES;
  const exceeds = (inner: unknown): boolean => {
    if (--left < 0) return true;
    if (typeof inner !== 'object' || inner === null) return false;
    if (Array.isArray(inner)) return inner.some(exceeds);
    for (const key in inner) if (exceeds((inner as Record<string, unknown>)[key])) return true;
    return false;
  };
  return exceeds(value);
}

/** Throws 413 if the lists in a value have too many objects together. */
export function requireFewListed(value: unknown): void {
  let left = LISTED_OBJECTS_MAX;
  const count = (inner: unknown, isListed: boolean): void => {
    if (typeof inner !== 'object' || inner === null) return;
    if (isListed && --left < 0) {
      const text = `Request entity too large: its lists have more than ${LISTED_OBJECTS_MAX} objects together; split it into several`;
      throw failure(413, 'RequestEntityTooLarge', text);
    }
    if (Array.isArray(inner)) for (const item of inner) count(item, true);
    else for (const key in inner) count((inner as Record<string, unknown>)[key], false);
  };
  count(value, false);
}

/** Throws 413 before admission if defaults have grown an object far beyond what can be stored. */
export function requireStorable(object: KubeObject): void {
  if (!isBulky(object)) return;
  const { length } = JSON.stringify(object);
  if (length > 2 * OBJECT_BYTES_MAX) throw objectTooLarge(length, OBJECT_BYTES_MAX);
}
