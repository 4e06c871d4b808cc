/**
 * An apply merges lists by key. After somebody has edited a key, such as the port of a Service, it
 * adds the manifest's item beside the edited one, and the API refuses the two together. Pure.
 */

import { ApiError } from '../../../src/client/errors.ts';
import { isRecord } from '../../../src/lib/is-record.ts';
import { mergeJson } from '../../../src/lib/merge-json.ts';

/** A merge patch with the lists of `body` in which `error` finds fault, if it finds none elsewhere. */
export function clashingLists(error: unknown, body: object): unknown {
  if (!(error instanceof ApiError) || error.reason !== 'Invalid') return undefined;
  let patch: unknown;
  for (const { field = '' } of error.status.details?.causes ?? []) {
    const path = field.replace(/\[.*/s, '').split('.');
    const list = path.reduce<unknown>((at, name) => (isRecord(at) ? at[name] : undefined), body);
    if (!Array.isArray(list)) return undefined;
    const part = path.reduceRight<unknown>((inner, name) => ({ [name]: inner }), list);
    patch = mergeJson(patch ?? {}, structuredClone(part));
  }
  return patch;
}
