/**
 * The order by which the leader has nodes do the steps of a backup. It repeats an order until the
 * report shows its end, and a new leader repeats it too.
 */

import * as v from 'valibot';
import type { VolumeRef } from '../../../contracts/volume-ref.ts';
import { declareOrder } from '../../../extension/orders/order.ts';
import { amount, exactObject, type Infer, matching } from '../../../lib/schema.ts';
import { ACCESS, RUN_NAME, RUN_PARTS, SAVED_PART, text, texts } from '../restic/schemas.ts';
import { type Leadership, VOLUME } from './common.ts';

export type BackupOrder = Infer<typeof ORDER>;
export type BackupReport = Infer<typeof REPORT>;
export type BackupTask = HookTask | RepositoryTask;
export type HookTask = Infer<typeof HOOK_TASK>;
export type RepositoryTask = Infer<typeof REPOSITORY_TASK>;
export type RepositoryWork = WithoutRepository<RepositoryTask>;
export type Hook = Infer<typeof HOOK>;
export type ClaimUser = Infer<typeof CLAIM_USER>;

type WithoutRepository<T> = T extends unknown ? Omit<T, keyof typeof REPOSITORY> : never;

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
  send(node: string, order: BackupOrder, leadership: Leadership): Promise<BackupReport>;
}

/** A node ends a task, or runs a post hook, that no leader has asked for this long. */
export const BACKUP_LEASE_MS = 60_000;

const flag = v.boolean();
/** Names the time between a pod's two hooks, and the file of its post hook. */
const window = matching(/^[a-z0-9-]+$/);

const HOOK = v.object({
  target: v.object({ namespace: text, pod: text, podUid: text, container: text }),
  command: texts,
  timeoutMs: amount,
  /** Its failure is only reported. */
  mayFail: flag,
});

const HOOK_TASK = v.variant('action', [
  v.object({ action: v.literal('PreHook'), window, pre: v.optional(HOOK), post: v.optional(HOOK) }),
  v.object({ action: v.literal('PostHook'), window }),
]);

/** A pod that uses a claim. */
const CLAIM_USER = v.object({ namespace: text, name: text, uid: text });

/** Only for replicas, since the password opens the cluster's keys. `limitKiBps` is 0 for no limit. */
const REPOSITORY = { access: ACCESS, run: RUN_NAME, limitKiBps: amount };

const inRepository = <const A extends string, E extends v.ObjectEntries>(action: A, entries: E) =>
  v.object({ action: v.literal(action), ...REPOSITORY, ...entries });

const REPOSITORY_TASK = v.variant('action', [
  inRepository('Open', { mayCreate: flag }),
  inRepository('State', {}),
  inRepository('Volume', {
    claim: text,
    volume: VOLUME,
    from: text,
    /** As in `VolumeSource`. */
    pods: v.optional(v.array(CLAIM_USER)),
    /** A pre hook has made the files fit to be read while they change. Default false. */
    isPrepared: v.optional(flag),
  }),
  inRepository('Image', { image: text, from: text }),
  inRepository('Index', { parts: RUN_PARTS }),
  // The sizes of the claims that cannot hold more, by `<namespace>/<name>`.
  inRepository('Verify', { claimBytes: v.optional(v.record(text, amount)) }),
  inRepository('Prune', {
    retention: v.record(text, v.optional(amount)),
    timeZone: text,
    /** Runs that are being restored. */
    inUse: texts,
    /** The runs that have an index by the cluster's records. Default: none. */
    indexed: v.optional(texts),
    /** An earlier attempt may have forgotten runs, and left their data. */
    isRepeated: flag,
  }),
]);

const ORDER = v.variant('kind', [
  v.object({
    kind: v.literal('perform'),
    id: text,
    task: v.variant('action', [HOOK_TASK, REPOSITORY_TASK]),
  }),
  v.object({ kind: v.literal('renew'), window }),
]);

const REPORT = v.variant('kind', [
  v.object({ kind: v.literal('working') }),
  v.object({
    kind: v.literal('done'),
    saved: v.optional(SAVED_PART),
    message: v.optional(text),
    /** After `Index`: the repository is damaged, though perhaps only in other runs. */
    isDamaged: v.optional(flag),
    /** After `Prune`: the runs of the schedule that remain. */
    kept: v.optional(texts),
    /** After `Prune`: the runs of which the repository has parts, but not all. */
    incomplete: v.optional(texts),
  }),
  // `isFinal`: another attempt would not help.
  v.object({ kind: v.literal('failed'), message: text, isFinal: v.optional(flag) }),
  // What made a group's copies consistent has ended too early.
  v.object({ kind: v.literal('lapsed'), message: text }),
]);

/** The only fields that a worker may report, since it runs only hooks. */
export const WORKER_REPORT = exactObject({
  kind: text,
  message: v.optional(text),
  isFinal: v.optional(flag),
});

export const BACKUP_ORDER = declareOrder({
  actor: 'backup-tasks',
  message: ORDER,
  report: REPORT,
  deadlineMs: 10_000,
  formerly: { method: 'backups.order', hasTerm: true },
});
