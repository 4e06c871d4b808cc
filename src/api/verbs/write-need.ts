/**
 * Which writes of the API a full store must still accept, so that objects can be deleted and the
 * cluster can recover from the loss of a node. The store knows keys and sizes, but not who writes
 * or why.
 */

import type { Pod } from '../../resources/generated/kinds.ts';
import type { KubeObject } from '../../resources/types.ts';
import { PODS_PREFIX } from '../../store/footprint.ts';
import type { Need, StoreEvent, StoreReader, StoreWatch } from '../../store/types.ts';
import type { VerbRequest } from '../admission/types.ts';
import type { RequestContext } from '../types.ts';

/** What the controllers create for a pod that has moved, besides the pod. */
const FOLLOWING_PODS: ReadonlySet<string> = new Set([
  'EndpointSlice',
  'Endpoints',
  'ResourceClaim',
  'VolumeAttachment',
]);
/** The groups of the node agents. Controllers are known by their fence. */
const OWN_GROUPS: ReadonlySet<string> = new Set(['system:nodes', 'system:skein']);
/** Beyond this many owners, the one that has lost a pod longest ago is forgotten. */
const OWNERS_MAX = 10_000;

/** Returns the need of the creation of `object`; undefined leaves it to the store. */
export function needOfCreation(request: VerbRequest, object: KubeObject): Need | undefined {
  const { verbs, context, target } = request;
  const { group, kind } = target.kind;
  const isNeeded =
    group === '' && kind === 'Pod'
      ? verbs.lostPods?.isReplacement(object)
      : FOLLOWING_PODS.has(kind) && isOwn(context);
  return isNeeded ? 'recovery' : undefined;
}

/** Returns the need of a change from `old` to `object`; undefined leaves it to the store. */
export function needOfChange(
  { context }: VerbRequest,
  old: KubeObject,
  object: KubeObject,
): Need | undefined {
  // The holder of a finalizer may have to record its progress before it removes the finalizer.
  if (old.metadata.deletionTimestamp !== undefined) return 'recovery';
  // A deletion begins only once for each object, so this growth is bounded.
  if (object.metadata.deletionTimestamp !== undefined) return 'vital';
  return isOwn(context) ? 'recovery' : undefined;
}

function isOwn({ fence, user }: RequestContext): boolean {
  return fence !== undefined || user.groups.some((group) => OWN_GROUPS.has(group));
}

/**
 * Counts the pods that each owner has lost and not replaced. The counts tell a replacement from a
 * further pod: otherwise a workload that has filled the store by scaling up would go on to use up
 * the reserve for recovery. Every replica counts, so a new leader has the counts too.
 */
export class LostPods {
  /** By the owner's uid, the oldest loss first. */
  readonly #counts = new Map<string, number>();
  readonly #watch: StoreWatch | undefined;

  /** Pods are parsed and counted only while `isNearlyFull` returns true. */
  constructor(store: Pick<StoreReader, 'watch'>, isNearlyFull: () => boolean) {
    const started = store.watch(PODS_PREFIX, undefined, (events) => {
      if (isNearlyFull()) for (const event of events) this.#observe(event);
      else this.#counts.clear();
    });
    this.#watch = started.kind === 'watching' ? started.watch : undefined;
  }

  isReplacement(pod: KubeObject): boolean {
    return this.#counts.has(ownerOf(pod) ?? '');
  }

  close(): void {
    this.#watch?.close();
  }

  /**
   * A pod is counted when it begins to end, and again when it is gone, because a ReplicaSet
   * replaces a pod at the first moment and a StatefulSet at the second, which may be after a
   * restart.
   */
  #observe({ type, object, previous }: StoreEvent): void {
    const pod = object.object as Pod;
    const owner = ownerOf(pod);
    if (owner === undefined) return;
    if (previous === undefined) this.#add(owner, -1);
    else if (type === 'delete') this.#add(owner, 1);
    else if (isEnding(pod) && !isEnding(previous.object as Pod)) this.#add(owner, 1);
  }

  #add(owner: string, change: number): void {
    const count = (this.#counts.get(owner) ?? 0) + change;
    this.#counts.delete(owner);
    if (count > 0) this.#counts.set(owner, count);
    const [oldest = ''] = this.#counts.keys();
    if (this.#counts.size > OWNERS_MAX) this.#counts.delete(oldest);
  }
}

function ownerOf({ metadata }: KubeObject): string | undefined {
  return metadata.ownerReferences?.find(({ controller }) => controller)?.uid;
}

function isEnding({ metadata, status }: Pod): boolean {
  return metadata.deletionTimestamp !== undefined || status?.phase === 'Failed';
}
