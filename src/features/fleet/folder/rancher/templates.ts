/** Turns the Go templates in Rancher's values into placeholders, which each site fills. Pure. */

import { isRecord } from '../../../../lib/is-record.ts';
import type { Values } from '../../kinds/bundle.ts';

const LABEL_PREFIX = 'global.fleet.clusterLabels.';
/** Matches a template action. Group 1 is a literal text in backticks, and group 2 an expression. */
const ACTION = /\$\{\s*`([^`]*)`\s*\}|\$\{(?!fleet\.)([^}]*)\}/g;
const SOURCE =
  /^\.ClusterName$|^\.ClusterLabels\.(\w+)$|^(?:get|index) +\.ClusterLabels +"([\w./-]+)"$/;
const DEFAULT = /^default +"([^"\\{]*)"$/;

/**
 * Replaces templates and `global.fleet.clusterLabels.*` references with placeholders. If
 * `isTemplate` is false, only the references are replaced. Errors name the field.
 */
export function withPlaceholders(values: Values, field: string, isTemplate: boolean): Values {
  const turn = (value: unknown, path: string): unknown => {
    if (Array.isArray(value)) return value.map((item, index) => turn(item, `${path}[${index}]`));
    if (typeof value === 'string') return isTemplate ? turnText(value, path) : value;
    if (!isRecord(value)) return value;
    const entries = Object.entries(value).map(([key, inner]) => [
      turn(key, path),
      typeof inner === 'string' && inner.startsWith(LABEL_PREFIX)
        ? `\${fleet.site.labels.${inner.slice(LABEL_PREFIX.length)} | default}`
        : turn(inner, `${path}.${key}`),
    ]);
    return Object.fromEntries(entries);
  };
  return turn(values, field) as Values;
}

/**
 * Replaces the templates in one string. Rancher expands templates in the YAML text before it parses
 * that, so a label `3` that is the whole value becomes a number unless it is quoted. The filter
 * `typed` has the same effect.
 */
function turnText(text: string, path: string): string {
  return text.replace(ACTION, (action, literal: string | undefined, expression: string) => {
    if (literal !== undefined) return literal;
    const [source = '', ...filters] = expression.split('|').map((part) => part.trim());
    const isQuoted = filters.at(-1) === 'quote' && filters.pop() !== undefined;
    const [found, label, optionalLabel] = SOURCE.exec(source) ?? [];
    const [, fallback = optionalLabel && ''] = DEFAULT.exec(filters.join('|')) ?? [];
    if (found === undefined || (filters.length > 0 && !DEFAULT.test(filters.join('|'))))
      throw new Error(
        `${path}: this template is not supported. A template may use only .ClusterName and .ClusterLabels, with the functions get, index, default and quote; use valuesByLabel or valuesBySite instead, or set helm.disablePreProcess if the \${...} is meant literally`,
      );
    const key = label ?? optionalLabel;
    const isAlone = action === text;
    const parts = [
      key === undefined ? 'site.name' : `site.labels.${key}`,
      ...(fallback === undefined ? [] : [`default ${fallback}`.trim()]),
      ...(isAlone && !isQuoted && key !== undefined ? ['typed'] : []),
    ];
    const placeholder = `\${fleet.${parts.join(' | ')}}`;
    return isQuoted && !isAlone ? `"${placeholder}"` : placeholder;
  });
}
