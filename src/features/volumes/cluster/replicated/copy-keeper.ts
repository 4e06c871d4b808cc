/** Gathers the facts for `decideVolume`, and carries out its action. */

import { inBatches } from '../../../../../agents/cluster/common/batches.ts';
import type { Node } from '../../../../../agents/common/kinds.ts';
import { deleteIfPresent, getIfPresent } from '../../../../../agents/common/writes.ts';
import { journalSubject } from '../../../../contracts/journal.ts';
import { isHeld } from '../../../../extension/volume-hold.ts';
import { runInSharedBudget } from '../../../../lib/event-loop/time-budget.ts';
import { invariant, unreachable } from '../../../../lib/invariant.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { SELECTED_NODE } from '../../../../resources/core/volumes/storage.ts';
import {
  type Copy,
  copyOn,
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
  type VolumeStatus,
} from '../../../../resources/storage/replicated/replicated-volume.ts';
import { isFailed } from '../../../../resources/storage/replicated/summary.ts';
import type { ScrubRequest } from '../../kinds/scrub.ts';
import {
  type ControllerTransition,
  initialStatus,
  NO_GENERATIONS_YET,
  transition,
} from '../../kinds/transitions.ts';
import { retryDelayMs } from './decide-copies.ts';
import { decideVolume } from './decide-volume.ts';
import {
  type Action,
  best,
  type NodeFacts,
  type Note,
  progressMark,
  type VolumeFacts,
} from './facts.ts';
import { meteredCopiesOf } from './notes.ts';
import {
  type Context,
  PROVISIONING,
  patchUnchanged,
  pendingClaimOf,
  unseededClonesOf,
  volumesOf,
} from './objects.ts';
import { observeNodes, stateMsOf } from './observe-nodes.ts';
import { observePods, preferencesOf, type User } from './observe-pods.ts';
import { deleteUnchanged } from './reclaim.ts';
import { isUnschedulable, wantedNode } from './wanted-node.ts';

export type Outcome = {
  readonly done?: Note | undefined;
  readonly obstacles: readonly Note[];
  readonly againMs: number;
  /** The decision depends on nodes that have no copy. */
  readonly isWaiting?: boolean;
  /**
   * An event for each copy on a metered link. A change of any node may allow such a copy to move.
   */
  readonly metered?: readonly Note[];
};

/**
 * What a leader remembers of a volume, in monotonic time. A new leader starts without it, so all
 * timeouts start again.
 */
type Memory = {
  mark: string;
  markedMs: number;
  /** Undefined while something needs a primary. */
  idleSinceMs: number | undefined;
  /** When a failed copy was removed from each node, and how many failures came before. */
  readonly failures: Map<string, { readonly atMs: number; readonly retries: number }>;
};

type Subject = ReplicatedVolume & { readonly status: VolumeStatus };

/**
 * The delay before a volume is reconciled again if its action could not be performed, as when a
 * copy of another volume was being placed.
 */
const PLACING_MS = 20;

