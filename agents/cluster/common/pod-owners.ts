/**
 * Common part of all controllers that own pods: maps pods to owners, and reconciles an owner only
 * once the cache reflects the writes for it. A controller adds the reconciliation of one object.
 */

import { keyOf, parseKey } from '../../../src/client/keys.ts';
import { OWN_KEY, type ReconcilerWatch, runReconciler } from '../../../src/client/reconciler.ts';
import type {
  Client,
  Informer,
  KindMap,
  KindName,
  ObjectKey,
  ReconcileResult,
} from '../../../src/client/types.ts';
import type { Pod } from '../../common/kinds.ts';
import { controllerOf, type PodOwner } from '../../common/owners.ts';
import { type ControllerContext, type ControllerDeps, controller } from './controller.ts';
import { addOwnerIndex, countOwned } from './owner-index.ts';
import { paced } from './pacing.ts';
import { PodKeeper } from './pod-keeper.ts';
import { addSelectorIndex, selecting } from './selector-index.ts';

/** Lookup of the objects that own pods. `T` is their type in the controller. */
export type Owners<T> = {
  readonly kind: KindName;
  /** Registers the indexes that `selecting` needs. */
  addIndexes(client: Client): void;
  get(client: Client, key: ObjectKey): T | undefined;
  /** The owners whose selector matches the labels of a pod. */
  selecting(client: Client, pod: Pod): readonly T[];
};

export type PodOwnersOptions<T> = {
  /** Name of the agent and its logs. */
  readonly name: string;
  /** source.component of its events. */
  readonly component: string;
  /** The identity that determines its permissions. Default: the component. */
  readonly account?: string;
  readonly owners: Owners<T>;
  /** Objects reconciled concurrently. Default 4. */
  readonly concurrency?: number;
};

/** One running controller. */
export type PodOwnersWork<T> = {
  /** Further watches. */
  readonly watches?: readonly ReconcilerWatch[];
  /**
   * The keys of the owners to reconcile when an orphaned pod changes. Default: every owner whose
   * selector matches the pod, and which may therefore adopt it.
   */
  candidateOwners?(pod: Pod): readonly string[];
  /** Called when the cache reflects all writes for `object`. */
  reconcile(object: T): Promise<ReconcileResult>;
  /** The object was deleted. */
  gone?(key: ObjectKey): Promise<void>;
};

/** Delay before a retry if the cache does not reflect the controller's own writes. */
const STALE_CACHE_MS = 50;

/** Owners of kind `kind`, without conversion. */
export function ownersOf<K extends 'ReplicaSet' | 'DaemonSet' | 'StatefulSet' | 'Job'>(
  kind: K,
): Owners<KindMap[K]> & { readonly kind: K } {
  const informerOf = (client: Client) => client.informer(kind) as Informer<KindMap[K]>;
  return {
    kind,
    get: (client, key) => informerOf(client).get(key),
    addIndexes: (client) => addSelectorIndex(informerOf(client)),
    selecting: (client, pod) => selecting(informerOf(client), pod),
  };
}

/** Declares a controller that owns pods. */
export function podOwnersController<T extends Pick<PodOwner, 'metadata'>>(
  deps: ControllerDeps,
  options: PodOwnersOptions<T>,
  start: (context: ControllerContext, keeper: PodKeeper) => PodOwnersWork<T>,
) {
  const { owners, name, concurrency } = options;
  return controller(deps, options, (context) => {
    const { client } = context;
    const keeper = new PodKeeper(context);
    const work = start(context, keeper);
    const keysOfPod = (pod: Pod): readonly string[] => {
      const { namespace = '', labels } = pod.metadata;
      const owner = controllerOf(pod);
      if (owner) return owner.kind === owners.kind ? [`${namespace}/${owner.name}`] : [];
      if (labels === undefined) return [];
      return work.candidateOwners?.(pod) ?? owners.selecting(client, pod).map(keyOf);
    };
    const countPods = (key: string): number => {
      const object = owners.get(client, parseKey(key));
      return object === undefined ? 0 : countOwned(client.informer('Pod'), object);
    };
    addOwnerIndex(client.informer('Pod'));
    owners.addIndexes(client);
    return runReconciler({
      ...context,
      name,
      ...(concurrency === undefined ? {} : { concurrency }),
      watches: [
        { kind: owners.kind, keys: OWN_KEY } as unknown as ReconcilerWatch,
        // Existing pods are not replayed at the start, because every owner is reconciled then
        // anyway.
        { kind: 'Pod', keys: keysOfPod, since: 'now' },
        ...(work.watches ?? []),
      ],
      reconcile: paced(context, countPods, async (key) => {
        const object = owners.get(client, parseKey(key));
        if (object === undefined) {
          await work.gone?.(parseKey(key));
          keeper.forget(key);
          return { kind: 'done' };
        }
        if (!(await keeper.isCurrent(key))) return { kind: 'again', afterMs: STALE_CACHE_MS };
        return work.reconcile(object);
      }),
    }).stopped;
  });
}
