/**
 * IntOrString values: counts that may be percentages (`maxSurge`, `maxUnavailable`,
 * `minAvailable`), their rounding and validation.
 */

import type { FieldError } from '../types.ts';
import { invalid } from './field-errors.ts';
import { validateNonNegative } from './values-validation.ts';

const PERCENT = /^(\d+)%$/;

type Share = number | string | undefined;

/** The percentage that `value` states; undefined if it is not one. */
function percentOf(value: number | string | undefined): number | undefined {
  if (typeof value !== 'string') return undefined;
  const digits = PERCENT.exec(value)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/**
 * The count that `value` means out of `total`: a number itself, the share of a percentage,
 * `undefined` if it is neither.
 */
export function scaledValue(
  value: number | string | undefined,
  total: number,
  rounding: 'up' | 'down',
): number | undefined {
  if (typeof value === 'number') return value;
  const percent = percentOf(value);
  if (percent === undefined) return undefined;
  const share = (percent * total) / 100;
  return rounding === 'up' ? Math.ceil(share) : Math.floor(share);
}

/**
 * `maxSurge` and `maxUnavailable` of a rolling update in pods: surge rounds up, unavailable down;
 * if both are zero, one pod may be unavailable, since the update could not proceed otherwise.
 */
export function rollingLimits(
  maxSurge: number | string | undefined,
  maxUnavailable: number | string | undefined,
  desired: number,
): { readonly surge: number; readonly unavailable: number } {
  const surge = scaledValue(maxSurge ?? 0, desired, 'up') ?? 0;
  const unavailable = scaledValue(maxUnavailable ?? 0, desired, 'down') ?? 0;
  return surge === 0 && unavailable === 0 ? { surge: 0, unavailable: 1 } : { surge, unavailable };
}

/** Refuses a value that is neither a count nor a percentage. Absent is valid. */
export function validateShare(value: Share, field: string): FieldError[] {
  if (typeof value === 'number') return validateNonNegative(value, field);
  if (value === undefined || percentOf(value) !== undefined) return [];
  return [
    invalid(
      field,
      value,
      "a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  or '93%', regex used for validation is '[0-9]+%')",
    ),
  ];
}

/** Refuses a percentage above 100%. */
export function validateShareMax(value: Share, field: string): FieldError[] {
  if ((percentOf(value) ?? 0) <= 100) return [];
  return [invalid(field, value, 'must not be greater than 100%')];
}

/** True for zero, as a count or percentage, and for malformed values. */
export function isZeroShare(value: Share): boolean {
  return (typeof value === 'number' ? value : (percentOf(value) ?? 0)) === 0;
}
