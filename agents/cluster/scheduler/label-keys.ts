/**
 * matchLabelKeys and mismatchLabelKeys. The API merges them into the selector when a pod is
 * created, so later changes of the pod's labels do not count. Pods stored by 0.5.0 lack that merge.
 * Pure.
 */

import type { LabelSelector, Pod } from '../../common/kinds.ts';

type Keyed = {
  readonly labelSelector?: LabelSelector | undefined;
  readonly matchLabelKeys?: readonly string[] | undefined;
  readonly mismatchLabelKeys?: readonly string[] | undefined;
};

/** The selector of a term or constraint of `owner`, with the label keys that it still lacks. */
export function selectorOf(
  { labelSelector, matchLabelKeys = [], mismatchLabelKeys = [] }: Keyed,
  owner: Pick<Pod, 'metadata'>,
): LabelSelector | undefined {
  if (labelSelector === undefined || matchLabelKeys.length + mismatchLabelKeys.length === 0) {
    return labelSelector;
  }
  const { matchExpressions: given = [] } = labelSelector;
  const missing = (keys: readonly string[], operator: 'In' | 'NotIn') =>
    keys.flatMap((key) => {
      const value = owner.metadata.labels?.[key];
      const isMerged = given.some(
        (one) => one.key === key && one.operator === operator && one.values?.length === 1,
      );
      return value === undefined || isMerged ? [] : [{ key, operator, values: [value] }];
    });
  const added = [...missing(matchLabelKeys, 'In'), ...missing(mismatchLabelKeys, 'NotIn')];
  return { ...labelSelector, matchExpressions: [...given, ...added] };
}
