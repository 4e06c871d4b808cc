/**
 * The parent of a node's pod actors, one for each pod that is not finished: the kubelet's sync loop.
 * It reconciles them with the API, the static pod manifests, the checkpoints and the runtime, and
 * routes events to them.
 */

import type {
  ActorContext,
  ActorRef,
  Behaviour,
  OverflowPolicy,
} from '../../../../src/actors/types.ts';
import { unreachable } from '../../../../src/lib/invariant.ts';
import { withResourcesOf } from '../../../../src/resources/core/pod/resize.ts';
import type { Pod } from '../../../common/kinds.ts';
import { referencesOf } from '../checkpoints/checkpoints.ts';
import type { ChangedObject } from '../checkpoints/object-source.ts';
import { groupByUid, ownedBy } from '../common/labels.ts';
import { uidOf } from '../common/pod-spec.ts';
import type { StaticState } from '../common/static-pods.ts';
import {
  compareStatic,
  isStatic,
  mirroredUid,
  nameKey,
  staticState,
} from '../common/static-pods.ts';
import type { PodServices } from '../deps.ts';
import type { ContainerSummary } from '../ports.ts';
import type { PodMessage } from '../state/protocol.ts';
import { terminalPhase } from '../state/record.ts';
import { createdAtMs } from './bound-pods.ts';
import {
  cleanUpOrphanedPodDirs,
  deletedPod,
  orphanedPod,
  Relister,
  type RuntimeListener,
  takeInventory,
} from './inventory.ts';
import { PodActors } from './pod-actors.ts';
import {
  type Inventory,
  lookUpPod,
  type PodSource,
  type Presence,
  type SupervisorMessage,
} from './pod-source.ts';

export type SupervisorStart = PodSource & {
  /** Receives the `namespace/name` of each static pod whose mirror pod may need a sync. */
  readonly onStatic: (key: string) => void;
  readonly onRuntime: RuntimeListener;
};

/**
 * No pod runs until the inventory is taken and the manifests are read. These two and the informers'
 * sync can arrive in any order.
 */
type Starting = {
  readonly kind: 'starting';
  readonly inventory: Inventory | undefined;
  readonly manifestsRead: boolean;
  readonly synced: boolean;
};

type State =
  | Starting
  /** The informers have not synced: pods run from checkpoints, and none counts as orphaned. */
  | { readonly kind: 'offline'; readonly containers: ContainersByUid }
  /** The API decides which pods run here. */
  | { readonly kind: 'online'; readonly unsubscribe: () => void };

type ContainersByUid = ReadonlyMap<string, readonly ContainerSummary[]>;

const CONFIRM_RETRY_MS = 5_000;
const RESPAWN_MS = 10_000;

const REFERENCE = {
  ConfigMap: 'configMaps',
  Secret: 'secrets',
  PersistentVolumeClaim: 'claims',
} as const;

export function supervisorBehaviour(
  services: PodServices,
  start: SupervisorStart,
): Behaviour<SupervisorMessage, Supervisor> {
  return {
    mailbox: { capacity: 10_000, onFull: overflow },
    init(context) {
      const supervisor = new Supervisor(services, start, context);
      supervisor.prepare();
      return supervisor;
    },
    receive(supervisor, message) {
      supervisor.handle(message);
      return supervisor;
    },
    dispose: (supervisor) => supervisor.dispose(),
  };
}

/** Only the latest version of a pod matters; the next relist recovers other dropped messages. */
function overflow(message: SupervisorMessage): OverflowPolicy {
  if (message.kind !== 'pod-seen') return 'drop-oldest';
  return { coalesce: `pod-seen/${uidOf(message.pod)}` };
}

export class Supervisor {
  readonly #services: PodServices;
  readonly #start: SupervisorStart;
  readonly #context: ActorContext<SupervisorMessage>;
  readonly #actors: PodActors;
  readonly #relister: Relister;
  #state: State = { kind: 'starting', inventory: undefined, manifestsRead: false, synced: false };
  /** The static pods of the last successful read of the manifests. */
  #static: readonly Pod[] | undefined;

  constructor(
    services: PodServices,
    start: SupervisorStart,
    context: ActorContext<SupervisorMessage>,
  ) {
    this.#services = services;
    this.#start = start;
    this.#context = context;
    this.#relister = new Relister(services, context, start.onRuntime);
    this.#actors = new PodActors({ services, context, bound: start.bound });
  }

