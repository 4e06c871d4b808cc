/** Laws that are checked at every committed write, and whenever a container starts. */

import type { Node, Pod, ReplicaSet } from '../../../agents/common/kinds.ts';
import { originalNameOf } from '../../../agents/common/stand-ins.ts';
import type { NodeId } from '../../../raft/types.ts';
import { leaseOf } from '../../../src/resources/core/pod/fencing-lease.ts';
import type { Transaction } from '../../../src/store/types.ts';
import type { AppliedStep } from '../checkers/applied.ts';
import { Checkers, type CheckersComponents } from '../checkers/checkers.ts';
import type { Observed } from '../checkers/observed.ts';
import type { World } from '../world/world.ts';
import { StandInLaws } from './stand-in-laws.ts';
import { CLOCK_ERROR_MS } from './swarm.ts';
import { type Change, ClusterView, controllerUid, isLive, isMember } from './view.ts';

type Fence = NonNullable<Transaction['fence']>;
type Facts = Readonly<Record<string, unknown>>;

/** The fence of the controllers. */
const FENCE = 'cluster-agents';
/** Resources that only controllers write, except for deletions. */
const OF_AGENTS_ALONE = new Set(['endpoints', 'endpointslices']);
/** A toleration may end this much early, by the differences of clocks and the resolution of seconds. */
const EARLY_MS = 2 * CLOCK_ERROR_MS + 1_200;
/** An earlier spec.replicas counts as being reconciled for this long. */
const ORDER_MS = 10_000;

/** The laws of the Raft group, and those of the cluster on top of it. */
export class ClusterLaws extends Checkers {
  readonly view = new ClusterView();
  /** The node of each pod that was ever bound, by uid. */
  readonly bound = new Map<string, string>();
  readonly #world: World;
  /** The identity (`<namespace>/<name>`) of every StatefulSet pod there ever was, by uid. */
  readonly #members = new Map<string, string>();
  readonly #fences = new Map<string, number>();
  /** Recent values of each ReplicaSet's spec.replicas. */
  readonly #orders = new Map<string, { readonly atMs: number; readonly replicas: number }[]>();
  /** Since when each Node has been tainted as unreachable. */
  readonly #givenUpMs = new Map<string, number>();
  /** Since when the fencing lease of a pod has been revoked, by uid. */
  readonly #revokedMs = new Map<string, number>();
  readonly #standIns: StandInLaws;
  readonly #patienceMs: number;
  #seen: number;

