/** The type check: resolves names and overloads, and gives each node of a tree its type. */

import { spend } from '../../lib/event-loop/work-budget.ts';
import { overloadsOf, typeCalled } from './library/index.ts';
import type { Overload } from './library/overload.ts';
import type { Extension } from './syntax/macros.ts';
import {
  ACCUMULATOR,
  DEPTH_MAX,
  type Expr,
  type ExprOf,
  FatalIssue,
  type Issue,
  type Item,
  NOWHERE,
  qualifiedName,
} from './syntax/tree.ts';
import {
  BOOL,
  DYN,
  FAULTY,
  INT,
  Inference,
  isDynamic,
  isSameType,
  moreGeneral,
  namedType,
  OPTIONAL,
  type Type,
  typeText,
  typeVariable,
} from './types.ts';
import { typeNameOf } from './values.ts';

/** The declarations that an expression can use, besides the library. */
export type Environment = {
  /** Names may have dots. */
  readonly variables: Readonly<Record<string, Type>>;
  /** Default: none. */
  readonly extensions?: readonly Extension[];
  /** Returns the type of the message literal `name{...}`. Default: there are no message types. */
  readonly messages?: (name: string) => Type | undefined;
};

/** A call with its namespace resolved: `sets.contains(a, b)` has two arguments. */
export type ResolvedCall = {
  readonly name: string;
  readonly args: readonly Expr[];
  /**
   * `fitting` has the overloads that match the arguments' static types. `declared` has all
   * overloads with this number of arguments.
   */
  readonly fitting: readonly Overload[];
  readonly declared: readonly Overload[];
};

/**
 * A syntax tree with the results of the type check. Every node has its results, even if the check
 * reported issues.
 */
export type Checked = {
  readonly root: Expr;
  /** The nodes that name a variable of the environment or a type. */
  readonly globals: ReadonlyMap<Expr, string>;
  typeOf(expr: Expr): Type;
  callOf(expr: ExprOf<'call'>): ResolvedCall;
};

type Scope = ReadonlyMap<string, Type>;

/** The work that one pass over a tree charges per node to the event loop's work budget. */
export const STEPS_PER_NODE = 30;

/** Checks a tree. Adds to `issues`; throws FatalIssue if it is too deep. */
export function check(root: Expr, environment: Environment, issues: Issue[]): Checked {
  return new Checker(root, environment, issues);
}

class Checker implements Checked {
  readonly root: Expr;
  readonly globals = new Map<Expr, string>();
  readonly #environment: Environment;
  readonly #issues: Issue[];
  readonly #inference = new Inference();
  readonly #types = new Map<Expr, Type>();
  readonly #calls = new Map<Expr, ResolvedCall>();
  #depth = 0;

  constructor(root: Expr, environment: Environment, issues: Issue[]) {
    this.root = root;
    this.#environment = environment;
    this.#issues = issues;
    this.#check(root, new Map());
  }

  typeOf(expr: Expr): Type {
    return this.#inference.resolve(this.#types.get(expr) ?? DYN, DYN);
  }

  callOf(expr: ExprOf<'call'>): ResolvedCall {
    return this.#calls.get(expr) as ResolvedCall;
  }

