/** Arms, renews and releases the fencing leases of one node's pods. */

import { isConflict } from '../../../../src/client/errors.ts';
import type { Client } from '../../../../src/client/types.ts';
import { withDeadline } from '../../../../src/lib/async.ts';
import type { Clock, Timer } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import {
  LEASE_ANNOTATION,
  LEASE_CONDITION,
  LEASE_SECONDS_MAX,
  leaseOf,
  leasePatch,
  nodeInstance,
  requestedLeaseSeconds,
} from '../../../../src/resources/core/pod/fencing-lease.ts';
import type { Pod } from '../../../common/kinds.ts';
import { LABEL } from '../common/labels.ts';
import type { ContainerRuntime } from '../ports.ts';
import type { LeasedPod, Watchdogs } from './watchdog.ts';

export type LeaseKeeperComponents = {
  readonly client: Client;
  /** Resolves when the informers show every write that was committed before the call. */
  readonly readBarrier: (options: { readonly deadlineMs: number }) => Promise<void>;
  readonly watchdogs: Watchdogs;
  readonly runtime: Pick<ContainerRuntime, 'list'>;
  /** True while the pod agent has files from which it could run the pod after a restart. */
  readonly hasCheckpoint: (uid: string) => Promise<boolean>;
  readonly clock: Clock;
  readonly log: Logger;
};

type Lease = {
  readonly pod: LeasedPod;
  /**
   * While the lease is only `requested`, the leader does not rely on it, and the pod runs like any
   * other.
   */
  state:
    | { readonly kind: 'requested' }
    | { readonly kind: 'valid'; readonly deadlineMs: number }
    /** `expired` also covers a lease that this process has not renewed yet. */
    | { readonly kind: 'expired' }
    /** The pod has terminated, and has no watchdog any more. */
    | { readonly kind: 'ended' };
  /** One sync at a time; a slow one does not delay other leases. */
  syncing: boolean;
  /** The last error, which is logged once. */
  error?: string | undefined;
};

const RENEW_MS = 1000;
const BARRIER_DEADLINE_MS = 3000;
const LIST_DEADLINE_MS = 5000;

export class LeaseKeeper {
  readonly #components: LeaseKeeperComponents;
  readonly #nodeName: string;
  readonly #leases = new Map<string, Lease>();
  /** When the newest successful read barrier began, by the watchdogs' clock. */
  #readAtMs: number | undefined;
  #timer: Timer | undefined;
  /** Undefined unless the keeper runs. */
  #unsubscribe: (() => void) | undefined;

  constructor(components: LeaseKeeperComponents, nodeName: string) {
    this.#components = components;
    this.#nodeName = nodeName;
  }

