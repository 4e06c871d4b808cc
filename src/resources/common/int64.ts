/**
 * 64-bit integers in annotations, labels and counters: JavaScript's numbers would round those beyond 2^53.
 */

import { INT64_MAX, INT64_MIN, type Int64, toBigInt, toInt64 } from '../../lib/exact-json.ts';

/**
 * Parses a decimal integer with an optional sign; undefined for any other text, and beyond 64 bits.
 */
export function parseInt64(text: string | undefined): bigint | undefined {
  if (text === undefined || !/^[+-]?\d+$/.test(text)) return undefined;
  const value = BigInt(text.replace('+', ''));
  return value >= INT64_MIN && value <= INT64_MAX ? value : undefined;
}

/** Compares integers, for sorting in ascending order. */
export function compareInt64(a: bigint, b: bigint): number {
  return a === b ? 0 : a < b ? -1 : 1;
}

/**
 * The generation or revision after `count`. It stops at the largest int64, because Go clients could
 * not read a larger number.
 */
export function nextCount(count: Int64): Int64 {
  if (typeof count === 'number' && Math.abs(count) < Number.MAX_SAFE_INTEGER) return count + 1;
  return count >= INT64_MAX ? count : toInt64(toBigInt(count) + 1n);
}
