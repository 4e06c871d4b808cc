/** The label selector of a workload, Service or budget, as a list request takes it. */

import type { LabelSelector } from '../../resources/generated/kinds.ts';

const OPERATORS: Readonly<Record<string, string>> = { In: 'in', NotIn: 'notin' };

/** `spec.selector` in the syntax of `kubectl -l`; empty if there is none. */
export function selectorOf(object: object): string {
  const selector = (object as { spec?: { selector?: unknown } }).spec?.selector;
  if (typeof selector !== 'object' || selector === null || Array.isArray(selector)) return '';
  // In Services and ReplicationControllers, the selector is a plain map of labels.
  const isPlain = Object.values(selector).every((value) => typeof value === 'string');
  const { matchLabels, matchExpressions } = (
    isPlain ? { matchLabels: selector } : selector
  ) as LabelSelector;
  return [
    ...Object.entries(matchLabels ?? {}).map(([key, value]) => `${key}=${value}`),
    ...(Array.isArray(matchExpressions) ? matchExpressions : []).map(({ key, operator, values }) =>
      operator in OPERATORS
        ? `${key} ${OPERATORS[operator]} (${values?.join(',')})`
        : `${operator === 'Exists' ? '' : '!'}${key}`,
    ),
  ].join(',');
}
