/**
 * Mutable scheduling directives (KEP 3838): node selector and node affinity of a pod with
 * scheduling gates can be narrowed. Job queues choose nodes that way.
 */
import { sameMeaning } from '../../../common/equality.ts';
import { invalid } from '../../../common/field-errors.ts';
import type { NodeSelectorTerm, PodSpec } from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';

const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';

/** Refuses changes of a gated pod's node selector and node affinity that do not narrow them. */
export function validateSchedulingDirectives(spec: PodSpec, old: PodSpec): FieldError[] {
  if (!isWaiting(old)) return [];
  const { nodeSelector = {} } = spec;
  const isKept = Object.entries(old.nodeSelector ?? {}).every(
    ([key, value]) => nodeSelector[key] === value,
  );
  const why = 'only additions to spec.nodeSelector are allowed (no mutations or deletions)';
  return [
    ...(isKept ? [] : [invalid('spec.nodeSelector', spec.nodeSelector, why)]),
    ...termErrors(termsOf(spec), termsOf(old)),
  ];
}

/**
 * The new spec with the old node selector and node affinity if the pod has scheduling gates; else
 * unchanged.
 */
export function withoutSchedulingDirectives(spec: PodSpec, old: PodSpec): PodSpec {
  if (!isWaiting(old)) return spec;
  const affinity = { ...spec.affinity, nodeAffinity: old.affinity?.nodeAffinity };
  const isNone = Object.values(affinity).every((part) => part === undefined);
  return {
    ...spec,
    nodeSelector: old.nodeSelector,
    affinity: isNone && old.affinity === undefined ? undefined : affinity,
  };
}

const isWaiting = ({ schedulingGates = [] }: PodSpec): boolean => schedulingGates.length > 0;

function termsOf({ affinity }: PodSpec): readonly NodeSelectorTerm[] {
  return affinity?.nodeAffinity?.[REQUIRED]?.nodeSelectorTerms ?? [];
}

/**
 * Checks that the required terms are only narrowed. Terms are ORed, so adding a term would widen
 * the affinity. The requirements within a term are ANDed, so they may be appended.
 */
function termErrors(terms: readonly NodeSelectorTerm[], old: typeof terms): FieldError[] {
  if (old.length === 0) return [];
  const field = `spec.affinity.nodeAffinity.${REQUIRED}.nodeSelectorTerms`;
  if (terms.length !== old.length) {
    const why = 'no additions/deletions to non-empty NodeSelectorTerms list are allowed';
    return [invalid(field, terms, why)];
  }
  return terms.flatMap((term, index) => {
    const before = old[index] ?? {};
    const isNarrower = (['matchExpressions', 'matchFields'] as const).every((name) => {
      const kept = before[name] ?? [];
      return sameMeaning((term[name] ?? []).slice(0, kept.length), kept);
    });
    const why = 'only additions are allowed (no mutations or deletions)';
    return isNarrower ? [] : [invalid(`${field}[${index}]`, term, why)];
  });
}
