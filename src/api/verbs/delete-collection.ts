/**
 * Deletes every object that a list would return. Not one transaction: each follows the rules of a
 * single delete.
 */

import { Slices } from '../../lib/slices.ts';
import type { KubeObject } from '../../resources/types.ts';
import type { StoredObject } from '../../store/types.ts';
import type { VerbRequest } from '../admission/types.ts';
import { ApiError } from '../status.ts';
import type { DeleteOptions, ListAnswer, ListOptions } from '../types.ts';
import { changeObject } from './change.ts';
import { checkDeleteOptions, deletionPlanner, memberTarget } from './delete.ts';
import { listObjects } from './list.ts';

/** Maximum of concurrent deletions of one request. */
const CONCURRENT_MAX = 16;

/** Returns the objects as they were before. */
export async function deleteCollection(
  request: VerbRequest,
  options: DeleteOptions,
  selection: ListOptions,
): Promise<ListAnswer> {
  checkDeleteOptions(options);
  const listed = await listObjects(request, selection);
  const slices = new Slices(request.verbs.clock);
  let next = 0;
  const worker = async (): Promise<void> => {
    for (let at = next++; at < listed.items.length; at = next++) {
      if (slices.isOver) await slices.rest();
      const item = listed.items[at];
      if (item !== undefined) await deleteOne(request, options, item);
    }
  };
  await Promise.all(Array.from({ length: CONCURRENT_MAX }, worker));
  return listed;
}

async function deleteOne(
  request: VerbRequest,
  options: DeleteOptions,
  item: StoredObject,
): Promise<void> {
  const member = { ...request, target: memberTarget(request.target, item.object as KubeObject) };
  const planner = deletionPlanner(member, options);
  try {
    await changeObject(member, planner);
  } catch (error) {
    // Deleted concurrently.
    if (!(error instanceof ApiError && error.reason === 'NotFound')) throw error;
  }
}
