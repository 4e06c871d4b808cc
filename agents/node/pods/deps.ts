/** The services and settings that all pod actors of a node share. */

import type { Client } from '../../../src/client/types.ts';
import type { Evidence } from '../../../src/contracts/node-health.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type { Slots } from '../../../src/lib/slots.ts';
import type { Pod } from '../../common/kinds.ts';
import type { Checkpoints } from './checkpoints/checkpoints.ts';
import type { EventRecorder } from './common/events.ts';
import type { PodSettings } from './common/settings.ts';
import type { Devices } from './devices/devices.ts';
import type { Freed } from './images/collector.ts';
import type { ImageVolumes } from './images/image-volumes.ts';
import type { Images } from './images/images.ts';
import type { KubeletMetrics } from './metrics.ts';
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
import type { UserNamespaces } from './security/user-namespaces.ts';
import type { PodRecord } from './state/record.ts';
import type { EffectScope } from './state/step.ts';
import type { VolumeManager } from './volumes/volume-manager.ts';

export type PodServices = {
  readonly runtime: ContainerRuntime;
  readonly network: PodNetwork;
  readonly groups: ControlGroups;
  readonly volumes: VolumeManager;
  readonly devices: Devices;
  readonly images: Images;
  readonly imageVolumes: ImageVolumes | undefined;
  /** The eviction manager's admission check: rejects new pods under node pressure. */
  readonly refusal: (pod: Pod) => { readonly reason: string; readonly message: string } | undefined;
  /** See `PodShutdown`. */
  readonly shutdown: { isUnderway(): boolean; hasEnded(uid: string): boolean };
  /** See `PodsAgent.holdDown`. */
  readonly isHeldDown: (sandboxId: string) => boolean;
  /** Removes all unused images under DiskPressure and returns the amount freed. */
  readonly collectImages: (signal: AbortSignal) => Promise<Freed>;
  readonly runtimeClasses: RuntimeClasses;
  readonly objects: ObjectSource & ClaimSource & TrustSource;
  readonly dialer: Dialer;
  readonly client: Client;
  readonly events: EventRecorder;
  readonly checkpoints: Checkpoints;
  readonly userNamespaces: UserNamespaces;
  /** See `sandbox/memory-gate.ts`. */
  readonly memoryGate: {
    observe(record: PodRecord): void;
    forget(pod: Pod): void;
    pass(pod: Pod, signal: AbortSignal): Promise<void>;
  };
  readonly slots: Slots;
  /** Limits concurrent removals: a hundred at once would time out. */
  readonly removalSlots: Slots;
  readonly metrics: KubeletMetrics;
  readonly evidence?: Evidence | undefined;
  readonly clock: Clock;
  readonly log: Logger;
  readonly settings: PodSettings;
};

export type PodScope = EffectScope<PodServices>;
