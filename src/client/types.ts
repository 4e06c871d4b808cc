/**
 * The client for controllers, agents and the node itself. Same verbs, admission and validation as
 * over HTTPS; on the same node calls stay in process. Objects returned by reads and informers are
 * shared and must not be modified: copy first (`structuredClone`).
 */

import type { Instruments } from '../lib/instruments.ts';
import type { PodDisruption } from '../resources/core/pod/disruption.ts';
import type { DeclaredKinds } from '../resources/declared/kind.ts';
import type { KindMap as BuiltInKinds } from '../resources/generated/kinds.ts';

export interface KindMap extends BuiltInKinds, DeclaredKinds {}
/**
 * Names of built-in kinds ('Pod') and of declared ones ('sites.skein.io'). The storage version is
 * used. `kindNamed` admits the name of any other CustomResourceDefinition.
 */
export type KindName = keyof KindMap & string;

export type ObjectKey = { readonly namespace?: string | undefined; readonly name: string };

export type ClientListOptions = {
  readonly namespace?: string | undefined;
  readonly labelSelector?: string | undefined;
  readonly fieldSelector?: string | undefined;
};

export type Preconditions = { readonly uid?: string; readonly resourceVersion?: string };

export type ClientDeleteOptions = {
  readonly gracePeriodSeconds?: number;
  readonly propagationPolicy?: 'Orphan' | 'Background' | 'Foreground';
  readonly preconditions?: Preconditions;
  /** For a pod that the control plane removes: sets DisruptionTarget, unless the pod is gone at once. */
  readonly disruption?: PodDisruption;
};

export type PatchBody =
  | { readonly type: 'merge' | 'strategic'; readonly body: object }
  | { readonly type: 'json'; readonly body: readonly object[] };

/** Subresources that can be patched. */
export type PatchedPart = 'status' | 'scale' | 'approval' | 'resize' | 'ephemeralcontainers';

export type ServiceAccountTokenRequest = {
  /** Default, when empty: the API server's own. */
  readonly audiences: readonly string[];
  /** At least 600. */
  readonly expirationSeconds: number;
  /** The pod to which the token is bound. */
  readonly pod?: { readonly name: string; readonly uid: string };
  readonly secret?: { readonly name: string; readonly uid: string };
};

export type IssuedToken = { readonly token: string; readonly expiresAtMs: number };

/** Every method rejects with ApiError on a Status other than Success. */
export interface Client {
  /** The metrics page of the component that this client's user belongs to. */
  readonly instruments: Instruments;
  /** `subresource` scale: returns the object's Scale, whatever its kind. */
  get<K extends KindName>(
    kind: K,
    key: ObjectKey,
    options?: { readonly subresource?: 'scale' },
  ): Promise<KindMap[K]>;
  list<K extends KindName>(
    kind: K,
    options?: ClientListOptions,
  ): Promise<{ readonly items: readonly KindMap[K][]; readonly resourceVersion: string }>;
  create<K extends KindName>(kind: K, object: KindMap[K]): Promise<KindMap[K]>;
  /** Optimistic concurrency when metadata.resourceVersion is set. */
  update<K extends KindName>(kind: K, object: KindMap[K]): Promise<KindMap[K]>;
  updateStatus<K extends KindName>(kind: K, object: KindMap[K]): Promise<KindMap[K]>;
  patch<K extends KindName>(
    kind: K,
    key: ObjectKey,
    patch: PatchBody,
    options?: { readonly subresource?: PatchedPart },
  ): Promise<KindMap[K]>;
  delete<K extends KindName>(kind: K, key: ObjectKey, options?: ClientDeleteOptions): Promise<void>;
  /** POST to pods/binding: sets spec.nodeName. */
  bind(pod: ObjectKey, node: string, uid?: string): Promise<void>;
  /**
   * POST to pods/eviction: deletes the pod with this uid, or rejects with 429 if a
   * PodDisruptionBudget forbids that.
   */
  evict(pod: ObjectKey, uid: string): Promise<void>;
  /**
   * PUT to namespaces/finalize: replaces spec.finalizers and the metadata that clients may write.
   * A terminating namespace without finalizers is removed.
   */
  finalize(namespace: KindMap['Namespace']): Promise<void>;
  /** POST to serviceaccounts/token: issues a token for the account, optionally bound to a pod. */
  requestToken(account: ObjectKey, request: ServiceAccountTokenRequest): Promise<IssuedToken>;
  /** Returns the process's shared informer of a kind; starts it on first use. */
  informer<K extends KindName>(kind: K): Informer<KindMap[K]>;
  /**
   * Returns the informer of CustomResourceDefinitions without their schemas: lists the kinds at a
   * cost that does not depend on the size of the schemas. These objects must not be written back.
   */
  definitionOutlines(): Informer<KindMap['CustomResourceDefinition']>;
  /** Returns the same client with every write fenced by a leadership term. */
  fenced(name: string, term: number): Client;
  /**
   * Returns the same client with another field manager (metadata.managedFields). Default: skein.
   */
  named(program: string): Client;
  /** Returns the same client as another user (for node agents: system:node:<name>). */
  as(user: string, groups: readonly string[]): Client;
}

