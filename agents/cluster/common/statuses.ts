/** Comparison of statuses: an unchanged status is not written. Pure. */

import { withSortedKeys } from '../../../src/lib/exact-json.ts';
import { sameJson } from '../../../src/resources/common/equality.ts';

/** True when two plain values are equal, whatever the order of their keys; absent, undefined and null are alike. */
export function sameStatus(a: unknown, b: unknown): boolean {
  return sameJson(a, b);
}

/** JSON with sorted keys: equal values have equal texts. */
export function canonicalJson(value: unknown): string {
  return JSON.stringify(value, withSortedKeys);
}
