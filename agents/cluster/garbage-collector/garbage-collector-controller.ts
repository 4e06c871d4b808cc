/**
 * The garbage collector. The informers are the graph of owners, with one index by owner over all of
 * them. An owner that is missing in the cache is looked up in the API before anything is deleted
 * because of its absence, and every deletion has the uid and resourceVersion that it was decided on
 * as preconditions.
 */

import type { AggregatedClient, Aggregator } from '../../../src/client/aggregated-client.ts';
import { isConflict, isNotFound } from '../../../src/client/errors.ts';
import { type Reconciler, runReconciler } from '../../../src/client/reconciler.ts';
import type { Informer, KindName, ReconcileResult } from '../../../src/client/types.ts';
import { runInSharedBudget, type Steps } from '../../../src/lib/event-loop/time-budget.ts';
import { unreachable } from '../../../src/lib/invariant.ts';
import type { KubeObject, OwnerReference, ResourceKind } from '../../../src/resources/types.ts';
import {
  KindsInUse,
  metadataInformer,
  type SweptKind,
  sweptKinds,
} from '../common/cluster-kinds.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { AggregatedKinds } from './aggregated-kinds.ts';
import {
  Dependents,
  decideOwned,
  decideOwner,
  FOREGROUND,
  isWaiting,
  ORPHAN,
  type OwnerState,
  unblocked,
  withoutOwners,
} from './decide-garbage-collector.ts';

export type GarbageCollectorOptions = {
  /** Every kind the API serves. */
  readonly kinds: readonly ResourceKind[];
  /** Absent: aggregated APIs are left alone. */
  readonly aggregator?: Aggregator | undefined;
};

const NAME = 'garbage-collector';
/**
 * The informer prefilter. Most objects have neither field, and only matter to the collector once
 * they are deleted.
 */
const OWNED_OR_ENDING = ['ownerReferences', 'deletionTimestamp'];

/** Interval at which a deleted owner asks whether the caches of aggregated APIs have synced. */
const SYNCING_MS = 250;
const BACKEND_DOWN_MS = 2000;

type Item = { readonly kind: KindName; readonly object: KubeObject };

/** Creates the garbage collector. */
export function createGarbageCollectorController(
  deps: ControllerDeps,
  options: GarbageCollectorOptions,
) {
  const kinds = sweptKinds(options.kinds);
  return controller(
    deps,
    { name: NAME, component: 'garbage-collector-controller', account: 'generic-garbage-collector' },
    (context) => new GarbageCollector(context, kinds, options.aggregator).run(),
  );
}

class GarbageCollector {
  readonly #context: ControllerContext;
  readonly #builtIn: readonly SweptKind[];
  readonly #dependents = new Dependents();
  readonly #aggregated: AggregatedKinds | undefined;
  /** Objects with an owner of an unknown kind: an aggregated API may be discovered later. */
  readonly #unresolved = new Set<string>();
  #kinds: KindsInUse | undefined;
  /** Resolves when the informers of all current kinds have synced. */
  #seen: Promise<unknown> = Promise.resolve();
  /** Number of informers that have not synced. */
  #unseen = 0;

  constructor(context: ControllerContext, kinds: readonly SweptKind[], aggregator?: Aggregator) {
    this.#aggregated = aggregator && new AggregatedKinds({ ...context, aggregator });
    this.#context = context;
    this.#builtIn = kinds;
  }

