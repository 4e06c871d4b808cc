/**
 * Watches what is free on the node, and ends pods before the kernel has to: one actor, which looks, decides, reclaims what
 * nobody needs, and only then evicts one pod and looks again.
 */

import type { ActorContext, Behaviour } from '../../../../src/actors/types.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import type { EventText } from '../common/events.ts';
import type { Pod } from '../kinds.ts';
import {
  assess,
  isNear,
  isRelieved,
  type Memory,
  NOTHING_SEEN,
  type Observations,
  type Pressure,
  starvedOf,
} from './decide.ts';
import { evictionMessage } from './messages.ts';
import { type DiskPart, isSpared, type PodUse, rankPods } from './rank.ts';
import { hasStorageLimit, storageExcess } from './storage-limits.ts';
import type { Threshold } from './thresholds.ts';

/** How a pod is to be ended. */
export type EvictionOrder = {
  /** Default Evicted. */
  readonly reason?: string;
  readonly message: string;
  readonly graceSeconds: number;
  /**
   * Not false if the node's need ends it, and not an excess of its own: then it has the condition DisruptionTarget, with the same
   * message or one of its own.
   */
  readonly disruption: boolean | string;
};

export type EvictionPorts = {
  /** Pods of this node that are not over; undefined while they are not known. */
  readonly pods: () => readonly Pod[] | undefined;
  /** Ends a pod as failed; resolves when nothing of it runs, or when that takes too long. */
  readonly evict: (pod: Pod, order: EvictionOrder, signal: AbortSignal) => Promise<void>;
  readonly observe: (signal: AbortSignal) => Promise<Observations>;
  /** What pods use, by uid. */
  readonly use: (signal: AbortSignal) => Promise<ReadonlyMap<string, PodUse>>;
  /** True if images and layers of containers share the disk of volumes and logs. */
  readonly sharedDisk: (signal: AbortSignal) => Promise<boolean>;
  /** Removes dead containers and images that nothing needs. */
  readonly reclaimDisk: (signal: AbortSignal) => Promise<void>;
  /** The conditions that the node is to show from now on. */
  readonly onPressure: (pressures: readonly Pressure[]) => void;
  /** Notes something about the node. */
  readonly tell: (event: EventText) => void;
  readonly clock: Clock;
};

export type EvictionOptions = {
  readonly thresholds: readonly Threshold[];
  /** How long a condition is shown after it was last seen. */
  readonly transitionMs: number;
  /** Most seconds that a pod gets when a soft threshold evicts it. */
  readonly graceSecondsMax: number;
};

export type EvictionMessage =
  | { readonly kind: 'look' }
  | { readonly kind: 'looked'; readonly found: Found };

type Found = { readonly memory: Memory; readonly nextMs: number };
type State = { readonly memory: Memory };

/** A kubelet's interval, and a shorter one while a threshold is near. */
const LOOK_MS = 10_000;
const LOOK_NEAR_MS = 1_000;
const GRACE_SECONDS_HARD = 1;

/** The behaviour of the actor. A look that fails is made again. */
export function evictionBehaviour(
  ports: EvictionPorts,
  options: EvictionOptions,
): Behaviour<EvictionMessage, State> {
  return {
    mailbox: { capacity: 16, onFull: () => 'drop-oldest' },
    init(context) {
      context.self.tell({ kind: 'look' });
      return { memory: NOTHING_SEEN };
    },
    receive(state, message, context) {
      if (message.kind === 'look') {
        look(new Look(ports, options), state.memory, context);
        return state;
      }
      const { memory, nextMs } = message.found;
      context.startTimer('look', nextMs, { kind: 'look' });
      return { memory };
    },
  };
}

function look(one: Look, memory: Memory, context: ActorContext<EvictionMessage>): void {
  context.pipe(
    (signal) => one.run(memory, signal),
    (found) => ({ kind: 'looked', found }),
    (error) => {
      context.log.warn({ error: messageOf(error) }, 'the node could not be looked after');
      return { kind: 'looked', found: { memory, nextMs: LOOK_MS } };
    },
  );
}

/** One look and what follows from it. */
class Look {
  readonly #ports: EvictionPorts;
  readonly #options: EvictionOptions;

  constructor(ports: EvictionPorts, options: EvictionOptions) {
    this.#ports = ports;
    this.#options = options;
  }

  async run(before: Memory, signal: AbortSignal): Promise<Found> {
    const { clock, onPressure } = this.#ports;
    const { thresholds, transitionMs } = this.#options;
    const observations = await this.#ports.observe(signal);
    const nowMs = clock.monotonicMs();
    const found = assess(thresholds, observations, before, { nowMs, transitionMs });
    onPressure(found.pressures);
    const { memory } = found;
    const pods = this.#ports.pods() ?? [];
    if (await this.#endExcessive(pods, signal)) return { memory, nextMs: 0 };
    const [threshold] = found.due;
    if (threshold !== undefined) {
      const evicted = await this.#relieve(threshold, pods, signal);
      return { memory, nextMs: evicted ? 0 : LOOK_MS };
    }
    const near = isNear(thresholds, observations);
    return { memory, nextMs: near ? LOOK_NEAR_MS : LOOK_MS };
  }

  /** Evicts whoever uses more of the disk than it may; true if anybody did. */
  async #endExcessive(pods: readonly Pod[], signal: AbortSignal): Promise<boolean> {
    const limited = pods.filter((pod) => hasStorageLimit(pod) && !isSpared(pod));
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

  /** Wins something back; true if a pod had to go for it, so that the next look follows at once. */
  async #relieve(
    threshold: Threshold,
    pods: readonly Pod[],
    signal: AbortSignal,
  ): Promise<boolean> {
    const { tell, observe, use, evict } = this.#ports;
    const starved = starvedOf(threshold);
    tell({
      type: 'Warning',
      reason: 'EvictionThresholdMet',
      message: `Attempting to reclaim ${starved}`,
    });
    const { reclaims, parts } = diskRules(threshold, await this.#ports.sharedDisk(signal));
    if (reclaims) {
      await this.#ports.reclaimDisk(signal);
      if (isRelieved(this.#options.thresholds, await observe(signal))) return false;
    }
    const uses = await use(signal);
    // A pod of which nothing runs has nothing to give back.
    const candidates = pods.filter((pod) => !isSpared(pod) && uses.has(pod.metadata.uid ?? ''));
    const [first] = rankPods(candidates, uses, { starved, parts });
    if (first === undefined) return false;
    const seen = { observations: await observe(signal), use: uses.get(first.metadata.uid ?? '') };
    const message = evictionMessage(threshold, first, seen);
    const graceSeconds = this.#graceSeconds(threshold, first);
    await evict(first, { message, graceSeconds, disruption: true }, signal);
    return true;
  }

  #graceSeconds({ graceMs }: Threshold, { spec }: Pod): number {
    if (graceMs === 0) return GRACE_SECONDS_HARD;
    const own = spec.terminationGracePeriodSeconds ?? Number.POSITIVE_INFINITY;
    return Math.min(Number(own), this.#options.graceSecondsMax);
  }
}

const ALL: readonly DiskPart[] = ['layer', 'logs', 'volumes'];

/** What of pods counts for a threshold, and whether removing images and dead containers helps. */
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
