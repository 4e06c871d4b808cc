/** Deletes the pods of a node when their toleration or fencing lease ends, or their start is stuck. */

import { journalSubject } from '../../../src/contracts/journal.ts';
import { collect, runInSharedBudget } from '../../../src/lib/event-loop/time-budget.ts';
import { leasePatch } from '../../../src/resources/core/pod/fencing-lease.ts';
import type { Node, Pod } from '../../common/kinds.ts';
import { mustEndFirst } from '../../common/single-writer.ts';
import { TAINT_NOT_READY, TAINT_OUT_OF_SERVICE, TAINT_UNREACHABLE } from '../../common/taints.ts';
import { deleteIfPresent } from '../../common/writes.ts';
import { inBatches } from '../common/batches.ts';
import type { ControllerContext } from '../common/controller.ts';
import { allPodsOn } from '../common/pod-index.ts';
import { decideEviction, restartGraceLeftMs } from './decide-node-lifecycle.ts';
import { type FencingStep, Revocations } from './revocations.ts';
import { stuckPodLeavesInMs } from './stuck-pods.ts';
import type { HeartbeatTracker } from './tracker.ts';

/** Why a pod is deleted: for its condition DisruptionTarget, and for the journal. */
type Removal = (typeof NOT_TOLERATED | typeof STUCK) & { readonly force?: boolean };

const NOT_TOLERATED = {
  disruption: {
    reason: 'DeletionByTaintManager',
    message: 'Taint manager: deleting due to NoExecute taint',
  },
  why: 'it does not tolerate a NoExecute taint of the node any longer',
} as const;
const STUCK = {
  disruption: {
    reason: 'DeletionByTaintManager',
    message: 'The node has failed before the pod could start',
  },
  why: 'the node has failed before the pod could start',
} as const;
const FENCED = {
  reason: 'DeletionByTaintManager',
  message: 'Fencing: the lease has expired',
} as const;
const FAILURE_TAINTS = [TAINT_NOT_READY, TAINT_UNREACHABLE, TAINT_OUT_OF_SERVICE];

/** The evictions of one term of leadership. Needs the index of pods by node. */
export class Evictions {
  readonly #context: ControllerContext;
  readonly #tracker: HeartbeatTracker;
  readonly #defaultTolerationSeconds: number;
  readonly #revocations = new Revocations();

  constructor(
    context: ControllerContext,
    tracker: HeartbeatTracker,
    defaultTolerationSeconds: number,
  ) {
    this.#context = context;
    this.#tracker = tracker;
    this.#defaultTolerationSeconds = defaultTolerationSeconds;
  }

  forget(node: string): void {
    this.#revocations.forget(node);
  }

  /** Evicts the pods that are due. Resolves to the milliseconds until the next is, or Infinity. */
  async evict(node: Node, mayFence: boolean): Promise<number> {
    const { client, clock } = this.#context;
    const { taints = [] } = node.spec;
    if (taints.length === 0) return Infinity;
    const isEvicting = taints.some(
      ({ key, effect }) => effect === 'NoExecute' || FAILURE_TAINTS.includes(key),
    );
    const bound = isEvicting ? allPodsOn(client.informer('Pod'), node.metadata.name) : [];
    const pods = await runInSharedBudget(this.#context, collect(bound));
    const fencing = this.#revocations.decide(node, mayFence ? pods : [], clock.monotonicMs());
    // Nothing is evicted during the grace period after an election. The node may still be
    // connecting to the new leader, and after a power cut of the whole site the other nodes' Ready
    // conditions are out of date.
    const graceMs = this.#tracker.graceLeftMs(clock.monotonicMs());
    const claims = client.informer('PersistentVolumeClaim');
    const defaultTolerationSeconds = this.#defaultTolerationSeconds;
    const nowMs = clock.nowMs();
    const times = {
      defaultTolerationSeconds,
      nowMs,
      restartGraceMs: restartGraceLeftMs(node, nowMs),
    };
    let nextMs = Infinity;
    const leaving: (() => Promise<void>)[] = [];
    for (const pod of pods) {
      const step = fencing.get(pod);
      if (step !== undefined) {
        if (step.kind === 'wait') nextMs = Math.min(nextMs, step.inMs);
        else leaving.push(() => this.#fence(pod, step));
        continue;
      }
      const mustEnd = mustEndFirst(pod, (namespace, name) => claims.get({ namespace, name }));
      const eviction = decideEviction(pod, taints, { ...times, mustEnd });
      const jobOf = (name: string) =>
        client.informer('Job').get({ namespace: pod.metadata.namespace ?? '', name });
      const stuckInMs = mustEnd ? Infinity : stuckPodLeavesInMs(pod, node, { ...times, jobOf });
      const isTolerated = eviction.kind === 'stays' || stuckInMs < eviction.inMs;
      const inMs = Math.max(isTolerated ? stuckInMs : eviction.inMs, graceMs);
      if (inMs > 0) nextMs = Math.min(nextMs, inMs);
      else if (isTolerated) leaving.push(() => this.#remove(pod, STUCK));
      else leaving.push(() => this.#remove(pod, { ...NOT_TOLERATED, force: eviction.force }));
    }
    // A pod that cannot be deleted must not prevent the eviction of the others.
    const errors: unknown[] = [];
    await inBatches(leaving, (leave) => leave().catch((error: unknown) => errors.push(error)));
    if (errors.length > 0) throw errors[0];
    return nextMs;
  }

  /** Both writes conflict if the pod has changed: its node may have armed the lease again. */
  async #fence(pod: Pod, step: Exclude<FencingStep, { kind: 'wait' }>): Promise<void> {
    const { client, clock, events } = this.#context;
    const { namespace = '', name, resourceVersion = '' } = pod.metadata;
    if (step.kind === 'revoke') {
      const patch = leasePatch(pod, { ...step.lease, state: 'Revoked' }, clock.nowMs());
      await client.patch('Pod', { namespace, name }, patch, { subresource: 'status' });
      return;
    }
    const options = {
      gracePeriodSeconds: 0,
      preconditions: { resourceVersion },
      disruption: FENCED,
    };
    if (!(await deleteIfPresent(client, 'Pod', pod, options))) return;
    const text = `Deleted Pod ${namespace}/${name}: its fencing lease on node ${pod.spec.nodeName} has expired`;
    const subject = { apiVersion: 'v1', kind: 'Pod', metadata: pod.metadata };
    events.event(subject, 'Warning', 'FencingLeaseExpired', text);
    this.#recordEviction(pod, 'its fencing lease has expired');
  }

  async #remove(pod: Pod, { disruption, why, force }: Removal): Promise<void> {
    const { client, events } = this.#context;
    const { namespace = '', name } = pod.metadata;
    const options = { disruption, ...(force && { gracePeriodSeconds: 0 }) };
    if (!(await deleteIfPresent(client, 'Pod', pod, options))) return;
    const text = `Marking for deletion Pod ${namespace}/${name}`;
    const subject = { apiVersion: 'v1', kind: 'Pod', metadata: pod.metadata };
    events.event(subject, 'Normal', 'TaintManagerEviction', text);
    this.#recordEviction(pod, why);
  }

  #recordEviction({ metadata, spec }: Pod, reason: string): void {
    this.#context.journal?.record({
      topic: 'eviction',
      subject: journalSubject('v1', 'Pod', metadata),
      text: `${metadata.name} was evicted from ${spec.nodeName}: ${reason}`,
    });
  }
}
