/** The messages of a pod actor and the actions of `reduce`, composed of those of the parts. */

import type { ReplyRef } from '../../../src/actors/types.ts';
import type { ReportAction } from './common/step.ts';
import type { ContainerAction, ContainerMessage, RunRef } from './containers/container-state.ts';
import type { EvictionOrder } from './eviction/eviction.ts';
import type { Pod, PodStatus } from './kinds.ts';
import type { LifecycleAction, LifecycleMessage } from './lifecycle/lifecycle-state.ts';
import type { ContainerEvent, ContainerSummary } from './ports.ts';
import type { CheckResult, ProbeKind } from './probes/thresholds.ts';
import type { SandboxAction, SandboxMessage } from './sandbox/sandbox-state.ts';
import type { PodDescription } from './status/describe.ts';
import type { WriteOutcome } from './status/status-manager.ts';
import type { VolumesAction, VolumesMessage } from './volumes/volumes-state.ts';

/** The input of `reduce`. */
export type RecordMessage =
  /** Carries no news: only syncs the pod. */
  | { readonly kind: 'sync' }
  | { readonly kind: 'pod-changed'; readonly pod: Pod }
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
  | LifecycleMessage
  | VolumesMessage
  | SandboxMessage
  | ContainerMessage;

/** The output of `reduce`. */
export type PodAction =
  | LifecycleAction
  | VolumesAction
  | SandboxAction
  | ContainerAction
  | ReportAction;

/** The mailbox of a pod actor. */
export type PodMessage =
  | RecordMessage
  /** Answered once the pod has terminated. */
  | { readonly kind: 'evict'; readonly order: EvictionOrder; readonly replyTo: ReplyRef<'ended'> }
  /** Resolves container names for logs, exec, attach and port-forward. */
  | { readonly kind: 'describe'; readonly replyTo: ReplyRef<PodDescription> }
  | (RunRef & { readonly kind: 'probe-due'; readonly probe: ProbeKind })
  | (RunRef & { readonly kind: 'probed'; readonly probe: ProbeKind; readonly result: CheckResult })
  | { readonly kind: 'write-status' }
  | { readonly kind: 'status-written'; readonly status: PodStatus; readonly outcome: WriteOutcome }
  | { readonly kind: 'cleaned-up' };
