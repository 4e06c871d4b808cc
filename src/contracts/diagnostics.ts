/**
 * The answers that Skein adds to the Kubernetes API, as JSON: the subresource `why`, and the paths
 * below /skein/v1. The console imports these types, so this file imports nothing.
 */

export type ObjectRef = {
  /** `v1`, `apps/v1`. */
  readonly apiVersion: string;
  readonly kind: string;
  readonly namespace?: string;
  readonly name: string;
};

/**
 * `ok`: nothing is wrong, and the cause says why things are as they are. `unknown`: no fault is
 * known, but the observation that would confirm `ok` is missing, and the cause says why. A Problem
 * never has one of these two severities.
 */
export type Severity = 'critical' | 'error' | 'warning' | 'unknown' | 'ok';

export type Remedy = {
  readonly text: string;
  /** For a POSIX shell, with users' text quoted. */
  readonly command?: string;
  /** What the command does, if that is a patch of one object: the console offers to apply it. */
  readonly patch?: ObjectPatch;
};

export type ObjectPatch = {
  readonly object: ObjectRef;
  readonly type: 'merge' | 'strategic' | 'json';
  readonly body: object;
};

export type Evidence = {
  readonly text: string;
  /** ISO 8601. */
  readonly time?: string;
  readonly object?: ObjectRef;
};

/** The answer of `GET <object>/why`, and of `GET /skein/v1/leader/why`. */
export type Explanation = {
  readonly subject: ObjectRef;
  readonly severity: Severity;
  /** One CamelCase word for programs: `ImageNotFound`. */
  readonly reason: string;
  /** One line that names the root cause. */
  readonly cause: string;
  readonly evidence: readonly Evidence[];
  readonly remedies: readonly Remedy[];
};

/**
 * Explains an object, using only the objects that `mayRead` allows. Undefined if the object is
 * missing or hidden.
 */
export type Explain = (
  object: ObjectRef,
  mayRead: (object: ObjectRef) => boolean,
) => Promise<Explanation | undefined>;

/** One cause with all the objects that it affects; `subject` is the object to fix. */
export type Problem = Omit<Explanation, 'evidence'> & {
  /**
   * The name of the health check or witness concerned. It distinguishes problems with the same
   * subject and reason.
   */
  readonly part?: string;
  readonly affected: readonly ObjectRef[];
  /** May exceed the length of `affected`. */
  readonly affectedCount: number;
  /**
   * The first Service, Ingress, Gateway or route that fails its clients because of this problem.
   */
  readonly outage?: ObjectRef;
};

/** A workload or a bare pod. Its cause says when a replacement will come, or why none will. */
export type DownApplication = Pick<Explanation, 'subject' | 'reason' | 'cause' | 'remedies'>;

/** The applications that have no ready pod while a node is lost or out of service. */
export type Down = {
  /** May exceed the length of `applications`. */
  readonly count: number;
  readonly applications: readonly DownApplication[];
};

/** The objects that may have a problem which the overview could not see. */
export type Unobserved = {
  readonly count: number;
  /**
   * The number of objects for which a node should have answered, but did not. If it is above 0, the
   * overview does not count as a success.
   */
  readonly missedCount: number;
  /** The first few objects. The missed objects come first, and have the reason `ProbeMissed`. */
  readonly objects: readonly Pick<Explanation, 'subject' | 'reason' | 'cause'>[];
};

export type Member = {
  readonly node: string;
  readonly role: 'voter' | 'learner' | 'member' | 'worker' | 'untrusted-worker';
  readonly ready: 'True' | 'False' | 'Unknown';
  /** Whether the member is connected, as the answering node sees it. */
  readonly connected: boolean;
  /** Committed entries that its log lacks; absent if that is unknown. */
  readonly lag?: number;
  /** Conditions such as `MemoryPressure` that hold. */
  readonly pressure: readonly string[];
  readonly unschedulable: boolean;
  readonly zone?: string;
  readonly version?: string;
};

/** A witness has no Node, and so lacks the other fields of a Member. */
export type Witness = Pick<Member, 'node' | 'connected' | 'version'> & {
  readonly voter: boolean;
  /** What a replica has found wrong with the witness, such as "has no link to node2". */
  readonly fault?: string;
};

export type WorkloadCount = {
  readonly kind: string;
  readonly total: number;
  readonly ready: number;
};

/** A recorded decision of the scheduler or a controller, or a change in the cluster's life. */
export type JournalEntry = {
  /** Unique in the cluster. */
  readonly id: string;
  /** ISO 8601. */
  readonly time: string;
  readonly topic: 'election' | 'node' | 'rollout' | 'eviction' | 'scheduling' | 'autoscaling';
  readonly subject: ObjectRef & { readonly uid?: string };
  /** One line. */
  readonly text: string;
  /** Further lines, such as each node's reason or score. */
  readonly details?: readonly string[];
};

/**
 * The answer of `GET /skein/v1/overview`, from the node's replica, with or without a quorum. It
 * holds only what the user may read. With `?watch=true` one line follows each change.
 */
export type Overview = {
  /** The answering node. */
  readonly node: string;
  readonly quorum: boolean;
  readonly leader?: string;
  readonly term: number;
  /** Present if the user may get every object, so that nothing is left out. */
  readonly isComplete?: true;
  readonly members: readonly Member[];
  /** Omitted if the cluster has no witnesses. */
  readonly witnesses?: readonly Witness[];
  readonly workloads: readonly WorkloadCount[];
  /** Omitted if no application is down, and without a quorum, when nothing is replaced. */
  readonly down?: Down;
  /** The most urgent first. */
  readonly problems: readonly Problem[];
  /** May exceed the length of `problems`. */
  readonly problemCount: number;
  /** Omitted if there are no unobserved objects. */
  readonly unobserved?: Unobserved;
  /** A risk in how the cluster is set up. It is not counted as a problem. */
  readonly advice?: Pick<Explanation, 'cause' | 'remedies'>;
  /** A setting that an upgraded cluster should change. It is not counted as a problem either. */
  readonly settingAdvice?: Pick<Explanation, 'cause' | 'remedies'>;
  /** The last hour, the newest first, without the topic `scheduling`. */
  readonly timeline: readonly JournalEntry[];
};

/**
 * A line of /skein/v1/heartbeat, sent every 3 s. While `quorum` is false, the node's copy of the
 * state is not updated.
 */
export type Heartbeat = { readonly quorum: boolean };
