/** `matchLabelKeys` and `mismatchLabelKeys` of a new pod become part of their label selectors. */

import { meaningOf } from '../../common/equality.ts';
import type { Pod, PodAffinityTerm } from '../../generated/kinds.ts';

type Term = Pick<PodAffinityTerm, 'labelSelector' | 'matchLabelKeys' | 'mismatchLabelKeys'>;

/** Adds a requirement for each key that is a label of the pod. Mutates. Idempotent. */
export function mergeLabelKeys({ metadata, spec }: Pod): void {
  const { podAffinity, podAntiAffinity } = spec.affinity ?? {};
  const terms: readonly (Term | undefined)[] = [
    ...[podAffinity, podAntiAffinity].flatMap((affinity) => [
      ...(affinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []),
      ...(affinity?.preferredDuringSchedulingIgnoredDuringExecution ?? []).map(
        ({ podAffinityTerm }) => podAffinityTerm,
      ),
    ]),
    ...(spec.topologySpreadConstraints ?? []),
  ];
  if (terms.length === 0) return;
  const labels = new Map(Object.entries(metadata.labels ?? {}));
  for (const term of terms) if (term !== undefined) mergeInto(term, labels);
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
