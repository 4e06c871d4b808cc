/**
 * The ReplicaSet controller: maintains spec.replicas pods of a template. It handles
 * ReplicationControllers as ReplicaSets with a plain selector.
 */

import type { ReconcilerWatch } from '../../../src/client/reconciler.ts';
import type { ObjectKey, ReconcileResult } from '../../../src/client/types.ts';
import { runInSharedBudget, type Steps } from '../../../src/lib/event-loop/time-budget.ts';
import type { Pod, ReplicaSet } from '../../common/kinds.ts';
import { controllerReference, type PodOwner } from '../../common/owners.ts';
import { originalNameOf, STANDS_IN_FOR } from '../../common/stand-ins.ts';
import { canonicalJson, sameStatus } from '../../common/writes.ts';
import { BURST_MAX } from '../common/batches.ts';
import { claimPods } from '../common/claim-pods.ts';
import type { ControllerContext, ControllerDeps } from '../common/controller.ts';
import { ownedBy, ownedPods } from '../common/owner-index.ts';
import { type Place, placesOf, servingPod, servingPods } from '../common/places.ts';
import type { PodFailure, PodKeeper } from '../common/pod-keeper.ts';
import { type PodOwnersWork, podOwnersController } from '../common/pod-owners.ts';
import { isPodActive, isPodFinished, podFromTemplate } from '../common/pods.ts';
import { RejectionStreaks, rejectionBackoffMs } from '../common/rejections.ts';
import { nameHash } from '../common/revisions.ts';
import { isMoving } from '../common/stand-in-rule.ts';
import { decideReplicas, decideStatus, oldFinishedPods } from './decide-replicaset.ts';
import { REPLICA_SETS, REPLICATION_CONTROLLERS, type ReplicaKind } from './replica-kinds.ts';
import { NO_PLAN, type StandInOptions, StandIns } from './stand-ins.ts';

type Managed = {
  readonly failure?: PodFailure | undefined;
  /** Why the API has refused a stand-in, as a full quota does. */
  readonly refusal?: PodFailure | undefined;
  /** The time until the first backoff or wait ends. */
  readonly retryInMs?: number;
};

/**
 * A refused stand-in is tried again at this fixed interval. The growing backoff of a failure would
 * also delay the replacement that is due when the original's toleration ends.
 */
const STAND_IN_RETRY_MS = 10_000;

/** Creates the ReplicaSet controller. */
export function createReplicaSetController(deps: ControllerDeps, standIns: StandInOptions = {}) {
  return createController(deps, REPLICA_SETS, standIns);
}

/** The same controller for ReplicationControllers. */
export function createReplicationControllerController(deps: ControllerDeps) {
  return createController(deps, REPLICATION_CONTROLLERS);
}

function createController(deps: ControllerDeps, kind: ReplicaKind, standIns?: StandInOptions) {
  const { name, component } = kind;
  return podOwnersController(
    deps,
    { name, component, owners: kind, concurrency: 8 },
    (context, keeper) => new ReplicaController(context, keeper, { kind, standIns }),
  );
}

class ReplicaController implements PodOwnersWork<ReplicaSet> {
  readonly watches: readonly ReconcilerWatch[];
  readonly #context: ControllerContext;
  readonly #keeper: PodKeeper;
  readonly #kind: ReplicaKind;
  readonly #standIns: StandIns | undefined;
  readonly #streaks = new RejectionStreaks();

  constructor(
    context: ControllerContext,
    keeper: PodKeeper,
    { kind, standIns }: { kind: ReplicaKind; standIns: StandInOptions | undefined },
  ) {
    this.#context = context;
    this.#keeper = keeper;
    this.#kind = kind;
    this.#standIns = standIns && new StandIns(context, standIns);
    this.watches = this.#standIns?.watches ?? [];
  }

