/**
 * The eviction manager's loop, as an actor: observes the signals, reclaims node-level resources,
 * and only then evicts one pod and syncs again.
 */

import type { ActorContext, Behaviour } from '../../../../src/actors/types.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import type { Pod } from '../../../common/kinds.ts';
import type { EventText } from '../common/events.ts';
import type { EvictionOrder } from '../state/pod.ts';
import { evictionMessage, hasStorageLimit, storageExcess } from './messages.ts';
import {
  assess,
  isNear,
  isRelieved,
  NO_HISTORY,
  type Observations,
  type Pressure,
  type PressureHistory,
  starvedOf,
} from './pressure.ts';
import { type DiskPart, isCriticalPod, type PodUse, rankPods } from './rank.ts';
import type { Threshold } from './thresholds.ts';

export type EvictionPorts = {
  /** Counts an eviction by the signal of its threshold. */
  onEvicted?(signal: string): void;
  /** The node's active pods; undefined while they are not known. */
  readonly pods: () => readonly Pod[] | undefined;
  /** Fails a pod; resolves when its containers have stopped, or after a timeout. */
  readonly evict: (pod: Pod, order: EvictionOrder, signal: AbortSignal) => Promise<void>;
  readonly observe: (signal: AbortSignal) => Promise<Observations>;
  /** Resource usage by pod uid. */
  readonly use: (signal: AbortSignal) => Promise<ReadonlyMap<string, PodUse>>;
  /** True if imagefs and nodefs are one file system. */
  readonly sharedDisk: (signal: AbortSignal) => Promise<boolean>;
  /** Deletes the retained logs and the deleted volumes on a disk, as long as `isShort` is true. */
  giveUpKept?(
    disk: 'nodefs' | 'imagefs',
    isShort: () => Promise<boolean>,
    signal: AbortSignal,
  ): Promise<void>;
  /** Removes dead containers and unused images. */
  readonly reclaimDisk: (signal: AbortSignal) => Promise<void>;
  /** Sets the node's pressure conditions. */
  readonly onPressure: (pressures: readonly Pressure[]) => void;
  /** Records an event of the Node. */
  readonly recordEvent: (event: EventText) => void;
  readonly clock: Clock;
};

export type EvictionOptions = {
  readonly thresholds: readonly Threshold[];
  /** evictionPressureTransitionPeriod. */
  readonly transitionMs: number;
  /** evictionMaxPodGracePeriod, for soft thresholds. */
  readonly graceSecondsMax: number;
};

export type EvictionMessage =
  | { readonly kind: 'sync' }
  | { readonly kind: 'synced'; readonly result: SyncResult };

type SyncResult = { readonly history: PressureHistory; readonly nextMs: number };
type State = { readonly history: PressureHistory };

/** The kubelet's sync interval, and a shorter one for when memory is near a threshold. */
const SYNC_MS = 10_000;
const SYNC_NEAR_MS = 1_000;
const GRACE_SECONDS_HARD = 1;

/** The actor's behaviour. A failed sync is retried. */
export function evictionBehaviour(
  ports: EvictionPorts,
  options: EvictionOptions,
): Behaviour<EvictionMessage, State> {
  return {
    mailbox: { capacity: 16, onFull: () => 'drop-oldest' },
    init(context) {
      context.self.tell({ kind: 'sync' });
      return { history: NO_HISTORY };
    },
    receive(state, message, context) {
      if (message.kind === 'sync') {
        startSync(new EvictionSync(ports, options), state.history, context);
        return state;
      }
      const { history, nextMs } = message.result;
      context.startTimer('sync', nextMs, { kind: 'sync' });
      return { history };
    },
  };
}

function startSync(
  one: EvictionSync,
  history: PressureHistory,
  context: ActorContext<EvictionMessage>,
): void {
  context.pipe(
    (signal) => one.run(history, signal),
    (result) => ({ kind: 'synced', result }),
    (error) => {
      context.log.warn({ error: messageOf(error) }, 'eviction sync failed');
      return { kind: 'synced', result: { history, nextMs: SYNC_MS } };
    },
  );
}

/** One sync of the eviction manager. */
class EvictionSync {
  readonly #ports: EvictionPorts;
  readonly #options: EvictionOptions;

  constructor(ports: EvictionPorts, options: EvictionOptions) {
    this.#ports = ports;
    this.#options = options;
  }

