/**
 * The worst-case cost of an expression. It must equal upstream's estimate also where that is too
 * low or too high, since it decides which definitions are accepted.
 */

import { spend } from '../../lib/event-loop/work-budget.ts';
import { type Checked, STEPS_PER_NODE } from './checker.ts';
import { type Operand, UNBOUNDED } from './library/overload.ts';
import { CREATION_COST } from './meter.ts';
import { KEYWORDS } from './syntax/names.ts';
import { ACCUMULATOR, type Expr, type ExprOf } from './syntax/tree.ts';
import { ANY, DURATION, OPTIONAL, TIMESTAMP, type Type } from './types.ts';
import { sizeOf } from './values.ts';

/** Static knowledge about a value. */
type Bounds = {
  readonly size?: number | undefined;
  /**
   * The declared type of the value, found by following its path from the root type. `lost` if the
   * path leads to no declaration. Absent if the value is computed.
   */
  readonly place?: Type | 'lost' | undefined;
  /** The sizes in a list or map that the expression builds. */
  readonly entries?: Entries | undefined;
};
type Entries = { readonly kind: string; readonly key: number; readonly value: number };
type Estimate = Bounds & { readonly cost: number };
type Scope = ReadonlyMap<string, Bounds>;

const SCALARS = ['bool', 'int', 'uint', 'double', DURATION, TIMESTAMP];

/** The estimate for a checked expression whose variables have the sizes that `root` declares. */
export function estimateCost(checked: Checked, root: Type): number {
  return new Estimator(checked, root).estimate(checked.root, new Map()).cost;
}

class Estimator {
  readonly #checked: Checked;
  readonly #root: Type;

  constructor(checked: Checked, root: Type) {
    this.#checked = checked;
    this.#root = root;
  }

