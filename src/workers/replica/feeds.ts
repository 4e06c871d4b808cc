/**
 * Watches the store once for all workers of this replica, and passes each feed the changes that
 * concern its worker.
 */

import { NodePods } from '../../api/auth/nodes/node-pods.ts';
import { WORKERS_PREFIX } from '../../membership/worker-records.ts';
import { INTERNAL_PREFIX, parseKey } from '../../store/keys.ts';
import type { Key, StoredObject, StoreEvent, StoreWatch } from '../../store/types.ts';
import { type FollowedKind, OF_ALL_WORKERS, prefixOf, TOKEN_KEY_ID } from '../followed.ts';
import type { ServingScope } from '../protocol.ts';
import { Feed, type FeedOptions } from './feed.ts';
import { OwnViews } from './own-view.ts';
import { ServingView, type ServingViewComponents } from './serving-view.ts';
import { type Item, itemOf, PEER_POD, type Projection, sharedProjection } from './shared-view.ts';

export type FeedsComponents = ServingViewComponents & {
  /** Identifies the key that signs service account tokens. */
  readonly tokenKeyId: () => string | undefined;
};

/**
 * A change of any node goes to every worker, so these changes are batched, for longer in a large
 * cluster.
 */
const NODE_DELAY = { perWorkerMs: 2, maxMs: 2000 };
const OF_NODES = [prefixOf('Node'), WORKERS_PREFIX];
/**
 * Changes under these prefixes can alter the namespaces whose pods a NetworkPolicy may select as
 * peers.
 */
const OF_POLICIES = [prefixOf('NetworkPolicy'), prefixOf('Namespace')];
const PODS = prefixOf('Pod');

export class Feeds {
  readonly #components: FeedsComponents;
  readonly #views: OwnViews;
  readonly #watches: readonly StoreWatch[];
  readonly #byNode = new Map<string, Feed>();
  /** For each feed, the watch on the pods bound to its worker. */
  readonly #podWatches = new Map<Feed, StoreWatch>();
  /**
   * For each namespace, the feeds whose workers hold its pods as possible peers of NetworkPolicies.
   */
  readonly #peerFeeds = new Map<string, Set<Feed>>();
  readonly #servingViews = new Map<ServingScope, ServingView>();
  #tokenKey: Item;

