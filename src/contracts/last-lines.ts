/**
 * The last lines of containers that have ended, also of pods that are gone. The feature `logs`
 * implements the port. The console imports these types, so this file imports nothing.
 */

/** One run of a container. */
export type EndedContainer = {
  readonly node: string;
  readonly pod: string;
  readonly podUid: string;
  readonly container: string;
  readonly restartCount: number;
  /** ISO 8601. */
  readonly endedAt: string;
  readonly exitCode: number;
};

export type Quote = EndedContainer & {
  /** The oldest first. They may hold control characters. */
  readonly lines: readonly string[];
};

export type LastLinesQuery = {
  readonly namespace: string;
  /** A pod, or a workload for its pods. It need not exist. Default: all pods. */
  readonly of?: { readonly kind: string; readonly name: string };
  /** ISO 8601. Runs that ended before this time are left out. Default: no limit. */
  readonly sinceTime?: string;
  /** Given all ended runs, the most recently ended first, returns the few runs to quote. */
  choose(ended: readonly EndedContainer[]): readonly EndedContainer[];
};

export type LastLinesAnswer = {
  /** In the order in which they were chosen. */
  readonly quotes: readonly Quote[];
  /** The nodes that did not answer in time, and may have more. */
  readonly unasked: readonly string[];
};

/** The answer of `GET /skein/v1/why/ended`. */
export type EndedReport = LastLinesAnswer & {
  /** The number of further containers that ended. */
  readonly omitted: number;
};

/**
 * Returns the last lines of ended containers. It does no authorization: the caller must check that
 * the user has `get` on `pods/log`. It waits only briefly for each node. For a kind that has no
 * pods it finds nothing.
 */
export type LastLines = (query: LastLinesQuery) => Promise<LastLinesAnswer>;
