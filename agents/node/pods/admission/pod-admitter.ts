/**
 * Kubelet admission. Each pod is checked against those already admitted, and again, oldest first,
 * when the agent restarts. A critical pod that lacks only resources preempts others. A pod that
 * needs what a deleted pod still holds waits for it.
 */

import { abortableWait } from '../../../../src/lib/async.ts';
import { isConditionTrue } from '../../../../src/resources/common/conditions.ts';
import { quantityOf } from '../../../../src/resources/common/quantity.ts';
import { qosClassOf } from '../../../../src/resources/core/pod/qos.ts';
import { sameResources, withResourcesOf } from '../../../../src/resources/core/pod/resize.ts';
import type { Node, Pod } from '../../../common/kinds.ts';
import { withTimeout } from '../common/deadlines.ts';
import { graceSecondsOf, uidOf } from '../common/pod-spec.ts';
import { isStatic } from '../common/static-pods.ts';
import type { PodServices } from '../deps.ts';
import { isCriticalPod } from '../eviction/rank.ts';
import { checkPodSupported } from '../security/security-context.ts';
import type { EvictionOrder, Rejection, ResizePending } from '../state/pod.ts';
import type { PodRecord } from '../state/record.ts';
import {
  checkResize,
  failedPredicates,
  type NodeInfo,
  type PodInfo,
  type PredicateFailure,
  podInfoOf,
  rejectionFor,
  requestsOf,
} from './fit.ts';
import { selectVictims } from './preemption.ts';

/** Resolves with the rejection, or undefined once the pod is admitted. Rejects on abort. */
export type Admission = (signal: AbortSignal) => Promise<Rejection | undefined>;

export type AdmitterPorts = Pick<PodServices, 'objects' | 'client' | 'clock' | 'settings'> & {
  readonly devices: Pick<PodServices['devices'], 'holds'>;
  /** Passes a pod to its actor. While a resize is pending, `pod` has the earlier resources. */
  readonly deliver: (pod: Pod, resizePending: ResizePending | undefined) => void;
  /** Evicts a pod and waits until it has terminated or the wait times out. */
  readonly evict: (pod: Pod, order: EvictionOrder, signal: AbortSignal) => Promise<void>;
};

const ADMITTED: Admission = async () => undefined;
const PREEMPTED = 'Preempted in order to admit critical pod';
const PREEMPTED_CONDITION = 'Pod was preempted by Kubelet to accommodate a critical pod.';

export class PodAdmitter {
  readonly #ports: AdmitterPorts;
  /** Admitted pods by uid. */
  readonly #admitted = new Map<string, PodInfo>();
  /** The uids of admitted pods that the API no longer shows. */
  readonly #missing = new Set<string>();
  /**
   * The uids of admitted pods that wait for a `#missing` pod to end, and so have no containers yet.
   */
  readonly #waiting = new Set<string>();
  /** Resolves when a `#missing` pod has ended or has reappeared in the API. */
  #missingChanged = Promise.withResolvers<void>();
  /** The desired versions of pods whose resize is pending, by uid, the oldest first. */
  readonly #resizes = new Map<string, Pod>();

  constructor(ports: AdmitterPorts) {
    this.#ports = ports;
  }

