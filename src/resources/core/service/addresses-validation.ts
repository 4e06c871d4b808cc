/**
 * Validation of a Service's cluster IPs: one or two, of the requested families; immutable once
 * assigned.
 */

import { isIPv4, isIPv6 } from 'node:net';
import { validateIp } from '../../common/addresses-validation.ts';
import { duplicate, invalid, notSupported, required } from '../../common/field-errors.ts';
import { validateOptionalChoice } from '../../common/values-validation.ts';
import type { ServiceSpec } from '../../generated/kinds.ts';
import type { FieldError } from '../../types.ts';

/** The `clusterIP` of a headless Service. */
export const HEADLESS = 'None';

const FAMILIES = ['IPv4', 'IPv6'];
const FAMILY_POLICIES = ['PreferDualStack', 'RequireDualStack', 'SingleStack'];
const UNCHANGING = 'may not change once set';

/**
 * Validates `clusterIP`, `clusterIPs`, `ipFamilies` and `ipFamilyPolicy`. Other rules cover a
 * Service without them.
 */
export function validateServiceAddresses(spec: ServiceSpec): FieldError[] {
  if (spec.type === 'ExternalName') return [];
  const list = spec.clusterIPs ?? [];
  const wrongAddresses = addressErrors(list, 'spec.clusterIPs');
  return [
    ...syncErrors(spec, 'spec.clusterIPs'),
    ...familyErrors(spec),
    ...wrongAddresses,
    ...(list.length > 2 ? [invalid('spec.clusterIPs', list, 'may only hold up to 2 values')] : []),
    // An invalid address has no family.
    ...(wrongAddresses.length > 0 ? [] : kinshipErrors(list, spec.ipFamilies ?? [])),
  ];
}

/**
 * Validates an update: the secondary address and family may be added or removed, the primary ones
 * are immutable.
 */
export function validateAddressChange(spec: ServiceSpec, old: ServiceSpec): FieldError[] {
  if (spec.type === 'ExternalName' || old.type === 'ExternalName') return [];
  const { clusterIPs: before = [], ipFamilies: familiesBefore = [] } = old;
  const { clusterIPs: after = [], ipFamilies: families = [] } = spec;
  const errors: FieldError[] = [];
  if (before.length > 0 && after.length === 0) {
    errors.push(invalid('spec.clusterIPs[0]', after, 'primary clusterIP can not be unset'));
  } else if (isReplaced(before, after, 0)) {
    errors.push(invalid('spec.clusterIPs[0]', after, UNCHANGING));
  } else if (isReplaced(before, after, 1)) {
    errors.push(invalid('spec.clusterIPs[1]', after, UNCHANGING));
  }
  // A headless Service has no cluster IP, so its IP families may change.
  if (isHeadless(spec) || isHeadless(old)) return errors;
  for (const index of [0, 1]) {
    if (!isReplaced(familiesBefore, families, index)) continue;
    errors.push(invalid(`spec.ipFamilies[${index}]`, families, UNCHANGING));
  }
  return errors;
}

/** True for a headless Service, whose DNS name resolves to its pods. */
export function isHeadless({ clusterIP, clusterIPs }: ServiceSpec): boolean {
  return clusterIP === HEADLESS || clusterIPs?.[0] === HEADLESS;
}

function isReplaced(before: readonly string[], after: readonly string[], index: number): boolean {
  const [had, has] = [before[index], after[index]];
  return had !== undefined && has !== undefined && had !== has;
}

/** `clusterIP` must equal `clusterIPs[0]`. */
function syncErrors({ clusterIP = '', clusterIPs: list = [] }: ServiceSpec, at: string) {
  if (clusterIP === '') {
    if (list.length === 0) return [];
    return [invalid(at, list, 'must be empty when `clusterIP` is not specified')];
  }
  if (list.length === 0) return [required(at)];
  return list[0] === clusterIP ? [] : [invalid(at, list, 'first value must match `clusterIP`')];
}

function familyErrors({ ipFamilies = [], ipFamilyPolicy: policy }: ServiceSpec): FieldError[] {
  const errors = ipFamilies.flatMap((family, index) => {
    const at = `spec.ipFamilies[${index}]`;
    return [
      ...(FAMILIES.includes(family) ? [] : [notSupported(at, family, FAMILIES)]),
      ...(ipFamilies.indexOf(family) < index ? [duplicate(at, family)] : []),
    ];
  });
  return [...errors, ...validateOptionalChoice(policy, FAMILY_POLICIES, 'spec.ipFamilyPolicy')];
}

function addressErrors(list: readonly string[], at: string): FieldError[] {
  return list.flatMap((address, index) => {
    if (index > 0 || address !== HEADLESS) return validateIp(address, `${at}[${index}]`);
    if (list.length === 1) return [];
    return [invalid(at, list, `'${HEADLESS}' must be the first and only value`)];
  });
}

function kinshipErrors(list: readonly string[], families: readonly string[]): FieldError[] {
  const [first = '', second] = list;
  if (first === HEADLESS) return [];
  const errors: FieldError[] = [];
  if (second !== undefined && isIPv4(first) === isIPv4(second)) {
    const why = 'may specify no more than one IP for each IP family';
    errors.push(invalid('spec.clusterIPs', list, why));
  }
  list.forEach((address, index) => {
    const family = families[index];
    const isOther = family === 'IPv4' ? isIPv6(address) : family === 'IPv6' && isIPv4(address);
    if (!isOther) return;
    const why = `expected an ${family} value as indicated by \`ipFamilies[${index}]\``;
    errors.push(invalid(`spec.clusterIPs[${index}]`, address, why));
  });
  return errors;
}
