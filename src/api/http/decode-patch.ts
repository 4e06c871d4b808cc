/**
 * Decoding of patches. They have no kind, so their errors are worded differently from those of
 * objects (decode.ts).
 */

import { systemClock } from '../../lib/clock.ts';
import { runYielding, TimeBudget } from '../../lib/event-loop/time-budget.ts';
import { parseJsonInSteps } from '../../lib/exact-json.ts';
import { isRecord } from '../../lib/is-record.ts';
import { jsonError } from '../../lib/json-error.ts';
import { jsonType } from '../../resources/common/decode.ts';
import { badRequest } from '../status.ts';
import type { PatchType } from '../types.ts';
import { badFieldsIn, checkDecoded, type DecodeOptions } from './decode.ts';
import { DUPLICATES_MAX, duplicateKeys } from './duplicate-keys.ts';
import { duplicatesText } from './yaml.ts';
import { parseYamlAside } from './yaml-thread.ts';

export type PatchOptions = Pick<DecodeOptions, 'fieldValidation' | 'warnings'> & {
  readonly duplicates: string[];
};

const OPERATION_FIELDS = ['op', 'path', 'from', 'value'];

/** The value of a patch. Rejects with ApiError 400. */
export async function decodePatch(
  bytes: Buffer,
  type: PatchType,
  options: PatchOptions,
): Promise<unknown> {
  const timeBudget = new TimeBudget(systemClock);
  const decoded = await decodeText(bytes.toString('utf8'), type, options, timeBudget);
  if (timeBudget.isSpent) await timeBudget.yieldNow();
  const value = checkDecoded(bytes, decoded);
  if (timeBudget.isSpent) await timeBudget.yieldNow();
  return value;
}

async function decodeText(
  text: string,
  type: PatchType,
  options: PatchOptions,
  timeBudget: TimeBudget,
): Promise<unknown> {
  if (type === 'apply') return decodeConfiguration(text, options, timeBudget);
  let value: unknown;
  try {
    value = await runYielding(parseJsonInSteps(text), systemClock);
  } catch {
    const why = jsonError(text);
    throw badRequest(type === 'strategic' ? why : `error decoding patch: ${why}`);
  }
  const { fieldValidation, warnings, duplicates } = options;
  if (fieldValidation !== 'Ignore') {
    if (timeBudget.isSpent) await timeBudget.yieldNow();
    const texts = type === 'json' ? badOperationFields(text, value) : badFieldsIn(text);
    (fieldValidation === 'Strict' ? duplicates : warnings).push(...texts);
  }
  return value;
}

/** The messages about duplicate and unknown fields in the operations of a JSON patch. */
function badOperationFields(text: string, operations: unknown): readonly string[] {
  const unknown: string[] = [];
  for (const [at, operation] of Array.isArray(operations) ? operations.entries() : []) {
    for (const key of isRecord(operation) ? Object.keys(operation) : []) {
      if (unknown.length >= DUPLICATES_MAX) break;
      if (!OPERATION_FIELDS.includes(key))
        unknown.push(`unknown field ${JSON.stringify(`[${at}].${key}`)}`);
    }
  }
  return [...badFieldsIn(text), ...unknown].map((message) => `json patch ${message}`);
}

/**
 * Apply configurations are YAML, of which JSON is a subset: errors are those of the YAML parser.
 */
async function decodeConfiguration(
  text: string,
  { fieldValidation, warnings }: PatchOptions,
  timeBudget: TimeBudget,
): Promise<unknown> {
  const quick = await parsedJson(text);
  if (timeBudget.isSpent) await timeBudget.yieldNow();
  if (quick !== undefined && duplicateKeys(text).length === 0) return quick;
  const outcome = await parseYamlAside(text);
  if (outcome.kind === 'failed') {
    throw badRequest(`error decoding YAML: error converting YAML to JSON: ${outcome.why}`);
  }
  const { value, duplicates } = outcome;
  if (duplicates.length > 0 && fieldValidation === 'Strict') {
    const why = `error converting YAML to JSON: ${duplicatesText(duplicates)}`;
    throw badRequest(`error strict decoding YAML: ${why}`);
  }
  if (fieldValidation === 'Warn') warnings.push(...duplicates);
  if (isRecord(value ?? {})) return value ?? {};
  throw badRequest(
    `error decoding YAML: error unmarshaling JSON: while decoding JSON: json: cannot unmarshal ${jsonType(value)} into Go value of type map[string]interface {}`,
  );
}

async function parsedJson(text: string): Promise<unknown> {
  if (!/^\s*\{/.test(text)) return undefined;
  try {
    return await runYielding(parseJsonInSteps(text), systemClock);
  } catch {
    return undefined;
  }
}
