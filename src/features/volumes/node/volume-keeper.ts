/** Keeps this node's part of one replicated volume: observes, asks `decide`, and performs the step. */

import { isDeepStrictEqual } from 'node:util';
import { controllerOf } from '../../../../agents/common/owners.ts';
import type { ManagedMount } from '../../../../agents/node/common/managed-volumes.ts';
import type { VolumeDisk } from '../../../../agents/node/common/volume-disk.ts';
import {
  allocate,
  checkMountable,
  contentsOf,
  makeFileSystem,
} from '../../../../agents/node/volumes/file-system.ts';
import { messageOf } from '../../../lib/errors.ts';
import { unreachable } from '../../../lib/invariant.ts';
import { removeTree } from '../../../lib/linux/remove-tree.ts';
import {
  copiesInSync,
  copyOn,
  type ReplicatedVolume,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import { WENT_BACK } from '../../../resources/storage/replicated/summary.ts';
import { isBehind } from '../kinds/generations.ts';
import { CopyFiles } from './copy-files.ts';
import { CHECK_INTERVAL_MS, CopyWatch } from './copy-watch.ts';
import { decide } from './decide.ts';
import { answers, IDLE_CHECK_MS, LinkMonitor } from './link-monitor.ts';
import { type NewSessionDeps, newSession } from './new-session.ts';
import { ReceiverDaemon } from './receiver.ts';
import type { Registration } from './registration.ts';
import type { VolumePaths } from './run-files.ts';
import { Scrubber } from './scrubber.ts';
import { Session } from './session.ts';
import { Setbacks } from './setbacks.ts';
import type { Local, Peer, Step } from './steps.ts';
import { tryMount } from './trial-mount.ts';

export type KeeperDeps = NewSessionDeps & {
  readonly disk: VolumeDisk;
  readonly registration: Registration;
  readonly noteOrphan: (isOrphan: boolean) => void;
  /** The keeper of another volume on this node. */
  readonly keeperOf: (name: string) => VolumeKeeper | undefined;
  readonly notify: (event: 'mounted' | 'lost') => void;
  /** Schedules a call of `step`. */
  readonly wake: () => void;
};

type Running = { readonly step: Step; readonly local: Local; readonly abort: AbortController };

/** These read or write a whole image, and are abandoned when they are no longer the next step. */
const LONG_STEPS: readonly Step['kind'][] = ['seed', 'start-receiver', 'catch-up'];
const PROGRESS_INTERVAL_MS = 2000;

export class VolumeKeeper {
  readonly #deps: KeeperDeps;
  readonly #paths: VolumePaths;
  readonly #files: CopyFiles;
  readonly #receiver: ReceiverDaemon;
  readonly #setbacks: Setbacks;
  readonly #watch: CopyWatch;
  readonly #scrubber: Scrubber;
  /**
   * True while a new mount is hidden from pods, which is until its first generation is recorded.
   */
  #isWithheld = false;
  #monitor: LinkMonitor | undefined;
  #running: Running | undefined;
  /** Why the last restart of the NBD disconnector failed. Kept so that a cause is logged once. */
  #guardError: string | undefined;

  /** Adopts the volume's daemons that are already running. */
  constructor(deps: KeeperDeps, paths: VolumePaths) {
    this.#deps = deps;
    this.#paths = paths;
    this.#files = new CopyFiles(paths.copy, deps.disk);
    this.#receiver = new ReceiverDaemon(paths);
    this.#setbacks = new Setbacks(deps.clock);
    this.#watch = new CopyWatch(deps, this.#files);
    this.#scrubber = new Scrubber(deps, this.#receiver);
    const session = Session.adopt(paths);
    this.#monitor = session && new LinkMonitor(deps, session);
    session?.dropUnfinishedClone().catch((error: unknown) => {
      deps.log.warn({ error: messageOf(error) }, 'cannot remove an unfinished clone');
    });
  }

  /** Performs one step. `gone`: the node has no part in the volume. Calls must not overlap. */
  async step(signal: AbortSignal): Promise<'more' | 'idle' | 'later' | 'gone'> {
    const volume = await this.#deps.api.read();
    const local = await this.#observe(volume);
    const isRegistered = await this.#register(volume, local);
    signal.throwIfAborted();
    this.#deps.noteOrphan(local.absence === 'unknown');
    const step = decide(volume, local);
    if (step.kind === 'idle') {
      const outcome = await this.#whenIdle(volume, local);
      return isRegistered ? outcome : 'later';
    }
    const abort = new AbortController();
    const stepSignal = AbortSignal.any([signal, abort.signal]);
    this.#running = { step, local, abort };
    this.#deps.log.debug({ step }, 'performing a step');
    try {
      await this.#perform(step, { volume, local, signal: stepSignal });
      this.#setbacks.succeeded(step.kind);
    } catch (error) {
      if (stepSignal.aborted) return 'more';
      if (step.kind === 'write') throw error;
      this.#deps.log.warn({ step: step.kind, error: messageOf(error) }, 'a step failed');
      const isPostponed = this.#setbacks.failed(step.kind, messageOf(error));
      await this.#reportWarning();
      if (!isPostponed) throw error;
    } finally {
      this.#running = undefined;
    }
    await this.#reportWarning();
    return 'more';
  }

  /** Runs beside `step`. Resolves with the time until its next call. */
  async watch(): Promise<number> {
    const running = this.#running;
    const monitor = this.#monitor;
    const receiver = monitor ? undefined : this.#receiver.observe();
    const isDead = monitor?.session.phase === 'dead';
    this.#watch.check(monitor?.session);
    this.#scrubber.check(monitor?.session);
    if (running && LONG_STEPS.includes(running.step.kind)) {
      const postponed = [...running.local.postponed, 'stamp', 'advance'] as const;
      const next = decide(this.#deps.api.cached(), { ...running.local, postponed });
      const hasLostFile = running.local.disk && this.#watch.hasChanged;
      if (isDead || hasLostFile || !isDeepStrictEqual(next, running.step)) running.abort.abort();
    }
    if (running?.step.kind === 'advance') {
      // The step may be waiting for an answer from a copy that has since been dropped, so abort it
      // when the epoch changes.
      const { epoch = 0 } = this.#deps.api.cached()?.status ?? {};
      if (isDead || epoch > running.step.generation.epoch) running.abort.abort();
    }
    if (isDead || (receiver?.isRunning === false && receiver.link > 0)) this.#deps.wake();
    const error = await monitor?.session.device.block.guard().then(() => undefined, messageOf);
    if (error !== undefined && error !== this.#guardError) {
      this.#deps.log.warn({ error }, 'cannot restart the NBD disconnector');
    }
    this.#guardError = error;
    if (monitor && !isDead) return monitor.check(running !== undefined);
    return monitor || receiver || running ? IDLE_CHECK_MS : CHECK_INTERVAL_MS;
  }

  /** Whether a pod can have the volume now. */
  async mount(): Promise<ManagedMount> {
    const { api } = this.#deps;
    const { status } = api.cached() ?? {};
    const session = this.#monitor?.session;
    const isClosing = status?.primary?.isClosing && status.primary.key === session?.key;
    const isMounted = (await session?.observe())?.phase === 'mounted';
    if (session && isMounted && !isClosing && !this.#isWithheld) {
      return { kind: 'mounted', path: contentsOf(session.device.mountPoint) };
    }
    const copy = copyOn(status, api.node);
    const isOutOfDate = copy?.state === 'OutOfDate';
    const why = copy?.problem ?? copy?.warning ?? (isOutOfDate ? 'it is out of date' : undefined);
    return why ? { kind: 'waiting', why: `the copy on this node: ${why}` } : { kind: 'waiting' };
  }

  /** The session, if it has the volume mounted and has every write acknowledged before this call. */
  async currentSession(): Promise<Session | undefined> {
    const primary = (await this.#deps.api.read())?.status?.primary;
    const session = this.#monitor?.session;
    return primary?.isMounted && primary.key === session?.key ? session : undefined;
  }

  /** Leaves all processes running. */
  handOver(): void {
    this.#scrubber.stop();
    this.#monitor?.session.daemon.handOver();
    this.#receiver.handOver();
  }

  async #observe(volume: ReplicatedVolume | undefined): Promise<Local> {
    const { node, cluster } = this.#deps.api;
    const disk = await this.#watch.observe(volume);
    const absence = await this.#absence(volume, disk);
    const session = await this.#monitor?.session.observe();
    const receiver = this.#receiver.observe();
    return { node, cluster, disk, absence, session, receiver, ...this.#setbacks.current() };
  }

  async #absence(
    volume: ReplicatedVolume | undefined,
    disk: Local['disk'],
  ): Promise<Local['absence']> {
    const { api, registration } = this.#deps;
    if (disk?.cluster !== api.cluster || disk.volumeUid === volume?.metadata.uid) return undefined;
    return (await registration.has(disk.volumeUid)) ? 'deleted' : 'unknown';
  }

  /** Registers the copy that the node has, or is about to make. False if that failed. */
  async #register(volume: ReplicatedVolume | undefined, { disk, node }: Local): Promise<boolean> {
    const uid = volume?.metadata.uid;
    const isOfVolume = disk ? disk.volumeUid === uid : copyOn(volume?.status, node);
    return uid && isOfVolume ? this.#deps.registration.maybeAdd(uid) : true;
  }

  async #whenIdle(volume: ReplicatedVolume | undefined, local: Local) {
    this.#setbacks.forgetExpired();
    if (!local.session && !local.receiver) {
      await removeTree(this.#paths.run);
      if (!local.disk && !copyOn(volume?.status, local.node)) {
        await this.#files.removeIncomplete();
        await this.#deps.registration.remove();
        return 'gone';
      }
    }
    await this.#reportWarning();
    if (local.absence === 'unknown') return 'idle';
    // A worker gets no more watch events for a volume once its copy is removed from the status. It
    // still has to delete the file, so it polls.
    const isLeftOver = local.disk?.cluster === local.cluster && !copyOn(volume?.status, local.node);
    return isLeftOver || local.postponed.length + local.unreachable.length > 0 ? 'later' : 'idle';
  }

  async #reportWarning(): Promise<void> {
    const { api } = this.#deps;
    const [volume, warning] = [api.cached(), this.#setbacks.warning()];
    if (copyOn(volume?.status, api.node)?.warning === warning) return;
    await api.write(volume, { kind: 'report', node: api.node, facts: { warning } });
  }

  async #perform(
    step: Exclude<Step, { kind: 'idle' }>,
    context: Readonly<{ volume: ReplicatedVolume | undefined; local: Local; signal: AbortSignal }>,
  ): Promise<void> {
    const { api, log } = this.#deps;
    const { local, signal } = context;
    // Without a volume, `decide` only stops and deletes.
    const volume = context.volume as ReplicatedVolume;
    switch (step.kind) {
      case 'write':
        if (step.change.kind === 'mounted') this.#offerMount();
        if ((await api.write(volume, step.change)) !== 'refused') return;
        throw new Error(`the transition ${step.change.kind} is not allowed`);
      case 'seed':
      case 'allocate':
      case 'extend': {
        const { sizeBytes } = step;
        if (local.disk) return this.#files.extend(sizeBytes);
        const facts = { volumeUid: volume.metadata.uid ?? '', cluster: api.cluster, sizeBytes };
        const fill = async (image: string) =>
          step.kind === 'seed' ? this.#seed(volume, image, signal) : api.now();
        const isTemporary = controllerOf(volume)?.kind === 'BackupRun';
        return this.#files.create(facts, fill, { isTemporary });
      }
      case 'stamp':
        return this.#files.stamp(step.stamp);
      case 'delete':
        log.info({}, 'deleting the copy on this node');
        return this.#files.remove();
      case 'start-receiver': {
        const sizeBytes = local.disk?.sizeBytes ?? 0;
        const onSlowReplies = (error: unknown) =>
          log.warn({ error: messageOf(error) }, 'parallel writes to this copy will be slow');
        const options = { ...step, address: api.address(), sizeBytes, onSlowReplies };
        return this.#receiver.start(options, signal);
      }
      case 'grow-receiver':
        return this.#receiver.grow(step.sizeBytes);
      case 'stop-receiver':
        return this.#receiver.stop();
      case 'new-session':
        return this.#newSession(volume);
      case 'stop-session':
        return (await this.#monitor?.recordFailure(volume)) ? this.#stopSession() : undefined;
      case 'connect':
        return this.#connect(volume, step, signal);
      case 'mount':
        return this.#mount(volume);
      case 'advance':
        return this.#advance(volume, step, signal);
      case 'grow-file-system':
        return this.#session().growFileSystem(volume.spec, step.sizeBytes);
      case 'unmount':
        return this.#session().unmount(signal);
      case 'catch-up':
        return this.#catchUp(volume, step.peer, signal);
      default:
        return unreachable(step);
    }
  }

  async #mount({ spec, status }: ReplicatedVolume): Promise<void> {
    const session = this.#session();
    const { fileSystemBytes = 0, deviceBytes = 0 } = status ?? {};
    this.#isWithheld = true;
    await session.device.mount(spec, fileSystemBytes < deviceBytes).catch((error: unknown) => {
      // Blame the copy only if there are no mount options. The trial mount has succeeded, so
      // options are the likelier cause, and the other copy would be mounted with the same options.
      const isOfCopy = this.#setbacks.keepsFailing('mount') && !spec.mountOptions?.length;
      if (isOfCopy) session.noteFailure('file-system');
      throw error;
    });
    this.#setbacks.succeeded('grow-file-system');
    this.#setbacks.succeeded('advance');
    if (status?.primary?.isMounted) this.#offerMount();
  }

  /**
   * Writes the next generation. That would make a reverted image look current, so first check that
   * each in-sync copy holds the last generation.
   */
  async #advance(
    volume: ReplicatedVolume,
    step: Extract<Step, { kind: 'advance' }>,
    signal: AbortSignal,
  ): Promise<void> {
    const { api, log } = this.#deps;
    const { status } = volume;
    const session = this.#session();
    const owner = { volumeUid: volume.metadata.uid ?? '', cluster: api.cluster };
    const offset = status?.generations?.current?.offset;
    if (step.isLast) await session.flush();
    // The first generation of a session needs no check: each node has just checked its own copy.
    if (offset === undefined || !status?.primary?.isMounted) return session.advance(owner, step);
    for (const { node, link, receiver } of copiesInSync(status)) {
      if (receiver === undefined) continue;
      const held = await session
        .generationOf({ link, receiver }, { ...owner, offset, signal })
        .catch((cause: unknown) => {
          if (!signal.aborted) log.warn({ error: messageOf(cause) }, 'a receiver does not answer');
          throw new Error(`cannot read the generation of the copy on ${node}`, { cause });
        });
      if (!isBehind(status, held)) continue;
      log.warn({ copy: node, held }, 'a copy lacks the last generation');
      await api.write(volume, { kind: 'drop', key: session.key, link, reason: WENT_BACK });
      return;
    }
    // If the local copy was reverted in the meantime, write nothing. The next step reports it.
    const own = await this.#watch.observe(volume);
    if (!isBehind(status, own?.generation)) await session.advance(owner, step);
  }

  #offerMount(): void {
    if (!this.#isWithheld) return;
    this.#isWithheld = false;
    this.#deps.log.info({ device: this.#session().device.path }, 'mounted the volume');
    this.#deps.notify('mounted');
  }

  /**
   * Fills the first copy with a new file system or a clone of the source. Resolves with the time as
   * of which the contents were taken.
   */
  async #seed({ spec }: ReplicatedVolume, image: string, signal: AbortSignal): Promise<string> {
    const { api, keeperOf } = this.#deps;
    let at = api.now();
    if (spec.source === undefined) {
      await allocate(image, spec.sizeBytes);
      await makeFileSystem(image, spec.fsType);
      return at;
    }
    const session = await keeperOf(spec.source)?.currentSession();
    if (!session) throw new Error(`its source ${spec.source} is not mounted on this node`);
    const onStart = () => {
      at = api.now();
    };
    await session.copyTo(image, { bytesPerSecond: spec.rebuildBytesPerSecond, signal, onStart });
    return at;
  }

  /**
   * Replaces the session's graph. A joining copy is probed first. If it is unreachable it is
   * postponed, because it would only stall writes.
   */
  async #connect(
    { status }: ReplicatedVolume,
    { sizeBytes, peers }: Extract<Step, { kind: 'connect' }>,
    signal: AbortSignal,
  ): Promise<void> {
    const session = this.#session();
    const joining = peers.flatMap((peer) => {
      const copy = status?.copies.find(({ link }) => link === peer.link);
      const isNew = copy?.state === 'OutOfDate' && !session.links.isEstablished(peer.link);
      return isNew ? [{ ...peer, node: copy.node }] : [];
    });
    for (const { link, receiver, node } of joining) {
      if (this.#monitor?.isExcluded(node)) {
        this.#setbacks.failed(link, `the copy on ${node} took no writes, and is tried again later`);
        return;
      }
      if (await answers(receiver)) continue;
      const where = `TCP port ${receiver.port} of ${receiver.address}`;
      this.#setbacks.failed(link, `cannot reach the copy on ${node} at ${where}`);
      return;
    }
    await session.connect(sizeBytes, peers, signal).catch((error: unknown) => {
      for (const { link, node } of joining) {
        this.#setbacks.failed(link, `cannot connect to the copy on ${node}: ${messageOf(error)}`);
      }
      throw error;
    });
    for (const { link } of joining) this.#setbacks.succeeded(link);
    this.#setbacks.succeeded('advance');
  }

  async #catchUp({ spec }: ReplicatedVolume, peer: Peer, signal: AbortSignal): Promise<void> {
    const { api, clock, log } = this.#deps;
    const session = this.#session();
    let reported = { atMs: clock.monotonicMs(), percent: 0 };
    const onProgress = (percent: number): void => {
      const atMs = clock.monotonicMs();
      if (percent === reported.percent || atMs - reported.atMs < PROGRESS_INTERVAL_MS) return;
      reported = { atMs, percent };
      const change = { kind: 'progress', key: session.key, link: peer.link, percent } as const;
      // The next report makes up for one that is lost.
      api.write(api.cached(), change).catch(() => {});
    };
    const bytesPerSecond = spec.rebuildBytesPerSecond;
    const bytes = await session.catchUp(peer, { bytesPerSecond, onProgress, signal });
    log.info({ link: peer.link, bytes }, 'sent a copy what it lacked');
  }

  async #newSession(volume: ReplicatedVolume): Promise<void> {
    const { api } = this.#deps;
    if (this.#setbacks.diskKeepsFailing()) throw new Error('its disk keeps returning errors');
    try {
      const { fsType } = volume.spec;
      const { isProvisioned, isDirty = false } = volume.status ?? {};
      await checkMountable(fsType);
      await this.#files.reserveMountPoint();
      if (isProvisioned) await tryMount(this.#files.image, { fsType, mayWrite: isDirty });
      const session = await newSession(this.#deps, this.#paths, volume.status);
      this.#monitor = new LinkMonitor(this.#deps, session);
    } catch (error) {
      // Give up the primary role if the status still has the key of the previous session. With that
      // key, the controller would consider this node a working primary.
      if (volume.status?.primary?.key) await api.write(volume, { kind: 'abandon', node: api.node });
      throw error;
    }
  }

  async #stopSession(): Promise<void> {
    const session = this.#session();
    const isForced = session.phase === 'started' || session.phase === 'dead';
    if (isForced) this.#deps.log.warn({ output: session.daemon.lastOutput() }, 'lost the mount');
    if (typeof session.failed === 'string') this.#setbacks.diskFailed();
    await session.stop();
    this.#monitor = undefined;
    if (isForced) this.#deps.notify('lost');
  }

  #session(): Session {
    if (this.#monitor === undefined) throw new Error('the volume has no session on this node');
    return this.#monitor.session;
  }
}
