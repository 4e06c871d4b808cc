/** Builds diagnoses, and the evidence that conditions give. */

import type { Evidence, ObjectRef, Remedy, Severity } from '../../../contracts/diagnostics.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import type { Pod } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { Diagnosis, WhyContext } from './explainer.ts';
import { refOf } from './refs.ts';

/** A diagnosis without its subject. */
export type Finding = {
  readonly severity: Severity;
  readonly reason: string;
  readonly cause: string;
  readonly evidence?: readonly Evidence[];
  readonly remedies?: readonly Remedy[];
  readonly culprit?: ObjectRef;
  readonly missedProbe?: string | undefined;
};

export type Condition = {
  readonly type: string;
  readonly status: string;
  readonly reason?: string | undefined;
  readonly message?: string | undefined;
  readonly lastTransitionTime?: string | undefined;
  readonly observedGeneration?: unknown;
};

/** Time that controllers get for their work before its absence counts as a problem. */
export const PATIENCE_MS = 60_000;
const CONDITIONS_MAX = 16;
const TEXT_LENGTH_MAX = 1_000;

/** The diagnosis of `object`. */
export function diagnose(object: KubeObject, finding: Finding): Diagnosis {
  return { subject: refOf(object), evidence: [], remedies: [], ...finding };
}

/** The finding that nothing is wrong. */
export function fine(reason: string, cause: string): Finding {
  return { severity: 'ok', reason, cause };
}

/**
 * The finding for a verdict whose observation is missing. It does not count as a success, nor as a
 * problem or an alert. If the observation stays missing and an operator can fix that, use a warning
 * instead.
 */
export function unknown(reason: string, cause: string): Finding {
  return { severity: 'unknown', reason, cause };
}

/** True if something is known to be wrong. */
export function isFault({ severity }: Pick<Finding, 'severity'>): boolean {
  return severity !== 'ok' && severity !== 'unknown';
}

/**
 * The finding of an object that suffers from `root`: the overview counts both as one problem.
 * `effect` begins the cause: `Service shop/web has no ready pod`.
 */
export function causedBy(root: Diagnosis, effect: string): Finding {
  const { severity, reason, evidence, remedies, culprit = root.subject } = root;
  return { severity, reason, cause: `${effect}: ${root.cause}`, evidence, remedies, culprit };
}

/** `Ready is False (KubeletNotReady): the runtime is down`. */
export function conditionEvidence(condition: Condition): Evidence {
  const { type, status, reason, message, lastTransitionTime: time } = condition;
  const text = `${type} is ${status}${reason ? ` (${reason})` : ''}${message ? `: ${message}` : ''}`;
  return { text, ...(time && { time }) };
}

/** Milliseconds since a timestamp; 0 without one. */
export function msSince(
  { nowMs }: Pick<WhyContext, 'nowMs'>,
  time: string | null | undefined,
): number {
  return nowMs - Date.parse(time ?? '') || 0;
}

/** True while an object is so new that controllers may not have processed it yet. */
export function isNew(world: Pick<WhyContext, 'nowMs'>, { metadata }: KubeObject): boolean {
  return msSince(world, metadata.creationTimestamp) < PATIENCE_MS;
}

/** For how long a pod that is not ready has been so. */
export function unreadyMs(world: Pick<WhyContext, 'nowMs'>, pod: Pod): number {
  const since = findCondition(pod, 'Ready')?.lastTransitionTime ?? pod.metadata.creationTimestamp;
  return msSince(world, since);
}

/** The `conditions` of a status. That of a custom resource may have any shape. */
export function conditionsIn(status: unknown): Condition[] {
  const conditions = (status as { conditions?: unknown } | null | undefined)?.conditions;
  if (!Array.isArray(conditions)) return [];
  const text = (value: unknown) => (typeof value === 'string' ? value : undefined);
  return conditions.slice(0, CONDITIONS_MAX).flatMap((one: Record<string, unknown> | null) => {
    const [type, status] = [text(one?.['type']), text(one?.['status'])];
    if (!one || !type || !status) return [];
    const { reason, message, lastTransitionTime: time } = one;
    return {
      type,
      status,
      reason: text(reason),
      message: text(message),
      lastTransitionTime: text(time),
      observedGeneration: one['observedGeneration'],
    };
  });
}

/** A condition's reason, if it is one CamelCase word. */
export function reasonOf({ reason = '' }: Condition): string {
  return /^[A-Z][A-Za-z0-9]{0,63}$/.test(reason) ? reason : 'BadCondition';
}

/** Messages come from users and their programs, in any length and with line breaks. */
export function toLine(text: string): string {
  const cut = text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}...` : text;
  return cut.replace(/\s*[\n\r]\s*/g, ' ').trimEnd();
}
