/** What stand-in pods must never do. Checked at every committed write, and when a container starts. */

import { SKEIN_DOWN_MESSAGE } from '../../../agents/common/host-state.ts';
import type { Node, Pod } from '../../../agents/common/kinds.ts';
import { originalNameOf } from '../../../agents/common/stand-ins.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import type { Checkers } from '../checkers/checkers.ts';
import type { World } from '../world/world.ts';
import { STEADY } from './users.ts';
import { type Change, type ClusterView, controllerUid, isLive, isReady } from './view.ts';

export type StandInLawsComponents = {
  readonly world: World;
  readonly view: ClusterView;
  readonly fail: (...args: Parameters<Checkers['fail']>) => void;
};

/** A controller may act on a state that has ended this long ago, since its write takes time. */
const LAG_MS = 2_000;

export class StandInLaws {
  readonly #components: StandInLawsComponents;
  /** When each condition last held: Infinity while it does. */
  readonly #heldUntilMs = new Map<string, number>();
  /** The uids of all pods with a claim. */
  readonly #writers = new Set<string>();

  constructor(components: StandInLawsComponents) {
    this.#components = components;
  }

  /** `isFenced` is true for the write of a controller. */
  committed({ plural, before, after }: Change, isFenced: boolean): void {
    if (plural === 'nodes') this.#noteNodes();
    if (plural !== 'pods') return;
    const [was, is] = [before, after] as (Pod | undefined)[];
    const uid = (is ?? was)?.metadata.uid ?? '';
    this.#note(`serves ${uid}`, is !== undefined && isLive(is) && isReady(is));
    if (is?.spec.volumes?.some((one) => one.persistentVolumeClaim)) this.#writers.add(uid);
    if (was === undefined && is !== undefined) this.#created(is);
    const hasEnded = was !== undefined && isLive(was) && (is === undefined || !isLive(is));
    if (hasEnded && isFenced) this.#ended(was);
  }

  startsContainer(
    uid: string,
    running: readonly string[],
    bound: ReadonlyMap<string, string>,
  ): void {
    if (!this.#writers.has(uid)) return;
    this.#components.world.count('container with a volume started');
    const other = running.find(
      (one) => this.#writers.has(one) && bound.get(one) !== bound.get(uid),
    );
    if (other === undefined) return;
    const facts = { pod: uid, node: bound.get(uid), other, otherNode: bound.get(other) };
    this.#components.fail('one writer', 'a volume for one node is used on one node', facts);
  }

  #noteNodes(): void {
    const nodes = this.#components.view.list('nodes');
    const readyOf = (node: Node) => findCondition(node, 'Ready');
    for (const node of nodes) {
      const { status, message } = readyOf(node) ?? {};
      this.#note(`lost ${node.metadata.name}`, status !== 'True' && message !== SKEIN_DOWN_MESSAGE);
    }
    const ready = nodes.filter((node) => readyOf(node)?.status === 'True');
    this.#note('half are ready', 2 * ready.length >= nodes.length);
  }

  #created(pod: Pod): void {
    const { world, view, fail } = this.#components;
    const original = view
      .list('pods')
      .find(({ metadata }) => metadata.name === originalNameOf(pod));
    if (original === undefined || original.metadata.annotations?.['skein.io/move-tried-at']) return;
    world.count('stand-in created');
    const facts = { pod: pod.metadata.name, node: original.spec.nodeName };
    if (!this.#heldLately(`lost ${original.spec.nodeName}`)) {
      fail('stand-ins', 'a stand-in starts only for a pod whose machine is lost', facts);
    }
    if (!this.#heldLately('half are ready')) {
      fail('stand-ins', 'no stand-in starts while most nodes are lost', facts);
    }
  }

  /** A controller has ended a pod. Unless the workload shrinks, a pod that it is paired with serves. */
  #ended(pod: Pod): void {
    const { world, view, fail } = this.#components;
    const { name } = pod.metadata;
    const owner = view
      .list('replicasets')
      .find(({ metadata }) => metadata.uid === controllerUid(pod));
    // Only the Deployment whose size never changes tells a scale-down from the end of a stand-in.
    if (owner === undefined || pod.metadata.labels?.['app'] !== STEADY) return;
    const pods = view.list('pods').filter((one) => controllerUid(one) === owner.metadata.uid);
    const partners = placeOf(pod, pods).filter(({ metadata }) => metadata.name !== name);
    if (!partners.some(isLive) || !isReady(pod)) return;
    world.count('ready pod of a pair ended');
    if (partners.some(({ metadata }) => this.#heldLately(`serves ${metadata.uid}`))) return;
    // The end of a toleration evicts a pod that still shows Ready while only the process is down.
    const node = view.list('nodes').find(({ metadata }) => metadata.name === pod.spec.nodeName);
    if (node?.spec.taints?.some(({ effect }) => effect === 'NoExecute')) return;
    fail('stand-ins', 'the only ready pod of a replica is not deleted', { pod: name });
  }

  #note(condition: string, holds: boolean): void {
    if (holds) this.#heldUntilMs.set(condition, Infinity);
    else if (this.#heldUntilMs.get(condition) === Infinity) {
      this.#heldUntilMs.set(condition, this.#components.world.nowMs);
    }
  }

  #heldLately(condition: string): boolean {
    const untilMs = this.#heldUntilMs.get(condition) ?? -Infinity;
    return this.#components.world.nowMs - untilMs <= LAG_MS;
  }
}

/** `pod`, and those of `pods` that a chain of stand-ins joins to it. */
function placeOf(pod: Pod, pods: readonly Pod[]): Pod[] {
  const place = new Set([pod]);
  for (const member of place) {
    const { name } = member.metadata;
    for (const other of pods) {
      const isJoined =
        originalNameOf(other) === name || originalNameOf(member) === other.metadata.name;
      if (isJoined) place.add(other);
    }
  }
  return [...place];
}
