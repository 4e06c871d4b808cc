/** LimitRanges: minimum, maximum and default resources of objects in a namespace. */

import { PLAIN_TABLE } from '../common/columns.ts';
import { declareKind, PLAIN } from '../common/declare-kind.ts';
import { duplicate, forbidden, invalid, required } from '../common/field-errors.ts';
import { labelKeyProblems } from '../common/names-validation.ts';
import {
  compareQuantities,
  exceeds,
  parseQuantity,
  type Quantity,
  quantityFromUnits,
  quantityOf,
} from '../common/quantity.ts';
import {
  containerResourceNameErrors,
  isOvercommittable,
  resourceNameErrors,
} from '../common/resource-names.ts';
import type { LimitRange, LimitRangeItem } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

const LIMIT_TYPES: readonly string[] = ['Pod', 'Container', 'PersistentVolumeClaim'];
const ONE = quantityFromUnits(1, 'DecimalSI');

/** The declaration of LimitRange. */
export const limitRangeKind = declareKind<LimitRange>({
  ...PLAIN,
  ...PLAIN_TABLE,
  group: '',
  version: 'v1',
  kind: 'LimitRange',
  plural: 'limitranges',
  shortNames: ['limits'],
  namespaced: true,
  schema: 'io.k8s.api.core.v1.LimitRange',
  createOnUpdate: true,
  defaults: (range) => {
    range.spec ??= { limits: [] };
    for (const item of range.spec.limits ?? []) {
      if (item.type === 'Container') defaultContainerLimits(item);
    }
  },
  validate: validateLimitRange,
});

/**
 * The default limit is the maximum; the default request is the default limit, or else the minimum.
 */
function defaultContainerLimits(item: LimitRangeItem): void {
  item.default = { ...item.max, ...item.default };
  item.defaultRequest = { ...item.min, ...item.default, ...item.defaultRequest };
}

/** Validates a LimitRange. */
function validateLimitRange(range: LimitRange): FieldError[] {
  const seen = new Set<string>();
  return (range.spec?.limits ?? []).flatMap((item, index) => {
    const at = `spec.limits[${index}]`;
    const type = item.type ?? '';
    const errors = limitTypeErrors(type, `${at}.type`);
    if (seen.has(type)) errors.push(duplicate(`${at}.type`, type));
    seen.add(type);
    return [...errors, ...limitErrors(item, at)];
  });
}

function limitTypeErrors(type: string, at: string): FieldError[] {
  const problems = labelKeyProblems(type);
  if (problems.length > 0) return problems.map((problem) => invalid(at, type, problem));
  return type.includes('/') || LIMIT_TYPES.includes(type)
    ? []
    : [invalid(at, type, 'must be a standard limit type or fully qualified')];
}

function limitErrors(item: LimitRangeItem, at: string): FieldError[] {
  const errors: FieldError[] = [];
  const names = new Set<string>();
  const collect = (field: 'max' | 'min' | 'default' | 'defaultRequest' | 'maxLimitRequestRatio') =>
    Object.keys(item[field] ?? {}).forEach((name) => {
      names.add(name);
      errors.push(...limitNameErrors(item.type, name, `${at}.${field}[${name}]`));
    });
  collect('max');
  collect('min');
  for (const field of ['default', 'defaultRequest'] as const) {
    if (item.type !== 'Pod') collect(field);
    else if (Object.keys(item[field] ?? {}).length > 0) {
      errors.push(forbidden(`${at}.${field}`, "may not be specified when `type` is 'Pod'"));
    }
  }
  const bounded = item.min?.['storage'] !== undefined || item.max?.['storage'] !== undefined;
  if (item.type === 'PersistentVolumeClaim' && !bounded) {
    const why = 'either minimum or maximum storage value is required, but neither was provided';
    errors.push(required(`${at}.limits`, why));
  }
  collect('maxLimitRequestRatio');
  for (const name of names) errors.push(...contradictions(item, name, at));
  return errors;
}

function limitNameErrors(type: string, name: string, at: string): FieldError[] {
  if (type === 'Pod' || type === 'Container') return containerResourceNameErrors(name, at);
  return resourceNameErrors(name, at);
}

/** Errors for contradictory bounds of one resource. */
function contradictions(item: LimitRangeItem, name: string, at: string): FieldError[] {
  const read = (amounts: Record<string, string> | undefined) =>
    amounts?.[name] === undefined ? undefined : parseQuantity(amounts[name]);
  const text = (field: 'min' | 'max' | 'default' | 'defaultRequest') => item[field]?.[name] ?? '';
  const min = read(item.min);
  const max = read(item.max);
  const limit = item.type === 'Pod' ? undefined : read(item.default);
  const request = item.type === 'Pod' ? undefined : read(item.defaultRequest);
  const errors: FieldError[] = [];
  const check = (wrong: boolean, field: string, value: string, why: string) => {
    if (wrong) errors.push(invalid(`${at}.${field}[${name}]`, value, why));
  };
  const minText = `min value ${text('min')} is greater than`;
  check(exceeds(min, max), 'min', text('min'), `${minText} max value ${text('max')}`);
  const requestText = `default request value ${text('defaultRequest')}`;
  const requests = (wrong: boolean, why: string) =>
    check(wrong, 'defaultRequest', text('defaultRequest'), why);
  requests(exceeds(min, request), `${minText} ${requestText}`);
  requests(exceeds(request, max), `${requestText} is greater than max value ${text('max')}`);
  const limitText = `default limit value ${text('default')}`;
  requests(exceeds(request, limit), `${requestText} is greater than ${limitText}`);
  const defaultText = `default value ${text('default')}`;
  check(exceeds(min, limit), 'default', text('min'), `${minText} ${defaultText}`);
  const beyond = `${defaultText} is greater than max value ${text('max')}`;
  check(exceeds(limit, max), 'default', text('max'), beyond);
  errors.push(...ratioErrors(item.maxLimitRequestRatio?.[name], { min, max }, `${at}.`, name));
  if (!isOvercommittable(name) && limit !== undefined && request !== undefined) {
    const why = `${defaultText} must equal to defaultRequest value ${text('defaultRequest')} in ${name}`;
    requests(compareQuantities(limit, request) !== 0, why);
  }
  return errors;
}

type Bounds = { readonly min: Quantity | undefined; readonly max: Quantity | undefined };

function ratioErrors(
  text: string | undefined,
  { min, max }: Bounds,
  prefix: string,
  name: string,
): FieldError[] {
  if (text === undefined) return [];
  const at = `${prefix}maxLimitRequestRatio[${name}]`;
  const ratio = quantityOf(text);
  const errors: FieldError[] = [];
  if (exceeds(ONE, ratio)) errors.push(invalid(at, text, `ratio ${text} is less than 1`));
  if (min === undefined || max === undefined || min.nanos === 0n) return errors;
  const widest = Number(max.nanos) / Number(min.nanos);
  if (Number(ratio.nanos) / Number(ONE.nanos) > widest) {
    const why = `ratio ${text} is greater than max/min = ${widest.toFixed(6)}`;
    errors.push(invalid(at, text, why));
  }
  return errors;
}
