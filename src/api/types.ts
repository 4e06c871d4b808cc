/**
 * The interface between the protocols (HTTP, the in-process client) and the verbs that read and
 * write objects. Above it there are headers, content types, tables and authorization; below it
 * there are defaults, admission, validation and transactions. Reads return the stored bytes
 * unchanged.
 */

import type { IncomingMessage } from 'node:http';
import type { Writable } from 'node:stream';
import type { FormerFields } from '../resources/common/deployer-managers.ts';
import type { PodDisruption } from '../resources/core/pod/disruption.ts';
import type { ResourceKind, ServedVersion } from '../resources/types.ts';
import type { Revision, StoredObject } from '../store/types.ts';

/** The authenticated user. */
export type UserInfo = {
  readonly name: string;
  readonly uid?: string;
  readonly groups: readonly string[];
  readonly extra?: Readonly<Record<string, readonly string[]>>;
};

/** Handling of unknown and duplicate fields in a body. */
export type FieldValidation = 'Ignore' | 'Warn' | 'Strict';

/** The context of one request. */
export type RequestContext = {
  readonly user: UserInfo;
  /** Aborts every wait of the request: the client went away or its deadline passed. */
  readonly signal?: AbortSignal;
  /** Leadership term that fences the writes. */
  readonly fence?: { readonly name: string; readonly term: number };
  /** Collects texts for Warning headers; the verbs append. */
  readonly warnings: string[];
  /**
   * Adds an annotation to the request's audit event. If a name is set twice, the first value is
   * kept. Absent: the request is not audited.
   */
  readonly annotate?: ((name: string, text: string) => void) | undefined;
  /** Does everything but the write. Default false. */
  readonly dryRun?: boolean;
  /**
   * Set for the dry run of one object of a whole change, which no client can ask for. Quotas are
   * not charged, since the caller does that for all objects together. The object's definition need
   * not exist, and neither need its namespace if `assumesNamespace` is true. Default: absent.
   */
  readonly rehearsal?: { readonly assumesNamespace: boolean };
  /** The field manager in managedFields, besides the user: a program's name. An apply needs one. */
  readonly fieldManager?: string;
  /**
   * Throws 403 unless the user may create the object; checked before a patch or an update creates
   * it. Absent: allowed.
   */
  readonly requireCreate?: (() => void | Promise<void>) | undefined;
  /** Default Warn, as upstream's servers do. */
  readonly fieldValidation?: FieldValidation;
  /** Messages about duplicate fields, which are reported with unknown ones. Default none. */
  readonly duplicates?: readonly string[];
  /**
   * For a JSON body that is the whole object: the messages about its duplicate fields and those at
   * the paths `unknown`, in the body's order.
   */
  readonly inBodyOrder?: ((unknown: readonly string[]) => readonly string[]) | undefined;
  /** Set if the request is timed. */
  readonly waits?: WaitTracker | undefined;
};

/** Keeps waits that are not the server's doing out of `apiserver_request_sli_duration_seconds`. */
export interface WaitTracker {
  exclude(wait: Promise<unknown>): void;
}

/** The resource of a request, as found by routing. */
export type Target = {
  readonly kind: ResourceKind;
  /** The group version that the client uses; absent: the storage version. */
  readonly served?: ServedVersion;
  /** Absent for cluster-scoped kinds, and for lists and watches over all namespaces. */
  readonly namespace?: string;
  readonly name?: string;
  /** status, scale, binding, eviction, finalize, token. */
  readonly subresource?: string;
};

export type GetOptions = {
  /** '0': any state of the local replica. A revision: not older than that. Absent: linearizable. */
  readonly resourceVersion?: string;
};

export type SelectorOptions = {
  readonly labelSelector?: string | undefined;
  readonly fieldSelector?: string | undefined;
};

