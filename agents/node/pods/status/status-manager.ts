/** Writes a pod's status to the API: only changes, debounced, one write at a time. */

import type { ActorContext } from '../../../../src/actors/types.ts';
import { isConflict, isForbidden, isNotFound } from '../../../../src/client/errors.ts';
import { backoffMs } from '../../../../src/lib/backoff.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import { findCondition, isConditionTrue } from '../../../../src/resources/common/conditions.ts';
import { isHostUp } from '../../../common/host-state.ts';
import type { Pod, PodStatus, ResourceStatus } from '../../../common/kinds.ts';
import { POD_ON_IMPAIRED_NODE, POD_ON_LOST_NODE } from '../../../common/node-health.ts';
import { withTimeout } from '../common/deadlines.ts';
import { isStatic } from '../common/static-pods.ts';
import type { PodServices } from '../deps.ts';
import type { PodMessage, WriteOutcome } from '../state/protocol.ts';
import type { PodRecord } from '../state/record.ts';
import { statusOf } from './pod-status.ts';
import { isUrgent, statusAfterPatch, statusPatch } from './status-patch.ts';

/** Changes are debounced for this long. */
const DEBOUNCE_MS = 300;
const DEBOUNCE_URGENT_MS = 10;
const RETRY = { initialMs: 500, maxMs: 20_000 };

type Context = ActorContext<PodMessage>;

/** The immutable inputs of a status. Time only stamps transitions, so it is not among them. */
type StatusInputs = {
  readonly record: PodRecord;
  readonly current: PodStatus | undefined;
  readonly hostIPs: readonly string[];
  readonly isHeldBack: boolean;
  /** The health of the pod's devices, as JSON. */
  readonly health: string;
};

export class StatusManager {
  readonly #services: PodServices;
  readonly #context: Context;
  /** The uid to write to: the pod's, or its mirror pod's if there is one. */
  #uid: string | undefined;
  #current: PodStatus | undefined;
  #writing = false;
  #writingTo: string | undefined;
  #observedMeanwhile: Pod | undefined;
  #failures = 0;
  /** The last inputs that needed no patch. */
  #upToDate: StatusInputs | undefined;

  constructor(services: PodServices, context: Context, pod: Pod) {
    this.#services = services;
    this.#context = context;
    this.#uid = isStatic(pod) ? undefined : (pod.metadata.uid ?? '');
    this.#current = pod.status;
  }

  /** Sets the mirror pod of a static pod; undefined if it has none. */
  useMirror(mirror: Pod | undefined): void {
    if (mirror !== undefined && mirror.metadata.uid === this.#uid) {
      this.observe(mirror);
      return;
    }
    this.#uid = mirror?.metadata.uid;
    this.#current = mirror?.status;
    this.#upToDate = undefined;
    this.#observedMeanwhile = undefined;
  }

