/**
 * Turns a checked tree into closures. Constant lists, maps and conversions are computed once and
 * cost nothing at run time, as upstream.
 */

import { spend } from '../../lib/event-loop/work-budget.ts';
import { patternError } from '../patterns/pattern.ts';
import { type Checked, STEPS_PER_NODE } from './checker.ts';
import { typeCalled } from './library/index.ts';
import { CREATION_COST, charge, metered } from './meter.ts';
import {
  callStep,
  conditionalStep,
  constantStep,
  type Frame,
  fallbackStep,
  logicalStep,
  type Step,
  selectStep,
} from './steps.ts';
import { unescapedName } from './syntax/names.ts';
import { ACCUMULATOR, type Expr, type ExprOf, type Item, qualifiedName } from './syntax/tree.ts';
import {
  attempt,
  BuiltMap,
  CelMap,
  Failure,
  fail,
  integerOf,
  isList,
  type List,
  Optional,
  TypeValue,
  typeNameOf,
  type Value,
} from './values.ts';

export type Plan = {
  readonly step: Step;
  /** The errors of constant conversions and patterns. */
  readonly errors: readonly string[];
};

/** The slots of local variables. */
type Scope = ReadonlyMap<string, number>;

const CONVERSIONS = 'bool bytes double duration dyn int string timestamp type uint'.split(' ');
const WITH_PATTERN = ['matches', 'find', 'findAll'];
const STEPS_PER_ITERATION = 10;

/**
 * Plans the evaluation of a tree. A node with a type error is planned too: whether it works or
 * fails depends on its values at run time.
 */
export function plan(checked: Checked): Plan {
  const planner = new Planner(checked);
  return { step: planner.plan(checked.root, new Map()), errors: planner.errors };
}

/** Closures are made outside of this class, so that they do not keep the tree in memory. */
class Planner {
  readonly errors: string[] = [];
  readonly #checked: Checked;
  #slots = 0;

  constructor(checked: Checked) {
    this.#checked = checked;
  }

  /**
   * `startCost` is charged for the first element of a path such as `a.b[c]`. Upstream waives that
   * cost inside `has()`, inside an index, and in the branches of a conditional.
   */
  plan(expr: Expr, scope: Scope, startCost = 1): Step {
    spend(STEPS_PER_NODE);
    const global = this.#checked.globals.get(expr);
    if (global !== undefined) return globalStep(global, startCost);
    switch (expr.kind) {
      case 'literal':
        return constantStep(expr.value);
      case 'name': {
        const slot = scope.get(expr.name);
        return slot === undefined ? globalStep(expr.name, startCost) : localStep(slot, startCost);
      }
      case 'select': {
        const operand = this.#holder(expr.operand, scope, expr.mode === 'has' ? 0 : startCost);
        return selectStep(operand, constantStep(expr.field), expr.mode);
      }
      case 'call':
        return this.#call(expr, scope, startCost);
      case 'list':
      case 'map':
      case 'message':
        return this.#aggregate(expr, scope);
      case 'bind': {
        const slot = this.#slots++;
        const body = this.plan(expr.body, new Map(scope).set(expr.name, slot));
        return bindStep(slot, this.plan(expr.value, scope), body);
      }
      case 'loop':
        return this.#loop(expr, scope);
    }
  }

  #holder(expr: Expr, scope: Scope, startCost: number): Step {
    const isPath =
      expr.kind === 'call' ? /^_[[?]/.test(expr.name) : ['name', 'select'].includes(expr.kind);
    return isPath ? this.plan(expr, scope, startCost) : charging(startCost, this.plan(expr, scope));
  }

  #call(expr: ExprOf<'call'>, scope: Scope, startCost: number): Step {
    const call = this.#checked.callOf(expr);
    const { name } = call;
    const [a, b, c] = call.args as readonly [Expr, Expr, Expr];
    if (name === '_?_:_') {
      return conditionalStep(this.plan(a, scope), this.plan(b, scope, 0), this.plan(c, scope, 0));
    }
    if (name === '_[_]' || name === '_[?_]') {
      const mode = name === '_[_]' ? 'plain' : 'optional';
      return selectStep(this.#holder(a, scope, startCost), this.plan(b, scope, 0), mode);
    }
    const args = call.args.map((one) => this.plan(one, scope));
    const [first, second] = args as [Step, Step];
    if (name === '_&&_' || name === '_||_') return logicalStep(args, name === '_||_');
    if (call.declared.length === 0) return callStep(call, args);
    if (name === 'or' || name === 'orValue') return fallbackStep(name, first, second);
    // `@not_strictly_false` turns an error in a loop's condition into true. `loopStep` already
    // continues after such an error, so only the cost is charged here.
    if (name === '@not_strictly_false') return charging(1, first);
    if (name === '_+_' && qualifiedName(a) === ACCUMULATOR && b.kind === 'list') {
      return charging(1, appendStep(first, second));
    }
    if (name === '@in' && isList(second.constant) && second.constant.every(isHashable)) {
      return membershipStep(first, second.constant);
    }
    if (WITH_PATTERN.includes(name) && typeof second.constant === 'string') {
      const error = patternError(second.constant);
      if (error !== undefined) this.errors.push(error);
    }
    const step = callStep(call, args);
    return CONVERSIONS.includes(name) ? this.#fold(step, args) : step;
  }

