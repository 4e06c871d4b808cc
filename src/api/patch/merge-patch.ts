/** JSON merge patch (RFC 7386). */

import { isRecord } from '../../lib/is-record.ts';
import { jsonType } from '../../resources/common/decode.ts';
import { cloneJson } from '../objects/json.ts';
import { badRequest } from '../status.ts';

/**
 * Applies the patch to `target`, which is modified; the patch is not. 400 if the patch is not an
 * object.
 */
export function applyMergePatch(target: object, patch: unknown): unknown {
  if (isRecord(patch)) return merge(target, patch);
  throw badRequest(
    `error decoding patch: json: cannot unmarshal ${jsonType(patch)} into Go value of type map[string]interface {}`,
  );
}

function merge(target: unknown, patch: unknown): unknown {
  if (!isRecord(patch)) return cloneJson(patch);
  const result: Record<string, unknown> = isRecord(target) ? target : {};
  for (const key of Object.keys(patch)) {
    const value = patch[key];
    if (value === null) {
      delete result[key];
      continue;
    }
    const merged = merge(Object.hasOwn(result, key) ? result[key] : undefined, value);
    setMember(result, key, merged);
  }
  return result;
}

/** Sets a member with any name, `__proto__` included. */
export function setMember(record: Record<string, unknown>, key: string, value: unknown): void {
  if (key !== '__proto__') {
    record[key] = value;
    return;
  }
  const descriptor = { value, enumerable: true, configurable: true, writable: true };
  Object.defineProperty(record, key, descriptor);
}