  constructor(components: FeedsComponents) {
    const { store, tokenKeyId } = components;
    this.#components = components;
    this.#tokenKey = itemOf({ id: tokenKeyId() });
    this.#views = new OwnViews(store, (node, key) => this.#ownChanged(node, key));
    const kinds = Object.keys(OF_ALL_WORKERS) as FollowedKind[];
    this.#watches = [...kinds.map(prefixOf), INTERNAL_PREFIX].flatMap((prefix) => {
      const started = store.watch(prefix, undefined, (events) => this.#route(prefix, events));
      return started.kind === 'watching' ? [started.watch] : [];
    });
  }

  /**
   * Resolves when the index of pods by node is built. Wait for it before `open`, which would
   * otherwise index all pods in one turn of the event loop.
   */
  whenIndexed(): Promise<void> {
    return NodePods.in(this.#components.store).whenIndexed(this.#components.clock);
  }

  /** Resolves with the serving view of `scope`, once that has every change up to now. */
  async servingView(scope: ServingScope): Promise<ServingView> {
    const view = this.#servingViews.get(scope) ?? new ServingView(this.#components, scope);
    this.#servingViews.set(scope, view);
    await view.whenCurrent();
    return view;
  }

  /** Starts the feed of a worker, in place of its earlier one. */
  open(options: FeedOptions): Feed {
    const tokenKey = () => this.#tokenKey;
    const onPeers = this.#followPeers.bind(this);
    const feed = new Feed({ ...this.#components, views: this.#views, tokenKey, onPeers }, options);
    const { node } = options;
    const earlier = this.#byNode.get(node);
    if (earlier !== undefined) this.end(node, earlier);
    this.#byNode.set(node, feed);
    const pods = NodePods.in(this.#components.store);
    this.#podWatches.set(
      feed,
      pods.watch(node, (event) => this.#ownPodChanged(node, feed, event)),
    );
    return feed;
  }

  end(node: string, feed: Feed): void {
    feed.close();
    this.#podWatches.get(feed)?.close();
    this.#podWatches.delete(feed);
    if (this.#byNode.get(node) === feed) this.#byNode.delete(node);
  }

  /** The pods that are bound to `node`. */
  podsOf(node: string): StoredObject[] {
    return this.#views.podsOf(node);
  }

  /** Tells all workers if another key signs tokens now. */
  checkTokenKey(): void {
    const now = itemOf({ id: this.#components.tokenKeyId() });
    if (now.bytes.equals(this.#tokenKey.bytes)) return;
    this.#tokenKey = now;
    for (const feed of this.#byNode.values()) feed.changed(TOKEN_KEY_ID);
  }

  close(): void {
    for (const watch of this.#watches) watch.close();
    for (const [node, feed] of this.#byNode) this.end(node, feed);
    for (const view of this.#servingViews.values()) view.close();
    this.#views.close();
  }

  #ownChanged(node: string, key: Key): void {
    const feed = this.#byNode.get(node);
    if (feed?.owns(key)) feed.changed(key);
    feed?.viewChanged();
  }

  #ownPodChanged(node: string, feed: Feed, event: StoreEvent): void {
    if (feed.owns(event.object.key)) feed.changed(event.object.key);
    const added = this.#views.addedBy(event, node);
    if (added === undefined) feed.viewChanged();
    else feed.viewGrew(added);
  }

  #followPeers(feed: Feed, namespace: string, follows: boolean): void {
    const feeds = this.#peerFeeds.get(namespace) ?? new Set();
    if (follows) this.#peerFeeds.set(namespace, feeds.add(feed));
    else if (feeds.delete(feed) && feeds.size === 0) this.#peerFeeds.delete(namespace);
  }

  #route(prefix: string, events: readonly StoreEvent[]): void {
    if (prefix === INTERNAL_PREFIX) this.checkTokenKey();
    if (this.#byNode.size === 0) return;
    for (const event of events) {
      if (prefix === PODS) this.#routePeerPod(event);
      else this.#routeObject(event);
    }
    if (OF_POLICIES.includes(prefix)) for (const feed of this.#byNode.values()) feed.viewChanged();
  }

  #routeObject(event: StoreEvent): void {
    const { key } = event.object;
    const project = sharedProjection(key);
    const isShared = project !== undefined && differs(event, project);
    const delayMs = OF_NODES.some((prefix) => key.startsWith(prefix)) ? this.#nodeDelayMs() : 0;
    for (const feed of this.#byNode.values()) {
      if (feed.owns(key)) {
        feed.changed(key);
        // The changed object may refer to other objects now: a claim names its volume, and a volume
        // names its Secrets.
        if (project === undefined) feed.viewChanged();
      } else if (isShared) feed.changed(key, delayMs);
    }
  }

  /**
   * Passes a pod's change to the workers that hold it as a policy peer. A worker's own pods are
   * handled by `#ownPodChanged`.
   */
  #routePeerPod(event: StoreEvent): void {
    const { key } = event.object;
    const feeds = this.#peerFeeds.get(parseKey(key)?.namespace ?? '');
    if (feeds !== undefined && differs(event, PEER_POD))
      for (const feed of feeds) feed.changed(key);
  }

  #nodeDelayMs(): number {
    const workers = this.#components.store.count(WORKERS_PREFIX);
    return Math.min(NODE_DELAY.maxMs, workers * NODE_DELAY.perWorkerMs);
  }
}

/** True if the event changes what a worker holds. */
function differs({ type, object, previous }: StoreEvent, project: Projection): boolean {
  const before = previous && project(previous);
  const now = type === 'put' ? project(object) : undefined;
  return before && now ? !before.bytes.equals(now.bytes) : before !== now;
}
