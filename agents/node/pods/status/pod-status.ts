/** Computes the PodStatus from the record: the kubelet's generateAPIPodStatus. Pure. */

import { keyOf } from '../../../../src/client/keys.ts';
import { isoSeconds } from '../../../../src/lib/iso-seconds.ts';
import { qosClassOf } from '../../../../src/resources/core/pod/qos.ts';
import type {
  ContainerStatus,
  PodStatus,
  ResourceStatus,
  VolumeMount,
  VolumeMountStatus,
} from '../../../common/kinds.ts';
import { REJECTED_PREFIX } from '../../../common/rejected-pods.ts';
import { type AnyContainer, containersOf } from '../common/pod-spec.ts';
import { isStatic } from '../common/static-pods.ts';
import { asReported, isReady } from '../containers/container-state.ts';
import { podResourcesOf } from '../containers/pod-resize.ts';
import { actualResources } from '../containers/resize.ts';
import { isRestartingAll } from '../containers/restart-all.ts';
import { shouldRestart } from '../containers/restart-policy.ts';
import { taggedName } from '../images/names.ts';
import { verifyHostUsers } from '../security/security-context.ts';
import type { ContainerExit, ContainerRecord } from '../state/containers.ts';
import type { PodPhaseName } from '../state/pod.ts';
import type { PodObservation } from '../state/protocol.ts';
import { type PodRecord, terminalPhase } from '../state/record.ts';
import { conditionsOf, isPodReady } from './conditions.ts';

export type NodeAddresses = {
  /** The node's addresses, the primary one first. */
  readonly hostIPs: readonly string[];
};

/** The health of a container's devices. */
type HealthOf = (container: string) => ResourceStatus[];

type ContainerState = NonNullable<ContainerStatus['state']>;

/** All status fields that the kubelet owns; `previous` is the status in the API. */
export function statusOf(
  record: PodRecord,
  context: {
    readonly node: NodeAddresses;
    readonly previous: PodStatus | undefined;
    /** Default: no container has devices. */
    readonly healthOf?: HealthOf;
  },
  nowMs: number,
): PodStatus {
  const { node, previous, healthOf } = context;
  const { pod, lifecycle, sandbox } = record;
  const { generation } = pod.metadata;
  const phase = phaseOf(record);
  const ended = lifecycle.kind === 'finished' || lifecycle.kind === 'deleting';
  const termination =
    lifecycle.kind === 'stopping' || lifecycle.kind === 'finished' ? lifecycle : undefined;
  const ips = podIPsOf(record, node);
  const hostIP = node.hostIPs[0];
  const terminal = ended || terminalPhase(pod) !== undefined;
  const reported = termination?.cause !== 'vanished' && terminal ? termination : undefined;
  return {
    phase,
    ...(generation && !isStatic(pod) ? { observedGeneration: generation } : {}),
    ...(reported?.reason === undefined ? {} : { reason: reported.reason }),
    ...(reported?.message === undefined ? {} : { message: statusMessage(reported) }),
    ...(hostIP === undefined ? {} : { hostIP, hostIPs: node.hostIPs.map((ip) => ({ ip })) }),
    ...(ips[0] === undefined ? {} : { podIP: ips[0], podIPs: ips.map((ip) => ({ ip })) }),
    startTime: isoSeconds(record.startedAtMs),
    qosClass: pod.status?.qosClass ?? qosClassOf(pod),
    conditions: conditionsOf(
      record,
      { phase, sandboxReady: sandbox.kind === 'ready', previous: previous?.conditions ?? [] },
      nowMs,
    ),
    ...(reported?.rejected
      ? {}
      : { ...podResourcesOf(record), ...containerStatuses(record, healthOf) }),
  };
}

/** The part of the status that routing needs. */
export function observePod(record: PodRecord, node: NodeAddresses): PodObservation {
  return {
    key: keyOf(record.pod),
    ips: podIPsOf(record, node),
    isReady: isPodReady(record, phaseOf(record)),
    waitsForVolumes:
      record.lifecycle.kind === 'active' &&
      record.volumes.kind !== 'ready' &&
      record.sandbox.kind !== 'ready',
  };
}

