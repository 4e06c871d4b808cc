/**
 * Typed interface to the library that parses, checks and evaluates CEL. It is loaded for the first
 * rule: most clusters have none and do not pay for it.
 */

import { createRequire } from 'node:module';
import { toBigInt } from '../../lib/exact-json.ts';
import { spend } from '../../lib/work-budget.ts';

/** A node of a parsed expression: an operator and its arguments. */
export type CelNode = {
  readonly op: string;
  readonly args: unknown;
  /** The type of its value; set once the expression has been checked. */
  readonly checkedType?: { readonly name: string };
  /** How the library evaluates it; set by `setMeta`. */
  readonly meta: {
    readonly evaluate: Evaluate;
    /** Of a macro: its expansion, or the function that evaluates it. */
    readonly alternate?: CelNode;
    readonly macro?: { evaluate: Evaluate };
  };
  /** Of a checked call or operator: computes the result from the values of the operands. */
  handle?: Evaluate;
  setMeta(name: 'evaluate', evaluate: Evaluate): unknown;
};

export type Evaluate = (this: unknown, ...args: unknown[]) => unknown;

export type CelProgram = {
  (context: Readonly<Record<string, unknown>>): unknown;
  check(): CelCheck;
  readonly ast: CelNode;
};

export type CelCheck = {
  readonly valid: boolean;
  /** The type of the result. */
  readonly type?: unknown;
  readonly error?: Error;
};

export type CelHandler = (...args: never[]) => unknown;

/** Types, functions and variables that expressions may use. */
export interface CelEnvironment {
  /** A child environment that can be extended; the parent is frozen from then on. */
  clone(): CelEnvironment;
  registerFunction(signature: string, handler: CelHandler): this;
  registerOperator(signature: string, handler: CelHandler): this;
  registerType(
    name: string,
    type: { readonly ctor: unknown; readonly fields: Readonly<Record<string, string>> },
  ): this;
  registerVariable(name: string, type: string): this;
  registerConstant(name: string, type: string, value: unknown): this;
  parse(expression: string): CelProgram;
  check(expression: string): CelCheck;
  getDefinitions(): { readonly functions: readonly { readonly name: string }[] };
}

type CelLibrary = {
  readonly Environment: new (options: object) => CelEnvironment;
  readonly evaluate: (expression: string) => unknown;
  readonly Optional: {
    new (): { orValue(otherwise: unknown): unknown };
    of(value: unknown): unknown;
    none(): unknown;
  };
};

const STEPS_PER_VALUE = 4;

let library: CelLibrary | undefined;

function load(): CelLibrary {
  library ??= createRequire(import.meta.url)('@marcbachmann/cel-js') as CelLibrary;
  return library;
}

/** True for the nodes of a parsed expression, false for names and values in them. */
export function isNode(value: unknown): value is CelNode {
  return typeof value === 'object' && value !== null && 'op' in value && 'args' in value;
}

/** An environment with CEL's standard functions. */
export function createEnvironment(): CelEnvironment {
  const { Environment } = load();
  return new Environment({ enableOptionalTypes: true, homogeneousAggregateLiterals: false });
}

/** A CEL duration. */
export function duration(ms: number): unknown {
  return load().evaluate(`duration("${ms.toFixed(6)}ms")`);
}

/** A CEL optional. */
export function optional(value: unknown): unknown {
  const { Optional } = load();
  return value === undefined ? Optional.none() : Optional.of(value);
}

/** The content of a CEL optional; undefined for an empty one, and for any other value. */
export function unwrapOptional(value: unknown): unknown {
  return value instanceof load().Optional ? value.orValue(undefined) : undefined;
}

/** A CEL value of type dyn: whole numbers become integers. */
export function dynamic(value: unknown): unknown {
  spend(STEPS_PER_VALUE);
  if (typeof value === 'number') return Number.isInteger(value) ? toBigInt(value) : value;
  if (Array.isArray(value)) return value.map(dynamic);
  if (typeof value !== 'object' || value === null) return value;
  const members = value as Readonly<Record<string, unknown>>;
  return new Map(Object.keys(members).map((key) => [key, dynamic(members[key])]));
}

/** Reserved words of CEL. */
export const KEYWORDS: ReadonlySet<string> = new Set(
  'true false null in as break const continue else for function if import let loop package namespace return'.split(
    ' ',
  ),
);

/**
 * The identifier of a field in CEL: characters that identifiers cannot have are escaped
 * (`__dash__`).
 */
export function escapedName(name: string): string {
  if (KEYWORDS.has(name)) return `__${name}__`;
  return name
    .replaceAll('__', '__underscores__')
    .replaceAll('.', '__dot__')
    .replaceAll('-', '__dash__')
    .replaceAll('/', '__slash__');
}

/** The field of an escaped identifier: the inverse of `escapedName`. */
export function unescapedName(name: string): string {
  const keyword = /^__(\w+)__$/.exec(name)?.[1] ?? '';
  if (KEYWORDS.has(keyword)) return keyword;
  return name
    .replaceAll('__slash__', '/')
    .replaceAll('__dash__', '-')
    .replaceAll('__dot__', '.')
    .replaceAll('__underscores__', '__');
}
