/** The values of CEL at run time, with their equality, order and size. */

import { spend } from '../../lib/event-loop/work-budget.ts';
import { OPTIONAL } from './types.ts';

/** An int is a bigint, a double a number. */
export type Value = null | boolean | bigint | number | string | Uint8Array | List | CelMap | Opaque;
export type List = readonly Value[];

/**
 * An evaluation error. It does not extend Error, because capturing a stack trace is slow and `all`
 * may catch thousands of failures.
 */
export class Failure {
  readonly message: string;
  constructor(message: string) {
    this.message = message;
  }
}

/** A value of a type that JavaScript lacks. */
export abstract class Opaque {
  abstract readonly type: string;
  /** Values of one type are equal, and ordered, as their keys are. */
  abstract readonly key: Value | undefined;
}

export class Uint extends Opaque {
  readonly type = 'uint';
  readonly key: bigint;
  constructor(value: bigint) {
    super();
    this.key = fitsUint(value) ? value : fail('unsigned integer overflow');
  }
}

export class TypeValue extends Opaque {
  readonly type = 'type';
  readonly key: string;
  constructor(name: string) {
    super();
    this.key = name;
  }
}

export class Optional extends Opaque {
  readonly type = OPTIONAL;
  /** Undefined if the optional is empty. */
  readonly value: Value | undefined;
  constructor(value?: Value) {
    super();
    this.value = value;
  }
  get key(): Value | undefined {
    return this.value;
  }
}

/** A map or an object. */
export abstract class CelMap {
  abstract keys(): List;
  abstract get(key: Value): Value | undefined;
  /** The value of `map[key]`, for which a map may have a default. */
  select(key: Value): Value | undefined {
    return this.get(key);
  }
}

/** A map that an expression builds. Equal numbers of different types are one key. */
export class BuiltMap extends CelMap {
  readonly #keys: Value[] = [];
  readonly #values = new Map<Value, Value>();
  keys(): List {
    return this.#keys;
  }
  get(key: Value): Value | undefined {
    return this.#values.get(integerOf(key) ?? key);
  }
  set(key: Value, value: Value): void {
    if (!this.#values.has(integerOf(key) ?? key)) this.#keys.push(key);
    this.#values.set(integerOf(key) ?? key, value);
  }
}

/** Lists of `x-kubernetes-list-type` set or map, with the function that identifies an item. */
export const unorderedLists = new WeakMap<List, (item: Value) => string>();

export const NO_OVERLOAD = 'no such overload';
export const SURROGATE = /[\ud800-\udfff]/;
const STEPS_PER_VALUE = 2;
/**
 * How many characters count as one step of the work budget. Strings are compared and copied by
 * native code, so a character costs less than a step.
 */
const CHARACTERS_PER_STEP = 8;

/** Throws a Failure. */
export function fail(message: string): never {
  throw new Failure(message);
}

/** The result of `work`, or the Failure that it throws. */
export function attempt<T, A>(work: (argument: A) => T, argument: A): T | Failure {
  try {
    return work(argument);
  } catch (error) {
    if (error instanceof Failure) return error;
    throw error;
  }
}

export const fitsInt = (value: bigint): boolean => BigInt.asIntN(64, value) === value;
export const fitsUint = (value: bigint): boolean => BigInt.asUintN(64, value) === value;
export const checkedInt = (value: bigint): bigint =>
  fitsInt(value) ? value : fail('integer overflow');
export const isList = (value: Value | undefined): value is List => Array.isArray(value);

/** The value of a whole number of any type; otherwise undefined. */
export function integerOf(value: Value): bigint | undefined {
  if (typeof value === 'bigint') return value;
  if (typeof value === 'number') return Number.isInteger(value) ? BigInt(value) : undefined;
  return value instanceof Uint ? value.key : undefined;
}

/** The name of a value's type. */
export function typeNameOf(value: Value): string {
  if (typeof value === 'string') return 'string';
  if (typeof value === 'bigint') return 'int';
  if (typeof value === 'boolean') return 'bool';
  if (typeof value === 'number') return 'double';
  if (value === null) return 'null_type';
  if (isList(value)) return 'list';
  if (value instanceof CelMap) return 'map';
  return value instanceof Opaque ? value.type : 'bytes';
}

/** The number of code points, bytes, items or entries; 1 for other values. */
export function sizeOf(value: Value): number {
  if (typeof value === 'string') {
    if (!SURROGATE.test(value)) return value.length;
    spend(value.length);
    return [...value].length;
  }
  if (typeof value !== 'object') return 1;
  if (isList(value) || value instanceof Uint8Array) return value.length;
  if (value instanceof Optional) return sizeOf(value.value ?? null);
  return value instanceof CelMap ? value.keys().length : 1;
}

/** Charges the work budget for reading a value, not counting its members. */
export function spendOn(value: Value | undefined): void {
  const isText = typeof value === 'string' || ArrayBuffer.isView(value);
  spend(STEPS_PER_VALUE + (isText ? value.length / CHARACTERS_PER_STEP : 0));
}

/** CEL's `==`: numbers by value, lists and maps by their content. */
export function equals(a: Value | undefined, b: Value | undefined): boolean {
  spendOn(a);
  if (a === undefined || b === undefined || (typeof a !== 'object' && typeof a === typeof b)) {
    return a === b;
  }
  if (isList(a)) return isList(b) && a.length === b.length && equalItems(a, b);
  if (a instanceof CelMap) {
    if (!(b instanceof CelMap) || sizeOf(a) !== sizeOf(b)) return false;
    return a.keys().every((key) => equals(a.get(key), b.get(key)));
  }
  if (a instanceof Opaque && b instanceof Opaque) return a.type === b.type && equals(a.key, b.key);
  return a === b || compare(a, b) === 0;
}

function equalItems(a: List, b: List): boolean {
  const identify = unorderedLists.get(a);
  if (identify === undefined) return a.every((item, index) => equals(item, b[index]));
  const items = new Map(a.map((item) => [identify(item), item]));
  return b.every((item) => equals(items.get(identify(item)), item));
}

/** -1, 0 or 1; NaN for values without an order. */
export function compare(a: Value, b: Value): number {
  if (typeof a === 'bigint' && typeof b === 'bigint') return a < b ? -1 : a > b ? 1 : 0;
  if (a instanceof Uint) return compare(a.key, b);
  if (b instanceof Uint) return compare(a, b.key);
  if (typeof a === 'bigint' && typeof b === 'number') return compare(Number(a), b);
  if (typeof a === 'number' && typeof b === 'bigint') return compare(a, Number(b));
  if (a === null || b === null || typeNameOf(a) !== typeNameOf(b)) return Number.NaN;
  if (a instanceof Opaque) return compare(a.key ?? null, (b as Opaque).key ?? null);
  if (a instanceof Uint8Array) return Buffer.compare(a, b as Uint8Array);
  // JavaScript orders by UTF-16 units, CEL by code points.
  if (typeof a === 'string' && typeof b === 'string' && (SURROGATE.test(a) || SURROGATE.test(b))) {
    return Buffer.compare(Buffer.from(a), Buffer.from(b));
  }
  if (typeof a === 'object') return Number.NaN;
  return a < b ? -1 : a > b ? 1 : a === b ? 0 : Number.NaN;
}
