/** Explains any object by the conventions of the API: finalizers, conditions and Warning Events. */

import type { KubeObject } from '../../resources/types.ts';
import { kubectl, patching } from './common/commands.ts';
import {
  type Condition,
  conditionEvidence,
  conditionsIn,
  diagnose,
  type Finding,
  isNew,
  msSince,
  PATIENCE_MS,
  reasonOf,
  unknown,
} from './common/diagnosis.ts';
import type { Explainer, World } from './common/explainer.ts';
import { warningsOf } from './common/lookups.ts';
import { listOf, refOf, titleOf } from './common/refs.ts';

const GOOD_IF_TRUE = /^(Ready|Available|Healthy|Established|NamesAccepted|Accepted|Synced)$/;
const BAD_IF_TRUE = /^(Failed|Degraded|Stalled|Denied|Error)$/;

export const genericExplainer: Explainer<KubeObject> = {
  mayHaveProblem: (object) =>
    object.metadata.deletionTimestamp !== undefined || conditionsOf(object).some(isBad),
  *explain(object, world) {
    yield;
    const conditions = conditionsOf(object);
    const warnings = warningsOf(world, object);
    const evidence = [...conditions.map(conditionEvidence), ...warnings];
    const finding =
      heldByFinalizers(object, world) ?? badCondition(object, world) ?? openCondition(object);
    if (finding) return diagnose(object, { ...finding, evidence });
    const cause = warnings[0]
      ? `${titleOf(object)} reports no failure now; its last warning was ${warnings[0].text}`
      : `${titleOf(object)} has no failing condition and no warning`;
    return diagnose(object, { severity: 'ok', reason: 'NoProblemReported', cause, evidence });
  },
};

/** The finding of an object whose deletion finalizers have held up for long. */
export function heldByFinalizers(object: KubeObject, world: World): Finding | undefined {
  const { deletionTimestamp, finalizers = [] } = object.metadata;
  if (finalizers.length === 0 || msSince(world, deletionTimestamp) < PATIENCE_MS) return undefined;
  return {
    severity: 'warning',
    reason: 'StuckFinalizer',
    cause: `${titleOf(object)} cannot be deleted: no controller has removed its finalizer ${listOf(finalizers)}`,
    evidence: [{ text: 'the deletion became due', time: deletionTimestamp ?? '' }],
    remedies: [
      {
        text: 'Start the controller that owns the finalizer. If that controller is gone for good, remove the finalizers, which skips their cleanup',
        ...patching(refOf(object), { metadata: { finalizers: null } }),
      },
    ],
  };
}

/** The finding of an object whose status is about an earlier spec. */
export function outdatedStatus(object: KubeObject): Finding | undefined {
  const { generation = 0, deletionTimestamp } = object.metadata;
  // Skip deleted objects, since a deletion increments the generation, and pods, since a node does
  // not report on every generation of a pod.
  if (deletionTimestamp !== undefined || object.kind === 'Pod') return undefined;
  const { status } = object as { status?: { observedGeneration?: unknown } | null };
  const observed =
    status?.observedGeneration ??
    conditionsOf(object).find(({ type }) => GOOD_IF_TRUE.test(type))?.observedGeneration;
  if (typeof observed !== 'number' || observed >= generation) return undefined;
  const cause = `${titleOf(object)} has changed since its controller last reported: its status is of generation ${observed}, its spec of ${generation}`;
  return unknown('StatusOutdated', cause);
}

/** The finding of an object that reports its own health as Unknown. */
export function openCondition(object: KubeObject): Finding | undefined {
  const open = conditionsOf(object).find(
    ({ type, status }) => status === 'Unknown' && GOOD_IF_TRUE.test(type),
  );
  return (
    open &&
    unknown(reasonOf(open), `${titleOf(object)} reports that ${conditionEvidence(open).text}`)
  );
}

function badCondition(object: KubeObject, world: World): Finding | undefined {
  const bad = conditionsOf(object).find(isBad);
  if (!bad) return undefined;
  const isStarting = bad.status === 'False' && isNew(world, object);
  return {
    severity: isStarting ? 'ok' : 'warning',
    reason: reasonOf(bad),
    cause: `${titleOf(object)} ${isStarting ? 'is new and ' : ''}reports that ${conditionEvidence(bad).text}`,
    remedies: [{ text: 'Read its status', command: kubectl('describe', refOf(object)) }],
  };
}

function isBad({ type, status }: Condition): boolean {
  return status === 'False' ? GOOD_IF_TRUE.test(type) : status === 'True' && BAD_IF_TRUE.test(type);
}

/** The conditions of an object of any kind. */
export function conditionsOf(object: KubeObject): Condition[] {
  return conditionsIn((object as { status?: unknown }).status);
}
