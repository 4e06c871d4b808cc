/**
 * The order with which the leader tells a node to perform a step of a backup. The leader repeats an
 * order until the node's report shows that the task has ended. A new leader repeats it too.
 */

import * as v from 'valibot';
import { declareOrder } from '../../../actors/orders/order.ts';
import type { VolumeRef } from '../../../contracts/volume-ref.ts';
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
  /**
   * Asks for the files as they were at one instant. A replica of release 0.4.0 does not send this.
   */
  readonly instant?: {
    /** The pods that use the volume, which may be frozen for a copy. Default: no copy is made. */
    readonly pods?: readonly ClaimUser[];
    /** The volume is known to change. Default false. */
    readonly isBusy?: boolean;
  };
};

/** What the writer, the replica that runs restic, reads from a node. */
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
  /**
   * Resolves when the task ends, or with `working` after a few seconds. Rejects if the node does
   * not answer.
   */
  send(node: string, order: BackupOrder, leadership: Leadership): Promise<BackupReport>;
}

/**
 * If no leader repeats an order for this long, the node aborts the task. If none renews a hook
 * window for this long, the node runs the post hook.
 */
export const BACKUP_LEASE_MS = 60_000;

const flag = v.boolean();
/** The id of a hook window, the time between a pod's two hooks. Also names the post hook's file. */
const window = matching(/^[a-z0-9-]+$/);

const HOOK = v.object({
  target: v.object({ namespace: text, pod: text, podUid: text, container: text }),
  command: texts,
  timeoutMs: amount,
  /** If true, a failure of the hook is reported but does not fail the step. */
  mayFail: flag,
});

const HOOK_TASK = v.variant('action', [
  v.object({ action: v.literal('PreHook'), window, pre: v.optional(HOOK), post: v.optional(HOOK) }),
  v.object({ action: v.literal('PostHook'), window }),
]);

/** A pod that uses a claim. */
const CLAIM_USER = v.object({ namespace: text, name: text, uid: text });

/**
 * The fields of every task that uses the repository. They are sent only to replicas, since the
 * password decrypts the cluster's keys. `limitKiBps` is 0 for no limit.
 */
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
    /** See `instant.pods` of `VolumeSource`. */
    pods: v.optional(v.array(CLAIM_USER)),
    /** A pre hook has made the files safe to read even while they change. Default false. */
    isPrepared: v.optional(flag),
  }),
  inRepository('Image', { image: text, from: text }),
  inRepository('Index', { parts: RUN_PARTS }),
  // The capacity of each claim whose size is enforced, by `<namespace>/<name>`.
  inRepository('Verify', { claimBytes: v.optional(v.record(text, amount)) }),
  inRepository('Prune', {
    retention: v.record(text, v.optional(amount)),
    timeZone: text,
    /** Runs that are being restored. */
    inUse: texts,
    /** The runs that have written an index, according to their BackupRuns. Default: none. */
    indexed: v.optional(texts),
    /** True on a retry. An earlier attempt may have run `restic forget` but not `restic prune`. */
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
  // A hook window ended, or a snapshot was lost, before the group's volumes were saved.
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
  body: ORDER,
  answer: REPORT,
  deadlineMs: 10_000,
  // The task `Index` lists every volume and image of a run.
  bytesMax: 8 * 1024 * 1024,
  formerly: { method: 'backups.order', hasTerm: true },
});
