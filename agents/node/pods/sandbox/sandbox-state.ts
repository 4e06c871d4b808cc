/**
 * The state machine of a pod sandbox. Pure.
 *
 *     absent <-> creating -> ready -> (lost <->) removing -> removed
 *        ^------------------------------------------'  unless the pod is terminating
 */

import { backoffMs } from '../../../../src/lib/backoff.ts';
import { unreachable } from '../../../../src/lib/invariant.ts';
import type { ExistingSandbox, SandboxAction, SandboxMessage } from '../state/pod.ts';
import type { Step } from '../state/step.ts';

type SandboxStep = Step<'sandbox' | 'sandboxFailures', SandboxAction>;

const SANDBOX_BACKOFF = { initialMs: 1_000, maxMs: 60_000 };

/** Creates the sandbox, after removing a lost one whose containers have exited. True when ready. */
export function ensureSandbox(step: SandboxStep): boolean {
  const { sandbox } = step.record;
  if (sandbox.kind === 'absent' && step.isDue(sandbox.notBeforeMs)) {
    const { attempt } = sandbox;
    step.update({ sandbox: { kind: 'creating', attempt } });
    step.emit({ kind: 'create-sandbox', attempt });
  }
  if (sandbox.kind === 'lost' && step.isDue(sandbox.notBeforeMs)) {
    remove(step, sandbox, { final: false });
  }
  return sandbox.kind === 'ready';
}

/** Removes the sandbox of a terminating pod. True when there is none. */
export function tearDownSandbox(step: SandboxStep): boolean {
  const { sandbox } = step.record;
  if (sandbox.kind === 'ready' || (sandbox.kind === 'lost' && step.isDue(sandbox.notBeforeMs))) {
    remove(step, sandbox, { final: true });
  }
  return sandbox.kind === 'absent' || sandbox.kind === 'removed';
}

/** Applies the result of a sandbox effect. */
export function reduceSandbox(step: SandboxStep, message: SandboxMessage): void {
  switch (message.kind) {
    case 'sandbox-created': {
      const { created, attempt } = message;
      step.update({ sandbox: { kind: 'ready', attempt, ...created }, sandboxFailures: 0 });
      break;
    }
    case 'sandbox-create-failed':
      onCreateFailed(step, message.attempt, message.failure);
      break;
    case 'sandbox-exited': {
      const { sandbox } = step.record;
      if (sandbox.kind === 'ready' && sandbox.id === message.id) onSandboxLost(step);
      break;
    }
    case 'sandbox-removed':
      onRemoved(step);
      break;
    case 'sandbox-remove-failed':
      onRemoveFailed(step, message.failure);
      break;
    default:
      unreachable(message);
  }
}

/** The pause process is no longer running. */
export function onSandboxLost(step: SandboxStep): void {
  const { sandbox, lifecycle } = step.record;
  if (sandbox.kind !== 'ready') return;
  step.update({ sandbox: { ...sandbox, kind: 'lost', notBeforeMs: step.nowMs } });
  if (lifecycle.kind !== 'active') return;
  const message = 'Pod sandbox changed, it will be killed and re-created.';
  step.emit({ kind: 'record-event', event: { type: 'Normal', reason: 'SandboxChanged', message } });
}

/** The runtime is back: retries a failed creation or removal now. */
export function skipSandboxBackoff(step: SandboxStep): void {
  const { sandbox } = step.record;
  if ('notBeforeMs' in sandbox) step.update({ sandbox: { ...sandbox, notBeforeMs: 0 } });
}

/** Moves the backoff along with a step of the wall clock. */
export function shiftSandboxTimes(step: SandboxStep, byMs: number): void {
  const { sandbox } = step.record;
  if (!('notBeforeMs' in sandbox)) return;
  step.update({ sandbox: { ...sandbox, notBeforeMs: sandbox.notBeforeMs + byMs } });
}

function remove(
  step: SandboxStep,
  { id, attempt, ips }: ExistingSandbox,
  { final }: { readonly final: boolean },
): void {
  step.update({ sandbox: { kind: 'removing', id, attempt, ips, final } });
  step.emit({ kind: 'remove-sandbox', id });
}

function onCreateFailed(step: SandboxStep, attempt: number, failure: string): void {
  if (step.record.lifecycle.kind !== 'active') {
    // Termination cancelled the attempt, which deserves no event.
    step.update({ sandbox: { kind: 'absent', attempt, notBeforeMs: 0 } });
    return;
  }
  const message = `Failed to create pod sandbox: ${failure}`;
  step.emit({
    kind: 'record-event',
    event: { type: 'Warning', reason: 'FailedCreatePodSandBox', message },
  });
  step.update({ sandbox: { kind: 'absent', attempt: attempt + 1, notBeforeMs: backOff(step) } });
}

function onRemoved(step: SandboxStep): void {
  const { sandbox } = step.record;
  if (sandbox.kind !== 'removing') return;
  if (sandbox.final) step.update({ sandbox: { kind: 'removed', ips: sandbox.ips } });
  else step.update({ sandbox: { kind: 'absent', attempt: sandbox.attempt + 1, notBeforeMs: 0 } });
}

function onRemoveFailed(step: SandboxStep, failure: string): void {
  const { sandbox } = step.record;
  if (sandbox.kind !== 'removing') return;
  const { id, attempt, ips } = sandbox;
  step.emit({ kind: 'log-warning', message: 'failed to remove pod sandbox', facts: { failure } });
  step.update({ sandbox: { kind: 'lost', id, attempt, ips, notBeforeMs: backOff(step) } });
}

/** Counts a failure and returns the time of the next attempt. */
function backOff(step: SandboxStep): number {
  const { sandboxFailures } = step.record;
  step.update({ sandboxFailures: sandboxFailures + 1 });
  return step.nowMs + backoffMs(sandboxFailures, SANDBOX_BACKOFF);
}
