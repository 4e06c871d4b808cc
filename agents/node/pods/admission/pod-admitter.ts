/**
 * The node's own word on the pods that name it: each is judged when it comes, beside those that are there already, and again when the
 * agent starts anew, the oldest first. A critical pod that lacks only room makes others end.
 */

import { quantityOf } from '../../../../src/resources/common/quantity.ts';
import { withTimeout } from '../common/deadlines.ts';
import { graceSecondsOf, uidOf } from '../common/pod-spec.ts';
import type { PodServices } from '../deps.ts';
import type { EvictionOrder } from '../eviction/eviction.ts';
import { isSpared } from '../eviction/rank.ts';
import type { Node, Pod } from '../kinds.ts';
import type { PodRecord } from '../record.ts';
import { podRefusal } from '../security/security-context.ts';
import {
  type Misfit,
  misfitsOf,
  type Room,
  refusalText,
  requestsOf,
  type Tenant,
  tenantOf,
} from './fit.ts';
import { preemptedFor } from './preemption.ts';

/** Reason and message of the pod's status. */
export type Refusal = { readonly reason: string; readonly message: string };

/** Resolves with why the pod is not taken on, or undefined once there is room for it. Rejects when the signal fires. */
export type Verdict = (signal: AbortSignal) => Promise<Refusal | undefined>;

export type AdmitterPorts = Pick<PodServices, 'objects' | 'client' | 'clock' | 'settings'> & {
  /** Resolves when the pod has ended, or will not in time. */
  readonly end: (pod: Pod, order: EvictionOrder, signal: AbortSignal) => Promise<void>;
};

const TAKEN: Verdict = async () => undefined;
const PREEMPTED = 'Preempted in order to admit critical pod';
const PREEMPTED_CONDITION = 'Pod was preempted by Kubelet to accommodate a critical pod.';

export class PodAdmitter {
  readonly #ports: AdmitterPorts;
  /** Pods that hold a place, by uid. */
  readonly #tenants = new Map<string, Tenant>();

  constructor(ports: AdmitterPorts) {
    this.#ports = ports;
  }

  /** Judges a pod at once, so that those that came earlier go before it. `kept`: it was taken on before, and goes on whatever has changed. */
  enter(pod: Pod, { kept = false }: { readonly kept?: boolean } = {}): Verdict {
    const phase = pod.status?.phase;
    if (phase === 'Succeeded' || phase === 'Failed') return TAKEN;
    const tenant = tenantOf(pod);
    const node = this.#ports.objects.node(this.#ports.settings.nodeName);
    const isLeft = kept || pod.metadata.deletionTimestamp !== undefined;
    const misfits = isLeft ? [] : this.#misfits(tenant, this.#room(node));
    if (misfits.length === 0) {
      this.#tenants.set(uidOf(pod), tenant);
      return TAKEN;
    }
    let verdict: Promise<Refusal | undefined> | undefined;
    return (signal) => {
      verdict ??= this.#settle(tenant, misfits, signal).catch((error: unknown) => {
        verdict = undefined;
        throw error;
      });
      return verdict;
    };
  }

  /** A newer version of a pod, which may ask for more or less. */
  changed(pod: Pod): void {
    const uid = uidOf(pod);
    if (this.#tenants.has(uid)) this.#tenants.set(uid, tenantOf(pod));
  }

  /** Nothing of the pod runs any more. To be told before the API is: the scheduler gives its place away at once. */
  leave(uid: string): void {
    this.#tenants.delete(uid);
  }

  async #settle(
    tenant: Tenant,
    found: readonly Misfit[],
    signal: AbortSignal,
  ): Promise<Refusal | undefined> {
    const { pod } = tenant;
    let misfits = found;
    if (misfits.every((one) => one.kind === 'predicate' && one.name === 'NodeAffinity')) {
      // 1. The node gets a label. 2. A pod comes here for it. 3. The pod is heard of before the label.
      misfits = this.#misfits(tenant, this.#room(await this.#latestNode(signal)));
    }
    const lacks = misfits.flatMap((one) => (one.kind === 'resource' ? one : []));
    const others = misfits.filter(({ kind }) => kind !== 'resource');
    // Room is made for a critical pod; only what else stands against it counts.
    const [first] = isSpared(pod) ? others : misfits;
    if (first !== undefined) return refusalText(first);
    const ended = preemptedFor(pod, this.#beside(pod), lacks);
    if (ended === undefined) return unrecovered(lacks);
    this.#tenants.set(uidOf(pod), tenant);
    await Promise.all(ended.map((one) => this.#preempt(one.pod, signal)));
    return undefined;
  }

  #preempt(pod: Pod, signal: AbortSignal): Promise<void> {
    const graceSeconds = graceSecondsOf(pod);
    const order = { reason: 'Preempting', message: PREEMPTED, disruption: PREEMPTED_CONDITION };
    return this.#ports.end(pod, { ...order, graceSeconds }, signal);
  }

  #misfits(tenant: Tenant, room: Room): Misfit[] {
    return misfitsOf(tenant, this.#beside(tenant.pod), room);
  }

  #beside(pod: Pod): readonly Tenant[] {
    const uid = uidOf(pod);
    return [...this.#tenants].flatMap(([other, tenant]) => (other === uid ? [] : tenant));
  }

  #room(node: Node | undefined): Room {
    const { cpuMilli, memoryBytes } = this.#ports.settings.allocatable;
    const own = { cpu: `${cpuMilli}m`, memory: memoryBytes };
    const texts = Object.entries(node?.status?.allocatable ?? own);
    const amounts = new Map(texts.map(([name, text]) => [name, quantityOf(text)]));
    return { node, allocatable: requestsOf(amounts) };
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

function unrecovered(lacks: readonly Extract<Misfit, { kind: 'resource' }>[]): Refusal {
  const missing = lacks.map(
    ({ name, requested, used, capacity }) =>
      `(res: ${name}, q: ${requested - (capacity - used)}), `,
  );
  const why = `no set of running pods found to reclaim resources: [${missing.join('')}]`;
  const message = `Unexpected error while attempting to recover from admission failure: preemption: error finding a set of pods to preempt: ${why}`;
  return { reason: 'UnexpectedAdmissionError', message };
}

/**
 * Why it does not; undefined when it does, and for a pod that is over or ends. What cannot be run here is refused before room is made for it.
 * Rejects when the signal fires.
 */
export async function refusalOf(
  services: Pick<PodServices, 'refusal' | 'settings'>,
  { pod, lifecycle }: PodRecord,
  verdict: Verdict,
  signal: AbortSignal,
): Promise<Refusal | undefined> {
  if (lifecycle.kind !== 'active') return undefined;
  const isNew = pod.status?.startTime === undefined;
  const refusal = podRefusal(pod, services.settings) ?? (isNew ? services.refusal(pod) : undefined);
  return refusal ?? (await verdict(signal));
}
