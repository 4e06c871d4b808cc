/** The messages of a pod actor and the actions of `reduce`, composed of those of the parts. */

import type { ReplyRef } from '../../../../src/actors/types.ts';
import type { Pod, PodStatus } from '../../../common/kinds.ts';
import type { EventText } from '../common/events.ts';
import type { ContainerEvent, ContainerSummary } from '../ports.ts';
import type {
  CheckResult,
  ContainerAction,
  ContainerMessage,
  ProbeKind,
  RunRef,
} from './containers.ts';
import type {
  EvictionOrder,
  LifecycleAction,
  LifecycleMessage,
  ResizePending,
  SandboxAction,
  SandboxMessage,
  ShutdownAction,
  ShutdownMessage,
  VolumesAction,
  VolumesMessage,
} from './pod.ts';

/** The input of `reduce`. */
export type RecordMessage =
  /** Carries no news: only syncs the pod. */
  | { readonly kind: 'sync' }
  | {
      readonly kind: 'pod-changed';
      readonly pod: Pod;
      readonly resizePending?: ResizePending | undefined;
    }
  /** The mirror pod of a static pod; undefined if it has none. */
  | { readonly kind: 'mirror-seen'; readonly mirror: Pod | undefined }
  /** A referenced ConfigMap, Secret or claim changed, or `images` became available. */
  | { readonly kind: 'objects-changed'; readonly images?: readonly string[] }
  | { readonly kind: 'container-event'; readonly event: ContainerEvent }
  /** All of the pod's containers in the runtime. `reconnected`: the runtime may have been down. */
  | {
      readonly kind: 'relisted';
      readonly containers: readonly ContainerSummary[];
      readonly reconnected: boolean;
    }
  /** The wall clock was set forward or back. */
  | { readonly kind: 'clock-stepped'; readonly byMs: number }
  /** The node's clock is no longer in doubt. */
  | { readonly kind: 'clock-trusted' }
  | { readonly kind: 'held-down'; readonly isHeldDown: boolean }
  | { readonly kind: 'pod-resized'; readonly failure?: string }
  | LifecycleMessage
  | ShutdownMessage
  | VolumesMessage
  | SandboxMessage
  | ContainerMessage;

/** The output of `reduce`. */
export type PodAction =
  | LifecycleAction
  | ShutdownAction
  | VolumesAction
  | SandboxAction
  | ContainerAction
  | ReportAction;

/** The mailbox of a pod actor. */
export type PodMessage =
  | RecordMessage
  /** Answered once the pod has terminated. */
  | { readonly kind: 'evict'; readonly order: EvictionOrder; readonly replyTo: ReplyRef<'ended'> }
  /** For a shutdown of the machine. Answered once the containers have stopped. */
  | {
      readonly kind: 'stop-in-place';
      readonly graceSeconds: number;
      readonly replyTo: ReplyRef<'ended'>;
    }
  /** Answered once the API has the pod's status. */
  | { readonly kind: 'await-status'; readonly replyTo: ReplyRef<'written'> }
  | { readonly kind: 'observe'; readonly replyTo: ReplyRef<PodObservation> }
  /** Resolves container names for logs, exec, attach and port-forward. */
  | { readonly kind: 'describe'; readonly replyTo: ReplyRef<PodDescription> }
  | (RunRef & { readonly kind: 'probe-due'; readonly probe: ProbeKind })
  | (RunRef & { readonly kind: 'probed'; readonly probe: ProbeKind; readonly result: CheckResult })
  | { readonly kind: 'write-status' }
  | { readonly kind: 'status-written'; readonly status: PodStatus; readonly outcome: WriteOutcome }
  | { readonly kind: 'cleaned-up' };

/** Actions that any part may emit. */
export type ReportAction =
  | { readonly kind: 'record-event'; readonly event: EventText; readonly container?: string }
  | {
      readonly kind: 'log-warning';
      readonly message: string;
      readonly facts: Readonly<Record<string, string>>;
    };

/** The view of a pod for routing, while its status cannot be written. */
export type PodObservation = {
  /** `namespace/name`. */
  readonly key: string;
  readonly ips: readonly string[];
  readonly isReady: boolean;
  readonly waitsForVolumes: boolean;
};

/** The view of a pod for `streams/`. */
export type PodDescription = {
  readonly pod: Pod;
  readonly podIPs: readonly string[];
  /** Undefined unless the sandbox is ready. */
  readonly sandboxId: string | undefined;
  readonly containers: Readonly<Record<string, ContainerDescription>>;
};

export type ContainerDescription = {
  /** The running container, or the latest dead one. */
  readonly id: string | undefined;
  /** For `kubectl logs --previous`. */
  readonly previousId: string | undefined;
  readonly running: boolean;
  /** The waiting reason, if the container is waiting. */
  readonly waiting: string | undefined;
};

/** `gone`: the pod was deleted, or its name has another uid. */
export type WriteOutcome = 'done' | 'gone' | 'failed';
