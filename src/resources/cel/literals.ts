/**
 * Checks of literals in a well-typed tree: lists and maps have one type of items, and constant
 * patterns, durations, timestamps and format strings are valid.
 */

import { spend } from '../../lib/event-loop/work-budget.ts';
import { patternError } from '../patterns/pattern.ts';
import { type Checked, STEPS_PER_NODE } from './checker.ts';
import { clauseError, parseFormat } from './library/format.ts';
import { childrenOf, type Expr, type ExprOf, type Issue, type Item } from './syntax/tree.ts';
import { DYN, isDynamic, isSameType, type Type, typeText } from './types.ts';
import { attempt, Failure } from './values.ts';

/** The issues of all literals. */
export function literalIssues(checked: Checked): Issue[] {
  const visit = (expr: Expr, mayMix: boolean): Issue[] => {
    spend(STEPS_PER_NODE);
    const isFormat = expr.kind === 'call' && expr.name === 'format';
    const inner = childrenOf(expr).flatMap((child) => visit(child, mayMix || isFormat));
    if (expr.kind === 'call')
      return inner.concat((isFormat ? formatIssues : argumentIssues)(checked, expr));
    if (mayMix || (expr.kind !== 'list' && expr.kind !== 'map')) return inner;
    if (expr.kind === 'list') return inner.concat(mixedItems(checked, expr.items).slice(0, 1));
    const keys = expr.items.map(({ key }) => ({ value: key, isOptional: false }));
    return inner.concat(mixedItems(checked, keys), mixedItems(checked, expr.items));
  };
  return visit(checked.root, false);
}

function mixedItems(checked: Checked, items: readonly Item[]): Issue[] {
  let first: Type | undefined;
  return items.flatMap(({ value, isOptional }) => {
    const type = isOptional ? (checked.typeOf(value).params[0] ?? DYN) : checked.typeOf(value);
    first ??= type;
    if (isSameType(first, type)) return [];
    return {
      at: value.at,
      message: `expected type '${typeText(first)}' but found '${typeText(type)}'`,
    };
  });
}

function argumentIssues(checked: Checked, expr: ExprOf<'call'>): Issue[] {
  const {
    name,
    args,
    fitting: [overload],
  } = checked.callOf(expr);
  const argument = args.at(-1);
  if (argument?.kind !== 'literal' || overload === undefined) return [];
  const { at, value } = argument;
  const isInvalid =
    name === 'duration' || name === 'timestamp'
      ? attempt(overload.run, value) instanceof Failure
      : name === 'matches' && expr.isMethod && patternError(String(value)) !== undefined;
  return isInvalid ? [{ at, message: `invalid ${name} argument` }] : [];
}

function formatIssues(checked: Checked, { at, args: [text, list] }: ExprOf<'call'>): Issue[] {
  if (text?.kind !== 'literal' || list?.kind !== 'list') return [];
  const parts = attempt(parseFormat, String(text.value));
  if (parts instanceof Failure) return [{ at, message: parts.message }];
  const clauses = parts.filter((part) => typeof part !== 'string');
  const misfits = (verb: string, expr: Expr): Issue[] => {
    const type = checked.typeOf(expr);
    const message = isDynamic(type) ? undefined : clauseError(verb, type.name);
    if (message !== undefined) return [{ at: expr.at, message }];
    const members = expr.kind === 'list' || expr.kind === 'map' ? childrenOf(expr) : [];
    return members.flatMap((member) => misfits(verb, member));
  };
  for (const [index, { verb }] of clauses.entries()) {
    const item = list.items[index];
    if (item === undefined) return [{ at, message: `index ${index} out of range` }];
    const [issue] = misfits(verb, item.value);
    if (issue !== undefined) return [issue];
  }
  if (clauses.length === list.items.length) return [];
  const counts = `expected ${clauses.length}, got ${list.items.length}`;
  return [{ at, message: `too many arguments supplied to string.format (${counts})` }];
}
