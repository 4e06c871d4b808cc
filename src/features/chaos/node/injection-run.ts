/**
 * Takes one Injection through its life on this node: creates the fault's lease, injects the fault,
 * ends it, and reports the outcome. src/faults/README.md describes leases and their watchdog.
 */

import { createHash } from 'node:crypto';
import { readBootId } from '../../../extension/disruption/boot-id.ts';
import { bootMs, CONFIRMATION_MS, createLease, type Lease } from '../../../faults/lease.ts';
import { abortableWait, withDeadline } from '../../../lib/async.ts';
import type { Timer } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { counter } from '../../../lib/instruments.ts';
import { savedCounters } from '../faults/saved-counters.ts';
import type {
  EndReason,
  ExperimentReference,
  FaultKind,
  Injection,
  InjectionStatus,
} from '../kinds/injection.ts';
import { CHAOS_KINDS } from '../kinds/kinds.ts';
import type { FaultQuota } from './fault-quota.ts';
import { HeldFault, type HeldFaultComponents } from './held-fault.ts';
import { endStatus, isWorthWriting, nextStatus } from './status.ts';

/** Stored in a lease to identify its Injection. */
export type LeaseNote = {
  readonly node: string;
  readonly name: string;
  readonly uid: string;
  readonly faultKind: FaultKind;
  readonly experiment: ExperimentReference;
};

export type RunComponents = HeldFaultComponents & {
  readonly runDirectory: string;
  readonly quota: FaultQuota;
};

const STEP_MS = 1000;
/**
 * The lease's time limit is this much later than the fault's planned end, so that the counters can
 * be read once more before the watchdog undoes the fault.
 */
const LAST_MEASURE_MS = 500;
/**
 * After `spec.stop`, reading the final counters may take this long. Then the fault is ended anyway.
 */
const STOP_GRACE_MS = 2000;
const WRITE_DEADLINE_MS = 3000;
/** If the watchdog has given up on undoing a change, the agent tries again after this pause. */
const UNDO_AGAIN_MS = 300_000;

const ENDED = counter('skein_chaos_faults_ended_total', 'Faults that have ended on this node.', [
  'kind',
  'reason',
]);
const UNDO_FAILURES = counter(
  'skein_chaos_undo_failures_total',
  'Changes of faults that could not be undone within a minute.',
  ['kind'],
);

export function noteOf({ metadata: { name = '', uid = '' }, spec }: Injection): LeaseNote {
  return { node: spec.nodeName, name, uid, faultKind: spec.faultKind, experiment: spec.experiment };
}

/**
 * Only `step` requires that the node's copy of the Injection is up to date. Calls of `step` must
 * not overlap.
 */
export class InjectionRun {
  readonly note: LeaseNote;
  lease: Lease | undefined;
  readonly #components: RunComponents;
  /** Fires when the fault ends or the agent stops. */
  readonly #stop = new AbortController();
  readonly #fault: HeldFault;
  readonly #sinceMs = bootMs();
  #writtenAtMs = 0;
  #refusedAtMs: number | undefined;
  #lateEnd: Timer | undefined;
  #isCounted = false;

  constructor(note: LeaseNote, components: RunComponents) {
    this.note = note;
    this.#components = components;
    const signal = AbortSignal.any([components.agent.signal, this.#stop.signal]);
    this.#fault = new HeldFault(components, signal);
  }

  /** Ends the fault at once, whatever the injector is doing. */
  end(reason: EndReason): void {
    this.lease?.requestEnd(reason);
    this.#lateEnd?.cancel();
    this.#stop.abort();
  }

  /** Ends the fault after STOP_GRACE_MS, unless `step` has ended it by then. */
  endSoon(): void {
    this.#lateEnd ??= this.#components.agent.clock.after(STOP_GRACE_MS, () =>
      this.end('Requested'),
    );
  }

  /**
   * Renews the lease, or ends the fault if the Injection is gone. Call it right after a read
   * barrier, so that the informer is up to date.
   */
  confirm(untilMs: number): void {
    const injection = this.#injection();
    if (injection === undefined) this.end('Requested');
    else if (!injection.spec.stop) this.lease?.renew(untilMs);
  }

  /** Replaces a killed watchdog, and notices if the watchdog has ended the lease. Never rejects. */
  async guard(): Promise<void> {
    if (this.lease?.remainingMs() === 0) this.end('LeaseExpired');
    await this.lease?.guard().catch((error: unknown) => {
      this.#warn({ error: messageOf(error) }, 'the watchdog of a fault cannot be started');
    });
  }

  /** Resolves with the time to the next step, or with undefined when nothing is left to do. */
  async step(): Promise<number | undefined> {
    const injection = this.#injection();
    if (injection === undefined || injection.status?.ended) return this.#remove();
    if (this.lease === undefined) {
      const { spec, status } = injection;
      // The fault was started but its lease is gone, which happens when the machine restarts.
      if (status?.started) {
        const isDone = await this.#fault.wantedReboot(injection);
        return this.#report(injection, isDone ? 'DurationOver' : 'LeaseExpired');
      }
      if (spec.stop) return this.#report(injection, 'Requested');
      const waitedMs = this.#refusedAtMs === undefined ? 0 : bootMs() - this.#refusedAtMs;
      const remainingMs = (spec.remainingMs ?? Infinity) - waitedMs;
      if (remainingMs <= 0) return this.#report(injection, 'DurationOver');
      const refusal = this.#components.quota.take(this.note);
      if (refusal !== undefined) return this.#refuse(injection, refusal);
      this.lease = await this.#createLease(remainingMs);
    }
    if (this.lease.remainingMs() > 0) {
      const afterMs = await this.#hold(injection, this.lease);
      if (afterMs !== undefined) return afterMs;
    }
    return this.#report(this.#injection() ?? injection, 'Requested');
  }

  /**
   * Reports the targets as Failed while the namespace is at its limit of faults. The wait counts
   * toward the fault's duration.
   */
  async #refuse({ metadata, spec, status = {} }: Injection, message: string): Promise<number> {
    this.#refusedAtMs ??= bootMs();
    const targets = spec.targets.map(({ id, selectorKey }) => {
      return { id, selectorKey, phase: 'Failed' as const, message };
    });
    const next = { ...status, targets, observedGeneration: Number(metadata.generation ?? 0) };
    if (isWorthWriting(status, next)) await this.#write(next);
    return STEP_MS;
  }

