/** The operators of CEL, and `size`. Arithmetic on times is in time.ts. */

import { allocate } from '../meter.ts';
import {
  type BuiltMap,
  type CelMap,
  checkedInt,
  compare,
  equals,
  fail,
  type List,
  NO_OVERLOAD,
  sizeOf,
  Uint,
  unorderedLists,
  type Value,
} from '../values.ts';
import { textOf } from './conversions.ts';
import {
  type Operand,
  type Overload,
  type OverloadOptions,
  overload,
  scanCost,
  UNBOUNDED,
} from './overload.ts';

/** The types that have an order. */
export const ORDERED = 'int uint double bool duration timestamp string bytes'.split(' ');
const NUMBERS = ['int', 'uint', 'double'];

/**
 * Operators that may skip evaluating an operand, and are therefore implemented in steps.ts. Only
 * their types are declared here.
 */
const PLANNED = [
  '_?_:_(bool, A, A): A',
  '@not_strictly_false(bool): bool',
  '_[_](list(A), int): A',
  '_[_](map(K, V), K): V',
  '_[_](optional_type(list(A)), int): optional_type(A)',
  '_[_](optional_type(map(K, V)), K): optional_type(V)',
  '_[?_](list(A), int): optional_type(A)',
  '_[?_](optional_type(list(A)), int): optional_type(A)',
  '_[?_](map(K, V), K): optional_type(V)',
  '_[?_](optional_type(map(K, V)), K): optional_type(V)',
  '.or(optional_type(A), optional_type(A)): optional_type(A)',
  '.orValue(optional_type(A), A): A',
];
/** The estimated cost of `==` on the types of Kubernetes. */
const EQUALITY_COSTS: Readonly<Record<string, number>> = {
  'net.IP': 1,
  'net.CIDR': 1,
  'kubernetes.Quantity': 1,
  'kubernetes.Semver': 1,
  'kubernetes.NamedFormat': 7,
};
const COMPARES: OverloadOptions = { cost: (a, b) => scanCost(Math.min(a, b)) };

/** Declares the operators and `size`. */
export function operators(): Overload[] {
  const size = (value: Value) => BigInt(sizeOf(value));
  return [
    ...PLANNED.map((signature) => overload(signature, () => fail(NO_OVERLOAD))),
    ...arithmetic(),
    ...concatenations(),
    ...comparisons(),
    overload('!_(bool): bool', (value: boolean) => !value),
    overload('_==_(A, A): bool', equals, { ...COMPARES, estimate: equalityCost }),
    overload('_!=_(A, A): bool', (a: Value, b: Value) => !equals(a, b), COMPARES),
    overload(
      '@in(A, list(A)): bool',
      (item: Value, list: List) => list.some((one) => equals(item, one)),
      { cost: (_, list) => list },
    ),
    overload('@in(K, map(K, V)): bool', (key: Value, map: CelMap) => map.get(key) !== undefined),
    ...['string', 'bytes', 'list(A)', 'map(K, V)'].flatMap((type) => [
      overload(`size(${type}): int`, size),
      overload(`.size(${type}): int`, size),
    ]),
    overload('cel.@mapInsert(map(K, V), K, V): map(K, V)', insert),
    overload('cel.@mapInsert(map(K, V), map(K, V)): map(K, V)', (map: BuiltMap, more: CelMap) => {
      allocate(sizeOf(more) * 16);
      for (const key of more.keys()) insert(map, key, more.get(key) ?? null);
      return map;
    }),
  ];
}

function arithmetic(): Overload[] {
  const whole: Record<string, (a: bigint, b: bigint) => bigint> = {
    '+': (a, b) => a + b,
    '-': (a, b) => a - b,
    '*': (a, b) => a * b,
    '/': (a, b) => (b === 0n ? fail('division by zero') : a / b),
    // `a % -1` must overflow whenever `a / -1` does, which is for the smallest int.
    '%': (a, b) => (b === 0n ? fail('modulus by zero') : b === -1n ? checkedInt(-a) % b : a % b),
  };
  return [
    ...Object.entries(whole).flatMap(([sign, apply]) => [
      overload(`_${sign}_(int, int): int`, (a: bigint, b: bigint) => checkedInt(apply(a, b))),
      overload(`_${sign}_(uint, uint): uint`, (a: Uint, b: Uint) => new Uint(apply(a.key, b.key))),
    ]),
    overload('_+_(double, double): double', (a: number, b: number) => a + b),
    overload('_-_(double, double): double', (a: number, b: number) => a - b),
    overload('_*_(double, double): double', (a: number, b: number) => a * b),
    overload('_/_(double, double): double', (a: number, b: number) => a / b),
    overload('-_(double): double', (value: number) => -value),
    overload('-_(int): int', (value: bigint) => checkedInt(-value)),
  ];
}

function concatenations(): Overload[] {
  const resultSize = (a: Operand, b: Operand) => a.size + b.size;
  const ofText: OverloadOptions = { resultSize, cost: (a, b) => scanCost(a + b) };
  const joining =
    <T extends Value & { length: number }>(join: (a: T, b: T) => Value) =>
    (a: T, b: T) => {
      allocate(a.length + b.length);
      return join(a, b);
    };
  return [
    overload(
      '_+_(string, string): string',
      joining<string>((a, b) => a + b),
      ofText,
    ),
    overload(
      '_+_(bytes, bytes): bytes',
      joining<Uint8Array>((a, b) => Buffer.concat([a, b])),
      ofText,
    ),
    overload('_+_(list(A), list(A)): list(A)', joining(concatenate), { resultSize }),
  ];
}

/**
 * Concatenates two lists. If `a` has the list type `set` or `map`, they are merged instead: an item
 * of `b` replaces the item of `a` with the same value or keys.
 */
function concatenate(a: List, b: List): List {
  const identify = unorderedLists.get(a);
  if (identify === undefined) return a.concat(b);
  const merged = [...new Map([...a, ...b].map((item) => [identify(item), item])).values()];
  unorderedLists.set(merged, identify);
  return merged;
}

function comparisons(): Overload[] {
  const orders = { '<': [-1], '<=': [-1, 0], '>': [1], '>=': [0, 1] };
  return Object.entries(orders).flatMap(([sign, wanted]) => {
    const holds = (a: Value, b: Value) => {
      const order = compare(a, b);
      return Number.isNaN(order) ? fail('NaN values cannot be ordered') : wanted.includes(order);
    };
    return ORDERED.flatMap((left) => {
      const options = left === 'string' || left === 'bytes' ? COMPARES : {};
      const rights = NUMBERS.includes(left) ? NUMBERS : [left];
      return rights.map((right) => overload(`_${sign}_(${left}, ${right}): bool`, holds, options));
    });
  });
}

function equalityCost(a: Operand, { type, size }: Operand): number | undefined {
  if (a.type.name !== type.name) return undefined;
  if (type.name === 'kubernetes.URL') return size === UNBOUNDED ? 1 : scanCost(size);
  return EQUALITY_COSTS[type.name];
}

function insert(map: BuiltMap, key: Value, value: Value): BuiltMap {
  if (map.get(key) !== undefined) fail(`insert failed: key ${textOf(key)} already exists`);
  map.set(key, value);
  return map;
}