function statusMessage({
  message = '',
  rejected,
}: {
  message?: string;
  rejected?: boolean;
}): string {
  return rejected ? REJECTED_PREFIX + message : message;
}

/** The addresses of the pod: its own, or the node's for a pod on the host's network. */
function podIPsOf(record: PodRecord, node: NodeAddresses): readonly string[] {
  const { sandbox } = record;
  if (sandbox.kind === 'absent' || sandbox.kind === 'creating') return [];
  return record.pod.spec.hostNetwork ? node.hostIPs : sandbox.ips;
}

/** The pod's phase, by the rules of upstream. */
export function phaseOf(record: PodRecord): PodPhaseName {
  const { lifecycle } = record;
  const mains = [...record.containers.values()].filter(({ role }) => role === 'main');
  const ended = lifecycle.kind === 'finished' || lifecycle.kind === 'deleting';
  const final = terminalPhase(record.pod);
  if (final !== undefined) return final;
  if (ended) {
    const cause = lifecycle.kind === 'finished' ? lifecycle.cause : 'deleted';
    const allSucceeded = [...record.containers.values()].every(
      ({ phase, role }) => role === 'sidecar' || role === 'ephemeral' || exitCodeOf(phase) === 0,
    );
    return cause !== 'failed' && allSucceeded ? 'Succeeded' : 'Failed';
  }
  if (!record.initialized || isRestartingAll(record)) return 'Pending';
  // A container that ran once and waits for its next run leaves the pod Running.
  const waiting = mains
    .map(asReported)
    .some(
      ({ phase, everCreated }) =>
        (phase.kind === 'waiting' || phase.kind === 'starting') && !everCreated,
    );
  return waiting ? 'Pending' : 'Running';
}

function exitCodeOf(phase: ContainerRecord['phase']): number | undefined {
  return phase.kind === 'exited' ? phase.exit.exitCode : undefined;
}

function containerStatuses(record: PodRecord, healthOf: HealthOf | undefined): Partial<PodStatus> {
  const main: ContainerStatus[] = [];
  const init: ContainerStatus[] = [];
  const ephemeral: ContainerStatus[] = [];
  for (const { spec, role } of containersOf(record.pod)) {
    const container = record.containers.get(spec.name);
    if (container === undefined) continue;
    const list = role === 'main' ? main : role === 'ephemeral' ? ephemeral : init;
    const health = (role === 'main' && healthOf?.(spec.name)) || [];
    list.push({
      ...containerStatus(record, asReported(container), spec),
      ...(health.length > 0 && { allocatedResourcesStatus: health }),
    });
  }
  return {
    containerStatuses: main,
    ...(init.length > 0 ? { initContainerStatuses: init } : {}),
    ...(ephemeral.length > 0 ? { ephemeralContainerStatuses: ephemeral } : {}),
  };
}

function containerStatus(
  record: PodRecord,
  container: ContainerRecord,
  spec: AnyContainer,
): ContainerStatus {
  const { phase, last, role, imageId, user } = container;
  const current = phase.kind === 'running' || phase.kind === 'stopping' ? phase.id : undefined;
  const id = current ?? (phase.kind === 'exited' ? phase.exit : last)?.containerId;
  const initSucceeded = role === 'init' && phase.kind === 'exited' && phase.exit.exitCode === 0;
  const started = phase.kind === 'stopping' || (phase.kind === 'running' && phase.started);
  const mounts = (spec.volumeMounts ?? []).map((mount) => mountStatus(mount, container));
  return {
    name: container.name,
    image: id ? taggedName(spec.image ?? '') : (spec.image ?? ''),
    imageID: imageId,
    ...(id ? { containerID: `${record.runtime}://${id}` } : {}),
    state: stateOf(record, container),
    lastState: lastStateOf(record, container),
    ready: role === 'init' ? initSucceeded : isReady(container) && !record.isHeldDown,
    restartCount: container.restartCount,
    started,
    ...(id ? resourcesOf(record, container, spec) : {}),
    ...(user && { user: { linux: user } }),
    ...(mounts.length > 0 ? { volumeMounts: mounts } : {}),
  };
}

