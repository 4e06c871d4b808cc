/** Deletes the listed objects of one kind, stored here or by an aggregated API. */

import { isConflict, isNotFound } from '../../../src/client/errors.ts';
import type { ClientDeleteOptions } from '../../../src/client/types.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import { BATCH_MAX } from '../common/batches.ts';

/** Calls `remove` for each object that is not terminating yet; returns the errors. */
export async function deleteAll(
  objects: readonly KubeObject[],
  remove: (name: string, options: ClientDeleteOptions) => Promise<void>,
): Promise<string[]> {
  const waiting = objects.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  const failures: string[] = [];
  for (let at = 0; at < waiting.length; at += BATCH_MAX) {
    const outcomes = await Promise.allSettled(
      waiting.slice(at, at + BATCH_MAX).map(({ metadata }) => {
        const preconditions = metadata.uid === undefined ? {} : { uid: metadata.uid };
        return remove(metadata.name, { preconditions, propagationPolicy: 'Background' });
      }),
    );
    for (const outcome of outcomes) {
      if (outcome.status === 'fulfilled') continue;
      const { reason } = outcome;
      // Deleted, or replaced by a newer one, which the next round deletes.
      if (!isNotFound(reason) && !isConflict(reason)) failures.push(messageOf(reason));
    }
  }
  return failures;
}
