/** `matchLabelKeys` and `mismatchLabelKeys` of a new pod become part of their label selectors. */

import { meaningOf, sameMeaning } from '../../common/equality.ts';
import type { Pod, PodAffinityTerm, PodSpec } from '../../generated/kinds.ts';

type Term = Pick<PodAffinityTerm, 'labelSelector' | 'matchLabelKeys' | 'mismatchLabelKeys'>;

/** Adds a requirement for each key that is a label of the pod. Mutates. Idempotent. */
export function mergeLabelKeys({ metadata, spec }: Pod): void {
  const terms = termsOf(spec);
  if (terms.length === 0) return;
  const labels = new Map(Object.entries(metadata.labels ?? {}));
  for (const term of terms) if (term !== undefined) mergeInto(term, labels);
}

/**
 * Keeps the merged requirements of `old` in an update. The manifest that a pod was created from
 * lacks them, and could otherwise not be applied again. Mutates `spec`.
 */
export function keepLabelKeys(spec: PodSpec, old: PodSpec): void {
  const before = termsOf(old);
  for (const [index, term] of termsOf(spec).entries()) {
    if (term?.labelSelector === undefined) continue;
    const { labelSelector, matchLabelKeys = [], mismatchLabelKeys = [] } = term;
    const { matchExpressions: given = [] } = labelSelector;
    const stored = before[index]?.labelSelector?.matchExpressions ?? [];
    const lacking = stored.slice(given.length);
    if (lacking.length === 0 || !sameMeaning(given, stored.slice(0, given.length))) continue;
    const areMerged = lacking.every(({ key, operator }) =>
      (operator === 'In' ? matchLabelKeys : mismatchLabelKeys).includes(key),
    );
    if (areMerged) labelSelector.matchExpressions = [...given, ...structuredClone(lacking)];
  }
}

function termsOf(spec: PodSpec): readonly (Term | undefined)[] {
  const { podAffinity, podAntiAffinity } = spec.affinity ?? {};
  return [
    ...[podAffinity, podAntiAffinity].flatMap((affinity) => [
      ...(affinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []),
      ...(affinity?.preferredDuringSchedulingIgnoredDuringExecution ?? []).map(
        ({ podAffinityTerm }) => podAffinityTerm,
      ),
    ]),
    ...(spec.topologySpreadConstraints ?? []),
  ];
}

function mergeInto(term: Term, labels: ReadonlyMap<string, string>): void {
  const { labelSelector, matchLabelKeys = [], mismatchLabelKeys = [] } = term;
  if (labelSelector === undefined) return;
  const { matchExpressions = [] } = labelSelector;
  const present = new Set(matchExpressions.map((one) => meaningOf(one)));
  const requirements = (keys: readonly string[], operator: string) =>
    [...new Set(keys)].flatMap((key) => {
      const value = labels.get(key);
      return value === undefined ? [] : [{ key, operator, values: [value] }];
    });
  const added = [
    ...requirements(matchLabelKeys, 'In'),
    ...requirements(mismatchLabelKeys, 'NotIn'),
  ].filter((one) => !present.has(meaningOf(one)));
  if (added.length > 0) labelSelector.matchExpressions = [...matchExpressions, ...added];
}
