/** The writes for a pod that fits on no node. */

import { journalSubject } from '../../../src/contracts/journal.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import type { Pod } from '../../common/kinds.ts';
import { deleteIfPresent } from '../../common/writes.ts';
import type { ControllerContext } from '../common/controller.ts';
import type { Preemption } from './preemption.ts';
import type { PodInfo } from './requests.ts';

const PREEMPTED = {
  reason: 'PreemptionByScheduler',
  message: 'default-scheduler: preempting to accommodate a higher priority pod',
} as const;

/** Reports `reason` in an event and in the pod's condition, and deletes the victims. */
export async function refusePod(
  context: ControllerContext,
  info: PodInfo,
  { reason, preemption }: { readonly reason: string; readonly preemption: Preemption },
): Promise<void> {
  const { events } = context;
  const message = reason + (preemption.kind === 'none' ? preemption.message : '');
  events.event(subject(info.pod), 'Warning', 'FailedScheduling', message);
  const nominated = preemption.kind === 'evict' ? preemption.node : undefined;
  await report(context, info.pod, { message, nominated });
  if (preemption.kind === 'evict') await evict(context, info, preemption);
}

async function report(
  context: ControllerContext,
  pod: Pod,
  { message, nominated }: { readonly message: string; readonly nominated: string | undefined },
): Promise<void> {
  const { client, clock } = context;
  const { namespace = '', name } = pod.metadata;
  const before = findCondition(pod, 'PodScheduled');
  const same = before?.status === 'False' && before.message === message;
  if (same && (nominated === undefined || nominated === pod.status?.nominatedNodeName)) return;
  const now = isoSeconds(clock.nowMs());
  const since = before?.status === 'False' ? (before.lastTransitionTime ?? now) : now;
  const condition = {
    type: 'PodScheduled',
    status: 'False',
    reason: 'Unschedulable',
    message,
    observedGeneration: pod.metadata.generation,
    lastProbeTime: null,
    lastTransitionTime: since,
  };
  const status = {
    conditions: [condition],
    ...(nominated === undefined ? {} : { nominatedNodeName: nominated }),
  };
  const body = { metadata: { uid: pod.metadata.uid }, status };
  await client.patch(
    'Pod',
    { namespace, name },
    { type: 'strategic', body },
    { subresource: 'status' },
  );
}

async function evict(
  context: ControllerContext,
  info: PodInfo,
  preemption: Preemption & { kind: 'evict' },
): Promise<void> {
  const { client, events, journal, logger } = context;
  const outcomes = await Promise.allSettled(
    preemption.victims.map(async ({ pod }) => {
      if (pod.metadata.deletionTimestamp !== undefined) return;
      if (!(await deleteIfPresent(client, 'Pod', pod, { disruption: PREEMPTED }))) return;
      const text = `Preempted by pod ${info.uid} on node ${preemption.node}`;
      events.event(subject(pod), 'Normal', 'Preempted', text);
      // Omit the preemptor's name: those who may read the victim may not be allowed to know it.
      journal?.record({
        topic: 'eviction',
        subject: journalSubject('v1', 'Pod', pod.metadata),
        text: `${pod.metadata.name} was preempted on ${preemption.node} by a pod of priority ${info.priority}`,
      });
    }),
  );
  for (const outcome of outcomes) {
    if (outcome.status === 'rejected') throw outcome.reason;
  }
  const victims = preemption.victims.map((victim) => victim.key);
  logger.info({ pod: info.key, nodeName: preemption.node, victims }, 'preempted pods');
}

/** The pod as the subject of an event. */
export function subject(pod: Pick<Pod, 'metadata'>) {
  return { apiVersion: 'v1', kind: 'Pod', metadata: pod.metadata };
}