  constructor(components: CheckersComponents & { readonly tolerationSeconds: number }) {
    super(components);
    this.#world = components.world;
    this.#patienceMs = components.tolerationSeconds * 1_000 - EARLY_MS;
    this.#standIns = new StandInLaws({
      world: components.world,
      view: this.view,
      fail: (checker, law, facts) => this.fail(checker, law, facts),
    });
    this.#seen = components.founding.index;
  }

  override applies(process: Observed, step: AppliedStep): void {
    super.applies(process, step);
    const { index } = step.entry;
    if (index <= this.#seen) return;
    this.#seen = index;
    const outcome = this.history.outcomeAt(index);
    if (outcome?.command === undefined || outcome.repeated) return;
    const { command, result, events } = outcome;
    if (command.kind === 'claim') {
      if (result.kind === 'claimed') this.#claimed(command.name, command.term);
      return;
    }
    if (result.kind === 'fenced') this.#world.count('stale write fenced');
    if (result.kind !== 'committed') return;
    const { fence } = command.transaction;
    if (fence !== undefined) this.#isNewest(fence, index);
    for (const event of events) {
      const change = this.view.take(event);
      if (change === undefined) continue;
      this.#world.count(`${change.plural} written`);
      this.#committed(change, fence, index);
    }
  }

  /** A container of the pod starts on `node`. `runningPods`: the uids of all pods with running containers, on any node. */
  startsContainer(node: NodeId, podUid: string, runningPods: Iterable<string>): void {
    const running = [...runningPods];
    this.#standIns.startsContainer(podUid, running, this.bound);
    const member = this.#members.get(podUid);
    if (member !== undefined) {
      this.#world.count('StatefulSet container started');
      for (const other of running) {
        if (other === podUid || this.#members.get(other) !== member) continue;
        const facts = { member, node, pod: podUid, other, otherNode: this.bound.get(other) };
        this.fail(
          'one pod per identity',
          'no two pods with the same StatefulSet identity run at once',
          facts,
        );
      }
    }
    const bound = this.bound.get(podUid);
    if (bound === node) return;
    const facts = { node, pod: podUid, bound };
    this.fail('containers', 'containers run on the node that their pod is bound to', facts);
  }

  #claimed(name: string, term: number): void {
    const before = this.#fences.get(name) ?? 0;
    if (term < before) {
      this.fail('singleton epoch', 'a claim is never older than the one before', { term, before });
    }
    this.#fences.set(name, term);
    this.#world.count('leadership of agents');
  }

  #isNewest({ name, term }: Fence, index: number): void {
    const newest = this.#fences.get(name);
    if (term === newest) return;
    const facts = { name, term, newest, index };
    this.fail('singleton epoch', 'what a deposed leader writes takes no effect', facts);
  }

  #committed(change: Change, fence: Fence | undefined, index: number): void {
    const { plural, key, after } = change;
    const facts = { key, index };
    if (needsFence(change) && fence?.name !== FENCE) {
      this.fail(
        'singleton epoch',
        'what only singletons write is written under their fence',
        facts,
      );
    }
    this.#standIns.committed(change, fence !== undefined);
    if (after === undefined) {
      if (plural === 'pods' && fence !== undefined) this.#removed(change.before as Pod, facts);
      return;
    }
    if (plural === 'pods') this.#podWritten(change.before as Pod | undefined, after as Pod, facts);
    if (plural === 'replicasets') this.#ordered(after as ReplicaSet);
    if (plural === 'nodes') {
      this.#noteTaints(after as Node);
      this.#unique('pod subnets', this.view.list('nodes').map(subnetOf));
    }
    if (plural === 'services') {
      const addresses = this.view.list('services').map(({ spec }) => spec.clusterIP);
      this.#unique(
        'addresses of Services',
        addresses.filter((ip) => ip !== 'None'),
      );
    }
  }

  #podWritten(before: Pod | undefined, after: Pod, facts: Facts): void {
    const { uid = '', namespace, name } = after.metadata;
    const { nodeName } = after.spec;
    if (isMember(after)) this.#members.set(uid, `${namespace}/${name}`);
    if (leaseOf(after)?.state !== 'Revoked') this.#revokedMs.delete(uid);
    else if (!this.#revokedMs.has(uid)) this.#revokedMs.set(uid, this.#world.nowMs);
    const bound = this.bound.get(uid);
    if (bound !== undefined && nodeName !== bound) {
      const more = { ...facts, uid, bound, nodeName };
      this.fail('one node per pod', 'a pod is bound to one node, for ever', more);
    }
    if (nodeName !== undefined && nodeName !== '') this.bound.set(uid, nodeName);
    if (before?.metadata.uid !== uid) this.#created(after, facts);
  }

  #noteTaints({ metadata, spec }: Node): void {
    const { name } = metadata;
    const givenUp = (spec.taints ?? []).some(({ effect }) => effect === 'NoExecute');
    if (!givenUp) this.#givenUpMs.delete(name);
    else if (!this.#givenUpMs.has(name)) this.#givenUpMs.set(name, this.#world.nowMs);
  }

  /** A controller deleted a pod without grace, terminating or not. */
  #removed(pod: Pod, facts: Facts): void {
    const { metadata, spec } = pod;
    const sinceMs = this.#givenUpMs.get(spec.nodeName ?? '');
    if (sinceMs === undefined || metadata.deletionTimestamp !== undefined) return;
    this.#world.count('pod evicted by force');
    const waitedMs = this.#world.nowMs - sinceMs;
    if (waitedMs >= this.#patienceMs || this.#hasLeaseRunOut(pod)) return;
    const more = { ...facts, node: spec.nodeName, waitedMs, patienceMs: this.#patienceMs };
    this.fail('patience', 'a pod is evicted when its toleration has run out, not before', more);
  }

  /** Such a pod is evicted at once, also if its node has been back since the revocation. */
  #hasLeaseRunOut(pod: Pod): boolean {
    const lease = leaseOf(pod);
    const sinceMs = this.#revokedMs.get(pod.metadata.uid ?? '');
    if (lease === undefined || sinceMs === undefined) return false;
    return this.#world.nowMs - sinceMs >= lease.seconds * 1_000;
  }

  #created(pod: Pod, facts: Facts): void {
    const owner = controllerUid(pod);
    const orders = owner === undefined ? undefined : this.#orders.get(owner);
    if (orders === undefined) return;
    const { nowMs } = this.#world;
    // The value in force at the start of the interval counts as well.
    while ((orders[1]?.atMs ?? nowMs) < nowMs - ORDER_MS) orders.shift();
    const most = Math.max(...orders.map(({ replicas }) => replicas));
    const mine = this.view.list('pods').filter((one) => controllerUid(one) === owner);
    // A pod and its stand-in are one replica. stand-in-laws.ts judges the creation of a stand-in.
    if (originalNameOf(pod) !== undefined) return;
    const names = new Set(mine.filter(isLive).map(({ metadata }) => metadata.name));
    const live = mine.filter((one) => isLive(one) && !names.has(originalNameOf(one) ?? '')).length;
    if (live <= most) return;
    const more = { ...facts, owner, live, most };
    this.fail('replicas', 'a ReplicaSet has no more live pods than it was told to have', more);
  }

  #ordered({ metadata, spec }: ReplicaSet): void {
    const { uid = '' } = metadata;
    const { replicas = 1 } = spec;
    const orders = this.#orders.get(uid) ?? [];
    if (orders.at(-1)?.replicas !== replicas) orders.push({ atMs: this.#world.nowMs, replicas });
    this.#orders.set(uid, orders);
  }

  #unique(what: string, values: readonly (string | undefined)[]): void {
    const value = firstTwice(values);
    if (value !== undefined) this.fail('addresses', `${what} are unique`, { value });
  }
}

/** True for objects that neither users nor nodes write. */
function needsFence({ plural, before, after }: Change): boolean {
  if (after === undefined) return false;
  if (OF_AGENTS_ALONE.has(plural)) return true;
  if (before === undefined) return controllerUid(after) !== undefined;
  if (plural === 'pods') return !(before as Pod).spec.nodeName && !!(after as Pod).spec.nodeName;
  if (plural !== 'nodes') return false;
  return subnetOf(before) !== subnetOf(after);
}

function subnetOf(node: object): string | undefined {
  return (node as { spec?: { podCIDR?: string } }).spec?.podCIDR;
}

/** Returns a value that occurs twice. */
export function firstTwice(values: readonly (string | undefined)[]): string | undefined {
  const seen = new Set<string>();
  for (const value of values) {
    if (value === undefined || value === '') continue;
    if (seen.has(value)) return value;
    seen.add(value);
  }
  return undefined;
}
