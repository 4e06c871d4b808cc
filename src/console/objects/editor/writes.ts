/** Sends manifests to the API, and finds the lines that a refusal is about. */

import { ApiError, messageOf } from '../../api/errors.ts';
import { send } from '../../api/request.ts';
import type { KubeObject } from '../../api/types.ts';
import { FIELD_MANAGER } from '../common/values.ts';
import { type Manifest, type Problem, readJson, writeJson } from './manifests.ts';

type Write = {
  readonly method: 'POST' | 'PUT' | 'PATCH';
  /** Default JSON. */
  readonly contentType?: string;
  /** For server-side apply: takes fields over from other managers. Default false. */
  readonly force?: boolean;
  readonly dryRun: boolean;
  /** Default: a toast. */
  readonly onWarning?: (text: string) => void;
};

/** Finds unknown, duplicate and mistyped fields, which the API names only in its message. */
const FIELD_IN_MESSAGE = /(?:unknown|duplicate) field "([^"]+)"|struct field \w*\.(\S+) of type/g;

/** Writes with strict field validation, and returns the object as stored. Throws ApiError. */
export async function write(path: string, object: unknown, options: Write): Promise<KubeObject> {
  const { dryRun, force, ...rest } = options;
  const query = {
    fieldManager: FIELD_MANAGER,
    fieldValidation: 'Strict',
    dryRun: dryRun ? 'All' : undefined,
    force: force ? 'true' : undefined,
  };
  const response = await send(path, { ...rest, query, body: writeJson(object) });
  return readJson(await response.text()) as KubeObject;
}

/**
 * Converts an error to at least one problem. A problem without a field is placed at the start of
 * the manifest.
 */
export function problemsOf(error: unknown, { problemAt }: Manifest): Problem[] {
  const causes = error instanceof ApiError ? error.causes.filter(({ field }) => field) : [];
  if (causes.length > 0) {
    return causes.map(({ field = '', message }) => problemAt(field, `${field}: ${message}`));
  }
  const message = messageOf(error);
  const named = [...message.matchAll(FIELD_IN_MESSAGE)].map(([text, unknown, mistyped = '']) =>
    unknown === undefined ? problemAt(mistyped, message) : problemAt(unknown, text),
  );
  return named.length > 0 ? named : [problemAt('', message)];
}
