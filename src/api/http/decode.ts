/**
 * Decoding of JSON and YAML bodies. A text that is malformed or not an object is a 400 with
 * upstream's message. Duplicate keys are an error, a warning or ignored, by fieldValidation.
 */

import { systemClock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { runYielding, TimeBudget } from '../../lib/event-loop/time-budget.ts';
import { parseJsonInSteps } from '../../lib/exact-json.ts';
import { jsonError } from '../../lib/json-error.ts';
import { jsonType } from '../../resources/common/decode.ts';
import { NESTING_MAX, requireShallow, wellFormed } from '../objects/json.ts';
import { decodeProtobuf } from '../protobuf/decode.ts';
import { type ApiError, badRequest } from '../status.ts';
import type { FieldValidation } from '../types.ts';
import { badFields } from './duplicate-keys.ts';
import type { Format } from './negotiate.ts';
import { duplicatesText } from './yaml.ts';
import { parseYamlAside } from './yaml-thread.ts';

export type DecodeOptions = {
  /** Kind for error messages: `must be of type Pod`. Absent: messages do not name a kind. */
  readonly expected?: string;
  readonly fieldValidation: FieldValidation;
  /** Receives a text per duplicate field under Warn. */
  readonly warnings: string[];
  /**
   * Receives duplicate fields under Strict and Warn, for a caller that reports them together with
   * unknown fields. Absent: they are reported here.
   */
  readonly duplicates?: string[] | undefined;
};

const SUMMARY_BYTES = 30;
/** The type into which Go decodes a body first. */
const TYPE_META = String.raw`struct { APIVersion string "json:\"apiVersion,omitempty\""; Kind string "json:\"kind,omitempty\"" }`;
const BACKSLASH = 0x5c;
/** Prefixes of escaped surrogates, in JSON and in YAML. */
const HALVES = ['\\ud', '\\uD', '\\U'];

/** The value of a body; an empty object for an empty body. Rejects with ApiError 400. */
export async function decodeBody(
  bytes: Buffer,
  format: Format,
  options: DecodeOptions,
): Promise<unknown> {
  const timeBudget = new TimeBudget(systemClock);
  const decoded = await decode(bytes, format, options, timeBudget);
  if (timeBudget.isSpent) await timeBudget.yieldNow();
  const value = checkDecoded(bytes, decoded) ?? {};
  if (timeBudget.isSpent) await timeBudget.yieldNow();
  if (typeof value === 'object' && !Array.isArray(value)) return value;
  const why = `json: cannot unmarshal ${jsonType(value)} into Go value of type ${TYPE_META}`;
  throw withoutType(bytes.toString('utf8'), why, options);
}

/**
 * Checks a value that came from `bytes`: throws 400 if it is nested too deeply, and replaces lone
 * surrogates.
 */
export function checkDecoded(bytes: Buffer, value: unknown): unknown {
  // A level of nesting takes at least one byte.
  if (bytes.length > NESTING_MAX) requireShallow(value);
  // A lone surrogate can only come from an escape. It could neither be encoded nor stand in a path.
  return bytes.includes(BACKSLASH) && HALVES.some((half) => bytes.includes(half))
    ? wellFormed(value)
    : value;
}

/** The messages about the duplicate fields of a JSON text and its `unknown` ones, in its order. */
export const badFieldsIn = (text: string, unknown: readonly string[] = []): readonly string[] =>
  badFields(text, unknown).map(({ kind, path }) => `${kind} field ${JSON.stringify(path)}`);

async function decode(
  bytes: Buffer,
  format: Format,
  options: DecodeOptions,
  timeBudget: TimeBudget,
): Promise<unknown> {
  if (format === 'protobuf') return decodeBinary(bytes, options);
  const text = bytes.toString('utf8');
  // Bodies sent as YAML are often JSON, which parses far faster.
  if (format === 'yaml' && !/^\s*\{/.test(text)) return decodeYaml(text, options);
  let value: unknown;
  try {
    value = await runYielding(parseJsonInSteps(text), systemClock);
  } catch {
    if (format === 'yaml') return decodeYaml(text, options);
    throw withoutType(text, jsonError(text), options);
  }
  if (options.fieldValidation === 'Ignore') return value;
  if (timeBudget.isSpent) await timeBudget.yieldNow();
  report(badFieldsIn(text), options);
  return value;
}

function decodeBinary(bytes: Buffer, options: DecodeOptions): unknown {
  try {
    return decodeProtobuf(bytes);
  } catch (error) {
    throw badRequest(
      `the object provided is unrecognized (must be of type ${options.expected}): ${messageOf(error)}`,
    );
  }
}

async function decodeYaml(text: string, options: DecodeOptions): Promise<unknown> {
  const outcome = await parseYamlAside(text);
  if (outcome.kind === 'failed') throw unrecognized(text, outcome.why, options);
  const { duplicates, value } = outcome;
  const { fieldValidation } = options;
  if (fieldValidation === 'Warn') report(duplicates, options);
  if (fieldValidation === 'Strict' && duplicates.length > 0) {
    report([duplicatesText(duplicates)], options);
  }
  return value;
}

function report(texts: readonly string[], options: DecodeOptions): void {
  if (texts.length === 0) return;
  const { fieldValidation, warnings, duplicates } = options;
  if (duplicates !== undefined) duplicates.push(...texts);
  else if (fieldValidation !== 'Strict') warnings.push(...texts);
  else throw badRequest(`strict decoding error: ${texts.join(', ')}`);
}

function withoutType(text: string, why: string, options: DecodeOptions): ApiError {
  return unrecognized(text, `couldn't get version/kind; json parse error: ${why}`, options);
}

function unrecognized(text: string, why: string, { expected }: DecodeOptions): ApiError {
  if (expected === undefined) return badRequest(why);
  return badRequest(
    `the object provided is unrecognized (must be of type ${expected}): ${why} (${summary(text)})`,
  );
}

/**
 * The start of a text as upstream quotes it: readable if it looks like JSON, hexadecimal otherwise.
 */
function summary(text: string): string {
  if (text === '') return '<empty>';
  const isReadable = text.startsWith('{');
  const bytes = Buffer.from(text);
  const start = bytes.subarray(0, SUMMARY_BYTES).toString(isReadable ? 'utf8' : 'hex');
  return bytes.length > SUMMARY_BYTES ? `${start} ...` : start;
}
