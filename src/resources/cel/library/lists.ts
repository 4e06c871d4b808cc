/** Functions of lists, of lists as sets, and of optional values. */

import { spend } from '../../../lib/event-loop/work-budget.ts';
import { TIMESTAMP } from '../types.ts';
import {
  CelMap,
  checkedInt,
  compare,
  equals,
  fail,
  isList,
  type List,
  NO_OVERLOAD,
  Opaque,
  Optional,
  sizeOf,
  spendOn,
  typeNameOf,
  Uint,
  type Value,
} from '../values.ts';
import { ORDERED } from './operators.ts';
import { type Overload, type OverloadOptions, overload, scanCost } from './overload.ts';
import { Duration, FIRST_INSTANT } from './time.ts';

/** The cost of a function that reads its whole receiver, which is a list or a string. */
export const TRAVERSES: OverloadOptions = {
  actual: traversalCost,
  estimate: ({
    type: {
      params: [item],
    },
    size,
    itemSize,
  }) => {
    if (item === undefined) return scanCost(size);
    return size * (item.name === 'string' || item.name === 'bytes' ? 1 + scanCost(itemSize) : 1);
  },
};

/** Declares the functions of lists and sets. */
export function listFunctions(): Overload[] {
  const isSorted = (list: List) =>
    !list.some((item, at) => compare(list[at - 1] ?? item, item) > 0);
  const extreme = (name: string, order: number) => (list: List) => {
    if (list.length === 0) fail(`${name} called on empty list`);
    return list.reduce((best, item) => (compare(item, best) === order ? item : best));
  };
  const find = (how: 'findIndex' | 'findLastIndex') => (list: List, item: Value) =>
    BigInt(list[how]((one) => equals(one, item)));
  const isIn = (list: List) => (item: Value) => list.some((one) => equals(item, one));
  const ofSets = (name: string, passes: number, test: (a: List, b: List) => boolean) =>
    overload(`sets.${name}(list(A), list(A)): bool`, test, { cost: (a, b) => 1 + passes * a * b });
  return [
    ...ORDERED.flatMap((type) => [
      overload(`.isSorted(list(${type})): bool`, isSorted, TRAVERSES),
      overload(`.min(list(${type})): ${type}`, extreme('min', -1), TRAVERSES),
      overload(`.max(list(${type})): ${type}`, extreme('max', 1), TRAVERSES),
    ]),
    sum<bigint>(0n, (a, b) => checkedInt(a + b)),
    sum(new Uint(0n), (a, b) => new Uint(a.key + b.key)),
    sum<number>(0, (a, b) => a + b),
    sum(new Duration(0n), (a, b) => new Duration(a.key + b.key)),
    overload('.indexOf(list(A), A): int', find('findIndex'), TRAVERSES),
    overload('.lastIndexOf(list(A), A): int', find('findLastIndex'), TRAVERSES),
    ofSets('contains', 1, (a, b) => b.every(isIn(a))),
    ofSets('intersects', 1, (a, b) => b.length > 0 && a.some(isIn(b))),
    ofSets('equivalent', 2, (a, b) => b.every(isIn(a)) && a.every(isIn(b))),
  ];
}

/** Declares the functions of optional values. */
export function optionalFunctions(): Overload[] {
  const unwrap = (list: List) => {
    spend(list.length);
    const values = list.map((item) => (item instanceof Optional ? item.value : fail(NO_OVERLOAD)));
    return values.filter((value) => value !== undefined);
  };
  return [
    overload('optional.of(A): optional_type(A)', (value: Value) => new Optional(value)),
    overload(
      'optional.ofNonZeroValue(A): optional_type(A)',
      (value: Value) => new Optional(isZero(value) ? undefined : value),
    ),
    overload('optional.none(): optional_type(A)', () => new Optional()),
    overload('.hasValue(optional_type(A)): bool', ({ value }: Optional) => value !== undefined),
    overload('.value(optional_type(A)): A', ({ value }: Optional) =>
      value === undefined ? fail('optional.none() dereference') : value,
    ),
    overload('.first(list(A)): optional_type(A)', (list: List) => new Optional(list[0])),
    overload('.last(list(A)): optional_type(A)', (list: List) => new Optional(list.at(-1))),
    overload('optional.unwrap(list(optional_type(A))): list(A)', unwrap),
    overload('.unwrapOpt(list(optional_type(A))): list(A)', unwrap),
  ];
}

function sum<T extends Value>(zero: T, add: (a: T, b: T) => T): Overload {
  const type = typeNameOf(zero);
  const next = (total: T, item: T) =>
    typeNameOf(item) === type ? add(total, item) : fail(NO_OVERLOAD);
  return overload(
    `.sum(list(${type})): ${type}`,
    (list: T[]) => list.reduce(next, zero),
    TRAVERSES,
  );
}

/** Returns the CEL cost of reading a whole value, and charges that work to the work budget. */
function traversalCost(value: Value): number {
  spendOn(value);
  if (typeof value === 'string' || value instanceof Uint8Array) {
    return Math.floor(Buffer.byteLength(value) * 0.1);
  }
  if (value instanceof CelMap) {
    return (
      traversalCost(value.keys()) + traversalCost(value.keys().map((key) => value.get(key) ?? null))
    );
  }
  if (!isList(value)) return 1;
  spend(value.length * 4);
  return value.reduce((total: number, item) => total + traversalCost(item), 0);
}

function isZero(value: Value): boolean {
  if (value instanceof Uint || value instanceof Duration) return value.key === 0n;
  if (value instanceof Opaque) return value.type === TIMESTAMP && value.key === FIRST_INSTANT;
  return value === null || value === false || value === 0n || value === 0 || sizeOf(value) === 0;
}
