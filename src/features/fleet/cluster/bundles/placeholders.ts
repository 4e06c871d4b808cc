/** Replaces placeholders in the strings of a parsed document, so that no value is read as YAML. Pure. */

import { ANY_PLACEHOLDER } from '../../../../extension/releases/placeholders.ts';
import { isRecord } from '../../../../lib/is-record.ts';
import { readYaml } from '../../../../lib/read-yaml.ts';
import { UNPACKED_BYTES_MAX } from '../../kinds/bundle-content.ts';

export const PLACEHOLDER_START = '${fleet.';

/** Group 1 is an extra `$` that escapes the placeholder. Group 2 is the expression. */
const PLACEHOLDER = /(\$?)\$\{fleet\.([^{}]{0,512})\}/g;
const WHOLE = /^\$\{fleet\.([^{}]{0,512})\}$/;
const AS_TEXT = /\|\s*text\s*$/;
const LABEL_VALUE = /^(\w[\w.-]{0,62})?$/;
/**
 * Matches a misspelt placeholder, which `PLACEHOLDER` misses: one with a space, a capital letter,
 * the wrong bracket or no closing brace.
 */
const MISSPELT = /(?<!\$)\$[{(]{1,2} {0,8}\.?fleet\.(values|site|replicas)\b[\w./-]{0,128}/i;

class ValueMissing extends Error {}

/** True if the error, or one of its causes, is that of a placeholder without a value. */
export const isValueMissing = (error: unknown): boolean =>
  error instanceof ValueMissing || (error instanceof Error && isValueMissing(error.cause));

export class Placeholders {
  /** The paths that were looked up. */
  readonly used = new Set<string>();
  readonly #scope: object;
  #charactersLeft = UNPACKED_BYTES_MAX;

  constructor(scope: object) {
    this.#scope = scope;
  }

  /**
   * Returns a copy with all placeholders filled in. A string that consists of a single placeholder
   * takes the type of its value. Throws if a placeholder has no value.
   */
  fill(value: unknown): unknown {
    if (Array.isArray(value)) return value.map((item) => this.fill(item));
    if (isRecord(value)) {
      const entries = Object.entries(value);
      return Object.fromEntries(
        entries.map(([key, item]) => [this.#fillText(key), this.fill(item)]),
      );
    }
    if (typeof value !== 'string') return value;
    const [, whole] = WHOLE.exec(value) ?? [];
    return whole === undefined || AS_TEXT.test(whole)
      ? this.#fillText(value)
      : this.#valueOf(whole);
  }

  #fillText(text: string): string {
    return text.replace(PLACEHOLDER, (all, isEscaped: string, expression: string) => {
      if (isEscaped) return all.slice(1);
      const value = this.#valueOf(expression);
      return typeof value === 'string' ? value : JSON.stringify(value);
    });
  }

  #valueOf(expression: string): unknown {
    const [path = '', ...filters] = expression.split('|').map((part) => part.trim());
    const value = filters.reduce(filtered, lookUp(this.#scope, path));
    if (value === undefined) throw new ValueMissing(`\${fleet.${path}} is not set for this site`);
    this.used.add(path);
    this.#charactersLeft -= JSON.stringify(value).length;
    if (this.#charactersLeft < 0)
      throw new Error(`the values add more than ${UNPACKED_BYTES_MAX} bytes`);
    return structuredClone(value);
  }
}

/** Names a placeholder of a parsed document that `fill` would leave as it is, and the remedy. */
export function findUnfilled(value: unknown): string | undefined {
  if (typeof value === 'string') {
    const found = value.includes('$') && MISSPELT.exec(value.replace(PLACEHOLDER, ''));
    return found ? `nothing fills "${found[0]}"; write it as \${fleet.values.name}` : undefined;
  }
  if (typeof value !== 'object' || value === null) return undefined;
  const { kind, data, binaryData } = value as Record<string, unknown>;
  const encoded = kind === 'Secret' ? data : binaryData;
  for (const [key, text] of Object.entries(isRecord(encoded) ? encoded : {})) {
    const [found] = Buffer.from(String(text), 'base64').toString().match(ANY_PLACEHOLDER) ?? [];
    if (found)
      return `nothing fills ${found} in the base64 of ${key}, as secretGenerator makes it; write a Secret with stringData`;
  }
  for (const [key, inner] of Object.entries(value)) {
    const found = findUnfilled(key) ?? findUnfilled(inner);
    if (found) return found;
  }
  return undefined;
}

function filtered(value: unknown, filter: string): unknown {
  if (filter === 'text') return value;
  if (filter === 'typed')
    return typeof value === 'string' && LABEL_VALUE.test(value) ? readYaml(value) : value;
  const [found, fallback = ''] = /^default(?: +(.*))?$/.exec(filter) ?? [];
  if (!found) throw new Error(`a placeholder has "| ${filter}"; expected default, text or typed`);
  return value === undefined || value === '' ? fallback : value;
}

/** Looks up a dotted path. The last key may itself contain dots, as label keys do. */
function lookUp(scope: unknown, path: string): unknown {
  if (!isRecord(scope)) return undefined;
  if (Object.hasOwn(scope, path)) return scope[path];
  const [first = '', ...rest] = path.split('.');
  return Object.hasOwn(scope, first) ? lookUp(scope[first], rest.join('.')) : undefined;
}
