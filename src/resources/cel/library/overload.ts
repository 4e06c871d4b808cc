/** The declaration of a function: its signature, its implementation and its cost in one place. */

import { spend } from '../../../lib/event-loop/work-budget.ts';
import type { Extension } from '../syntax/macros.ts';
import { DYN, parseTypes, type Type } from '../types.ts';
import { attempt, Failure, isList, typeNameOf, type Value } from '../values.ts';

/** What the cost estimate knows about an argument. The sizes are upper bounds. */
export type Operand = {
  readonly type: Type;
  readonly size: number;
  readonly itemSize: number;
  readonly literal: Value | undefined;
};

type Traits<Argument> = {
  /** The cost by the sizes of the arguments. Default: 1. */
  readonly cost?: (...sizes: number[]) => number;
  /** Overrides `cost` for the static estimate. */
  readonly estimate?: (...operands: Operand[]) => number | undefined;
  /** Overrides `cost` for the cost that is charged at run time. */
  readonly actual?: (...values: Argument[]) => number;
  /** The estimated size of the result. Default: unknown. */
  readonly resultSize?: (...operands: Operand[]) => number;
  /** The extension that an expression needs in order to call this function. Default: none. */
  readonly extension?: Extension;
};

/** Tests the type of an argument at run time. Undefined if any value is accepted. */
type Guard = ((value: Value) => boolean) | undefined;

export type OverloadOptions = Traits<never>;

export type Overload = Traits<Value> & {
  readonly name: string;
  readonly isMethod: boolean;
  /** The parameter types. For a method, the first one is the type of the receiver. */
  readonly params: readonly Type[];
  readonly result: Type;
  readonly guards: readonly Guard[];
  /** Throws Failure. Must call `spend` for work beyond one native pass over its strings. */
  readonly run: (...values: Value[]) => Value;
};

/** The size of a value without a known limit, and the largest cost. */
export const UNBOUNDED = 2 ** 64;
const PARSE_STEPS_PER_CHARACTER = 40;

/** The cost of reading `size` characters. */
export const scanCost = (size: number): number => Math.ceil(size * 0.1);

/** The cost of matching a text against a regular expression. */
export const matchCost = (text: number, pattern: number): number =>
  scanCost(text + 1) * Math.ceil(pattern / 4);

/**
 * `SCANS` is the cost of a function that reads its first argument once. `COPIES` is the same for a
 * function whose result can be as large as that argument.
 */
export const SCANS: OverloadOptions = { cost: scanCost };
export const COPIES: OverloadOptions = { cost: scanCost, resultSize: ({ size }) => size };

/**
 * Declares an overload. A signature is `size(list(A)): int`, or with a leading dot a method of its
 * first parameter: `.size(list(A)): int`.
 */
export function overload(
  signature: string,
  run: (...values: never[]) => Value,
  options: OverloadOptions = {},
): Overload {
  const [, dot, name = '', params = '', returned = ''] =
    /^(\.?)([^(]+)\((.*)\): (.*)$/.exec(signature) ?? [];
  const [result = DYN] = parseTypes(returned);
  const types = parseTypes(params);
  const { cost, estimate, actual, resultSize, extension } = options;
  // All overloads get the same fields, which keeps calls fast.
  const declared = {
    name,
    isMethod: dot === '.',
    params: types,
    result,
    guards: types.map(guardOf),
    run,
    cost,
    estimate,
    actual,
    resultSize,
    extension,
  };
  // The guards ensure the types that `run` and `actual` declare.
  return declared as unknown as Overload;
}

/** Returns the run-time test for a type. In a list, only the first item's type is tested. */
function guardOf({ name, params: [item = DYN], isVariable }: Type): Guard {
  if (isVariable || name === DYN.name) return undefined;
  if (name === 'int') return isInt;
  if (name === 'string') return isString;
  if (name !== 'list') return (value) => typeNameOf(value) === name;
  const guard = guardOf(item);
  return (value) => isList(value) && (value[0] === undefined || guard?.(value[0]) !== false);
}

const isInt = (value: Value) => typeof value === 'bigint';
const isString = (value: Value) => typeof value === 'string';

/** Charges the parsing of `text` to the work budget. */
export function spendParsing(text: string): void {
  spend(text.length * PARSE_STEPS_PER_CHARACTER);
}

/** Turns a parser such as `quantity` into its test `isQuantity`: true if parsing succeeds. */
export function succeeds<Args extends Value[]>(parse: (...args: Args) => unknown) {
  return (...args: Args): boolean => !(attempt(() => parse(...args), null) instanceof Failure);
}

/** Declares `isLessThan`, `isGreaterThan` and `compareTo` by an order that returns -1, 0 or 1. */
export function orderMethods<T>(type: string, order: (a: T, b: T) => number): Overload[] {
  return [
    overload(`.isLessThan(${type}, ${type}): bool`, (a: T, b: T) => order(a, b) < 0),
    overload(`.isGreaterThan(${type}, ${type}): bool`, (a: T, b: T) => order(a, b) > 0),
    overload(`.compareTo(${type}, ${type}): int`, (a: T, b: T) => BigInt(order(a, b))),
  ];
}
