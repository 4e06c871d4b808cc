/**
 * restartPolicy, and the kubelet's CrashLoopBackOff: no delay at first, then 10 s doubling to 300
 * s, reset after 10 min. Pure.
 */

import { backoffMs } from '../../../../src/lib/backoff.ts';
import type { ContainerRestartRule } from '../../../common/kinds.ts';
import { type AnyContainer, containerSpec, podLabel } from '../common/pod-spec.ts';
import type { RestartBackoffOptions } from '../common/settings.ts';
import type { Backoff, ContainerExit, ContainerRecord } from '../state/containers.ts';
import type { PodRecord } from '../state/record.ts';
import { type ContainersStep, updateContainer } from './container-state.ts';

export const RESTART_BACKOFF_DEFAULTS: RestartBackoffOptions = {
  initialMs: 10_000,
  maxMs: 300_000,
};

/** The default backoff, capped at `maxMs`. */
export function restartBackoffUpTo(maxMs: number): RestartBackoffOptions {
  return { initialMs: Math.min(RESTART_BACKOFF_DEFAULTS.initialMs, maxMs), maxMs };
}

/** `start` carries the backoff for the next exit. */
export type RestartDecision =
  | { readonly kind: 'start'; readonly backoff: Backoff }
  | { readonly kind: 'wait'; readonly untilMs: number; readonly delayMs: number };

/** Whether the backoff allows a restart at `nowMs`. */
export function decideRestart(
  exit: ContainerExit,
  backoff: Backoff | undefined,
  nowMs: number,
  options: RestartBackoffOptions,
): RestartDecision {
  // An exit time in the future comes from a clock that was ahead.
  const endedAtMs = Math.min(exit.finishedAtMs, nowMs);
  // A run that lasted longer than twice the maximum since the delay was set counts as healthy.
  const expired = backoff === undefined || endedAtMs - backoff.setAtMs > 2 * options.maxMs;
  if (expired) {
    return { kind: 'start', backoff: { delayMs: options.initialMs, setAtMs: nowMs } };
  }
  const untilMs = endedAtMs + backoff.delayMs;
  if (nowMs < untilMs) return { kind: 'wait', untilMs, delayMs: backoff.delayMs };
  const delayMs = backoffMs(1, { initialMs: backoff.delayMs, maxMs: options.maxMs });
  return { kind: 'start', backoff: { delayMs, setAtMs: nowMs } };
}

/** A delay in the way Go prints one: 10s, 1m20s, 5m0s. */
export function goDuration(ms: number): string {
  const seconds = Math.round(ms / 1000);
  if (seconds === 0) return `${ms}ms`;
  if (seconds < 60) return `${seconds}s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 60) return `${minutes}m${seconds % 60}s`;
  return `${Math.floor(minutes / 60)}h${minutes % 60}m${seconds % 60}s`;
}

/** Applies restartPolicyRules, then the container's restartPolicy, then the pod's. */
export function shouldRestart(
  record: PodRecord,
  container: ContainerRecord,
  exitCode: number,
): boolean {
  if (container.role === 'ephemeral') return false;
  if (container.role === 'sidecar' || container.resize?.kind === 'restarting') return true;
  const { pod } = record;
  const own = containerSpec(pod, container.name);
  if (actionOn(own, exitCode) !== undefined) return true;
  const policy = own?.restartPolicy ?? pod.spec.restartPolicy ?? 'Always';
  if (policy === 'Never') return false;
  if (container.role === 'init' || policy === 'OnFailure') return exitCode !== 0;
  return true;
}

/** The action of the container's first rule that matches. KEP 5307: a rule can only add restarts. */
export function actionOn(spec: AnyContainer | undefined, exitCode: number): string | undefined {
  return spec?.restartPolicyRules?.find((rule) => matches(rule, exitCode))?.action;
}

/** Puts a container that has exited into CrashLoopBackOff. */
export function waitInBackoff(
  step: ContainersStep,
  name: string,
  wait: { readonly exit: ContainerExit; readonly untilMs: number; readonly delayMs: number },
): void {
  const message = `back-off ${goDuration(wait.delayMs)} restarting failed container=${name} pod=${podLabel(step.record.pod)}`;
  updateContainer(step, name, {
    last: wait.exit,
    phase: {
      kind: 'waiting',
      reason: 'CrashLoopBackOff',
      message,
      sinceMs: step.nowMs,
      notBeforeMs: wait.untilMs,
    },
  });
  step.emit({ kind: 'back-off', name });
}

function matches({ exitCodes }: ContainerRestartRule, exitCode: number): boolean {
  if (exitCodes === undefined) return false;
  const listed = (exitCodes.values ?? []).includes(exitCode);
  return exitCodes.operator === 'In' ? listed : exitCodes.operator === 'NotIn' && !listed;
}