  async reconcile(replicaSet: ReplicaSet): Promise<ReconcileResult> {
    const { client, clock } = this.#context;
    const owner = this.#ownerOf(replicaSet);
    const owned = await claimPods(this.#context, owner, replicaSet.spec);
    const dying = replicaSet.metadata.deletionTimestamp !== undefined;
    const { failure, refusal, retryInMs }: Managed = dying
      ? {}
      : await this.#manage(replicaSet, owned);
    // Computed again: the cache now reflects the pods just created and deleted.
    const present = await ownedPods(this.#context, replicaSet);
    const { status, availableInMs } = decideStatus(replicaSet, {
      active: servingPods(present.filter(isPodActive)),
      terminating: present.filter(isLeaving).length,
      failure: failure ?? refusal,
      nowMs: clock.nowMs(),
    });
    if (!sameStatus(replicaSet.status, status)) {
      await this.#kind.report(client, replicaSet, status);
    }
    if (failure) throw failure.error;
    const afterMs = Math.min(availableInMs ?? Infinity, retryInMs ?? Infinity) + 1;
    return afterMs === Infinity ? { kind: 'done' } : { kind: 'again', afterMs };
  }

  async gone(key: ObjectKey): Promise<void> {
    this.#streaks.forget(key);
  }

  #ownerOf({ metadata }: ReplicaSet): PodOwner {
    const { apiVersion, kind } = this.#kind;
    return { apiVersion, kind, metadata };
  }

  /** Creates and deletes pods. */
  async #manage(replicaSet: ReplicaSet, owned: readonly Pod[]): Promise<Managed> {
    const nowMs = this.#context.clock.nowMs();
    const revision = nameHash(canonicalJson(replicaSet.spec.template), undefined);
    this.#streaks.observe(replicaSet.metadata, owned, nowMs);
    const waitMs = (pod: Pod) => rejectionBackoffMs(pod, revision, nowMs);
    const active = owned.filter(isPodActive);
    const places = placesOf(active);
    const rejected = owned.filter((pod) => waitMs(pod) > 0);
    // A rejected stand-in delays the next stand-in of its original, and leaves no place empty.
    const names = new Set(rejected.length > 0 ? active.map(({ metadata }) => metadata.name) : []);
    const { standIns = [], waiting = [] } = Object.groupBy(rejected, (pod) =>
      names.has(originalNameOf(pod) ?? '') ? 'standIns' : 'waiting',
    );
    // Delete the rejected pods that exceed the number of missing replicas. After a scale-down they
    // would otherwise delay the replacement of the next pod that ends.
    const placeless = waiting.splice(Math.max(0, (replicaSet.spec.replicas ?? 1) - places.length));
    const { failure, removed } = await this.#scale(replicaSet, revision, places, waiting.length);
    const staying = places.filter(([first]) => !removed.has(first));
    const plan = this.#standIns
      ? await runInSharedBudget(this.#context, this.#standIns.plan(replicaSet, staying))
      : NO_PLAN;
    const delayed = new Set(standIns.map(originalNameOf));
    const originals = plan.originals.filter(({ metadata }) => !delayed.has(metadata.name));
    const refusal = await this.#create(
      replicaSet,
      revision,
      originals.slice(0, BURST_MAX).map(({ metadata }) => ({ [STANDS_IN_FOR]: metadata.name })),
    );
    const others = owned.filter((pod) => waitMs(pod) === 0);
    const old = await runInSharedBudget(this.#context, oldFinishedPods(others));
    const ending = [...plan.ending.slice(0, BURST_MAX), ...placeless, ...old];
    const notDeleted = await this.#keeper.delete(this.#ownerOf(replicaSet), ending);
    const waits = [...waiting, ...standIns].map(waitMs);
    return {
      failure: failure ?? notDeleted,
      // A move that finds no room is simply given up, and the ReplicaSet lacks nothing.
      refusal: originals.every(isMoving) ? undefined : refusal,
      retryInMs: waits.reduce(
        (a, b) => Math.min(a, b),
        Math.min(plan.againMs, refusal ? STAND_IN_RETRY_MS : Infinity),
      ),
    };
  }

  /** Brings the number of places to spec.replicas. `removed` has the pods that it deletes. */
  async #scale(
    replicaSet: ReplicaSet,
    revision: string,
    places: readonly Place[],
    backingOff: number,
  ): Promise<{ failure?: PodFailure | undefined; removed: ReadonlySet<Pod> }> {
    const steps = decideReplicas({
      active: places.map(servingPod),
      backingOff,
      replicas: replicaSet.spec.replicas ?? 1,
      perNode: () => this.#activePerNode(replicaSet),
      nowMs: this.#context.clock.nowMs(),
    });
    const decision = await runInSharedBudget(this.#context, steps);
    switch (decision.kind) {
      case 'enough':
        return { removed: new Set() };
      case 'create': {
        const plain = Array.from({ length: decision.count }, () => undefined);
        return { failure: await this.#create(replicaSet, revision, plain), removed: new Set() };
      }
      case 'delete': {
        const chosen = new Set(decision.pods);
        const pods = places.filter((place) => chosen.has(servingPod(place))).flat();
        const failure = await this.#keeper.delete(this.#ownerOf(replicaSet), pods);
        return { failure, removed: new Set(pods) };
      }
    }
  }

  /** Creates one pod for each entry, which holds the pod's annotations beyond the template's. */
  #create(
    replicaSet: ReplicaSet,
    revision: string,
    annotations: readonly (Readonly<Record<string, string>> | undefined)[],
  ): Promise<PodFailure | undefined> {
    const owner = this.#ownerOf(replicaSet);
    const reference = controllerReference(owner, owner.apiVersion, owner.kind);
    const made = annotations.map((own) => {
      const pod = podFromTemplate(replicaSet, replicaSet.spec.template, reference);
      if (own) pod.metadata.annotations = { ...pod.metadata.annotations, ...own };
      return this.#streaks.annotate(owner.metadata, pod, revision);
    });
    return this.#keeper.create(owner, made);
  }

  /**
   * Counts the pods of all ReplicaSets with the same controller: a rollout should relieve crowded
   * nodes first.
   */
  *#activePerNode(replicaSet: ReplicaSet): Steps<Map<string, number>> {
    const { client } = this.#context;
    const counts = new Map<string, number>();
    for (const sibling of this.#kind.siblings(client, replicaSet)) {
      for (const pod of ownedBy(client.informer('Pod'), sibling)) {
        const node = pod.spec.nodeName ?? '';
        if (isPodActive(pod)) counts.set(node, (counts.get(node) ?? 0) + 1);
        yield;
      }
    }
    return counts;
  }
}

function isLeaving(pod: Pod): boolean {
  return pod.metadata.deletionTimestamp !== undefined && !isPodFinished(pod);
}
