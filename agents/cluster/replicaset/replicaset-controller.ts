/**
 * The ReplicaSet controller: maintains spec.replicas pods of a template. It handles
 * ReplicationControllers as ReplicaSets with a plain selector.
 */

import type { ObjectKey, ReconcileResult } from '../../../src/client/types.ts';
import { runInSharedBudget, type Steps } from '../../../src/lib/event-loop/time-budget.ts';
import type { Pod, ReplicaSet } from '../../common/kinds.ts';
import { controllerReference, type PodOwner } from '../../common/owners.ts';
import { canonicalJson, sameStatus } from '../../common/writes.ts';
import { claimPods } from '../common/claim-pods.ts';
import type { ControllerContext, ControllerDeps } from '../common/controller.ts';
import { ownedBy, ownedPods } from '../common/owner-index.ts';
import type { PodFailure, PodKeeper } from '../common/pod-keeper.ts';
import { type PodOwnersWork, podOwnersController } from '../common/pod-owners.ts';
import { isPodActive, isPodFinished, podFromTemplate } from '../common/pods.ts';
import { RejectionStreaks, rejectionBackoffMs } from '../common/rejections.ts';
import { nameHash } from '../common/revisions.ts';
import {
  decideReplicas,
  decideStatus,
  oldFinishedPods,
  type ReplicaInputs,
} from './decide-replicaset.ts';
import { REPLICA_SETS, REPLICATION_CONTROLLERS, type ReplicaKind } from './replica-kinds.ts';

/** Creates the ReplicaSet controller. */
export function createReplicaSetController(deps: ControllerDeps) {
  return createController(deps, REPLICA_SETS);
}

/** The same controller for ReplicationControllers. */
export function createReplicationControllerController(deps: ControllerDeps) {
  return createController(deps, REPLICATION_CONTROLLERS);
}

function createController(deps: ControllerDeps, kind: ReplicaKind) {
  const { name, component } = kind;
  return podOwnersController(
    deps,
    { name, component, owners: kind, concurrency: 8 },
    (context, keeper) => new ReplicaController(context, keeper, kind),
  );
}

class ReplicaController implements PodOwnersWork<ReplicaSet> {
  readonly #context: ControllerContext;
  readonly #keeper: PodKeeper;
  readonly #kind: ReplicaKind;
  readonly #streaks = new RejectionStreaks();

  constructor(context: ControllerContext, keeper: PodKeeper, kind: ReplicaKind) {
    this.#context = context;
    this.#keeper = keeper;
    this.#kind = kind;
  }

  async reconcile(replicaSet: ReplicaSet): Promise<ReconcileResult> {
    const { client, clock } = this.#context;
    const owner = this.#ownerOf(replicaSet);
    const owned = await claimPods(this.#context, owner, replicaSet.spec);
    const dying = replicaSet.metadata.deletionTimestamp !== undefined;
    const { failure, retryInMs } = dying ? {} : await this.#manage(replicaSet, owned);
    // Computed again: the cache now reflects the pods just created and deleted.
    const present = await ownedPods(this.#context, replicaSet);
    const { status, availableInMs } = decideStatus(replicaSet, {
      active: present.filter(isPodActive),
      terminating: present.filter(isLeaving).length,
      failure,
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

  /** Creates and deletes pods. `retryInMs` is the time until the first backoff ends. */
  async #manage(
    replicaSet: ReplicaSet,
    owned: readonly Pod[],
  ): Promise<{ failure?: PodFailure | undefined; retryInMs?: number }> {
    const nowMs = this.#context.clock.nowMs();
    const revision = nameHash(canonicalJson(replicaSet.spec.template), undefined);
    this.#streaks.observe(replicaSet.metadata, owned, nowMs);
    const waitMs = (pod: Pod) => rejectionBackoffMs(pod, revision, nowMs);
    const active = owned.filter(isPodActive);
    const waiting = owned.filter((pod) => waitMs(pod) > 0);
    // Delete the rejected pods that exceed the number of missing replicas. After a scale-down they
    // would otherwise delay the replacement of the next pod that ends.
    const placeless = waiting.splice(Math.max(0, (replicaSet.spec.replicas ?? 1) - active.length));
    const waits = waiting.map(waitMs);
    const failure = await this.#scale(replicaSet, revision, { active, backingOff: waits.length });
    const others = owned.filter((pod) => waitMs(pod) === 0);
    const old = await runInSharedBudget(this.#context, oldFinishedPods(others));
    return {
      failure:
        failure ?? (await this.#keeper.delete(this.#ownerOf(replicaSet), [...placeless, ...old])),
      retryInMs: waits.reduce((a, b) => Math.min(a, b), Infinity),
    };
  }

  async #scale(
    replicaSet: ReplicaSet,
    revision: string,
    pods: Pick<ReplicaInputs, 'active' | 'backingOff'>,
  ): Promise<PodFailure | undefined> {
    const owner = this.#ownerOf(replicaSet);
    const steps = decideReplicas({
      ...pods,
      replicas: replicaSet.spec.replicas ?? 1,
      perNode: () => this.#activePerNode(replicaSet),
      nowMs: this.#context.clock.nowMs(),
    });
    const decision = await runInSharedBudget(this.#context, steps);
    switch (decision.kind) {
      case 'enough':
        return undefined;
      case 'create': {
        const reference = controllerReference(owner, owner.apiVersion, owner.kind);
        const { template } = replicaSet.spec;
        const made = Array.from({ length: decision.count }, () =>
          podFromTemplate(replicaSet, template, reference),
        ).map((pod) => this.#streaks.annotate(owner.metadata, pod, revision));
        return this.#keeper.create(owner, made);
      }
      case 'delete':
        return this.#keeper.delete(owner, decision.pods);
    }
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
