/**
 * Pairs the values of an updated object with the stored ones, for ratcheting and for `oldSelf`.
 * Fields are paired by name, and the items of a list of type map by their keys. The items of other
 * lists have no old value.
 */

import { spend } from '../../lib/event-loop/work-budget.ts';
import { withSortedKeys } from '../../lib/exact-json.ts';
import { isRecord } from '../../lib/is-record.ts';
import { sameJson } from '../common/equality.ts';
import type { SchemaNode } from '../schema-types.ts';
import { memberNode } from './schema.ts';

/** The work that one value charges to the event loop's work budget. */
const STEPS_PER_VALUE = 10;

/** The old value of the field `name`, given the old value of the object that holds it. */
export function oldMember(old: unknown, name: string): unknown {
  return isRecord(old) && Object.hasOwn(old, name) ? old[name] : undefined;
}

/** Returns a function that finds the old value of an item, given the old value of its list. */
export function correlated(old: unknown, node: SchemaNode): (item: unknown) => unknown {
  if (!Array.isArray(old) || node.listType !== 'map') return () => undefined;
  const byKey = new Map(old.map((item) => [keyOf(item, node), item]));
  return (item) => byKey.get(keyOf(item, node));
}

/** True if there is an old value that equals `value`. The order in a list of type map is ignored. */
export function isUnchanged(value: unknown, old: unknown, node: SchemaNode | undefined): boolean {
  spend(STEPS_PER_VALUE);
  if (old === undefined) return false;
  if (node?.listType === 'map' && Array.isArray(value) && Array.isArray(old)) {
    if (value.length !== old.length) return false;
    // Stored items may share a key, so equal lists are recognized without pairing.
    if (sameJson(value, old)) return true;
    const before = correlated(old, node);
    return value.every((item) => isUnchanged(item, before(item), node.items));
  }
  if (node === undefined || !isRecord(value) || !isRecord(old)) return sameJson(value, old);
  const names = Object.keys(value);
  return (
    names.length === Object.keys(old).length &&
    names.every((name) => isUnchanged(value[name], oldMember(old, name), memberNode(node, name)))
  );
}

/** The identity of an item, as JSON: its keys in a list of type map, else the whole item. */
export function keyOf(item: unknown, { listType, listMapKeys, items }: SchemaNode): string {
  if (listType !== 'map' || !isRecord(item)) return canonical(item);
  const keys = listMapKeys.map((key) => [
    key,
    item[key] ?? items?.properties.get(key)?.source.default,
  ]);
  return canonical(Object.fromEntries(keys));
}

/** JSON with sorted keys. */
function canonical(value: unknown): string {
  const text = JSON.stringify(value ?? null, withSortedKeys);
  spend(STEPS_PER_VALUE + text.length);
  return text;
}
