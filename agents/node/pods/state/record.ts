/** The agent's state for one pod. Immutable; only `reduce.ts` produces the next version. */

import type { Pod } from '../../../common/kinds.ts';
import type { RestartBackoffOptions } from '../common/settings.ts';
import { isStatic } from '../common/static-pods.ts';
import type { RuntimeName } from '../ports.ts';
import type { Backoffs, ContainerRecord, PodResize } from './containers.ts';
import type { Lifecycle, ResizePending, Sandbox, Shutdown, Volumes } from './pod.ts';

export type PodRecord = {
  /** The desired state: the latest version of the Pod object, with its allocated resources. */
  readonly pod: Pod;
  readonly resizePending?: ResizePending | undefined;
  /** For status.startTime. */
  readonly startedAtMs: number;
  /**
   * Present while the node's clock is in doubt, during which the pod's deadline is not enforced.
   * `isStartLocal`: `startedAtMs` is by that clock, and not from the pod's status.
   */
  readonly clockDoubt?: { readonly isStartLocal: boolean } | undefined;
  /** The node's CrashLoopBackOff settings. */
  readonly restartBackoff: RestartBackoffOptions;
  /** The node's container runtime. */
  readonly runtime: RuntimeName;

  /** A chaos experiment has frozen the containers. Default false. */
  readonly isHeldDown?: boolean;

  // Written by lifecycle/.
  readonly lifecycle: Lifecycle;
  /** The message of the DisruptionTarget condition. */
  readonly disruption?: string;
  /** The pod was terminal before its actor started, so its status is not rewritten. */
  readonly frozen: boolean;

  // Written by shutdown/.
  readonly shutdown?: Shutdown | undefined;

  // Written by volumes/.
  readonly volumes: Volumes;
  /** Consecutive failures, for the backoff. */
  readonly mountFailures: number;
  /** Volumes whose dead mounts containers may still hold. Default none. */
  readonly lostVolumes?: readonly string[] | undefined;

  // Written by sandbox/.
  readonly sandbox: Sandbox;
  /** Consecutive failures, for the backoff. */
  readonly sandboxFailures: number;

  // Written by containers/.
  /** By name: init containers and sidecars in order, then main, then ephemeral containers. */
  readonly containers: ReadonlyMap<string, ContainerRecord>;
  /** All init containers have succeeded in the current sandbox and round. */
  readonly initialized: boolean;
  /** Ids of containers whose exit event arrived before their start call returned. */
  readonly earlyExits: readonly string[];
  /**
   * How often RestartAllContainers has restarted the pod, and whether a container has run since.
   * Default: never.
   */
  readonly round?: { readonly count: number; readonly hasRun: boolean };
  /** By the name of each image whose pull has failed. Default none. */
  readonly pullBackoffs?: Backoffs;
  readonly podResize?: PodResize | undefined;
};

/** The IPs of the sandbox while it is ready; none for a hostNetwork pod. */
export function sandboxIPs({ sandbox }: PodRecord): readonly string[] {
  return sandbox.kind === 'ready' ? sandbox.ips : [];
}

/** The terminal phase in the Pod's status, if any. A mirror pod's phase does not bind a static pod. */
export function terminalPhase(pod: Pod): 'Succeeded' | 'Failed' | undefined {
  const phase = pod.status?.phase;
  return (phase === 'Succeeded' || phase === 'Failed') && !isStatic(pod) ? phase : undefined;
}
