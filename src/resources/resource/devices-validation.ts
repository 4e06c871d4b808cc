/** Validation that the kinds of resource.k8s.io share: lists, names, selectors, configuration. */

import { deviceSelectorError } from '../cel/device-selector.ts';
import {
  duplicate,
  forbidden,
  invalid,
  required,
  tooLong,
  tooMany,
} from '../common/field-errors.ts';
import {
  dnsLabelProblems,
  dnsSubdomainProblems,
  labelKeyProblems,
  labelValueProblems,
} from '../common/names-validation.ts';
import { validateChoice, validateGrammar } from '../common/values-validation.ts';
import { validateDriverName } from '../core/volumes/validation/volume-sources.ts';
import type { DeviceClassConfiguration, DeviceSelector, DeviceTaint } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

type ListRules<T> = {
  /** Default: 32, the limit of most lists in this group. */
  readonly max?: number;
  readonly each: (item: T, at: string) => readonly FieldError[];
  /** The value that must be unique, and the path from the item to it. Default: items may repeat. */
  readonly unique?: (item: T) => readonly [value: unknown, suffix: string];
};

/** The effects of a device's taint. */
export const TAINT_EFFECTS = ['NoExecute', 'NoSchedule', 'None'];

const ITEMS_MAX = 32;
const TEXT_BYTES_MAX = 10 * 1024;
const POOL_NAME_MAX = 253;
const IDENTIFIER_MAX = 32;
const IDENTIFIER = /^[A-Za-z_][A-Za-z0-9_]*$/;
const NO_IDENTIFIER =
  "a valid C identifier must start with alphabetic character or '_', followed by a string of alphanumeric characters or '_' (e.g. 'my_name',  or 'MY_NAME',  or 'MyName', regex used for validation is '[A-Za-z_][A-Za-z0-9_]*')";

/** Validates the items of a list, then its length, then uniqueness. */
export function validateList<T>(
  items: readonly T[] = [],
  at: string,
  { max = ITEMS_MAX, each, unique }: ListRules<T>,
): FieldError[] {
  // An overlong list is refused anyway, so check only its first items to bound the work.
  const checked = items.slice(0, max + 1);
  const errors = checked.flatMap((item, index) => each(item, `${at}[${index}]`));
  if (items.length > max) errors.push(tooMany(at, items.length, max));
  if (unique === undefined) return errors;
  const seen = new Set<string>();
  checked.forEach((item, index) => {
    const [value, suffix] = unique(item);
    const key = JSON.stringify(value);
    if (seen.has(key)) errors.push(duplicate(`${at}[${index}]${suffix}`, value));
    seen.add(key);
  });
  return errors;
}

/** The `unique` rule for a list whose items must have different names. */
export const uniqueName = ({ name }: { readonly name: string }) => [name, '.name'] as const;

/** Validates the name of a request or device. */
export function validateLabelName(name = '', at: string): FieldError[] {
  return validateGrammar(name, dnsLabelProblems, at);
}

/** Validates a pool name: DNS subdomains, separated by slashes. */
export function validatePoolName(name = '', at: string): FieldError[] {
  if (name === '') return [required(at)];
  if (name.length > POOL_NAME_MAX) return [tooLong(at, POOL_NAME_MAX)];
  return name.split('/').flatMap((part) => validateGrammar(part, dnsSubdomainProblems, at));
}

/** Validates the name of an attribute or capacity: `identifier` or `domain/identifier`. */
export function validateQualifiedName(name: string, at: string): FieldError[] {
  if (name === '') return [required(at, 'name required')];
  const [domain = '', identifier, more] = name.split('/', 3);
  if (identifier === undefined) return identifierErrors(name, at);
  // Upstream accepts any name with several slashes.
  if (more !== undefined) return [];
  return [
    ...(domain === ''
      ? [required(at, 'the domain must not be empty')]
      : validateDriverName(domain, at)),
    ...(identifier === ''
      ? [required(at, 'the name must not be empty')]
      : identifierErrors(identifier, at)),
  ];
}

/** Refuses a text of more than `max` bytes. Absent is valid. */
export function validateBytes(text = '', max: number, at: string): FieldError[] {
  return Buffer.byteLength(text) > max ? [tooLong(at, max)] : [];
}

/** Validates the taint of a device or of a rule. */
export function validateTaint({ key = '', value, effect }: DeviceTaint, at: string): FieldError[] {
  return [
    ...validateGrammar(key, labelKeyProblems, `${at}.key`),
    ...validateGrammar(value, labelValueProblems, `${at}.value`),
    ...validateChoice(effect, TAINT_EFFECTS, `${at}.effect`),
  ];
}

/** Validates a selector; its expression is compiled. */
export function validateSelector({ cel }: DeviceSelector, at: string): FieldError[] {
  if (cel === undefined) return [required(`${at}.cel`)];
  const { expression = '' } = cel;
  const field = `${at}.cel.expression`;
  const errors = validateBytes(expression, TEXT_BYTES_MAX, field);
  const error = errors.length === 0 ? deviceSelectorError(expression) : undefined;
  if (error === undefined) return errors;
  const { kind, detail } = error;
  return [kind === 'forbidden' ? forbidden(field, detail) : invalid(field, expression, detail)];
}

/** Validates a driver's opaque configuration. */
export function validateConfiguration(
  { opaque }: DeviceClassConfiguration,
  at: string,
): FieldError[] {
  if (opaque === undefined) return [required(`${at}.opaque`)];
  return [
    ...validateDriverName(opaque.driver ?? '', `${at}.opaque.driver`),
    ...validateRawObject(opaque.parameters, `${at}.opaque.parameters`),
  ];
}

/** Validates JSON that only a driver understands: an object of at most 10 KiB. */
export function validateRawObject(value: unknown, at: string): FieldError[] {
  if (value === undefined || value === null) return [required(at)];
  const errors = validateBytes(JSON.stringify(value), TEXT_BYTES_MAX, at);
  if (errors.length > 0 || (typeof value === 'object' && !Array.isArray(value))) return errors;
  return [invalid(at, '<value omitted>', 'must be a valid JSON object')];
}

function identifierErrors(name: string, at: string): FieldError[] {
  const errors = validateBytes(name, IDENTIFIER_MAX, at);
  return IDENTIFIER.test(name) ? errors : [...errors, invalid(at, name, NO_IDENTIFIER)];
}
