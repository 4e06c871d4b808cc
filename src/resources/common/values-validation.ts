/** Validation of single values, shared by many kinds. */

import type { Int64 } from '../../lib/exact-json.ts';
import type { FieldError } from '../types.ts';
import { sameMeaning } from './equality.ts';
import { immutable, invalid, notSupported, required } from './field-errors.ts';
import {
  dnsLabelProblems,
  dnsSubdomainProblems,
  portNameProblems,
  portNumberProblems,
} from './names-validation.ts';

/** Largest value of a 32-bit field. */
export const INT32_MAX = 2 ** 31 - 1;
const PATH = /^[A-Za-z0-9/\-._~%!$&'()*+,;=:]+$/;

/** Refuses a value that differs in meaning from `old`. */
export function validateUnchanged(value: unknown, old: unknown, field: string): FieldError[] {
  return sameMeaning(value, old) ? [] : [immutable(field, value)];
}

/** Refuses a negative count. Absent is valid. */
export function validateNonNegative(value: Int64 | undefined, field: string): FieldError[] {
  if (value === undefined || value >= 0) return [];
  return [invalid(field, value, 'must be greater than or equal to 0')];
}

/** Refuses a user or group ID that is out of range. Absent is valid. */
export function validateUserId(id: Int64 | undefined, field: string): FieldError[] {
  if (id === undefined || (id >= 0 && id <= INT32_MAX)) return [];
  return [invalid(field, id, `must be between 0 and ${INT32_MAX}, inclusive`)];
}

/** Refuses a `collisionCount` that is negative or decreases: generated names would repeat. */
export function validateCollisionCount(
  count: number | undefined,
  old: number | undefined,
): FieldError[] {
  const errors = validateNonNegative(count, 'status.collisionCount');
  if ((count ?? 0) >= (old ?? 0)) return errors;
  return [...errors, invalid('status.collisionCount', count ?? 0, 'cannot be decremented')];
}

/** Refuses an enumerated value that is absent or not among `supported`. */
export function validateChoice(
  value: string | undefined,
  supported: readonly string[],
  field: string,
): FieldError[] {
  if (value === undefined || value === '') return [required(field)];
  return supported.includes(value) ? [] : [notSupported(field, value, supported)];
}

/** As `validateChoice`, but absent is valid; an empty string is not. */
export function validateOptionalChoice(
  value: string | undefined,
  supported: readonly string[],
  field: string,
): FieldError[] {
  return value === undefined || supported.includes(value)
    ? []
    : [notSupported(field, value, supported)];
}

/** Refuses a value that does not match the grammar. Absent is valid; an empty string is checked. */
export function validateGrammar(
  value: string | undefined,
  problemsOf: (value: string) => string[],
  field: string,
): FieldError[] {
  if (value === undefined) return [];
  return problemsOf(value).map((problem) => invalid(field, value, problem));
}

/** As `validateGrammar`, but an empty string is valid too. */
export function validateOptionalName(
  value: string | undefined,
  problemsOf: (value: string) => string[],
  field: string,
): FieldError[] {
  return value === '' ? [] : validateGrammar(value, problemsOf, field);
}

/** Refuses a name that is not prefixed with a domain, as in `example.com/controller`. */
export function validateDomainPath(name: string, field: string): FieldError[] {
  if (name === '') return [required(field)];
  const slash = name.indexOf('/');
  const domain = name.slice(0, slash);
  const path = name.slice(slash + 1);
  if (slash < 1 || path === '') {
    return [invalid(field, name, 'must be a domain-prefixed path (such as "acme.io/foo")')];
  }
  const errors = dnsSubdomainProblems(domain).map((problem) => invalid(field, domain, problem));
  if (PATH.test(path)) return errors;
  const pattern = PATH.source.slice(1, -1).replace('\\/', '/');
  return [
    ...errors,
    invalid(field, path, `Invalid path (regex used for validation is '${pattern}')`),
  ];
}

/** Refuses a required name that is absent or does not match the grammar. */
export function validateName(
  value: string | undefined,
  problemsOf: (value: string) => string[],
  field: string,
): FieldError[] {
  if (value === undefined || value === '') return [required(field)];
  return validateGrammar(value, problemsOf, field);
}

/** Validates a required DNS label. */
export function validateDnsLabel(value: string | undefined, field: string): FieldError[] {
  return validateName(value, dnsLabelProblems, field);
}

/** Validates a required DNS subdomain. */
export function validateDnsSubdomain(value: string | undefined, field: string): FieldError[] {
  return validateName(value, dnsSubdomainProblems, field);
}

/** Refuses a port that is neither a valid number nor a port name. */
export function validatePortOrName(port: number | string | undefined, field: string): FieldError[] {
  const problems =
    typeof port === 'string' ? portNameProblems(port) : portNumberProblems(port ?? 0);
  return problems.map((problem) => invalid(field, port ?? 0, problem));
}

/** Refuses a port number that is out of range. */
export function validatePortNumber(port: number | undefined, field: string): FieldError[] {
  return portNumberProblems(port ?? 0).map((problem) => invalid(field, port ?? 0, problem));
}

/** Refuses a path that is absolute or contains `..`. */
export function validateLocalPath(path: string, field: string): FieldError[] {
  const errors: FieldError[] = [];
  if (path.startsWith('/')) errors.push(invalid(field, path, 'must be a relative path'));
  return [...errors, ...validateNoBacksteps(path, field)];
}

/** Refuses a path that contains `..`. */
export function validateNoBacksteps(path: string, field: string): FieldError[] {
  return path.split('/').includes('..') ? [invalid(field, path, "must not contain '..'")] : [];
}