  /** Takes the inventory and waits for the informers. */
  prepare(): void {
    this.#context.pipe(
      (signal) => takeInventory(this.#services, this.#start, signal),
      (inventory) => ({ kind: 'inventory-taken', inventory }),
    );
    this.#context.pipe(
      (signal) => this.#start.whenSynced(signal),
      () => ({ kind: 'synced' }),
      () => ({ kind: 'relist' }),
    );
  }

  dispose(): void {
    if (this.#state.kind === 'online') this.#state.unsubscribe();
  }

  /** The actor of a pod, by its uid or its mirror pod's. */
  child(uid: string): ActorRef<PodMessage> | undefined {
    const mirror = this.#start.bound.mirrors.get(uid);
    return this.#actors.byUid.get((mirror && mirroredUid(mirror)) ?? uid)?.ref;
  }

  /** The state of a static pod by `namespace/name`, for the mirror pod reconciler. */
  staticState(key: string): StaticState {
    return staticState(
      this.#state.kind === 'starting' ? undefined : this.#static,
      this.#pods(),
      key,
    );
  }

  /** A pod of this node, with or without an actor. */
  pod(uid: string): Pod | undefined {
    return this.#actors.byUid.get(uid)?.pod ?? this.#start.bound.get(uid);
  }

  /** The pods that have an actor; undefined while starting. */
  pods(): readonly Pod[] | undefined {
    return this.#state.kind === 'starting' ? undefined : this.#pods();
  }

  handle(message: SupervisorMessage): void {
    switch (message.kind) {
      case 'inventory-taken':
        this.#advanceStartup({ inventory: message.inventory });
        break;
      case 'static-pods':
        this.#static = message.pods ?? this.#static;
        if (this.#state.kind === 'starting') this.#advanceStartup({ manifestsRead: true });
        else this.#reconcileStaticPods();
        break;
      case 'mirror-changed': {
        const { mirror, gone } = message;
        const child = this.#actors.byUid.get(mirroredUid(mirror) ?? '');
        child?.ref.tell({ kind: 'mirror-seen', mirror: gone ? undefined : mirror });
        break;
      }
      case 'synced':
        if (this.#state.kind === 'starting') this.#advanceStartup({ synced: true });
        else this.#goOnline();
        break;
      case 'pod-seen':
        this.#onPodSeen(message.pod);
        break;
      case 'respawn':
        this.#spawn(message.pod, undefined);
        break;
      case 'pod-missing':
        this.#onPodMissing(message.pod);
        break;
      case 'pod-looked-up':
        this.#onLookedUp(message.uid, message.presence);
        break;
      case 'object-changed':
        this.#onObjectChanged(message.object);
        break;
      case 'container-event': {
        const { event } = message;
        const uid = ownedBy(event.labels)?.podUid;
        if (uid) this.#actors.tell(uid, { kind: 'container-event', event });
        break;
      }
      case 'relist':
        if (message.reconnected) this.#relister.onReconnected();
        if (this.#state.kind !== 'starting') this.#relister.relist();
        break;
      case 'node-failed':
        this.#relister.relistSoon();
        this.#services.evidence?.doubt('disk');
        this.#services.evidence?.doubt('runtime');
        break;
      case 'back-in-service':
        for (const { ref } of this.#actors.byUid.values()) ref.tell({ kind: 'sync' });
        break;
      case 'listed':
        this.#onListed(message.containers);
        break;
      case 'list-failed':
        this.#relister.onFailed(message.message);
        break;
      case 'backlog-due':
        break;
      case 'child-stopped':
        this.#onChildStopped(message.uid);
        break;
      default:
        unreachable(message);
    }
    this.#actors.drain();
  }

  #advanceStartup(progress: Partial<Starting>): void {
    if (this.#state.kind !== 'starting') return;
    this.#state = { ...this.#state, ...progress };
    const { inventory, manifestsRead, synced } = this.#state;
    if (inventory === undefined || !manifestsRead) return;
    const online = synced || inventory.synced;
    const containers = groupByUid(inventory.containers);
    // The state is set first: admission of the restored pods depends on it.
    this.#state = online ? this.#subscribe() : { kind: 'offline', containers };
    this.#relister.begin();
    this.#restore(inventory, containers);
    if (online) this.#resync(containers);
  }

  /** Starts an actor for every pod in the manifests, and for those that were running. */
  #restore(found: Inventory, byUid: ContainersByUid): void {
    const latestOf = (uid: string) =>
      this.#state.kind === 'online' ? this.#start.bound.get(uid) : undefined;
    const running: Pod[] = [];
    const saved = new Map(found.saved.map(({ pod }) => [uidOf(pod), pod.status]));
    for (const pod of this.#static ?? []) {
      const uid = uidOf(pod);
      this.#spawn({ ...pod, status: saved.get(uid) }, byUid.get(uid) ?? []);
    }
    for (const { pod } of found.saved) {
      const containers = byUid.get(uidOf(pod)) ?? [];
      if (!isStatic(pod)) {
        if (terminalPhase(pod)) continue;
        // The checkpoint has the allocated resources; a pending resize must not fail admission.
        running.push(withResourcesOf(latestOf(uidOf(pod)) ?? pod, pod));
      } else if (this.#static === undefined || containers.length > 0) {
        // Without its manifest, a static pod needs an actor only if it has containers to stop.
        this.#spawn({ ...pod, status: undefined }, containers);
      }
    }
    running.sort((a, b) => createdAtMs(a) - createdAtMs(b));
    for (const pod of running) this.#spawn(pod, byUid.get(uidOf(pod)) ?? []);
    this.#reconcileStaticPods();
  }

  /** Starts and stops static pods to match the manifests, and sends each its mirror pod. */
  #reconcileStaticPods(): void {
    if (this.#static === undefined) return;
    const { start, end } = compareStatic(this.#static, this.#pods());
    for (const pod of end) {
      this.#actors.tell(uidOf(pod), { kind: 'manifest-removed' });
      this.#start.onStatic(nameKey(pod));
    }
    for (const pod of start) {
      // A manifest that was removed and put back has the same uid, so clear its tombstone.
      this.#actors.revive(uidOf(pod));
      this.#spawn(pod, undefined);
    }
    for (const pod of this.#static) this.#start.onStatic(nameKey(pod));
    if (this.#state.kind !== 'online') return;
    for (const mirror of this.#start.bound.mirrors.values()) {
      this.#actors.tell(mirroredUid(mirror) ?? '', { kind: 'mirror-seen', mirror });
    }
  }

  #pods(): readonly Pod[] {
    return [...this.#actors.byUid.values()].map(({ pod }) => pod);
  }

  #goOnline(): void {
    if (this.#state.kind !== 'offline') return;
    const { containers } = this.#state;
    this.#state = this.#subscribe();
    this.#resync(containers);
  }

  #subscribe(): State {
    const unsubscribe = this.#start.subscribe((message) => {
      // Most objects concern no pod of this node. A pod that comes later reads them as they are.
      if (message.kind === 'object-changed' && this.#usersOf(message.object).length === 0) return;
      this.#context.self.tell(message);
    });
    return { kind: 'online', unsubscribe };
  }

  /** Catches up on everything that changed before the informers synced. */
  #resync(byUid: ContainersByUid): void {
    for (const [uid, { ref }] of this.#actors.byUid) {
      ref.tell({ kind: 'objects-changed' });
      const pod = this.#start.bound.get(uid);
      if (pod) this.#actors.admitter.changed(pod);
    }
    this.#reconcilePods(byUid);
    this.#relister.relist();
  }

  /** Level-triggered: starts missing actors and checks pods that the informer no longer has. */
  #reconcilePods(byUid: ContainersByUid): void {
    const { bound } = this.#start;
    for (const { uid, key, stage } of bound.unfinished()) {
      if (this.#actors.byUid.has(uid)) continue;
      const containers = byUid.get(uid) ?? [];
      // A pod that already has containers skips the backlog, so that a new pod cannot take its
      // resources.
      const started = stage === 'active' && containers.length > 0 ? bound.get(uid) : undefined;
      if (started) this.#spawn(started, containers);
      else this.#actors.enqueue({ uid, namespace: key.namespace ?? 'default', containers });
    }
    for (const [uid, { pod }] of this.#actors.byUid) {
      if (bound.stageOf(uid) === undefined && !isStatic(pod)) this.#confirmDeletion(pod);
    }
    this.#reconcileStaticPods();
  }

  #onPodSeen(pod: Pod): void {
    const { uid = '', namespace = 'default' } = pod.metadata;
    const stage = this.#start.bound.stageOf(uid);
    if (this.#actors.byUid.has(uid)) this.#actors.admitter.changed(pod);
    else if (stage === 'active' || stage === 'deleting') {
      this.#actors.enqueue({ uid, namespace, containers: [] });
    }
  }

  #onPodMissing(pod: Pod): void {
    this.#actors.admitter.missing(uidOf(pod));
    if (this.#actors.byUid.has(uidOf(pod))) this.#confirmDeletion(pod);
    else if (terminalPhase(pod)) this.#removeFinished(pod);
  }

  #removeFinished(pod: Pod): void {
    const { uid = '', namespace = 'default' } = pod.metadata;
    this.#actors.enqueue({ uid, namespace, containers: [], standIn: deletedPod(pod) });
  }

  /** While offline, a checkpointed pod counts as already admitted. */
  #spawn(pod: Pod, containers: readonly ContainerSummary[] | undefined): void {
    if (this.#state.kind === 'starting') return;
    this.#actors.spawn(pod, containers, this.#state.kind === 'offline' && !isStatic(pod));
  }

  /** The informer may be stale, so only a live GET proves a deletion. */
  #confirmDeletion(pod: Pod): void {
    const uid = uidOf(pod);
    if (!this.#actors.byUid.has(uid)) return;
    this.#context.pipe(
      (signal) => lookUpPod(this.#services, pod, signal),
      (presence) => ({ kind: 'pod-looked-up', uid, presence }),
      () => ({ kind: 'pod-looked-up', uid, presence: 'unknown' }),
    );
  }

  #onLookedUp(uid: string, presence: Presence): void {
    const child = this.#actors.byUid.get(uid);
    if (child === undefined || presence === 'present') return;
    if (presence === 'gone') child.ref.tell({ kind: 'pod-vanished' });
    else {
      const message = { kind: 'pod-missing', pod: child.pod } as const;
      this.#context.startTimer(`confirm/${uid}`, CONFIRM_RETRY_MS, message);
    }
  }

  #onObjectChanged(object: ChangedObject): void {
    for (const { ref, pod } of this.#usersOf(object)) {
      ref.tell({ kind: 'objects-changed' });
      void this.#services.checkpoints.save(pod, this.#services.objects);
    }
  }

  /** The actors whose pods refer to the object. */
  #usersOf({ kind, namespace, name }: ChangedObject) {
    return [...this.#actors.byUid.values()].filter(
      ({ pod }) =>
        (pod.metadata.namespace ?? 'default') === namespace &&
        referencesOf(pod)[REFERENCE[kind]].has(name),
    );
  }

  #onListed(containers: readonly ContainerSummary[]): void {
    const { reconnected } = this.#relister.onListed();
    const byUid = groupByUid(containers);
    for (const [uid, { ref }] of this.#actors.byUid) {
      ref.tell({ kind: 'relisted', containers: byUid.get(uid) ?? [], reconnected });
    }
    void this.#services.groups.repair();
    if (this.#state.kind !== 'online') return;
    this.#actors.admitter.retryResizes();
    this.#reconcilePods(byUid);
    for (const [uid, list] of byUid) {
      const owner = list[0] && ownedBy(list[0].labels);
      if (this.#actors.byUid.has(uid) || owner === undefined) continue;
      const waiting = { uid, namespace: owner.podNamespace, containers: list };
      if (this.#actors.revive(uid) || this.#start.bound.stageOf(uid) === undefined) {
        // Orphaned containers get an actor that tears them down.
        this.#actors.enqueue({ ...waiting, standIn: orphanedPod(owner) });
      } else if (list.some(({ state }) => state === 'running')) this.#actors.enqueue(waiting);
    }
    const isInUse = (uid: string) =>
      this.#actors.byUid.has(uid) || this.#start.bound.stageOf(uid) === 'active';
    void cleanUpOrphanedPodDirs(this.#services, isInUse);
  }

  #onChildStopped(uid: string): void {
    const child = this.#actors.remove(uid);
    if (child === undefined) return;
    if (isStatic(child.pod)) {
      this.#start.onStatic(nameKey(child.pod));
      if (child.end === 'cleaned-up') this.#reconcileStaticPods();
    }
    if (child.end === 'cleaned-up') return;
    const latest = this.#start.bound.get(uid);
    if (child.end === undefined) {
      this.#context.log.error({ uid }, 'pod actor stopped before its cleanup');
      const pod = latest ?? child.pod;
      this.#context.startTimer(`respawn/${uid}`, RESPAWN_MS, { kind: 'respawn', pod });
    } else if (latest) {
      // A deletion that arrived while the actor was stopping was lost with its mailbox, so process
      // the latest version again.
      this.#onPodSeen(latest);
    } else this.#removeFinished(child.pod);
  }
}
