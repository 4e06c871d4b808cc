/**
 * The interface of the replicated object store. Keys are `/<group>/<resource>/<namespace>/<name>`
 * (the core group is `core`, cluster-scoped objects have an empty namespace: `/core/nodes//node1`).
 * Keys under `/skein/` are internal and never served. Each applied write gets one cluster-wide
 * revision, the resourceVersion of Kubernetes. A value is the JSON text that clients get, held as
 * bytes.
 */

export type Revision = number & { readonly __brand: 'Revision' };
export type Key = string;

/** One object at one revision. Immutable; shared by every reader of the process. */
export interface StoredObject {
  readonly key: Key;
  /** Revision of the write that created this version. */
  readonly revision: Revision;
  /** Revision at which the key was created. */
  readonly createRevision: Revision;
  /** The JSON text, resourceVersion included. Never modified. */
  readonly bytes: Buffer;
  /** Byte offset of the resourceVersion's digits; -1 when the value has none (internal keys). */
  readonly revisionOffset: number;
  /**
   * Parsed on first access, and shared: callers must not modify it. Rarely used ones are parsed
   * again (see parse-cache.ts).
   */
  readonly object: unknown;
  /**
   * Returns `object`, but does not cache it if it has to be parsed: for a single pass through many
   * objects.
   */
  glance(): unknown;
  /** CRC-32C of the bytes. */
  readonly checksum: number;
}

/** A condition checked at apply, before any operation of the transaction takes effect. */
export type Check =
  | { readonly key: Key; readonly is: 'absent' }
  | { readonly key: Key; readonly is: 'present' }
  | { readonly key: Key; readonly is: 'at'; readonly revision: Revision };

/**
 * A put's value is JSON whose `metadata.resourceVersion` is the empty string; `revisionOffset` is
 * the byte offset between its two quotes, where apply inserts the revision's digits (-1: none).
 */
export type Operation =
  | {
      readonly op: 'put';
      readonly key: Key;
      readonly value: Uint8Array;
      readonly revisionOffset: number;
    }
  | { readonly op: 'delete'; readonly key: Key };

export type Transaction = {
  readonly checks: readonly Check[];
  readonly operations: readonly Operation[];
  /** Refused at apply unless `term` is the newest that claimed the fence `name`. */
  readonly fence?: { readonly name: string; readonly term: number };
};

export type TransactionResult =
  | { readonly kind: 'committed'; readonly revision: Revision }
  /** The first check that failed, with the revision found there (0: absent). */
  | { readonly kind: 'conflict'; readonly key: Key; readonly found: Revision | 0 }
  | { readonly kind: 'fenced'; readonly newestTerm: number };

export type StoreEvent =
  | {
      readonly type: 'put';
      readonly object: StoredObject;
      readonly previous: StoredObject | undefined;
    }
  /** `object` is the last state, with the revision of its deletion as resourceVersion. */
  | { readonly type: 'delete'; readonly object: StoredObject; readonly previous: StoredObject };

export type ListOptions = {
  /** Continue after this key. */
  readonly after?: Key;
  /** Most objects; default all. */
  readonly limit?: number;
  /** List the state at this revision; must be in the history window. Default: newest. */
  readonly atRevision?: Revision;
};

export type ListResult =
  | {
      readonly kind: 'listed';
      readonly items: readonly StoredObject[];
      readonly revision: Revision;
      /** Number of objects after the last returned one. */
      readonly remaining: number;
    }
  | { readonly kind: 'too-old'; readonly oldest: Revision };

/** A page of past events. */
export type EventPage = {
  readonly events: readonly StoreEvent[];
  /** The page contains all events up to this revision; the next one begins after it. */
  readonly through: Revision;
  /** There are no later events: a watch from `through`, opened in the same turn, misses none. */
  readonly complete: boolean;
};

/** An immutable view of the objects under a prefix. */
export type StoreView = {
  readonly revision: Revision;
  /** Number of objects. */
  readonly size: number;
  /** In key order. */
  values(): Iterator<StoredObject> & Iterable<StoredObject>;
};

