/**
 * The port through which the leader has nodes do the steps of a backup. It repeats an order until the
 * report shows its end, and a new leader repeats it too.
 */

import type { ContainerTarget } from '../../../contracts/container-streams.ts';
import type { VolumeRef } from '../../../contracts/volume-ref.ts';
import type { RepositoryAccess } from '../restic/access.ts';
import type { Part, RunIndex, RunName } from '../restic/layout.ts';
import type { Ownership } from '../restic/restic.ts';

export type Hook = {
  readonly target: ContainerTarget;
  readonly command: readonly string[];
  readonly timeoutMs: number;
  /** Its failure is only reported. */
  readonly mayFail: boolean;
};

/** A `window` names the time between a pod's two hooks: `[a-z0-9-]+`. */
export type HookTask =
  | {
      readonly action: 'PreHook';
      readonly window: string;
      readonly pre?: Hook;
      readonly post?: Hook;
    }
  | { readonly action: 'PostHook'; readonly window: string };

/** A pod that uses a claim. */
export type ClaimUser = { readonly namespace: string; readonly name: string; readonly uid: string };

export type VolumeSource = {
  readonly volume: VolumeRef;
  /** Asks for the files of one instant. A writer of release 0.4.0 does not. */
  readonly instant?: {
    /** They may be frozen for a copy. Default: no copy is made. */
    readonly pods?: readonly ClaimUser[];
    /** The volume is known to change. Default false. */
    readonly isBusy?: boolean;
  };
};

/** What the writer reads from a node. */
export type BackupSource = VolumeSource | { readonly image: string };

export type RepositoryWork =
  | { readonly action: 'Open'; readonly mayCreate: boolean }
  | { readonly action: 'State' }
  /** `claimBytes` has the sizes of the claims that cannot hold more, by `<namespace>/<name>`. */
  | { readonly action: 'Verify'; readonly claimBytes?: Readonly<Record<string, number>> }
  | {
      readonly action: 'Volume';
      readonly claim: string;
      readonly volume: VolumeRef;
      readonly from: string;
      /** As in `VolumeSource`. */
      readonly pods?: readonly ClaimUser[];
      /** A pre hook has made the files fit to be read while they change. Default false. */
      readonly isPrepared?: boolean;
    }
  | { readonly action: 'Image'; readonly image: string; readonly from: string }
  | { readonly action: 'Index'; readonly parts: Omit<RunIndex, keyof RunName> }
  | {
      readonly action: 'Prune';
      readonly retention: Readonly<Record<string, number>>;
      readonly timeZone: string;
      /** Runs that are being restored. */
      readonly inUse: readonly string[];
      /** The runs that have an index by the cluster's records. Default: none. */
      readonly indexed?: readonly string[];
      /** An earlier attempt may have forgotten runs, and left their data. */
      readonly isRepeated: boolean;
    };

/** Only for replicas, since the password opens the cluster's keys. */
export type RepositoryTask = RepositoryWork & {
  readonly access: RepositoryAccess;
  readonly run: RunName;
  /** 0 for no limit. */
  readonly limitKiBps: number;
};

export type BackupTask = HookTask | RepositoryTask;

/** A node refuses a term below the highest that it has seen. */
export type BackupOrder = { readonly term: number } & (
  | { readonly kind: 'perform'; readonly id: string; readonly task: BackupTask }
  | { readonly kind: 'renew'; readonly window: string }
);

export type BackupReport =
  | { readonly kind: 'working' }
  | {
      readonly kind: 'done';
      readonly saved?: Part & { readonly root?: Ownership };
      readonly message?: string;
      /** After `Index`: the repository is damaged, though perhaps only in other runs. */
      readonly isDamaged?: boolean;
      /** After `Prune`: the runs of the schedule that remain. */
      readonly kept?: readonly string[];
      /** After `Prune`: the runs of which the repository has parts, but not all. */
      readonly incomplete?: readonly string[];
    }
  /** `isFinal`: another attempt would not help. */
  | { readonly kind: 'failed'; readonly message: string; readonly isFinal?: boolean }
  /** What made a group's copies consistent has ended too early. */
  | { readonly kind: 'lapsed'; readonly message: string };

export type LoadedImages =
  | {
      readonly node: string;
      readonly images: readonly { readonly id: string; readonly names: readonly string[] }[];
    }
  | { readonly node: string; readonly error: string };

export interface BackupNodes {
  /** The names of all replicas. */
  replicas(): readonly string[];
  /** The pinned images of each node. */
  loadedImages(): Promise<readonly LoadedImages[]>;
  /** Answers at the task's end, or after a few seconds. Rejects if the node does not. */
  send(node: string, order: BackupOrder, signal: AbortSignal): Promise<BackupReport>;
}

/** A node ends a task, or runs a post hook, that no leader has asked for this long. */
export const BACKUP_LEASE_MS = 60_000;
