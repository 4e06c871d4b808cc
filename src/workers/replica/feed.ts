/**
 * Sends one worker the changes of its view, in batches. A batch takes the worker's copy to the
 * state of one revision. Only the changed keys are queued, not the objects' versions, so a slow
 * worker skips versions instead of building up a backlog.
 */

import type { Clock, Timer } from '../../lib/clock.ts';
import { TimeBudget } from '../../lib/event-loop/time-budget.ts';
import { parseKey } from '../../store/keys.ts';
import type { Key, StoreReader } from '../../store/types.ts';
import { prefixOf, TOKEN_KEY_ID } from '../followed.ts';
import type { Change, ReplicaFrame } from '../protocol.ts';
import type { OwnView, OwnViews } from './own-view.ts';
import type { ServingView } from './serving-view.ts';
import { type Item, PEER_POD, SHARED, sharedProjection, WHOLE } from './shared-view.ts';

export type FeedComponents = {
  readonly store: StoreReader;
  readonly views: Pick<OwnViews, 'of'>;
  readonly clock: Clock;
  /** The item of TOKEN_KEY_ID. */
  readonly tokenKey: () => Item;
  /**
   * Called when `feed` starts or stops following the pods of `namespace`, which the worker's
   * NetworkPolicies may select as peers.
   */
  readonly onPeers: (feed: Feed, namespace: string, follows: boolean) => void;
};

export type FeedOptions = {
  readonly node: string;
  /** The checksums of what the worker holds already. */
  readonly held: ReadonlyMap<Key, number>;
  /** Resolves when the stream can take another frame. */
  readonly send: (frame: ReplicaFrame) => Promise<void>;
  readonly onFailure: (error: unknown) => void;
};

/** A key with its state at the batch's revision, projected only when it is sent. */
type Pending = readonly [key: Key, item: () => Item | 'kept' | undefined];

const FRAME_BYTES = 128 * 1024;
const PODS = prefixOf('Pod');

export class Feed {
  readonly #components: FeedComponents;
  readonly #options: Omit<FeedOptions, 'held'>;
  #view: OwnView = { keys: new Set(), peerNamespaces: new Set() };
  #serving: { readonly view: ServingView; readonly unfollow: () => void } | undefined;
  #isStale = true;
  #dirty = new Set<Key>();
  /**
   * Keys that the serving view may contain, but has not decided yet (see `isUndecided`). Until it
   * has, the worker keeps the objects that an earlier home sent.
   */
  readonly #undecided = new Set<Key>();
  /**
   * The checksums of the objects that the worker already holds. Undefined once the first batch is
   * being sent.
   */
  #held: ReadonlyMap<Key, number> | undefined;
  /** The number of batches begun. */
  #batches = 0;
  #isSending = false;
  #next: { readonly timer: Timer; readonly dueMs: number } | undefined;
  #isClosed = false;

  constructor(components: FeedComponents, { held, ...options }: FeedOptions) {
    this.#components = components;
    this.#options = options;
    this.#held = held;
    this.#schedule(0);
  }

  /** True if the worker holds the whole object of `key`, or will as soon as it exists. */
  owns(key: Key): boolean {
    return this.#view.keys.has(key);
  }

  /** True if the worker gets a serving view. */
  get isServing(): boolean {
    return this.#serving !== undefined;
  }

