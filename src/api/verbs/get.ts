/**
 * Get, and reads of computed kinds, whose objects are not stored. Get is the hot path: with
 * resourceVersion 0 it is a lookup in the local replica; otherwise it first waits until that is
 * current.
 */

import type { StoredObject } from '../../store/types.ts';
import type { VerbRequest } from '../admission/types.ts';
import { convertAhead } from '../custom/conversion.ts';
import { encodeObject, unstored } from '../objects/encode.ts';
import { freshEnough } from '../objects/freshness.ts';
import { keyFor, requiredName } from '../objects/keys.ts';
import { bytesOf } from '../objects/versions.ts';
import { notFound, subjectOf } from '../status.ts';
import type { GetOptions, ListAnswer, ListOptions, ObjectAnswer, Target } from '../types.ts';
import { checkListOptions } from './list-options.ts';
import { parseSelection, selects } from './selection.ts';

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

/** One computed object. */
export async function getComputed(
  request: VerbRequest,
  options: GetOptions,
): Promise<ObjectAnswer> {
  const { target } = request;
  const name = requiredName(target);
  // Computed objects may depend on this read having reached a quorum.
  await freshEnough(request, options.resourceVersion);
  const key = keyFor(target, name);
  const item = (await itemsOf(target)).find((one) => one.key === key);
  if (item === undefined) throw notFound(subjectOf(target), name);
  return { code: 200, bytes: item.bytes, item };
}

/** All selected computed objects, in one page. */
export async function listComputed(
  request: VerbRequest,
  options: ListOptions,
): Promise<ListAnswer> {
  const { verbs, target } = request;
  checkListOptions(options);
  const selection = parseSelection(target, options);
  await freshEnough(request, options.resourceVersion);
  const made = await itemsOf(target);
  const items = made.filter((item) => selection.all || selects(selection, item));
  return { items, revision: verbs.store.revision() };
}

async function itemsOf(target: Target): Promise<readonly StoredObject[]> {
  const { kind, namespace: wanted = '' } = target;
  const objects = (await kind.computed?.()) ?? [];
  return objects.flatMap((object) => {
    const { name, namespace } = object.metadata;
    if (wanted !== '' && namespace !== wanted) return [];
    const key = keyFor(namespace === undefined ? { kind } : { kind, namespace }, name);
    return [unstored(key, encodeObject(kind, object), undefined)];
  });
}
