/**
 * The scheduler: informers update the snapshot and the queue, decisions are made one after the
 * other on the snapshot (each assumes its result), and their writes run concurrently.
 *
 * Nothing waits for a write: a failed binding reverts its assumption, and the pod returns to the
 * queue. The API refuses a binding unless the pod is unscheduled and has the expected uid, so a
 * stale snapshot can cost an attempt, never a second placement.
 */

import { isConflict, isNotFound } from '../../../src/client/errors.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { TimeBudget } from '../../../src/lib/event-loop/time-budget.ts';
import { invariant } from '../../../src/lib/invariant.ts';
import type { Pod } from '../../common/kinds.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { isPodFinished } from '../common/pods.ts';
import { addVolumeIndexes } from '../common/volume-index.ts';
import { viewFor } from './cluster-view.ts';
import { type Decision, decide, possibleNodes } from './decide-placement.ts';
import type { ClaimBinder } from './devices/claim-binder.ts';
import type { DevicePlans } from './devices/plan-devices.ts';
import { SchedulerMetrics } from './metrics.ts';
import { NodeSearch } from './node-search.ts';
import type { ClusterEvent, ClusterView } from './plugin.ts';
import { helpedBy } from './plugins/filters.ts';
import { decidePreemption, type Preemption } from './preemption.ts';
import { SchedulingQueue } from './queue.ts';
import { type PodObserver, ReadySnapshot } from './ready-snapshot.ts';
import { recordPlacement, recordRefusal } from './record-decision.ts';
import { refusePod, subject } from './refuse-pod.ts';
import type { PodInfo } from './requests.ts';
import { SearchQueue } from './search-queue.ts';
import type { Snapshot } from './snapshot.ts';
import { claimsFor, planVolumes, type StorageView, type VolumePlan } from './storage.ts';
import { CHANGES_ONLY, roomGained, subscribeToStorage } from './storage-events.ts';
import { replicatedVolumesOf, STORAGE_KINDS, VolumeBinder } from './volume-binder.ts';

export type SchedulerOptions = {
  /** Schedules pods with this schedulerName. Default default-scheduler. */
  readonly schedulerName?: string;
};

/** Pods taken from the queue at once. */
const BATCH_MAX = 64;
/** A batch waits this long for its searches for devices; then pods without claims overtake them. */
const SEARCH_WAIT_MS = 100;
/**
 * An unschedulable pod is retried after this time even without a change, in case one was missed.
 */
const SWEEP_MS = 300_000;

/** Creates the scheduler. */
export function createSchedulerController(deps: ControllerDeps, options: SchedulerOptions = {}) {
  return controller(
    deps,
    { name: 'scheduler', component: 'default-scheduler', account: 'system:kube-scheduler' },
    (context) => new Scheduler(context, options.schedulerName ?? 'default-scheduler').run(),
  );
}

class Scheduler implements PodObserver {
  readonly #context: ControllerContext;
  readonly #name: string;
  readonly #snapshot: Snapshot;
  readonly #queue = new SchedulingQueue();
  readonly #nodeSearch = new NodeSearch();
  readonly #volumes: VolumeBinder;
  readonly #ready: ReadySnapshot;
  readonly #metrics: SchedulerMetrics;
  readonly #searches: SearchQueue;
  /** Loaded for the first pod with ResourceClaims. */
  #claims: ClaimBinder | undefined;
  #wake: (() => void) | undefined;

