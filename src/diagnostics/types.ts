/** The types between the routes and the code that answers them. */

import type { Query } from '../api/http/query.ts';
import type { Explanation, JournalEntry, ObjectRef, Problem } from '../contracts/diagnostics.ts';
import type { EndedReport } from '../contracts/last-lines.ts';
import type { PathsReport } from '../contracts/paths.ts';
import type { Forecast } from '../contracts/what-if.ts';
import type { NodeStatusReport } from '../control/types.ts';
import type { VolumeReport } from '../resources/storage/replicated/report.ts';

export type Resource = {
  readonly group: string;
  /** The plural. */
  readonly resource: string;
  readonly subresource?: string;
  /** Default: cluster-scoped, or all namespaces. */
  readonly namespace?: string;
  /** Default: all objects. */
  readonly name?: string;
};

/** `mayRead` allows it to a user who may get the objects of every kind in every namespace. */
export const EVERY_OBJECT: ObjectRef = { apiVersion: '*', kind: '*', name: '' };

/** One user's permissions at the time of each call. */
export type Access = {
  may(verb: string, resource: Resource): boolean;
  /** Throws 403 unless `may`. */
  require(verb: string, resource: Resource): void;
  /** `get` on the object; with an empty name, on every object of the kind and namespace. */
  mayRead(object: ObjectRef): boolean;
  /** `get` on the log of the pod; an empty name is as for `mayRead`. */
  mayReadLog(pod: ObjectRef): boolean;
  mayList(collection: Omit<ObjectRef, 'name'>): boolean;
};

export type ReadAccess = Pick<Access, 'mayRead' | 'mayReadLog' | 'mayList'>;

/** What alerts are made from. */
export type Findings = {
  /** Problems of the cluster as a whole have no subject. */
  readonly problems: readonly (Omit<Problem, 'subject'> & { readonly subject?: ObjectRef })[];
  /** The replicas whose health checks are unknown. */
  readonly silentNodes: readonly string[];
};

type Question = Readonly<Record<string, unknown>>;

/** A time in a namespace, in ISO 8601. Without `untilTime` it reaches to the present. */
export type Period = {
  readonly namespace: string;
  readonly sinceTime: string;
  readonly untilTime?: string | undefined;
};

/** Answers from the local replica. Each holds only what `access` allows. */
export interface Answers {
  /** Undefined if the object does not exist. With `probes` (the default) it may take seconds. */
  explain(
    object: ObjectRef,
    access: ReadAccess,
    options?: { readonly probes?: boolean },
  ): Promise<Explanation | undefined>;
  /**
   * As `explain`, with the last lines of the object's last dead pod, which also explain an object
   * that is gone. It asks every node, so it is not for clients that poll.
   */
  explainWithDeadPod(object: ObjectRef, access: ReadAccess): Promise<Explanation | undefined>;
  /** The containers that ended, with their last lines. The caller must check `pods/log`. */
  ended(period: Period): Promise<EndedReport>;
  /** The decisions about the namespace and the nodes, the newest first. */
  journal(period: Period, access: ReadAccess): Promise<readonly JournalEntry[]>;
  /** Reads `{kind, namespace?, name}`, with the kind as kubectl spells it. Throws config-invalid. */
  resolve(question: Question): ObjectRef;
  /** Answers `{from, to}`. Rejects with config-invalid, and with 403 if `access` does not suffice. */
  explainConnection(question: Question, access: ReadAccess): Promise<object>;
  /** The report of `skein status`. */
  status(): NodeStatusReport;
  /** The paths from one node, or from all. Rejects with config-invalid if there is no such node. */
  paths(node?: string): Promise<PathsReport>;
  /**
   * What stops if one machine dies, or each. The caller must check `list` on nodes. Rejects with
   * config-invalid if there is no such machine.
   */
  whatIf(machine: string | undefined, access: ReadAccess, signal: AbortSignal): Promise<Forecast>;
  /** The copies of a ReplicatedVolume; undefined if it does not exist. */
  volume(name: string): VolumeReport | undefined;
  explainLeader(): Promise<Explanation>;
  /**
   * Yields the Overview as a line of JSON, and then the newest one whenever it differs. Ends when
   * `signal` fires.
   */
  overviews(
    access: ReadAccess,
    signal: AbortSignal,
    options?: OverviewOptions,
  ): AsyncIterable<Buffer>;
  /**
   * The problems of all replicas, and of the objects that `mayRead` allows (default: all), without
   * containers' output. None without a quorum.
   */
  findings(signal: AbortSignal, mayRead?: Access['mayRead']): Promise<Findings | undefined>;
  /** Only whether this node lacks a quorum. */
  quorumFindings(): Promise<Findings>;
}

/** Answers `GET /skein/v1/<name>/<rest>` with a value for JSON. It must consult `access`. */
export type RouteHandler = (request: {
  /** Still percent-encoded; may be empty. */
  readonly rest: string;
  readonly query: Query;
  readonly access: Access;
  readonly signal: AbortSignal;
}) => Promise<unknown>;

export type RouteSources = {
  /** Loads the code of `why` and the overview at the first call. */
  readonly answers: () => Promise<Answers>;
  /** By the first segment after /skein/v1. */
  readonly handlers: Readonly<Record<string, RouteHandler>>;
};

export type OverviewOptions = {
  /**
   * True if the caller reads only the first line, which then waits for a current survey. Default
   * false.
   */
  readonly isSingle?: boolean;
};