/** Size of the replica's state. */
export type StoreUsage = {
  readonly objects: number;
  /**
   * Text and keys of all objects, which the setting storeQuotaMib limits. Equal on every member at
   * the same revision.
   */
  readonly bytes: number;
  readonly historyEvents: number;
  /** Memory used by the window of recent events alone. */
  readonly historyBytes: number;
  readonly watches: number;
};

/** Batches of events of one watch, in order, without gaps; called synchronously at apply. */
export type WatchSink = (events: readonly StoreEvent[], revision: Revision) => void;
export interface StoreWatch {
  close(): void;
}

/** The local replica: synchronous reads of applied state. */
export interface StoreReader {
  /** Newest applied revision. */
  revision(): Revision;
  /** Oldest revision from which a watch may resume; lists may not reach as far back. */
  oldestRevision(): Revision;
  /**
   * Revision of the last change under `prefix`, where prefix is `/<group>/<resource>/`; 0 if never.
   */
  changedAt(prefix: string): Revision | 0;
  get(key: Key): StoredObject | undefined;
  /** Objects whose key starts with `prefix` (ending in `/`), in key order. */
  list(prefix: string, options?: ListOptions): ListResult;
  /** Number of objects under `prefix`. */
  count(prefix: string): number;
  /**
   * Returns an immutable view of the newest state under `prefix`. Cheap, however many objects there
   * are.
   */
  view(prefix: string): StoreView;
  /**
   * Returns about `eventsMax` events under `prefix` after `from`, for watches that resume at their
   * own pace.
   */
  eventsSince(
    prefix: string,
    from: Revision,
    eventsMax: number,
  ):
    | ({ readonly kind: 'events' } & EventPage)
    | { readonly kind: 'too-old'; readonly oldest: Revision };
  /** A watch at an earlier revision may soon be unable to resume; 0 while the window has room. */
  endangeredRevision(): Revision | 0;
  usage(): StoreUsage;
  /**
   * Events under `prefix` after `from`. With `from` undefined: after the newest revision. Events already in the
   * window are delivered before this returns. Taken atomically with any read in the same turn.
   */
  watch(
    prefix: string,
    from: Revision | undefined,
    sink: WatchSink,
  ):
    | { readonly kind: 'watching'; readonly watch: StoreWatch }
    | { readonly kind: 'too-old'; readonly oldest: Revision };
}

/** The whole store: local reads, replicated writes. */
export interface Store extends StoreReader {
  /**
   * Applies a transaction exactly once through consensus. Rejects with SkeinError: proposal-dropped or no-leader (no effect),
   * store-full (no effect), outcome-unknown (the deadline passed while in flight); frame-too-large (about 2 MiB). When it resolves, the local replica has
   * normally applied the write already.
   */
  transact(transaction: Transaction, options?: TransactOptions): Promise<TransactionResult>;
  /**
   * Resolves when local state includes every write acknowledged before the call (linearizable read). Rejects with no-leader, or
   * with disk-silent when the disk here does not answer.
   */
  readBarrier(options?: {
    readonly signal?: AbortSignal;
    readonly deadlineMs?: number;
  }): Promise<void>;
  /**
   * Resolves when the local replica has applied `revision`. Rejects with deadline-exceeded or
   * disk-silent.
   */
  waitForRevision(
    revision: Revision,
    options: { readonly deadlineMs: number; readonly signal?: AbortSignal },
  ): Promise<void>;
  /** Calls `listener` once `revision` is applied here; the returned function cancels that. */
  onRevision(revision: Revision, listener: () => void): () => void;
  /**
   * Claims the fence `name` for `term`: once applied, transactions of older terms are refused. Also
   * a barrier for the new leader.
   */
  claimFence(name: string, term: number): Promise<void>;
}

/**
 * How much the cluster needs a write, which decides whether a full store accepts it.
 *
 * - `ordinary`: refused beyond the quota.
 * - `upkeep`: a small update. It may use a small reserve.
 * - `recovery`: a step in replacing a lost pod, or in a deletion. It may use a larger reserve.
 * - `vital`: never refused, because such writes cannot grow the store without bound.
 */
export type Need = 'ordinary' | 'upkeep' | 'recovery' | 'vital';

export type TransactOptions = {
  readonly deadlineMs?: number;
  readonly signal?: AbortSignal;
  /** Default: the keys and the size of the write decide (`write-gate.ts`). */
  readonly need?: Need | undefined;
};
