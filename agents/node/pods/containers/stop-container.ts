/** Ends one container: preStop hook within the grace, stop signal, SIGKILL. */

import { withDeadline } from '../../../../src/lib/async.ts';
import { hasCode, messageOf } from '../../../../src/lib/errors.ts';
import { withTimeout } from '../common/deadlines.ts';
import { podSubject } from '../common/events.ts';
import { podLabel } from '../common/pod-spec.ts';
import type { PodServices } from '../deps.ts';
import { type HookTarget, runHook } from './hooks.ts';

/** After a preStop hook that used the whole grace, the process still gets this long. */
const GRACE_MS_AFTER_HOOK = 2_000;

/** Resolves when the container has ended. Rejects when the runtime could not end it in time. */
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

/** Runs the preStop hook, if any; answers what remains of the grace. Rejects only when the signal fires. */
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
  const complain = (problem: string) => {
    const { pod, spec } = target;
    log.info({ pod: podLabel(pod), container: spec.name, problem }, 'a preStop hook failed');
    // As upstream, without the answer: it may hold what is not for everybody who reads events.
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
    if (result.kind === 'failed') complain(result.message);
  } catch (error) {
    if (hasCode(error, 'aborted')) throw error;
    complain(messageOf(error));
  }
  const usedMs = clock.monotonicMs() - startedMs;
  return Math.max(GRACE_MS_AFTER_HOOK, graceMs - usedMs);
}