  /** Adds `view` to what the worker holds, from the next batch on. */
  addServing(view: ServingView): void {
    if (this.#isClosed || this.isServing) return;
    const unfollow = view.follow((keys) => {
      for (const key of keys) this.changed(key);
      for (const key of this.#undecided) {
        if (view.isUndecided(key)) continue;
        this.#undecided.delete(key);
        this.changed(key);
      }
    });
    this.#serving = { view, unfollow };
  }

  /** Sends the state of `key` within `delayMs`. */
  changed(key: Key, delayMs = 0): void {
    this.#dirty.add(key);
    this.#schedule(delayMs);
  }

  /** Call when the set of keys in the worker's own view may have changed. */
  viewChanged(): void {
    this.#isStale = true;
    this.#schedule(0);
  }

  /** Adds `part` to the worker's own view. Call only if the view has lost nothing. */
  viewGrew(part: OwnView): void {
    const { keys, peerNamespaces } = this.#view;
    if (!part.peerNamespaces.isSubsetOf(peerNamespaces)) this.viewChanged();
    for (const key of part.keys.difference(keys)) {
      keys.add(key);
      this.changed(key);
    }
  }

  /** Returns the number of the batch after which the worker has every change up to now. */
  flush(): number {
    this.#refreshView();
    if (this.#dirty.size === 0 && this.#batches > 0) return this.#batches;
    this.#schedule(0);
    return this.#batches + 1;
  }

  close(): void {
    this.#isClosed = true;
    this.#serving?.unfollow();
    this.#next?.timer.cancel();
    for (const one of this.#view.peerNamespaces) this.#components.onPeers(this, one, false);
  }

  #schedule(delayMs: number): void {
    const { clock } = this.#components;
    const dueMs = clock.monotonicMs() + delayMs;
    if (this.#isClosed || (this.#next !== undefined && this.#next.dueMs <= dueMs)) return;
    this.#next?.timer.cancel();
    const timer = clock.after(delayMs, () => {
      this.#next = undefined;
      this.#sendBatches().catch(this.#options.onFailure);
    });
    this.#next = { timer, dueMs };
  }

  async #sendBatches(): Promise<void> {
    if (this.#isSending) return;
    this.#isSending = true;
    const timeBudget = TimeBudget.shared(this.#components.clock, 'readers');
    do {
      while (timeBudget.isSpent) await timeBudget.yieldNow();
      if (this.#isClosed) return;
      const batch = this.#take();
      if (batch.length > 0) await this.#send(batch, timeBudget);
      // A timer that fired during the send returned early because this loop was running, so its
      // batch is sent here.
    } while (this.#next === undefined && (this.#dirty.size > 0 || this.#isStale));
    this.#isSending = false;
  }

  /**
   * Captures the keys and objects of the next batch within one turn of the event loop, so that all
   * are from the same revision.
   */
  #take(): Pending[] {
    const { store } = this.#components;
    this.#refreshView();
    if (this.#batches === 0) {
      for (const key of [TOKEN_KEY_ID, ...(this.#held?.keys() ?? [])]) this.#dirty.add(key);
      for (const prefix of SHARED.keys()) this.#markAll(prefix);
    }
    const keys = [...this.#dirty];
    this.#dirty = new Set();
    if (keys.length > 0) this.#batches++;
    return keys.map((key) => {
      if (key === TOKEN_KEY_ID) return [key, this.#components.tokenKey];
      const [stored, project] = [store.get(key), this.#projectionOf(key)];
      if (project === undefined && this.#serving?.view.isUndecided(key)) {
        this.#undecided.add(key);
        return [key, () => 'kept'];
      }
      const served = this.#serving?.view.get(key);
      return [key, () => (project ? stored && project(stored) : served)];
    });
  }

  #refreshView(): void {
    if (!this.#isStale || this.#isClosed) return;
    this.#isStale = false;
    const [before, now] = [this.#view, this.#components.views.of(this.#options.node)];
    this.#view = now;
    for (const key of now.keys.symmetricDifference(before.keys)) this.#dirty.add(key);
    for (const namespace of now.peerNamespaces.symmetricDifference(before.peerNamespaces)) {
      this.#markAll(`${PODS}${namespace}/`);
      this.#components.onPeers(this, namespace, now.peerNamespaces.has(namespace));
    }
  }

  #markAll(prefix: string): void {
    for (const { key } of this.#components.store.view(prefix).values()) this.#dirty.add(key);
  }

  /**
   * Returns the form in which the worker may see `key`, not counting its serving view. Undefined if
   * the worker may not see the key.
   */
  #projectionOf(key: Key) {
    if (this.owns(key)) return WHOLE;
    if (!key.startsWith(PODS)) return sharedProjection(key);
    return this.#view.peerNamespaces.has(parseKey(key)?.namespace ?? '') ? PEER_POD : undefined;
  }

  async #send(batch: readonly Pending[], timeBudget: TimeBudget): Promise<void> {
    const held = this.#held;
    this.#held = undefined;
    let changes: Change[] = [];
    let bytes = 0;
    let slicesUsed = 0;
    for (const [key, itemOf] of batch) {
      while (timeBudget.isSpent) await timeBudget.yieldNow(++slicesUsed);
      const item = itemOf();
      if (item === 'kept') continue;
      if (held !== undefined && held.get(key) === item?.checksum) continue;
      changes.push([key, item?.bytes ?? null]);
      bytes += key.length + (item?.bytes.length ?? 0);
      if (bytes < FRAME_BYTES) continue;
      await this.#options.send({ kind: 'changes', changes, last: false });
      [changes, bytes] = [[], 0];
    }
    await this.#options.send({ kind: 'changes', changes, last: true });
  }
}
