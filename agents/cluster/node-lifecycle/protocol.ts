/** What the node-lifecycle actor learns of nodes: their presence, or their heartbeats. */

import type { Symptom } from '../../../src/contracts/node-health.ts';

/** Interval of heartbeats. */
export const HEARTBEAT_MS = 500;
/** A peer is in `peersHeard` if it sent anything within this time before the heartbeat. */
export const PEER_WINDOW_MS = 1000;

/** A node's own report of its readiness, for example that its container runtime is down. */
export type ReportedReadiness = {
  readonly status: 'True' | 'False';
  readonly reason: string;
  readonly message: string;
};

/** The leader's verdict on a node; see src/membership/liveness/README.md. */
export type Presence =
  /** `ready` becomes the Node's Ready condition. Undefined: ready. */
  | {
      readonly kind: 'present';
      readonly ready: ReportedReadiness | undefined;
      /** Default: none. */
      readonly symptoms?: readonly Symptom[];
    }
  /** `isCutOff`: the node's last sign of life came through another node. */
  | { readonly kind: 'suspect'; readonly isCutOff?: true }
  | { readonly kind: 'lost'; readonly cause?: LossCause };

/** Why the cluster refuses a node, for its conditions. */
export type LossCause = Pick<ReportedReadiness, 'reason' | 'message'>;

/** The source of presences. Available from feature level 4 on. */
export interface NodeLiveness {
  /** Undefined below feature level 4, and for a Node that is not a member of the cluster. */
  presenceOf(node: string): Presence | undefined;
  /** Calls `listener` when a presence has changed. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void;
}

/** Sent by every node to the leader over the mesh, below feature level 4. */
export type NodeHeartbeat = {
  readonly kind: 'heartbeat';
  readonly node: string;
  /** The sender's monotonic clock: orders the heartbeats of one run. */
  readonly sentAtMonotonic: number;
  /** The nodes from which this node has received anything within PEER_WINDOW_MS. */
  readonly peersHeard: readonly string[];
  /** One-minute load average, for display only. */
  readonly load: number;
  /** Becomes the Node's Ready condition. Default: ready. */
  readonly ready?: ReportedReadiness;
};

export type NodeLifecycleMessage =
  | NodeHeartbeat
  /** A presence has changed, or a Node needs ticks again. */
  | { readonly kind: 'changed' }
  /** The actor's own timer. */
  | { readonly kind: 'tick' }
  /** Its reconciler has ended with the scope. */
  | { readonly kind: 'ended' };
