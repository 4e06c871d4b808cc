/**
 * The StatefulSet controller: pods with stable names, created in order, each with its own claims.
 */

import { keyOf } from '../../../src/client/keys.ts';
import type { ReconcilerWatch } from '../../../src/client/reconciler.ts';
import type { ObjectKey, ReconcileResult } from '../../../src/client/types.ts';
import type { PersistentVolumeClaim, Pod, StatefulSet } from '../../common/kinds.ts';
import { controllerOf } from '../../common/owners.ts';
import { ifFound, sameStatus, writeStatus } from '../../common/writes.ts';
import { claimPods } from '../common/claim-pods.ts';
import type { ControllerContext, ControllerDeps } from '../common/controller.ts';
import { addOwnerIndex, ownedPods } from '../common/owner-index.ts';
import type { PodKeeper } from '../common/pod-keeper.ts';
import { ownersOf, type PodOwnersWork, podOwnersController } from '../common/pod-owners.ts';
import { REVISION_LABEL } from '../common/pods.ts';
import { RejectionStreaks } from '../common/rejections.ts';
import {
  currentRevision,
  deleteOldRevisions,
  revisionsOf,
  templateOf,
} from '../common/revisions.ts';
import {
  addClaimIndex,
  deleteScaledDownClaims,
  hasCondemnedClaim,
  makeClaims,
  ownsAnyClaim,
  reconcileClaims,
  setsOfClaim,
} from './claims.ts';
import { decideSteps, describeSet, mayShrink, type StatefulInputs } from './decide-statefulset.ts';
import { identityLabels, lacksIdentity, ordinalOf, ownerOf, statefulPod } from './identity.ts';

/**
 * How long after a pod's deletion its successor of the same name may be created. `kubectl delete
 * pod` reads the pod, then lists it by name and waits for its deletion. If both the deletion and
 * the creation of the successor fell between those two requests, kubectl would wait forever.
 */
const AWAY_MS = 300;
const CHANGES_ONLY = { changesOnly: true };
/**
 * While a scaled-down pod owns a claim, its set is reconciled at this interval. No watch reports
 * the start of a downgrade, and the pod must lose the claim before an old release leads.
 */
const RELEASE_POLL_MS = 2000;

export type StatefulSetOptions = {
  /** True while release 0.5.0 or an earlier one may lead next. Default: never. */
  readonly mayOldReleaseLead?: () => boolean;
};

/** Creates the StatefulSet controller. */
export function createStatefulSetController(
  deps: ControllerDeps,
  options: StatefulSetOptions = {},
) {
  const owners = ownersOf('StatefulSet');
  return podOwnersController(
    deps,
    { name: 'statefulset', component: 'statefulset-controller', owners },
    (context, keeper) => new StatefulSetController(context, keeper, options),
  );
}

class StatefulSetController implements PodOwnersWork<StatefulSet> {
  readonly #context: ControllerContext;
  readonly #keeper: PodKeeper;
  readonly #mayOldReleaseLead: () => boolean;
  /** The deletion times of the pods deleted within the last AWAY_MS, by key, oldest first. */
  readonly #gone = new Map<string, number>();
  readonly #streaks = new RejectionStreaks(({ metadata }) => metadata.name);
  readonly watches: readonly ReconcilerWatch[] = [
    { kind: 'ControllerRevision', keys: () => [] },
    {
      kind: 'PersistentVolumeClaim',
      keys: (claim) => this.#setsOf(claim),
      filter: (event) =>
        event.type === 'modified'
          ? !sameStatus(
              event.object.metadata.ownerReferences,
              event.previous.metadata.ownerReferences,
            )
          : event.type === 'deleted',
    },
  ];

  constructor(context: ControllerContext, keeper: PodKeeper, options: StatefulSetOptions) {
    this.#context = context;
    this.#keeper = keeper;
    this.#mayOldReleaseLead = options.mayOldReleaseLead ?? (() => false);
    addOwnerIndex(context.client.informer('ControllerRevision'));
    addClaimIndex(context.client);
    const unsubscribe = context.client.informer('Pod').subscribe(
      ({ type, object }) => {
        if (type === 'deleted' && controllerOf(object)?.kind === 'StatefulSet')
          this.#noteGone(object);
      },
      undefined,
      CHANGES_ONLY,
    );
    context.signal.addEventListener('abort', unsubscribe, { once: true });
  }

