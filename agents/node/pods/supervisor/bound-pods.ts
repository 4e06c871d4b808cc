/**
 * The pods that the API binds to this node. Finished ones pile up by the thousand, so only a summary
 * of each is kept, and a pod is parsed when it is asked for.
 */

import type { Informer, InformerEvent, ObjectKey } from '../../../../src/client/types.ts';
import type { Pod } from '../../../common/kinds.ts';
import { uidOf } from '../common/pod-spec.ts';
import { mirroredUid } from '../common/static-pods.ts';
import { terminalPhase } from '../state/record.ts';

/** `finished` and `deleting` pods have a terminal phase; the latter a deletionTimestamp as well. */
export type PodStage = 'active' | 'finished' | 'deleting';

export type BoundPod = {
  readonly uid: string;
  readonly key: ObjectKey;
  readonly stage: PodStage;
  readonly createdAtMs: number;
};

export type BoundPodEvent =
  | { readonly kind: 'pod-seen'; readonly pod: Pod }
  /** The informer no longer has the pod. */
  | { readonly kind: 'pod-missing'; readonly pod: Pod }
  | { readonly kind: 'mirror-changed'; readonly mirror: Pod; readonly gone: boolean };

export class BoundPods {
  readonly #informer: Informer<Pod>;
  readonly #nodeName: string;
  readonly #pods = new Map<string, BoundPod>();
  readonly #mirrors = new Map<string, Pod>();
  readonly #listeners = new Set<(event: BoundPodEvent) => void>();

  /** Follows the informer until `signal` fires. Complete once the informer has synced. */
  constructor(informer: Informer<Pod>, nodeName: string, signal: AbortSignal) {
    this.#informer = informer;
    this.#nodeName = nodeName;
    const unsubscribe = informer.subscribe((event) => this.#onEvent(event), [nodeName]);
    signal.addEventListener('abort', unsubscribe);
  }

  /** The latest version of a pod, unless it is a mirror pod. */
  get(uid: string): Pod | undefined {
    const key = this.#pods.get(uid)?.key;
    const pod = key && this.#informer.get(key);
    return pod && uidOf(pod) === uid ? pod : undefined;
  }

  stageOf(uid: string): PodStage | undefined {
    return this.#pods.get(uid)?.stage;
  }

  /** The pods whose stage is not `finished`, the oldest first. */
  unfinished(): BoundPod[] {
    const pods = this.#pods.values().filter(({ stage }) => stage !== 'finished');
    return pods.toArray().sort((a, b) => a.createdAtMs - b.createdAtMs);
  }

  /** The mirror pods, by their own uids. */
  get mirrors(): ReadonlyMap<string, Pod> {
    return this.#mirrors;
  }

  /** Reports changes from now on; returns the function that unsubscribes. */
  subscribe(listener: (event: BoundPodEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  #onEvent(event: InformerEvent<Pod>): void {
    const { type, object } = event;
    if (type === 'modified' && uidOf(event.previous) !== uidOf(object))
      this.#remove(event.previous);
    if (type === 'deleted') this.#remove(object);
    else if (object.spec.nodeName === this.#nodeName) this.#update(event.key, object);
  }

  #update(key: ObjectKey, pod: Pod): void {
    const uid = uidOf(pod);
    if (mirroredUid(pod) === undefined) {
      this.#pods.set(uid, { uid, key, stage: stageOf(pod), createdAtMs: createdAtMs(pod) });
      this.#emit({ kind: 'pod-seen', pod });
    } else {
      this.#mirrors.set(uid, pod);
      this.#emit({ kind: 'mirror-changed', mirror: pod, gone: false });
    }
  }

  #remove(pod: Pod): void {
    if (this.#pods.delete(uidOf(pod))) this.#emit({ kind: 'pod-missing', pod });
    if (this.#mirrors.delete(uidOf(pod))) {
      this.#emit({ kind: 'mirror-changed', mirror: pod, gone: true });
    }
  }

  #emit(event: BoundPodEvent): void {
    for (const listener of this.#listeners) listener(event);
  }
}

/** The pod's creationTimestamp; older pods are admitted first. */
export function createdAtMs({ metadata }: Pod): number {
  return Date.parse(metadata.creationTimestamp ?? '') || 0;
}

function stageOf(pod: Pod): PodStage {
  if (terminalPhase(pod) === undefined) return 'active';
  return pod.metadata.deletionTimestamp === undefined ? 'finished' : 'deleting';
}