/**
 * An object is parsed on access: use `key` where that suffices. `initial`: it existed before the
 * subscription.
 */
export type InformerEvent<T> = {
  readonly key: ObjectKey;
} & (
  | { readonly type: 'added'; readonly object: T; readonly initial?: boolean }
  | { readonly type: 'modified'; readonly object: T; readonly previous: T }
  | { readonly type: 'deleted'; readonly object: T }
);

/** A local, always current view of one kind: list and watch are atomic. */
export interface Informer<T> {
  /** True once the first list is in. */
  readonly synced: boolean;
  whenSynced(signal?: AbortSignal): Promise<void>;
  /**
   * Resolves when objects and indexes are complete, without waiting for initial events of
   * listeners.
   */
  whenIndexed(signal?: AbortSignal): Promise<void>;
  get(key: ObjectKey): T | undefined;
  list(namespace?: string): readonly T[];
  /**
   * Like `list`, for more objects than can be parsed in one turn of the event loop. The set of
   * objects is fixed at the call, and each is parsed when the iteration reaches it.
   */
  scan(namespace?: string): IteratorObject<T>;
  /** As `scan`, but only the keys, for which nothing is parsed. */
  keys(namespace?: string): IteratorObject<ObjectKey>;
  /** Returns the objects for which `extract` of a registered index returned `value`. */
  byIndex(index: string, value: string): readonly T[];
  /** Like `byIndex`, but parses each object only when the iteration reaches it, as `scan` does. */
  scanIndex(index: string, value: string): IteratorObject<T>;
  /**
   * Returns the approximate number of objects of `byIndex`, cheaply: a caller that may choose among
   * several values takes the rarest.
   */
  countByIndex(index: string, value: string): number;
  /**
   * Registers an index once; the same name twice is an error unless the function is the same.
   * `prefilter` (field names or values): objects that contain none of them have no value in the
   * index, and are not parsed for it.
   */
  addIndex(
    index: string,
    extract: (object: T) => readonly string[],
    prefilter?: readonly string[],
  ): void;
  /**
   * Calls the listener with 'added' for every existing object, then for every change. Returns an
   * unsubscribe function. With `prefilter`, events of objects that contain none of its texts may be
   * omitted, except deletions.
   */
  subscribe(
    listener: (event: InformerEvent<T>) => void,
    prefilter?: readonly string[],
    options?: SubscribeOptions,
  ): () => void;
}

export type SubscribeOptions = {
  /**
   * Omit 'added' events of existing objects, which take time for a hundred thousand of them.
   * Default false.
   */
  readonly changesOnly?: boolean;
};

/** The result of reconciling a key. */
export type ReconcileResult =
  | { readonly kind: 'done' }
  | { readonly kind: 'again'; readonly afterMs: number }
  /** Requeue with backoff. */
  | { readonly kind: 'retry'; readonly reason: string }
  /** An error until the object changes; logged, not requeued. */
  | { readonly kind: 'terminal'; readonly reason: string };
