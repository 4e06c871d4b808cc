/**
 * The state machine of a pod's volumes. Pure.
 *
 *     absent <-> mounting -> ready -> releasing -> released
 *        ^---------------------' a replicated volume was lost or mounted anew
 */

import { backoffMs } from '../../../../src/lib/backoff.ts';
import { unreachable } from '../../../../src/lib/invariant.ts';
import type { VolumesAction, VolumesMessage } from '../state/pod.ts';
import { sandboxIPs } from '../state/record.ts';
import type { Step } from '../state/step.ts';

type VolumesStep = Step<'volumes' | 'mountFailures' | 'lostVolumes', VolumesAction>;

const MOUNT_BACKOFF = { initialMs: 500, maxMs: 120_000 };

/**
 * Mounts the volumes once the backoff allows it. True when they are mounted. Call it only when no
 * container holds a lost volume any more.
 */
export function ensureVolumes(step: VolumesStep): boolean {
  const { volumes, lostVolumes: lost } = step.record;
  // A lost volume skips the backoff, because its subPath mounts must be released before the volume
  // can be mounted again.
  const isDue = lost
    ? volumes.kind !== 'mounting'
    : volumes.kind === 'absent' && step.isDue(volumes.notBeforeMs);
  if (!isDue) return volumes.kind === 'ready';
  step.update({ volumes: { kind: 'mounting' }, ...(lost && { lostVolumes: undefined }) });
  step.emit({ kind: 'mount-volumes', podIPs: sandboxIPs(step.record), ...(lost && { lost }) });
  return false;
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
    case 'volume-mounted':
      // If the volumes are ready, set them up again to check that the pod has this very mount.
      if (step.record.volumes.kind !== 'ready') onVolumeSourcesChanged(step);
      else step.update({ volumes: { kind: 'absent', notBeforeMs: 0 } });
      break;
    case 'volume-lost':
      step.update({ lostVolumes: [...new Set(step.record.lostVolumes).add(message.volume)] });
      break;
    case 'volumes-refresh-due':
      // The pod's actor can outlive its volumes, and a refresh would write its Secrets again.
      if (!['releasing', 'released'].includes(step.record.volumes.kind)) refresh(step);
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
  const notBeforeMs = changed ? 0 : step.nowMs + backoffMs(mountFailures, MOUNT_BACKOFF);
  step.update({ volumes: { kind: 'absent', notBeforeMs }, mountFailures: mountFailures + 1 });
}
