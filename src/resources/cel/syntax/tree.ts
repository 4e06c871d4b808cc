/** The syntax tree of CEL after macros are expanded, and compile errors with their positions. */

import type { Value } from '../values.ts';

/** `at` is the offset in the source that errors point to. Operators are calls: `_+_`. */
export type Expr = { readonly at: number } & (
  | { readonly kind: 'literal'; readonly value: Value }
  | { readonly kind: 'name'; readonly name: string }
  /** `a.b`, `a.?b` or `has(a.b)`. */
  | {
      readonly kind: 'select';
      readonly operand: Expr;
      readonly field: string;
      readonly mode: 'plain' | 'optional' | 'has';
    }
  /** The receiver of a method is the first of `args`. */
  | {
      readonly kind: 'call';
      readonly name: string;
      readonly isMethod: boolean;
      readonly args: readonly Expr[];
    }
  | { readonly kind: 'list'; readonly items: readonly Item[] }
  | { readonly kind: 'map'; readonly items: readonly (Item & { readonly key: Expr })[] }
  | {
      readonly kind: 'message';
      readonly name: string;
      readonly items: readonly (Item & { readonly field: string; readonly at: number })[];
    }
  /** `value` is evaluated when `body` first reads the variable. */
  | { readonly kind: 'bind'; readonly name: string; readonly value: Expr; readonly body: Expr }
  /** While `condition` holds, each iteration sets ACCUMULATOR to `step`. */
  | {
      readonly kind: 'loop';
      readonly range: Expr;
      /**
       * With one variable: the item of a list or the key of a map. With two: index and item, or key
       * and value.
       */
      readonly variables: readonly string[];
      readonly initial: Expr;
      readonly condition: Expr;
      readonly step: Expr;
      readonly result: Expr;
    }
);

export type ExprOf<K extends Expr['kind']> = Extract<Expr, { kind: K }>;

/** An item marked with `?` is left out if its optional value is empty. */
export type Item = { readonly value: Expr; readonly isOptional: boolean };

/** A compile error; `at` is NOWHERE if it is about the whole expression. */
export type Issue = { readonly at: number; readonly message: string };

/** An issue that ends the compilation. */
export class FatalIssue extends Error {
  readonly at: number;
  constructor(at: number, message: string) {
    super(message);
    this.at = at;
  }
}

export const ACCUMULATOR = '@result';
export const NOWHERE = -1;
/** Upstream's limits. */
export const DEPTH_MAX = 250;
export const ISSUES_MAX = 100;
const QUOTED_LINE_MAX = 16_384;

/** A call of a global function or an operator. */
export function call(at: number, name: string, ...args: Expr[]): Expr {
  return { kind: 'call', at, name, isMethod: false, args };
}

/** `a.b.c` for a chain of names; otherwise undefined. */
export function qualifiedName(expr: Expr | undefined): string | undefined {
  let fields = '';
  for (; expr?.kind === 'select' && expr.mode === 'plain'; expr = expr.operand) {
    fields = `.${expr.field}${fields}`;
  }
  return expr?.kind === 'name' ? expr.name + fields : undefined;
}

/** The direct subexpressions. */
export function childrenOf(expr: Expr): readonly Expr[] {
  switch (expr.kind) {
    case 'literal':
    case 'name':
      return [];
    case 'select':
      return [expr.operand];
    case 'call':
      return expr.args;
    case 'list':
    case 'message':
      return expr.items.map(({ value }) => value);
    case 'map':
      return expr.items.flatMap(({ key, value }) => [key, value]);
    case 'bind':
      return [expr.value, expr.body];
    case 'loop':
      return [expr.range, expr.initial, expr.condition, expr.step, expr.result];
  }
}

/** The issues as upstream prints them: each with its line, and a caret below the position. */
export function issuesText(source: string, issues: readonly Issue[]): string {
  const lines = source.split('\n');
  const textOf = ({ at, message }: Issue): string => {
    if (at === NOWHERE) return `ERROR: <input>:-1:0: ${message}`;
    const before = source.slice(0, at).split('\n');
    const dots = (before.at(-1) ?? '').replaceAll(/\p{ASCII}/gu, '.').replaceAll(/[^.]/gu, '．');
    const head = `ERROR: <input>:${before.length}:${dots.length + 1}: ${message}`;
    const line = (lines[before.length - 1] ?? '').replaceAll('\t', ' ');
    if (line.length > QUOTED_LINE_MAX) return head;
    return `${head}\n | ${line}\n | ${dots}${source.charCodeAt(at) > 127 ? '＾' : '^'}`;
  };
  return issues
    .slice(0, ISSUES_MAX)
    .sort((a, b) => a.at - b.at)
    .map(textOf)
    .join('\n');
}
