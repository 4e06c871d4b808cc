/**
 * The scheduler's snapshot, which every member maintains, leader or not: a new leader places its
 * first pod at once, without reading all others first. For a scheduled pod it holds the fields that
 * scheduling reads (requests, ports, labels, anti-affinity), a few hundred bytes; for an
 * unscheduled one, its name.
 */

import { formatKey } from '../../../src/client/keys.ts';
import type { Client, Informer, InformerEvent, ObjectKey } from '../../../src/client/types.ts';
import { abortableWait } from '../../../src/lib/async.ts';
import type { Pod } from '../../common/kinds.ts';
import { isPodFinished } from '../common/pods.ts';
import { placedInfo } from './requests.ts';
import { Snapshot } from './snapshot.ts';

/**
 * Receives pod changes once the snapshot reflects them. `wasPlaced`: the pod used resources of a node
 * before.
 */
export interface PodObserver {
  onPodChanged(pod: Pod, wasPlaced: boolean): void;
  onPodDeleted(pod: Pod, wasPlaced: boolean): void;
  /** An in-place resize has freed resources of a node. */
  onPodScaledDown(): void;
}

export class ReadySnapshot {
  static readonly #shared = new WeakMap<Informer<Pod>, ReadySnapshot>();
  readonly snapshot = new Snapshot();
  /** Uids of scheduled pods by `<namespace>/<name>`, so that a deleted one need not be parsed. */
  readonly #placed = new Map<string, string>();
  readonly #waiting = new Map<string, ObjectKey>();
  #leader: { readonly observer: PodObserver; readonly end: AbortController } | undefined;
  readonly #ready: Promise<unknown>;

  private constructor(client: Pick<Client, 'informer'>) {
    const nodes = client.informer('Node');
    const pods = client.informer('Pod');
    nodes.subscribe((event) => {
      if (event.type === 'deleted') this.snapshot.removeNode(event.key.name);
      else this.snapshot.setNode(event.object);
    });
    pods.subscribe((event) => this.#take(event));
    this.#ready = Promise.all([nodes.whenSynced(), pods.whenSynced()]);
    // Nobody may be waiting when an informer stops: avoids an unhandled rejection.
    this.#ready.catch(() => {});
  }

  /** The snapshot of a client's informers; it follows them from the first call on. */
  static of(client: Pick<Client, 'informer'>): ReadySnapshot {
    const pods = client.informer('Pod');
    let ready = ReadySnapshot.#shared.get(pods);
    if (ready === undefined) {
      ready = new ReadySnapshot(client);
      ReadySnapshot.#shared.set(pods, ready);
    }
    return ready;
  }

  /** Resolves when the node and pod informers have synced. */
  async whenReady(signal?: AbortSignal): Promise<void> {
    await abortableWait(this.#ready, signal);
  }

  /**
   * Starts a scheduler's use: reverts assumptions and reservations of an earlier one, and notifies
   * `observer` of every change from now on. The signal fires when another scheduler starts.
   */
  lead(observer: PodObserver): AbortSignal {
    this.#leader?.end.abort();
    this.snapshot.abandon();
    const end = new AbortController();
    this.#leader = { observer, end };
    return end.signal;
  }

  /** Stops notifying `observer`. */
  leave(observer: PodObserver): void {
    if (this.#leader?.observer === observer) this.#leader = undefined;
  }

  /**
   * All unscheduled pods that have not finished. Can be iterated over several turns: a pod that
   * changes in the meantime is read in its new state.
   */
  waiting(): IterableIterator<ObjectKey> {
    return this.#waiting.values();
  }

  #take(event: InformerEvent<Pod>): void {
    const key = formatKey(event.key);
    if (event.type === 'deleted') {
      this.#forget(key, () => event.object);
      return;
    }
    const pod = event.object;
    const { uid = '' } = pod.metadata;
    // A pod with the same name may replace another one without a deletion event in between.
    if (event.type === 'modified' && event.previous.metadata.uid !== uid) {
      this.#forget(key, () => event.previous);
    }
    const wasPlaced = this.snapshot.isPlaced(uid);
    const isLive = !isPodFinished(pod);
    const { nodeName } = pod.spec;
    if (isLive && nodeName) {
      this.#placed.set(key, uid);
      const info = placedInfo(pod);
      const isScaledDown = this.snapshot.isScaledDown(info);
      this.snapshot.setPod({ info, node: nodeName });
      if (isScaledDown) this.#leader?.observer.onPodScaledDown();
    } else if (!isLive) {
      this.#placed.delete(key);
      this.snapshot.removePod(uid);
    }
    if (isLive && !nodeName) this.#waiting.set(key, event.key);
    else this.#waiting.delete(key);
    this.#leader?.observer.onPodChanged(pod, wasPlaced);
  }

  #forget(key: string, read: () => Pod): void {
    const known = this.#placed.get(key);
    this.#placed.delete(key);
    this.#waiting.delete(key);
    if (this.#leader === undefined) {
      if (known !== undefined) this.snapshot.removePod(known);
      return;
    }
    const pod = read();
    const { uid = '' } = pod.metadata;
    const wasPlaced = this.snapshot.isPlaced(uid);
    this.snapshot.removePod(uid);
    this.#leader.observer.onPodDeleted(pod, wasPlaced);
  }
}
