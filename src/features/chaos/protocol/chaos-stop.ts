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
  /**
   * The unfinished objects that were paused before the request. Only the command gets this field,
   * from its node, and removes it with `withEndedAsPaused`. Nodes of release 0.5.0 do not send it.
   */
  readonly alreadyPaused?: readonly StoppedObject[];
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

/**
 * Adds to `paused` the experiments whose faults were ended, and that the request found paused. The
 * controller pauses an experiment as soon as a node reports a stopped fault, and often does so
 * before the request, because `skein chaos stop` ends the faults of its own node first.
 */
export function withEndedAsPaused(full: ChaosStopReport): ChaosStopReport {
  const { alreadyPaused = [], ...report } = full;
  const idOf = ({ kind, namespace, name }: StoppedObject) => `${kind}/${namespace}/${name}`;
  const unlisted = new Set(report.ended.map(({ experiment }) => idOf(experiment)));
  for (const object of report.paused) unlisted.delete(idOf(object));
  const added = alreadyPaused.filter((object) => unlisted.has(idOf(object)));
  return { ...report, paused: [...report.paused, ...added] };
}
