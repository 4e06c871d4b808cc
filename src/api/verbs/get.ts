/**
 * Get: the hot path. With resourceVersion 0 it is a lookup in the local replica; otherwise it first
 * waits until that is current.
 */

import type { VerbRequest } from '../admission/types.ts';
import { convertAhead } from '../custom/conversion.ts';
import { freshEnough } from '../objects/freshness.ts';
import { keyFor, requiredName } from '../objects/keys.ts';
import { bytesOf } from '../objects/versions.ts';
import { notFound, subjectOf } from '../status.ts';
import type { GetOptions, ObjectAnswer } from '../types.ts';

/** Gets one stored object. */
export async function getObject(request: VerbRequest, options: GetOptions): Promise<ObjectAnswer> {
  const { verbs, target } = request;
  const name = requiredName(target);
  const key = keyFor(target, name);
  if (options.resourceVersion !== '0') await freshEnough(request, options.resourceVersion);
  const item = verbs.store.get(key);
  if (item === undefined) throw notFound(subjectOf(target), name);
  if (target.kind.custom !== undefined) await convertAhead(request, [item]);
  return { code: 200, bytes: bytesOf(target, item), item };
}
