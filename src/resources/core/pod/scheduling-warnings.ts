/**
 * Warnings about scheduling constraints: deprecated node labels, and selectors that match nothing.
 */

import { RENAMED_LABELS } from '../../common/labels.ts';
import { labelValueProblems } from '../../common/names-validation.ts';
import type { NodeSelectorTerm, PodSpec } from '../../generated/kinds.ts';

const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';
const PREFERRED = 'preferredDuringSchedulingIgnoredDuringExecution';
const NO_SELECTOR = 'labelSelector: a null labelSelector results in matching no pod';

/**
 * Warnings about node selector, affinity and topology spread constraints of the pod spec at
 * `field`.
 */
export function placementWarnings(spec: PodSpec, field: string): string[] {
  const { nodeAffinity } = spec.affinity ?? {};
  const nodes = `${field}.affinity.nodeAffinity`;
  return [
    ...Object.keys(spec.nodeSelector ?? {}).flatMap((key) => {
      const why = deprecationOf(key);
      return why === undefined ? [] : [`${field}.nodeSelector[${key}]: ${why}`];
    }),
    ...(nodeAffinity?.[REQUIRED]?.nodeSelectorTerms ?? []).flatMap((term, index) =>
      termWarnings(term, `${nodes}.${REQUIRED}.nodeSelectorTerms[${index}]`),
    ),
    ...(nodeAffinity?.[PREFERRED] ?? []).flatMap(({ preference }, index) => {
      const at = `${nodes}.${PREFERRED}[${index}].preference`;
      return [...termWarnings(preference, at), ...valueWarnings(preference, at)];
    }),
    ...companyWarnings(spec, field),
    ...(spec.topologySpreadConstraints ?? []).flatMap(({ topologyKey, labelSelector }, index) => {
      const at = `${field}.topologySpreadConstraints[${index}]`;
      return [
        ...keyWarnings(topologyKey, `${at}.topologyKey`),
        ...(labelSelector === undefined ? [`${at}.${NO_SELECTOR}`] : []),
      ];
    }),
  ];
}

function companyWarnings({ affinity }: PodSpec, field: string): string[] {
  return (['podAffinity', 'podAntiAffinity'] as const).flatMap((name) => {
    const at = `${field}.affinity.${name}`;
    const terms = [
      ...(affinity?.[name]?.[REQUIRED] ?? []).map(
        (term, index) => [term, `${at}.${REQUIRED}[${index}]`] as const,
      ),
      ...(affinity?.[name]?.[PREFERRED] ?? []).map(
        ({ podAffinityTerm }, index) =>
          [podAffinityTerm, `${at}.${PREFERRED}[${index}].podAffinityTerm`] as const,
      ),
    ];
    return terms
      .filter(([term]) => term?.labelSelector === undefined)
      .map(([, place]) => `${place}.${NO_SELECTOR}`);
  });
}

function termWarnings(term: NodeSelectorTerm | undefined, field: string): string[] {
  return (term?.matchExpressions ?? []).flatMap(({ key }, index) =>
    keyWarnings(key, `${field}.matchExpressions[${index}].key`),
  );
}

function valueWarnings(term: NodeSelectorTerm | undefined, field: string): string[] {
  return (term?.matchExpressions ?? []).flatMap(({ values = [] }, index) =>
    values.flatMap((value, position) =>
      labelValueProblems(value).map(
        (problem) =>
          `${field}.matchExpressions[${index}].values[${position}]: ${value} is invalid, ${problem}`,
      ),
    ),
  );
}

function keyWarnings(key: string, field: string): string[] {
  const why = deprecationOf(key);
  return why === undefined ? [] : [`${field}: ${key} is ${why}`];
}

function deprecationOf(key: string): string | undefined {
  if (!Object.hasOwn(RENAMED_LABELS, key)) return undefined;
  const [since, name] = RENAMED_LABELS[key] ?? [];
  return `deprecated since ${since}; use "${name}" instead`;
}
