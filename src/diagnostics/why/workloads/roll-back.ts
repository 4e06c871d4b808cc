/** Proposes a roll-back, but only to a revision that is known to have run. */

import { REVISION_LABEL } from '../../../../agents/cluster/common/pods.ts';
import type { Remedy } from '../../../contracts/diagnostics.ts';
import { collect, type Steps } from '../../../lib/event-loop/time-budget.ts';
import type { Pod } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { finishedRollout } from '../../journal/changes.ts';
import { kubectl } from '../common/commands.ts';
import type { World } from '../common/explainer.ts';
import { refOf } from '../common/refs.ts';
import { isPodTroubled } from '../pods/pod.ts';
import { ownedOf } from './workload.ts';

/** An earlier template of a workload. */
export type Revision = {
  readonly number: bigint;
  /** The pods of this revision that still exist. */
  readonly pods: readonly Pod[];
  /** The beginning of the names of its pods, if those of other revisions begin otherwise. */
  readonly podPrefix?: string;
};

export type RollBack = Remedy & {
  readonly command: string;
  /**
   * True if the revision has healthy pods now. Otherwise only the journal shows that it once ran.
   */
  readonly isRunning: boolean;
};

/**
 * Proposes the newest revision with a healthy pod, or else the newest whose rollout has finished.
 */
export function* findRollBack(
  object: KubeObject,
  earlier: readonly Revision[],
  world: World,
): Steps<RollBack | undefined> {
  const newestFirst = earlier.toSorted((a, b) => Number(b.number - a.number));
  const undo = (number: bigint) =>
    kubectl('rollout undo', refOf(object), `--to-revision=${number}`);
  for (const { number, pods } of newestFirst) {
    if (pods.some((pod) => !isPodTroubled(pod, world)))
      return { text: `Roll back to revision ${number}`, command: undo(number), isRunning: true };
    yield;
  }
  const { name, uid } = object.metadata;
  const rollouts = world.journal.read({ topic: 'rollout', subject: refOf(object) });
  for (const { number, pods, podPrefix } of newestFirst) {
    const finished = finishedRollout(name, `${number}`);
    if (!rollouts.some(({ text, subject }) => text === finished && subject.uid === uid)) continue;
    if (pods.length > 0 || (yield* hasCrashed(object, podPrefix, world))) continue;
    const text = `Or roll back to revision ${number}, whose pods were ready`;
    return { text, command: undo(number), isRunning: false };
  }
  return undefined;
}

/**
 * Adds the rollback to the remedies: first if its revision is known to work, and otherwise last.
 */
export function withRollBack(remedies: readonly Remedy[] = [], rollBack?: RollBack): Remedy[] {
  if (rollBack === undefined) return [...remedies];
  const { isRunning, ...remedy } = rollBack;
  return isRunning ? [remedy, ...remedies] : [...remedies, remedy];
}

/** The revisions of a StatefulSet or DaemonSet before its newest. */
export function* earlierRevisions(
  set: KubeObject,
  pods: readonly Pod[],
  world: World,
): Steps<Revision[]> {
  const byLabel = Map.groupBy(pods, ({ metadata }) => metadata.labels?.[REVISION_LABEL]);
  const revisions = (yield* ownedOf(world, 'ControllerRevision', set)).map(
    ({ metadata: { name, labels }, revision }) => ({
      number: BigInt(revision),
      // The pods of a StatefulSet have the revision's name, those of a DaemonSet its hash.
      pods: byLabel.get(name) ?? byLabel.get(labels?.[REVISION_LABEL] ?? name) ?? [],
    }),
  );
  return revisions.sort((a, b) => Number(a.number - b.number)).slice(0, -1);
}

/**
 * True if Events show that pods of the revision have crashed. A finished rollout does not rule that
 * out, since a container without probes is ready until it crashes.
 */
function* hasCrashed({ metadata }: KubeObject, podPrefix: string | undefined, world: World) {
  if (podPrefix === undefined) return false;
  const crashes = yield* collect(
    world.client.informer('Event').scan(metadata.namespace),
    ({ reason, involvedObject: { name = '' } }) =>
      reason === 'BackOff' && name.startsWith(podPrefix),
  );
  return crashes.length > 0;
}
