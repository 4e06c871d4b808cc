/**
 * The protocol between a worker and a replica. The mesh lets workers use the methods and protocols
 * whose names begin with `worker`.
 */

import type { StatusObject } from '../api/types.ts';
import type { NodeStatusReport } from '../control/types.ts';
import type { WorkerFile } from '../data-directory/data-dir.ts';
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

/** A `Call` of the API; answered with a `CallAnswer`. */
export const CALL_METHOD = 'worker.call';
/**
 * A read barrier. The answer is the number of the batch that brings the worker's copy up to date
 * with all writes before the barrier.
 */
export const SYNC_METHOD = 'worker.sync';
/** Shows that the home's main thread runs, and still has the session. */
export const PING_METHOD = 'worker.ping';
/** Null or a `StatusQuestion`; answered with a `WorkerStatus`. */
export const STATUS_METHOD = 'worker.status';
/** Asks for the worker's removal. */
export const LEAVE_METHOD = 'worker.leave';
/** `skein chaos stop` on a trusted worker; answered with a `ChaosStopReport`. */
export const CHAOS_STOP_METHOD = 'worker.chaos-stop';
/** Asks for the keys, after a promotion. Not open to workers. */
export const GRANT_METHOD = 'node.grant';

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
export const CALLS = [
  'get',
  'list',
  'create',
  'update',
  'updateStatus',
  'patch',
  'delete',
  'requestToken',
] as const;

export type Call = {
  readonly method: (typeof CALLS)[number];
  /** The arguments as JSON, which keeps integers of 64 bits. */
  readonly text: string;
  /** The field manager. */
  readonly manager: string;
};

/**
 * `batch` is the number of the batch that includes the effect of the call. `text` is the result as
 * JSON.
 */
export type CallAnswer = { readonly batch: number } & (
  | { readonly text: string }
  | { readonly status: StatusObject }
);

/**
 * Extends a status request: the answer also has `outageCounts`, `home` and some of the failing
 * workers. Release 0.4.0 ignores the question.
 */
export type StatusQuestion = { readonly check: true };

/**
 * The home's `skein status` report, and its wall time for workers of release 0.5.0. The report
 * lists other workers only in answer to a `StatusQuestion`.
 */
export type WorkerStatus = { readonly report: NodeStatusReport; readonly nowMs: number };

/**
 * What a replica tells the leader about a worker: the worker's report, or that its session has
 * ended after a silence of `silentMs`.
 */
export type Attendance =
  | { readonly peer: string; readonly report: Report }
  | { readonly peer: string; readonly silentMs: number };
