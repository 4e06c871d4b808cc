/**
 * Message literals in CEL: `Object.spec{replicas: 1}`, `JSONPatch{op: "add"}`. The library supports
 * maps only, so the expression is rewritten before it is parsed: the type name is removed, and
 * fields become keys. An optional field (`?replicas: optional`) becomes a key that marks it as
 * optional.
 */

import { toInt64 } from '../../lib/exact-json.ts';
import { unescapedName } from './language.ts';

/** A token to skip (string, comment), the head of a message, a bracket or comma, or a name. */
const TOKEN =
  /[rRbB]{0,2}(?:"""[\s\S]*?"""|'''[\s\S]*?'''|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*')|\/\/[^\n]*|(?<![\w.])(?:Object|JSONPatch)(?:\.\w+)*\s*\{|[{}[\](),]|(?:\?\s*)?[A-Za-z_]\w*(?:\s*:)?/g;
const HEAD = /^(?:Object|JSONPatch)\b[\s\S]*\{$/;
const FIELD = /^(\?)?\s*([A-Za-z_]\w*)\s*:$/;

/** Rewrites message literals to maps. */
export function messagesToMaps(expression: string): string {
  /** The brackets around the current position: true for those of a message. */
  const around: boolean[] = [];
  let startsField = false;
  return expression.replaceAll(TOKEN, (token) => {
    if (token.startsWith('//')) return token;
    const field = startsField && around.at(-1) === true ? FIELD.exec(token) : null;
    startsField = false;
    if (field !== null) {
      const [, optional = '', name = ''] = field;
      return `${JSON.stringify(optional + unescapedName(name))}:`;
    }
    if (HEAD.test(token)) {
      around.push(true);
      startsField = true;
      return '{';
    }
    if (/^[{[(]$/.test(token)) around.push(false);
    else if (/^[}\])]$/.test(token)) around.pop();
    else if (token === ',') startsField = true;
    return token;
  });
}

type OptionalValue = { hasValue(): boolean; value(): unknown };

/**
 * Converts a value of such an expression to JSON. Throws an Error for values without a JSON form.
 */
export function plainJson(value: unknown): unknown {
  if (typeof value === 'bigint') return toInt64(value);
  if (Array.isArray(value)) return value.map(plainJson);
  if (value instanceof Date) return `${value.toISOString().slice(0, 19)}Z`;
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64');
  if (typeof value !== 'object' || value === null) return value;
  const entries = value instanceof Map ? [...value] : Object.entries(value);
  const isPlain =
    value instanceof Map || [Object.prototype, null].includes(Object.getPrototypeOf(value));
  if (!isPlain) throw new Error('the value has no form in JSON');
  return Object.fromEntries(
    entries.flatMap(([key, inner]): [string, unknown][] => {
      const name = String(key);
      if (!name.startsWith('?')) return [[name, plainJson(inner)]];
      const optional = inner as OptionalValue;
      return optional.hasValue() ? [[name.slice(1), plainJson(optional.value())]] : [];
    }),
  );
}
