/** Performs the actions of `lifecycle-state.ts`: checkpoints, the final deletion and the cleanup. */

import { sleep } from '../../../../src/lib/async.ts';
import { backoffMs } from '../../../../src/lib/backoff.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import { withTimeout } from '../common/deadlines.ts';
import { podSubject } from '../common/events.ts';
import { LABEL } from '../common/labels.ts';
import { uidOf } from '../common/pod-spec.ts';
import type { PodScope, PodServices } from '../deps.ts';
import type { LifecycleAction } from '../state/pod.ts';
import type { PodMessage } from '../state/protocol.ts';
import type { Effects } from '../state/step.ts';
import type { StatusManager } from '../status/status-manager.ts';

export type LifecycleScope = PodScope & {
  readonly status: Pick<StatusManager, 'finalize'>;
  /** Aborts the `terminating` signal. */
  readonly signalTermination: () => void;
};

const DELETE_BACKOFF = { initialMs: 500, maxMs: 10_000 };
const CLEANUP_BACKOFF = { initialMs: 500, maxMs: 30_000 };

export const LIFECYCLE_EFFECTS: Effects<LifecycleAction, LifecycleScope> = {
  'save-checkpoint'(_, { services, record }) {
    void services.checkpoints.save(record.pod, services.objects);
  },

  'stop-pod'({ cause, reason, message = '' }, { services, record, signalTermination }) {
    signalTermination();
    if (cause !== 'failed' || reason === undefined) return;
    const type = reason === 'DeadlineExceeded' ? 'Normal' : 'Warning';
    services.events.record(podSubject(record.pod), { type, reason, message });
  },

  'finish-pod'({ phase }, { services, record: { pod } }) {
    void services.checkpoints.save({ ...pod, status: { ...pod.status, phase } }, services.objects);
  },

  'delete-object'(_, { services, context, record, status }) {
    context.pipe(
      async (signal) => {
        // The Pod object protects its claims from deletion, so keep it until CSI drivers have
        // unmounted them.
        await services.volumes.csi?.loaded?.whenReleased(uidOf(record.pod), signal);
        for (let attempt = 0; (await status.finalize(record, signal)) === 'failed'; attempt++) {
          await sleep(backoffMs(attempt, DELETE_BACKOFF, context.random), services.clock, signal);
        }
      },
      () => ({ kind: 'pod-vanished' }),
      () => ({ kind: 'sync' }),
    );
  },

  'clean-up'(_, scope) {
    const finished = (): PodMessage => ({ kind: 'cleaned-up' });
    scope.context.pipe((signal) => cleanUp(scope, signal), finished, finished);
  },
};

/** Removes the volumes, devices, cgroup and checkpoint of a pod without containers. Idempotent. */
export async function removePodResources(
  { volumes, devices, groups, checkpoints }: PodServices,
  uid: string,
): Promise<void> {
  await volumes.tearDown(uid);
  await devices.release(uid);
  await groups.remove(uid);
  await checkpoints.remove(uid);
}

/** Retries until nothing of the pod is left, or the signal aborts. */
async function cleanUp(
  { services, context, record }: PodScope,
  signal: AbortSignal,
): Promise<void> {
  const { runtime, clock, log, removalSlots } = services;
  const uid = uidOf(record.pod);
  const call = { clock, signal };
  const filter = `${LABEL.podUid}=${uid}`;
  for (let attempt = 0; ; attempt++) {
    try {
      await removalSlots.run(async () => {
        const dead = await withTimeout('list', call, (inner) => runtime.list(filter, inner));
        for (const { id } of dead) {
          await withTimeout('remove', call, (inner) => runtime.remove(id, inner));
        }
      }, signal);
      await removePodResources(services, uid);
      return;
    } catch (error) {
      signal.throwIfAborted();
      log.warn({ uid, error: messageOf(error) }, 'failed to clean up pod, retrying');
      await sleep(backoffMs(attempt, CLEANUP_BACKOFF, context.random), clock, signal);
    }
  }
}