export type ListOptions = SelectorOptions & {
  readonly limit?: number;
  /** The opaque token of the previous page. */
  readonly continueToken?: string;
  readonly resourceVersion?: string;
  readonly resourceVersionMatch?: string;
  /** Valid for watches only; a list with it is refused. */
  readonly sendInitialEvents?: boolean;
};

export type WatchOptions = SelectorOptions & {
  /** Absent or '0': present objects first, as ADDED. A revision: changes after it. */
  readonly resourceVersion?: string;
  readonly resourceVersionMatch?: string;
  readonly allowWatchBookmarks?: boolean;
  readonly sendInitialEvents?: boolean;
  /** The watch ends normally after this time. Default: random between 30 and 60 minutes. */
  readonly timeoutSeconds?: number;
};

export type Preconditions = { readonly uid?: string; readonly resourceVersion?: string };
export type Propagation = 'Orphan' | 'Background' | 'Foreground';

export type DeleteOptions = {
  readonly gracePeriodSeconds?: number;
  readonly propagationPolicy?: Propagation;
  /** The deprecated form of Orphan (true) and Background (false). */
  readonly orphanDependents?: boolean;
  readonly preconditions?: Preconditions;
  /**
   * For a pod: the DisruptionTarget condition to add. The write that begins the deletion also sets
   * the condition, so a pod whose deletion fails never has it. An HTTP request cannot set this
   * option.
   */
  readonly disruption?: PodDisruption;
};

/** A patch document, parsed from its JSON. */
export type PatchDocument = {
  readonly type: 'json' | 'merge' | 'strategic';
  readonly body: unknown;
};
/**
 * An apply configuration (server-side apply). `force` takes over fields that others own; default
 * false.
 */
export type Configuration = {
  readonly type: 'apply';
  readonly body: unknown;
  readonly force?: boolean;
  /**
   * True for a manifest that Skein keeps applied. When such a configuration drops a field, the
   * field is removed in more cases than in an ordinary apply (see `apply/claims.ts`). Default:
   * false.
   */
  readonly isManifest?: boolean;
  /** What becomes of the fields that only a former deployer has set. Default: they stay. */
  readonly formerFields?: FormerFields | undefined;
};
export type Patch = PatchDocument | Configuration;
/** The media types of PATCH, by short names. */
export type PatchType = Patch['type'];

/** The options of a connect request: `{kind: 'PodExecOptions', command: ['sh'], ...}`. */
export type Connection = Readonly<Record<string, unknown>> & { readonly kind: string };

/** The response about one object. */
export type ObjectAnswer = {
  /** 200, 201 for created, 202 for a deletion that has started. */
  readonly code: 200 | 201 | 202;
  /** The JSON to send, in the group version of the target. */
  readonly bytes: Buffer;
  /** The stored object (storage version), for tables; absent for Status, Scale and the like. */
  readonly item?: StoredObject;
};

/** A page of a list. `verbs.bytesOf(target, item)` gives each item's JSON. */
export type ListAnswer = {
  readonly items: readonly StoredObject[];
  /** The revision of the list: metadata.resourceVersion. */
  readonly revision: Revision;
  readonly continueToken?: string;
  readonly remainingItemCount?: number;
};

export type WatchEvent =
  | { readonly type: 'ADDED' | 'MODIFIED' | 'DELETED'; readonly item: StoredObject }
  /**
   * `bytes` is the bare object with its resourceVersion (and the initial-events-end annotation
   * where due).
   */
  | { readonly type: 'BOOKMARK'; readonly revision: Revision; readonly bytes: Buffer }
  /** The last event of a watch that cannot continue. */
  | { readonly type: 'ERROR'; readonly status: StatusObject };

/**
 * A running watch. Iterating yields batches in order and ends when the watch does (timeout, close,
 * the context's signal, or after an ERROR event). A reader that falls behind the store's window of
 * recent events gets an ERROR with code 410.
 */
export interface WatchHandle extends AsyncIterable<readonly WatchEvent[]> {
  close(): void;
}