  estimate(expr: Expr, scope: Scope): Estimate {
    spend(STEPS_PER_NODE);
    const found: Estimate = this.#checked.globals.has(expr)
      ? { cost: 1, place: this.#root }
      : this.#node(expr, scope);
    const declared = sizeAt(found.place) ?? (isScalar(this.#checked.typeOf(expr)) ? 1 : undefined);
    const size = expr.kind === 'name' ? (declared ?? found.size) : (found.size ?? declared);
    return {
      ...found,
      cost: Math.min(found.cost, UNBOUNDED),
      size: size && Math.min(size, UNBOUNDED),
    };
  }

  #node(expr: Expr, scope: Scope): Estimate {
    switch (expr.kind) {
      case 'literal':
        return { cost: 0, size: sizeOf(expr.value) };
      case 'name':
        return { ...scope.get(expr.name), cost: 1 };
      case 'select':
        return this.#select(expr, scope);
      case 'call':
        return this.#call(expr, scope);
      case 'list':
      case 'map':
      case 'message': {
        const { kind, items } = expr;
        const values = items.map(({ value }) => this.estimate(value, scope));
        const keys = kind === 'map' ? items.map(({ key }) => this.estimate(key, scope)) : [];
        const entries = { kind, key: kind === 'map' ? largest(keys) : 1, value: largest(values) };
        return {
          cost: CREATION_COST[kind] + total(keys) + total(values),
          size: items.length,
          entries,
        };
      }
      case 'bind': {
        const value = this.estimate(expr.value, scope);
        const { cost, size, entries } = this.estimate(
          expr.body,
          new Map(scope).set(expr.name, value),
        );
        return { cost: CREATION_COST.list + value.cost + cost, size, entries };
      }
      case 'loop':
        return this.#loop(expr, scope);
    }
  }

  #select({ operand, field, mode }: ExprOf<'select'>, scope: Scope): Estimate {
    const holder = this.estimate(operand, scope);
    if (mode !== 'plain') return { cost: holder.cost + (mode === 'has' ? 0 : 1) };
    const { name, fields } = this.#checked.typeOf(operand);
    // `map.key` has a known size only for the attributes of a device, whose values have the type
    // `ANY`. For other maps the size is unknown.
    const place = this.#below(holder, ({ params: [, values], fields }) => {
      if (values?.name === ANY.name) return values;
      return KEYWORDS.has(field) ? undefined : fields?.(field);
    });
    return { cost: holder.cost + (name === 'map' || fields !== undefined ? 1 : 0), place };
  }

  #call(expr: ExprOf<'call'>, scope: Scope): Estimate {
    const { name, args, fitting } = this.#checked.callOf(expr);
    const found = args.map((one) => this.estimate(one, scope));
    const [first, second, third] = found as [Estimate, Estimate, Estimate];
    const cost = total(found);
    if (name === '_&&_' || name === '_||_') return { cost };
    if (name === 'dyn') return { cost: cost + 1, size: first.size, entries: first.entries };
    if (name === '_?_:_') {
      const either = { size: largest([second, third]), entries: union(second, third) };
      return { ...either, cost: first.cost + Math.max(second.cost, third.cost) };
    }
    if (name === '_[_]' && fitting.some(({ result }) => result.name !== OPTIONAL)) {
      return { ...this.#member(first), cost: cost + 1 };
    }
    const operands = args.map((one, index) => this.#operand(one, found[index] as Estimate));
    const sizes = operands.map(({ size }) => size);
    const costs = fitting.map((one) => one.estimate?.(...operands) ?? one.cost?.(...sizes) ?? 1);
    const results = fitting.flatMap((one) => one.resultSize?.(...operands) ?? []);
    return {
      cost: cost + Math.max(0, ...costs),
      size: results.length === 0 ? undefined : Math.max(...results),
      entries: name === '_+_' ? union(first, second) : undefined,
    };
  }

  #operand(expr: Expr, bounds: Bounds): Operand {
    return {
      type: this.#checked.typeOf(expr),
      size: bounds.size ?? UNBOUNDED,
      itemSize: (bounds.place && sizeAt(this.#member(bounds).place)) ?? UNBOUNDED,
      literal: expr.kind === 'literal' ? expr.value : undefined,
    };
  }

  #loop(expr: ExprOf<'loop'>, scope: Scope): Estimate {
    const range = this.estimate(expr.range, scope);
    const initial = this.estimate(expr.initial, scope);
    const isList = (range.entries?.kind ?? this.#checked.typeOf(expr.range).name) === 'list';
    const key = {
      size: range.entries?.key,
      place: this.#below(range, ({ params }) => params.at(-2)),
    };
    const bounds = [key, this.#member(range)].slice(isList ? -expr.variables.length : 0);
    const inner = new Map(scope).set(ACCUMULATOR, initial);
    for (const [index, name] of expr.variables.entries()) inner.set(name, bounds[index] ?? {});
    const step = this.estimate(expr.step, inner);
    const size = range.size ?? UNBOUNDED;
    const once = total([range, initial, this.estimate(expr.result, inner)]);
    const cost = once + size * total([this.estimate(expr.condition, inner), step]);
    return expr.initial.kind === 'literal' ? { cost } : { cost, size, entries: step.entries };
  }

  #member(holder: Bounds): Bounds {
    return {
      size: holder.entries?.value,
      place: this.#below(holder, ({ params }) => params.at(-1)),
    };
  }

  /**
   * Returns the declaration one `step` below a value's declaration. Upstream resolves the first
   * step of every path to the root type, even a step into a computed value, so this does too.
   */
  #below({ place }: Bounds, step: (type: Type) => Type | undefined): Type | 'lost' {
    if (place === undefined) return this.#root;
    return place === 'lost' ? place : (step(place) ?? 'lost');
  }
}

function sizeAt(place: Bounds['place']): number | undefined {
  return typeof place === 'object' ? (place.sizeMax ?? 0) : undefined;
}

function isScalar({ name, params }: Type): boolean {
  return name === OPTIONAL ? params.every(isScalar) : SCALARS.includes(name);
}

function total(estimates: readonly Estimate[]): number {
  return estimates.reduce((sum, { cost }) => sum + cost, 0);
}

function largest(all: readonly Bounds[]): number {
  return all.reduce((most, { size = UNBOUNDED }) => Math.max(most, size), 0);
}

function union({ entries: a }: Bounds, { entries: b }: Bounds): Entries | undefined {
  return a && b && { kind: a.kind, key: Math.max(a.key, b.key), value: Math.max(a.value, b.value) };
}