  constructor(context: ControllerContext, schedulerName: string) {
    this.#name = schedulerName;
    this.#metrics = new SchedulerMetrics(context, this.#queue, schedulerName);
    this.#searches = new SearchQueue(context.clock, (info) =>
      this.#inBackground(info, () => this.#placeWithDevices(info)),
    );
    this.#volumes = new VolumeBinder(context.client, context.clock);
    this.#ready = ReadySnapshot.of(context.client);
    this.#snapshot = this.#ready.snapshot;
    const signal = AbortSignal.any([context.signal, this.#ready.lead(this)]);
    this.#context = { ...context, signal };
  }

  /** The cluster state for the decision on one pod. */
  #viewFor(info: PodInfo): ClusterView {
    const { client } = this.#context;
    return viewFor(info, { client, snapshot: this.#snapshot, storage: this.#volumes.view() });
  }

  async run(): Promise<void> {
    const { client, signal, clock } = this.#context;
    const unsubscribes: (() => void)[] = [this.#metrics.start()];
    addVolumeIndexes(client);
    try {
      unsubscribes.push(
        ...this.#subscribe(),
        ...subscribeToStorage(client, this.#volumes, (event) => this.#onEvent(event)),
      );
      // Scheduling a pod before all others are known would overcommit nodes.
      await Promise.all([
        this.#ready.whenReady(signal),
        client.informer('Service').whenIndexed(signal),
        client.informer('Namespace').whenIndexed(signal),
        client.informer('RuntimeClass').whenIndexed(signal),
        client.informer('PersistentVolumeClaim').whenIndexed(signal),
        client.informer('PersistentVolume').whenIndexed(signal),
        replicatedVolumesOf(client).whenSynced(signal),
        ...STORAGE_KINDS.map((kind) => client.informer(kind).whenIndexed(signal)),
      ]);
      await this.#readWaiting();
      while (!signal.aborted) {
        const batch = this.#queue.take(BATCH_MAX, clock.monotonicMs());
        if (batch.length === 0) {
          await this.#idle();
          continue;
        }
        await this.#placeAll(batch);
      }
    } finally {
      for (const unsubscribe of unsubscribes) unsubscribe();
      this.#ready.leave(this);
    }
  }

  /**
   * Reads the pods that were waiting before. One that changes in the meantime is read twice, which
   * does no harm.
   */
  async #readWaiting(): Promise<void> {
    const { client, signal } = this.#context;
    const timeBudget = new TimeBudget(this.#context.clock);
    for (const key of this.#ready.waiting()) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      if (signal.aborted) return;
      const pod = client.informer('Pod').get(key);
      if (pod !== undefined) this.onPodChanged(pod, false);
    }
  }

  async #placeAll(batch: readonly PodInfo[]): Promise<void> {
    const { clock, signal } = this.#context;
    // The first pod is scheduled at once, and the event loop runs after the last.
    const timeBudget = new TimeBudget(clock);
    const endMs = clock.monotonicMs() + SEARCH_WAIT_MS;
    for (const info of batch) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      if (signal.aborted) return;
      if (info.pod.spec.resourceClaims) await this.#searches.add(info, endMs - clock.monotonicMs());
      else if (this.#isPending(info)) this.#place(info, undefined);
    }
    await timeBudget.yieldNow();
  }

  #subscribe(): (() => void)[] {
    const { client } = this.#context;
    return [
      client.informer('Node').subscribe(
        (event) => {
          if (event.type !== 'modified') this.#requeue(() => true);
          else
            this.#onEvent({ kind: 'node-updated', node: event.object, previous: event.previous });
        },
        undefined,
        CHANGES_ONLY,
      ),
      client
        .informer('Namespace')
        .subscribe(() => this.#onEvent({ kind: 'namespace-changed' }), undefined, CHANGES_ONLY),
      client
        .informer('RuntimeClass')
        .subscribe(
          () => this.#requeue(({ pod }) => pod.spec.hostUsers === false),
          undefined,
          CHANGES_ONLY,
        ),
    ];
  }

  onPodDeleted(pod: Pod, wasPlaced: boolean): void {
    this.#metrics.onPodDeleted(pod);
    const uid = pod.metadata.uid ?? '';
    this.#volumes.abandon(uid);
    this.#queue.delete(uid);
    if (wasPlaced) this.#onEvent({ kind: 'pod-left' });
  }

  onPodChanged(pod: Pod, wasPlaced: boolean): void {
    this.#metrics.onPodChanged(pod);
    const uid = pod.metadata.uid ?? '';
    const finished = isPodFinished(pod);
    if (finished || pod.spec.nodeName) {
      this.#queue.delete(uid);
      if (finished && wasPlaced) this.#onEvent({ kind: 'pod-left' });
      else if (!finished) this.#onEvent({ kind: 'pod-placed' });
      return;
    }
    if (this.#isOurs(pod)) {
      this.#queue.set(pod, this.#context.clock.monotonicMs());
      this.#wake?.();
    } else {
      this.#queue.delete(uid);
    }
  }

  onPodScaledDown(): void {
    this.#onEvent({ kind: 'pod-left' });
  }

  #isOurs(pod: Pod): boolean {
    return (
      (pod.spec.schedulerName ?? this.#name) === this.#name &&
      pod.metadata.deletionTimestamp === undefined &&
      (pod.spec.schedulingGates ?? []).length === 0
    );
  }

  #onEvent(event: ClusterEvent): void {
    const isHelped = this.#queue.size === 0 ? undefined : helpedBy(event);
    // Every status update of a bound pod causes a `pod-placed` event, and all these events help the
    // same pods. The topic lets the queue skip the repetitions.
    const topic = event.kind === 'pod-placed' ? event.kind : undefined;
    if (isHelped !== undefined) this.#requeue(isHelped, topic);
  }

  #requeue(isHelped: (info: PodInfo) => boolean, topic?: string): void {
    this.#queue.requeue(isHelped, this.#context.clock.monotonicMs(), topic);
    this.#wake?.();
  }

  /** Waits until a pod is due, one arrives, or the periodic retry is due. */
  #idle(): Promise<void> {
    const { clock, signal } = this.#context;
    const delayMs = Math.min(this.#queue.msToNext(clock.monotonicMs()) ?? SWEEP_MS, SWEEP_MS);
    return new Promise((resolve) => {
      const timer = clock.after(delayMs, () => {
        if (delayMs >= SWEEP_MS) this.#queue.requeue(() => true, clock.monotonicMs());
        done();
      });
      const done = () => {
        timer.cancel();
        signal.removeEventListener('abort', done);
        this.#wake = undefined;
        resolve();
      };
      signal.addEventListener('abort', done, { once: true });
      this.#wake = done;
      if (signal.aborted) done();
    });
  }

  /** Checked after yielding to the event loop: a deleted pod must not preempt others. */
  #isPending({ uid }: PodInfo): boolean {
    return !this.#context.signal.aborted && this.#queue.has(uid);
  }

