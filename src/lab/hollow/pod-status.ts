/** The status of a pod whose containers start at once and do nothing. Pure. */

import { isoSeconds } from '../../lib/iso-seconds.ts';
import type {
  Container,
  ContainerStatus,
  Pod,
  PodStatus,
} from '../../resources/generated/kinds.ts';
import { PHASE_ANNOTATION } from './protocol.ts';

export type Phase = (typeof PHASES)[number];

export type StatusFacts = {
  readonly hostIP: string;
  readonly podIPs: readonly string[];
  readonly nowMs: number;
};

const PHASES = ['Pending', 'Running', 'Succeeded', 'Failed'] as const;

/** True if the pod's phase is final. */
export const hasEnded = ({ status }: Pod): boolean =>
  status?.phase === 'Succeeded' || status?.phase === 'Failed';

/**
 * Returns the next phase of a pod that has not ended. The pod first becomes Running. It then
 * succeeds if it is being deleted or its restartPolicy is not Always. `PHASE_ANNOTATION` may name
 * another phase for the pod to stay in.
 */
export function decidePhase({ metadata, spec, status }: Pod): Phase {
  const isRunning = status?.phase === 'Running';
  if (metadata.deletionTimestamp !== undefined) return isRunning ? 'Succeeded' : 'Failed';
  const wanted = PHASES.find((phase) => phase === metadata.annotations?.[PHASE_ANNOTATION]);
  if (!isRunning) return wanted === 'Pending' ? 'Pending' : 'Running';
  if (wanted === 'Pending') return 'Running';
  return wanted ?? ((spec.restartPolicy ?? 'Always') === 'Always' ? 'Running' : 'Succeeded');
}

/**
 * Returns the status fields that a kubelet writes for a pod that has started. Timestamps that the
 * pod already has are kept.
 */
export function statusIn(
  phase: Exclude<Phase, 'Pending'>,
  pod: Pod,
  facts: StatusFacts,
): PodStatus {
  const { metadata, spec, status = {} } = pod;
  const now = isoSeconds(facts.nowMs);
  const startedAt = status.startTime ?? now;
  const isRunning = phase === 'Running';
  const condition = (type: string, holds: boolean) => {
    const value = holds ? 'True' : 'False';
    const old = status.conditions?.find((one) => one.type === type && one.status === value);
    return { type, status: value, lastTransitionTime: old?.lastTransitionTime ?? now };
  };
  const statusOf = ({ name, image = '' }: Container, end?: Ending): ContainerStatus => ({
    name,
    image,
    imageID: image,
    restartCount: 0,
    lastState: {},
    containerID: `hollow://${metadata.uid}-${name}`,
    ready: end === undefined,
    started: end === undefined,
    state: end ? { terminated: { ...end, startedAt } } : { running: { startedAt } },
  });
  const end = isRunning ? undefined : ending(phase === 'Failed' ? 1 : 0, now);
  const initContainerStatuses = spec.initContainers?.map((one) =>
    statusOf(one, one.restartPolicy === 'Always' ? end : ending(0, startedAt)),
  );
  const [podIP] = facts.podIPs;
  return {
    phase,
    ...(metadata.generation !== undefined && { observedGeneration: metadata.generation }),
    ...(status.qosClass && { qosClass: status.qosClass }),
    hostIP: facts.hostIP,
    hostIPs: [{ ip: facts.hostIP }],
    ...(podIP !== undefined && { podIP, podIPs: facts.podIPs.map((ip) => ({ ip })) }),
    startTime: startedAt,
    conditions: [
      condition('Initialized', true),
      ...['PodReadyToStartContainers', 'ContainersReady', 'Ready'].map((type) =>
        condition(type, isRunning),
      ),
    ],
    containerStatuses: spec.containers.map((one) => statusOf(one, end)),
    ...(initContainerStatuses && { initContainerStatuses }),
  };
}

type Ending = ReturnType<typeof ending>;

function ending(exitCode: number, finishedAt: string) {
  return { exitCode, reason: exitCode === 0 ? 'Completed' : 'Error', finishedAt };
}
