/** The two steps of an edit: a review by dry run, then the write of what was reviewed. */

import { objectPath } from '../../api/discovery.ts';
import { hasCode } from '../../api/errors.ts';
import { refOf } from '../../api/refs.ts';
import { send } from '../../api/request.ts';
import type { KubeObject, ObjectRef } from '../../api/types.ts';
import { type Fields, isFields, isSame, valueAt, without } from '../common/values.ts';
import { readJson } from './manifests.ts';
import { mergeEdit } from './merge.ts';
import { write } from './writes.ts';

export type Edit = { readonly base: KubeObject; readonly mine: unknown };

export type Review = Edit & {
  /** The live object and the dry run's result, without the fields that only add noise. */
  readonly before: Fields;
  readonly after: Fields;
  /** Fields that somebody else has changed too. */
  readonly conflicts: readonly string[];
  readonly warnings: readonly string[];
};

/** A conflict is retried, because a controller may write the status between our read and write. */
const ATTEMPTS_MAX = 5;

/**
 * Reads the object without rounding large integers. `managedFields` is removed, so that writing the
 * object back leaves that field unchanged.
 */
export async function readExactly(ref: ObjectRef, resourceVersion?: '0'): Promise<KubeObject> {
  const response = await send(objectPath(ref), { query: { resourceVersion } });
  const read = readJson(await response.text()) as KubeObject;
  delete read.metadata.managedFields;
  return read;
}

/** Tries the edit on the object as it is now. Throws the API's refusal. */
export function reviewEdit(edit: Edit): Promise<Review> {
  return withLatest(edit, async ({ live, merged, conflicts }) => {
    const warnings: string[] = [];
    const onWarning = (text: string) => void warnings.push(text);
    const options = { method: 'PUT', dryRun: true, onWarning } as const;
    const result = await write(objectPath(refOf(live)), merged, options);
    const noise = isSame(valueAt(live, 'status'), valueAt(result, 'status')) ? ['status'] : [];
    const [before, after] = [essenceOf(live, noise), essenceOf(result, noise)];
    return { ...edit, before, after, conflicts, warnings };
  });
}

/** Returns the stored object, or undefined if the review is out of date and nothing was written. */
export function applyEdit(review: Review): Promise<KubeObject | undefined> {
  return withLatest(review, async ({ live, merged, conflicts }) => {
    const unchanged = isSame(essenceOf(live, ['status']), without(review.before, 'status'));
    if (!unchanged || !isSame(conflicts, review.conflicts)) return undefined;
    // The review has shown the warnings.
    const options = { method: 'PUT', dryRun: false, onWarning: () => {} } as const;
    return write(objectPath(refOf(live)), merged, options);
  });
}

async function withLatest<T>(
  { base, mine }: Edit,
  use: (latest: { live: KubeObject; merged: unknown; conflicts: string[] }) => Promise<T>,
): Promise<T> {
  if (!isFields(mine) || !isFields(mine['metadata'])) {
    throw new Error('The text must be an object with apiVersion, kind and metadata.');
  }
  // Restore `uid` and `resourceVersion`: the user may have edited them, and the write needs them.
  const { uid, resourceVersion } = base.metadata;
  const pinned = { ...mine, metadata: { ...mine['metadata'], uid, resourceVersion } };
  for (let attempt = 1; ; attempt++) {
    const live = await readExactly(refOf(base));
    if (live.metadata.uid !== uid) {
      throw new Error('The object was deleted and created again. Copy your edit, then discard it.');
    }
    try {
      return await use({ live, ...mergeEdit({ base, mine: pinned, theirs: live }) });
    } catch (error) {
      if (!hasCode(error, 409) || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

/** The object without its bookkeeping and the fields `noise`, for a diff. */
export function essenceOf(object: KubeObject, noise: readonly string[]): Fields {
  const metadata = without(object.metadata, 'managedFields', 'resourceVersion', 'generation');
  return without<unknown>({ ...object, metadata }, ...noise);
}
