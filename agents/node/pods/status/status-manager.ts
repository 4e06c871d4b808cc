/** Shows the pod's status to the API: changes only, one write at a time, the urgent ones soon. */

import type { ActorContext } from '../../../../src/actors/types.ts';
import { isConflict, isForbidden, isNotFound } from '../../../../src/client/errors.ts';
import { backoffMs } from '../../../../src/lib/backoff.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import { withTimeout } from '../common/deadlines.ts';
import type { PodServices } from '../deps.ts';
import type { Pod, PodStatus } from '../kinds.ts';
import type { PodMessage } from '../protocol.ts';
import type { PodRecord } from '../record.ts';
import { isStatic } from '../static/identity.ts';
import { statusOf } from './pod-status.ts';
import { isUrgent, merged, statusPatch } from './status-patch.ts';

/** Changes are gathered this long before they are written. */
const GATHER_MS = 300;
const GATHER_URGENT_MS = 10;
const RETRY = { initialMs: 500, maxMs: 20_000 };

type Context = ActorContext<PodMessage>;

/** All that a status is made from, none of which is ever modified; time only stamps what changes. */
type Compared = {
  readonly record: PodRecord;
  readonly shown: PodStatus | undefined;
  readonly hostIPs: readonly string[];
};

/** `gone`: the name is free, or belongs to another pod. */
export type WriteOutcome = 'done' | 'gone' | 'failed';

export class StatusManager {
  readonly #services: PodServices;
  readonly #context: Context;
  /** Of the object that shows the status: the pod's own, or its mirror, which may not be there. */
  #uid: string | undefined;
  #shown: PodStatus | undefined;
  #writing = false;
  #writingTo: string | undefined;
  #observedMeanwhile: Pod | undefined;
  #failures = 0;
  /** What was compared last, and found to be shown as it is. */
  #settled: Compared | undefined;

  constructor(services: PodServices, context: Context, pod: Pod) {
    this.#services = services;
    this.#context = context;
    this.#uid = isStatic(pod) ? undefined : (pod.metadata.uid ?? '');
    this.#shown = pod.status;
  }

  /** The API shows a static pod by this object now; undefined when by none. */
  useMirror(mirror: Pod | undefined): void {
    if (mirror !== undefined && mirror.metadata.uid === this.#uid) {
      this.observe(mirror);
      return;
    }
    this.#uid = mirror?.metadata.uid;
    this.#shown = mirror?.status;
    this.#settled = undefined;
    this.#observedMeanwhile = undefined;
  }

