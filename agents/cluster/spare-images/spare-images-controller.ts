/** Has a second node keep the images of pods that run on only one node. See README.md. */

import { type Reconciler, runReconciler } from '../../../src/client/reconciler.ts';
import type { InformerEvent, ReconcileResult } from '../../../src/client/types.ts';
import {
  SPARE_IMAGES_MAX,
  type SpareImage,
  type SpareState,
} from '../../../src/contracts/spare-images.ts';
import { sleep } from '../../../src/lib/async.ts';
import { backoffMs } from '../../../src/lib/backoff.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { canonicalName } from '../../../src/resources/core/pod/image-name.ts';
import {
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
} from '../../../src/resources/storage/replicated/replicated-volume.ts';
import { usableCopies } from '../../../src/resources/storage/replicated/summary.ts';
import { isNodeReady } from '../../common/host-state.ts';
import { API_SERVER } from '../../common/identity.ts';
import type { Node } from '../../common/kinds.ts';
import type { NodeRole } from '../../common/node-role.ts';
import { volumeSpaceOf } from '../../common/volume-space.ts';
import {
  type Controller,
  type ControllerContext,
  type ControllerDeps,
  controller,
} from '../common/controller.ts';
import { listedImages, registryDigest } from '../common/node-images.ts';
import {
  type BoundVolume,
  couldRunOn,
  decideKeeper,
  hasRoomToSend,
  mayUseLink,
  type Need,
} from './decide-keeper.ts';
import { OWNER_KINDS, type PodGroup, PodGroups } from './pod-groups.ts';

export type SpareImagesOptions = {
  /** By the cluster's records. Undefined for a Node that is neither a replica nor a worker. */
  roleOf(node: string): NodeRole | undefined;
  replicas(): readonly string[];
  /** Sends a node its whole list, and resolves with the state of each entry. */
  keep(
    node: string,
    images: readonly SpareImage[],
    signal: AbortSignal,
  ): Promise<readonly SpareState[]>;
};

/** The plan for a group whose pods are on one node. */
type Plan = {
  readonly group: PodGroup;
  readonly sinceMs: number;
  usedOn: Node;
  volumes: readonly BoundVolume[];
  keeper?: string | undefined;
  isKept: boolean;
  /** The nodes that have refused. They are asked again in a round that finds no other. */
  readonly refusedBy: Set<string>;
  /** The number of refusals in this round. The next round begins at `retryAtMs`. */
  refusals: number;
  /** True if a node has lost its copy in this round, which then does not end early. */
  hasLost?: boolean;
  rounds: number;
  retryAtMs?: number | undefined;
};

const NAME = 'spare-images';
/** A new leader first replaces the pods of the machine whose loss may have made it the leader. */
const START_MS = 10_000;
/** Pods that are still spreading, or that end at once, cause no copy. */
const SETTLE_MS = 5_000;
/** The longest wait for a Node to list the images of its pods, with their sizes. */
const LISTED_MS = 30_000;
/** A node that restarts or is cordoned for less than this causes no further copies. */
const NODE_SETTLE_MS = 120_000;
const SEND_MS = 1_000;
const POLL_MS = 5_000;
const REFUSALS_MAX = 3;
/** The most entries of one namespace in the list of one node. */
const NAMESPACE_ENTRIES_MAX = SPARE_IMAGES_MAX / 4;
const SEND_FAILURES_MAX = 3;
const ROUND_BACKOFF = { initialMs: 30_000, maxMs: 3_600_000 };
/** Queue keys, besides those of groups. */
const [UNKEPT, CROWDED, LIST_OF, GROUPS_OF] = ['unkept', 'crowded', 'list of ', 'groups of '];
const DONE: ReconcileResult = { kind: 'done' };

/** Creates the controller. */
export function createSpareImagesController(
  deps: ControllerDeps,
  options: SpareImagesOptions,
): Controller {
  return controller(deps, { name: NAME, component: NAME, account: API_SERVER }, async (context) => {
    const { client, clock, signal } = context;
    await sleep(START_MS, clock, signal);
    const kinds = [...OWNER_KINDS, 'Node', 'PersistentVolume', 'PersistentVolumeClaim'] as const;
    for (const kind of kinds) await client.informer(kind).whenIndexed(signal);
    await new SpareImages(context, options).run();
  });
}

