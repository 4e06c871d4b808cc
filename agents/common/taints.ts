/** Taints and tolerations. Pure. */

import type { Pod, Taint, Toleration } from './kinds.ts';

export const TAINT_NOT_READY = 'node.kubernetes.io/not-ready';
export const TAINT_UNREACHABLE = 'node.kubernetes.io/unreachable';
/** Set by users: the machine is off, so its pods no longer run. */
export const TAINT_OUT_OF_SERVICE = 'node.kubernetes.io/out-of-service';
/** Removed by a cloud controller manager, once it has initialized the Node. */
export const TAINT_UNINITIALIZED = 'node.cloudprovider.kubernetes.io/uninitialized';
export const TAINT_UNSCHEDULABLE = 'node.kubernetes.io/unschedulable';

/**
 * True if `toleration` matches `taint`; an empty key with Exists matches all, an empty effect any.
 */
export function tolerates(toleration: Toleration, taint: Taint): boolean {
  if (toleration.effect && toleration.effect !== taint.effect) return false;
  if (toleration.key && toleration.key !== taint.key) return false;
  if (toleration.operator === 'Exists') return true;
  if (!toleration.key) return false;
  return (toleration.value ?? '') === (taint.value ?? '');
}

/** The first taint with one of `effects` that is not tolerated. */
export function firstUntolerated(
  taints: readonly Taint[],
  tolerations: readonly Toleration[],
  effects: readonly string[],
): Taint | undefined {
  return taints.find(
    (taint) =>
      effects.includes(taint.effect) && !tolerations.some((covers) => tolerates(covers, taint)),
  );
}

/**
 * The seconds for which the pod tolerates `taint`; undefined: for ever. The first toleration that
 * matches decides.
 */
export function toleratedSeconds(pod: Pod, taint: Taint, byDefault: number): number | undefined {
  const first = pod.spec.tolerations?.find((toleration) => tolerates(toleration, taint));
  if (first === undefined) {
    return taint.key === TAINT_NOT_READY || taint.key === TAINT_UNREACHABLE ? byDefault : 0;
  }
  const { tolerationSeconds } = first;
  return tolerationSeconds === undefined ? undefined : Math.max(0, Number(tolerationSeconds));
}