  /** Must resolve before the pod agent starts. Rejects if the recorded leases cannot be read. */
  async start(): Promise<void> {
    const { client, watchdogs } = this.#components;
    for (const pod of await watchdogs.recorded()) this.#add(pod, 'expired');
    this.#unsubscribe = client.informer('Pod').subscribe(
      (event) => {
        if (event.type === 'deleted') this.#schedule(0);
        else this.#observe(event.object);
      },
      [LEASE_ANNOTATION, LEASE_CONDITION],
    );
  }

  /** Stops renewing. The watchdogs keep running, as the containers do. */
  stop(): void {
    this.#unsubscribe?.();
    this.#unsubscribe = undefined;
    this.#timer?.cancel();
  }

  hasLeases(): boolean {
    return this.#leases.size > 0;
  }

  /** False if the pod may have been replaced on another node. */
  mayRun(uid: string): boolean {
    const state = this.#leases.get(uid)?.state;
    if (state === undefined || state.kind === 'requested') return true;
    return state.kind === 'valid' && this.#components.watchdogs.nowMs() < state.deadlineMs;
  }

  /** True if the lease is valid but its watchdog has exited. The next renewal starts another. */
  lacksWatchdog(uid: string): boolean {
    const lease = this.#leases.get(uid);
    return lease?.state.kind === 'valid' && !this.#components.watchdogs.isRunning(lease.pod);
  }

  #observe(pod: Pod): void {
    const { namespace = '', name, uid = '' } = pod.metadata;
    if (pod.spec.nodeName !== this.#nodeName || this.#leases.has(uid)) return;
    const key = { namespace, name, uid };
    if (leaseOf(pod) !== undefined) this.#add(key, 'expired');
    else if (requestedLeaseSeconds(pod) !== undefined) this.#add(key, 'requested');
  }

  #add(pod: LeasedPod, kind: 'requested' | 'expired'): void {
    this.#leases.set(pod.uid, { pod, state: { kind }, syncing: false });
    this.#schedule(0);
  }

  #schedule(delayMs: number): void {
    if (this.hasLeases())
      this.#timer ??= this.#components.clock.after(delayMs, () => void this.#tick());
  }

  async #tick(): Promise<void> {
    const { readBarrier, watchdogs, log } = this.#components;
    this.#timer = undefined;
    const due = [...this.#leases.values()].filter(
      (lease) => lease.state.kind !== 'ended' || this.#podOf(lease) === undefined,
    );
    if (due.length === 0) return;
    this.#schedule(RENEW_MS);
    const beganMs = watchdogs.nowMs();
    let readAtMs: number | undefined;
    try {
      await readBarrier({ deadlineMs: BARRIER_DEADLINE_MS });
      // Barriers can overlap. One that finishes late must not move deadlines back.
      readAtMs = Math.max(this.#readAtMs ?? beganMs, beganMs);
      this.#readAtMs = readAtMs;
    } catch (error) {
      log.debug({ error: messageOf(error) }, 'fencing leases not renewed');
    }
    if (this.#unsubscribe === undefined) return;
    for (const lease of due) void this.#sync(lease, readAtMs);
  }

  /** `readAtMs` is undefined without a quorum. Never rejects. */
  async #sync(lease: Lease, readAtMs: number | undefined): Promise<void> {
    const { watchdogs, log } = this.#components;
    const { uid, namespace, name } = lease.pod;
    if (lease.syncing || this.#leases.get(uid) !== lease) return;
    lease.syncing = true;
    const facts = { pod: `${namespace}/${name}` };
    try {
      if (lease.state.kind === 'valid' && !this.mayRun(uid)) {
        lease.state = { kind: 'expired' };
        log.warn(facts, 'fencing lease expired: the watchdog kills the pod');
      }
      const { kind } = lease.state;
      if (kind === 'valid' || kind === 'expired') await watchdogs.ensure(lease.pod);
      if (readAtMs === undefined) return;
      const pod = this.#podOf(lease);
      if (pod === undefined || hasEnded(pod)) await this.#release(lease);
      else await this.#renew(lease, pod, readAtMs);
      lease.error = undefined;
    } catch (error) {
      if (isConflict(error) || lease.error === messageOf(error)) return;
      lease.error = messageOf(error);
      log.warn({ ...facts, error: lease.error }, 'fencing lease not synced, retrying');
    } finally {
      lease.syncing = false;
    }
  }

  async #renew(lease: Lease, pod: Pod, readAtMs: number): Promise<void> {
    const { client, watchdogs, clock } = this.#components;
    const stored = leaseOf(pod);
    const seconds = stored?.seconds ?? requestedLeaseSeconds(pod) ?? LEASE_SECONDS_MAX;
    const instance = nodeInstance(client.informer('Node').get({ name: this.#nodeName }));
    const writeArmed = async (current: Pod) => {
      const patch = leasePatch(current, { state: 'Armed', seconds, instance }, clock.nowMs());
      await client.patch('Pod', lease.pod, patch, { subresource: 'status' });
    };
    // The leader may be about to delete the pod. Both writes have the pod's resourceVersion as a
    // precondition, so only one succeeds.
    if (stored?.state === 'Revoked') await writeArmed(pod);
    const deadlineMs = readAtMs + seconds * 1000;
    watchdogs.setDeadline(lease.pod, deadlineMs);
    await watchdogs.ensure(lease.pod);
    // SIGTERM may have ended the watchdog already; the next renewal starts another.
    if (!watchdogs.isRunning(lease.pod)) return;
    lease.state = { kind: 'valid', deadlineMs };
    const latest = this.#podOf(lease);
    if (latest !== undefined && leaseOf(latest)?.instance !== instance) await writeArmed(latest);
  }

  /**
   * Releases the lease of a pod that has ended. The watchdog is stopped only when no container runs
   * any more. The lease's record is removed only when the pod's checkpoint is gone.
   */
  async #release(lease: Lease): Promise<void> {
    const { runtime, watchdogs, hasCheckpoint, clock } = this.#components;
    const { uid } = lease.pod;
    if (lease.state.kind !== 'ended') {
      // Expire the lease first, so that no container can start after the list below.
      if (lease.state.kind === 'valid') lease.state = { kind: 'expired' };
      const containers = await withDeadline(
        (signal) => runtime.list(`${LABEL.podUid}=${uid}`, signal),
        { deadlineMs: LIST_DEADLINE_MS, clock, what: 'listing containers' },
      );
      if (containers.some(({ state }) => state === 'running')) return;
      watchdogs.stop(lease.pod);
      lease.state = { kind: 'ended' };
    }
    if (this.#podOf(lease) !== undefined || (await hasCheckpoint(uid))) return;
    await watchdogs.forget(lease.pod);
    this.#leases.delete(uid);
  }

  #podOf(lease: Lease): Pod | undefined {
    const pod = this.#components.client.informer('Pod').get(lease.pod);
    const isSame = pod?.metadata.uid === lease.pod.uid && pod.spec.nodeName === this.#nodeName;
    return isSame ? pod : undefined;
  }
}

/** True for a terminal phase, and for a force-deleted pod that only finalizers keep. */
function hasEnded({ metadata, status }: Pod): boolean {
  const phase = status?.phase;
  return phase === 'Succeeded' || phase === 'Failed' || metadata.deletionGracePeriodSeconds === 0;
}
