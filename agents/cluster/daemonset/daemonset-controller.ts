/** The DaemonSet controller: one pod on every matching node. */

import { keyOf } from '../../../src/client/keys.ts';
import type { ReconcilerWatch } from '../../../src/client/reconciler.ts';
import type { InformerEvent, ObjectKey, ReconcileResult } from '../../../src/client/types.ts';
import type { DaemonSet, Node, Pod } from '../../common/kinds.ts';
import { sameStatus, writeStatus } from '../../common/writes.ts';
import { claimPods } from '../common/claim-pods.ts';
import type { ControllerContext, ControllerDeps } from '../common/controller.ts';
import { addOwnerIndex, ownedPods } from '../common/owner-index.ts';
import type { PodKeeper } from '../common/pod-keeper.ts';
import { ownersOf, type PodOwnersWork, podOwnersController } from '../common/pod-owners.ts';
import { REVISION_LABEL } from '../common/pods.ts';
import { RejectionStreaks } from '../common/rejections.ts';
import { currentRevision, deleteOldRevisions, revisionsOf } from '../common/revisions.ts';
import { daemonPod, nodeNameOf, ownerOf } from './daemon-pod.ts';
import { decideDaemons } from './decide-daemonset.ts';

/** Creates the DaemonSet controller. */
export function createDaemonSetController(deps: ControllerDeps) {
  const owners = ownersOf('DaemonSet');
  return podOwnersController(
    deps,
    {
      name: 'daemonset',
      component: 'daemonset-controller',
      account: 'daemon-set-controller',
      owners,
    },
    (context, keeper) => new DaemonSetController(context, keeper),
  );
}

class DaemonSetController implements PodOwnersWork<DaemonSet> {
  readonly #context: ControllerContext;
  readonly #keeper: PodKeeper;
  readonly #streaks = new RejectionStreaks((pod) => nodeNameOf(pod) ?? '');
  readonly watches: readonly ReconcilerWatch[];

  constructor(context: ControllerContext, keeper: PodKeeper) {
    this.#context = context;
    this.#keeper = keeper;
    addOwnerIndex(context.client.informer('ControllerRevision'));
    const all = () => context.client.informer('DaemonSet').list().map(keyOf);
    this.watches = [
      { kind: 'ControllerRevision', keys: () => [] },
      { kind: 'Node', keys: all, filter: fitsOthers },
    ];
  }

  async reconcile(daemonSet: DaemonSet): Promise<ReconcileResult> {
    const { client, clock } = this.#context;
    const owner = ownerOf(daemonSet);
    await claimPods(this.#context, owner, daemonSet.spec);
    if (daemonSet.metadata.deletionTimestamp !== undefined) return { kind: 'done' };
    const { revision, collisionCount } = await currentRevision(client, owner, daemonSet);
    const { metadata } = revision;
    const hash = metadata.labels?.[REVISION_LABEL] ?? metadata.name;
    // Both calls of `decide` use the same time. If a backoff ended between them, the first would
    // not act on it and the second would not schedule another reconcile.
    const nowMs = clock.nowMs();
    const decide = (pods: readonly Pod[]) =>
      decideDaemons({
        daemonSet,
        pods,
        nodes: client.informer('Node').list(),
        hash,
        nowMs,
      });
    const pods = await ownedPods(this.#context, daemonSet);
    this.#streaks.observe(owner.metadata, pods, nowMs);
    const steps = decide(pods);
    const failure =
      (await this.#keeper.delete(owner, steps.delete)) ??
      (await this.#keeper.create(
        owner,
        steps.create.map((node) =>
          this.#streaks.annotate(owner.metadata, daemonPod(daemonSet, node, hash), hash),
        ),
      ));
    // Computed again: the cache now reflects the pods just created and deleted.
    const { status, againMs } = decide(await ownedPods(this.#context, daemonSet));
    await writeStatus(client, 'DaemonSet', daemonSet, {
      ...status,
      ...(collisionCount > 0 && { collisionCount }),
    });
    if (failure) throw failure.error;
    await this.#forgetOld(daemonSet, metadata.name);
    return againMs === undefined ? { kind: 'done' } : { kind: 'again', afterMs: againMs + 1 };
  }

  async gone(key: ObjectKey): Promise<void> {
    this.#streaks.forget(key);
  }

  async #forgetOld(daemonSet: DaemonSet, current: string): Promise<void> {
    const { client } = this.#context;
    const owner = ownerOf(daemonSet);
    const pods = await ownedPods(this.#context, daemonSet);
    const hashes = new Set(pods.map(({ metadata }) => metadata.labels?.[REVISION_LABEL]));
    const inUse = revisionsOf(client, owner).filter(({ metadata }) =>
      hashes.has(metadata.labels?.[REVISION_LABEL]),
    );
    const used = new Set([current, ...inUse.map(({ metadata }) => metadata.name)]);
    await deleteOldRevisions(client, owner, {
      limit: daemonSet.spec.revisionHistoryLimit ?? 10,
      used,
    });
  }
}

/** Heartbeats are ignored: only labels, taints, and added or removed nodes matter. */
function fitsOthers(event: InformerEvent<Node>): boolean {
  if (event.type !== 'modified') return true;
  const { object, previous } = event;
  return (
    !sameStatus(object.metadata.labels, previous.metadata.labels) ||
    !sameStatus(object.spec.taints, previous.spec.taints)
  );
}
