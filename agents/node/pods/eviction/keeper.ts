/** Joins the eviction of a node to its pods: what the actor needs, and what others ask of it. */

import { isDeepStrictEqual } from 'node:util';
import type { ActorRef, Behaviour } from '../../../../src/actors/types.ts';
import type { NodeDetails } from '../../../../src/lib/node-details.ts';
import { withTimeout } from '../common/deadlines.ts';
import { nodeSubject } from '../common/events.ts';
import type { PodServices } from '../deps.ts';
import type { Pod } from '../kinds.ts';
import type { PodMessage } from '../protocol.ts';
import { pressureRefusal } from './admission.ts';
import { removeDeadContainers } from './dead-containers.ts';
import type { Pressure } from './decide.ts';
import {
  type EvictionMessage,
  type EvictionOptions,
  type EvictionOrder,
  type EvictionPorts,
  evictionBehaviour,
} from './eviction.ts';
import { observe, onOneDisk } from './observe.ts';
import { podUses } from './use.ts';

export type KeeperComponents = {
  readonly services: PodServices;
  /** Pods of this node as the API or the disk has them; undefined until both were asked. */
  readonly pods: () => readonly Pod[] | undefined;
  readonly actorOf: (uid: string) => ActorRef<PodMessage> | undefined;
  /** Most processes and threads of the node at once. */
  readonly pidsMax: number;
  /** What the node and its pods use. */
  readonly details: () => Promise<NodeDetails>;
};

/** How long is waited for a pod to end, beyond its grace, before the node is looked at again. */
const END_DEADLINE_MS = 30_000;
const ENDED_PHASES = ['Succeeded', 'Failed'];

export class PressureKeeper {
  readonly #onChange: () => void;
  #pressures: readonly Pressure[] | undefined;
  /** Pods that were evicted and whose status may not show it yet. */
  readonly #evicted = new Set<string>();

  /** `onChange` is called when the conditions of the node are others than before. */
  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  /** What the node is short of; undefined until it was looked at. */
  pressures(): readonly Pressure[] | undefined {
    return this.#pressures;
  }

  /** Why a new pod is not taken; undefined if it is. */
  refusal(pod: Pod): ReturnType<typeof pressureRefusal> {
    return pressureRefusal(this.#pressures ?? [], pod);
  }

  /** The actor that looks after the node. */
  behaviour(
    components: KeeperComponents,
    options: EvictionOptions,
  ): Behaviour<EvictionMessage, unknown> {
    return evictionBehaviour(this.#ports(components), options);
  }

  #ports({ services, pods, actorOf, pidsMax, details }: KeeperComponents): EvictionPorts {
    const { runtime, groups, clock, events, settings } = services;
    const { nodeName, root } = settings;
    // Asked once: the answer costs the daemon more than everything else in a look.
    let known: string | undefined;
    const imageRoot = async (signal: AbortSignal) => {
      const call = { clock, signal };
      known ??= (await withTimeout('inspect', call, (inner) => runtime.info(inner))).rootDir;
      return known;
    };
    return {
      clock,
      pods: () => this.#active(pods()),
      evict: (pod, order, signal) => this.#evict(actorOf, { pod, order, signal }),
      observe: async (signal) => {
        const places = { root, pidsMax, groups };
        return observe({ ...places, imageRoot: await imageRoot(signal).catch(() => '') });
      },
      use: async () => podUses(await details()),
      sharedDisk: async (signal) => onOneDisk(root, await imageRoot(signal)),
      reclaimDisk: (signal) => reclaimDisk(services, pods() ?? [], signal),
      onPressure: (pressures) => {
        const before = this.#pressures;
        this.#pressures = pressures;
        if (!isDeepStrictEqual(before, pressures)) this.#onChange();
      },
      tell: (event) => events.record(nodeSubject(nodeName), event),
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
    actorOf: KeeperComponents['actorOf'],
    what: { readonly pod: Pod; readonly order: EvictionOrder; readonly signal: AbortSignal },
  ): Promise<void> {
    const { pod, order, signal } = what;
    const uid = pod.metadata.uid ?? '';
    const deadlineMs = END_DEADLINE_MS + order.graceSeconds * 1000;
    const ended = await actorOf(uid)?.ask<'ended'>(
      (replyTo) => ({ kind: 'evict', order, replyTo }),
      { deadlineMs, signal },
    );
    // Whoever takes too long is still there to be hurried by the next look.
    if (ended?.kind === 'answered') this.#evicted.add(uid);
  }
}

/** Dead containers first: an image is free only when nothing was made from it. */
async function reclaimDisk(
  services: PodServices,
  pods: readonly Pod[],
  signal: AbortSignal,
): Promise<void> {
  const { settings, collectImages } = services;
  await removeDeadContainers({ ...services, nodeName: settings.nodeName }, pods, { signal });
  await collectImages(signal);
}
