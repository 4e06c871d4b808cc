/** The services and settings that all pod actors of a node share. */

import type { Client } from '../../../src/client/types.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type { Checkpoints } from './checkpoints/checkpoints.ts';
import type { FieldContext } from './common/downward-api.ts';
import type { EventRecorder } from './common/events.ts';
import type { Slots } from './common/slots.ts';
import type { RestartBackoffOptions } from './containers/restart-policy.ts';
import type { Freed } from './images/collector.ts';
import type { Images } from './images/images.ts';
import type { Pod } from './kinds.ts';
import type {
  ClaimSource,
  ContainerRuntime,
  ControlGroups,
  Dialer,
  ObjectSource,
  PodNetwork,
  RuntimeClasses,
  TrustSource,
} from './ports.ts';
import type { NodeSettings } from './sandbox/sandbox-request.ts';
import type { VolumeManager } from './volumes/volume-manager.ts';

export type PodServices = {
  readonly runtime: ContainerRuntime;
  readonly network: PodNetwork;
  readonly groups: ControlGroups;
  readonly volumes: VolumeManager;
  readonly images: Images;
  /** The eviction manager's admission check: rejects new pods under node pressure. */
  readonly refusal: (pod: Pod) => { readonly reason: string; readonly message: string } | undefined;
  /** Removes all unused images under DiskPressure and returns the amount freed. */
  readonly collectImages: (signal: AbortSignal) => Promise<Freed>;
  readonly runtimeClasses: RuntimeClasses;
  readonly objects: ObjectSource & ClaimSource & TrustSource;
  readonly dialer: Dialer;
  readonly client: Client;
  readonly events: EventRecorder;
  readonly checkpoints: Checkpoints;
  readonly slots: Slots;
  /** Limits concurrent removals: a hundred at once would time out. */
  readonly removalSlots: Slots;
  readonly clock: Clock;
  readonly log: Logger;
  readonly settings: PodSettings;
};

export type PodSettings = NodeSettings & {
  /** The agent's directory on the node. */
  readonly root: string;
  readonly hostIPs: readonly string[];
  readonly allocatable: FieldContext['allocatable'];
  readonly sandboxImage: string;
  readonly backoff: RestartBackoffOptions;
  /** The node's own resolv.conf. */
  readonly resolvConfPath: string;
  readonly hostsPath: string;
  /** Holds the node's seccomp profiles. */
  readonly seccompRoot: string;
  /** Whether AppArmor is enabled in the kernel. */
  readonly appArmor: boolean;
};

/** The downward API context. A hostNetwork pod gets the node's IPs. */
export function fieldsOf(settings: PodSettings, pod: Pod, podIPs: readonly string[]): FieldContext {
  const { nodeName, hostIPs, allocatable } = settings;
  return { pod, nodeName, hostIPs, allocatable, podIPs: pod.spec.hostNetwork ? hostIPs : podIPs };
}
