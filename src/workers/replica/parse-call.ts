/**
 * Validates the arguments of a worker's call. The in-process client trusts its callers' types and
 * copies their options into the request, so this check must reject everything that the HTTPS API
 * would not decode. Pure.
 */

import * as v from 'valibot';
import { failure } from '../../api/status.ts';
import type { ObjectKey } from '../../client/types.ts';
import { parseJson } from '../../lib/exact-json.ts';
import { isRecord } from '../../lib/is-record.ts';
import { exactObject } from '../../lib/schema.ts';
import type { Call } from '../protocol.ts';

export type ParsedCall = Omit<Call, 'text'> & { readonly args: readonly unknown[] };

const TEXT = v.string();
const INTEGER = v.pipe(v.number(), v.safeInteger());
const SEGMENT = v.pipe(TEXT, v.excludes('/'));
const NAME = v.pipe(SEGMENT, v.nonEmpty());
const KEY_FIELDS = { name: NAME, namespace: v.optional(SEGMENT) };
const KEY = exactObject(KEY_FIELDS);
const OBJECT = v.object({ metadata: v.object(KEY_FIELDS) });
const PATCH = exactObject({ type: v.picklist(['merge', 'strategic']), body: v.custom(isRecord) });
const PRECONDITIONS = exactObject({ uid: v.optional(TEXT), resourceVersion: v.optional(TEXT) });
const DELETE_OPTIONS = exactObject({
  gracePeriodSeconds: v.optional(INTEGER),
  preconditions: v.optional(PRECONDITIONS),
});
const TOKEN_REQUEST = exactObject({
  audiences: v.array(TEXT),
  expirationSeconds: INTEGER,
  pod: exactObject({ name: NAME, uid: TEXT }),
});

/** The arguments of each method, as far as node agents use them. */
const ARGUMENTS: Readonly<Record<Call['method'], readonly v.GenericSchema[]>> = {
  get: [TEXT, KEY, exactObject({})],
  list: [TEXT, exactObject({ fieldSelector: v.optional(TEXT) })],
  create: [TEXT, OBJECT],
  update: [TEXT, OBJECT],
  updateStatus: [TEXT, OBJECT],
  patch: [TEXT, KEY, PATCH, exactObject({ subresource: v.optional(v.literal('status')) })],
  delete: [TEXT, KEY, DELETE_OPTIONS],
  requestToken: [KEY, TOKEN_REQUEST],
};

export const isObjectKey = (value: unknown): value is ObjectKey => v.is(KEY, value);

/** Throws a 400 that names the fault. */
export function parseCall({ method, text, manager }: Call): ParsedCall {
  const args = parseText(text);
  const schemas = ARGUMENTS[method];
  if (!Array.isArray(args) || args.length !== schemas.length) {
    throw malformed(`text must be a list of ${schemas.length} arguments`);
  }
  const wrong = schemas.findIndex((schema, at) => !v.is(schema, args[at]));
  if (wrong >= 0) throw malformed(`argument ${wrong + 1} of ${method} is invalid`);
  return { method, args, manager };
}

function parseText(text: string): unknown {
  try {
    return parseJson(text);
  } catch {
    throw malformed('text is no JSON');
  }
}

const malformed = (why: string) =>
  failure(400, 'BadRequest', `a worker's call is malformed: ${why}`);
