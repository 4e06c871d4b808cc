/** The strategic merge patch from the current to the desired pod status. Pure. */

import { isDeepStrictEqual } from 'node:util';
import { findCondition, hasCondition } from '../../../../src/resources/common/conditions.ts';
import type { PodCondition, PodStatus } from '../../../common/kinds.ts';

type Observing = Pick<PodStatus, 'observedGeneration'>;

/** The status fields that the kubelet owns. */
const OWNED_FIELDS = [
  'observedGeneration',
  'phase',
  'reason',
  'message',
  'hostIP',
  'hostIPs',
  'podIP',
  'podIPs',
  'startTime',
  'qosClass',
  'allocatedResources',
  'resources',
  'containerStatuses',
  'initContainerStatuses',
  'ephemeralContainerStatuses',
] as const;

/** Conditions that are removed instead of set to False. */
const TRANSIENT_CONDITIONS: ReadonlySet<string> = new Set([
  'PodResizePending',
  'PodResizeInProgress',
]);

/** Lists with a merge key, which need `$patch: replace`. */
const MERGED_LISTS: ReadonlySet<string> = new Set(['hostIPs', 'podIPs']);

/**
 * The patch that turns `current` into `desired`; undefined if no owned field differs. The uid is a
 * precondition.
 */
export function statusPatch(
  uid: string,
  current: PodStatus | undefined,
  desired: PodStatus,
): object | undefined {
  const status: Record<string, unknown> = {};
  for (const field of OWNED_FIELDS) {
    const next =
      field === 'observedGeneration' ? generationAfter(current, desired) : desired[field];
    if (same(current?.[field], next)) continue;
    status[field] =
      MERGED_LISTS.has(field) && Array.isArray(next) ? replaced(next) : (next ?? null);
  }
  const conditions = (desired.conditions ?? []).flatMap((own) => {
    const old = findCondition({ status: current }, own.type);
    const observedGeneration = generationAfter(old, own);
    const next = { ...own, ...(observedGeneration ? { observedGeneration } : {}) };
    return same(stripProbeTime(old), stripProbeTime(next)) ? [] : [conditionPatch(old, next)];
  });
  for (const { type } of current?.conditions ?? []) {
    const over = TRANSIENT_CONDITIONS.has(type) && !hasCondition({ status: desired }, type);
    if (over) conditions.push({ type, $patch: 'delete' });
  }
  if (conditions.length > 0) status['conditions'] = conditions;
  if (Object.keys(status).length === 0) return undefined;
  return { metadata: { uid }, status };
}

/** True for a change that controllers wait for: phase, readiness, a restart or an exit. */
export function isUrgent(current: PodStatus | undefined, desired: PodStatus): boolean {
  const of = (status: PodStatus | undefined) => [
    status?.phase === 'Pending' ? undefined : status?.phase,
    findCondition({ status }, 'Ready')?.status === 'True',
    (status?.containerStatuses ?? [])
      .filter(({ restartCount, state }) => restartCount > 0 || state?.terminated)
      .map(({ restartCount, state }) => [restartCount, state?.terminated]),
  ];
  return !isDeepStrictEqual(of(current), of(desired));
}

/** The status in the API once the patch is applied. */
export function statusAfterPatch(current: PodStatus | undefined, desired: PodStatus): PodStatus {
  const own = new Set(desired.conditions?.map(({ type }) => type));
  const foreign = { ...current };
  for (const field of OWNED_FIELDS) delete foreign[field];
  const others = (current?.conditions ?? []).filter(
    ({ type }) => !own.has(type) && !TRANSIENT_CONDITIONS.has(type),
  );
  return { ...foreign, ...desired, conditions: [...others, ...(desired.conditions ?? [])] };
}

/**
 * The API never clears an observedGeneration. A static pod reports none, so a value that another
 * client gave its mirror pod must stay, or the node would repeat its patch forever.
 */
function generationAfter(
  old: Observing | undefined,
  next: Observing,
): Observing['observedGeneration'] {
  return next.observedGeneration ?? old?.observedGeneration;
}

/** A merge patch clears a field only with an explicit null. */
function conditionPatch(old: PodCondition | undefined, next: PodCondition): object {
  return {
    ...next,
    ...(old?.reason && !next.reason ? { reason: null } : {}),
    ...(old?.message && !next.message ? { message: null } : {}),
  };
}

function replaced(list: readonly unknown[]): unknown[] {
  return [{ $patch: 'replace' }, ...list];
}

/** lastProbeTime alone is no reason for a write. */
function stripProbeTime(condition: PodCondition | undefined): PodCondition | undefined {
  if (condition === undefined) return undefined;
  const { lastProbeTime: _, ...rest } = condition;
  return rest;
}

/** Equal as JSON: an undefined field counts as absent. */
function same(a: unknown, b: unknown): boolean {
  return isDeepStrictEqual(clean(a), clean(b));
}

function clean(value: unknown): unknown {
  return value === undefined ? undefined : JSON.parse(JSON.stringify(value));
}
