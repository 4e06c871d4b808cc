/** `GET /skein/v1/logs`: its query, and the records of its answer, one JSON object a line. */

export const SEARCH_KINDS = [
  'Pod',
  'Deployment',
  'StatefulSet',
  'DaemonSet',
  'ReplicaSet',
  'ReplicationController',
  'Job',
  'CronJob',
] as const;

export type SearchKind = (typeof SEARCH_KINDS)[number];

/** The parameters of the URL. Without `kind` and `labelSelector`: all pods of the namespace. */
export type SearchQuery = {
  readonly namespace: string;
  /** Give both `kind` and `name`, or neither. */
  readonly kind?: SearchKind;
  readonly name?: string;
  readonly labelSelector?: string;
  readonly container?: string;
  /** Each bound is a time in RFC 3339, or seconds before now by the server's clock. */
  readonly sinceTime?: string;
  readonly sinceSeconds?: string;
  readonly untilTime?: string;
  readonly untilSeconds?: string;
  /** A pattern of `grep -E`. */
  readonly grep?: string;
  readonly ignoreCase?: 'true';
  /** Only the last lines of the merged result. */
  readonly tailLines?: string;
};

/** One run of one container. Times are RFC 3339. */
export type LogSource = {
  readonly node: string;
  readonly pod: string;
  readonly podUid: string;
  readonly container: string;
  readonly restartCount: number;
  readonly startedAt: string;
  /** Absent while it runs. */
  readonly ended?: { readonly at: string; readonly exitCode: number };
};

export type UnaskedNode = {
  readonly node: string;
  /** `outdated`: it runs 0.4.0. `failed`: it refused or broke off, so some lines may have arrived. */
  readonly reason: 'unreachable' | 'outdated' | 'failed';
  readonly message: string;
};

/**
 * A node may have dropped lines of the searched period. Its logs are complete from `keptSince` on.
 */
export type LogGap = {
  readonly node: string;
  /** Absent: it keeps no logs of removed containers at all. */
  readonly keptSince?: string;
};

export type SearchEnd = {
  readonly type: 'end';
  /** False if a node is `unasked`, or if `isRestricted`. */
  readonly isComplete: boolean;
  /**
   * How many container runs match the query, ignoring its time bounds. 0: nothing has that name.
   */
  readonly selected: number;
  readonly unasked: readonly UnaskedNode[];
  readonly gaps: readonly LogGap[];
  /** The user may read only pods of certain names, and no others were searched. */
  readonly isRestricted: boolean;
};

/**
 * An answer has all sources of the searched period, then the lines ordered by time, then `end`. An
 * answer without `end` has broken off.
 */
export type SearchRecord =
  | ({ readonly type: 'source'; readonly id: number } & LogSource)
  | {
      readonly type: 'line';
      /** The `id` of its source. */
      readonly source: number;
      /** With nine digits of the second, so that times compare as text. */
      readonly time: string;
      readonly stream: 'stdout' | 'stderr';
      /** Without the newline, and with any terminal escapes. A line over 16 KiB comes in pieces. */
      readonly text: string;
    }
  | SearchEnd;