  #aggregate(expr: ExprOf<'list' | 'map' | 'message'>, scope: Scope): Step {
    const { kind, items } = expr;
    const values = items.map(({ value }) => this.plan(value, scope));
    const members = items.map((item, index) => memberStep(item, values[index] as Step));
    if (kind === 'list') return this.#fold(charging(CREATION_COST.list, listStep(members)), values);
    const keys = items.map((item) =>
      'key' in item ? this.plan(item.key, scope) : constantStep(unescapedName(item.field)),
    );
    return this.#fold(charging(CREATION_COST[kind], mapStep(keys, members)), [...keys, ...values]);
  }

  #fold(step: Step, operands: readonly Step[]): Step {
    if (operands.some(({ constant }) => constant === undefined)) return step;
    const { value, error } = metered(() => step({ variables: new Map(), slots: [] }));
    if (error === undefined) return constantStep(value);
    this.errors.push(error);
    return step;
  }

  #loop(expr: ExprOf<'loop'>, scope: Scope): Step {
    const slot = this.#slots;
    const inner = new Map(scope);
    for (const name of [ACCUMULATOR, ...expr.variables]) inner.set(name, this.#slots++);
    return loopStep(slot, expr.variables.length === 2, {
      range: this.plan(expr.range, scope),
      initial: this.plan(expr.initial, scope),
      condition: this.plan(expr.condition, inner),
      step: this.plan(expr.step, inner),
      result: this.plan(expr.result, inner),
    });
  }
}

function charging(cost: number, step: Step): Step {
  return (frame) => {
    charge(cost);
    return step(frame);
  };
}

function globalStep(name: string, cost: number): Step {
  if (typeCalled(name) !== undefined) return constantStep(new TypeValue(name));
  return ({ variables }) => {
    charge(cost);
    const value = variables.get(name);
    return value === undefined ? fail(`no such attribute(s): ${name}`) : value;
  };
}

function localStep(slot: number, cost: number): Step {
  return (frame) => {
    charge(cost);
    let value = frame.slots[slot] ?? null;
    if (typeof value === 'function') {
      value = attempt(value, frame);
      frame.slots[slot] = value;
    }
    if (value instanceof Failure) throw value;
    return value;
  };
}

function bindStep(slot: number, value: Step, body: Step): Step {
  return (frame) => {
    frame.slots[slot] = value;
    return body(frame);
  };
}

/** Runs a loop. `slot` holds the accumulator, and the following slots hold the loop variables. */
function loopStep(
  slot: number,
  hasPair: boolean,
  {
    range,
    initial,
    condition,
    step,
    result,
  }: Record<'range' | 'initial' | 'condition' | 'step' | 'result', Step>,
): Step {
  return (frame) => {
    const { slots } = frame;
    const whole = range(frame);
    const items = whole instanceof CelMap ? whole.keys() : whole;
    if (!isList(items)) {
      const name = typeNameOf(items).replace('_type', '');
      fail(`got 'types.${name.charAt(0).toUpperCase()}${name.slice(1)}', expected iterable type`);
    }
    // The loop's steps modify the accumulator in place. An initial empty list or map is a constant
    // that all evaluations share, so start with a new one instead.
    const start = initial(frame);
    slots[slot] = isList(start) ? [] : start instanceof CelMap ? new BuiltMap() : start;
    for (let index = 0; index < items.length && attempt(condition, frame) !== false; index++) {
      spend(STEPS_PER_ITERATION);
      const item = items[index] ?? null;
      slots[slot + 1] = hasPair && isList(whole) ? BigInt(index) : item;
      if (hasPair) slots[slot + 2] = whole instanceof CelMap ? (whole.get(item) ?? null) : item;
      slots[slot] = attempt(step, frame);
    }
    return result(frame);
  };
}

function appendStep(accumulator: Step, items: Step): Step {
  return (frame) => {
    const list = accumulator(frame) as Value[];
    list.push(...(items(frame) as List));
    return list;
  };
}

const isHashable = (value: Value) => typeof value !== 'object' || integerOf(value) !== undefined;

function membershipStep(item: Step, list: List): Step {
  if (list.length === 0) return constantStep(false);
  const members = new BuiltMap();
  // Leave out NaN: in CEL it equals nothing, but a JavaScript Map would find it.
  for (const member of list) if (!Number.isNaN(member)) members.set(member, true);
  return (frame) => members.get(item(frame)) !== undefined;
}

/** Evaluates an item of a literal; undefined if it is left out. */
type MemberStep = (frame: Frame) => Value | undefined;

function memberStep({ isOptional }: Item, step: Step): MemberStep {
  if (!isOptional) return step;
  return (frame) => {
    const found = step(frame);
    if (found instanceof Optional) return found.value;
    return fail(`cannot initialize optional entry from non-optional ${typeNameOf(found)}`);
  };
}

function listStep(members: readonly MemberStep[]): Step {
  return (frame) => {
    spend(members.length);
    return members.map((member) => member(frame)).filter((value) => value !== undefined);
  };
}

function mapStep(keys: readonly Step[], members: readonly MemberStep[]): Step {
  return (frame) => {
    spend(members.length * STEPS_PER_ITERATION);
    const map = new BuiltMap();
    for (const [index, key] of keys.entries()) {
      const [name, value] = [key(frame), members[index]?.(frame)];
      if (value !== undefined) map.set(name, value);
    }
    return map;
  };
}