  #check(expr: Expr, scope: Scope): Type {
    spend(STEPS_PER_NODE);
    if (this.#depth++ > DEPTH_MAX && !this.#environment.extensions?.includes('legacy')) {
      throw new FatalIssue(NOWHERE, 'max recursion depth exceeded');
    }
    const type = this.#global(expr, scope) ?? this.#infer(expr, scope);
    this.#depth--;
    this.#types.set(expr, type);
    return type;
  }

  #global(expr: Expr, scope: Scope): Type | undefined {
    const name = qualifiedName(expr);
    if (name === undefined || scope.has(name.split('.', 1)[0] ?? '')) return undefined;
    const { variables } = this.#environment;
    const type = Object.hasOwn(variables, name) ? variables[name] : typeCalled(name);
    if (type !== undefined) this.globals.set(expr, name);
    return type;
  }

  #infer(expr: Expr, scope: Scope): Type {
    switch (expr.kind) {
      case 'literal':
        return namedType(typeNameOf(expr.value));
      case 'name':
        return scope.get(expr.name) ?? this.#undeclared(expr);
      case 'select':
        return this.#select(expr, scope);
      case 'call':
        return this.#call(expr, scope);
      case 'list':
        return namedType('list', this.#join(expr.items.map((item) => this.#item(item, scope))));
      case 'map': {
        const keys = this.#join(expr.items.map(({ key }) => this.#check(key, scope)));
        return namedType(
          'map',
          keys,
          this.#join(expr.items.map((item) => this.#item(item, scope))),
        );
      }
      case 'message':
        return this.#message(expr, scope);
      case 'bind':
        return this.#check(
          expr.body,
          new Map(scope).set(expr.name, this.#check(expr.value, scope)),
        );
      case 'loop':
        return this.#loop(expr, scope);
    }
  }

  #select(expr: ExprOf<'select'>, scope: Scope): Type {
    const operand = this.#inference.resolve(this.#check(expr.operand, scope));
    const isOptional = operand.name === OPTIONAL;
    const type = this.#field(expr, isOptional ? (operand.params[0] ?? DYN) : operand);
    if (expr.mode === 'has') return BOOL;
    return isOptional || expr.mode === 'optional' ? namedType(OPTIONAL, type) : type;
  }

  #field({ at, field }: { at: number; field: string }, holder: Type): Type {
    if (holder.name === 'map') return holder.params[1] ?? DYN;
    if (holder.fields !== undefined) {
      return holder.fields(field) ?? this.#report(at, `undefined field '${field}'`);
    }
    if (isDynamic(holder)) this.#inference.unify([DYN], [holder]);
    else if (holder.name.startsWith('kubernetes.')) {
      this.#report(at, `unexpected failed resolution of '${holder.name}'`);
    } else this.#report(at, `type '${this.#text(holder)}' does not support field selection`);
    return DYN;
  }

  #call(expr: ExprOf<'call'>, scope: Scope): Type {
    const { extensions = [] } = this.#environment;
    const qualified = expr.isMethod ? `${qualifiedName(expr.args[0])}.${expr.name}` : '';
    const { at, name, args, isMethod } =
      overloadsOf(qualified, extensions).length === 0
        ? expr
        : { ...expr, name: qualified, args: expr.args.slice(1), isMethod: false };
    const types = args.map((one) => this.#check(one, scope));
    const named = overloadsOf(name, extensions);
    const declared = named.filter(
      (one) => one.isMethod === isMethod && one.params.length === args.length,
    );
    const fitting: Overload[] = [];
    this.#calls.set(expr, { name, args, fitting, declared });
    if (name === '_&&_' || name === '_||_') {
      return args.map((one) => this.#require(one, BOOL)).every(Boolean) ? BOOL : FAULTY;
    }
    if (named.length === 0) return this.#undeclared(expr);
    let result: Type | undefined;
    for (const overload of declared) {
      const [returned, ...params] = instantiate(overload);
      if (!this.#inference.unify(types, params)) continue;
      fitting.push(overload);
      const type = this.#inference.resolve(returned);
      result = result === undefined || isSameType(result, type) ? type : DYN;
    }
    if (result !== undefined) return result;
    const texts = types.map((type) => this.#text(type));
    const signature = `${isMethod ? `${texts.shift()}.` : ''}(${texts.join(', ')})`;
    return this.#report(at, `found no matching overload for '${name}' applied to '${signature}'`);
  }

  #item({ value, isOptional }: Item, scope: Scope): Type {
    const type = this.#check(value, scope);
    if (!isOptional || isDynamic(type)) return type;
    if (type.name === OPTIONAL) return type.params[0] ?? DYN;
    this.#require(value, namedType(OPTIONAL, type));
    return type;
  }

  #join(types: readonly Type[]): Type {
    if (types.length === 0) return typeVariable();
    return types.reduce((a, b) => (this.#inference.unify([a], [b]) ? moreGeneral(a, b) : DYN));
  }

  #message(expr: ExprOf<'message'>, scope: Scope): Type {
    const type = this.#environment.messages?.(expr.name) ?? this.#undeclared(expr);
    for (const item of expr.items) {
      const [wanted, given] = [this.#field(item, type), this.#item(item, scope)];
      if (this.#inference.unify([wanted], [given])) continue;
      const types = `is '${this.#text(wanted)}' but provided type is '${this.#text(given)}'`;
      this.#report(item.at, `expected type of field '${item.field}' ${types}`);
    }
    return type;
  }

  #loop(expr: ExprOf<'loop'>, scope: Scope): Type {
    const range = this.#inference.resolve(this.#check(expr.range, scope));
    let types: readonly Type[] = [DYN, DYN];
    if (range.name === 'map') types = range.params;
    else if (range.name === 'list') types = [INT, ...range.params].slice(-expr.variables.length);
    else if (isDynamic(range)) this.#inference.unify([DYN], [range]);
    else {
      const why = 'cannot be range of a comprehension (must be list, map, or dynamic)';
      this.#report(expr.range.at, `expression of type '${this.#text(range)}' ${why}`);
    }
    const initial = this.#check(expr.initial, scope);
    const inner = new Map(scope).set(ACCUMULATOR, initial);
    for (const [index, name] of expr.variables.entries()) inner.set(name, types[index] ?? DYN);
    this.#check(expr.condition, inner);
    this.#check(expr.step, inner);
    this.#require(expr.step, initial);
    return this.#inference.resolve(this.#check(expr.result, inner));
  }

  #require(expr: Expr, wanted: Type): boolean {
    const found = this.#types.get(expr) ?? DYN;
    if (this.#inference.unify([wanted], [found])) return true;
    this.#report(expr.at, `expected type '${this.#text(wanted)}' but found '${this.#text(found)}'`);
    return false;
  }

  #undeclared({ at, name }: { at: number; name: string }): Type {
    return this.#report(at, `undeclared reference to '${name}' (in container '')`);
  }

  #report(at: number, message: string): Type {
    this.#issues.push({ at, message });
    return FAULTY;
  }

  #text(type: Type): string {
    return typeText(this.#inference.resolve(type, DYN));
  }
}

/** The result and the parameters of an overload, with new type variables. */
function instantiate({ result, params }: Overload): [Type, ...Type[]] {
  const variables: Record<string, Type> = {};
  const copy = (type: Type): Type => {
    if (!type.isVariable)
      return type.params.length === 0 ? type : { ...type, params: type.params.map(copy) };
    const variable = variables[type.name] ?? typeVariable();
    variables[type.name] = variable;
    return variable;
  };
  return [copy(result), ...params.map(copy)];
}
