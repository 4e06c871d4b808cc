/** Spreads replicas that share a node out again, after a node has returned. README.md has the design. */

import { formatKey, keyOf, parseKey } from '../../../../src/client/keys.ts';
import { OWN_KEY, type ReconcilerWatch, runReconciler } from '../../../../src/client/reconciler.ts';
import type { InformerEvent, ReconcileResult } from '../../../../src/client/types.ts';
import { runInSharedBudget, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import type { Node, Pod, ReplicaSet } from '../../../common/kinds.ts';
import { controllerOf } from '../../../common/owners.ts';
import {
  type ControllerContext,
  type ControllerDeps,
  controller,
} from '../../common/controller.ts';
import { isComplete } from '../../common/deployments.ts';
import { blockingBudgets } from '../../common/drain.ts';
import { addOwnerIndex, ownedPods } from '../../common/owner-index.ts';
import { isPodActive, isPodReady } from '../../common/pods.ts';
import { isMoving, MOVING_TO, mayHaveStandIn, VOLUME_CACHES } from '../../common/stand-in-rule.ts';
import { viewFor } from '../cluster-view.ts';
import { decide } from '../decide-placement.ts';
import { NodeSearch } from '../node-search.ts';
import { ReadySnapshot } from '../ready-snapshot.ts';
import { podInfo } from '../requests.ts';
import { VolumeBinder } from '../volume-binder.ts';
import { chooseMove } from './decide-move.ts';
import { beginMove, continueMove, giveUpMove, type Move, zoneOf } from './move.ts';
import { Returns } from './returns.ts';

const NAME = 'spread';
/** The key of the next step. Every other key names a pod that is marked as moving. */
const STEP = 'next step';
const MOVE_POLL_MS = 500;
const DONE: ReconcileResult = { kind: 'done' };

/** Creates the controller. `isOn` is the setting `--stand-ins`. */
export function createSpreadController(deps: ControllerDeps, { isOn = true } = {}) {
  return controller(deps, { name: NAME, component: 'spread-controller' }, (context) => {
    addOwnerIndex(context.client.informer('Pod'));
    const spreader = new Spreader(context, isOn);
    return runReconciler({
      ...context,
      name: NAME,
      concurrency: 1,
      watches: spreader.watches,
      reconcile: (key) => (key === STEP ? spreader.step() : spreader.clearForeignMark(key)),
    }).stopped;
  });
}

class Spreader {
  readonly watches: readonly ReconcilerWatch[];
  readonly #context: ControllerContext;
  readonly #isOn: boolean;
  readonly #returns = new Returns();
  /** The keys of the ReplicaSets that may have a pod to move. They take turns. */
  readonly #candidates = new Set<string>();
  /** By namespace, the candidates that wait for a change of a Deployment or a budget there. */
  readonly #blocked = new Map<string, Set<string>>();
  /** The candidates of which a move has failed since the last return. They get one more attempt. */
  readonly #setBack = new Set<string>();
  #move: Move | undefined;

  constructor(context: ControllerContext, isOn: boolean) {
    this.#context = context;
    this.#isOn = isOn;
    // The name of a ReplicaSet begins with that of its Deployment. Any budget may select its pods.
    const unblocking = (byName: boolean) =>
      ({
        keys: () => [STEP],
        filter: ({ key }: InformerEvent<KubeObject>) =>
          this.#unblock(key.namespace ?? '', byName ? formatKey(key) : ''),
        since: 'now',
      }) as const;
    this.watches = [
      { kind: 'Node', keys: () => [STEP], filter: (event) => isOn && this.#observe(event) },
      { kind: 'Pod', keys: OWN_KEY, prefilter: [MOVING_TO] },
      { kind: 'ReplicaSet', ...unblocking(true) },
      { kind: 'Deployment', ...unblocking(true) },
      { kind: 'PodDisruptionBudget', ...unblocking(false) },
      ...VOLUME_CACHES,
    ];
  }

  async step(): Promise<ReconcileResult> {
    const { hasNews, nextInMs } = this.#returns.ripen(this.#context.clock.monotonicMs());
    if (hasNews) {
      this.#setBack.clear();
      await runInSharedBudget(this.#context, this.#findCandidates());
    }
    if (this.#move !== undefined) {
      const outcome = await continueMove(this.#context, this.#move);
      if (outcome === 'under-way') return { kind: 'again', afterMs: MOVE_POLL_MS };
      const done = keyOf(this.#move.replicaSet);
      if (outcome === 'moved') this.#candidates.add(done);
      else this.#maybeRetry(done);
      this.#move = undefined;
    }
    const [key] = this.#candidates;
    if (key === undefined)
      return nextInMs === Infinity ? DONE : { kind: 'again', afterMs: nextInMs };
    this.#candidates.delete(key);
    const replicaSet = this.#context.client.informer('ReplicaSet').get(parseKey(key));
    try {
      if (replicaSet !== undefined) await this.#maybeBeginMove(replicaSet);
    } catch (error) {
      this.#maybeRetry(key);
      throw error;
    }
    return { kind: 'again', afterMs: 0 };
  }

  /** Ends a move that an earlier leader has begun, or that a user's copy of a pod pretends. */
  async clearForeignMark(key: string): Promise<ReconcileResult> {
    const pod = this.#context.client.informer('Pod').get(parseKey(key));
    if (
      pod &&
      isMoving(pod) &&
      isPodActive(pod) &&
      pod.metadata.uid !== this.#move?.pod.metadata.uid
    ) {
      await giveUpMove(this.#context, pod, 'the present leader has not begun this move');
    }
    return DONE;
  }

  #observe(event: InformerEvent<Node>): boolean {
    const { clock } = this.#context;
    const now = { monotonicMs: clock.monotonicMs(), wallMs: clock.nowMs() };
    const node = event.type === 'deleted' ? undefined : event.object;
    return this.#returns.observe(event.key.name, node, now);
  }

  /** A workload whose new pods keep failing must not hold up the others with each of its pods. */
  #maybeRetry(key: string): void {
    if (!this.#setBack.has(key)) this.#candidates.add(key);
    this.#setBack.add(key);
  }

  #block(replicaSet: ReplicaSet): void {
    const { namespace = '' } = replicaSet.metadata;
    const blocked = this.#blocked.get(namespace) ?? new Set();
    this.#blocked.set(namespace, blocked.add(keyOf(replicaSet)));
  }

  /** Makes candidates of the namespace's blocked keys with the prefix. True if there are any. */
  #unblock(namespace: string, prefix: string): boolean {
    const blocked = this.#blocked.get(namespace);
    if (blocked === undefined) return false;
    const keys = [...blocked].filter((key) => key.startsWith(prefix));
    for (const key of keys) {
      blocked.delete(key);
      this.#candidates.add(key);
    }
    if (blocked.size === 0) this.#blocked.delete(namespace);
    return keys.length > 0;
  }

  *#findCandidates(): Steps<void> {
    for (const node of ReadySnapshot.of(this.#context.client).snapshot.nodes()) {
      for (const { pod } of node.pods.values()) {
        const { kind, name = '', uid = '' } = controllerOf(pod) ?? {};
        if (kind !== 'ReplicaSet' || (node.ofController.get(uid) ?? 0) < 2) continue;
        this.#candidates.add(formatKey({ namespace: pod.metadata.namespace, name }));
      }
      yield;
    }
  }

  async #maybeBeginMove(replicaSet: ReplicaSet): Promise<void> {
    const context = this.#context;
    const { client, clock } = context;
    const pods = (await ownedPods(context, replicaSet)).filter(isPodActive);
    const [sample] = pods;
    if (sample === undefined || !mayHaveStandIn(client, sample, this.#isOn)) return;
    if (!this.#isSettled(replicaSet, pods) || blockingBudgets(client, [sample]).length > 0) {
      return this.#block(replicaSet);
    }
    const chosen = chooseMove({
      pods,
      zoneOf: (node) => zoneOf(context, node),
      targetFor: (pod) => this.#targetFor(pod),
      returnedMs: this.#returns.returnedMs,
      nowMs: clock.nowMs(),
    });
    if (chosen === undefined || !mayHaveStandIn(client, chosen.pod, this.#isOn)) return;
    await beginMove(context, chosen.pod, chosen.target);
    this.#move = { replicaSet, pod: chosen.pod, beganMs: clock.monotonicMs() };
  }

  /** True if the Deployment has all its pods and no others, and nobody has paused it. */
  #isSettled(replicaSet: ReplicaSet, pods: readonly Pod[]): boolean {
    const key = {
      namespace: replicaSet.metadata.namespace,
      name: controllerOf(replicaSet)?.name ?? '',
    };
    const deployment = this.#context.client.informer('Deployment').get(key);
    return (
      deployment !== undefined &&
      deployment.spec.paused !== true &&
      isComplete(deployment, deployment.status ?? {}) &&
      pods.length === deployment.spec.replicas &&
      pods.every(isPodReady)
    );
  }

  #targetFor({ metadata, spec: { nodeName: _bound, ...spec } }: Pod): string | undefined {
    const { client, clock, random } = this.#context;
    const info = podInfo({ metadata: { ...metadata, uid: '' }, spec });
    const { snapshot } = ReadySnapshot.of(client);
    const storage = new VolumeBinder(client, clock).view();
    const view = viewFor(info, { client, snapshot, storage });
    const decision = decide(info, view, { random, search: new NodeSearch() });
    return decision.kind === 'fits' && this.#returns.isSteady(decision.node)
      ? decision.node
      : undefined;
  }
}