class SpareImages {
  readonly #context: ControllerContext;
  readonly #options: SpareImagesOptions;
  readonly #groups: PodGroups;
  readonly #queue: Reconciler;
  readonly #plans = new Map<string, Plan>();
  readonly #byKeeper = new Map<string, Set<Plan>>();
  /** The plans by the names of their ReplicatedVolumes. */
  readonly #byVolume = new Map<string, Set<Plan>>();
  /** The keys of the groups that have no keeper because a node's list was full. */
  readonly #crowded = new Set<string>();
  readonly #sendFailures = new Map<string, number>();

  constructor(context: ControllerContext, options: SpareImagesOptions) {
    this.#context = context;
    this.#options = options;
    this.#groups = new PodGroups(context.client);
    const reconcile = (key: string, signal: AbortSignal) => this.#reconcile(key, signal);
    this.#queue = runReconciler({ ...context, name: NAME, watches: [], reconcile });
  }

  async run(): Promise<void> {
    const { client, signal } = this.#context;
    const changesOnly = { changesOnly: true };
    const ends = [
      client.informer('Pod').subscribe((event) => {
        for (const key of this.#groups.observe(event)) this.#queue.add(key);
      }),
      client.informer('Node').subscribe((event) => this.#onNode(event), undefined, changesOnly),
      client
        .informer(REPLICATED_VOLUMES)
        .subscribe((event) => this.#onVolume(event), undefined, changesOnly),
    ];
    try {
      await client.informer('Pod').whenSynced(signal);
      // Replace the lists of earlier leaders, once this one has made its plans.
      for (const { name } of client.informer('Node').keys())
        this.#queue.addAfter(LIST_OF + name, LISTED_MS + SETTLE_MS);
      await this.#queue.stopped;
    } finally {
      for (const end of ends) end();
    }
  }

  #onNode(event: InformerEvent<Node>): void {
    const { object: node, key } = event;
    const before = event.type === 'modified' ? event.previous : undefined;
    const lacks = ({ group, isKept }: Plan) => isKept && !listsAll(node, group.need);
    const hasLost = this.#byKeeper.get(key.name)?.values().some(lacks);
    const isBack = before !== undefined && isNodeReady(node) && !isNodeReady(before);
    if (hasLost || isBack) this.#queue.addAfter(LIST_OF + key.name, SEND_MS);
    if (before !== undefined && factsOf(before) === factsOf(node)) return;
    this.#queue.addAfter(UNKEPT, SETTLE_MS);
    this.#queue.addAfter(GROUPS_OF + key.name, NODE_SETTLE_MS);
  }

  #onVolume(event: InformerEvent<ReplicatedVolume>): void {
    const before = event.type === 'modified' ? event.previous : undefined;
    if (String(copiesOn(before)) === String(copiesOn(event.object))) return;
    for (const { group } of this.#byVolume.get(event.key.name) ?? []) this.#queue.add(group.key);
  }

  async #reconcile(key: string, signal: AbortSignal): Promise<ReconcileResult> {
    if (key.startsWith(LIST_OF)) return this.#send(key.slice(LIST_OF.length), signal);
    if (key.startsWith(GROUPS_OF)) {
      const name = key.slice(GROUPS_OF.length);
      for (const one of this.#groups.keysOn(name)) this.#queue.queue.addLater(one);
      for (const { group } of this.#byKeeper.get(name) ?? []) this.#queue.queue.addLater(group.key);
    } else if (key === CROWDED) for (const one of this.#crowded) this.#queue.queue.addLater(one);
    else if (key === UNKEPT) {
      for (const plan of this.#plans.values().filter(({ keeper }) => keeper === undefined)) {
        // A disk that fills up changes its Node's taints, which must not cut the backoff short.
        if (!plan.hasLost) beginRound(plan);
        this.#queue.queue.addLater(plan.group.key);
      }
    } else return this.#decide(key);
    return DONE;
  }

  #decide(key: string): ReconcileResult {
    const { client, clock, random } = this.#context;
    this.#crowded.delete(key);
    const plan = this.#updatePlan(key);
    if (plan === undefined) return DONE;
    const { usedOn, volumes, refusedBy } = plan;
    const { need } = plan.group;
    const nowMs = clock.monotonicMs();
    const waitMs = plan.sinceMs + (listsAll(usedOn, need) ? SETTLE_MS : LISTED_MS) - nowMs;
    if (waitMs > 0 && plan.keeper === undefined)
      return { kind: 'again', afterMs: Math.min(waitMs, SETTLE_MS) };
    if (nowMs >= (plan.retryAtMs ?? Number.POSITIVE_INFINITY)) beginRound(plan);
    const mayKeep = (node: Node | undefined): node is Node =>
      node !== undefined &&
      node.metadata.name !== usedOn.metadata.name &&
      couldRunOn(need, volumes, node) &&
      mayUseLink(volumes, node) &&
      this.#isTrusted(node.metadata.name);
    const nodes = client.informer('Node');
    let keeper = plan.keeper === undefined ? undefined : nodes.get({ name: plan.keeper });
    if (!mayKeep(keeper)) {
      const candidates = plan.refusals < REFUSALS_MAX ? nodes.list().filter(mayKeep) : [];
      const isUnasked = ({ metadata }: Node) => !refusedBy.has(metadata.name);
      const free = candidates.filter(({ metadata }) => this.#hasEntriesFor(need, metadata.name));
      if (plan.refusals === 0 && !free.some(isUnasked)) refusedBy.clear();
      keeper = decideKeeper(need, usedOn, free.filter(isUnasked));
      if (keeper === undefined && candidates.some(isUnasked)) this.#crowded.add(key);
    }
    this.#assign(plan, keeper?.metadata.name);
    if (keeper !== undefined || plan.refusals === 0) return DONE;
    plan.retryAtMs ??= nowMs + backoffMs(plan.rounds++, ROUND_BACKOFF, random);
    return { kind: 'again', afterMs: plan.retryAtMs - nowMs };
  }

  /** Makes, updates or drops the group's plan. Pods on two ready nodes need none. */
  #updatePlan(key: string): Plan | undefined {
    const { client, clock } = this.#context;
    const group = this.#groups.get(key);
    const nodeOf = (name: string) => [client.informer('Node').get({ name }) ?? []].flat();
    const nodes = () => (group?.nodes.keys() ?? [].values()).flatMap(nodeOf);
    const ready = [...nodes().filter(isNodeReady).take(2)];
    const [usedOn] = ready.length > 0 ? ready : nodes();
    let plan = this.#plans.get(key);
    for (const name of replicatedNames(plan?.volumes ?? [])) leave(this.#byVolume, name, plan);
    const isNeeded = group !== undefined && usedOn !== undefined && ready.length < 2;
    // Pods that have moved settle anew, since others of a lost node may still be starting.
    const isSame = plan?.group === group && plan?.usedOn.metadata.name === usedOn?.metadata.name;
    if (plan !== undefined && !(isNeeded && isSame)) {
      this.#assign(plan, undefined);
      this.#plans.delete(key);
      plan = undefined;
    }
    if (!isNeeded) return undefined;
    const facts = { usedOn, volumes: this.#volumesOf(group.need) };
    const sinceMs = clock.monotonicMs();
    plan ??= {
      group,
      sinceMs,
      ...facts,
      isKept: false,
      refusedBy: new Set(),
      refusals: 0,
      rounds: 0,
    };
    this.#plans.set(key, Object.assign(plan, facts));
    for (const name of replicatedNames(plan.volumes)) join(this.#byVolume, name, plan);
    return plan;
  }

  /** Sets the keeper. Its list is sent even if it stays, because the versions may have changed. */
  #assign(plan: Plan, keeper: string | undefined): void {
    for (const name of [plan.keeper, keeper])
      if (name !== undefined) this.#queue.addAfter(LIST_OF + name, SEND_MS);
    if (keeper === plan.keeper) return;
    if (plan.keeper !== undefined) {
      leave(this.#byKeeper, plan.keeper, plan);
      if (this.#crowded.size > 0) this.#queue.addAfter(CROWDED, SETTLE_MS);
    }
    if (keeper !== undefined) join(this.#byKeeper, keeper, plan);
    plan.keeper = keeper;
    plan.isKept = false;
  }

  async #send(name: string, signal: AbortSignal): Promise<ReconcileResult> {
    const { client, logger } = this.#context;
    const node = client.informer('Node').get({ name });
    const plans = [...(this.#byKeeper.get(name) ?? [])];
    if (node === undefined || !isNodeReady(node) || !this.#isTrusted(name)) return DONE;
    if (plans.length === 0 && !node.status?.images?.length) return DONE;
    const senders = this.#options.replicas().flatMap((one) => {
      return client.informer('Node').get({ name: one }) ?? [];
    });
    const images = plans.flatMap((plan) => entriesOf(plan, senders));
    const states = await this.#options.keep(name, images, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      // This includes a node of release 0.6.0, which lacks the message.
      logger.debug({ nodeName: name, error: messageOf(error) }, 'a node took no spare images');
      return undefined;
    });
    const isFetching = states?.includes('fetching');
    const unread = states?.slice();
    for (const plan of plans) {
      const own = unread?.splice(0, plan.group.need.images.length);
      if (plan.keeper !== name || (own === undefined && plan.isKept)) continue;
      plan.isKept = own?.every((state) => state === 'kept') ?? false;
      if (own?.includes('lost')) plan.hasLost = true;
      else if (own !== undefined && !own.includes('refused')) continue;
      plan.refusedBy.add(name);
      plan.refusals++;
      this.#assign(plan, undefined);
      this.#queue.add(plan.group.key);
    }
    const failures = states ? 0 : (this.#sendFailures.get(name) ?? 0) + 1;
    const mayRepeat = failures > 0 && failures < SEND_FAILURES_MAX;
    if (mayRepeat) this.#sendFailures.set(name, failures);
    else this.#sendFailures.delete(name);
    return isFetching || mayRepeat ? { kind: 'again', afterMs: POLL_MS } : DONE;
  }

  /** An untrusted worker learns nothing about the pods of other nodes. */
  #isTrusted(node: string): boolean {
    const role = this.#options.roleOf(node);
    return role === 'replica' || role === 'worker';
  }

  #hasEntriesFor({ images, namespace }: Need, node: string): boolean {
    let [all, ofNamespace] = [images.length, images.length];
    for (const { group } of this.#byKeeper.get(node) ?? []) {
      all += group.need.images.length;
      if (group.need.namespace === namespace) ofNamespace += group.need.images.length;
    }
    return all <= SPARE_IMAGES_MAX && ofNamespace <= NAMESPACE_ENTRIES_MAX;
  }

  #volumesOf({ namespace, claims }: Need): readonly BoundVolume[] {
    const { client } = this.#context;
    return claims.flatMap((name) => {
      const claim = client.informer('PersistentVolumeClaim').get({ namespace, name });
      const volume = client
        .informer('PersistentVolume')
        .get({ name: claim?.spec.volumeName ?? '' });
      if (volume === undefined) return [];
      const { csi } = volume.spec;
      if (csi?.driver !== REPLICATED_DRIVER) return { volume };
      const replicated = client.informer(REPLICATED_VOLUMES).get({ name: csi.volumeHandle });
      return { volume, copiesOn: copiesOn(replicated) };
    });
  }
}

function entriesOf({ group, usedOn, volumes }: Plan, replicas: readonly Node[]): SpareImage[] {
  const { images, namespace, pullSecrets } = group.need;
  return images.map(({ name, isOnlyMounted, mayPull }, at) => {
    const version = group.versions[at] ?? '';
    const { sizeBytes = 0 } = listedImages(usedOn).get(canonicalName(name)) ?? {};
    const digest = mayPull ? registryDigest(usedOn, name, version) : undefined;
    const maySend = (node: Node) => mayUseLink(volumes, node) && hasRoomToSend(node, sizeBytes);
    return {
      name,
      version,
      isOnlyMounted,
      namespace,
      pullSecrets,
      usedOn: usedOn.metadata.name,
      senders: replicas.filter(maySend).map(({ metadata }) => metadata.name),
      ...(digest !== undefined && { digest }),
      sizeBytes,
    };
  });
}

function beginRound(plan: Plan): void {
  plan.refusals = 0;
  plan.hasLost = false;
  plan.retryAtMs = undefined;
}

/** What decides whether a node can be a keeper. */
function factsOf(node: Node): string {
  const { metadata, spec, status } = node;
  const abilities = [status?.allocatable, status?.declaredFeatures, status?.nodeInfo];
  const state = [isNodeReady(node), volumeSpaceOf(node)?.metered];
  return JSON.stringify([metadata.labels, spec.taints, spec.unschedulable, abilities, state]);
}

const listsAll = (node: Node, { images }: Need): boolean =>
  images.every(({ name }) => listedImages(node).has(canonicalName(name)));

const copiesOn = (volume: ReplicatedVolume | undefined): readonly string[] =>
  usableCopies(volume?.status).map(({ node }) => node);

const replicatedNames = (volumes: readonly BoundVolume[]): readonly string[] =>
  volumes.flatMap(({ volume, copiesOn }) => (copiesOn && volume.spec.csi?.volumeHandle) ?? []);

function join(index: Map<string, Set<Plan>>, key: string, plan: Plan): void {
  index.set(key, (index.get(key) ?? new Set()).add(plan));
}

function leave(index: Map<string, Set<Plan>>, key: string, plan: Plan | undefined): void {
  if (plan !== undefined) index.get(key)?.delete(plan);
  if (index.get(key)?.size === 0) index.delete(key);
}
