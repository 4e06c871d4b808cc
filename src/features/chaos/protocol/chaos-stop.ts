/** The answer of `POST /skein/v1/chaos/stop`, and what `skein chaos stop -o json` prints. */

import * as v from 'valibot';
import { exactObject, type Infer } from '../../../lib/schema.ts';

export type EndedFault = Infer<typeof ENDED_FAULTS>[number];
export type StoppedObject = EndedFault['experiment'];

export type ChaosStopReport = {
  readonly ended: readonly EndedFault[];
  /**
   * The nodes that did not answer. Their faults end when their leases expire, unless the
   * experiments still run.
   */
  readonly unreached: readonly { readonly node: string; readonly why: string }[];
  /**
   * The objects that were paused. GameDays and Workflows among them are aborted, and cannot be
   * resumed.
   */
  readonly paused: readonly StoppedObject[];
  /** Why experiments, Schedules, Workflows or GameDays may still start faults. */
  readonly notPaused?: string;
};

/** A node's answer to the request to end its faults. */
export const ENDED_FAULTS = v.array(
  exactObject({
    node: v.string(),
    experiment: exactObject({
      kind: v.string(),
      namespace: v.optional(v.string()),
      name: v.string(),
    }),
    // What the node could not undo, one line each.
    failures: v.array(v.string()),
  }),
);
