/** The Job controller: runs pods until enough of them have succeeded. */

import { isConflict, isNotFound } from '../../../src/client/errors.ts';
import { keyOf } from '../../../src/client/keys.ts';
import type { ReconcilerWatch } from '../../../src/client/reconciler.ts';
import type { Informer, ObjectKey, ReconcileResult } from '../../../src/client/types.ts';
import { collect, runInSharedBudget } from '../../../src/lib/event-loop/time-budget.ts';
import type { Job, Pod } from '../../common/kinds.ts';
import { controllerOf } from '../../common/owners.ts';
import { deleteIfPresent, sameStatus } from '../../common/writes.ts';
import { inBatches } from '../common/batches.ts';
import { claimPods } from '../common/claim-pods.ts';
import type { ControllerContext, ControllerDeps } from '../common/controller.ts';
import { ownedPods } from '../common/owner-index.ts';
import type { PodKeeper } from '../common/pod-keeper.ts';
import { ownersOf, type PodOwnersWork, podOwnersController } from '../common/pod-owners.ts';
import { isPodActive } from '../common/pods.ts';
import { selecting } from '../common/selector-index.ts';
import { decideJob, isJobFinished } from './decide-job.ts';
import { isTracked, jobNameOf, ownerOf, TRACKING } from './job-pod.ts';

/** The value of `managedBy` for Jobs of this controller, if it is set. */
const OWN_NAME = 'kubernetes.io/job-controller';

/**
 * Index of pods with the tracking finalizer, by the key of the Job that controls them. An orphan is
 * indexed by the key of the Job that created it.
 */
const TRACKED_INDEX = 'job/tracked';

/** Creates the Job controller. */
export function createJobController(deps: ControllerDeps) {
  const owners = ownersOf('Job');
  return podOwnersController(
    deps,
    { name: 'job', component: 'job-controller', owners, concurrency: 8 },
    (context, keeper) => new JobController(context, keeper),
  );
}

class JobController implements PodOwnersWork<Job> {
  /** This watch also covers pods that exist at the start, since their Job may have been deleted. */
  readonly watches: readonly ReconcilerWatch[] = [
    { kind: 'Pod', keys: trackedKeys, prefilter: [TRACKING] },
  ];
  readonly #context: ControllerContext;
  readonly #keeper: PodKeeper;

  constructor(context: ControllerContext, keeper: PodKeeper) {
    this.#context = context;
    this.#keeper = keeper;
    addTrackedIndex(context.client.informer('Pod'));
  }

