/**
 * Validation errors and their messages. The wording is upstream's, since people and programs search
 * for it: `spec.replicas: Invalid value: -1: must be greater than or equal to 0`.
 */
import type { FieldError } from '../types.ts';

/** Maximum of errors in one message; the causes list more of them. */
const MESSAGE_ERRORS_MAX = 50;
/** Maximum length of all causes of a Status together. The rest is only counted. */
const CAUSES_CHARS_MAX = 512 * 1024;
/**
 * Maximum length of a quoted value. Thousands of errors may each quote the whole list around them.
 */
const VALUE_CHARS_MAX = 16 * 1024;

const TYPE_TEXT: Readonly<Record<FieldError['type'], string>> = {
  Invalid: 'Invalid value',
  Required: 'Required value',
  NotSupported: 'Unsupported value',
  Duplicate: 'Duplicate value',
  Forbidden: 'Forbidden',
  TooLong: 'Too long',
  TooMany: 'Too many',
  NotFound: 'Not found',
  TypeInvalid: 'Invalid value',
  InternalError: 'Internal error',
};

const REASON: Readonly<Record<FieldError['type'], string>> = {
  Invalid: 'FieldValueInvalid',
  Required: 'FieldValueRequired',
  NotSupported: 'FieldValueNotSupported',
  Duplicate: 'FieldValueDuplicate',
  Forbidden: 'FieldValueForbidden',
  TooLong: 'FieldValueTooLong',
  TooMany: 'FieldValueTooMany',
  NotFound: 'FieldValueNotFound',
  TypeInvalid: 'FieldValueTypeInvalid',
  InternalError: 'InternalError',
};

/** Error types whose message does not repeat the value. */
const WITHOUT_VALUE: ReadonlySet<FieldError['type']> = new Set([
  'Required',
  'Forbidden',
  'TooLong',
  'InternalError',
]);

/** An error: the value is invalid. */
export function invalid(field: string, badValue: unknown, detail: string): FieldError {
  return { type: 'Invalid', field, badValue, detail };
}

/** As `invalid`, without quoting the value. */
export function invalidWithoutValue(field: string, detail: string): FieldError {
  return { type: 'Invalid', field, detail };
}

/** An update changed a field that is fixed at creation. */
export function immutable(field: string, badValue: unknown): FieldError {
  return invalid(field, badValue, 'field is immutable');
}

/** A value is missing. */
export function required(field: string, detail = ''): FieldError {
  return { type: 'Required', field, detail };
}

/** An error: the value is not one of `supported`, which are listed in the order given. */
export function notSupported(
  field: string,
  badValue: unknown,
  supported: readonly string[],
): FieldError {
  const detail =
    supported.length === 0
      ? ''
      : `supported values: ${supported.map((value) => JSON.stringify(value)).join(', ')}`;
  return { type: 'NotSupported', field, badValue, detail };
}

/** An error: a value that must be unique occurs again. */
export function duplicate(field: string, badValue: unknown): FieldError {
  return { type: 'Duplicate', field, badValue, detail: '' };
}

/** An error: the field must not be set here, or not be changed. */
export function forbidden(field: string, detail: string): FieldError {
  return { type: 'Forbidden', field, detail };
}

/** An error: a string or map is longer than `max` bytes. */
export function tooLong(field: string, max: number): FieldError {
  return { type: 'TooLong', field, detail: `may not be more than ${max} bytes` };
}

/** An error: a list has more than `max` items. */
export function tooMany(field: string, actual: number, max: number): FieldError {
  const detail = `must have at most ${max} ${max === 1 ? 'item' : 'items'}`;
  return { type: 'TooMany', field, badValue: actual, detail };
}

/** An error: the value refers to something that does not exist. */
export function notFound(field: string, badValue: unknown): FieldError {
  return { type: 'NotFound', field, badValue, detail: '' };
}

/** The message without the field, as a Status cause carries it. */
export function fieldErrorBody(error: FieldError): string {
  let text = TYPE_TEXT[error.type];
  if (!WITHOUT_VALUE.has(error.type) && 'badValue' in error)
    text += `: ${valueText(error.badValue)}`;
  return error.detail === '' ? text : `${text}: ${error.detail}`;
}

/** The whole message: `field: body`. */
export function fieldErrorText(error: FieldError): string {
  return `${error.field}: ${fieldErrorBody(error)}`;
}

/** The reason of a Status cause: `FieldValueInvalid` and the like. */
export function fieldErrorReason(error: FieldError): string {
  return REASON[error.type];
}

/** The first errors, as many as one Status can carry. */
export function listedErrors(errors: readonly FieldError[]): readonly FieldError[] {
  let chars = 0;
  const end = errors.findIndex((error) => {
    chars += fieldErrorText(error).length;
    return chars > CAUSES_CHARS_MAX;
  });
  return end < 0 ? errors : errors.slice(0, Math.max(1, end));
}

/**
 * All errors in one message: the bare message if there is one, `[a, b]` if more. Equal messages
 * appear once. `unlisted`: number of errors besides `errors`.
 */
export function fieldErrorsMessage(errors: readonly FieldError[], unlisted = 0): string {
  const texts = [...new Set(errors.map(fieldErrorText))];
  if (texts.length + unlisted === 1) return texts[0] ?? '';
  const shown = texts.slice(0, MESSAGE_ERRORS_MAX);
  const more = texts.length - shown.length + unlisted;
  return `[${shown.join(', ')}${more > 0 ? `, and ${more} more` : ''}]`;
}

const structureTexts = new WeakMap<object, string>();

/** The value as Go prints it, truncated if it is long. */
function valueText(value: unknown): string {
  if (typeof value !== 'object' || value === null) {
    return shortened(typeof value === 'string' ? JSON.stringify(value) : String(value ?? null));
  }
  let text = structureTexts.get(value);
  if (text === undefined) {
    text = structureText(value);
    structureTexts.set(value, text);
  }
  return text;
}

/** Inside structures, characters that are special in HTML are escaped, as Go does. */
const structureText = (value: object): string =>
  shortened(JSON.stringify(value)).replaceAll(
    /[<>&\u2028\u2029]/g,
    (sign) => `\\u${sign.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );

const shortened = (text: string): string =>
  text.length <= VALUE_CHARS_MAX ? text : `${text.slice(0, VALUE_CHARS_MAX)}...`;

/**
 * Marks the errors of a rule that an earlier release lacked. They are only warnings for what
 * Skein's controllers derive from stored objects, such as the pods of a template, for restored
 * objects, and for static pods.
 */
export function addedRule(errors: readonly FieldError[]): FieldError[] {
  return errors.map((error) => ({ ...error, isOfAddedRule: true }));
}
