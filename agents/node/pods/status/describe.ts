/** What streams and other readers are told about a pod. Pure. */

import type { ContainerRecord } from '../containers/container-state.ts';
import type { Pod } from '../kinds.ts';
import type { PodRecord } from '../record.ts';
import { stateOf } from './pod-status.ts';

/** What streams need to know of a pod. */
export type PodDescription = {
  readonly pod: Pod;
  readonly podIPs: readonly string[];
  /** The container that holds the pod's network, while there is one. */
  readonly sandboxId: string | undefined;
  readonly containers: Readonly<Record<string, ContainerDescription>>;
};

export type ContainerDescription = {
  /** The current run, or the latest that ended. */
  readonly id: string | undefined;
  /** The run before that. */
  readonly previousId: string | undefined;
  readonly running: boolean;
  /** Why there is no run, when there is none. */
  readonly waiting: string | undefined;
};

/** The pod's addresses and which run of each container is meant by its name. */
export function describePod(record: PodRecord, hostIPs: readonly string[]): PodDescription {
  const { pod, sandbox, containers } = record;
  const own = sandbox.kind === 'ready' ? sandbox.ips : [];
  const described: Record<string, ContainerDescription> = {};
  const isRejected = record.lifecycle.kind === 'finished' && record.lifecycle.rejected;
  for (const [name, container] of containers) {
    const waiting = isRejected ? undefined : stateOf(record, container).waiting?.reason;
    described[name] = describeContainer(container, waiting);
  }
  const sandboxId = sandbox.kind === 'ready' ? sandbox.id : undefined;
  return { pod, podIPs: pod.spec.hostNetwork ? hostIPs : own, sandboxId, containers: described };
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
      // Between two runs the latest one is still what its logs are asked for by name.
      return { id: previous, previousId: previous, running: false, waiting };
  }
}