  /**
   * The Jobs whose selector matches an orphaned pod, plus the Job that tracks the pod, even if that
   * Job has been deleted.
   */
  candidateOwners(pod: Pod): readonly string[] {
    const { namespace = '' } = pod.metadata;
    const former = isTracked(pod) ? [`${namespace}/${jobNameOf(pod)}`] : [];
    return [...former, ...selecting(this.#context.client.informer('Job'), pod).map(keyOf)];
  }

  gone(key: ObjectKey): Promise<void> {
    return this.#releaseStrays(key);
  }

  async reconcile(job: Job): Promise<ReconcileResult> {
    const { client, clock } = this.#context;
    const owner = ownerOf(job);
    const { selector } = job.spec;
    // A Job with another `managedBy` is ignored.
    const isOurs = !isManagedElsewhere(job);
    const isOpen = !isJobFinished(job);
    if (isOurs && isOpen && selector)
      await claimPods(this.#context, owner, { selector, finalizer: TRACKING });
    const { namespace = '', name } = job.metadata;
    await this.#releaseStrays({ namespace, name }, job);
    if (!isOurs) return { kind: 'done' };
    if (job.metadata.deletionTimestamp !== undefined) return { kind: 'done' };
    const pods = await ownedPods(this.#context, job);
    const steps = decideJob(job, pods, clock.nowMs());
    // Do not add the finalizer to pods that are about to be discarded. If such a pod's deletion is
    // refused, it would gain and lose the finalizer in an endless loop.
    const unwanted = new Set(steps.discard);
    const adopted = pods.filter((pod) => isPodActive(pod) && !isTracked(pod) && !unwanted.has(pod));
    if (isOpen) await inBatches(adopted, (pod) => this.#setTracked(pod, true));
    if (steps.expired) {
      await deleteIfPresent(client, 'Job', job, { propagationPolicy: 'Foreground' });
      return { kind: 'done' };
    }
    // The status is written before the finalizer is removed, and that happens before the pod is
    // counted.
    if (!sameStatus(job.status, steps.status)) {
      const reported = await client.updateStatus('Job', { ...job, status: steps.status });
      this.#tellEnd(job, reported);
    }
    await inBatches(steps.release, (pod) => this.#setTracked(pod, false));
    const doomed = [...steps.delete];
    // Pods that have lost the finalizer must be deleted, even if another one cannot be changed.
    let refused: { readonly error: unknown } | undefined;
    await inBatches(steps.discard, async (pod) => {
      try {
        if (!isTracked(pod) || (await this.#setTracked(pod, false))) doomed.push(pod);
      } catch (error) {
        refused ??= { error };
      }
    });
    const failure =
      (await this.#keeper.delete(owner, doomed)) ??
      refused ??
      (await this.#keeper.create(owner, steps.create));
    if (failure) throw failure.error;
    return steps.againMs === undefined
      ? { kind: 'done' }
      : { kind: 'again', afterMs: steps.againMs + 1 };
  }

  #tellEnd(before: Job, after: Job): void {
    const known = new Set(before.status?.conditions?.map(({ type }) => type));
    const news = after.status?.conditions?.find(
      ({ type }) => (type === 'Complete' || type === 'Failed') && !known.has(type),
    );
    if (news === undefined) return;
    const { events } = this.#context;
    if (news.type === 'Complete') {
      events.event(ownerOf(after), 'Normal', 'Completed', 'Job completed');
    } else {
      events.event(ownerOf(after), 'Warning', news.reason ?? 'Failed', news.message ?? '');
    }
  }

  /** No Job will count pods whose Job is gone: removes their finalizer. */
  async #releaseStrays({ namespace, name }: ObjectKey, job?: Job): Promise<void> {
    const isCounting =
      job !== undefined &&
      (job.metadata.deletionTimestamp === undefined || isManagedElsewhere(job));
    const tracked = this.#context.client
      .informer('Pod')
      .scanIndex(TRACKED_INDEX, `${namespace}/${name}`);
    // A former Job may have had the same name.
    const isStray = (pod: Pod) => !isCounting || controllerOf(pod)?.uid !== job.metadata.uid;
    const strays = await runInSharedBudget(this.#context, collect(tracked, isStray));
    await inBatches(strays, (pod) => this.#setTracked(pod, false));
  }

  /** Adds or removes the tracking finalizer. False if the pod has changed or is gone. */
  async #setTracked({ metadata }: Pod, tracked: boolean): Promise<boolean> {
    const { namespace = '', name, uid, resourceVersion } = metadata;
    const others = (metadata.finalizers ?? []).filter((one) => one !== TRACKING);
    const finalizers = tracked ? [...others, TRACKING] : others;
    const body = { metadata: { uid, resourceVersion, finalizers } };
    try {
      await this.#context.client.patch('Pod', { namespace, name }, { type: 'merge', body });
      return true;
    } catch (error) {
      // A pod that changed in the meantime queues its Job by itself.
      if (!isNotFound(error) && !isConflict(error)) throw error;
      return false;
    }
  }
}

function isManagedElsewhere({ spec }: Job): boolean {
  return (spec.managedBy ?? OWN_NAME) !== OWN_NAME;
}

/** Registers the index. Idempotent. */
export function addTrackedIndex(pods: Informer<Pod>): void {
  pods.addIndex(TRACKED_INDEX, trackedKeys, [TRACKING]);
}

/** The key of the Job that tracks the pod, if any. */
function trackedKeys(pod: Pod): readonly string[] {
  if (!isTracked(pod)) return [];
  const owner = controllerOf(pod);
  if (owner !== undefined && owner.kind !== 'Job') return [];
  return [`${pod.metadata.namespace ?? ''}/${owner?.name ?? jobNameOf(pod)}`];
}
