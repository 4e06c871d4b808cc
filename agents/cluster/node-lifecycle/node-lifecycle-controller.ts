/**
 * The node-lifecycle actor. Presences and heartbeats are in memory and cost no write; a change of
 * a node's verdict, of a Node or of its pods queues the node's name, and one reconciler executes
 * the decisions of `decide-node-lifecycle.ts`: conditions, taints and evictions.
 */

import type { Behaviour, LeadershipScope } from '../../../src/actors/types.ts';
import { OWN_KEY, type Reconciler, runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { journalSubject } from '../../../src/contracts/journal.ts';
import { collect, runInSharedBudget } from '../../../src/lib/event-loop/time-budget.ts';
import { unreachable } from '../../../src/lib/invariant.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import { leasePatch } from '../../../src/resources/core/pod/fencing-lease.ts';
import { isHostUp, isNodeReady } from '../../common/host-state.ts';
import type { Node, NodeCondition, Pod, Taint } from '../../common/kinds.ts';
import { TAINT_OUT_OF_SERVICE, TAINT_UNREACHABLE } from '../../common/taints.ts';
import { deleteIfPresent, sameStatus } from '../../common/writes.ts';
import { inBatches } from '../common/batches.ts';
import {
  actorController,
  type ControllerContext,
  type ControllerDeps,
  openContext,
} from '../common/controller.ts';
import { addNodeIndex, allPodsOn } from '../common/pod-index.ts';
import { mustEndFirst } from '../common/single-writer.ts';
import {
  decideConditions,
  decideEviction,
  decideTaints,
  type NodeView,
  restartGraceLeftMs,
} from './decide-node-lifecycle.ts';
import { EvictionLimiter, type EvictionPermit } from './eviction-limiter.ts';
import { HostProbes, type ProbeHost } from './host-probes.ts';
import { markLostPods } from './lost-pods.ts';
import type { NodeHeartbeat, NodeLifecycleMessage } from './protocol.ts';
import { type FencingStep, Revocations } from './revocations.ts';
import { HeartbeatTracker, type TrackerOptions, type Verdict } from './tracker.ts';

export type NodeLifecycleOptions = TrackerOptions & {
  /** Default tolerationSeconds of a pod for the not-ready and unreachable taints. Default 300 s. */
  readonly defaultTolerationSeconds?: number;
  /** Interval of the check of verdicts, while a node is not present or not ready. Default 200 to 800 ms. */
  readonly tickMs?: number;
  /** Default: the host of a silent node counts as dead. */
  readonly probeHost?: ProbeHost;
};

const NOT_TOLERATED = {
  reason: 'DeletionByTaintManager',
  message: 'Taint manager: deleting due to NoExecute taint',
} as const;
const FENCED = {
  reason: 'DeletionByTaintManager',
  message: 'Fencing: the lease has expired',
} as const;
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
  readonly #defaultTolerationSeconds: number;
  readonly #reconciler: Reconciler;
  readonly #verdicts = new Map<string, Verdict | 'refused' | 'silent, but its host answers'>();
  readonly #probes: HostProbes;
  readonly #revocations = new Revocations();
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
    this.#probes = new HostProbes(options.probeHost ?? (async () => false), context.clock);
    this.#defaultTolerationSeconds = options.defaultTolerationSeconds ?? 300;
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
    this.#tracker.recordHeartbeat(heartbeat, this.#context.clock.monotonicMs());
    this.#probes.forget(heartbeat.node);
    // The return of a node is handled at once, not at the next tick.
    if (this.#verdicts.get(heartbeat.node) !== 'heard') this.#evaluate(heartbeat.node);
    else if (this.#saysNews(heartbeat.node)) this.#reconciler.add(heartbeat.node);
  }

  lookAround(): void {
    const { client, clock } = this.#context;
    this.#asHeard = this.#permits.size === 0 ? undefined : this.#nodesAsHeard();
    const affected = this.#asHeard === undefined ? [] : this.#limiter.affected(this.#asHeard);
    for (const { metadata } of affected) this.#reconciler.add(metadata.name);
    this.isAtRest = this.#permits.size === 0;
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

  #evaluate(node: string): void {
    const { silent, hostAnswers, cause } = this.#view(node);
    const lost = cause ? 'refused' : hostAnswers ? 'silent, but its host answers' : 'silent';
    const verdict = silent ? lost : 'heard';
    if (this.#verdicts.get(node) === verdict) return;
    this.#verdicts.set(node, verdict);
    this.#context.logger.info({ node, verdict }, `the node is ${verdict}`);
    this.#reconciler.add(node);
  }

  /** True if the Node object differs from the node's report. Costs no write. */
  #saysNews(name: string): boolean {
    const node = this.#context.client.informer('Node').get({ name });
    const present = findCondition(node, 'Ready');
    if (present === undefined) return false;
    const { status = 'True', message } = this.#tracker.reported(name) ?? {};
    return present.status !== status || (message !== undefined && present.message !== message);
  }

  async #reconcile(name: string): Promise<ReconcileResult> {
    const { client } = this.#context;
    const node = client.informer('Node').get({ name });
    if (!node) {
      this.#tracker.forget(name);
      this.#probes.forget(name);
      this.#verdicts.delete(name);
      this.#revocations.forget(name);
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
    const evictInMs = await this.#evict(tainted, permit?.kind !== 'no-node-ready');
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
    const ready = conditions.find(({ type }) => type === 'Ready');
    const reason = ready?.status === 'True' ? 'NodeReady' : 'NodeNotReady';
    const subject = { apiVersion: 'v1', kind: 'Node', metadata: node.metadata };
    events.event(subject, 'Normal', reason, `Node ${name} status is now: ${reason}`);
    logger.info({ node: name, ready: ready?.status }, `node status is now ${reason}`);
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
    const taints = decideTaints(node, conditions, { nowMs: clock.nowMs(), mayEvict });
    if (!taints) return node.spec.taints ?? [];
    // The decision must use the newest version: the status write above has just changed it.
    const latest = client.informer('Node').get({ name }) ?? node;
    if (!sameStatus(latest.spec, node.spec)) return 'outdated';
    const { resourceVersion } = latest.metadata;
    const body = { metadata: { resourceVersion }, spec: { taints } };
    await client.patch('Node', { name }, { type: 'merge', body });
    return taints;
  }

  /** Evicts the pods that are due. Resolves to the milliseconds until the next is, or Infinity. */
  async #evict(node: Node, mayFence: boolean): Promise<number> {
    const { client, clock } = this.#context;
    const { taints = [] } = node.spec;
    if (taints.length === 0) return Infinity;
    const isEvicting = taints.some(
      ({ key, effect }) =>
        effect === 'NoExecute' || key === TAINT_UNREACHABLE || key === TAINT_OUT_OF_SERVICE,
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
      if (eviction.kind === 'stays') continue;
      const inMs = Math.max(eviction.inMs, graceMs);
      if (inMs === 0) leaving.push(() => this.#remove(pod, eviction.force));
      else nextMs = Math.min(nextMs, inMs);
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

  async #remove(pod: Pod, force: boolean): Promise<void> {
    const { client, events } = this.#context;
    const { namespace = '', name } = pod.metadata;
    const options = { disruption: NOT_TOLERATED, ...(force && { gracePeriodSeconds: 0 }) };
    if (!(await deleteIfPresent(client, 'Pod', pod, options))) return;
    const text = `Marking for deletion Pod ${namespace}/${name}`;
    const subject = { apiVersion: 'v1', kind: 'Pod', metadata: pod.metadata };
    events.event(subject, 'Normal', 'TaintManagerEviction', text);
    this.#recordEviction(pod, 'it does not tolerate a NoExecute taint of the node any longer');
  }

  #recordEviction({ metadata, spec }: Pod, reason: string): void {
    this.#context.journal?.record({
      topic: 'eviction',
      subject: journalSubject('v1', 'Pod', metadata),
      text: `${metadata.name} was evicted from ${spec.nodeName}: ${reason}`,
    });
  }
}
