/**
 * The protocol between a worker and a replica. A replica of release 0.5.0 lets a worker send only
 * messages whose names begin with `worker.`, and open only protocols below `/skein/worker/`.
 */

import * as v from 'valibot';
import { anyRecord, declareMessage, NO_BODY, UNCHECKED } from '../actors/messages/message.ts';
import type { StatusObject } from '../api/types.ts';
import type { NodeStatusReport } from '../control/types.ts';
import type { WorkerFile } from '../data-directory/data-dir.ts';
import { count, type Infer, matching } from '../lib/schema.ts';
import type { Report } from '../membership/liveness/protocol.ts';
import type { WorkerRecord } from '../membership/worker-records.ts';
import type { Key } from '../store/types.ts';

/**
 * A worker's stream to its home, the replica that it is connected to. The home sends the changes of
 * the worker's copy of the store, and the worker sends its liveness report.
 */
export const SESSION_PROTOCOL = '/skein/worker/session/1';
/** The bytes of one connection to a worker's kubelet port, which its home serves. */
export const KUBELET_PROTOCOL = '/skein/worker/kubelet/1';
/** The leader's stream to a replica, which reports the workers that it serves. */
export const ATTENDANCE_PROTOCOL = '/skein/attendance/1';

/** The most keys that a worker may report as already held. Objects beyond this are sent again. */
export const HELD_MAX = 100_000;

/** What a worker offers to serve: load balancer addresses, or Ingresses and Gateways as well. */
export const SERVING_SCOPES = ['addresses', 'routes'] as const;
export type ServingScope = (typeof SERVING_SCOPES)[number];

/**
 * What a worker says about itself. The replica takes the worker's name and peer id from the stored
 * record instead.
 */
export type OwnRecord = Omit<WorkerRecord, 'trusted'> & {
  /**
   * Not stored. Absent for hollow (simulated) workers and for workers of release 0.4.0, which offer
   * nothing.
   */
  readonly serves?: ServingScope;
};

/** The new cluster that `skein recover` has made from the worker's cluster, with its replicas. */
export type Successor = Pick<WorkerFile, 'clusterId' | 'members'>;

/** A worker of release 0.4.0 sends no `clusterId`. */
export type Hello = {
  readonly kind: 'hello';
  readonly clusterId?: string;
  readonly record: OwnRecord;
  readonly report: Report;
};

/** The worker's frames, in this order: one `hello`, `held` until `last`, then `report` on change. */
export type WorkerFrame =
  | Hello
  | {
      readonly kind: 'held';
      readonly held: readonly (readonly [key: Key, checksum: number])[];
      readonly last: boolean;
    }
  | { readonly kind: 'report'; readonly report: Report };

/** Null deletes the key. */
export type Change = readonly [key: Key, value: Uint8Array | null];

/** The replica's frames: one answer to `hello`, then `changes`. A batch ends with `last`. */
export type ReplicaFrame =
  | { readonly kind: 'accepted' | 'promoted' | 'removed' }
  | ({ readonly kind: 'recovered' } & Successor)
  | { readonly kind: 'unavailable'; readonly why: string }
  | { readonly kind: 'changes'; readonly changes: readonly Change[]; readonly last: boolean };

/** The methods of `Client` that a worker may call. */
const CALLS = [
  'get',
  'list',
  'create',
  'update',
  'updateStatus',
  'patch',
  'delete',
  'requestToken',
] as const;

export type Call = Infer<typeof WORKER_CALL.body>;
export type CallAnswer = Infer<typeof WORKER_CALL.answer>;
export type StatusQuestion = NonNullable<Infer<typeof WORKER_STATUS.body>>;
export type WorkerStatus = Infer<typeof WORKER_STATUS.answer>;

/** A call of the API. */
export const WORKER_CALL = declareMessage({
  method: 'worker.call',
  senders: ['worker'],
  body: v.object({
    method: v.picklist(CALLS),
    /** The arguments as JSON, which keeps integers of 64 bits. */
    text: v.string(),
    /** The field manager. */
    manager: matching(/^[\w.-]{1,128}$/),
  }),
  // `batch` is the number of the batch that includes the effect of the call. `text` is the result
  // as JSON.
  answer: v.union([
    v.object({ batch: count, text: v.string() }),
    v.object({ batch: count, status: anyRecord<StatusObject>() }),
  ]),
  deadlineMs: 30_000,
  bytesMax: 4 * 1024 * 1024,
});

/**
 * A read barrier. The answer is the number of the batch that brings the worker's copy up to date
 * with all writes before the barrier.
 */
export const WORKER_SYNC = declareMessage({
  method: 'worker.sync',
  senders: ['worker'],
  body: NO_BODY,
  answer: count,
  deadlineMs: 15_000,
});

/** Shows that the home's main thread runs, and still has the session. */
export const WORKER_PING = declareMessage({
  method: 'worker.ping',
  senders: ['worker'],
  body: NO_BODY,
  answer: UNCHECKED,
  deadlineMs: 5000,
});

/**
 * Returns the home's `skein status` report, and its wall time for workers of release 0.5.0. With
 * `check`, which release 0.4.0 ignores, the report also has `outageCounts`, `home` and some of the
 * failing workers.
 */
export const WORKER_STATUS = declareMessage({
  method: 'worker.status',
  senders: ['worker'],
  body: v.nullish(v.object({ check: v.literal(true) })),
  answer: v.object({ report: anyRecord<NodeStatusReport>(), nowMs: v.optional(v.number()) }),
  deadlineMs: 3000,
  concurrentMax: 64,
});

/** Asks for the worker's removal. */
export const WORKER_LEAVE = declareMessage({
  method: 'worker.leave',
  senders: ['worker'],
  body: NO_BODY,
  answer: UNCHECKED,
  deadlineMs: 30_000,
  concurrentMax: 16,
});

/** `skein chaos stop` on a trusted worker; answered with a `ChaosStopReport`. */
export const WORKER_CHAOS_STOP = declareMessage({
  method: 'worker.chaos-stop',
  senders: ['worker'],
  body: NO_BODY,
  answer: anyRecord(),
  deadlineMs: 55_000,
  concurrentMax: 16,
});

/**
 * Asks for the cluster's keys. The sender is a worker that has been promoted, and that the mesh
 * therefore admits as a replica. Read the answer with `parseGrant`.
 */
export const GRANT_KEYS = declareMessage({
  method: 'node.grant',
  senders: ['replica'],
  body: NO_BODY,
  answer: UNCHECKED,
  deadlineMs: 30_000,
  concurrentMax: 16,
});

/**
 * What a replica tells the leader about a worker: the worker's report, or that its session has
 * ended after a silence of `silentMs`.
 */
export type Attendance =
  | { readonly peer: string; readonly report: Report }
  | { readonly peer: string; readonly silentMs: number };
