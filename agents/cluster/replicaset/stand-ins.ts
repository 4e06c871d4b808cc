/** Follows the nodes that are away, and plans the stand-ins of a ReplicaSet. */

import { keyOf } from '../../../src/client/keys.ts';
import type { ReconcilerWatch } from '../../../src/client/reconciler.ts';
import type { InformerEvent } from '../../../src/client/types.ts';
import type { Steps } from '../../../src/lib/event-loop/time-budget.ts';
import { isNodeReady } from '../../common/host-state.ts';
import type { Node, Pod, ReplicaSet } from '../../common/kinds.ts';
import { controllerOf } from '../../common/owners.ts';
import { areMostNodesLost, isAway } from '../../common/stand-ins.ts';
import type { ControllerContext } from '../common/controller.ts';
import { ownedBy } from '../common/owner-index.ts';
import type { Place } from '../common/places.ts';
import { addNodeIndex, podsOn } from '../common/pod-index.ts';
import { isMoving, mayHaveStandIn, VOLUME_CACHES } from '../common/stand-in-rule.ts';
import { canServe, decidePlace } from './decide-place.ts';

export type StandInOptions = {
  /** The setting `--stand-ins`. Default true. */
  readonly isOn?: boolean;
  /** Also the time that a pod has to become available after its node's return. Default 300. */
  readonly defaultTolerationSeconds?: number;
};

export type StandInPlan = {
  /** The pods that get a stand-in now. */
  readonly originals: readonly Pod[];
  readonly ending: readonly Pod[];
  /** The time after which the plan changes by itself, or Infinity. */
  readonly againMs: number;
};

type Outage = { readonly away: ReadonlySet<string>; readonly areMostLost: boolean };

export const NO_PLAN: StandInPlan = { originals: [], ending: [], againMs: Infinity };

export class StandIns {
  /** The watches that queue a ReplicaSet when its plan may have changed. */
  readonly watches: readonly ReconcilerWatch[];
  readonly #context: ControllerContext;
  readonly #options: StandInOptions;
  /** The keys of the ReplicaSets whose stand-ins wait because most nodes are lost. */
  readonly #held = new Set<string>();
  /** Cached until the state of a node changes. */
  #knownOutage: Outage | undefined;

  constructor(context: ControllerContext, options: StandInOptions) {
    this.#context = context;
    this.#options = options;
    const { client } = context;
    addNodeIndex(client.informer('Pod'));
    this.watches = [
      {
        kind: 'Node',
        keys: (node) => this.#affectedBy(node),
        filter: changesState,
        since: 'now',
      },
      // A change of the strategy can allow stand-ins in the middle of an outage.
      {
        kind: 'Deployment',
        keys: (deployment) =>
          ownedBy(client.informer('ReplicaSet'), deployment).map(keyOf).toArray(),
        filter: (event) => changesSpec(event) && this.#outage().away.size > 0,
        since: 'now',
      },
      ...VOLUME_CACHES,
    ];
  }

  *plan(replicaSet: ReplicaSet, places: readonly Place[]): Steps<StandInPlan> {
    const { client, clock } = this.#context;
    const { isOn = true, defaultTolerationSeconds = 300 } = this.#options;
    const inputs = {
      nodeOf: ({ spec }: Pod) => client.informer('Node').get({ name: spec.nodeName ?? '' }),
      mayHaveStandIn: (pod: Pod) => mayHaveStandIn(client, pod, isOn),
      minReadySeconds: replicaSet.spec.minReadySeconds ?? 0,
      patienceMs: defaultTolerationSeconds * 1000,
      nowMs: clock.nowMs(),
    };
    const { away } = this.#outage();
    const needsDecision = ([first, standIn]: Place) =>
      standIn !== undefined || away.has(first.spec.nodeName ?? '') || isMoving(first);
    const originals: Pod[] = [];
    const ending: Pod[] = [];
    let againMs = Infinity;
    for (const place of places.filter(needsDecision)) {
      const decision = decidePlace(place, inputs);
      if (decision.kind === 'start') originals.push(decision.original);
      else {
        ending.push(...decision.pods);
        againMs = Math.min(againMs, decision.againMs);
      }
      yield;
    }
    if (originals.length === 0 || !this.#outage().areMostLost)
      return { originals, ending, againMs };
    this.#held.add(keyOf(replicaSet));
    return { originals: [], ending, againMs };
  }

  #outage(): Outage {
    if (this.#knownOutage !== undefined) return this.#knownOutage;
    const nodes = this.#context.client.informer('Node').list();
    const away = new Set(nodes.filter(isAway).map(({ metadata }) => metadata.name));
    this.#knownOutage = { away, areMostLost: areMostNodesLost(nodes) };
    return this.#knownOutage;
  }

  #affectedBy(node: Node): string[] {
    this.#knownOutage = undefined;
    const keys = podsOn(this.#context.client.informer('Pod'), node.metadata.name)
      .flatMap((pod) => {
        const owner = controllerOf(pod);
        return owner?.kind === 'ReplicaSet' ? [`${pod.metadata.namespace}/${owner.name}`] : [];
      })
      .toArray();
    if (this.#held.size === 0 || this.#outage().areMostLost) return keys;
    const released = [...this.#held];
    this.#held.clear();
    return [...keys, ...released];
  }
}

function changesState(event: InformerEvent<Node>): boolean {
  if (event.type !== 'modified') return true;
  const { object, previous } = event;
  return [isAway, canServe, isNodeReady].some((holds) => holds(object) !== holds(previous));
}

function changesSpec(event: InformerEvent<Pick<Pod, 'metadata'>>): boolean {
  return (
    event.type === 'modified' &&
    event.object.metadata.generation !== event.previous.metadata.generation
  );
}