  async run(): Promise<void> {
    const { client, signal } = this.#context;
    const reconciler = runReconciler({
      ...this.#context,
      name: NAME,
      concurrency: 8,
      watches: [],
      reconcile: async (key) => {
        await this.#whenSeen();
        return this.#reconcile(key);
      },
    });
    const kinds = new KindsInUse(client, this.#builtIn, ({ kind }) => {
      // A backend that does not answer must not hold up the other kinds.
      if (this.#aggregated?.get(kind)) {
        for (const key of this.#unresolved) reconciler.add(key);
        this.#unresolved.clear();
        return this.#watch(kind, reconciler);
      }
      this.#unseen++;
      const leave = this.#watch(kind, reconciler);
      const synced = metadataInformer(client, kind)
        .whenSynced(signal)
        .then(() => this.#unseen--);
      this.#seen = Promise.all([this.#seen, synced]);
      // `#seen` can reject while nothing awaits it, which would be an unhandled rejection.
      this.#seen.catch(() => {});
      return leave;
    });
    this.#kinds = kinds;
    try {
      await Promise.all([reconciler.stopped, this.#aggregated?.follow(kinds)]);
    } finally {
      kinds.stop();
    }
  }

  /**
   * Waits until all informers have synced. With an incomplete graph, owners would be removed whose
   * dependents have not been read yet.
   */
  async #whenSeen(): Promise<void> {
    for (let seen: unknown; seen !== this.#seen; ) {
      seen = this.#seen;
      await seen;
    }
  }

  #cacheOf(kind: KindName): Pick<Informer<KubeObject>, 'get' | 'subscribe'> {
    return this.#aggregated?.get(kind) ?? metadataInformer(this.#context.client, kind);
  }

  #clientOf(kind: KindName): Pick<AggregatedClient, 'get' | 'delete' | 'mergePatch'> {
    const { client } = this.#context;
    return (
      this.#aggregated?.get(kind)?.client ?? {
        get: (key) => client.get(kind, key) as Promise<KubeObject>,
        delete: (key, options) => client.delete(kind, key, options),
        mergePatch: async (key, body) =>
          void (await client.patch(kind, key, { type: 'merge', body })),
      }
    );
  }

  #watch(kind: KindName, reconciler: Reconciler): () => void {
    return this.#cacheOf(kind).subscribe((event) => {
      const { object } = event;
      if (event.type === 'modified') {
        this.#dependents.remove(itemKey(kind, event.previous), event.previous);
      }
      const key = itemKey(kind, object);
      if (event.type === 'deleted') {
        this.#dependents.remove(key, object);
        this.#unresolved.delete(key);
      } else this.#dependents.add(key, object);
      const { deletionTimestamp, uid } = object.metadata;
      const replaced =
        event.type === 'modified' && event.previous.metadata.uid !== uid
          ? event.previous
          : undefined;
      if (event.type === 'deleted') this.#addNeighbours(reconciler, object);
      else if (deletionTimestamp !== undefined || !this.#isKept(object)) {
        reconciler.add(key);
      }
      if (replaced) this.#addNeighbours(reconciler, replaced);
      if (event.type === 'modified') this.#addLeftOwners(reconciler, event.previous, object);
      if (isWaiting(object)) this.#addDependents(reconciler, object);
    }, OWNED_OR_ENDING);
  }

  /**
   * True if the object need not be queued: all its owners exist, and deleting an owner will queue
   * its dependents. That cannot be relied on while any informer has not synced.
   */
  #isKept(object: KubeObject): boolean {
    const references = object.metadata.ownerReferences ?? [];
    if (references.length === 0) return true;
    if (this.#unseen > 0) return false;
    return references.every((reference) => {
      const owner = this.#cachedOwner(object, reference);
      return owner !== undefined && !isWaiting(owner.object);
    });
  }

  /**
   * An object was deleted: its dependents may have to be deleted, and owners that waited for it may
   * be removed.
   */
  #addNeighbours(reconciler: Reconciler, object: KubeObject): void {
    this.#addDependents(reconciler, object);
    for (const reference of object.metadata.ownerReferences ?? []) {
      this.#addOwner(reconciler, object, reference);
    }
  }

  /** Queues the owners that the object no longer refers to, or no longer blocks. */
  #addLeftOwners(reconciler: Reconciler, before: KubeObject, after: KubeObject): void {
    const now = new Map((after.metadata.ownerReferences ?? []).map((owner) => [owner.uid, owner]));
    for (const reference of before.metadata.ownerReferences ?? []) {
      const same = now.get(reference.uid);
      if (same?.blockOwnerDeletion === reference.blockOwnerDeletion && same) continue;
      this.#addOwner(reconciler, after, reference);
    }
  }

  #addDependents(reconciler: Reconciler, object: KubeObject): void {
    for (const key of this.#dependents.of(object.metadata.uid ?? '')) reconciler.add(key);
  }

  #addOwner(reconciler: Reconciler, object: KubeObject, reference: OwnerReference): void {
    const owner = this.#cachedOwner(object, reference);
    if (owner && isWaiting(owner.object)) reconciler.add(itemKey(owner.kind, owner.object));
  }

  async #reconcile(key: string): Promise<ReconcileResult> {
    const item = this.#itemOf(key);
    if (!item) return { kind: 'done' };
    const duty = decideOwner(item.object, []).kind;
    // Do not orphan while a backend is down. A dependent there would keep its ownerReference, and
    // be deleted when the backend returns.
    if (duty === 'orphan-dependents' && this.#aggregated?.isIncomplete) {
      return { kind: 'again', afterMs: BACKEND_DOWN_MS };
    }
    if (duty !== 'nothing' && this.#aggregated?.isSyncing) {
      return { kind: 'again', afterMs: SYNCING_MS };
    }
    const dependents = await runInSharedBudget(this.#context, this.#dependentsOf(item.object));
    await this.#settleOwner(item, dependents);
    await this.#settleOwned(item, dependents);
    return { kind: 'done' };
  }

  async #settleOwner(item: Item, dependents: readonly Item[]): Promise<void> {
    const decision = decideOwner(
      item.object,
      dependents.map(({ object }) => object),
    );
    switch (decision.kind) {
      case 'nothing':
      case 'await-dependents':
        return;
      case 'orphan-dependents':
        for (const dependent of dependents) {
          await this.#setOwners(
            dependent,
            withoutOwners(dependent.object, [item.object.metadata.uid ?? '']),
          );
        }
        return this.#dropFinalizer(item, ORPHAN);
      case 'release':
        return this.#dropFinalizer(item, FOREGROUND);
      default:
        unreachable(decision);
    }
  }

  async #settleOwned(item: Item, dependents: readonly Item[]): Promise<void> {
    const { logger } = this.#context;
    const references = item.object.metadata.ownerReferences ?? [];
    if (references.length === 0 || item.object.metadata.deletionTimestamp !== undefined) return;
    const owners = await Promise.all(
      references.map(async (reference) => {
        return { reference, state: await this.#stateOf(item, reference) };
      }),
    );
    const decision = decideOwned({
      object: item.object,
      owners,
      dependents: dependents.map(({ object }) => object),
    });
    if (decision.kind === 'keep') return;
    if (decision.kind === 'forget-owners') {
      return this.#setOwners(item, withoutOwners(item.object, decision.uids));
    }
    if (decision.kind === 'delete-in-ring') {
      // Clearing blockOwnerDeletion changes the object's resourceVersion, so stop there. The
      // resulting event queues the object again, and it is deleted then.
      const blocking = references.some(({ blockOwnerDeletion }) => blockOwnerDeletion === true);
      if (blocking) return this.#setOwners(item, unblocked(item.object));
    }
    const propagationPolicy = decision.kind === 'delete' ? decision.policy : 'Foreground';
    const { uid = '', resourceVersion = '', namespace, name } = item.object.metadata;
    logger.info({ kind: item.kind, namespace, name, propagationPolicy }, 'collecting an object');
    const options = { propagationPolicy, preconditions: { uid, resourceVersion } };
    try {
      // The cache of an aggregated API lags, and not every backend checks preconditions.
      const live = await this.#aggregated?.get(item.kind)?.client.get({ namespace, name });
      if (live && (live.metadata.resourceVersion ?? '') !== resourceVersion) return;
      await this.#clientOf(item.kind).delete({ namespace, name }, options);
    } catch (error) {
      if (!isNotFound(error)) throw error;
    }
  }

  /** Owners of unknown kinds are left to other controllers. */
  async #stateOf(item: Item, reference: OwnerReference): Promise<OwnerState> {
    const { object } = item;
    const cached = this.#cachedOwner(object, reference);
    if (cached) return isWaiting(cached.object) ? 'waiting' : 'solid';
    const kind = this.#kindOf(object, reference);
    if (!kind) {
      this.#unresolved.add(itemKey(item.kind, object));
      return 'solid';
    }
    const { namespace } = object.metadata;
    const { name, uid } = reference;
    const key = kind.namespaced && namespace !== undefined ? { namespace, name } : { name };
    try {
      const live = await this.#clientOf(kind.kind).get(key);
      return live.metadata.uid === uid ? 'solid' : 'absent';
    } catch (error) {
      if (isNotFound(error)) return 'absent';
      throw error;
    }
  }

  #kindOf(object: KubeObject, reference: OwnerReference): SweptKind | undefined {
    const slash = reference.apiVersion.indexOf('/');
    const group = slash < 0 ? '' : reference.apiVersion.slice(0, slash);
    const named = this.#kinds?.referredAs(reference.kind) ?? [];
    // Deployments in the extensions group are those of apps; a known kind name in other groups is
    // another kind.
    const kind =
      named.find((one) => one.group === group) ?? (group === 'extensions' ? named[0] : undefined);
    if (!kind) return undefined;
    // A cluster-scoped object cannot have a namespaced owner.
    if (kind.namespaced && object.metadata.namespace === undefined) return undefined;
    return kind;
  }

  #cachedOwner(object: KubeObject, reference: OwnerReference): Item | undefined {
    const kind = this.#kindOf(object, reference);
    if (!kind) return undefined;
    const { namespace } = object.metadata;
    const { name, uid } = reference;
    const key = kind.namespaced && namespace !== undefined ? { namespace, name } : { name };
    const owner = this.#cacheOf(kind.kind).get(key);
    return owner?.metadata.uid === uid ? { kind: kind.kind, object: owner } : undefined;
  }

  *#dependentsOf({ metadata }: KubeObject): Steps<Item[]> {
    const { uid = '' } = metadata;
    const dependents: Item[] = [];
    for (const key of this.#dependents.of(uid)) {
      const item = this.#itemOf(key);
      // The cache may be ahead of the index, so check that the object still refers to this owner.
      const owners = item?.object.metadata.ownerReferences ?? [];
      if (item && owners.some((owner) => owner.uid === uid)) dependents.push(item);
      yield;
    }
    return dependents;
  }

  #itemOf(key: string): Item | undefined {
    const [name = '', namespace = '', objectName = '', uid] = key.split('\n');
    const kind = this.#kinds?.get(name);
    if (!kind) return undefined;
    const objectKey = namespace === '' ? { name: objectName } : { namespace, name: objectName };
    const object = this.#cacheOf(kind.kind).get(objectKey);
    return object?.metadata.uid === uid && object ? { kind: kind.kind, object } : undefined;
  }

  async #setOwners(item: Item, ownerReferences: OwnerReference[]): Promise<void> {
    const value = ownerReferences.length === 0 ? null : ownerReferences;
    await this.#patchMetadata(item, { ownerReferences: value });
  }

  async #dropFinalizer(item: Item, finalizer: string): Promise<void> {
    const left = (item.object.metadata.finalizers ?? []).filter((one) => one !== finalizer);
    await this.#patchMetadata(item, { finalizers: left.length === 0 ? null : left });
  }

  /** Fails if the object has changed in the meantime: the change has queued it again. */
  async #patchMetadata({ kind, object }: Item, change: object): Promise<void> {
    const { namespace, name, uid, resourceVersion } = object.metadata;
    const body = { metadata: { uid, resourceVersion, ...change } };
    const key = namespace === undefined ? { name } : { namespace, name };
    try {
      await this.#clientOf(kind).mergePatch(key, body);
    } catch (error) {
      if (isNotFound(error)) return;
      if (isConflict(error)) this.#context.logger.debug({ kind, name }, 'changed meanwhile');
      throw error;
    }
  }
}

function itemKey(kind: KindName, { metadata }: KubeObject): string {
  return [kind, metadata.namespace ?? '', metadata.name, metadata.uid ?? ''].join('\n');
}
