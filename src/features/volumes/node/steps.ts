/** What a node observes of its part of a replicated volume, and the steps that it can take. */

import type {
  Generation,
  PlacedGeneration,
  Receiver,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import type { CopyTransition, SessionTransition } from '../kinds/transitions.ts';

/** What the node last knew of a copy's status. It is stored on disk with the copy. */
export type Stamp = {
  readonly cluster: string;
  readonly epoch: number;
  readonly wasInSync: boolean;
};

/** A copy's file. It counts as present only once it is complete and durable. */
export type Disk = Stamp & {
  readonly id: string;
  readonly volumeUid: string;
  readonly createdAt: string;
  readonly modifiedAt: string;
  readonly sizeBytes: number;
  /** The device and inode of its image. */
  readonly inode?: string | undefined;
  /** The generation in the image, at the offset that the status records. */
  readonly generation?: Generation | undefined;
};

/** The generation that a session wrote last. */
export type Advanced = {
  readonly generation: PlacedGeneration;
  /** The generation was written for closing the volume, after the pods' last write. */
  readonly isLast: boolean;
  /** The volume has been written since, and the next generation is due. */
  readonly isOutdated: boolean;
};

/** The inode of the image that a daemon has open. Unknown if release 0.4 started the daemon. */
export type Opened = Pick<Disk, 'inode'>;

export type Peer = { readonly link: number; readonly receiver: Receiver };

/** Where a session writes: to its own copy and to the receivers of these links. */
export type Graph = { readonly sizeBytes: number; readonly links: readonly number[] };

export type SessionState = Opened & {
  readonly key: string;
  /**
   * In the phase `new` the session has not touched the data. In `flushed` the volume is unmounted,
   * and all writes are durable on all linked copies.
   */
  readonly phase: 'new' | 'running' | 'mounted' | 'flushed' | 'dead';
  readonly graph: Graph | undefined;
  /** Every link that has a connection, with the receiver that it was made to. */
  readonly peers: readonly Peer[];
  /** The links whose copies have got all that was written before they joined the graph. */
  readonly caughtUp: readonly number[];
  /** The size to which this session has grown the file system. */
  readonly grownBytes: number;
  readonly advanced?: Advanced | undefined;
};

export type ReceiverState = Peer &
  Opened & { readonly primaryKey: string; readonly isRunning: boolean };

export type Local = {
  readonly node: string;
  readonly cluster: string;
  readonly disk: Disk | undefined;
  /**
   * Set if the volume that `disk` belongs to does not exist: `deleted` if the cluster has deleted
   * it, `unknown` if the cluster has no record of it.
   */
  readonly absence?: 'deleted' | 'unknown' | undefined;
  readonly session: SessionState | undefined;
  readonly receiver: ReceiverState | undefined;
  /** Links whose receivers did not answer lately. No catch-up begins over them. */
  readonly unreachable: readonly number[];
  /** Steps that failed lately and that the volume can do without. */
  readonly postponed: readonly Step['kind'][];
};

export type Step =
  | { readonly kind: 'idle' }
  | { readonly kind: 'write'; readonly change: CopyTransition | SessionTransition }
  /**
   * `seed` creates the first copy. `allocate` creates a file of zeros, or grows a file to the size
   * of the device. `extend` grows a file to a larger size in the spec.
   */
  | { readonly kind: 'seed' | 'allocate' | 'extend'; readonly sizeBytes: number }
  | { readonly kind: 'stamp'; readonly stamp: Stamp }
  | { readonly kind: 'delete' | 'stop-receiver' | 'stop-session' | 'new-session' }
  | {
      readonly kind: 'start-receiver';
      readonly link: number;
      readonly primaryKey: string;
      readonly withDigests: boolean;
    }
  | { readonly kind: 'grow-receiver' | 'grow-file-system'; readonly sizeBytes: number }
  /** Waits for the writes in flight, flushes, and replaces the graph. This aborts a catch-up. */
  | { readonly kind: 'connect'; readonly sizeBytes: number; readonly peers: readonly Peer[] }
  | { readonly kind: 'mount' | 'unmount' }
  /** Writes a generation into the volume, and flushes it to all copies. */
  | { readonly kind: 'advance'; readonly generation: Generation; readonly isLast: boolean }
  | { readonly kind: 'catch-up'; readonly peer: Peer };