  /**
   * The API shows this status now. Others may have changed even what is ours (a node that fell silent has
   * its pods marked not ready): taking it as shown makes the next comparison write ours again. While a
   * write of ours is under way, what is observed counts for when it has ended: its own effect is observed
   * before its answer comes.
   */
  observe(pod: Pod): void {
    if (this.#writing) this.#observedMeanwhile = pod;
    else this.#shown = pod.status;
  }

  /** The record may have changed: plans a write if the status differs from what is shown. */
  changed(record: PodRecord): void {
    if (record.frozen || this.#writing || this.#failures > 0) return;
    const now = { record, shown: this.#shown, hostIPs: this.#services.settings.hostIPs };
    if (this.#settled !== undefined && isSame(this.#settled, now)) return;
    const wanted = this.#wanted(record);
    if (this.#patch(wanted) === undefined) {
      this.#settled = now;
      return;
    }
    const delayMs = isUrgent(this.#shown, wanted) ? GATHER_URGENT_MS : GATHER_MS;
    this.#context.startTimer('status', delayMs, { kind: 'write-status' });
  }

  /** Writes the difference now. */
  write(record: PodRecord): void {
    if (this.#writing || record.frozen) return;
    const wanted = this.#wanted(record);
    const patch = this.#patch(wanted);
    if (patch === undefined) return;
    this.#writing = true;
    this.#writingTo = this.#uid;
    this.#context.pipe(
      (signal) => this.#send(record.pod, patch, signal),
      (outcome) => ({ kind: 'status-written', status: wanted, outcome }),
      () => ({ kind: 'status-written', status: wanted, outcome: 'failed' }),
    );
  }

  /** A write ended: remembers what is shown, or tries again later. */
  written(status: PodStatus, outcome: WriteOutcome): void {
    this.#writing = false;
    const meanwhile = this.#observedMeanwhile;
    this.#observedMeanwhile = undefined;
    if (outcome === 'failed') {
      const waitMs = backoffMs(this.#failures++, this.#context.random, RETRY);
      this.#context.startTimer('status', waitMs, { kind: 'write-status' });
      return;
    }
    this.#failures = 0;
    if (this.#writingTo !== this.#uid) return; // Another mirror by now, which shows none of it.
    this.#shown = meanwhile ? meanwhile.status : merged(this.#shown, status);
  }

  /** Writes the final status and deletes the object, trying until both are done or the signal fires. */
  async finalize(record: PodRecord, signal: AbortSignal): Promise<WriteOutcome> {
    const { clock } = this.#services;
    this.#context.cancelTimer('status');
    const wanted = this.#wanted(record);
    const patch = record.frozen ? undefined : this.#patch(wanted);
    if (patch !== undefined) {
      const outcome = await this.#send(record.pod, patch, signal);
      if (outcome !== 'done') return outcome;
      this.#shown = merged(this.#shown, wanted);
    }
    const { name, namespace = 'default', uid } = record.pod.metadata;
    try {
      await withTimeout('api', { clock, signal }, () =>
        this.#services.client.delete(
          'Pod',
          { namespace, name },
          {
            gracePeriodSeconds: 0,
            ...(uid ? { preconditions: { uid } } : {}),
          },
        ),
      );
      return 'done';
    } catch (error) {
      return this.#outcomeOf(error, 'deleting the pod', record.pod, signal);
    }
  }

  #wanted(record: PodRecord): PodStatus {
    const { settings, clock } = this.#services;
    const context = { node: { hostIPs: settings.hostIPs }, previous: this.#shown };
    return statusOf(record, context, clock.nowMs());
  }

  #patch(wanted: PodStatus): object | undefined {
    if (this.#uid === undefined) return undefined;
    return statusPatch(this.#uid, this.#shown, wanted);
  }

  async #send(pod: Pod, patch: object, signal: AbortSignal): Promise<WriteOutcome> {
    const { clock, client } = this.#services;
    const { name, namespace = 'default' } = pod.metadata;
    try {
      await withTimeout('api', { clock, signal }, () =>
        client.patch(
          'Pod',
          { namespace, name },
          { type: 'strategic', body: patch },
          { subresource: 'status' },
        ),
      );
      return 'done';
    } catch (error) {
      return this.#outcomeOf(error, 'writing the status', pod, signal);
    }
  }

  async #outcomeOf(
    error: unknown,
    what: string,
    pod: Pod,
    signal: AbortSignal,
  ): Promise<WriteOutcome> {
    if (isNotFound(error) || isConflict(error)) return 'gone';
    // A node may not touch what is bound to another, as a pod may be that took this one's name.
    if (isForbidden(error) && (await this.#isReplaced(pod, signal))) return 'gone';
    this.#context.log.debug({ error: messageOf(error) }, `${what} failed`);
    return 'failed';
  }

  async #isReplaced({ metadata }: Pod, signal: AbortSignal): Promise<boolean> {
    const { clock, client } = this.#services;
    const { name, namespace = 'default', uid } = metadata;
    try {
      const found = await withTimeout('api', { clock, signal }, () =>
        client.get('Pod', { namespace, name }),
      );
      return found.metadata.uid !== (this.#uid ?? uid);
    } catch (error) {
      return isNotFound(error);
    }
  }
}

function isSame(one: Compared, other: Compared): boolean {
  return one.record === other.record && one.shown === other.shown && one.hostIPs === other.hostIPs;
}
