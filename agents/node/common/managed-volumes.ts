/** How the pod agent gets the file systems that the volume agents mount. */

import type { NodeAgent, NodeAgentDeps } from './node-agent.ts';
import type { VolumeDisk } from './volume-disk.ts';

export type ManagedMount =
  /** `path` exists only while the file system is mounted. */
  | { readonly kind: 'mounted'; readonly path: string }
  /** `why` is absent during an ordinary wait. */
  | { readonly kind: 'waiting'; readonly why?: string };

export interface ReplicatedMounts {
  /** The state of the ReplicatedVolume `name` on this node. Needs no quorum, and never touches the volume. */
  mountOf(name: string, signal: AbortSignal): Promise<ManagedMount>;
  /**
   * Calls `changed` when a volume has been mounted, and when its session has been ended by force.
   * Whoever holds a `lost` mount gets I/O errors for good. Returns the function that stops it.
   */
  follow(changed: (name: string, event: 'mounted' | 'lost') => void): () => void;
}

export type VolumeDriverDeps = NodeAgentDeps & { readonly disk: VolumeDisk };

/** Keeps and mounts the copies of replicated volumes on this node. */
export type VolumeDriver = { readonly agent: NodeAgent; readonly mounts: ReplicatedMounts };