  /**
   * Takes the status from the informer. Others may overwrite the kubelet's fields (the node
   * lifecycle controller marks pods not ready), and the next comparison restores them. During a
   * write the update is deferred, because the write's watch event arrives before its response.
   */
  observe(pod: Pod): void {
    if (this.#writing) this.#observedMeanwhile = pod;
    else this.#current = pod.status;
  }

  /** Schedules a write if the record's status differs from the one in the API. */
  changed(record: PodRecord): void {
    if (record.frozen || this.#writing || this.#failures > 0) return;
    const { hostIPs } = this.#services.settings;
    const { containers } = record.pod.spec;
    const health = JSON.stringify(containers.flatMap(({ name }) => this.#healthOf(record, name)));
    const now = { record, current: this.#current, hostIPs, health, isHeldBack: this.#isHeldBack() };
    if (this.#upToDate !== undefined && isSame(this.#upToDate, now)) return;
    const desired = this.#desired(record);
    if (this.#patch(desired) === undefined) {
      this.#upToDate = now;
      return;
    }
    const delayMs = isUrgent(this.#current, desired) ? DEBOUNCE_URGENT_MS : DEBOUNCE_MS;
    this.#context.startTimer('status', delayMs, { kind: 'write-status' });
  }

  /** True if `changed` has found that the API has the record's status. */
  isWritten(record: PodRecord): boolean {
    const known = this.#upToDate;
    if (record.frozen) return true;
    return !this.#writing && known?.record === record && known.current === this.#current;
  }

  /** Patches the status now. */
  write(record: PodRecord): void {
    if (this.#writing || record.frozen) return;
    const desired = this.#desired(record);
    const patch = this.#patch(desired);
    if (patch === undefined) {
      // An earlier write that timed out may have been applied after all. Its retry then has nothing
      // to write, and counts as a success.
      this.#failures = 0;
      return;
    }
    this.#writing = true;
    this.#writingTo = this.#uid;
    this.#context.pipe(
      (signal) => this.#send(record.pod, patch, signal),
      (outcome) => ({ kind: 'status-written', status: desired, outcome }),
      () => ({ kind: 'status-written', status: desired, outcome: 'failed' }),
    );
  }

  /** Records the result of a write, and schedules a retry if it failed. */
  written(status: PodStatus, outcome: WriteOutcome): void {
    this.#writing = false;
    const meanwhile = this.#observedMeanwhile;
    this.#observedMeanwhile = undefined;
    if (outcome === 'failed') {
      if (meanwhile) this.#current = meanwhile.status;
      const waitMs = backoffMs(this.#failures++, RETRY, this.#context.random);
      this.#context.startTimer('status', waitMs, { kind: 'write-status' });
      return;
    }
    this.#failures = 0;
    if (this.#writingTo !== this.#uid) return; // The mirror pod was replaced.
    this.#current = meanwhile ? meanwhile.status : statusAfterPatch(this.#current, status);
  }

  /** Writes the final status, then deletes the Pod object. One attempt. */
  async finalize(record: PodRecord, signal: AbortSignal): Promise<WriteOutcome> {
    const { clock } = this.#services;
    this.#context.cancelTimer('status');
    const desired = this.#desired(record);
    const patch = record.frozen ? undefined : this.#patch(desired);
    if (patch !== undefined) {
      const outcome = await this.#send(record.pod, patch, signal);
      if (outcome !== 'done') return outcome;
      this.#current = statusAfterPatch(this.#current, desired);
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

  #desired(record: PodRecord): PodStatus {
    const { settings, clock } = this.#services;
    const healthOf = (container: string) => this.#healthOf(record, container);
    const context = { node: { hostIPs: settings.hostIPs }, previous: this.#current, healthOf };
    const status = statusOf(record, context, clock.nowMs());
    const held = this.#isHeldBack() && findCondition({ status: this.#current }, 'Ready');
    if (!held || !isConditionTrue({ status }, 'Ready')) return status;
    const conditions = (status.conditions ?? []).map((one) => (one.type === 'Ready' ? held : one));
    return { ...status, conditions };
  }

  #healthOf({ pod }: PodRecord, container: string): ResourceStatus[] {
    return this.#services.devices.healthOf(pod.metadata.uid ?? '', container);
  }

  /**
   * True while the leader keeps this pod not ready because it takes this node for lost or out of
   * service. Restoring Ready meanwhile would only make the leader reset it again.
   */
  #isHeldBack(): boolean {
    const reason = findCondition({ status: this.#current }, 'Ready')?.reason;
    if (reason !== POD_ON_IMPAIRED_NODE && reason !== POD_ON_LOST_NODE) return false;
    const { client, settings } = this.#services;
    const node = client.informer('Node').get({ name: settings.nodeName });
    return node !== undefined && !isHostUp(node);
  }

  #patch(desired: PodStatus): object | undefined {
    if (this.#uid === undefined) return undefined;
    return statusPatch(this.#uid, this.#current, desired);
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
    operation: string,
    pod: Pod,
    signal: AbortSignal,
  ): Promise<WriteOutcome> {
    if (isNotFound(error) || isConflict(error)) return 'gone';
    // NodeRestriction answers Forbidden if the name now belongs to a pod on another node.
    if (isForbidden(error) && (await this.#isReplaced(pod, signal))) return 'gone';
    this.#context.log.debug({ error: messageOf(error) }, `${operation} failed`);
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

function isSame(one: StatusInputs, other: StatusInputs): boolean {
  return (
    one.record === other.record &&
    one.current === other.current &&
    one.hostIPs === other.hostIPs &&
    one.health === other.health &&
    one.isHeldBack === other.isHeldBack
  );
}
