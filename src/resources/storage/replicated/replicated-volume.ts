/** ReplicatedVolume (`skein.io/v1`): which copies of a volume are in sync, and who may write. Pure. */

import type { KubeObject } from '../../types.ts';

export type FileSystemType = 'xfs' | 'ext4';

export type VolumeSpec = {
  /** A multiple of SIZE_UNIT_BYTES. It only grows. */
  readonly sizeBytes: number;
  readonly fsType: FileSystemType;
  readonly mountOptions?: readonly string[];
  /** The limit on the data that a copy gets while it catches up. */
  readonly rebuildBytesPerSecond: number;
  /** A copy that is out of use for this long is rebuilt on another node. */
  readonly replaceAfterSeconds: number;
  /** The time between two scrubs; 0 for none but those on command. Default: a week. */
  readonly scrubIntervalSeconds?: number;
  /** The ReplicatedVolume whose contents this one starts with. Default: it starts empty. */
  readonly source?: string;
  /** What it was made for. */
  readonly owner: {
    readonly kind: 'PersistentVolumeClaim' | 'VolumeSnapshot';
    readonly namespace: string;
    readonly name: string;
    readonly uid: string;
  };
};

/** Where the primary sends the writes for a copy. */
export type Receiver = {
  /** An X25519 public key, new with each start of the receiver. */
  readonly key: string;
  readonly address: string;
  readonly port: number;
  readonly sizeBytes: number;
};

/** What a node has on its disk of a volume that is in doubt. */
export type Found = {
  readonly diskId: string;
  /** The last epoch that the node saw, and whether its copy was in sync then. */
  readonly epoch: number;
  readonly wasInSync: boolean;
  readonly sizeBytes: number;
  readonly modifiedAt: string;
};

export type Copy = {
  readonly node: string;
  /** A copy that is InSync has every acknowledged write. */
  readonly state: 'InSync' | 'OutOfDate';
  /** When it got this state. */
  readonly since: string;
  /** Names the connections from the primary: an epoch, which no other link ever has. */
  readonly link: number;
  /** Names the file that `state` is about. A node with a new disk has another. */
  readonly diskId?: string | undefined;
  readonly receiver?: Receiver | undefined;
  /** Percent. From the start of a catch-up until one succeeds the copy is no valid file system. */
  readonly progress?: number | undefined;
  /** Why it is out of date. */
  readonly reason?: string | undefined;
  /** Why its node cannot use it. The node withdraws this by itself. */
  readonly problem?: string | undefined;
  /** What its node fails to do and keeps trying, such as to grow it. */
  readonly warning?: string | undefined;
  /** When it failed. It does not catch up until the controller allows a retry. */
  readonly failedAt?: string | undefined;
  /** How it failed. Default: its disk returned an error. */
  readonly failure?: string | undefined;
  /** How often it has been tried again after a failure. Default 0. */
  readonly retries?: number | undefined;
  readonly found?: Found | undefined;
};

/** The node that may mount the volume. */
export type Primary = {
  readonly node: string;
  /** The X25519 public key of its session. Absent until it has opened the volume. */
  readonly key?: string | undefined;
  readonly isMounted?: boolean | undefined;
  /** It is to unmount the volume. */
  readonly isClosing?: boolean | undefined;
};

/** A stretch of the volume's history with one session and one set of links. */
export type Branch = {
  readonly epoch: number;
  /** The beginning of the session's key. */
  readonly session: string;
};

/** A point in the volume's history. The primary writes it into the volume, and so to every copy. */
export type Generation = Branch & { readonly count: number };

/** `offset` is the place of its block in the images, in bytes. */
export type PlacedGeneration = Generation & { readonly offset: number };

export type Generations = {
  /** `branches` has every branch from this epoch on. */
  readonly fromEpoch: number;
  /** Each is recorded before any copy gets a generation of it. */
  readonly branches: readonly Branch[];
  /** Recorded after every copy in sync has got it. */
  readonly current?: PlacedGeneration | undefined;
};

export type Scrub = {
  /** Present while a scrub waits or runs. */
  readonly requestedAt?: string | undefined;
  /** Names an attempt. The primary has tracked all writes since before it recorded this. */
  readonly run?: string | undefined;
  /** The nodes that offer the digests of their copies for `run`. */
  readonly digested?: readonly string[] | undefined;
  /** The last scrub that compared the copies. */
  readonly last?:
    | { readonly at: string; readonly nodes: readonly string[]; readonly differingBytes: number }
    | undefined;
  /** A later one that could not. */
  readonly failure?: { readonly at: string; readonly error: string } | undefined;
};

export type VolumeStatus = {
  /** The id of the cluster that wrote this. A restore or recovery may have lost later changes. */
  readonly cluster: string;
  /** Rises with each new session and link. */
  readonly epoch: number;
  readonly copies: readonly Copy[];
  readonly primary?: Primary | undefined;
  /** Opened, and not closed in order: copies may differ in writes that were not acknowledged. */
  readonly isDirty?: boolean | undefined;
  /** The time of its first contents: of mkfs, or at which the source was copied. */
  readonly seededAt?: string | undefined;
  /** It has had two copies in sync, and may be given to its owner. */
  readonly isProvisioned?: boolean | undefined;
  /** Every copy in sync has at least this size. */
  readonly deviceBytes: number;
  readonly fileSystemBytes: number;
  /** Present from feature level 5 on. Without it nodes make only the transitions of release 0.4. */
  readonly generations?: Generations | undefined;
  readonly scrub?: Scrub | undefined;
};

export type ReplicatedVolume = KubeObject & {
  readonly spec: VolumeSpec;
  readonly status?: VolumeStatus;
};

/** The name of the definition, by which clients address the kind. */
export const REPLICATED_VOLUMES = 'replicatedvolumes.skein.io';
/** The provisioner of classes, and `spec.csi.driver` of PersistentVolumes. `volumeHandle` is the name. */
export const REPLICATED_DRIVER = 'replicated.skein.io';
/** With a volume's name, the annotation of a Node that has a copy of it. The value is the volume's uid. */
export const REGISTRATION_PREFIX = 'copies.volumes.skein.io/';
export const SIZE_UNIT_BYTES = 1024 * 1024;
/** The TCP ports of receivers, at their node's address in the pod network. */
export const RECEIVER_PORTS = { first: 27_000, last: 27_999 } as const;
/** `status.cluster` once a copy has shown that the status lacks transitions. No cluster has this id. */
export const DIVERGED = 'diverged';
export const COPIES_WANTED = 2;
/** One more while a copy moves. */
export const COPIES_MAX = 3;

/** The copy on `node`, if there is one. */
export function copyOn(status: VolumeStatus | undefined, node: string): Copy | undefined {
  return status?.copies.find((copy) => copy.node === node);
}

/** The copies that have every acknowledged write. */
export function copiesInSync(status: VolumeStatus | undefined): readonly Copy[] {
  return status?.copies.filter(({ state }) => state === 'InSync') ?? [];
}

/** True if the status is DIVERGED, or from before a restore or recovery of the cluster `cluster`. */
export function isInDoubt(status: VolumeStatus, cluster: string): boolean {
  return status.cluster !== cluster;
}
