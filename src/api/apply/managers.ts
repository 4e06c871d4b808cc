/** The entries of metadata.managedFields: manager, operation, subresource, version and fields. */

import type { Steps } from '../../lib/event-loop/time-budget.ts';
import { isRecord } from '../../lib/is-record.ts';
import { sameJson } from '../../resources/common/equality.ts';
import type { KubeObject } from '../../resources/types.ts';
import { type FieldSet, isBare, MEMBER, type MutableFieldSet, union } from './field-set.ts';
import { inOrder } from './order.ts';
import { canonicalStep } from './path-element.ts';

/** The identity of a manager; for Apply, it does not include the version. */
export type Manager = {
  readonly manager: string;
  readonly operation: 'Apply' | 'Update';
  readonly apiVersion: string;
  readonly subresource?: string;
};

/** One entry of managedFields. */
export type Entry = Manager & {
  /** RFC 3339: when the manager last took or changed a field. */
  readonly time?: string;
  readonly fieldsType: 'FieldsV1';
  readonly fieldsV1: FieldSet;
};

/** Maximum of entries with operation Update; older ones are merged, as upstream. */
const UPDATERS_MAX = 10;
const OLD_UPDATERS = 'ancient-changes';

/** The managedFields entries of an object. */
export function entriesIn({ metadata }: KubeObject): readonly Entry[] {
  return (metadata.managedFields ?? []) as readonly Entry[];
}

/** A shallow copy without managedFields, which are often half of the work of copying and comparing. */
export function withoutEntries(object: KubeObject): KubeObject {
  const { managedFields: _entries, ...metadata } = object.metadata;
  return { ...object, metadata };
}

/** True if two entries have the same manager. */
export function sameManager(a: Manager, b: Manager): boolean {
  return (
    a.manager === b.manager &&
    a.operation === b.operation &&
    (a.subresource ?? '') === (b.subresource ?? '') &&
    (a.operation === 'Apply' || a.apiVersion === b.apiVersion)
  );
}

/** A new entry. */
export function entryOf(owner: Manager, time: string | undefined, fieldsV1: FieldSet): Entry {
  const { manager, operation, apiVersion, subresource } = owner;
  const fieldsType = 'FieldsV1';
  const entry: Entry =
    time === undefined
      ? { manager, operation, apiVersion, fieldsType, fieldsV1 }
      : { manager, operation, apiVersion, time, fieldsType, fieldsV1 };
  return subresource === undefined ? entry : { ...entry, subresource };
}

/**
 * The entries that a write starts from. A client may write managedFields itself (to take over
 * another's fields); an absent or malformed list leaves the stored entries; an empty list, or one
 * with an empty entry, clears them.
 */
export function* entriesFor(object: KubeObject, old: KubeObject): Steps<readonly Entry[]> {
  const given = object.metadata.managedFields;
  const present = entriesIn(old);
  if (given === undefined || given === present) return present;
  if (given.length === 0) return [];
  if (given.length === 1 && isRecord(given[0]) && isBare(given[0] as FieldSet)) return [];
  if (sameJson(given, present)) return present;
  const read = given.map(readEntry);
  if (!read.every((entry) => entry !== undefined)) return present;
  const entries: Entry[] = [];
  for (const entry of read) entries.push({ ...entry, fieldsV1: yield* inOrder(entry.fieldsV1) });
  return entries;
}

function readEntry(given: unknown): Entry | undefined {
  if (!isRecord(given)) return undefined;
  const { manager = '', operation, apiVersion, time, fieldsType, fieldsV1, subresource } = given;
  if (operation !== 'Apply' && operation !== 'Update') return undefined;
  if (typeof apiVersion !== 'string' || apiVersion === '') return undefined;
  if (typeof manager !== 'string' || fieldsType !== 'FieldsV1') return undefined;
  const fields = readFields(fieldsV1 ?? {});
  if (fields === undefined) return undefined;
  const named = { manager, operation, apiVersion } as const;
  const isPart = typeof subresource === 'string' && subresource !== '';
  const who: Manager = isPart ? { ...named, subresource } : named;
  return entryOf(who, typeof time === 'string' ? time : undefined, fields);
}

/** Parses a client's FieldsV1 into canonical form; undefined if it is malformed. */
function readFields(given: unknown): FieldSet | undefined {
  if (!isRecord(given)) return undefined;
  const result: MutableFieldSet = {};
  for (const key of Object.keys(given)) {
    const step = key === '.' ? key : canonicalStep(key);
    const node = key === '.' ? MEMBER : readFields(given[key]);
    if (step === undefined || node === undefined) return undefined;
    result[step] = node;
  }
  return result;
}

/**
 * Sorts entries for storage: drops empty ones, merges the oldest updates beyond the limit, and puts
 * applies first, then orders by time.
 */
export function* arrange(entries: readonly Entry[]): Steps<readonly Entry[]> {
  const owning = entries.filter(({ fieldsV1 }) => !isBare(fieldsV1));
  return (yield* withinLimit(owning)).sort(compareEntries);
}

function* withinLimit(entries: readonly Entry[]): Steps<Entry[]> {
  const updaters = entries.filter(({ operation }) => operation === 'Update');
  let excess = updaters.length - UPDATERS_MAX;
  if (excess <= 0) return [...entries];
  const isOld = ({ manager }: Entry) => Number(manager === OLD_UPDATERS);
  updaters.sort((a, b) => isOld(b) - isOld(a) || compareEntries(a, b));
  const kept = new Set(entries);
  // The oldest entry of each apiVersion absorbs the next ones, and is renamed `ancient-changes`. If
  // it absorbs none, it keeps its manager's name.
  const oldest = new Map<string, Entry>();
  for (const entry of updaters) {
    if (excess <= 0) break;
    const { apiVersion, time } = entry;
    const first = oldest.get(apiVersion);
    if (first === undefined) {
      oldest.set(apiVersion, entry);
      continue;
    }
    const who = { manager: OLD_UPDATERS, operation: 'Update', apiVersion } as const;
    const fields = yield* union(first.fieldsV1, entry.fieldsV1);
    const both = entryOf(who, time, yield* inOrder(fields));
    oldest.set(apiVersion, both);
    kept.delete(first);
    kept.delete(entry);
    kept.add(both);
    excess--;
  }
  return [...kept];
}

function compareEntries(a: Entry, b: Entry): number {
  return (
    order(a.operation, b.operation) ||
    order(a.time ?? '', b.time ?? '') ||
    order(a.manager, b.manager) ||
    order(a.apiVersion, b.apiVersion) ||
    order(a.subresource ?? '', b.subresource ?? '')
  );
}

function order(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