  #createLease(remainingMs: number): Promise<Lease> {
    return createLease({
      id: createHash('sha256').update(this.note.uid).digest('hex').slice(0, 8),
      note: this.note,
      namespace: this.note.experiment.namespace,
      ttlMs: CONFIRMATION_MS,
      durationMs: remainingMs + LAST_MEASURE_MS,
      runDirectory: this.#components.runDirectory,
    });
  }

  /**
   * Injects and measures the fault. Resolves with the time to the next step, or with undefined once
   * the lease has ended.
   */
  async #hold(injection: Injection, lease: Lease): Promise<number | undefined> {
    const leftMs = () => lease.limitMs() - LAST_MEASURE_MS - bootMs();
    if (!injection.status?.started && !injection.spec.stop) {
      // This write is also the first confirmation that the Injection still exists. The spec may
      // change during the write, so return and let the next step read it again.
      await this.#write({ started: true, bootId: await readBootId() });
      return 0;
    }
    if (injection.spec.stop || leftMs() <= 0) {
      await this.#fault.measure();
      this.end(injection.spec.stop ? 'Requested' : 'DurationOver');
      return undefined;
    }
    await this.#fault.inject(injection, lease);
    await this.#fault.measure();
    if (lease.remainingMs() === 0) return undefined;
    const written = this.#injection()?.status ?? {};
    const status = nextStatus(written, this.#fault.findings);
    const times = { ageMs: bootMs() - this.#sinceMs, silentMs: bootMs() - this.#writtenAtMs };
    if (isWorthWriting(written, status, times)) await this.#write(status);
    return Math.max(0, Math.min(STEP_MS, leftMs()));
  }

  /**
   * Waits for the fault to be undone, and writes the outcome to the status. If the lease has
   * already ended, its own reason is reported instead of `reason`.
   */
  async #report(injection: Injection, reason: EndReason): Promise<number | undefined> {
    if (this.lease) await this.#undo(this.lease);
    this.end(reason);
    this.#components.onChanged();
    const state = this.lease?.state() ?? { kind: 'ended', reason, failures: [] };
    if (state.kind === 'active') return 0;
    const ended = state.kind === 'ended' ? state.reason : undefined;
    if (this.lease) this.#fault.count(savedCounters(this.lease));
    const written = injection.status ?? {};
    const status = endStatus(nextStatus(written, this.#fault.findings), state.failures, ended);
    if (isWorthWriting(written, status)) await this.#write(status);
    if (ended !== undefined) return this.#remove();
    return STEP_MS;
  }

  /**
   * Removes the lease. That must wait until `status.ended` is written or the Injection is gone,
   * because only the lease records why the fault ended.
   */
  async #remove(): Promise<number | undefined> {
    const { lease, note } = this;
    const { agent, onChanged } = this.#components;
    this.end('Requested');
    if (lease === undefined) return undefined;
    await this.#undo(lease);
    onChanged();
    const state = lease.state();
    if (state.kind !== 'ended') return STEP_MS;
    const { reason, failures } = state;
    if (!this.#isCounted) {
      this.#isCounted = true;
      agent.log.info({ experiment: note.experiment, reason }, 'a fault has ended');
      agent.client.instruments.of(ENDED, note.faultKind, reason).add();
      agent.client.instruments.of(UNDO_FAILURES, note.faultKind).add(failures.length);
    }
    if (failures.length === 0) return lease.remove().then(() => undefined);
    this.#warn({ failures }, 'a fault could not be undone; skein chaos stop tries again');
    return UNDO_AGAIN_MS;
  }

  /**
   * Waits until each undo command of an ending lease has run once; the watchdog retries failures by
   * itself. After the watchdog has given up, a later call runs the failed commands again.
   */
  async #undo(lease: Lease): Promise<void> {
    const state = lease.state();
    const isFirst = state.kind === 'ending' && state.failures.length === 0;
    if (!isFirst && !(state.kind === 'ended' && this.#isCounted)) return;
    await abortableWait(lease.end('Requested'), this.#components.agent.signal);
  }

  async #write(status: InjectionStatus): Promise<void> {
    const { client, clock, signal } = this.#components.agent;
    const { name, uid } = this.note;
    const patch = { type: 'merge', body: { metadata: { uid }, status } } as const;
    const write = () =>
      client.patch(CHAOS_KINDS.Injection, { name }, patch, { subresource: 'status' });
    const what = 'writing the status of an Injection';
    await withDeadline(write, { deadlineMs: WRITE_DEADLINE_MS, clock, signal, what });
    this.#writtenAtMs = bootMs();
  }

  #injection(): Injection | undefined {
    const { name, uid } = this.note;
    const informer = this.#components.agent.client.informer(CHAOS_KINDS.Injection);
    const found = informer.get({ name });
    return found?.metadata.uid === uid ? found : undefined;
  }

  #warn(facts: object, message: string): void {
    this.#components.agent.log.warn({ experiment: this.note.experiment, ...facts }, message);
  }
}
