/**
 * The node-lifecycle actor. Presences and heartbeats are in memory and cost no write; a change of
 * a node's verdict, of a Node or of its pods queues the node's name, and one reconciler executes
 * the decisions of `decide-node-lifecycle.ts`: conditions, taints and evictions.
 */

import type { Behaviour, LeadershipScope } from '../../../src/actors/types.ts';
import { OWN_KEY, type Reconciler, runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { unreachable } from '../../../src/lib/invariant.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import { isHostUp, isNodeReady } from '../../common/host-state.ts';
import type { Node, NodeCondition, Taint } from '../../common/kinds.ts';
import { impairmentOf } from '../../common/node-health.ts';
import { sameStatus } from '../../common/writes.ts';
import {
  actorController,
  type ControllerContext,
  type ControllerDeps,
  openContext,
} from '../common/controller.ts';
import { addNodeIndex } from '../common/pod-index.ts';
import { decideConditions, decideTaints, type NodeView } from './decide-node-lifecycle.ts';
import { EvictionLimiter, type EvictionPermit } from './eviction-limiter.ts';
import { Evictions } from './evictions.ts';
import { HealthRecords } from './health-records.ts';
import { HostProbes, type ProbeHost } from './host-probes.ts';
import { markLostPods } from './lost-pods.ts';
import type { NodeHeartbeat, NodeLifecycleMessage } from './protocol.ts';
import { HeartbeatTracker, type TrackerOptions, type Verdict } from './tracker.ts';

export type NodeLifecycleOptions = TrackerOptions & {
  /** Default tolerationSeconds of a pod for the not-ready and unreachable taints. Default 300 s. */
  readonly defaultTolerationSeconds?: number;
  /** Interval of the check of verdicts, while a node is not present or not ready. Default 200 to 800 ms. */
  readonly tickMs?: number;
  /** Default: the host of a silent node counts as dead. */
  readonly probeHost?: ProbeHost;
};

const NAME = 'node-lifecycle';
/** Maximum of queued heartbeats; one per node suffices, since a newer one replaces an older one. */
const MAILBOX_MAX = 4096;
/**
 * High, because each node waits for two commits in sequence (conditions, then taints), and a zone
 * may have hundreds of nodes.
 */
const CONCURRENCY = 32;
const TICK_MS = 200;
/**
 * The extra delay before a queued node that is not next in its zone asks for a permit again. This
 * is a fallback in case the next node never gets its taint.
 */
const OUT_OF_TURN_MS = 60_000;
/** Why a node's pods stay, as its event says. */
const HELD: Partial<Record<EvictionPermit['kind'], string>> = {
  'no-node-ready': 'no node is ready',
  'zone-unhealthy': 'most nodes of its zone are not ready',
};

/** Creates the node-lifecycle controller. */
export function createNodeLifecycleController(
  deps: ControllerDeps,
  options: NodeLifecycleOptions = {},
) {
  const behaviour = (scope: LeadershipScope): Behaviour<NodeLifecycleMessage, NodeLifecycle> => ({
    mailbox: {
      capacity: MAILBOX_MAX,
      onFull: (message) =>
        message.kind === 'heartbeat'
          ? { coalesce: `of ${message.node}` }
          : { coalesce: message.kind },
    },
    init(actor) {
      const names = { name: NAME, component: 'node-controller' };
      const { context, stop } = openContext(deps, names, scope, actor);
      const changed = () => void actor.self.tell({ kind: 'changed' });
      const unfollow = options.liveness?.onChange(changed);
      const lifecycle = new NodeLifecycle(context, options, {
        wake: changed,
        dispose: () => {
          unfollow?.();
          stop();
        },
      });
      actor.pipe(
        () => lifecycle.stopped,
        (): NodeLifecycleMessage => ({ kind: 'ended' }),
      );
      actor.startTimer('tick', options.tickMs ?? TICK_MS, { kind: 'tick' });
      return lifecycle;
    },
    receive(lifecycle, message, actor) {
      switch (message.kind) {
        case 'heartbeat':
          lifecycle.recordHeartbeat(message);
          break;
        case 'changed':
        case 'tick':
          lifecycle.lookAround();
          if (lifecycle.isAtRest) break;
          actor.startTimer('tick', options.tickMs ?? lifecycle.tickMs, { kind: 'tick' });
          break;
        case 'ended':
          actor.stop();
          break;
        default:
          unreachable(message);
      }
      return lifecycle;
    },
    dispose: (lifecycle) => lifecycle.dispose(),
  });
  return actorController(NAME, behaviour);
}

class NodeLifecycle {
  readonly stopped: Promise<unknown>;
  readonly dispose: () => void;
  /**
   * True if the last `lookAround` found every node present and ready, so that no tick is needed.
   */
  isAtRest = false;
  readonly #wake: () => void;
  readonly #context: ControllerContext;
  readonly #tracker: HeartbeatTracker;
  readonly #health: HealthRecords;
  readonly #reconciler: Reconciler;
  readonly #verdicts = new Map<string, Verdict | 'refused' | 'silent, but its host answers'>();
  readonly #probes: HostProbes;
  readonly #evictions: Evictions;
  readonly #limiter = new EvictionLimiter();
  /** The last permit of each node that is not ready. */
  readonly #permits = new Map<string, EvictionPermit['kind']>();
  /**
   * The result of `#nodesAsHeard`, cached until the next `lookAround`. Without the cache, the
   * permit of each node in a lost zone would evaluate all nodes again.
   */
  #asHeard: readonly Node[] | undefined;

  constructor(
    context: ControllerContext,
    options: NodeLifecycleOptions,
    { wake, dispose }: { readonly wake: () => void; readonly dispose: () => void },
  ) {
    this.#context = context;
    this.#wake = wake;
    this.dispose = dispose;
    this.#tracker = new HeartbeatTracker(context.clock.monotonicMs(), options);
    this.#health = new HealthRecords(this.#tracker);
    this.#probes = new HostProbes(options.probeHost ?? (async () => false), context.clock);
    this.#evictions = new Evictions(
      context,
      this.#tracker,
      options.defaultTolerationSeconds ?? 300,
    );
    addNodeIndex(context.client.informer('Pod'));
    this.#reconciler = runReconciler({
      ...context,
      name: NAME,
      concurrency: CONCURRENCY,
      watches: [
        { kind: 'Node', keys: OWN_KEY },
        { kind: 'Pod', keys: ({ spec }) => (spec.nodeName ? [spec.nodeName] : []), since: 'now' },
      ],
      reconcile: (node) => this.#reconcile(node),
    });
    this.stopped = Promise.all([this.#reconciler.stopped, markLostPods(context).stopped]);
  }

  /**
   * The tick interval. It grows with the cluster, because a tick checks all nodes. The host of an
   * overdue node is probed at the first tick that comes 750 ms or more after its last probe. Each
   * interval divides 800 ms, so those probes are 800 ms apart at any cluster size.
   */
  get tickMs(): number {
    const nodes = this.#verdicts.size;
    return TICK_MS * (nodes > 600 ? 4 : nodes > 300 ? 2 : 1);
  }

  recordHeartbeat(heartbeat: NodeHeartbeat): void {
    const before = this.#tracker.reported(heartbeat.node);
    this.#tracker.recordHeartbeat(heartbeat, this.#context.clock.monotonicMs());
    this.#probes.forget(heartbeat.node);
    if (heartbeat.ready?.message !== before?.message) this.#judge();
    // The return of a node is handled at once, not at the next tick.
    if (this.#verdicts.get(heartbeat.node) !== 'heard') this.#evaluate(heartbeat.node);
    else if (this.#saysNews(heartbeat.node)) this.#reconciler.add(heartbeat.node);
  }

  lookAround(): void {
    const { client, clock } = this.#context;
    this.#judge();
    this.#asHeard = this.#permits.size === 0 ? undefined : this.#nodesAsHeard();
    const affected = this.#asHeard === undefined ? [] : this.#limiter.affected(this.#asHeard);
    for (const { metadata } of affected) this.#reconciler.add(metadata.name);
    this.isAtRest = this.#permits.size === 0 && this.#health.isSettled;
    for (const node of client.informer('Node').list()) {
      const { name } = node.metadata;
      if (this.#tracker.isPresent(name)) {
        this.#probes.forget(name);
        if (this.#saysNews(name)) this.#reconciler.add(name);
      } else this.isAtRest = false;
      if (isHostUp(node) && this.#tracker.isLate(name, clock.monotonicMs())) {
        this.#probes.maybeProbe(name);
      }
      this.#evaluate(name);
    }
  }

  #judge(): void {
    const { client, clock, logger } = this.#context;
    for (const node of this.#health.update(client.informer('Node').list(), clock.monotonicMs())) {
      const { step, cause } = this.#health.of(node) ?? {};
      logger.info(
        { nodeName: node, step, cause: cause?.detail },
        'the health of the node has changed',
      );
      this.#reconciler.add(node);
    }
  }

  #evaluate(node: string): void {
    const { silent, hostAnswers, cause } = this.#view(node);
    const lost = cause ? 'refused' : hostAnswers ? 'silent, but its host answers' : 'silent';
    const verdict = silent ? lost : 'heard';
    if (this.#verdicts.get(node) === verdict) return;
    this.#verdicts.set(node, verdict);
    this.#context.logger.info({ nodeName: node, verdict }, `the node is ${verdict}`);
    this.#reconciler.add(node);
  }

  /** True if the Node object differs from the node's report. Costs no write. */
  #saysNews(name: string): boolean {
    const node = this.#context.client.informer('Node').get({ name });
    const present = findCondition(node, 'Ready');
    if (present === undefined) return false;
    const { status = 'True', message } = this.#tracker.reported(name) ?? {};
    if (status === 'True' && this.#health.of(name)?.step === 'out')
      return present.status === 'True';
    return present.status !== status || (message !== undefined && present.message !== message);
  }

  async #reconcile(name: string): Promise<ReconcileResult> {
    const { client } = this.#context;
    const node = client.informer('Node').get({ name });
    if (!node) {
      this.#tracker.forget(name);
      this.#probes.forget(name);
      this.#verdicts.delete(name);
      this.#evictions.forget(name);
      this.#permits.delete(name);
      return { kind: 'done' };
    }
    const conditions = await this.#writeConditions(node);
    const current = { ...node, status: { ...node.status, conditions: [...conditions] } };
    const permit = this.#permit(current);
    if (this.isAtRest && (permit !== undefined || !this.#tracker.isPresent(name))) this.#wake();
    const taints = await this.#writeTaints(node, conditions, permit?.kind === 'granted');
    if (taints === 'outdated') return { kind: 'again', afterMs: 0 };
    const tainted = { ...current, spec: { ...node.spec, taints: [...taints] } };
    const evictInMs = await this.#evictions.evict(tainted, permit?.kind !== 'no-node-ready');
    const afterMs = Math.min(evictInMs, this.#askAgainMs(node, permit));
    return afterMs === Infinity ? { kind: 'done' } : { kind: 'again', afterMs };
  }

  #askAgainMs(node: Node, permit: EvictionPermit | undefined): number {
    if (permit?.kind !== 'queued') return Infinity;
    return permit.inMs + (this.#limiter.isNext(node, this.#asHeard ?? []) ? 0 : OUT_OF_TURN_MS);
  }

  /**
   * The node's eviction permit; undefined if it is ready. Emits an event when evictions start being
   * held back.
   */
  #permit(node: Node): EvictionPermit | undefined {
    const { clock, events } = this.#context;
    const { name } = node.metadata;
    if (isNodeReady(node)) {
      this.#permits.delete(name);
      return undefined;
    }
    const nowMs = clock.monotonicMs();
    let permit = this.#asHeard && this.#limiter.permit(node, this.#asHeard, nowMs);
    // A grant leads to evictions, so confirm it with the current state of the nodes. A refusal may
    // rest on the cached state, because the next `lookAround` corrects it.
    if (permit === undefined || permit.kind === 'granted') {
      this.#asHeard = this.#nodesAsHeard();
      permit = this.#limiter.permit(node, this.#asHeard, nowMs);
    }
    const why = HELD[permit.kind];
    if (why !== undefined && this.#permits.get(name) !== permit.kind) {
      const subject = { apiVersion: 'v1', kind: 'Node', metadata: node.metadata };
      events.event(subject, 'Normal', 'EvictionHeld', `The pods of node ${name} stay while ${why}`);
    }
    this.#permits.set(name, permit.kind);
    return permit;
  }

  /**
   * All Nodes as the leader currently knows them. A Node that the API still shows as ready gets the
   * conditions that are about to be written.
   */
  #nodesAsHeard(): Node[] {
    const { client, clock } = this.#context;
    return client
      .informer('Node')
      .list()
      .map((node) => {
        const { name } = node.metadata;
        const isSettled = this.#tracker.isPresent(name) && !this.#saysNews(name);
        if (isSettled || !isNodeReady(node)) return node;
        const conditions = decideConditions(node, this.#view(name), clock.nowMs());
        return conditions === undefined ? node : { ...node, status: { conditions } };
      });
  }

  #view(node: string): NodeView {
    const nowMs = this.#context.clock.monotonicMs();
    return {
      silent: this.#tracker.verdict(node, nowMs) === 'silent',
      hostAnswers: this.#probes.answers(node),
      speaking: this.#tracker.isSpeaking(node, nowMs),
      reported: this.#tracker.reported(node),
      cause: this.#tracker.lossCause(node),
      health: this.#health.of(node),
    };
  }

  async #writeConditions(node: Node): Promise<readonly NodeCondition[]> {
    const { client, clock, events, logger } = this.#context;
    const { name, uid } = node.metadata;
    const conditions = decideConditions(node, this.#view(name), clock.nowMs());
    if (!conditions) return node.status?.conditions ?? [];
    const body = { metadata: { uid }, status: { conditions } };
    const patch = { type: 'strategic' as const, body };
    await client.patch('Node', { name }, patch, { subresource: 'status' });
    const subject = { apiVersion: 'v1', kind: 'Node', metadata: node.metadata };
    const impaired = impairmentOf({ status: { conditions } });
    if (impaired !== undefined && impaired.reason !== impairmentOf(node)?.reason) {
      events.event(subject, 'Warning', 'NodeImpaired', `Node ${name}: ${impaired.message}`);
    }
    const ready = conditions.find(({ type }) => type === 'Ready');
    if (ready === findCondition(node, 'Ready')) return conditions;
    const reason = ready?.status === 'True' ? 'NodeReady' : 'NodeNotReady';
    events.event(subject, 'Normal', reason, `Node ${name} status is now: ${reason}`);
    logger.info({ nodeName: name, ready: ready?.status }, `node status is now ${reason}`);
    return conditions;
  }

  /** The taints after the write, or 'outdated' if they were changed in the meantime. */
  async #writeTaints(
    node: Node,
    conditions: readonly NodeCondition[],
    mayEvict: boolean,
  ): Promise<readonly Taint[] | 'outdated'> {
    const { client, clock } = this.#context;
    const { name } = node.metadata;
    const health = this.#health.of(name);
    const taints = decideTaints(node, conditions, { nowMs: clock.nowMs(), mayEvict, health });
    if (!taints) return node.spec.taints ?? [];
    // The decision must use the newest version: the status write above has just changed it.
    const latest = client.informer('Node').get({ name }) ?? node;
    if (!sameStatus(latest.spec, node.spec)) return 'outdated';
    const { resourceVersion } = latest.metadata;
    const body = { metadata: { resourceVersion }, spec: { taints } };
    await client.patch('Node', { name }, { type: 'merge', body });
    return taints;
  }
}
