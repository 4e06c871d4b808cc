/** Validation of node affinity, pod affinity and pod anti-affinity. */

import { repeats } from '../../../common/equality.ts';
import { forbidden, invalid, required } from '../../../common/field-errors.ts';
import { dnsLabelProblems, labelKeyProblems } from '../../../common/names-validation.ts';
import {
  validateLabelSelector,
  validateNodeSelector,
  validateNodeTerm,
} from '../../../common/selectors-validation.ts';
import { validateGrammar } from '../../../common/values-validation.ts';
import type {
  Affinity,
  LabelSelector,
  NodeAffinity,
  PodAffinityTerm,
  WeightedPodAffinityTerm,
} from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';

const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';
const PREFERRED = 'preferredDuringSchedulingIgnoredDuringExecution';

/** Validates `affinity`. Absent is valid. */
export function validateAffinity(affinity: Affinity | undefined, field: string): FieldError[] {
  if (affinity === undefined) return [];
  return [
    ...nodeAffinityErrors(affinity.nodeAffinity, `${field}.nodeAffinity`),
    ...(['podAffinity', 'podAntiAffinity'] as const).flatMap((name) => [
      ...(affinity[name]?.[REQUIRED] ?? []).flatMap((term, index) =>
        termErrors(term, `${field}.${name}.${REQUIRED}[${index}]`),
      ),
      ...(affinity[name]?.[PREFERRED] ?? []).flatMap((term, index) =>
        weightedErrors(term, `${field}.${name}.${PREFERRED}[${index}]`),
      ),
    ]),
  ];
}

/** Validates `matchLabelKeys` and `mismatchLabelKeys`, which extend the label selector. */
export function validateLabelKeys(
  keys: readonly string[],
  selector: LabelSelector | undefined,
  { field, name }: { readonly field: string; readonly name: string },
): FieldError[] {
  if (keys.length === 0) return [];
  const at = `${field}.${name}`;
  if (selector === undefined) {
    return [forbidden(at, 'must not be specified when labelSelector is not set')];
  }
  const repeated = name === 'matchLabelKeys' ? repeatedKeys(selector) : new Set<string>();
  return keys.flatMap((key, index) => [
    ...validateGrammar(key, labelKeyProblems, `${at}[${index}]`),
    ...(repeated.has(key)
      ? [invalid(`${field}[${index}]`, key, `exists in both ${name} and labelSelector`)]
      : []),
  ]);
}

/** The keys that a selector has twice. In a pod, one of the two may come from `mergeLabelKeys`. */
function repeatedKeys({ matchLabels = {}, matchExpressions = [] }: LabelSelector): Set<string> {
  const keys = [...Object.keys(matchLabels), ...matchExpressions.map(({ key }) => key)];
  const isRepeated = repeats(keys);
  return new Set(keys.filter((_, index) => isRepeated[index]));
}

function nodeAffinityErrors(affinity: NodeAffinity | undefined, field: string): FieldError[] {
  const needed = affinity?.[REQUIRED];
  return [
    ...(needed === undefined ? [] : validateNodeSelector(needed, `${field}.${REQUIRED}`)),
    ...(affinity?.[PREFERRED] ?? []).flatMap(({ weight, preference }, index) => {
      const at = `${field}.${PREFERRED}[${index}]`;
      return [
        ...weightErrors(weight, at),
        ...validateNodeTerm(preference ?? {}, `${at}.preference`),
      ];
    }),
  ];
}

function termErrors(term: Partial<PodAffinityTerm>, field: string): FieldError[] {
  const { labelSelector, matchLabelKeys = [], mismatchLabelKeys = [], topologyKey = '' } = term;
  const errors = [
    ...validateLabelSelector(labelSelector, `${field}.labelSelector`),
    ...validateLabelSelector(term.namespaceSelector, `${field}.namespaceSelector`),
    ...validateLabelKeys(matchLabelKeys, labelSelector, { field, name: 'matchLabelKeys' }),
    ...validateLabelKeys(mismatchLabelKeys, labelSelector, { field, name: 'mismatchLabelKeys' }),
  ];
  const excluded = new Set(mismatchLabelKeys);
  matchLabelKeys.forEach((key, index) => {
    if (!excluded.has(key)) return;
    const why = 'exists in both matchLabelKeys and mismatchLabelKeys';
    errors.push(invalid(`${field}.matchLabelKeys[${index}]`, key, why));
  });
  for (const namespace of term.namespaces ?? []) {
    errors.push(...validateGrammar(namespace, dnsLabelProblems, `${field}.namespace`));
  }
  const at = `${field}.topologyKey`;
  if (topologyKey === '') errors.push(required(at, 'can not be empty'));
  return [...errors, ...validateGrammar(topologyKey, labelKeyProblems, at)];
}

function weightedErrors(term: WeightedPodAffinityTerm, field: string): FieldError[] {
  return [
    ...weightErrors(term.weight, field),
    ...termErrors(term.podAffinityTerm ?? {}, `${field}.podAffinityTerm`),
  ];
}

function weightErrors(weight: number | undefined, field: string): FieldError[] {
  if (weight !== undefined && weight >= 1 && weight <= 100) return [];
  return [invalid(`${field}.weight`, weight ?? 0, 'must be in the range 1-100')];
}
