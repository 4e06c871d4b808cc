/** Finds the pods that exist on the node: at startup, by periodic relists, and as orphans. */

import type { ActorContext } from '../../../../src/actors/types.ts';
import { sleep } from '../../../../src/lib/async.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import type { Pod } from '../../../common/kinds.ts';
import { withPatience, withTimeout } from '../common/deadlines.ts';
import { LABEL, nodeFilter, type Owned } from '../common/labels.ts';
import type { PodServices } from '../deps.ts';
import { removePodResources } from '../lifecycle/lifecycle-effects.ts';
import type { ContainerSummary } from '../ports.ts';
import type { Inventory, PodSource, SupervisorMessage } from './pod-source.ts';

/** Receives the error of each list call, or undefined if the runtime answered. */
export type RuntimeListener = (problem: string | undefined) => void;

const RELIST_MS = 30_000;
const RELIST_RETRY_MS = 1_000;
/**
 * The minimum pause before a relist that another node's failure triggers. An untrusted node could
 * fake failures, and must not be able to cause a flood of lists.
 */
const RELIST_PAUSE_MS_MIN = 5_000;
/** Startup waits this long for the informers, then runs the pods from their checkpoints. */
const SYNC_WAIT_MS = 3_000;

/** Reads the checkpoints and lists the runtime, retrying until it answers or the signal aborts. */
export async function takeInventory(
  services: PodServices,
  source: PodSource & { readonly onRuntime: RuntimeListener },
  signal: AbortSignal,
): Promise<Inventory> {
  const saved = await services.checkpoints.load();
  source.objects.useSaved(saved);
  const informers = source.whenSynced(signal).then(() => true);
  const timeout = sleep(SYNC_WAIT_MS, services.clock, signal).then(() => false);
  const [containers, synced] = await Promise.all([
    firstList(services, source.onRuntime, signal),
    Promise.race([informers, timeout]),
  ]);
  return { saved, containers, synced };
}

/** Lists the runtime periodically, one call at a time, in case an event was missed. */
export class Relister {
  readonly #services: PodServices;
  readonly #context: ActorContext<SupervisorMessage>;
  readonly #onRuntime: RuntimeListener;
  #listing = false;
  /** Monotonic time at which the last list ended. */
  #endedMs = 0;
  /** The event stream has reconnected since the last successful list. */
  #reconnected = false;

  constructor(
    services: PodServices,
    context: ActorContext<SupervisorMessage>,
    onRuntime: RuntimeListener,
  ) {
    this.#services = services;
    this.#context = context;
    this.#onRuntime = onRuntime;
  }

  /** Starts the period; the inventory was the first list. */
  begin(): void {
    this.#scheduleNext(undefined);
  }

  /** Lists now. The result arrives as `listed` or `list-failed`. */
  relist(): void {
    if (this.#listing) return;
    this.#listing = true;
    this.#context.pipe(
      (signal) => this.#services.metrics.relist(listContainers(this.#services, signal)),
      (containers) => ({ kind: 'listed', containers }),
      (error) => ({ kind: 'list-failed', message: messageOf(error) }),
    );
  }

  /** Lists as soon as the pause after the last list allows. */
  relistSoon(): void {
    if (this.#listing) return;
    const waitMs = this.#endedMs + RELIST_PAUSE_MS_MIN - this.#services.clock.monotonicMs();
    this.#context.startTimer('relist', Math.max(0, waitMs), { kind: 'relist' });
  }

  onReconnected(): void {
    this.#reconnected = true;
  }

  onListed(): { readonly reconnected: boolean } {
    const reconnected = this.#reconnected;
    this.#reconnected = false;
    this.#scheduleNext(undefined);
    return { reconnected };
  }

  onFailed(problem: string): void {
    this.#scheduleNext(problem);
  }

  #scheduleNext(problem: string | undefined): void {
    this.#listing = false;
    this.#endedMs = this.#services.clock.monotonicMs();
    this.#onRuntime(problem);
    const delayMs = problem === undefined ? RELIST_MS : RELIST_RETRY_MS;
    this.#context.startTimer('relist', delayMs, { kind: 'relist' });
  }
}

/** All of this node's containers in the runtime, in any state, or those of one pod. */
export function listContainers(
  { runtime, clock, settings }: PodServices,
  signal: AbortSignal,
  podUid?: string,
): Promise<readonly ContainerSummary[]> {
  const filter = podUid ? `${LABEL.podUid}=${podUid}` : nodeFilter(settings.nodeName);
  return withTimeout('list', { clock, signal }, (inner) => runtime.list(filter, inner));
}

/** A stand-in for a pod that is known only from the labels of its containers. */
export function orphanedPod({ podUid, podName, podNamespace }: Owned): Pod {
  return {
    metadata: { uid: podUid, name: podName, namespace: podNamespace },
    spec: { containers: [], terminationGracePeriodSeconds: 1 },
  };
}

/** A stand-in for a finished pod that was deleted; its phase keeps it from starting. */
export function deletedPod(pod: Pod): Pod {
  // Keep the rest of the metadata: the pod's labels and owners are stored with its retained logs.
  const { deletionTimestamp: _, deletionGracePeriodSeconds: __, ...metadata } = pod.metadata;
  return { metadata, spec: { containers: [] }, status: { phase: 'Failed' } };
}

/**
 * Removes the directories, mounts and cgroups of pods that are finished or unknown. Never rejects:
 * the next relist tries again.
 */
export async function cleanUpOrphanedPodDirs(
  services: PodServices,
  isInUse: (uid: string) => boolean,
): Promise<void> {
  const { checkpoints, volumes, log } = services;
  const lists = await Promise.all([checkpoints.uids(), volumes.uids()]).catch((error: unknown) => {
    log.warn({ error: messageOf(error) }, 'failed to list pod directories');
    return [];
  });
  for (const uid of new Set(lists.flat())) {
    if (isInUse(uid)) continue;
    await removePodResources(services, uid).catch((error: unknown) => {
      log.warn({ uid, error: messageOf(error) }, 'failed to remove orphaned pod directory');
    });
  }
}

/**
 * The first list of containers. Unlike a relist, it may take longer than the usual timeout: no pod
 * starts in the meantime, so a late answer is still current.
 */
async function firstList(
  services: PodServices,
  onRuntime: RuntimeListener,
  signal: AbortSignal,
): Promise<readonly ContainerSummary[]> {
  const { runtime, clock, settings } = services;
  const call = { clock, signal };
  const ensure = (inner: AbortSignal) => runtime.ensureSandboxImage(settings.sandboxImage, inner);
  const list = (inner: AbortSignal) => runtime.list(nodeFilter(settings.nodeName), inner);
  for (;;) {
    try {
      await withPatience('create', call, ensure, onRuntime);
      return await withPatience('list', call, list, onRuntime);
    } catch (error) {
      signal.throwIfAborted();
      onRuntime(messageOf(error));
      await sleep(RELIST_RETRY_MS, clock, signal);
    }
  }
}