  /**
   * Checks a pod synchronously, so that earlier pods win. `kept`: the pod was admitted before and
   * is not checked again.
   */
  admit(pod: Pod, { kept = false }: { readonly kept?: boolean } = {}): Admission {
    const phase = pod.status?.phase;
    if (phase === 'Succeeded' || phase === 'Failed') return ADMITTED;
    const podInfo = podInfoOf(pod);
    const node = this.#ports.objects.node(this.#ports.settings.nodeName);
    const skipChecks = kept || pod.metadata.deletionTimestamp !== undefined;
    const failures = skipChecks ? [] : this.#failures(podInfo, this.#nodeInfo(node));
    if (failures.length === 0) {
      this.#admitted.set(uidOf(pod), podInfo);
      const mayWait = !skipChecks && this.#missing.size > 0;
      return mayWait ? (signal) => this.#awaitPredecessors(podInfo, signal) : ADMITTED;
    }
    let admission: Promise<Rejection | undefined> | undefined;
    return (signal) => {
      admission ??= this.#recover(podInfo, failures, signal).catch((error: unknown) => {
        admission = undefined;
        throw error;
      });
      return admission;
    };
  }

  /** True while a pod has resources of the node. */
  holds(uid: string): boolean {
    return this.#admitted.has(uid);
  }

  /** Takes a new version of a pod, allocates its resize if that fits, and calls `deliver`. */
  changed(pod: Pod): void {
    this.#notMissing(uidOf(pod));
    if (this.#allocate(pod)) this.retryResizes();
  }

  /**
   * Stops counting a pod that the API no longer shows, until `changed` shows it again. The scheduler
   * gives its resources away at once, so a successor waits for them and does not fail.
   */
  missing(uid: string): void {
    if (this.#admitted.has(uid)) this.#missing.add(uid);
  }

  /** Checks the pending resizes again: by priority, then Guaranteed pods, then the oldest. */
  retryResizes(): void {
    const rank = (pod: Pod) =>
      2 * (pod.spec.priority ?? 0) + Number(qosClassOf(pod) === 'Guaranteed');
    for (const pod of [...this.#resizes.values()].sort((a, b) => rank(b) - rank(a)))
      this.#allocate(pod);
  }

  /**
   * Releases a terminated pod's resources. Call it before the final status is written, after which
   * the scheduler reuses them.
   */
  release(uid: string): void {
    this.#resizes.delete(uid);
    this.#notMissing(uid);
    if (this.#admitted.delete(uid)) this.retryResizes();
  }

  #notMissing(uid: string): void {
    if (!this.#missing.delete(uid)) return;
    this.#missingChanged.resolve();
    this.#missingChanged = Promise.withResolvers();
  }

  /** Resolves once the pod also fits beside the missing pods, whose containers are stopping. */
  async #awaitPredecessors(podInfo: PodInfo, signal: AbortSignal): Promise<undefined> {
    const uid = uidOf(podInfo.pod);
    this.#waiting.add(uid);
    try {
      while (this.#mustWait(podInfo)) await abortableWait(this.#missingChanged.promise, signal);
    } finally {
      this.#waiting.delete(uid);
    }
  }

  #mustWait(podInfo: PodInfo): boolean {
    const { objects, settings } = this.#ports;
    // Ignore missing pods that are themselves waiting. Such a pod ends only after its own wait, so
    // two of them would wait for each other forever.
    const stopping = [...this.#missing].flatMap((uid) =>
      this.#waiting.has(uid) ? [] : (this.#admitted.get(uid) ?? []),
    );
    if (stopping.length === 0) return false;
    const all = [...this.#otherPods(podInfo.pod), ...stopping];
    return failedPredicates(podInfo, all, this.#nodeInfo(objects.node(settings.nodeName))).some(
      ({ kind, name }) => kind === 'resource' || name === 'NodePorts',
    );
  }

  /** Returns true if the pod's allocation has changed. */
  #allocate(pod: Pod): boolean {
    const { objects, settings, deliver } = this.#ports;
    const uid = uidOf(pod);
    const allocated = this.#admitted.get(uid);
    const desired = podInfoOf(pod);
    const isResize = allocated !== undefined && !sameResources(pod.spec, allocated.pod.spec);
    if (isResize) {
      const nodeInfo = this.#nodeInfo(objects.node(settings.nodeName));
      const pending = checkResize({ allocated, desired }, this.#otherPods(pod), nodeInfo);
      if (pending) {
        this.#resizes.set(uid, pod);
        deliver(withResourcesOf(pod, allocated.pod), pending);
        return false;
      }
    }
    this.#resizes.delete(uid);
    if (allocated) this.#admitted.set(uid, desired);
    deliver(pod, undefined);
    return isResize;
  }

  async #recover(
    podInfo: PodInfo,
    found: readonly PredicateFailure[],
    signal: AbortSignal,
  ): Promise<Rejection | undefined> {
    const { pod } = podInfo;
    let failures = found;
    if (failures.every((one) => one.kind === 'predicate' && one.name === 'NodeAffinity')) {
      // The pod may have been bound because of a new Node label that the Node informer has not seen
      // yet. Check again with the Node from the API.
      failures = this.#failures(podInfo, this.#nodeInfo(await this.#latestNode(signal)));
    }
    const shortages = failures.flatMap((one) => (one.kind === 'resource' ? one : []));
    const others = failures.filter(({ kind }) => kind !== 'resource');
    // A critical pod gets resources by preemption, so only the other predicates reject it.
    const [first] = isCriticalPod(pod) ? others : failures;
    if (first !== undefined) return rejectionFor(first);
    const victims = selectVictims(pod, this.#otherPods(pod), shortages);
    if (victims === undefined) return preemptionFailure(shortages);
    this.#admitted.set(uidOf(pod), podInfo);
    await Promise.all(victims.map((one) => this.#preempt(one.pod, signal)));
    return this.#awaitPredecessors(podInfo, signal);
  }

  #preempt(pod: Pod, signal: AbortSignal): Promise<void> {
    const graceSeconds = graceSecondsOf(pod);
    const order = { reason: 'Preempting', message: PREEMPTED, disruption: PREEMPTED_CONDITION };
    return this.#ports.evict(pod, { ...order, graceSeconds }, signal);
  }

  #failures(podInfo: PodInfo, nodeInfo: NodeInfo): PredicateFailure[] {
    const { pod } = podInfo;
    // After a restart, a device plugin's resource has no allocatable until the plugin registers. So
    // a pod that already holds its devices is not rejected for that resource.
    return failedPredicates(podInfo, this.#otherPods(pod), this.#offeredTo(pod, nodeInfo)).filter(
      ({ kind, name }) => kind !== 'resource' || !this.#ports.devices.holds(uidOf(pod), name),
    );
  }

  /**
   * Adds the memory reserved for the runtime's cost of pods back to allocatable, for a pod that
   * already has its place on the node. The reserve should only keep new pods away. It grows with
   * `podsMax`, and release 0.4.0 had none, so a pod that has run or that a scheduler has bound may
   * have been placed under a larger allocatable. Static pods always get the extra memory, because
   * nothing shows whether they have run.
   */
  #offeredTo(pod: Pod, nodeInfo: NodeInfo): NodeInfo {
    const { runtimeReserveBytes = 0, allocatable: own } = this.#ports.settings;
    const memory = nodeInfo.allocatable.get('memory');
    const hasPlace =
      pod.status?.startTime !== undefined || isConditionTrue(pod, 'PodScheduled') || isStatic(pod);
    if (!hasPlace || memory === undefined) return nodeInfo;
    // After a restart the Node's allocatable may still reflect an earlier, larger reserve.
    const offered = Math.max(memory, own.memoryBytes + runtimeReserveBytes);
    return { ...nodeInfo, allocatable: new Map(nodeInfo.allocatable).set('memory', offered) };
  }

  #otherPods(pod: Pod): readonly PodInfo[] {
    const uid = uidOf(pod);
    return [...this.#admitted].flatMap(([other, podInfo]) =>
      other === uid || this.#missing.has(other) ? [] : podInfo,
    );
  }

  #nodeInfo(node: Node | undefined): NodeInfo {
    const { nodeName: name, initialLabels: labels, allocatable, podsMax } = this.#ports.settings;
    const { cpuMilli, memoryBytes } = allocatable;
    const own = { cpu: `${cpuMilli}m`, memory: memoryBytes };
    // Prefer the local pod limit: after a restart the Node may still show the former one.
    const pods = podsMax === undefined ? {} : { pods: podsMax };
    const texts = Object.entries({ ...(node?.status?.allocatable ?? own), ...pods });
    const amounts = new Map(texts.map(([name, text]) => [name, quantityOf(text)]));
    const initialNode = { metadata: { name, labels }, spec: {} };
    return { node, initialNode, allocatable: requestsOf(amounts) };
  }

  async #latestNode(signal: AbortSignal): Promise<Node | undefined> {
    const { client, clock, objects, settings } = this.#ports;
    const name = settings.nodeName;
    const asked = withTimeout('api', { clock, signal }, () => client.get('Node', { name }));
    return asked.catch(() => {
      signal.throwIfAborted();
      return objects.node(name);
    });
  }
}

function preemptionFailure(
  shortages: readonly Extract<PredicateFailure, { kind: 'resource' }>[],
): Rejection {
  const missing = shortages.map(
    ({ name, requested, used, capacity }) =>
      `(res: ${name}, q: ${requested - (capacity - used)}), `,
  );
  const why = `no set of running pods found to reclaim resources: [${missing.join('')}]`;
  const message = `Unexpected error while attempting to recover from admission failure: preemption: error finding a set of pods to preempt: ${why}`;
  return { reason: 'UnexpectedAdmissionError', message };
}

/**
 * Runs all admission checks; undefined for an admitted or terminal pod. Preemption comes last, so
 * that an unsupported pod evicts nobody. Rejects on abort.
 */
export async function admitPod(
  services: Pick<PodServices, 'refusal' | 'settings'>,
  { pod, lifecycle }: PodRecord,
  admission: Admission,
  signal: AbortSignal,
): Promise<Rejection | undefined> {
  if (lifecycle.kind !== 'active') return undefined;
  const isNew = pod.status?.startTime === undefined;
  const refusal =
    checkPodSupported(pod, services.settings) ?? (isNew ? services.refusal(pod) : undefined);
  return refusal ?? (await admission(signal));
}
