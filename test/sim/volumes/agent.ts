/** One run of Skein on a node: the reconciler around `decide`, and the link monitor. */

import type { Local, Peer, Step } from '../../../src/features/volumes/node/steps.ts';
import { unreachable } from '../../../src/lib/invariant.ts';
import type { Copy } from '../../../src/resources/storage/replicated/replicated-volume.ts';
import { Image, type Machine } from './machine.ts';
import { Session } from './session.ts';
import { type Version, VOLUME_UID } from './store.ts';
import type { Cluster } from './volume-run.ts';
import type { Process, Task } from './world.ts';

const MONITOR_MS = 400;
const STALL_MS = 1500;
const RETRY_MS = 1000;

/** What it holds is lost when the process ends. */
export class Agent {
  readonly #cluster: Cluster;
  readonly #machine: Machine;
  readonly #unreachable = new Set<number>();
  readonly #postponed = new Set<Step['kind']>();
  #catchUp: Process = { isRunning: false };
  /** Counts the local events after which the reconciler looks again. */
  #events = 0;

  constructor(cluster: Cluster, machine: Machine) {
    this.#cluster = cluster;
    this.#machine = machine;
  }

  start(): void {
    const machine = this.#machine;
    machine.skein = { isRunning: true, machine };
    this.#cluster.world.spawn(this.#reconcile(), machine.skein);
    this.#cluster.world.spawn(this.#monitor(), machine.skein);
  }

  *#reconcile(): Task {
    const { world, store } = this.#cluster;
    const machine = this.#machine;
    for (;;) {
      const volume = yield* store.read(machine);
      yield world.latencyMs();
      const events = this.#events;
      const daemons = this.#countDaemons();
      const step = world.product.decide(volume, this.#observe(volume));
      if (step.kind === 'idle' || (step.kind === 'catch-up' && this.#catchUp.isRunning)) {
        yield () =>
          store.current !== volume || this.#events !== events || this.#countDaemons() !== daemons;
        continue;
      }
      yield world.latencyMs();
      if (step.kind !== 'write') world.note(machine.name, `step ${step.kind}`, step);
      yield* this.#perform(step, volume);
    }
  }

  #countDaemons(): number {
    const { session, receiver } = this.#machine;
    return (session?.isRunning ? 1 : 0) + (receiver?.isRunning ? 1 : 0);
  }

  #observe({ status }: Version): Local {
    const { name, image, session, receiver } = this.#machine;
    const { cluster } = this.#cluster.store;
    const isFound = status.generations?.current && image?.generation?.cluster === cluster;
    return {
      node: name,
      cluster,
      disk: image && { ...image.record, generation: isFound ? image.generation : undefined },
      session: session?.observe(),
      receiver: receiver && {
        ...receiver.peer,
        primaryKey: receiver.primaryKey,
        isRunning: receiver.isRunning,
      },
      unreachable: [...this.#unreachable],
      postponed: [...this.#postponed],
    };
  }

  *#perform(step: Step, volume: Version): Task {
    const { world, store } = this.#cluster;
    const machine = this.#machine;
    const { image, session, receiver } = machine;
    switch (step.kind) {
      case 'idle':
        return;
      case 'write':
        if (yield* store.write(machine, volume, step.change)) return;
        world.note(machine.name, 'refused', step.change);
        return this.#cluster.laws.onRefusal();
      case 'seed':
      case 'allocate':
      case 'extend':
        return machine.isFull ? yield* this.#postpone(step) : this.#allocate(step.sizeBytes);
      case 'stamp':
        if (machine.isFull) return yield* this.#postpone(step);
        need(image).record = { ...need(image).record, ...step.stamp };
        return;
      case 'delete':
        machine.image = undefined;
        return;
      case 'start-receiver':
        return this.#startReceiver(step);
      case 'grow-receiver': {
        const { link, receiver: old } = need(receiver).peer;
        need(receiver).peer = { link, receiver: { ...old, sizeBytes: step.sizeBytes } };
        return;
      }
      case 'stop-receiver':
        need(receiver).isRunning = false;
        machine.receiver = undefined;
        return;
      case 'new-session':
        machine.session = new Session(this.#cluster, machine, need(image));
        return;
      case 'stop-session':
        this.#catchUp.isRunning = false;
        need(session).isRunning = false;
        machine.session = undefined;
        return;
      case 'connect': {
        this.#catchUp.isRunning = false;
        const { sizeBytes, peers } = step;
        if (!peers.every((peer) => this.#dial(need(session), peer))) return yield MONITOR_MS;
        return yield* need(session).connect({ sizeBytes, links: peers.map(({ link }) => link) });
      }
      case 'mount':
        return need(session).mount();
      case 'advance':
        if (world.mayFail(0.05)) return yield* this.#postpone(step);
        return yield* need(session).advance(store.cluster, step);
      case 'unmount':
        this.#catchUp.isRunning = false;
        return yield* need(session).unmount();
      case 'grow-file-system':
        if (world.mayFail(0.1)) return yield* this.#postpone(step);
        need(session).grownBytes = step.sizeBytes;
        return;
      case 'catch-up':
        this.#catchUp = { isRunning: true };
        return world.spawn(
          this.#runCatchUp(need(session), step.peer, this.#catchUp),
          machine.skein,
        );
      default:
        return unreachable(step);
    }
  }

  #allocate(sizeBytes: number): void {
    const { world, store } = this.#cluster;
    this.#machine.image ??= new Image({
      id: world.newId('disk'),
      volumeUid: VOLUME_UID,
      sizeBytes,
      createdAt: world.now,
      modifiedAt: world.now,
      cluster: store.cluster,
      epoch: 0,
      wasInSync: false,
    });
    this.#machine.image.extend(sizeBytes);
  }

