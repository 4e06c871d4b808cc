/**
 * Validation of pod-level resources (KEP 2837), `overhead` and `resourceClaims` (dynamic resource
 * allocation).
 */

import { podAmounts, readAmounts } from '../../../common/amounts.ts';
import { repeats } from '../../../common/equality.ts';
import { addedRule, duplicate, forbidden, invalid } from '../../../common/field-errors.ts';
import { dnsLabelProblems, dnsSubdomainProblems } from '../../../common/names-validation.ts';
import { compareQuantities, formatQuantity } from '../../../common/quantity.ts';
import { podResourceNameErrors } from '../../../common/resource-names.ts';
import { validateResources } from '../../../common/resources-validation.ts';
import { validateGrammar, validateName } from '../../../common/values-validation.ts';
import type { PodResourceClaim, PodSpec, ResourceRequirements } from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';

/** Validates a pod's own resources, and its overhead. */
export function validatePodResources(spec: PodSpec, field: string): FieldError[] {
  const { resources, resourceClaims: podClaims, overhead } = spec;
  const errors = validateResources({ limits: overhead }, `${field}.overhead`);
  if (resources === undefined) return errors;
  const at = `${field}.resources`;
  if ((resources.claims ?? []).length > 0) {
    errors.push(forbidden(`${at}.claims`, 'claims may not be set for Resources at pod-level'));
  }
  return [
    ...errors,
    ...validateResources(resources, at, { podClaims, nameErrors: podResourceNameErrors }),
    ...requestErrors(spec, resources, at),
    ...addedRule(hugePageErrors(spec, resources, at)),
    ...limitErrors(spec, resources, at),
  ];
}

/** Pod-level requests must cover the sum of the containers' requests. */
function requestErrors(spec: PodSpec, { requests }: ResourceRequirements, at: string) {
  const together = podAmounts({ ...spec, resources: undefined }, 'requests');
  return [...readAmounts(requests)].flatMap(([name, amount]) => {
    const total = together.get(name);
    if (total === undefined || compareQuantities(amount, total) >= 0) return [];
    const why = `must be greater than or equal to aggregate container requests of ${formatQuantity(total)}`;
    return [invalid(`${at}.requests[${name}]`, formatQuantity(amount), why)];
  });
}

/** Pod-level limits of huge pages must cover the sum of the containers' limits. */
function hugePageErrors(spec: PodSpec, { limits }: ResourceRequirements, at: string) {
  const together = podAmounts({ ...spec, resources: undefined }, 'limits');
  return [...readAmounts(limits)].flatMap(([name, amount]) => {
    const total = name.startsWith('hugepages-') ? together.get(name) : undefined;
    if (total === undefined || compareQuantities(amount, total) >= 0) return [];
    const why = `must be greater than or equal to aggregate container limits of ${formatQuantity(total)}`;
    return [invalid(`${at}.limits[${name}]`, formatQuantity(amount), why)];
  });
}

/** A container's limit must not exceed the pod-level limit. */
function limitErrors({ containers }: PodSpec, { limits }: ResourceRequirements, at: string) {
  const ofPod = readAmounts(limits);
  return (containers ?? []).flatMap(({ resources }, index) =>
    [...readAmounts(resources?.limits)].flatMap(([name, amount]) => {
      const most = ofPod.get(name);
      if (most === undefined || compareQuantities(amount, most) <= 0) return [];
      const why = `must be less than or equal to pod limits of ${formatQuantity(most)}`;
      return [invalid(`${at}.containers[${index}][${name}].limits`, formatQuantity(amount), why)];
    }),
  );
}

/**
 * Validates `resourceClaims`: unique names, and exactly one of `resourceClaimName` and
 * `resourceClaimTemplateName`.
 */
export function validateResourceClaims(
  claims: readonly PodResourceClaim[],
  field: string,
): FieldError[] {
  const isRepeated = repeats(claims.map((claim) => claim.name));
  return claims.flatMap((claim, index) => {
    const { name = '', resourceClaimName, resourceClaimTemplateName } = claim;
    const at = `${field}[${index}]`;
    const errors = validateName(name, dnsLabelProblems, `${at}.name`);
    if (name !== '' && isRepeated[index]) errors.push(duplicate(`${at}.name`, name));
    const isMade = resourceClaimTemplateName !== undefined;
    if ((resourceClaimName !== undefined) === isMade) {
      const value = {
        Name: name,
        ResourceClaimName: resourceClaimName ?? null,
        ResourceClaimTemplateName: resourceClaimTemplateName ?? null,
      };
      const why = isMade
        ? 'at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified'
        : 'must specify one of: `resourceClaimName`, `resourceClaimTemplateName`';
      errors.push(invalid(at, value, why));
    }
    for (const part of ['resourceClaimName', 'resourceClaimTemplateName'] as const) {
      const value = claim[part];
      errors.push(...validateGrammar(value, dnsSubdomainProblems, `${at}.${part}`));
    }
    return errors;
  });
}