  async run(before: PressureHistory, signal: AbortSignal): Promise<SyncResult> {
    const { clock, onPressure } = this.#ports;
    const { thresholds, transitionMs } = this.#options;
    const observations = await this.#observeAfterGivingUp(signal);
    const nowMs = clock.monotonicMs();
    const result = assess(thresholds, observations, before, { nowMs, transitionMs });
    onPressure(result.pressures);
    const { history } = result;
    const pods = this.#ports.pods() ?? [];
    if (await this.#evictOverLimit(pods, signal)) return { history, nextMs: 0 };
    const [threshold] = result.due;
    if (threshold !== undefined) {
      const evicted = await this.#reclaim(threshold, pods, signal);
      return { history, nextMs: evicted ? 0 : SYNC_MS };
    }
    const near = isNear(thresholds, observations);
    return { history, nextMs: near ? SYNC_NEAR_MS : SYNC_MS };
  }

  /**
   * Observes the signals. If a disk is below a threshold, first deletes retained logs and deleted
   * volumes, to avoid DiskPressure, which would keep new pods away for minutes.
   */
  async #observeAfterGivingUp(signal: AbortSignal): Promise<Observations> {
    const { observe, giveUpKept } = this.#ports;
    let seen = await observe(signal);
    for (const disk of ['nodefs', 'imagefs'] as const) {
      const thresholds = this.#options.thresholds.filter((one) => one.signal.startsWith(disk));
      if (giveUpKept === undefined || isRelieved(thresholds, seen)) continue;
      await giveUpKept(disk, async () => !isRelieved(thresholds, await observe(signal)), signal);
      seen = await observe(signal);
    }
    return seen;
  }

  /** Evicts pods that exceed their ephemeral storage limits; true if there were any. */
  async #evictOverLimit(pods: readonly Pod[], signal: AbortSignal): Promise<boolean> {
    const limited = pods.filter((pod) => hasStorageLimit(pod) && !isCriticalPod(pod));
    if (limited.length === 0) return false;
    const uses = await this.#ports.use(signal);
    const parts: readonly DiskPart[] = (await this.#ports.sharedDisk(signal))
      ? ALL
      : ['logs', 'volumes'];
    const orders = limited.flatMap((pod) => {
      const use = uses.get(pod.metadata.uid ?? '');
      const message = use && storageExcess(pod, use, parts);
      const order = { graceSeconds: GRACE_SECONDS_HARD, disruption: false };
      return message === undefined ? [] : [{ pod, order: { ...order, message } }];
    });
    await Promise.all(orders.map(({ pod, order }) => this.#ports.evict(pod, order, signal)));
    return orders.length > 0;
  }

  /**
   * Reclaims the starved resource; true if a pod was evicted, so that the next sync follows at
   * once.
   */
  async #reclaim(
    threshold: Threshold,
    pods: readonly Pod[],
    signal: AbortSignal,
  ): Promise<boolean> {
    const { recordEvent, observe, use, evict } = this.#ports;
    const starved = starvedOf(threshold);
    recordEvent({
      type: 'Warning',
      reason: 'EvictionThresholdMet',
      message: `Attempting to reclaim ${starved}`,
    });
    const { reclaims, parts } = diskRules(threshold, await this.#ports.sharedDisk(signal));
    if (reclaims) {
      await this.#ports.reclaimDisk(signal);
      // The logs of the containers just removed may have been retained, so delete those too.
      const left = await this.#observeAfterGivingUp(signal);
      if (isRelieved(this.#options.thresholds, left)) return false;
    }
    const uses = await use(signal);
    // Evicting a pod that does not run frees nothing.
    const candidates = pods.filter(
      (pod) => !isCriticalPod(pod) && uses.has(pod.metadata.uid ?? ''),
    );
    const [first] = rankPods(candidates, uses, { starved, parts });
    if (first === undefined) return false;
    const seen = { observations: await observe(signal), use: uses.get(first.metadata.uid ?? '') };
    const message = evictionMessage(threshold, first, seen);
    const graceSeconds = this.#graceSeconds(threshold, first);
    await evict(first, { message, graceSeconds, disruption: true }, signal);
    this.#ports.onEvicted?.(threshold.signal);
    return true;
  }

  #graceSeconds({ graceMs }: Threshold, { spec }: Pod): number {
    if (graceMs === 0) return GRACE_SECONDS_HARD;
    const own = spec.terminationGracePeriodSeconds ?? Number.POSITIVE_INFINITY;
    return Math.min(Number(own), this.#options.graceSecondsMax);
  }
}

const ALL: readonly DiskPart[] = ['layer', 'logs', 'volumes'];

/**
 * The parts of a pod's disk usage that count for a threshold, and whether garbage collection helps.
 */
function diskRules(
  { signal }: Threshold,
  shared: boolean,
): { readonly reclaims: boolean; readonly parts: readonly DiskPart[] } {
  const images = signal.startsWith('imagefs');
  const node = signal.startsWith('nodefs');
  if (shared || !(images || node)) return { reclaims: images || node, parts: ALL };
  return images
    ? { reclaims: true, parts: ['layer'] }
    : { reclaims: false, parts: ['logs', 'volumes'] };
}
