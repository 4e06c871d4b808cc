/** Connects the eviction loop to the pod agent, and holds the node's pressure conditions. */

import { isDeepStrictEqual } from 'node:util';
import type { ActorRef, Behaviour } from '../../../../src/actors/types.ts';
import type { NodeDetails } from '../../../../src/contracts/node-details.ts';
import { qosClassOf } from '../../../../src/resources/core/pod/qos.ts';
import type { Pod } from '../../../common/kinds.ts';
import type { GiveUpWhile } from '../../common/volume-disk.ts';
import { withPatience, withTimeout } from '../common/deadlines.ts';
import { nodeSubject } from '../common/events.ts';
import type { PodServices } from '../deps.ts';
import type { EvictionOrder } from '../state/pod.ts';
import type { PodMessage } from '../state/protocol.ts';
import { removeDeadContainers } from './dead-containers.ts';
import {
  type EvictionMessage,
  type EvictionOptions,
  type EvictionPorts,
  evictionBehaviour,
} from './eviction.ts';
import { EVICTED } from './messages.ts';
import { observe, onSameFileSystem } from './observe.ts';
import type { Pressure } from './pressure.ts';
import { isCriticalPod, podUses } from './rank.ts';

export type EvictionManagerComponents = {
  readonly services: PodServices;
  /** The node's pods that have an actor; undefined while they are not known. */
  readonly pods: () => readonly Pod[] | undefined;
  /** Looks up a pod by uid. Unlike `pods`, this also finds finished pods. */
  readonly podOf: (uid: string) => Pod | undefined;
  readonly actorOf: (uid: string) => ActorRef<PodMessage> | undefined;
  /** The node's limit of processes and threads. */
  readonly pidsMax: number;
  /** Resource usage of the node and its pods. */
  readonly details: () => Promise<NodeDetails>;
  readonly giveUpWhile?: GiveUpWhile | undefined;
};

/** The wait for an evicted pod beyond its grace period. */
const END_DEADLINE_MS = 30_000;
const ENDED_PHASES = ['Succeeded', 'Failed'];

const MEMORY_TAINT = { key: 'node.kubernetes.io/memory-pressure', effect: 'NoSchedule' };

export class EvictionManager {
  readonly #onChange: () => void;
  #pressures: readonly Pressure[] | undefined;
  /** Pods that were evicted and whose status may not show it yet. */
  readonly #evicted = new Set<string>();

  /** `onChange` is called when the pressure conditions change. */
  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  /** The pressure conditions; undefined before the first sync. */
  pressures(): readonly Pressure[] | undefined {
    return this.#pressures;
  }

  /** The reason for rejecting a new pod, if any. */
  refusal(pod: Pod): ReturnType<typeof pressureRefusal> {
    return pressureRefusal(this.#pressures ?? [], pod);
  }

  /** The eviction loop. */
  behaviour(
    components: EvictionManagerComponents,
    options: EvictionOptions,
  ): Behaviour<EvictionMessage, unknown> {
    return evictionBehaviour(this.#ports(components), options);
  }

  #ports(components: EvictionManagerComponents): EvictionPorts {
    const { services, pods, podOf, actorOf, pidsMax, details } = components;
    const { runtime, groups, clock, events, settings } = services;
    const { nodeName, root } = settings;
    // Cached: `docker info` costs more than the rest of a sync.
    let known: Promise<string> | undefined;
    const imageRoot = (signal: AbortSignal) => {
      const call = { clock, signal };
      known ??= withPatience('inspect', call, (inner) => runtime.info(inner)).then(
        ({ rootDir }) => rootDir,
        (error: unknown) => {
          known = undefined;
          throw error;
        },
      );
      // Memory must be observed even while the runtime hangs, so wait only for the usual timeout.
      // The call itself continues, and a later sync uses its answer.
      const answer = known;
      return withTimeout('inspect', call, () => answer);
    };
    return {
      clock,
      pods: () => this.#active(pods()),
      evict: (pod, order, signal) => this.#evict(actorOf, { pod, order, signal }),
      onEvicted: (signal) => services.metrics.onEvicted(signal),
      observe: async (signal) => {
        const places = { root, pidsMax, groups };
        return observe({ ...places, imageRoot: await imageRoot(signal).catch(() => '') });
      },
      use: async () => podUses(await details()),
      sharedDisk: async (signal) => onSameFileSystem(root, await imageRoot(signal)),
      giveUpKept: async (disk, isShort, signal) =>
        components.giveUpWhile?.(disk === 'nodefs' ? root : await imageRoot(signal), isShort),
      reclaimDisk: (signal) => reclaimDisk(services, podOf, signal),
      onPressure: (pressures) => {
        const before = this.#pressures;
        this.#pressures = pressures;
        if (!isDeepStrictEqual(before, pressures)) this.#onChange();
      },
      recordEvent: (event) => events.record(nodeSubject(nodeName), event),
    };
  }

  #active(pods: readonly Pod[] | undefined): readonly Pod[] | undefined {
    if (pods === undefined) return undefined;
    const known = new Set(pods.map(({ metadata }) => metadata.uid ?? ''));
    for (const uid of this.#evicted) if (!known.has(uid)) this.#evicted.delete(uid);
    return pods.filter(
      ({ metadata, status }) =>
        !ENDED_PHASES.includes(status?.phase ?? '') && !this.#evicted.has(metadata.uid ?? ''),
    );
  }

  async #evict(
    actorOf: EvictionManagerComponents['actorOf'],
    what: { readonly pod: Pod; readonly order: EvictionOrder; readonly signal: AbortSignal },
  ): Promise<void> {
    const { pod, order, signal } = what;
    const uid = pod.metadata.uid ?? '';
    const deadlineMs = END_DEADLINE_MS + order.graceSeconds * 1000;
    const ended = await actorOf(uid)?.ask<'ended'>(
      (replyTo) => ({ kind: 'evict', order, replyTo }),
      { deadlineMs, signal },
    );
    // After a timeout the pod stays a candidate for the next sync.
    if (ended?.kind === 'answered') this.#evicted.add(uid);
  }
}

/** Dead containers first: they keep their images in use. */
async function reclaimDisk(
  services: PodServices,
  podOf: EvictionManagerComponents['podOf'],
  signal: AbortSignal,
): Promise<void> {
  const { settings, collectImages } = services;
  await removeDeadContainers({ ...services, nodeName: settings.nodeName }, podOf, { signal });
  await collectImages(signal);
}

/**
 * The kubelet's admission under node pressure: the reason for rejecting a new pod, if any.
 * MemoryPressure alone rejects only BestEffort pods.
 */
export function pressureRefusal(
  pressures: readonly Pressure[],
  pod: Pod,
): { readonly reason: string; readonly message: string } | undefined {
  if (pressures.length === 0 || isCriticalPod(pod)) return undefined;
  const onlyMemory = pressures.every((one) => one === 'MemoryPressure');
  if (onlyMemory && (qosClassOf(pod) !== 'BestEffort' || toleratesMemoryPressure(pod))) {
    return undefined;
  }
  const message = `The node had condition: [${pressures.join(' ')}]. `;
  return { reason: EVICTED, message };
}

function toleratesMemoryPressure({ spec }: Pod): boolean {
  return (spec.tolerations ?? []).some(({ key, effect, operator, value }) => {
    if (effect && effect !== MEMORY_TAINT.effect) return false;
    if (key && key !== MEMORY_TAINT.key) return false;
    return operator === 'Exists' || (key !== undefined && key !== '' && !value);
  });
}