  async #placeWithDevices(info: PodInfo): Promise<void> {
    if (!this.#isPending(info)) return;
    const { ClaimBinder } = await import('./devices/claim-binder.ts');
    this.#claims ??= new ClaimBinder(this.#context, (helps) =>
      this.#onEvent({ kind: 'devices-changed', helps }),
    );
    const devices = await this.#claims.plan(info.pod, possibleNodes(info, this.#viewFor(info)));
    if (!this.#isPending(info)) return;
    if (typeof devices === 'string') this.#awaitClaim(info, devices);
    else this.#place(info, devices);
    // A refused pod may be due again.
    this.#wake?.();
  }

  /**
   * As upstream, a pod that waits for a ResourceClaim is not marked as unschedulable: no further
   * node would help it, and whoever makes its claim may be about to update its status.
   */
  #awaitClaim(info: PodInfo, why: string): void {
    if (this.#snapshot.isPlaced(info.uid)) return;
    this.#snapshot.release(info.uid);
    this.#queue.wait(info.uid, this.#context.clock.monotonicMs());
    this.#context.events.event(subject(info.pod), 'Warning', 'FailedScheduling', why);
  }

  #place(info: PodInfo, devices: DevicePlans | undefined): void {
    // The pod's binding became visible after the batch was taken.
    if (this.#snapshot.isPlaced(info.uid)) return;
    const attempt = this.#metrics.begin(info.uid);
    const view = { ...this.#viewFor(info), devices };
    const decision = decide(info, view, { random: this.#context.random, search: this.#nodeSearch });
    attempt.decided();
    if (decision.kind === 'fits') {
      const plan = this.#planVolumes(info, decision.node, view.storage);
      this.#snapshot.assume(info, decision.node);
      this.#queue.bind(info.uid);
      void this.#inBackground(info, () =>
        attempt.binding(this.#bind(info, decision, { plan, devices })),
      );
    } else {
      recordRefusal(this.#context, info.pod, decision);
      const preemption = this.#preemption(info, view, decision);
      // Reserve the preempted resources for the preemptor (nominatedNodeName), so that no pod of
      // lower priority takes them first.
      if (preemption.kind === 'evict') this.#snapshot.reserve(info, preemption.node);
      attempt.refused(preemption.kind === 'evict' ? preemption.victims.length : 0);
      this.#queue.wait(info.uid, this.#context.clock.monotonicMs());
      void this.#inBackground(info, async () => {
        await refusePod(this.#context, info, { reason: decision.message, preemption });
        if (devices && preemption.kind === 'none')
          await this.#claims?.deallocate(info.pod, devices.movable);
      });
    }
  }

  #preemption(
    info: PodInfo,
    view: ClusterView,
    decision: Decision & { kind: 'unschedulable' },
  ): Preemption {
    const nominated = info.pod.status?.nominatedNodeName;
    const node = nominated === undefined ? undefined : this.#snapshot.node(nominated);
    const leaving = [...(node?.pods.values() ?? [])].some(
      (pod) => pod.priority < info.priority && pod.pod.metadata.deletionTimestamp !== undefined,
    );
    if (leaving) {
      const message = ' preemption: not eligible due to a terminating pod on the nominated node.';
      return { kind: 'none', message };
    }
    this.#snapshot.release(info.uid);
    return decidePreemption(info, view, { ...decision, search: this.#nodeSearch });
  }

  /** The volumes for the pod's claims on the chosen node; undefined if it has no claims. */
  #planVolumes(info: PodInfo, name: string, storage: StorageView): VolumePlan | undefined {
    if (info.claims.length === 0) return undefined;
    const node = this.#snapshot.node(name)?.node;
    const claims = claimsFor(info.pod, storage);
    const plan = node && claims.kind === 'usable' ? planVolumes(claims, node, storage) : undefined;
    invariant(typeof plan === 'object', 'a node that passed the filters can have the volumes', {
      pod: info.key,
      node: name,
    });
    this.#volumes.assume(info.uid, name, plan);
    return plan;
  }

  async #bind(
    info: PodInfo,
    decision: Decision & { kind: 'fits' },
    { plan, devices }: { plan: VolumePlan | undefined; devices: DevicePlans | undefined },
  ): Promise<void> {
    const { client, events, signal } = this.#context;
    const { namespace = '', name, uid } = info.pod.metadata;
    const { node } = decision;
    try {
      const placed = this.#snapshot.node(node)?.node;
      const claims = devices?.byNode.get(node);
      const writes = [
        ...(plan && placed ? [this.#volumes.bind(info.uid, placed, plan, signal)] : []),
        ...(typeof claims === 'object' ? [this.#claims?.bind(info.pod, claims)] : []),
      ];
      // Let both the volume writes and the claim writes settle before failing, so that neither is
      // still running when the pod is tried again.
      if (writes.length > 0) await Promise.allSettled(writes).then(() => Promise.all(writes));
      await client.bind({ namespace, name }, node, uid);
    } catch (error) {
      this.#snapshot.forget(info);
      throw error;
    } finally {
      // Requeue the pods that need disk space. The node may have reported this plan's space as used
      // while it also counted as promised, so they may have been refused wrongly.
      if (plan?.bytes) this.#onEvent(roomGained(this.#volumes.view()));
    }
    const text = `Successfully assigned ${namespace}/${name} to ${node}`;
    events.event(subject(info.pod), 'Normal', 'Scheduled', text);
    recordPlacement(this.#context, info.pod, decision);
  }

  /** Runs a search, or the writes of a decision; a failure returns the pod to the queue. */
  #inBackground(info: PodInfo, work: () => Promise<void>): Promise<void> {
    const { logger, signal, clock } = this.#context;
    return work().catch((error: unknown) => {
      if (signal.aborted) return;
      const facts = { pod: info.key, error };
      if (isConflict(error) || isNotFound(error)) logger.debug(facts, 'the pod changed meanwhile');
      else logger.warn(facts, `scheduling will be tried again: ${messageOf(error)}`);
      this.#queue.retry(info.uid, clock.monotonicMs());
      this.#wake?.();
    });
  }
}