/**
 * The status of a volume mount. `recursiveReadOnly: Enabled` is reported as asked, because such a
 * container starts only if no submount stays writable.
 */
function mountStatus(
  mount: VolumeMount,
  { hasRecursiveMounts }: ContainerRecord,
): VolumeMountStatus {
  const { name, mountPath, readOnly, recursiveReadOnly: asked } = mount;
  if (!readOnly) return { name, mountPath };
  const isRecursive = asked === 'Enabled' || (asked === 'IfPossible' && hasRecursiveMounts);
  return { name, mountPath, readOnly, recursiveReadOnly: isRecursive ? 'Enabled' : 'Disabled' };
}

function resourcesOf(
  { pod }: PodRecord,
  container: ContainerRecord,
  spec: AnyContainer,
): Partial<ContainerStatus> {
  const { requests } = spec.resources ?? {};
  return {
    resources: actualResources(container, spec, pod.spec),
    ...(requests && { allocatedResources: requests }),
  };
}

/** The ContainerState: waiting, running or terminated. */
export function stateOf(record: PodRecord, container: ContainerRecord): ContainerState {
  const { phase } = container;
  switch (phase.kind) {
    case 'running':
    case 'stopping':
      return { running: { startedAt: isoSeconds(phase.startedAtMs) } };
    case 'exited': {
      const { exit } = phase;
      const again =
        record.lifecycle.kind === 'active' && shouldRestart(record, container, exit.exitCode);
      if (exit.reason === 'ContainerCannotRun' && again) {
        const message = exit.message ? { message: exit.message } : {};
        return { waiting: { reason: 'RunContainerError', ...message } };
      }
      return { terminated: terminated(record, exit) };
    }
    case 'starting':
      return { waiting: { reason: waitingReason(record, container) } };
    case 'waiting': {
      const first = phase.reason === 'ContainerCreating';
      const reason = first ? waitingReason(record, container) : phase.reason;
      const isRefused = record.runtime === 'docker' && record.sandbox.kind !== 'ready';
      const refusal = isRefused ? verifyHostUsers(record.pod) : undefined;
      const message = phase.message || refusal;
      return { waiting: { reason, ...(message ? { message } : {}) } };
    }
  }
}

/** In a pod with init containers, a container waits with PodInitializing. */
function waitingReason(record: PodRecord, container: ContainerRecord): string {
  const hasInit = (record.pod.spec.initContainers?.length ?? 0) > 0;
  const mainLike = container.role === 'main' || container.role === 'ephemeral';
  return hasInit && (mainLike ? !container.everCreated : true)
    ? 'PodInitializing'
    : 'ContainerCreating';
}

function lastStateOf(record: PodRecord, { phase, last }: ContainerRecord): ContainerState {
  if (last === undefined) return {};
  if (phase.kind === 'exited' && phase.exit.containerId === last.containerId) return {};
  return { terminated: terminated(record, last) };
}

function terminated(
  { runtime }: PodRecord,
  exit: ContainerExit,
): NonNullable<ContainerState['terminated']> {
  const { exitCode, reason, message, containerId, startedAtMs, finishedAtMs } = exit;
  return {
    exitCode,
    reason,
    ...(message ? { message } : {}),
    ...(startedAtMs > 0 ? { startedAt: isoSeconds(startedAtMs) } : {}),
    ...(finishedAtMs > 0 ? { finishedAt: isoSeconds(finishedAtMs) } : {}),
    ...(containerId ? { containerID: `${runtime}://${containerId}` } : {}),
  };
}
