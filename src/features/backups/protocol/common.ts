/** What the orders of backups and of restores share. */

import * as v from 'valibot';
import type { ControllerContext } from '../../../../agents/cluster/common/controller.ts';
import { isRecord } from '../../../lib/is-record.ts';

/** The term under which a controller gives an order, and the signal of its end. */
export type Leadership = Pick<ControllerContext, 'term' | 'signal'>;

/** A `VolumeRef`. */
export const VOLUME = v.object({
  kind: v.picklist(['directory', 'sized', 'replicated']),
  name: v.string(),
});

/** An object with no other fields. `v.strictObject` would let `constructor` pass. */
export function closedObject<const E extends v.ObjectEntries>(entries: E) {
  const schema = v.object(entries);
  const isClosed = (value: unknown) =>
    isRecord(value) && Object.keys(value).every((key) => Object.hasOwn(entries, key));
  return v.pipe(v.custom<v.InferInput<typeof schema>>(isClosed), schema);
}
