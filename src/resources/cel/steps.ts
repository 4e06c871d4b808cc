/** The closures that evaluate selections, calls and the operators that may skip an operand. */

import { spend } from '../../lib/event-loop/work-budget.ts';
import type { ResolvedCall } from './checker.ts';
import { textOf } from './library/conversions.ts';
import type { Overload } from './library/overload.ts';
import { charge } from './meter.ts';
import type { ExprOf } from './syntax/tree.ts';
import {
  attempt,
  CelMap,
  Failure,
  fail,
  integerOf,
  isList,
  type List,
  NO_OVERLOAD,
  Optional,
  sizeOf,
  spendOn,
  typeNameOf,
  type Value,
} from './values.ts';

/** The values of an environment's variables. `get` may throw Failure. */
export type Variables = { get(name: string): Value | undefined };

/**
 * The state of one evaluation. Each local variable has a slot. A slot that holds a Step is a bound
 * variable that has not been evaluated yet.
 */
export type Frame = { readonly variables: Variables; readonly slots: (Value | Failure | Step)[] };

/** Evaluates one node and charges its cost. Throws Failure. */
export type Step = ((frame: Frame) => Value) & { readonly constant?: Value };

const STEPS_PER_CALL = 6;
/** Upstream's error for arguments of the wrong type does not name these functions. */
const UNNAMED = ['!_', '@in', 'contains', 'startsWith', 'endsWith', 'matches'];

/** A step that is free of cost. */
export function constantStep(constant: Value): Step {
  return Object.assign(() => constant, { constant });
}

/**
 * Selects a field or an index. If the operand is an optional value, so is the result, except that
 * `has()` always yields a bool.
 */
export function selectStep(operand: Step, key: Step, mode: ExprOf<'select'>['mode']): Step {
  const field = mode === 'plain' && typeof key.constant === 'string' ? key.constant : undefined;
  return (frame) => {
    const outer = operand(frame);
    if (field !== undefined && outer instanceof CelMap) {
      charge(1);
      const member = outer.select(field);
      return member === undefined ? fail(`no such key: ${field}`) : member;
    }
    const holder = outer instanceof Optional ? outer.value : outer;
    if (holder === undefined) return mode === 'has' ? false : outer;
    const name = key(frame);
    spendOn(name);
    const member = memberOf(holder, name);
    const isOptional = mode === 'optional' || (mode === 'plain' && outer instanceof Optional);
    if (member !== undefined || !isOptional) charge(1);
    if (mode === 'has') return member !== undefined;
    if (isOptional) return new Optional(member);
    if (member !== undefined) return member;
    return fail(`${isList(holder) ? 'index out of bounds' : 'no such key'}: ${textOf(name)}`);
  };
}

function memberOf(holder: Value, key: Value): Value | undefined {
  if (typeof key === 'object' && integerOf(key) === undefined) {
    fail(`invalid qualifier type: ${typeNameOf(key)}`);
  }
  if (!isList(holder)) return holder instanceof CelMap ? holder.select(key) : undefined;
  const index = integerOf(key);
  if (index !== undefined) return holder[Number(index)];
  const what = typeof key === 'number' ? `value ${textOf(key)}` : `type '${typeNameOf(key)}'`;
  return fail(`unsupported index ${what} in list`);
}

/**
 * Evaluates `&&` or `||`. `decisive` is false for `&&` and true for `||`. If an operand has that
 * value, it is the result, and errors of other operands are ignored.
 */
export function logicalStep(operands: readonly Step[], decisive: boolean): Step {
  return (frame) => {
    let failure: Failure | undefined;
    for (const operand of operands) {
      spend(1);
      const value = attempt(operand, frame);
      if (value === decisive) return decisive;
      if (value !== !decisive)
        failure ??= value instanceof Failure ? value : new Failure(NO_OVERLOAD);
    }
    if (failure !== undefined) throw failure;
    return !decisive;
  };
}

/** `a ? b : c`. */
export function conditionalStep(condition: Step, then: Step, otherwise: Step): Step {
  return (frame) => {
    const value = condition(frame);
    if (typeof value !== 'boolean') fail(NO_OVERLOAD);
    return (value ? then : otherwise)(frame);
  };
}

/** `or` and `orValue` of an optional. */
export function fallbackStep(name: string, optional: Step, otherwise: Step): Step {
  return (frame) => {
    const found = optional(frame);
    if (!(found instanceof Optional)) return found;
    if (found.value === undefined) return otherwise(frame);
    return name === 'or' ? found : found.value;
  };
}

/** A call of the first overload that takes the values of the arguments. */
export function callStep({ name, fitting, declared }: ResolvedCall, args: readonly Step[]): Step {
  const overloads = [...new Set([...fitting, ...declared])];
  // Upstream charges a flat cost of 1 for an operator or conversion if the type check could not
  // pick a single overload.
  const isFlat = fitting.length !== 1 && /^[_@]|^(string|bytes)$/.test(name);
  const overloadFor = (values: List): Overload => {
    for (const overload of overloads) if (takes(overload, values)) return overload;
    return fail(mismatchText(name, overloads, values));
  };
  return (frame) => {
    spend(STEPS_PER_CALL);
    const values = new Array<Value>(args.length);
    let overload: Overload;
    try {
      for (let at = 0; at < args.length; at++) {
        values[at] = (args[at] as Step)(frame);
        spendOn(values[at]);
      }
      overload = overloadFor(values);
    } catch (error) {
      charge(1);
      throw error;
    }
    const { run, actual, cost } = overload;
    if (values.length !== 2) {
      charge(isFlat ? 1 : (actual?.(...values) ?? cost?.(...values.map(sizeOf)) ?? 1));
      return run(...values);
    }
    // Most calls are binary operators, and spreading would take most of their time.
    const [a, b] = values as [Value, Value];
    charge(isFlat ? 1 : (actual?.(a, b) ?? cost?.(sizeOf(a), sizeOf(b)) ?? 1));
    return run(a, b);
  };
}

function takes({ guards }: Overload, values: List): boolean {
  for (let at = 0; at < guards.length; at++) {
    if (guards[at]?.(values[at] as Value) === false) return false;
  }
  return true;
}

function mismatchText(name: string, overloads: readonly Overload[], values: List): string {
  if (UNNAMED.includes(name) || (name === '-_' && typeof values[0] === 'string'))
    return NO_OVERLOAD;
  if (!/^[-_]|^size$/.test(name))
    return `${NO_OVERLOAD}: ${name}(${values.map(typeNameOf).join(', ')})`;
  const takesFirst = overloads.some((overload) => overload.guards[0]?.(values[0] ?? null));
  return takesFirst ? NO_OVERLOAD : `${NO_OVERLOAD}: ${name}`;
}
