/** Stops one container: preStop hook, stop signal, SIGKILL after the grace period. */

import { withDeadline } from '../../../../src/lib/async.ts';
import { hasCode, messageOf } from '../../../../src/lib/errors.ts';
import { withTimeout } from '../common/deadlines.ts';
import { podSubject } from '../common/events.ts';
import { podLabel } from '../common/pod-spec.ts';
import type { PodServices } from '../deps.ts';
import { type HookTarget, runHook } from './hooks.ts';

/** The minimum grace period after a preStop hook. */
const GRACE_MS_AFTER_HOOK = 2_000;

/** Resolves when the container has exited. Rejects if the runtime fails or times out. */
export async function stopContainer(
  services: PodServices,
  target: HookTarget,
  how: { readonly graceMs: number; readonly preStopped?: boolean },
  signal: AbortSignal,
): Promise<void> {
  const { runtime, clock } = services;
  const { graceMs, preStopped = false } = how;
  const hooked = graceMs > 0 && !preStopped;
  const left = hooked ? await runPreStop(services, target, graceMs, signal) : graceMs;
  await withTimeout(
    'stop',
    { clock, signal },
    (inner) => runtime.stop(target.id, left / 1000, inner),
    left,
  );
}

/** Runs the preStop hook, if any, and returns the remaining grace period. Rejects only on abort. */
export async function runPreStop(
  services: PodServices,
  target: HookTarget,
  graceMs: number,
  signal: AbortSignal,
): Promise<number> {
  const hook = target.spec.lifecycle?.preStop;
  if (hook === undefined) return graceMs;
  const { clock, events, log } = services;
  const startedMs = clock.monotonicMs();
  const reportFailure = (problem: string) => {
    const { pod, spec } = target;
    log.info({ pod: podLabel(pod), container: spec.name, problem }, 'a preStop hook failed');
    // As upstream, the event omits the hook's output, which may contain secrets.
    events.record(podSubject(pod, spec.name), {
      type: 'Warning',
      reason: 'FailedPreStopHook',
      message: 'PreStopHook failed',
    });
  };
  try {
    const result = await withDeadline((inner) => runHook(services, target, hook, inner), {
      deadlineMs: graceMs,
      clock,
      what: 'the preStop hook',
      signal,
    });
    if (result.kind === 'failed') reportFailure(result.message);
  } catch (error) {
    if (hasCode(error, 'aborted')) throw error;
    reportFailure(messageOf(error));
  }
  const usedMs = clock.monotonicMs() - startedMs;
  return Math.max(GRACE_MS_AFTER_HOOK, graceMs - usedMs);
}
