/**
 * Scopes of ResourceQuotas: they restrict a quota to some pods or claims. Other kinds are in no
 * scope.
 */

import { matchesLabelSelector } from '../../common/labels.ts';
import { attributesClassesOf } from '../../common/protection.ts';
import type {
  PersistentVolumeClaim,
  Pod,
  PodAffinityTerm,
  ResourceQuotaSpec,
  ScopedResourceSelectorRequirement,
} from '../../generated/kinds.ts';
import type { KubeObject } from '../../types.ts';
import { qosClassOf } from '../pod/qos.ts';
import type { Measured } from './usage.ts';

/** True if the object is in all scopes of the quota. */
export function isInScope(
  { scopes = [], scopeSelector }: ResourceQuotaSpec,
  { group, plural }: Measured,
  object: KubeObject,
): boolean {
  const selected = scopeSelector?.matchExpressions ?? [];
  if (scopes.length === 0 && selected.length === 0) return true;
  const plain = scopes.map((scopeName) => ({ scopeName, operator: 'Exists' }));
  const requirements = [...plain, ...selected];
  if (group !== '') return false;
  if (plural === 'pods') return requirements.every((one) => meets(object as Pod, one));
  return (
    plural === 'persistentvolumeclaims' &&
    requirements.every((one) => isOfAttributesClass(object as PersistentVolumeClaim, one))
  );
}

function meets(pod: Pod, requirement: ScopedResourceSelectorRequirement): boolean {
  switch (requirement.scopeName) {
    case 'Terminating':
      return isBounded(pod);
    case 'NotTerminating':
      return !isBounded(pod);
    case 'BestEffort':
      return qosClassOf(pod) === 'BestEffort';
    case 'NotBestEffort':
      return qosClassOf(pod) !== 'BestEffort';
    case 'PriorityClass':
      return isOfClass(pod.spec.priorityClassName, requirement);
    case 'CrossNamespacePodAffinity':
      return looksAcrossNamespaces(pod);
    default:
      return false;
  }
}

/** True for a pod with a deadline: the scope Terminating. */
export function isBounded({ spec }: Pod): boolean {
  return spec.activeDeadlineSeconds !== undefined && spec.activeDeadlineSeconds >= 0;
}

function isOfAttributesClass(
  claim: PersistentVolumeClaim,
  requirement: ScopedResourceSelectorRequirement,
): boolean {
  if (requirement.scopeName !== 'VolumeAttributesClass') return false;
  const names = attributesClassesOf(claim);
  return (names.length === 0 ? [undefined] : names).some((name) => isOfClass(name, requirement));
}

function isOfClass(
  name = '',
  { scopeName, operator, values }: ScopedResourceSelectorRequirement,
): boolean {
  const labels = name === '' ? {} : { [scopeName]: name };
  return matchesLabelSelector({ matchExpressions: [{ key: scopeName, operator, values }] }, labels);
}

function looksAcrossNamespaces({ spec }: Pod): boolean {
  const { podAffinity, podAntiAffinity } = spec.affinity ?? {};
  return [podAffinity, podAntiAffinity].some((affinity) =>
    [
      ...(affinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []),
      ...(affinity?.preferredDuringSchedulingIgnoredDuringExecution ?? []).map(
        ({ podAffinityTerm }) => podAffinityTerm,
      ),
    ].some(namesNamespaces),
  );
}

function namesNamespaces({ namespaces = [], namespaceSelector }: PodAffinityTerm): boolean {
  return namespaces.length > 0 || namespaceSelector !== undefined;
}
