/** Deletes the listed objects of one kind, stored here or by an aggregated API. */

import { isConflict, isNotFound } from '../../../src/client/errors.ts';
import type { ClientDeleteOptions } from '../../../src/client/types.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import { inBatches } from '../common/batches.ts';

/** Calls `remove` for each object that is not terminating yet; returns the errors. */
export async function deleteAll(
  objects: readonly KubeObject[],
  remove: (name: string, options: ClientDeleteOptions) => Promise<void>,
): Promise<string[]> {
  const waiting = objects.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  const failures: string[] = [];
  await inBatches(waiting, async ({ metadata }) => {
    const preconditions = metadata.uid === undefined ? {} : { uid: metadata.uid };
    try {
      await remove(metadata.name, { preconditions, propagationPolicy: 'Background' });
    } catch (error) {
      // Deleted, or replaced by a newer one, which the next round deletes.
      if (!isNotFound(error) && !isConflict(error)) failures.push(messageOf(error));
    }
  });
  return failures;
}
