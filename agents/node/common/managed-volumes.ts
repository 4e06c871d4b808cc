/** How the pod agent gets the file systems that the volume agents mount. */

import type { NodeAgent, NodeAgentContext, NodeAgentDeps } from './node-agent.ts';
import type { KeptData, VolumeDisk } from './volume-disk.ts';

export type ManagedMount =
  /** `path` exists only while the file system is mounted. */
  | { readonly kind: 'mounted'; readonly path: string }
  /** `why` is absent during an ordinary wait. */
  | { readonly kind: 'waiting'; readonly why?: string };

export interface ReplicatedMounts {
  /** The state of the ReplicatedVolume `name` on this node. Needs no quorum, and never touches the volume. */
  mountOf(name: string, signal: AbortSignal): Promise<ManagedMount>;
  /**
   * Calls `changed` when a volume has been mounted (`mounted`), and when its session has been ended
   * by force (`lost`). A process that still uses a lost mount gets I/O errors permanently. Returns
   * the function that unsubscribes.
   */
  follow(changed: (name: string, event: 'mounted' | 'lost') => void): () => void;
}

export type VolumeDriverDeps = NodeAgentDeps & { readonly disk: VolumeDisk };

/** Keeps and mounts the copies of replicated volumes on this node. */
export type VolumeDriver = {
  readonly agent: NodeAgent;
  readonly mounts: ReplicatedMounts;
  /**
   * Watches this node's copies of deleted volumes until `context` ends. Returns a function that
   * lists those copies.
   */
  watchDeleted(context: NodeAgentContext): () => Promise<readonly KeptData[]>;
};

/** Why a node without a VolumeDriver holds no copies. */
export const NO_DRIVER = 'this build of Skein has no driver for replicated volumes';

/** The mounts of a node without a VolumeDriver: every pod that needs a replicated volume waits. */
export const NO_MOUNTS: ReplicatedMounts = {
  mountOf: async () => ({ kind: 'waiting', why: NO_DRIVER }),
  follow: () => () => {},
};
