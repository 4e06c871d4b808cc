/**
 * Expands macros to loops and bindings. The expansions have the operators of upstream's, since
 * type errors name them and costs count them.
 */

import type { Value } from '../values.ts';
import { ACCUMULATOR, call, type Expr, type ExprOf, FatalIssue, qualifiedName } from './tree.ts';

/**
 * Parts of the language that only some expressions have: `cel.bind`, `jsonpatch.escapeKey`, and
 * all that earlier releases of Skein accepted.
 */
export type Extension = 'bindings' | 'jsonpatch' | 'legacy';

/** The variable to which `sortBy` binds its receiver. The `@` keeps expressions from naming it. */
const SORTED = '@sorted';

/**
 * Maps `name/argument count` of each loop macro to its number of loop variables. If there are two
 * arguments after the variables, the first of them is a filter.
 */
const LOOPS: ReadonlyMap<string, number> = new Map([
  ...['all/2', 'exists/2', 'exists_one/2', 'filter/2', 'map/2', 'map/3'].map(
    (form) => [form, 1] as const,
  ),
  ...['all/3', 'exists/3', 'exists_one/3', 'existsOne/3'].map((form) => [form, 2] as const),
  ...['transformList', 'transformMap', 'transformMapEntry'].flatMap((name) => [
    [`${name}/3`, 2] as const,
    [`${name}/4`, 2] as const,
  ]),
]);

/** The expansion of a call, or the call if it is no macro. Throws FatalIssue. */
export function expandMacro(expr: ExprOf<'call'>, extensions: readonly Extension[]): Expr {
  const { at, name, isMethod, args } = expr;
  const [target, first, second, third] = args as readonly [Expr, Expr, Expr, Expr];
  if (!isMethod) {
    if (name !== 'has' || args.length !== 1) return expr;
    if (target.kind === 'select' && target.mode === 'plain') return { ...target, at, mode: 'has' };
    throw new FatalIssue(target.at, 'invalid argument to has() macro');
  }
  const form = `${name}/${args.length - 1}`;
  if (form === 'bind/3' && qualifiedName(target) === 'cel' && extensions.includes('bindings')) {
    const variable = variableOf(first, 'cel.bind() variable names must be simple identifiers');
    return { kind: 'bind', at, name: variable, value: second, body: third };
  }
  if (form === 'optMap/2' || form === 'optFlatMap/2') {
    const method = (name: string): Expr => ({ ...expr, name, args: [target] });
    const variable = variableOf(first, `${name}() variable name must be a simple identifier`);
    const bound: Expr = { kind: 'bind', at, name: variable, value: method('value'), body: second };
    const mapped = name === 'optMap' ? call(at, 'optional.of', bound) : bound;
    return call(at, '_?_:_', method('hasValue'), mapped, call(at, 'optional.none'));
  }
  if (form === 'sortBy/2') {
    const input: Expr = { kind: 'name', at, name: SORTED };
    const keys = expandLoop({ ...expr, name: 'transformList', args: [input, first, second] }, 1);
    const body: Expr = { ...expr, name: '@sortByAssociatedKeys', args: [input, keys] };
    return { kind: 'bind', at, name: SORTED, value: target, body };
  }
  const count = form === 'existsOne/2' && extensions.includes('legacy') ? 1 : LOOPS.get(form);
  if (count === undefined) return expr;
  const loop = expandLoop(expr, count);
  if (extensions.includes('legacy')) return loop;
  const [one, other] = loop.variables;
  if (one === other) throw new FatalIssue(second.at, `duplicate variable name: ${one}`);
  if (one !== '__result__') return loop;
  throw new FatalIssue(first.at, 'iteration variable overwrites accumulator variable');
}

function expandLoop({ at, name, args }: ExprOf<'call'>, count: number): ExprOf<'loop'> {
  const [range, first] = args as readonly [Expr, Expr];
  const complaint =
    name === 'map' || name === 'filter' ? 'is not an identifier' : 'must be a simple name';
  const variables = args.slice(1, 1 + count).map((one) => variableOf(one, `argument ${complaint}`));
  const [body, filter] = args.slice(1 + count).reverse() as [Expr, Expr?];
  const literal = (value: Value): Expr => ({ kind: 'literal', at, value });
  const list = (...values: Expr[]): Expr => ({
    kind: 'list',
    at,
    items: values.map((value) => ({ value, isOptional: false })),
  });
  const result: Expr = { kind: 'name', at, name: ACCUMULATOR };
  const loop = (initial: Expr, next: Expr, when = filter): ExprOf<'loop'> => {
    const step = when === undefined ? next : call(at, '_?_:_', when, next, result);
    return { kind: 'loop', at, range, variables, initial, condition: literal(true), step, result };
  };
  switch (name) {
    case 'all': {
      const condition = call(at, '@not_strictly_false', result);
      return { ...loop(literal(true), call(at, '_&&_', result, body)), condition };
    }
    case 'exists': {
      const condition = call(at, '@not_strictly_false', call(at, '!_', result));
      return { ...loop(literal(false), call(at, '_||_', result, body)), condition };
    }
    case 'exists_one':
    case 'existsOne': {
      const counting = loop(literal(0n), call(at, '_+_', result, literal(1n)), body);
      return { ...counting, result: call(at, '_==_', result, literal(1n)) };
    }
    case 'filter':
      return loop(list(), call(at, '_+_', result, list(first)), body);
    case 'map':
    case 'transformList':
      return loop(list(), call(at, '_+_', result, list(body)));
    default: {
      const entry = name === 'transformMap' ? [first, body] : [body];
      return loop({ kind: 'map', at, items: [] }, call(at, 'cel.@mapInsert', result, ...entry));
    }
  }
}

function variableOf(expr: Expr, complaint: string): string {
  if (expr.kind !== 'name') throw new FatalIssue(expr.at, complaint);
  return expr.name;
}
