/** What the steps of a forecast pass to each other. */

import type { NoStandIn } from '../../../agents/common/stand-ins.ts';
import type { Client } from '../../client/types.ts';
import type { ObjectRef } from '../../contracts/diagnostics.ts';
import type { Pod } from '../../resources/generated/kinds.ts';

/** The settings of the answering node. The leader decides by its own, which should be the same. */
export type FailOverSettings = {
  readonly defaultTolerationSeconds: number;
  readonly standIns: boolean;
};

/** The local replica, read without regard to the user's permissions. */
export type Replica = {
  readonly client: Pick<Client, 'informer' | 'definitionOutlines'>;
  readonly settings: FailOverSettings;
  readonly nowMs: number;
};

export type WithoutStandIn = NoStandIn | 'most-nodes-lost';

/** Why a new pod is created when it is. */
export type Wait =
  | { readonly reason: 'StandIn' | 'VolumeFailOver' | 'FencingLease' | 'Preempted' }
  | { readonly reason: 'Toleration'; readonly seconds: number; readonly noStandIn: WithoutStandIn }
  /** The new pod fits only once the original is deleted. */
  | { readonly reason: 'BlockedByOriginal'; readonly by: 'quota' | 'placement' };

/** Why no new pod runs, as far as a forecast can tell. */
export type Obstacle =
  | {
      readonly reason:
        | 'OnlyMachine'
        | 'NoQuorum'
        | 'LeaseWithoutQuorum'
        | 'NoController'
        | 'BoundToMachine'
        | 'JobFails'
        | 'ToleratesLoss'
        | 'EvictionHeld'
        | 'NeedsFencing';
    }
  | { readonly reason: 'PredecessorNotReady'; readonly pod: string }
  | { readonly reason: 'NotSimulated'; readonly needs: 'devices' | 'scheduler' }
  | {
      readonly reason: 'LocalVolume' | 'NoSecondCopy' | 'VolumeWithoutQuorum';
      readonly claim: string;
    }
  | {
      readonly reason: 'NoRoom' | 'NoNodeFits';
      /** The scheduler's message. */
      readonly message: string;
      readonly isPreempted: boolean;
    }
  | {
      readonly reason: 'ImageMissing' | 'ImageNeverPulled' | 'ImageWithheld';
      readonly image: string;
    };

/** What becomes of one pod. Times count from the moment at which the machine is declared lost. */
export type Fate = {
  /** True if its StatefulSet replaces another lost pod first, whose fate is thus the workload's. */
  readonly isFollower?: boolean;
} & (
  | {
      readonly kind: 'moves';
      readonly wait: Wait;
      readonly afterMs: number;
      readonly node: string;
      /** The images that `node` has to fetch. Default: none. */
      readonly images?: readonly string[];
    }
  | { readonly kind: 'stays-down'; readonly obstacle: Obstacle }
);

/** A pod of a workload that would have no Ready pod left. */
export type Casualty = { readonly workload: ObjectRef; readonly pod: Pod; readonly fate: Fate };

export const staysDown = (obstacle: Obstacle): Fate => ({ kind: 'stays-down', obstacle });