  #startReceiver({ link, primaryKey, withDigests }: Step & { kind: 'start-receiver' }): void {
    const machine = this.#machine;
    const image = need(machine.image);
    if (withDigests) image.sync();
    const digests = withDigests ? [...image.cached] : undefined;
    const key = this.#cluster.world.newId('receiver');
    const receiver = { key, address: machine.name, port: 1, sizeBytes: image.record.sizeBytes };
    const peer = { link, receiver };
    machine.receiver = { machine, image, primaryKey, digests, peer, isRunning: true };
  }

  /** False if the receiver does not answer, or is that of another session or link. */
  #dial(session: Session, peer: Peer): boolean {
    if (session.links.some((link) => link.peer.link === peer.link)) return true;
    const target = need(this.#cluster.machines.find(({ name }) => name === peer.receiver.address));
    const { receiver: daemon, isFrozen, cutFrom } = target;
    const isCut = isFrozen || cutFrom.has(this.#machine) || this.#machine.cutFrom.has(target);
    const isMeant =
      daemon?.primaryKey === session.key &&
      daemon.peer.link === peer.link &&
      daemon.peer.receiver.key === peer.receiver.key;
    if (isCut || !isMeant || !daemon.isRunning) {
      this.#remember(this.#unreachable, peer.link);
      return false;
    }
    session.links.push({ peer, daemon });
    return true;
  }

  *#runCatchUp(session: Session, { link }: Peer, job: Process): Task {
    if (!job.isRunning) return;
    for (const wait of session.catchUp(
      need(session.links.find(({ peer }) => peer.link === link)),
    )) {
      yield wait;
      if (!job.isRunning) return;
    }
    job.isRunning = false;
    this.#events++;
  }

  *#postpone({ kind }: Step): Task {
    this.#cluster.world.count(`failed ${kind}`);
    this.#remember(this.#postponed, kind);
    yield MONITOR_MS;
  }

  #remember<T>(failures: Set<T>, failure: T): void {
    failures.add(failure);
    this.#cluster.world.after(RETRY_MS, () => {
      if (failures.delete(failure)) this.#events++;
    });
  }

  /** Runs beside the reconciler, whose step may be waiting for a link. */
  *#monitor(): Task {
    const { world, store } = this.#cluster;
    const machine = this.#machine;
    const firstSeenMs = new Map<number, number>();
    for (;;) {
      yield () => machine.session !== undefined && machine.reachesStore;
      const session = need(machine.session);
      const { key } = session;
      const view = store.view();
      for (const link of session.links) {
        if (link.isReleased || !world.product.mayRelease(view.status, key, link.peer.link))
          continue;
        link.isReleased = true;
        world.note(machine.name, 'link released', link.peer.link);
      }
      for (const copy of view.status.copies) {
        const { link } = copy;
        if (!firstSeenMs.has(link)) firstSeenMs.set(link, world.nowMs);
        const kind = this.#diagnose(session, copy, firstSeenMs.get(link));
        if (kind) yield* store.write(machine, view, { kind, key, link, reason: 'it is slow' });
      }
      if (session.advanced && world.mayFail(0.2)) {
        session.advanced = { ...session.advanced, isOutdated: true };
        this.#events++;
      }
      // Nothing else ends a step that waits in a fenced session. Safety must not depend on this.
      const { primary, cluster } = store.status;
      const isFenced = session.phase !== 'new' && cluster === store.cluster && primary?.key !== key;
      if (isFenced && !world.mayFail(0.8)) session.isRunning = false;
      yield world.random.int(1, 2 * MONITOR_MS);
    }
  }

  #diagnose(session: Session, copy: Copy, seenMs: number | undefined): 'fail' | 'drop' | undefined {
    const { world } = this.#cluster;
    if (copy.node === this.#machine.name) {
      return session.hasFailed && !copy.failedAt ? 'fail' : undefined;
    }
    const link = session.links.find(({ peer }) => peer.link === copy.link);
    if (link?.hasFailed) return 'fail';
    const sinceMs = !link && copy.state === 'InSync' ? seenMs : link?.waitingSinceMs;
    const isStalled = sinceMs !== undefined && world.nowMs - sinceMs > STALL_MS;
    return isStalled || world.mayFail(0.02) ? 'drop' : undefined;
  }
}

function need<T>(value: T | undefined): T {
  if (value === undefined) throw new Error('a step needs something that the node does not have');
  return value;
}
