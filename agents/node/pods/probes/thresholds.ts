/** successThreshold, failureThreshold and the probe schedule. Pure. */

import type { Probe } from '../../../common/kinds.ts';
import type { CheckResult, ProbeKind } from '../state/containers.ts';

/** The count of consecutive equal results. */
export type ProbeState = {
  readonly last: CheckResult['kind'] | undefined;
  readonly consecutive: number;
};

export const PROBE_KINDS: readonly ProbeKind[] = ['startup', 'liveness', 'readiness'];
export const NO_RESULTS: ProbeState = { last: undefined, consecutive: 0 };

const PERIOD_SECONDS = 10;
const TIMEOUT_SECONDS = 1;
const FAILURES = 3;

/** Counts a result; `verdict` is set when its threshold is reached. Errors do not count. */
export function countResult(
  state: ProbeState,
  result: CheckResult['kind'],
  probe: Probe,
): { readonly state: ProbeState; readonly verdict: CheckResult['kind'] | undefined } {
  if (result === 'error') return { state, verdict: undefined };
  const consecutive = state.last === result ? state.consecutive + 1 : 1;
  const needed =
    result === 'success' ? (probe.successThreshold ?? 1) : (probe.failureThreshold ?? FAILURES);
  return {
    state: { last: result, consecutive },
    verdict: consecutive >= needed ? result : undefined,
  };
}

/** Milliseconds from the container's start to the first check. */
export function firstDelayMs(probe: Probe): number {
  return (probe.initialDelaySeconds ?? 0) * 1000;
}

/** Milliseconds until the next probe. periodSeconds counts from start to start. */
export function nextDelayMs(probe: Probe, tookMs: number): number {
  return Math.max(0, (probe.periodSeconds || PERIOD_SECONDS) * 1000 - tookMs);
}

export function timeoutMs(probe: Probe): number {
  return (probe.timeoutSeconds || TIMEOUT_SECONDS) * 1000;
}
