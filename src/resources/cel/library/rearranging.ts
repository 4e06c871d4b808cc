/** The functions that build a new list from a list: slice, flatten, reverse, distinct and sort. */

import { spend } from '../../../lib/event-loop/work-budget.ts';
import { allocate, CREATION_COST } from '../meter.ts';
import {
  compare,
  equals,
  fail,
  isList,
  type List,
  spendOn,
  typeNameOf,
  type Value,
} from '../values.ts';
import { ORDERED } from './operators.ts';
import {
  type Operand,
  type Overload,
  type OverloadOptions,
  overload,
  UNBOUNDED,
} from './overload.ts';

const listCost = (work: number): number => 1 + CREATION_COST.list + Math.ceil(work);

/** The operand's value (at least 0) if it is an integer literal, else `otherwise`. */
const countOf = ({ literal }: Operand, otherwise: number): number =>
  typeof literal === 'bigint' ? Math.max(0, Number(literal)) : otherwise;

/** The cost of a function whose work is proportional to the size of its result. */
function linear(
  size: (...operands: Operand[]) => number,
  actual: (...values: never[]) => number,
): OverloadOptions {
  return {
    estimate: (...operands) => listCost(size(...operands)),
    actual: (...values) => listCost(Math.max(0, actual(...values))),
    resultSize: size,
  };
}

/** Upstream charges two comparisons for each pair of items. */
const QUADRATIC: OverloadOptions = {
  cost: (size) => listCost(2 * size * size),
  resultSize: ({ size }) => size,
};

/** Declares `lists.range` and the methods that rearrange a list. */
export function rearrangingFunctions(): Overload[] {
  const sliced = linear(
    (list, start, end) => Math.max(0, countOf(end, list.size) - countOf(start, 0)),
    (list: List, start: bigint, end: bigint) => Math.min(list.length, Number(end - start)),
  );
  const whole = linear(
    ({ size }) => size,
    (list: List) => list.length,
  );
  const counted = linear((count) => countOf(count, UNBOUNDED), Number);
  return [
    overload('.slice(list(A), int, int): list(A)', slice, sliced),
    overload('.flatten(list(list(A))): list(A)', (list: List) => flatten(list, 1n), whole),
    overload('.flatten(list(dyn), int): list(dyn)', flatten, whole),
    overload('.reverse(list(A)): list(A)', (list: List) => copyOf(list).reverse(), whole),
    overload('lists.range(int): list(int)', range, counted),
    overload('.distinct(list(A)): list(A)', distinct, QUADRATIC),
    ...ORDERED.flatMap((type) => [
      overload(
        `.sort(list(${type})): list(${type})`,
        (list: List) => sortBy(list, list),
        QUADRATIC,
      ),
      overload(`.@sortByAssociatedKeys(list(A), list(${type})): list(A)`, sortBy, QUADRATIC),
    ]),
  ];
}

function copyOf(list: List): Value[] {
  allocate(list.length);
  return [...list];
}

function slice(list: List, start: bigint, end: bigint): List {
  const refuse = (why: string) => fail(`cannot slice(${start}, ${end}), ${why}`);
  if (start < 0n || end < 0n) refuse('negative indexes not supported');
  if (start > end) refuse('start index must be less than or equal to end index');
  if (end > list.length) refuse(`list is length ${list.length}`);
  allocate(Number(end - start));
  return list.slice(Number(start), Number(end));
}

function flatten(list: List, depth: bigint): List {
  if (depth < 0n) fail('level must be non-negative');
  let flat = list;
  for (let left = depth; left > 0n && flat.some(isList); left--) {
    // A list can contain the same inner list many times, so the result may be far larger than its
    // CEL cost suggests. Check the size before building it.
    spend(flat.length);
    allocate(flat.reduce((sum: number, item) => sum + (isList(item) ? item.length : 1), 0));
    flat = flat.flat();
  }
  return copyOf(flat);
}

function range(count: bigint): List {
  if (count < 0n) fail(`lists.range: size must be non-negative, got ${count}`);
  spend(Number(count));
  return Array.from({ length: Number(count) }, (_, index) => BigInt(index));
}

function distinct(list: List): List {
  const kept: Value[] = [];
  for (const item of list) {
    spend(kept.length);
    if (!kept.some((one) => equals(item, one))) kept.push(item);
  }
  return kept;
}

/** Sorts `list` by `keys`, which has one key for each item. */
function sortBy(list: List, keys: List): List {
  if (new Set(keys.map(typeNameOf)).size > 1) fail('list elements must have the same type');
  const pairs = list.map((item, index) => ({ item, key: keys[index] ?? null }));
  pairs.sort((a, b) => {
    spend(1);
    spendOn(a.key);
    return compare(a.key, b.key);
  });
  return pairs.map(({ item }) => item);
}
