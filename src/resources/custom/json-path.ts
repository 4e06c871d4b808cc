/**
 * JSON paths in CustomResourceDefinitions: `.spec.replicas`, `.metadata.annotations['a.b/c']`,
 * `.status.conditions[?(@.type=="Ready")].status`. Printer columns may filter lists; scale and
 * selectable fields support field access only.
 */

import { parseJson } from '../../lib/exact-json.ts';

type Step =
  | { readonly kind: 'field'; readonly name: string }
  | { readonly kind: 'index'; readonly index: number }
  | { readonly kind: 'all' }
  | {
      readonly kind: 'filter';
      readonly path: readonly Step[];
      readonly operator: string;
      readonly value: unknown;
    };

/** A parsed path. */
export type JsonPath = readonly Step[];

const FIELD = /^\.?([^.[\]\\\s]|\\.)+/;
const QUOTED = /^\[\s*(?:'((?:[^'\\]|\\.)*)'|"((?:[^"\\]|\\.)*)")\s*\]/;
const INDEX = /^\[\s*(-?\d+)\s*\]/;
const ALL = /^(?:\[\s*\*\s*\]|\.\*)/;
const FILTER = /^\[\?\(\s*@([^()=!<>\s]*)\s*(?:(==|!=|<=|>=|<|>)([^)]*))?\)\]/;

/**
 * Parses a path; undefined if it is malformed or not supported. A leading `$` and enclosing braces
 * are ignored.
 */
export function parseJsonPath(text: string): JsonPath | undefined {
  let rest = text
    .trim()
    .replace(/^\{(.*)\}$/s, '$1')
    .replace(/^\$/, '');
  const steps: Step[] = [];
  while (rest !== '' && rest !== '.') {
    const [step, length] = readStep(rest) ?? [];
    if (step === undefined || length === undefined) return undefined;
    steps.push(step);
    rest = rest.slice(length);
  }
  return steps;
}

/** The first value at a path; undefined if there is none. */
export function firstAt(value: unknown, path: JsonPath): unknown {
  return valuesAt([value], path)[0];
}

/** The field names of a path without list access; undefined for any other. */
export function fieldNames(path: JsonPath | undefined): readonly string[] | undefined {
  if (path === undefined) return undefined;
  const names = path.flatMap((step) => (step.kind === 'field' ? [step.name] : []));
  return names.length === path.length ? names : undefined;
}

function readStep(text: string): readonly [Step, number] | undefined {
  const all = ALL.exec(text);
  if (all !== null) return [{ kind: 'all' }, all[0].length];
  const quoted = QUOTED.exec(text);
  if (quoted !== null) {
    return [{ kind: 'field', name: unescaped(quoted[1] ?? quoted[2] ?? '') }, quoted[0].length];
  }
  const index = INDEX.exec(text);
  if (index !== null) return [{ kind: 'index', index: Number(index[1]) }, index[0].length];
  const filter = FILTER.exec(text);
  if (filter !== null) {
    const [whole, inner = '', operator = '', literal = 'null'] = filter;
    const path = parseJsonPath(inner);
    const value = literalOf(literal.trim());
    if (path === undefined || value === undefined) return undefined;
    return [{ kind: 'filter', path, operator, value }, whole.length];
  }
  const field = FIELD.exec(text);
  if (field === null) return undefined;
  return [{ kind: 'field', name: unescaped(field[0].replace(/^\./, '')) }, field[0].length];
}

function unescaped(text: string): string {
  return text.replaceAll(/\\(.)/g, '$1');
}

function literalOf(text: string): unknown {
  const quoted = /^'((?:[^'\\]|\\.)*)'$/.exec(text);
  if (quoted !== null) return unescaped(quoted[1] ?? '');
  try {
    return parseJson(text);
  } catch {
    return undefined;
  }
}

function valuesAt(values: readonly unknown[], path: JsonPath): readonly unknown[] {
  let found = values;
  for (const step of path) found = found.flatMap((value) => stepInto(value, step));
  return found;
}

function stepInto(value: unknown, step: Step): readonly unknown[] {
  if (typeof value !== 'object' || value === null) return [];
  switch (step.kind) {
    case 'field': {
      if (Array.isArray(value) || !Object.hasOwn(value, step.name)) return [];
      return [(value as Record<string, unknown>)[step.name]];
    }
    case 'index': {
      const item = Array.isArray(value) ? value.at(step.index) : undefined;
      return item === undefined ? [] : [item];
    }
    case 'all':
      return Object.values(value);
    case 'filter':
      return Array.isArray(value) ? value.filter((item) => passes(item, step)) : [];
  }
}

function passes(item: unknown, filter: Extract<Step, { kind: 'filter' }>): boolean {
  const found = firstAt(item, filter.path);
  if (filter.operator === '') return found !== undefined;
  // Values of different types are unequal and unordered.
  if (typeof found !== typeof filter.value) return filter.operator === '!=';
  const [left, right] = [found, filter.value] as [number, number];
  switch (filter.operator) {
    case '==':
      return left === right;
    case '!=':
      return left !== right;
    case '<':
      return left < right;
    case '<=':
      return left <= right;
    case '>':
      return left > right;
    default:
      return left >= right;
  }
}