  #noteGone(pod: Pod): void {
    const nowMs = this.#context.clock.monotonicMs();
    for (const [key, goneMs] of this.#gone) {
      if (nowMs - goneMs < AWAY_MS) break;
      this.#gone.delete(key);
    }
    this.#gone.set(keyOf(pod), nowMs);
  }

  /** How much longer the creation of this pod must wait; 0 if it may be created now. */
  #awayMs(pod: Pod): number {
    const goneMs = this.#gone.get(keyOf(pod));
    if (goneMs === undefined) return 0;
    return Math.max(0, goneMs + AWAY_MS - this.#context.clock.monotonicMs());
  }

  /** A set adopts pods by name. */
  candidateOwners({ metadata }: Pod): readonly string[] {
    const name = metadata.name.slice(0, metadata.name.lastIndexOf('-'));
    const set = this.#context.client
      .informer('StatefulSet')
      .get({ namespace: metadata.namespace, name });
    return set === undefined || ordinalOf(set, metadata.name) === undefined ? [] : [keyOf(set)];
  }

  #setsOf(claim: PersistentVolumeClaim): readonly string[] {
    return setsOfClaim(this.#context.client, claim).map(keyOf);
  }

  async reconcile(set: StatefulSet): Promise<ReconcileResult> {
    const { client, clock } = this.#context;
    const owner = ownerOf(set);
    await claimPods(this.#context, owner, {
      selector: set.spec.selector,
      accepts: ({ metadata }) => ordinalOf(set, metadata.name) !== undefined,
    });
    if (set.metadata.deletionTimestamp !== undefined) return { kind: 'done' };
    const { revision: newest, collisionCount } = await currentRevision(client, owner, set);
    const update = newest.metadata.name;
    const known = revisionsOf(client, owner).find(
      ({ metadata }) => metadata.name === set.status?.currentRevision,
    );
    // All decisions use the same time. If a backoff ended between them, the first would not act on
    // it and the next would not schedule another reconcile.
    const nowMs = clock.nowMs();
    const inputs = async (): Promise<StatefulInputs> => ({
      set,
      pods: await ownedPods(this.#context, set),
      current: known?.metadata.name ?? update,
      update,
      collisionCount,
      nowMs,
    });
    const before = await inputs();
    this.#streaks.observe(set.metadata, before.pods, nowMs);
    // This comes first: a scaled-down pod must own its claims before it is deleted, and a pod that
    // is wanted again must lose them even if no pod can be created.
    const claimFailure = await failureOf(
      reconcileClaims(this.#context, set, {
        pods: before.pods,
        mayShrink: mayShrink(before),
        mayOldReleaseLead: this.#mayOldReleaseLead,
      }),
    );
    // Admission may refuse to delete a claim for good, so this failure must not hold up any pod.
    const deletionFailure = await failureOf(deleteScaledDownClaims(client, set));
    const steps = decideSteps(before);
    const made: Pod[] = [];
    for (const { ordinal, revision } of steps.create) {
      if (hasCondemnedClaim(client, set, ordinal)) continue;
      await makeClaims(client, set, ordinal);
      const template = revision === update || !known ? set.spec.template : templateOf(known);
      const pod = statefulPod(set, ordinal, { template, revision });
      made.push(this.#streaks.annotate(set.metadata, pod, revision));
    }
    const awayMs = Math.max(0, ...made.map((pod) => this.#awayMs(pod)));
    const failure =
      claimFailure ??
      (await this.#keeper.delete(owner, steps.delete)) ??
      (await this.#keeper.create(
        owner,
        made.filter((pod) => this.#awayMs(pod) === 0),
      ));
    // Computed again: the cache now reflects the pods just created and deleted.
    const { status, againMs } = describeSet(await inputs());
    await writeStatus(client, 'StatefulSet', set, status);
    if (failure) throw failure.error;
    await this.#deleteOldRevisions(await inputs());
    await this.#restoreIdentities(await inputs());
    const waits = [
      ...(againMs === undefined ? [] : [againMs]),
      ...(awayMs > 0 ? [awayMs] : []),
      ...(ownsAnyClaim(client, set, before.pods) ? [RELEASE_POLL_MS] : []),
    ];
    if (waits.length > 0) return { kind: 'again', afterMs: Math.min(...waits) + 1 };
    if (deletionFailure) throw deletionFailure.error;
    return { kind: 'done' };
  }

  async gone(key: ObjectKey): Promise<void> {
    this.#streaks.forget(key);
  }

  async #restoreIdentities({ set, pods }: StatefulInputs): Promise<void> {
    for (const { metadata } of pods.filter(lacksIdentity)) {
      const { namespace = '', name, uid, deletionTimestamp } = metadata;
      const ordinal = ordinalOf(set, name);
      if (ordinal === undefined || deletionTimestamp !== undefined) continue;
      const body = { metadata: { uid, labels: identityLabels(set, ordinal) } };
      await ifFound(
        this.#context.client.patch('Pod', { namespace, name }, { type: 'merge', body }),
      );
    }
  }

  async #deleteOldRevisions({ set, pods, current, update }: StatefulInputs): Promise<void> {
    const { client } = this.#context;
    const revisions = pods.map(({ metadata }) => metadata.labels?.[REVISION_LABEL] ?? '');
    const used = new Set([current, update, ...revisions]);
    const limit = set.spec.revisionHistoryLimit ?? 10;
    if (limit >= 0) await deleteOldRevisions(client, ownerOf(set), { limit, used });
  }
}

/** Resolves with the error of `work`, or with undefined if it succeeds. */
function failureOf(work: Promise<void>): Promise<{ readonly error: unknown } | undefined> {
  return work.then(
    () => undefined,
    (error: unknown) => ({ error }),
  );
}
