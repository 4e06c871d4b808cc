/**
 * The order of the path elements in a field set, which is upstream's: `.`, fields by name, then
 * items by their keys, their values and their indexes. Go clients compare field sets as bytes.
 */

import { endsStep, type Steps } from '../../lib/event-loop/time-budget.ts';
import { isJsonNumber, parseJson } from '../../lib/exact-json.ts';
import type { FieldSet, MutableFieldSet } from './field-set.ts';

type Scalar = string | number | bigint;
/** A path element, with the parts by which it is compared. */
type Ranked = { readonly step: string; readonly parts: readonly Scalar[] };

/** The first characters of path elements, in order. */
const TYPES = '.fkvi';
/** A list of this length is sorted without yielding. */
const RUN_MAX = 1024;

/** `set` with its path elements in order, at every depth. */
export function* inOrder(set: FieldSet): Steps<FieldSet> {
  const ordered: MutableFieldSet = {};
  for (const step of yield* orderSteps(Object.keys(set))) {
    if (endsStep()) yield;
    ordered[step] = yield* inOrder(set[step] as FieldSet);
  }
  return ordered;
}

/** The path elements of one node, in order. */
export function* orderSteps(steps: readonly string[]): Steps<readonly string[]> {
  if (steps.length < 2) return steps;
  const ranked: Ranked[] = [];
  for (const step of steps) {
    if (endsStep()) yield;
    ranked.push({ step, parts: partsOf(step) });
  }
  return (yield* mergeSort(ranked)).map(({ step }) => step);
}

/** Numbers stay numbers, so that port 80 comes before port 443. */
function partsOf(step: string): readonly Scalar[] {
  const type = step.charAt(0);
  const rank = TYPES.indexOf(type);
  if (type === '.' || type === 'f') return [rank, step];
  // An index may have leading zeros, which JSON forbids.
  if (type === 'i') return [rank, Number(step.slice(2))];
  const value = parseJson(step.slice(2));
  const parts = type === 'k' ? Object.entries(value as object).flat() : [value];
  return [rank, ...parts.map(scalarOf)];
}

const scalarOf = (value: unknown): Scalar =>
  typeof value === 'string' || isJsonNumber(value) ? value : JSON.stringify(value);

function compareRanked({ parts: a }: Ranked, { parts: b }: Ranked): number {
  for (let at = 0; at < a.length && at < b.length; at++) {
    const [left, right] = [a[at] as Scalar, b[at] as Scalar];
    const byType = Number(typeof left === 'string') - Number(typeof right === 'string');
    if (byType !== 0) return byType;
    if (left < right) return -1;
    if (left > right) return 1;
  }
  return a.length - b.length;
}

function* mergeSort(items: Ranked[]): Steps<Ranked[]> {
  if (items.length <= RUN_MAX) return items.sort(compareRanked);
  const half = items.length >> 1;
  const left = yield* mergeSort(items.slice(0, half));
  yield;
  const right = yield* mergeSort(items.slice(half));
  const merged: Ranked[] = [];
  let taken = 0;
  for (const item of left) {
    while (taken < right.length && compareRanked(right[taken] as Ranked, item) < 0) {
      if (endsStep()) yield;
      merged.push(right[taken++] as Ranked);
    }
    if (endsStep()) yield;
    merged.push(item);
  }
  return merged.concat(right.slice(taken));
}
