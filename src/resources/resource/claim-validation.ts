/** Validation of the spec of ResourceClaims and their templates. */

import { alternativesOf } from '../common/device-claims.ts';
import { invalid, notSupported, required } from '../common/field-errors.ts';
import { labelKeyProblems, labelValueProblems } from '../common/names-validation.ts';
import {
  validateChoice,
  validateDnsSubdomain,
  validateOptionalChoice,
  validateOptionalName,
} from '../common/values-validation.ts';
import type {
  DeviceClaimConfiguration,
  DeviceRequest,
  DeviceToleration,
  ExactDeviceRequest,
  ResourceClaimSpec,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import {
  TAINT_EFFECTS,
  uniqueName,
  validateConfiguration,
  validateLabelName,
  validateList,
  validateQualifiedName,
  validateSelector,
} from './devices-validation.ts';

const SUBREQUESTS_MAX = 8;
const TOLERATIONS_MAX = 16;
const ONE_FORM = 'exactly one of `exactly` or `firstAvailable` is required';
const NO_REQUEST =
  "must be the name of a request in the claim or the name of a request and a subrequest separated by '/'";

/** Validates the spec of a claim at the path `at`. */
export function validateClaimSpec(spec: ResourceClaimSpec, at: string): FieldError[] {
  const { requests, constraints, config } = spec.devices ?? {};
  const names = requestNames(spec);
  return [
    ...validateList(requests, `${at}.devices.requests`, {
      each: validateRequest,
      unique: uniqueName,
    }),
    ...validateList(constraints, `${at}.devices.constraints`, {
      each: (constraint, field) => [
        ...validateReferences(constraint.requests, `${field}.requests`, names),
        ...validateMatchAttribute(constraint.matchAttribute, `${field}.matchAttribute`),
      ],
    }),
    ...validateList(config, `${at}.devices.config`, {
      each: (entry, field) => validateClaimConfiguration(entry, field, names),
    }),
  ];
}

/** The names by which requests and subrequests can be referred to. */
export function requestNames({ devices }: ResourceClaimSpec): ReadonlySet<string> {
  const all = (devices?.requests ?? []).flatMap((request) => [request, ...alternativesOf(request)]);
  return new Set(all.map(({ name }) => name));
}

/** Validates a reference to one of `names`. */
export function validateReference(
  name: string,
  at: string,
  names: ReadonlySet<string>,
): FieldError[] {
  const parts = name.split('/', 3);
  const errors = parts.length > 2 ? [] : parts.flatMap((part) => validateLabelName(part, at));
  return names.has(name) ? errors : [...errors, invalid(at, name, NO_REQUEST)];
}

/** Validates a configuration entry. The requests that it applies to must be among `names`. */
export function validateClaimConfiguration(
  entry: DeviceClaimConfiguration,
  at: string,
  names: ReadonlySet<string>,
): FieldError[] {
  return [
    ...validateReferences(entry.requests, `${at}.requests`, names),
    ...validateConfiguration(entry, at),
  ];
}

function validateReferences(
  references: readonly string[] | undefined,
  at: string,
  names: ReadonlySet<string>,
): FieldError[] {
  return validateList(references, at, {
    each: (name, field) => validateReference(name, field, names),
    unique: (name) => [name, ''],
  });
}

function validateMatchAttribute(name: string | undefined, at: string): FieldError[] {
  if (name === undefined) return [required(at)];
  const errors = validateQualifiedName(name, at);
  if (name !== '' && !name.includes('/')) errors.push(invalid(at, name, 'must include a domain'));
  return errors;
}

function validateRequest(
  { name, exactly, firstAvailable = [] }: DeviceRequest,
  at: string,
): FieldError[] {
  const errors = [
    ...validateLabelName(name, `${at}.name`),
    ...validateList(firstAvailable, `${at}.firstAvailable`, {
      max: SUBREQUESTS_MAX,
      each: (one, field) => [
        ...validateLabelName(one.name, `${field}.name`),
        ...validateExact(one, field),
      ],
      unique: uniqueName,
    }),
    ...(exactly === undefined ? [] : validateExact(exactly, `${at}.exactly`)),
  ];
  if (exactly === undefined && firstAvailable.length === 0) errors.push(required(at, ONE_FORM));
  if (exactly !== undefined && firstAvailable.length > 0) {
    errors.push(invalid(at, null, `${ONE_FORM}, but multiple fields are set`));
  }
  return errors;
}

function validateExact(request: ExactDeviceRequest, at: string): FieldError[] {
  return [
    ...validateDnsSubdomain(request.deviceClassName, `${at}.deviceClassName`),
    ...validateList(request.selectors, `${at}.selectors`, { each: validateSelector }),
    ...validateCount(request, at),
    ...validateList(request.tolerations, `${at}.tolerations`, {
      max: TOLERATIONS_MAX,
      each: validateToleration,
    }),
  ];
}

function validateCount(
  { allocationMode, count = 0 }: ExactDeviceRequest,
  at: string,
): FieldError[] {
  if (allocationMode === 'ExactCount') {
    return count > 0 ? [] : [invalid(`${at}.count`, count, 'must be greater than zero')];
  }
  if (allocationMode === 'All') {
    const why = "must not be specified when allocationMode is 'All'";
    return count === 0 ? [] : [invalid(`${at}.count`, count, why)];
  }
  return [notSupported(`${at}.allocationMode`, allocationMode, ['All', 'ExactCount'])];
}

function validateToleration(
  { key, operator, value, effect }: DeviceToleration,
  at: string,
): FieldError[] {
  const valueProblems =
    operator === 'Exists' ? () => ['must be empty for operator `Exists`'] : labelValueProblems;
  return [
    ...validateOptionalName(key, labelKeyProblems, `${at}.key`),
    ...validateChoice(operator, ['Equal', 'Exists'], `${at}.operator`),
    ...validateOptionalName(value, valueProblems, `${at}.value`),
    ...validateOptionalChoice(effect, TAINT_EFFECTS, `${at}.effect`),
  ];
}
