/**
 * `ipFamilies` and `ipFamilyPolicy` of Services (KEP-563). Only `ipFamilyPolicy` makes a Service
 * gain or lose its secondary family; the other fields follow it, or contradict it and are refused.
 */

import { familyOf, type IpFamily } from '../../lib/ip.ts';
import { sameMeaning } from '../../resources/common/equality.ts';
import { invalid } from '../../resources/common/field-errors.ts';
import { isHeadless } from '../../resources/core/service/addresses-validation.ts';
import type { ServiceSpec } from '../../resources/generated/kinds.ts';
import type { FieldError } from '../../resources/types.ts';

const POLICY = 'spec.ipFamilyPolicy';

/** The fields with one entry per family, and their names in messages. */
const LISTS = [
  { field: 'clusterIPs', one: 'cluster IP', many: 'cluster IPs' },
  { field: 'ipFamilies', one: 'IP family', many: 'IP families' },
] as const;

/**
 * Completes `ipFamilies` and `ipFamilyPolicy` of a spec with well-formed addresses, and returns the
 * errors. `configured`: the cluster's families, the primary one first. Mutates `spec`.
 */
export function assignFamilies(
  spec: ServiceSpec,
  old: ServiceSpec | undefined,
  configured: readonly IpFamily[],
): readonly FieldError[] {
  if (old !== undefined && keepsFamilies(spec, old)) return [];
  spec.ipFamilyPolicy ??=
    old?.ipFamilyPolicy ?? (isManual(spec) ? 'RequireDualStack' : 'SingleStack');
  const isSingle = spec.ipFamilyPolicy === 'SingleStack';
  if (isSingle && old !== undefined) dropSecondary(spec, old);
  const contradictions = [
    ...(isSingle ? singleStackErrors(spec) : releaseErrors(spec, old)),
    ...inferFamilies(spec, configured),
  ];
  if (contradictions.length > 0) return contradictions;
  const available = isManual(spec) ? [...new Set([...configured, 'IPv4', 'IPv6'])] : configured;
  const errors = availabilityErrors(spec, available);
  if (errors.length > 0) return errors;
  const preferred = new Set([...(spec.ipFamilies ?? []), ...available]);
  spec.ipFamilies = [...preferred].slice(0, isSingle ? 1 : 2);
  return [];
}

/** A headless Service without a selector: the author of its endpoints decides on the families. */
function isManual(spec: ServiceSpec): boolean {
  return isHeadless(spec) && Object.keys(spec.selector ?? {}).length === 0;
}

/**
 * True if an update leaves the IP family settings unchanged, so that they need not be assigned
 * again. As a result, a PreferDualStack Service keeps its single family after the cluster has
 * gained a second one, and the update of a dual-stack Service succeeds on a node that does not
 * serve the second family yet.
 */
function keepsFamilies(spec: ServiceSpec, old: ServiceSpec): boolean {
  return (
    spec.ipFamilyPolicy !== undefined &&
    spec.ipFamilyPolicy === old.ipFamilyPolicy &&
    spec.type === old.type &&
    (spec.ipFamilyPolicy === 'PreferDualStack' || isManual(spec) === isManual(old)) &&
    LISTS.every(({ field }) => sameMeaning(spec[field], old[field]))
  );
}

/**
 * For a Service that is SingleStack, drops the secondary entry of `clusterIPs` and `ipFamilies`,
 * unless the client has changed that list.
 */
function dropSecondary(spec: ServiceSpec, old: ServiceSpec): void {
  for (const { field } of LISTS) {
    const list = spec[field] ?? [];
    if (list.length > 1 && sameMeaning(list, old[field])) spec[field] = list.slice(0, 1);
  }
}

function singleStackErrors(spec: ServiceSpec): FieldError[] {
  return LISTS.filter(({ field }) => spec[field]?.length === 2).map(({ many }) => {
    const why = `must be 'RequireDualStack' or 'PreferDualStack' when multiple ${many} are specified`;
    return invalid(POLICY, spec.ipFamilyPolicy, why);
  });
}

function releaseErrors(spec: ServiceSpec, old: ServiceSpec | undefined): FieldError[] {
  return LISTS.filter(({ field }) => spec[field]?.length === 1 && old?.[field]?.length === 2).map(
    ({ one }) =>
      invalid(POLICY, spec.ipFamilyPolicy, `must be 'SingleStack' to release the secondary ${one}`),
  );
}

/** Adds the families of given cluster IPs; returns errors for those that the cluster lacks. */
function inferFamilies(spec: ServiceSpec, configured: readonly IpFamily[]): FieldError[] {
  const errors: FieldError[] = [];
  const addresses = isHeadless(spec) ? [] : (spec.clusterIPs ?? []);
  for (const [index, family] of addresses.map(familyOf).entries()) {
    const { ipFamilies = [] } = spec;
    if (index < ipFamilies.length) continue;
    const why = `${family} is not configured on this cluster`;
    if (configured.includes(family)) spec.ipFamilies = [...ipFamilies, family];
    else errors.push(invalid(`spec.clusterIPs[${index}]`, addresses, why));
  }
  return errors;
}

function availabilityErrors(
  { ipFamilyPolicy: policy, ipFamilies = [] }: ServiceSpec,
  available: readonly string[],
): FieldError[] {
  const errors = ipFamilies.flatMap((family, index) =>
    available.includes(family)
      ? []
      : [invalid(`spec.ipFamilies[${index}]`, family, 'not configured on this cluster')],
  );
  if (policy !== 'RequireDualStack' || available.length > 1) return errors;
  const why = 'this cluster is not configured for dual-stack services';
  return [invalid(POLICY, policy, why), ...errors];
}
