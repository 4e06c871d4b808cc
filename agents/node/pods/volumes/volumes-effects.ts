/** Performs the actions of `volumes-state.ts` through the node's `VolumeManager`. */

import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import type { Pod } from '../../../../src/resources/generated/kinds.ts';
import { withTimeout } from '../common/deadlines.ts';
import { type EventRecorder, podSubject } from '../common/events.ts';
import { containersOf, uidOf } from '../common/pod-spec.ts';
import { fieldsOf, type PodSettings } from '../common/settings.ts';
import type { Devices } from '../devices/devices.ts';
import type { ControlGroups } from '../ports.ts';
import type { VolumesAction } from '../state/pod.ts';
import type { EffectScope, Effects } from '../state/step.ts';
import type { VolumeManager } from './volume-manager.ts';

type VolumesScope = EffectScope<{
  readonly volumes: VolumeManager;
  readonly devices: Devices;
  readonly groups: ControlGroups;
  readonly settings: PodSettings;
  readonly events: EventRecorder;
  readonly clock: Clock;
  readonly log: Logger;
}>;

/** Files in volumes are resynced this often, besides when their sources change. */
const REFRESH_MS = 60_000;

export const VOLUME_EFFECTS: Effects<VolumesAction, VolumesScope> = {
  'mount-volumes'({ podIPs, lost = [] }, { services, context, record, terminating }) {
    const { volumes, clock, settings } = services;
    const fields = fieldsOf(settings, record.pod, podIPs);
    for (const volume of lost) recordLoss(services.events, record.pod, volume);
    context.pipe(
      (stopped) => {
        const signal = AbortSignal.any([stopped, terminating]);
        return withTimeout('volumes', { clock, signal }, async (inner) => {
          for (const volume of lost) await volumes.forget(record.pod, volume);
          inner.throwIfAborted();
          return volumes.setUp(fields, inner);
        });
      },
      (result) => ({ kind: 'volumes-set-up', result }),
      (error) => {
        const messages = [`Unable to attach or mount volumes: ${messageOf(error)}`];
        return { kind: 'volumes-set-up', result: { kind: 'failed', messages } };
      },
    );
  },

  'refresh-volumes'({ podIPs }, { services, context, record }) {
    const { volumes, clock, settings } = services;
    void withTimeout('volumes', { clock, signal: context.signal }, (signal) =>
      volumes.refresh(fieldsOf(settings, record.pod, podIPs), signal),
    ).catch(() => {});
  },

  'release-volumes'(_, { services, context, record }) {
    const { volumes, devices, groups, log } = services;
    const uid = uidOf(record.pod);
    context.pipe(
      async (signal) => {
        await volumes.tearDown(uid).finally(() => devices.releaseWithRetries(record.pod, signal));
        // The pod cgroup goes last: memory-backed volumes are charged to it.
        await groups.remove(uid);
      },
      () => ({ kind: 'volumes-released' }),
      (error) => {
        // The cleanup after the pod's deletion tries again.
        log.warn({ uid, error: messageOf(error) }, 'failed to remove pod volumes or cgroup');
        return { kind: 'volumes-released' };
      },
    );
  },
};

/** Schedules the next periodic refresh, if the pod has a volume that needs one. */
export function scheduleVolumeRefresh({ services, context, record }: VolumesScope): void {
  if (!services.volumes.needsRefresh(record.pod)) return;
  const jitterMs = context.random.int(0, REFRESH_MS / 4);
  context.startTimer('refresh', REFRESH_MS + jitterMs, { kind: 'volumes-refresh-due' });
}

/**
 * Records VolumeLost for every container that mounts the volume, including any that crashed from
 * the loss before it could be killed.
 */
function recordLoss(events: EventRecorder, pod: Pod, volume: string): void {
  for (const { spec } of containersOf(pod)) {
    if (!spec.volumeMounts?.some(({ name }) => name === volume)) continue;
    const message = `The mount of volume ${volume} in container ${spec.name} was lost`;
    events.record(podSubject(pod, spec.name), { type: 'Warning', reason: 'VolumeLost', message });
  }
}
