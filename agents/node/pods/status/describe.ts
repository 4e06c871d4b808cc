/** Resolves container names to runtime ids for logs, exec, attach and port-forward. Pure. */

import type { Pod } from '../../../common/kinds.ts';
import { containerStatusesOf, runtimeIdOf } from '../common/container-statuses.ts';
import { containersOf } from '../common/pod-spec.ts';
import { asReported } from '../containers/container-state.ts';
import type { ContainerRecord } from '../state/containers.ts';
import type { ContainerDescription, PodDescription } from '../state/protocol.ts';
import type { PodRecord } from '../state/record.ts';
import { stateOf } from './pod-status.ts';

/** The pod's IPs and the runtime ids of its containers. */
export function describePod(record: PodRecord, hostIPs: readonly string[]): PodDescription {
  const { pod, sandbox, containers } = record;
  const own = sandbox.kind === 'ready' ? sandbox.ips : [];
  const described: Record<string, ContainerDescription> = {};
  const isRejected = record.lifecycle.kind === 'finished' && record.lifecycle.rejected;
  for (const container of containers.values().map(asReported)) {
    const waiting = isRejected ? undefined : stateOf(record, container).waiting?.reason;
    described[container.name] = describeContainer(container, waiting);
  }
  const sandboxId = sandbox.kind === 'ready' ? sandbox.id : undefined;
  return { pod, podIPs: pod.spec.hostNetwork ? hostIPs : own, sandboxId, containers: described };
}

/** Like `describePod`, for a finished pod. Such a pod has no record, so its status is used. */
export function describeFinishedPod(pod: Pod): PodDescription {
  const byName = new Map(containerStatusesOf(pod).map((status) => [status.name, status]));
  const containers: Record<string, ContainerDescription> = {};
  for (const { spec } of containersOf(pod)) {
    const { state, lastState } = byName.get(spec.name) ?? {};
    const previousId = runtimeIdOf(lastState);
    const id = runtimeIdOf(state) ?? previousId;
    containers[spec.name] = { id, previousId, running: false, waiting: state?.waiting?.reason };
  }
  return { pod, podIPs: [], sandboxId: undefined, containers };
}

function describeContainer(
  { phase, last }: ContainerRecord,
  waiting: string | undefined,
): ContainerDescription {
  const previous = last?.containerId || undefined;
  switch (phase.kind) {
    case 'running':
    case 'stopping':
      return { id: phase.id, previousId: previous, running: true, waiting: undefined };
    case 'exited': {
      const id = phase.exit.containerId || undefined;
      const previousId = previous === id ? undefined : previous;
      return { id, previousId, running: false, waiting: undefined };
    }
    case 'waiting':
    case 'starting':
      // Between two runs, `kubectl logs` shows the latest one.
      return { id: previous, previousId: previous, running: false, waiting };
  }
}
