/** What the orders of backups and of restores share. */

import * as v from 'valibot';
import type { ControllerContext } from '../../../../agents/cluster/common/controller.ts';

/** The Raft term in which a controller sends an order, and the signal that ends its leadership. */
export type Leadership = Pick<ControllerContext, 'term' | 'signal'>;

/** A `VolumeRef`. */
export const VOLUME = v.object({
  kind: v.picklist(['directory', 'sized', 'replicated']),
  name: v.string(),
});
