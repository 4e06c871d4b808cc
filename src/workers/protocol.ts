/** What a worker and a replica say to each other. Names that begin with `worker` are open to workers. */

import type { StatusObject } from '../api/types.ts';
import type { NodeStatusReport } from '../control/types.ts';
import type { WorkerFile } from '../data-directory/data-dir.ts';
import type { Report } from '../membership/liveness/protocol.ts';
import type { WorkerRecord } from '../membership/worker-records.ts';
import type { Key } from '../store/types.ts';

/** A worker's stream to its home: the copy goes down, the worker's report goes up. */
export const SESSION_PROTOCOL = '/skein/worker/session/1';
/** The bytes of one connection to a worker's kubelet port, which its home serves. */
export const KUBELET_PROTOCOL = '/skein/worker/kubelet/1';
/** The leader's stream to a replica, which reports the workers that it serves. */
export const ATTENDANCE_PROTOCOL = '/skein/attendance/1';

/** A `Call` of the API; answered with a `CallAnswer`. */
export const CALL_METHOD = 'worker.call';
/** A read barrier; answered with the number of the batch that has everything before it. */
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

/** Most keys that a worker may name as held; the others are sent again. */
export const HELD_MAX = 100_000;

/** What a worker offers to serve: load balancer addresses, or Ingresses and Gateways as well. */
export const SERVING_SCOPES = ['addresses', 'routes'] as const;
export type ServingScope = (typeof SERVING_SCOPES)[number];

/** What a worker says about itself. Its name and peer id are taken from its record. */
export type OwnRecord = Omit<WorkerRecord, 'trusted'> & {
  /** Not stored. Hollow workers and those of release 0.4.0 offer nothing. */
  readonly serves?: ServingScope;
};

/** The cluster that `skein recover` has made of the worker's, with its replicas. */
export type Successor = Pick<WorkerFile, 'clusterId' | 'members'>;

/** A worker of release 0.4.0 names no cluster. */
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

/** `batch` includes the effect of the call. `text` is the result as JSON. */
export type CallAnswer = { readonly batch: number } & (
  | { readonly text: string }
  | { readonly status: StatusObject }
);

/** Asks also for `outageCounts`, `home` and some of the workers that fail. Release 0.4.0 ignores it. */
export type StatusQuestion = { readonly check: true };

/** The home's `skein status`, without the other workers unless they were asked for, and its time. */
export type WorkerStatus = { readonly report: NodeStatusReport; readonly nowMs: number };

/** A worker with its report, or without one when its session has ended. */
export type Attendance =
  | { readonly peer: string; readonly report: Report }
  | { readonly peer: string; readonly silentMs: number };