/** A Kubernetes Status. Built by src/api/status.ts. */
export type StatusObject = {
  readonly kind: 'Status';
  readonly apiVersion: 'v1';
  readonly metadata: Readonly<Record<string, unknown>>;
  readonly status: 'Success' | 'Failure';
  readonly message?: string;
  readonly reason?: string;
  readonly details?: StatusDetails;
  readonly code: number;
};

export type StatusCause = {
  readonly reason?: string;
  readonly message?: string;
  readonly field?: string;
};

export type StatusDetails = {
  readonly name?: string;
  readonly group?: string;
  readonly kind?: string;
  readonly uid?: string;
  readonly causes?: readonly StatusCause[];
  readonly retryAfterSeconds?: number;
};

/**
 * Every verb on every kind. All reject with ApiError (src/api/status.ts) when the answer is a
 * failure Status. Bodies are parsed JSON in the group version of the target and belong to the
 * callee, which may modify them.
 */
export interface ApiVerbs {
  /** target.name is required. subresource: none, status or scale. */
  get(context: RequestContext, target: Target, options?: GetOptions): Promise<ObjectAnswer>;
  list(context: RequestContext, target: Target, options?: ListOptions): Promise<ListAnswer>;
  /** target.name, if set, narrows the watch to that object. */
  watch(context: RequestContext, target: Target, options?: WatchOptions): Promise<WatchHandle>;
  /**
   * subresource: none, or binding, eviction, token with target.name (a binding's may come from its
   * body).
   */
  create(context: RequestContext, target: Target, body: unknown): Promise<ObjectAnswer>;
  /** subresource: none, status, scale, finalize. */
  update(context: RequestContext, target: Target, body: unknown): Promise<ObjectAnswer>;
  patch(context: RequestContext, target: Target, patch: Patch): Promise<ObjectAnswer>;
  delete(context: RequestContext, target: Target, options?: DeleteOptions): Promise<ObjectAnswer>;
  /** Resolves if the connection to the target's subresource is admitted; writes nothing. */
  connect(context: RequestContext, target: Target, connection: Connection): Promise<void>;
  /** Returns the deleted objects, or those whose deletion has started, as a list. */
  deleteCollection(
    context: RequestContext,
    target: Target,
    options?: DeleteOptions,
    selection?: ListOptions,
  ): Promise<ListAnswer>;
  /**
   * The JSON of a stored object in the target's group version; converted at most once per object
   * and version.
   */
  bytesOf(target: Pick<Target, 'kind' | 'served'>, item: StoredObject): Buffer;
}

/** Issues tokens for `serviceaccounts/token`. */
export interface TokenIssuer {
  issue(request: TokenRequest): Promise<IssuedToken>;
}

export type TokenRequest = {
  readonly namespace: string;
  readonly serviceAccount: string;
  readonly serviceAccountUid: string;
  /** Empty: the API server's own. */
  readonly audiences: readonly string[];
  readonly expirationSeconds: number;
  /**
   * The object (Pod, Secret, Node) that the token is bound to: it is invalid once the object is
   * deleted.
   */
  readonly boundObject?: { readonly kind: string; readonly name: string; readonly uid: string };
  /** The node of the bound pod, a claim for those who verify the token. */
  readonly node?: { readonly name: string; readonly uid: string };
};

export type IssuedToken = {
  readonly token: string;
  /** RFC 3339. */
  readonly expirationTimestamp: string;
  readonly audiences: readonly string[];
};

/** A request of either version of HTTP. Node's IncomingMessage is one; see `http/request.ts`. */
export type HttpRequest = Pick<
  IncomingMessage,
  'method' | 'url' | 'headers' | 'rawHeaders' | 'socket' | 'complete'
> & {
  /** Writes the body to `destination`, and ends that only if the body has arrived whole. */
  pipe(destination: Writable): void;
};
