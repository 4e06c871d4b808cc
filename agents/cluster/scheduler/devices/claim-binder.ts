/** Reads devices from informers, and writes the planned allocations and reservations to claims. */

import { isTransient } from '../../../../src/client/errors.ts';
import { keyOf } from '../../../../src/client/keys.ts';
import type { InformerEvent } from '../../../../src/client/types.ts';
import { sleep } from '../../../../src/lib/async.ts';
import { runYielding } from '../../../../src/lib/event-loop/time-budget.ts';
import { KeyedMutex } from '../../../../src/lib/keyed-mutex.ts';
import {
  CLAIM_FINALIZER,
  claimNamesOf,
  deviceId,
  isReservedForPod,
  withConsumer,
} from '../../../../src/resources/common/device-claims.ts';
import { sameMeaning } from '../../../../src/resources/common/equality.ts';
import type {
  AllocationResult,
  Node,
  Pod,
  ResourceClaim,
  ResourceSlice,
} from '../../../common/kinds.ts';
import type { ControllerContext } from '../../common/controller.ts';
import {
  addTaintIndexes,
  ruleTaintsOf,
  type TaintSources,
  taintsOf,
} from '../../common/device-taints.ts';
import { type DevicePlan, type DevicePlans, type DeviceView, planDevices } from './plan-devices.ts';
import { poolId } from './pools.ts';

/**
 * Called after a change that may make waiting pods with claims schedulable. `helps` selects those
 * pods.
 */
type Listener = (helps: (pod: Pod) => boolean) => void;

const BY_DEVICE = 'scheduler/device';
const BY_NODE = 'scheduler/node';
const BY_POOL = 'scheduler/pool';
const REPEAT_MS = 1_000;
const EVERY_POD = () => true;

const deviceIndex = ({ status }: ResourceClaim) => takenBy(status?.allocation);
const nodeIndex = ({ spec }: ResourceSlice) => [spec.nodeName ?? ''];
const poolIndex = (slice: ResourceSlice) => [poolId(slice)];

export class ClaimBinder {
  readonly #context: ControllerContext;
  readonly #onChange: Listener;
  readonly #taints: TaintSources;
  readonly #assumed = new Set<DevicePlan>();
  /** Serializes the writes to each claim. Pods that share a claim would otherwise conflict. */
  readonly #writes = new KeyedMutex();

