/** The orders by which the leader has nodes do the tasks of a Restore, and a user's question. */

import * as v from 'valibot';
import { anyRecord, declareMessage } from '../../../actors/messages/message.ts';
import { declareOrder } from '../../../actors/orders/order.ts';
import { amount, exactObject, type Infer, matching } from '../../../lib/schema.ts';
import { IMAGE_PART, OWNERSHIP, SAVED_PART, text, texts } from '../restic/schemas.ts';
import { type Leadership, VOLUME } from './common.ts';

export type RestoreOrder = Infer<typeof RESTORE_ORDER.body>;
export type RestoreReport = Infer<typeof RESTORE_ORDER.answer>;
export type Task = Infer<typeof TASK>;
export type TaskResult = Infer<typeof RESULT>;
export type Fill = Infer<typeof FILL>;
export type Fault = Infer<typeof FAULT>;

/** The nodes, as the leader reaches them. */
export interface Restorers {
  /** The leader's own node. */
  readonly self: string;
  send(node: string, order: RestoreOrder, leadership: Leadership): Promise<RestoreReport>;
  cancel(node: string, id: string, leadership: Leadership): Promise<void>;
}

/** The reason in a fault and in the Healthy condition when a run cannot be read back in full. */
export const BACKUP_DAMAGED = 'BackupDamaged';

const ATTEMPT = {
  /** Tells apart Restores of the same name, each of which numbers its attempts from 1. */
  restoreUid: v.optional(text),
  volume: VOLUME,
  attempt: amount,
};

/** An attempt to fill a volume. It is allowed while the status of the Restore names it. */
export const FILL = v.object({ restore: text, ...ATTEMPT });

const TASK = v.variant('kind', [
  v.object({ kind: v.literal('run') }),
  v.object({ kind: v.literal('objects') }),
  v.object({ kind: v.literal('image'), image: IMAGE_PART }),
  v.object({
    kind: v.literal('volume'),
    ...ATTEMPT,
    root: v.optional(OWNERSHIP),
    /** The number of files, folders and links that the run recorded for the volume. */
    entries: v.optional(amount),
    /** The replica that sends the data, if this node may not read the repository. */
    source: text,
    /** False if only `source` may read the repository. Workers never do. */
    mayRead: v.boolean(),
  }),
]);

/** The fields of a Restore's status that a task has determined. */
const RESULT = v.object({
  run: v.optional(v.object({ name: text, index: text, time: text })),
  objects: v.optional(
    v.object({ created: amount, kept: amount, refused: amount, refusals: texts }),
  ),
  volumes: v.optional(
    v.array(
      v.object({
        namespace: text,
        claim: text,
        state: v.picklist(['Pending', 'Missing', 'Skipped']),
        part: v.optional(SAVED_PART),
        message: v.optional(text),
      }),
    ),
  ),
  images: v.optional(v.array(IMAGE_PART)),
});

/**
 * A fault is copied into a condition. Other fields are refused, so that a worker cannot set the
 * rest of that condition.
 */
const FAULT = exactObject({
  reason: matching(/^[A-Za-z]{1,64}$/),
  message: matching(/^.{1,2000}$/s),
});

const DEADLINE_MS = 5_000;

/** The leader repeats this order until the task is done. Otherwise the node abandons the task. */
export const RESTORE_ORDER = declareOrder({
  actor: 'restore-tasks',
  body: v.object({ id: text, restore: text, task: TASK }),
  answer: v.variant('state', [
    // `fault` is why the last attempt failed. The node retries by itself.
    v.object({ state: v.literal('working'), fault: v.optional(FAULT) }),
    v.object({ state: v.literal('done'), status: RESULT }),
  ]),
  deadlineMs: DEADLINE_MS,
  bytesMax: 1024 * 1024,
  formerly: { method: 'restores.order' },
});

/** Ends the task with this id, if the node has one. */
export const CANCEL_ORDER = declareOrder({
  actor: 'restore-cancellations',
  body: text,
  answer: v.null(),
  deadlineMs: DEADLINE_MS,
  formerly: { method: 'restores.cancel' },
});

/** Lists the runs of a repository for a user. The body has these fields of a Restore's spec. */
export const LIST_RUNS = declareMessage({
  method: 'restores.runs',
  senders: ['replica'],
  body: v.object({
    schedule: v.exactOptional(text),
    repository: v.exactOptional(
      v.object({ url: text, secretRef: v.object({ namespace: text, name: text }) }),
    ),
  }),
  answer: v.array(anyRecord()),
  deadlineMs: 600_000,
  // Each request runs restic.
  concurrentMax: 16,
});
