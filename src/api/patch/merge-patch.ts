/** JSON merge patch (RFC 7386). As in Kubernetes, objects within its lists lose their nulls too. */

import { isRecord } from '../../lib/is-record.ts';
import { mergeJson, setMember } from '../../lib/merge-json.ts';
import { jsonType } from '../../resources/common/decode.ts';
import { badRequest } from '../status.ts';

/**
 * Applies the patch to `target`, which is modified; the patch is not. 400 if the patch is not an
 * object.
 */
export function applyMergePatch(target: object, patch: unknown): unknown {
  if (isRecord(patch)) return mergeJson(target, copyOf(patch, false));
  throw badRequest(
    `error decoding patch: json: cannot unmarshal ${jsonType(patch)} into Go value of type map[string]interface {}`,
  );
}

function copyOf(value: unknown, isInList: boolean): unknown {
  if (Array.isArray(value)) return value.map((item) => copyOf(item, true));
  if (!isRecord(value)) return value;
  const copy: Record<string, unknown> = {};
  for (const key of Object.keys(value)) {
    if (value[key] !== null || !isInList) setMember(copy, key, copyOf(value[key], isInList));
  }
  return copy;
}
