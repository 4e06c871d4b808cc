/** The states, actions and messages of a pod's lifecycle, shutdown, volumes and sandbox. */

export type PodPhaseName = 'Pending' | 'Running' | 'Succeeded' | 'Failed';

/** The status.reason and status.message of a rejected pod. */
export type Rejection = { readonly reason: string; readonly message: string };

/** The parameters of one eviction. */
export type EvictionOrder = {
  /** Default Evicted. */
  readonly reason?: string;
  readonly message: string;
  readonly graceSeconds: number;
  /**
   * Sets the condition DisruptionTarget, with `message` (true) or this text. False for a pod that
   * exceeded its own limit.
   */
  readonly disruption: boolean | string;
};

export type StopCause =
  /** The Pod has a deletionTimestamp. */
  | 'deleted'
  /** The Pod object, or the manifest of a static pod, no longer exists. */
  | 'vanished'
  /** No container will be restarted. */
  | 'completed'
  /** The pod was rejected or evicted, or exceeded activeDeadlineSeconds. */
  | 'failed';

export type Termination = {
  readonly cause: StopCause;
  /** For status.reason and status.message. */
  readonly reason?: string;
  readonly message?: string;
  /** The pod failed admission. */
  readonly rejected?: boolean;
};

export type StopOrder = Termination & { readonly deadlineMs: number };

export type Lifecycle =
  | { readonly kind: 'active' }
  | (StopOrder & { readonly kind: 'stopping' })
  /** Nothing runs or is mounted; the status is final. */
  | (Termination & { readonly kind: 'finished' })
  /** The Pod object is being deleted from the API. */
  | { readonly kind: 'deleting' }
  | { readonly kind: 'gone' };

export type LifecycleAction =
  | { readonly kind: 'save-checkpoint' }
  /** Cancels mounts and starts in progress, and reports a failure in an event. */
  | (StopOrder & { readonly kind: 'stop-pod' })
  /** Checkpoints the terminal phase, so that the pod does not run again after a reboot. */
  | { readonly kind: 'finish-pod'; readonly phase: PodPhaseName }
  /** Writes the final status, then deletes the Pod object with a grace period of 0. */
  | { readonly kind: 'delete-object' }
  /** Removes the pod's dead containers, directories, cgroup and checkpoint. */
  | { readonly kind: 'clean-up' };

export type LifecycleMessage =
  | { readonly kind: 'rejected'; readonly rejection: Rejection }
  | { readonly kind: 'evicted'; readonly order: EvictionOrder }
  /** The API confirmed that the Pod object no longer exists. */
  | { readonly kind: 'pod-vanished' }
  /** The manifest of a static pod was removed or changed. */
  | { readonly kind: 'manifest-removed' };

/** The pod's part in a shutdown of the machine. */
export type Shutdown =
  /** Nothing starts, and the pod is not ready. */
  | { readonly kind: 'announced' }
  /** The containers stop; the pod stays active, and restarts them after the boot. */
  | { readonly kind: 'stopping'; readonly deadlineMs: number };

/** Gives up mounts, sandbox creation and starts in progress. */
export type ShutdownAction = { readonly kind: 'cancel-starts' };

export type ShutdownMessage =
  | { readonly kind: 'shutdown-announced' }
  | { readonly kind: 'shutdown-due'; readonly graceSeconds: number }
  | { readonly kind: 'shutdown-cancelled' };

/** The kubelet's message for status and DisruptionTarget, which tools match. */
export const SHUTDOWN_MESSAGE = 'Pod was terminated in response to imminent node shutdown.';

/** The order that ends a pod for a shutdown. */
export function shutdownEviction(graceSeconds: number): EvictionOrder {
  return { reason: 'Terminated', message: SHUTDOWN_MESSAGE, graceSeconds, disruption: true };
}

export type SetUpResult =
  | { readonly kind: 'ready' }
  /** One FailedMount message per failed volume. */
  | { readonly kind: 'failed'; readonly messages: readonly string[] };

export type Volumes =
  | { readonly kind: 'absent'; readonly notBeforeMs: number }
  /** `changed`: a referenced object changed during the attempt, so a failure is retried at once. */
  | { readonly kind: 'mounting'; readonly changed?: boolean }
  | { readonly kind: 'ready' }
  | { readonly kind: 'releasing' }
  | { readonly kind: 'released' };

export type VolumesAction =
  /** `lost`: volumes whose dead mounts must be released first. Default none. */
  | {
      readonly kind: 'mount-volumes';
      readonly podIPs: readonly string[];
      readonly lost?: readonly string[];
    }
  /** Rewrites the files of configMap, secret, downwardAPI and projected volumes. */
  | { readonly kind: 'refresh-volumes'; readonly podIPs: readonly string[] }
  | { readonly kind: 'release-volumes' };

export type VolumesMessage =
  | { readonly kind: 'volumes-set-up'; readonly result: SetUpResult }
  /** A replicated volume of the pod has been mounted on the node. */
  | { readonly kind: 'volume-mounted' }
  /**
   * The mount of this volume is dead: every access fails from now on. `volume` is its spec name.
   */
  | { readonly kind: 'volume-lost'; readonly volume: string }
  | { readonly kind: 'volumes-refresh-due' }
  | { readonly kind: 'volumes-released' };

export type CreatedSandbox = { readonly id: string; readonly ips: readonly string[] };

export type ExistingSandbox = CreatedSandbox & { readonly attempt: number };

export type Sandbox =
  | { readonly kind: 'absent'; readonly attempt: number; readonly notBeforeMs: number }
  | { readonly kind: 'creating'; readonly attempt: number }
  | (ExistingSandbox & { readonly kind: 'ready' })
  /** The pause process exited, or a removal failed. */
  | (ExistingSandbox & { readonly kind: 'lost'; readonly notBeforeMs: number })
  /** `final`: the pod is terminating, so no new sandbox follows. */
  | (ExistingSandbox & { readonly kind: 'removing'; readonly final: boolean })
  /** The IPs stay in the status of a terminal pod. */
  | { readonly kind: 'removed'; readonly ips: readonly string[] };

export type SandboxAction =
  | { readonly kind: 'create-sandbox'; readonly attempt: number }
  /** Checks the sandbox, and results in `sandbox-exited` if it is not running. */
  | { readonly kind: 'inspect-sandbox'; readonly id: string }
  | { readonly kind: 'remove-sandbox'; readonly id: string };

export type SandboxMessage =
  | { readonly kind: 'sandbox-created'; readonly created: CreatedSandbox; readonly attempt: number }
  | { readonly kind: 'sandbox-create-failed'; readonly failure: string; readonly attempt: number }
  | { readonly kind: 'sandbox-exited'; readonly id: string }
  | { readonly kind: 'sandbox-removed' }
  | { readonly kind: 'sandbox-remove-failed'; readonly failure: string };

/** The condition PodResizePending: the node has not allocated the resources of the pod's spec. */
export type ResizePending = {
  readonly reason: 'Deferred' | 'Infeasible';
  readonly message: string;
};