  /** Follows the informers until the context's signal fires. */
  constructor(context: ControllerContext, onChange: Listener) {
    this.#context = context;
    this.#onChange = onChange;
    const { client, signal } = context;
    signal.throwIfAborted();
    const claims = client.informer('ResourceClaim');
    const slices = client.informer('ResourceSlice');
    claims.addIndex(BY_DEVICE, deviceIndex);
    slices.addIndex(BY_NODE, nodeIndex);
    slices.addIndex(BY_POOL, poolIndex);
    this.#taints = { rules: client.informer('DeviceTaintRule'), slices };
    addTaintIndexes(this.#taints);
    const changes = { changesOnly: true };
    for (const unsubscribe of [
      claims.subscribe((event) => onChange(helpedByClaim(event)), undefined, changes),
      slices.subscribe(() => onChange(EVERY_POD), undefined, changes),
      this.#taints.rules.subscribe(() => onChange(EVERY_POD), undefined, changes),
      client.informer('DeviceClass').subscribe(() => onChange(EVERY_POD), undefined, changes),
    ]) {
      signal.addEventListener('abort', unsubscribe, { once: true });
    }
  }

  /**
   * Plans the pod's claims on `nodes`, or returns why it must wait for a claim. No other plan may
   * be made or bound until this resolves.
   */
  async plan(pod: Pod, nodes: readonly Node[]): Promise<DevicePlans | string> {
    const { client, clock, signal } = this.#context;
    for (const kind of [
      'ResourceClaim',
      'ResourceSlice',
      'DeviceClass',
      'DeviceTaintRule',
    ] as const) {
      await client.informer(kind).whenIndexed(signal);
    }
    return runYielding(planDevices(pod, nodes, this.#view()), clock);
  }

  /** Assumes the plan at once, and resolves when each claim is allocated and reserved for the pod. */
  async bind(pod: Pod, plan: DevicePlan): Promise<void> {
    this.#assumed.add(plan);
    try {
      for (const entry of plan) {
        const unlock = await this.#writes.take(entry.claim.metadata.uid ?? '');
        await this.#reserve(pod, entry).finally(unlock);
      }
    } catch (error) {
      // Requeue the pods that were refused because this plan's devices were assumed to be taken.
      this.#onChange(EVERY_POD);
      throw error;
    } finally {
      this.#assumed.delete(plan);
    }
  }

  /** Deallocates the claims of an unschedulable pod, so that its next attempt can choose again. */
  async deallocate(pod: Pod, claims: readonly ResourceClaim[]): Promise<void> {
    const { client } = this.#context;
    const assumed = new Set([...this.#assumed].flat().map(({ claim }) => claim.metadata.uid));
    for (const claim of claims.filter(({ metadata }) => !assumed.has(metadata.uid))) {
      // Stop if the pod is bound: an earlier binding may have succeeded after its timeout.
      if ((await client.get('Pod', pod.metadata)).spec.nodeName) return;
      await client.updateStatus('ResourceClaim', { ...claim, status: {} });
    }
  }

  #view(): DeviceView {
    const { client } = this.#context;
    const assumed = [...this.#assumed].flat();
    const taken = new Set(assumed.flatMap(({ allocation }) => takenBy(allocation)));
    return {
      nowMs: this.#context.clock.nowMs(),
      claim: (namespace, name) => {
        const claim = client.informer('ResourceClaim').get({ namespace, name });
        const pending = assumed.find((entry) => entry.claim.metadata.uid === claim?.metadata.uid);
        if (claim === undefined || pending === undefined) return claim;
        return { ...claim, status: { allocation: pending.allocation, ...claim.status } };
      },
      deviceClass: (name) => client.informer('DeviceClass').get({ name }),
      isTaken: (id) => taken.has(id) || this.#isAllocated(id),
      ruleTaintsOf: (device) => ruleTaintsOf(this.#taints, device),
      taintsOf: (device) => taintsOf(this.#taints, device),
      slicesOfNode: (name) => client.informer('ResourceSlice').byIndex(BY_NODE, name),
      slicesOfPool: (id) => client.informer('ResourceSlice').byIndex(BY_POOL, id),
    };
  }

  #isAllocated(id: string): boolean {
    return this.#context.client.informer('ResourceClaim').byIndex(BY_DEVICE, id).length > 0;
  }

  async #reserve(pod: Pod, { claim: { metadata }, allocation }: DevicePlan[number]): Promise<void> {
    const { client } = this.#context;
    const changed = () =>
      new Error(`resourceclaim "${metadata.name}" or its devices changed meanwhile`);
    let claim = client.informer('ResourceClaim').get(metadata);
    if (claim === undefined || claim.metadata.uid !== metadata.uid) throw changed();
    if (claim.status?.allocation !== undefined) {
      if (!sameMeaning(claim.status.allocation, allocation)) throw changed();
      if (!isReservedForPod(claim, pod)) await this.#writeStatus(withConsumer(claim, pod));
      return;
    }
    const finalizers = [...new Set([...(claim.metadata.finalizers ?? []), CLAIM_FINALIZER])];
    claim = await client.update('ResourceClaim', {
      ...claim,
      metadata: { ...claim.metadata, finalizers },
    });
    if (takenBy(allocation).some((id) => this.#isAllocated(id))) throw changed();
    await this.#writeStatus(withConsumer({ ...claim, status: { allocation } }, pod));
  }

  /** A write that timed out may still commit: its devices stay assumed until the outcome is known. */
  async #writeStatus(claim: ResourceClaim): Promise<void> {
    const { client, clock, logger, signal } = this.#context;
    for (;;) {
      try {
        await client.updateStatus('ResourceClaim', claim);
        return;
      } catch (error) {
        if (!isTransient(error)) throw error;
        logger.warn({ claim: keyOf(claim), error }, 'failed to write an allocation, retrying');
        await sleep(REPEAT_MS, clock, signal);
      }
    }
  }
}

/** The ids of the devices that an allocation takes from others. */
function takenBy(allocation: AllocationResult | undefined): readonly string[] {
  const { results = [] } = allocation?.devices ?? {};
  return results.filter(({ adminAccess }) => !adminAccess).map(deviceId);
}

/** Freed devices can help any pod; other changes only the pods of that claim. */
function helpedByClaim(event: InformerEvent<ResourceClaim>): (pod: Pod) => boolean {
  const before = event.type === 'modified' ? event.previous : event.object;
  const after = event.type === 'deleted' ? undefined : event.object;
  if (before.status?.allocation && !after?.status?.allocation) return EVERY_POD;
  const { namespace, name } = event.key;
  return (pod) => pod.metadata.namespace === namespace && claimNamesOf(pod).includes(name);
}
