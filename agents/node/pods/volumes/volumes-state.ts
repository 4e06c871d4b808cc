/**
 * The state machine of a pod's volumes. Pure.
 *
 *     absent <-> mounting -> ready -> releasing -> released
 */

import { unreachable } from '../../../../src/lib/invariant.ts';
import { retryDelayMs, type Step } from '../common/step.ts';
import { sandboxIPs } from '../record.ts';
import type { SetUpResult } from './volume-manager.ts';

export type Volumes =
  | { readonly kind: 'absent'; readonly notBeforeMs: number }
  /** `changed`: a referenced object changed during the attempt, so a failure is retried at once. */
  | { readonly kind: 'mounting'; readonly changed?: boolean }
  | { readonly kind: 'ready' }
  | { readonly kind: 'releasing' }
  | { readonly kind: 'released' };

export type VolumesAction =
  | { readonly kind: 'mount-volumes'; readonly podIPs: readonly string[] }
  /** Rewrites the files of configMap, secret, downwardAPI and projected volumes. */
  | { readonly kind: 'refresh-volumes'; readonly podIPs: readonly string[] }
  | { readonly kind: 'release-volumes' };

export type VolumesMessage =
  | { readonly kind: 'volumes-set-up'; readonly result: SetUpResult }
  | { readonly kind: 'volumes-refresh-due' }
  | { readonly kind: 'volumes-released' };

type VolumesStep = Step<'volumes' | 'mountFailures', VolumesAction>;

const MOUNT_BACKOFF = { initialMs: 500, maxMs: 120_000 };

/** Mounts the volumes once the backoff allows it. True when they are mounted. */
export function ensureVolumes(step: VolumesStep): boolean {
  const { volumes } = step.record;
  if (volumes.kind === 'absent' && step.isDue(volumes.notBeforeMs)) {
    step.update({ volumes: { kind: 'mounting' } });
    step.emit({ kind: 'mount-volumes', podIPs: sandboxIPs(step.record) });
  }
  return volumes.kind === 'ready';
}

/** Unmounts the volumes, including those of a failed attempt. True when they are unmounted. */
export function tearDownVolumes(step: VolumesStep): boolean {
  const { volumes } = step.record;
  if (volumes.kind === 'ready' || volumes.kind === 'absent') {
    step.update({ volumes: { kind: 'releasing' } });
    step.emit({ kind: 'release-volumes' });
  }
  return volumes.kind === 'released';
}

/** Applies the result of a volume effect, or the periodic refresh. */
export function reduceVolumes(step: VolumesStep, message: VolumesMessage): void {
  switch (message.kind) {
    case 'volumes-set-up':
      if (message.result.kind === 'failed') onMountFailed(step, message.result.messages);
      else step.update({ volumes: { kind: 'ready' }, mountFailures: 0 });
      break;
    case 'volumes-refresh-due':
      refresh(step);
      break;
    case 'volumes-released':
      step.update({ volumes: { kind: 'released' } });
      break;
    default:
      unreachable(message);
  }
}

/** A referenced object changed: refreshes mounted volumes, or skips the mount backoff. */
export function onVolumeSourcesChanged(step: VolumesStep): void {
  const { kind } = step.record.volumes;
  if (kind === 'ready') refresh(step);
  if (kind === 'absent') step.update({ volumes: { kind, notBeforeMs: 0 } });
  if (kind === 'mounting') step.update({ volumes: { kind, changed: true } });
}

/** Moves the mount backoff along with a step of the wall clock. */
export function shiftVolumeTimes(step: VolumesStep, byMs: number): void {
  const { volumes } = step.record;
  if (volumes.kind !== 'absent') return;
  step.update({ volumes: { ...volumes, notBeforeMs: volumes.notBeforeMs + byMs } });
}

function refresh(step: VolumesStep): void {
  step.emit({ kind: 'refresh-volumes', podIPs: sandboxIPs(step.record) });
}

function onMountFailed(step: VolumesStep, messages: readonly string[]): void {
  const { lifecycle, volumes, mountFailures } = step.record;
  if (lifecycle.kind !== 'active') {
    // Termination cancelled the attempt, which deserves no event.
    step.update({ volumes: { kind: 'absent', notBeforeMs: 0 } });
    return;
  }
  for (const message of messages) {
    step.emit({ kind: 'record-event', event: { type: 'Warning', reason: 'FailedMount', message } });
  }
  const changed = volumes.kind === 'mounting' && volumes.changed;
  const notBeforeMs = changed ? 0 : step.nowMs + retryDelayMs(mountFailures, MOUNT_BACKOFF);
  step.update({ volumes: { kind: 'absent', notBeforeMs }, mountFailures: mountFailures + 1 });
}