/** Keeps the copies and the primary of each volume as `decideVolume` wants them. */
export class CopyKeeper {
  readonly #context: Context;
  readonly #memories = new Map<string, Memory>();
  /** Copies are placed one at a time, so that each placement accounts for the earlier ones. */
  #isPlacing = false;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Takes one action at most. Rejects with a conflict if `volume` is outdated. */
  async reconcile(volume: ReplicatedVolume): Promise<Outcome> {
    const context = this.#context;
    const { metadata, status } = volume;
    if (status === undefined) {
      // A session can write through (see node/README.md) only if the volume tracks generations when
      // the session starts. So enable them in the initial status, before the first session.
      const tracked = context.hasIntegrityLevel?.() && { generations: NO_GENERATIONS_YET };
      await this.#writeStatus(volume, { ...initialStatus(context.clusterId), ...tracked });
      return { obstacles: [], againMs: Infinity };
    }
    const subject = { ...volume, status };
    const users = await runInSharedBudget(context, observePods(context, metadata.name));
    const stuck = users.every(({ facts }) => facts.node === undefined)
      ? best(
          users.filter(({ pod }) => isUnschedulable(pod)),
          ({ facts }) => [facts.ageMs],
        )
      : undefined;
    const search = stuck && wantedNode(context, stuck.pod, this.#lacksOf.bind(this));
    const wanted = search && (await runInSharedBudget(context, search));
    const facts = { ...this.#observe(subject, users), wantedNode: wanted };
    const { action, obstacles, againMs, isNeeded } = decideVolume(facts);
    const memory = this.#memoryOf(subject);
    memory.idleSinceMs = isNeeded ? undefined : (memory.idleSinceMs ?? context.clock.monotonicMs());
    const isWaiting =
      stuck !== undefined || facts.pods.some(({ node }) => node && !copyOn(status, node));
    const outcome = { obstacles, againMs, isWaiting, metered: meteredCopiesOf(facts) };
    if (action === undefined) return outcome;
    const isDone = await this.#perform(subject, action, users);
    return isDone ? { ...outcome, done: action.note } : { ...outcome, againMs: PLACING_MS };
  }

  /**
   * Forgets a deleted volume. The memory is kept if a claim still waits for the volume, because the
   * volume is then created again and should avoid the nodes that failed.
   */
  forget(name: string): void {
    if (!pendingClaimOf(this.#context.client, name)) this.#memories.delete(name);
  }

  #noteRemoval(volume: Subject, copy: Copy | undefined): void {
    if (copy === undefined || !(isFailed(copy) || copy.warning)) return;
    const { failures } = this.#memoryOf(volume);
    const earlier = failures.get(copy.node);
    const retries = (copy.retries ?? 0) + (earlier ? earlier.retries + 1 : 0);
    failures.set(copy.node, { atMs: this.#context.clock.monotonicMs(), retries });
  }

  #lacksOf(volume: string, node: Node): Pick<NodeFacts, 'lacks'> {
    const { clock } = this.#context;
    const failure = this.#memories.get(volume)?.failures.get(node.metadata.name);
    if (failure === undefined) return {};
    const failedMs = clock.monotonicMs() - failure.atMs;
    const delayMs = retryDelayMs(failure.retries, failedMs, stateMsOf(node, clock.nowMs()));
    const lacks = `a copy of this volume failed there in the last ${delayMs / 60_000} minutes`;
    return failedMs < delayMs ? { lacks } : {};
  }

  #memoryOf({ metadata: { name }, status }: Subject): Memory {
    const mark = progressMark(status);
    const markedMs = this.#context.clock.monotonicMs();
    const memory = this.#memories.get(name) ?? {
      mark,
      markedMs,
      idleSinceMs: undefined,
      failures: new Map(),
    };
    if (memory.mark !== mark) Object.assign(memory, { mark, markedMs });
    this.#memories.set(name, memory);
    return memory;
  }

  #observe(volume: Subject, users: readonly User[]): VolumeFacts {
    const { client, clock, clusterId, startedMs } = this.#context;
    const { metadata, spec, status } = volume;
    const { name } = metadata;
    const { markedMs, idleSinceMs } = this.#memoryOf(volume);
    const atMs = clock.monotonicMs();
    const newest = best(users, ({ facts }) => [-facts.ageMs]);
    const preferences = newest && preferencesOf(client, newest.pod, name);
    const nodes = observeNodes(this.#context, volume, (node) => ({
      ...preferences?.(node),
      ...this.#lacksOf(name, node),
    }));
    const source = volumesOf(client).get({ name: spec.source ?? '' });
    const { primary, cluster } = source?.status ?? {};
    const hasSource = !spec.source || (source !== undefined && !source.metadata.deletionTimestamp);
    return {
      spec,
      status,
      nodes,
      cluster: clusterId,
      nowMs: clock.nowMs(),
      leadingMs: atMs - startedMs,
      unchangedMs: atMs - markedMs,
      idleMs: atMs - (idleSinceMs ?? atMs),
      pods: users.map(({ facts }) => facts),
      selectedNode: pendingClaimOf(client, name)?.metadata.annotations?.[SELECTED_NODE],
      sourceNode: cluster === clusterId && !primary?.isClosing ? primary?.node : undefined,
      hasIntegrityLevel: this.#context.hasIntegrityLevel?.(),
      isBeingCloned: unseededClonesOf(client, name).length > 0,
      isHeld: isHeld(volume, 'backup') || isHeld(volume, 'restore'),
      // Only the cluster that created the volume may discard it. After a restore the cluster has a
      // new id, and a volume that looks new in the backup may have been in use for a long time.
      mayStartOver: hasSource && metadata.annotations?.[PROVISIONING] === clusterId,
    };
  }

  /** False if the action has to be decided again. */
  async #perform(volume: Subject, action: Action, users: readonly User[]): Promise<boolean> {
    const { client } = this.#context;
    switch (action.kind) {
      case 'write':
        return await this.#transition(volume, action.change);
      case 'delete-pods': {
        const current = await getIfPresent(client, REPLICATED_VOLUMES, volume.metadata);
        if (current?.metadata.resourceVersion !== volume.metadata.resourceVersion) return false;
        const names = new Set(action.pods);
        const doomed = users.filter(({ facts }) => names.has(facts.name));
        await inBatches(doomed, (user) => this.#deletePod(user, action.force));
        return true;
      }
      case 'reschedule': {
        const claim = pendingClaimOf(client, volume.metadata.name);
        const metadata = { annotations: { [SELECTED_NODE]: null } };
        if (claim) await patchUnchanged(client, ['PersistentVolumeClaim', claim], { metadata });
        return true;
      }
      case 'start-over':
        await deleteUnchanged(client, REPLICATED_VOLUMES, volume);
        for (const copy of volume.status.copies) this.#noteRemoval(volume, copy);
        return true;
      default:
        return unreachable(action);
    }
  }

  async #transition(
    volume: Subject,
    change: ControllerTransition | ScrubRequest,
  ): Promise<boolean> {
    const { clock, clusterId, logger } = this.#context;
    const facts = { volume: volume.metadata.name, ...change };
    const next = transition(volume.status, change, {
      cluster: clusterId,
      now: isoSeconds(clock.nowMs()),
    });
    invariant(next !== undefined, 'the state machine allows what the controller decides', facts);
    const places = change.kind === 'add';
    if (places && this.#isPlacing) return false;
    if (places) this.#isPlacing = true;
    try {
      await this.#writeStatus(volume, next);
    } finally {
      if (places) this.#isPlacing = false;
    }
    if (change.kind === 'remove') this.#noteRemoval(volume, copyOn(volume.status, change.node));
    logger.info(facts, 'changed a replicated volume');
    return true;
  }

  async #writeStatus(volume: ReplicatedVolume, status: VolumeStatus): Promise<void> {
    await this.#context.client.updateStatus(REPLICATED_VOLUMES, { ...volume, status });
  }

  /**
   * Rejects with a conflict if the pod has changed since the decision, because its node may have
   * armed a fencing lease in the meantime.
   */
  async #deletePod({ pod }: User, force: boolean): Promise<void> {
    const { client, journal } = this.#context;
    const { name, resourceVersion = '' } = pod.metadata;
    const message = 'the node can no longer write to its replicated volume';
    const options = {
      preconditions: { resourceVersion },
      disruption: { reason: 'DeletionByTaintManager', message } as const,
      ...(force && { gracePeriodSeconds: 0 }),
    };
    if (!(await deleteIfPresent(client, 'Pod', pod, options))) return;
    journal?.record({
      topic: 'eviction',
      subject: journalSubject('v1', 'Pod', pod.metadata),
      text: `${name} was evicted from ${pod.spec.nodeName}: ${message}`,
    });
  }
}
