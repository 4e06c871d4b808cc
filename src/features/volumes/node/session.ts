/** A session of the primary: one run of the daemon that serves the volume and writes to all its copies. */

import { existsSync } from 'node:fs';
import { rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { runScript } from '../../../../agents/node/common/disk-script.ts';
import { allocate } from '../../../../agents/node/volumes/file-system.ts';
import { KeyedMutex } from '../../../lib/keyed-mutex.ts';
import { removeTree } from '../../../lib/linux/remove-tree.ts';
import { exists } from '../../../lib/missing-files.ts';
import type {
  Generation,
  VolumeSpec,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import { credentials, fileNode, nbdNode, quorumNode, sized, topNode } from './block-graph.ts';
import {
  addBitmap,
  type Backup,
  endJob,
  markChunks,
  runBackup,
  SERVER_SOCKET,
  tidy,
  trackWrites,
  unwrittenBytes,
} from './block-jobs.ts';
import { IMAGE, inodeOf, MOUNT_POINT, prepareImage } from './copy-files.ts';
import { Device } from './device.ts';
import { type Chunks, findDifferences, findUsed, type ScrubScan } from './digests.ts';
import { DiskErrors, type FailedDisk } from './disk-errors.ts';
import { fetchGeneration, type Lookup, type Owner } from './generation-block.ts';
import { cipherPriority, type KeyPair, newKeyPair, writeCredentials } from './keys.ts';
import { Links } from './links.ts';
import { LoopDevice } from './loop-device.ts';
import { NbdDevice } from './nbd-device.ts';
import { Saved, type VolumePaths } from './run-files.ts';
import type { Advanced, Graph, Peer, SessionState, Step } from './steps.ts';
import { type DaemonOptions, makeRunDirectory, StorageDaemon } from './storage-daemon.ts';
import { makeSynchronous, settleImage } from './write-through.ts';

/** What is fixed when a session starts. */
export type SessionMode = {
  readonly writesThrough: boolean;
  /** The device is one of the kernel's NBD client, and not a loop device. */
  readonly usesNbd: boolean;
};

type NamedGraph = Graph & { readonly node: string };
type JobOptions = Pick<Backup, 'bytesPerSecond' | 'onProgress' | 'signal'>;

type Phase = 'new' | 'started' | 'flushed' | 'dead';

type SessionRecord = KeyPair & {
  readonly phase: Phase;
  /** The current block graph. Undefined while it is being replaced. */
  readonly graph?: NamedGraph | undefined;
  /** The number in the name of the newest block node. */
  readonly serial: number;
  readonly failed?: FailedDisk;
  readonly inode?: string;
  /** The session's daemon receives no flushes, so every graph must make each write durable. */
  readonly writesThrough?: boolean;
  /**
   * The real phase of a session that writes through. The field `phase` of such a session stays
   * `dead`, so that a worker that returns to release 0.4.0 ends the session. The graphs of that
   * release rely on flushes, and would not make writes durable.
   */
  readonly throughPhase?: Phase;
  /**
   * Only a session that uses NBD has this field, which is its real phase. Its other phases stay
   * `dead`, so that a node that returns to release 0.5.0 ends the session.
   */
  readonly nbdPhase?: Phase;
};

/** The file in the copy's directory to which a clone is written. */
const CLONE = 'clone';

export class Session {
  readonly daemon: StorageDaemon;
  readonly device: Device;
  readonly links: Links;
  readonly image: string;
  readonly #paths: VolumePaths;
  readonly #directory: string;
  readonly #saved: Saved<SessionRecord>;
  readonly #errors: DiskErrors;
  /** Held by a job, or while the graph is replaced. */
  readonly #mutex = new KeyedMutex();
  #jobs = new AbortController();
  #caughtUp: readonly number[] = [];
  #grownBytes = 0;
  /** The generation that was written last, with the device's write count just after it. */
  #advanced: (Advanced & { readonly writes: number }) | undefined;
  #scrubRun: string | undefined;

  /**
   * Starts a daemon that serves no data yet. This happens before the `open` transition, so that a
   * node that cannot run the daemon never opens the volume.
   */
  static async create(paths: VolumePaths, sizeBytes: number, mode: SessionMode): Promise<Session> {
    const session = new Session(paths, mode.usesNbd ? { nbdPhase: 'dead' } : {});
    await session.#start(sizeBytes, mode.writesThrough).catch(async (error: unknown) => {
      await session.stop();
      throw error;
    });
    return session;
  }

  /** Takes over the session left from before a restart of the Skein process, if there is one. */
  static adopt(paths: VolumePaths): Session | undefined {
    const session = new Session(paths);
    return existsSync(session.#directory) || session.daemon.isAlive() ? session : undefined;
  }

  private constructor(paths: VolumePaths, fields: Partial<SessionRecord> = {}) {
    const directory = join(paths.run, 'session');
    const initial: SessionRecord = { ...newKeyPair(), phase: 'dead', serial: 0, ...fields };
    this.#paths = paths;
    this.#directory = directory;
    this.#saved = new Saved(join(directory, 'session.json'), initial);
    this.image = join(paths.copy, IMAGE);
    this.daemon = new StorageDaemon(paths, directory, 'session');
    this.#errors = new DiskErrors(directory);
    const backend = join(directory, `device-${this.key}`);
    const sizeBytes = () => this.#graph().sizeBytes;
    const block = this.#saved.value.nbdPhase
      ? new NbdDevice({ paths, directory, daemon: this.daemon, backend, sizeBytes })
      : new LoopDevice(backend);
    this.device = new Device(block, join(paths.copy, MOUNT_POINT));
    this.links = new Links(paths, directory);
  }

  get key(): string {
    return this.#saved.value.key;
  }

  /** The first disk that returned an error. */
  get failed(): FailedDisk | undefined {
    return this.#saved.value.failed ?? this.#errors.first();
  }

  get writesThrough(): boolean {
    return this.#saved.value.writesThrough ?? false;
  }

  get phase(): Phase {
    const record = this.#saved.value;
    const phase = record.nbdPhase ?? record.throughPhase ?? record.phase;
    if (phase === 'flushed') return phase;
    return this.daemon.isAlive() && !this.daemon.hasExited() ? phase : 'dead';
  }

  /** The scrub run for which the current graph tracks writes. */
  get scrubRun(): string | undefined {
    return this.#scrubRun;
  }

  /** Records a failure that the quorum driver does not see. */
  noteFailure(disk: FailedDisk): void {
    this.#saved.update({ failed: this.failed ?? disk });
  }

  async observe(): Promise<SessionState> {
    const isMounted = await this.device.isMounted();
    const { key, phase } = this;
    return {
      key,
      phase: phase !== 'started' ? phase : isMounted ? 'mounted' : 'running',
      graph: this.#saved.value.graph,
      peers: this.links.peers(),
      caughtUp: this.#caughtUp,
      grownBytes: this.#grownBytes,
      advanced: this.#advanced,
      inode: this.#saved.value.inode,
    };
  }

  /** Sends all data that the file system has buffered to the copies. */
  flush(): Promise<void> {
    return runScript('flush the volume', 'file_call syncfs "$1"', [this.device.mountPoint]);
  }

  /** The generation in the image of a copy that is in the graph. */
  generationOf(peer: Peer, lookup: Lookup): Promise<Generation | undefined> {
    return fetchGeneration(peer, this.#directory, lookup);
  }

  /** Writes a generation to all copies in the graph. */
  async advance(owner: Owner, step: Extract<Step, { kind: 'advance' }>): Promise<void> {
    const { device } = this;
    const { isLast } = step;
    const generation = await device.writeGeneration(owner, step.generation);
    this.#assertSound();
    this.#advanced = { generation, isLast, isOutdated: false, writes: device.activity().writes };
  }

  /**
   * If the volume was written since the last generation, marks that generation as outdated and
   * returns true.
   */
  maybeOutdateGeneration(): boolean {
    if (!this.#advanced || this.#advanced.writes === this.device.activity().writes) return false;
    this.#advanced = { ...this.#advanced, isOutdated: true };
    return true;
  }

  /**
   * Notes the failure of a file system that has stopped working although its daemon runs. If the
   * device has lost its connection, the copy is not at fault, and the daemon is killed instead.
   */
  async checkFileSystem(): Promise<void> {
    if (!(await this.device.hasFailed())) return;
    // Requests also fail while the daemon is exiting, which is no fault of the copy. In that case
    // this command rejects, and no failure is recorded.
    await this.daemon.execute('query-version');
    if (await this.device.block.isConnected()) this.noteFailure('file-system');
    else await this.daemon.kill();
  }

  /** Replaces the graph by one with new connections to `peers`. QEMU drains and flushes the old one. */
  async connect(sizeBytes: number, peers: readonly Peer[], signal: AbortSignal): Promise<void> {
    this.#jobs.abort();
    this.#jobs = new AbortController();
    const end = await this.#mutex.take('', signal);
    try {
      this.#setPhase('started');
      this.#scrubRun = undefined;
      await endJob(this.daemon);
      const node = this.#newName('graph');
      const own = { file: fileNode(IMAGE, await prepareImage(this.image)), sizeBytes };
      const { writesThrough } = this;
      // Set the attribute before each graph, because each graph opens the image again.
      if (writesThrough) await makeSynchronous(this.image);
      const use = writesThrough ? 'write-through' : 'live';
      for (const peer of peers) await this.#addCredentials(peer);
      const opened = await Promise.all(peers.map((peer) => this.links.open(peer, node, use)));
      await this.daemon.execute('blockdev-add', quorumNode(node, own, opened));
      this.links.established(node);
      this.#saved.update({ graph: undefined });
      await this.daemon.execute('blockdev-reopen', { options: [topNode(node)] });
      // This also makes QEMU 7.2 read the new size of `top`. A write beyond the old size aborts it.
      await this.#tidy(node);
      const links = peers.map(({ link }) => link);
      this.#caughtUp = this.#caughtUp.filter((link) => links.includes(link));
      this.#saved.update({ graph: { node, sizeBytes, links } });
    } catch (error) {
      const { graph } = this.#saved.value;
      if (graph) await this.#tidy(graph.node);
      throw error;
    } finally {
      end();
    }
  }

  /**
   * Sends the chunks that differ to `peer`, which must already be in the graph. Resolves with the
   * number of bytes sent.
   */
  async catchUp(peer: Peer, options: JobOptions): Promise<number> {
    const { image, daemon } = this;
    const { sizeBytes } = this.#graph();
    const directory = this.#directory;
    const differences = await findDifferences({ ...options, image, sizeBytes, directory }, peer);
    await this.#runJob(options.signal, async ({ node: source }, signal) => {
      const [marks, target] = [this.#newName('marks'), this.#newName('target')];
      await addBitmap(daemon, source);
      await markChunks(daemon, differences, { source, marks, directory, sizeBytes });
      const connection = await this.links.open(peer, target, 'catch-up');
      await daemon.execute('blockdev-add', sized(target, nbdNode(connection), sizeBytes));
      this.links.established(target);
      const error = await runBackup(daemon, { ...options, signal, source, target });
      if (error !== undefined) this.noteFailure(peer.link);
    }).finally(() => rm(differences.commands, { force: true }));
    this.#assertSound();
    this.#caughtUp = [...this.#caughtUp, peer.link];
    // Force a new generation. An image of the copy taken in the middle of the catch-up already has
    // the current generation, and would pass as up to date.
    this.#advanced = undefined;
    return differences.bytes;
  }

  /** From now on chunks that are written are left out of the scrub `run`. */
  beginScrub(run: string, signal: AbortSignal): Promise<void> {
    return this.#runJob(signal, async ({ node }) => {
      await trackWrites(this.daemon, node);
      this.#scrubRun = run;
    });
  }

  /**
   * The size in bytes of the chunks that differ from the digests of `peers`, and that were not
   * written during the scrub run.
   */
  async compare(peers: readonly Peer[], scrub: ScrubScan, signal: AbortSignal): Promise<number> {
    const { image, daemon } = this;
    const where = { directory: this.#directory, sizeBytes: this.#graph().sizeBytes };
    const scan = { ...where, image, signal, scrub };
    const lists: Chunks[] = [];
    try {
      for (const peer of peers) lists.push(await findDifferences(scan, peer));
      return await this.#runJob(signal, async ({ node: source }) => {
        if (this.#scrubRun !== scrub.run) throw new Error('the links changed during the scrub');
        await addBitmap(daemon, source);
        for (const list of lists) {
          await markChunks(daemon, list, { ...where, source, marks: this.#newName('marks') });
        }
        return unwrittenBytes(daemon, source);
      });
    } finally {
      for (const { commands } of lists) await rm(commands, { force: true });
    }
  }

  /** Writes the volume as it is at one moment to the file `path`. `onStart` is called at that moment. */
  copyTo(path: string, options: JobOptions & { readonly onStart: () => void }): Promise<void> {
    const clone = join(this.#paths.copy, CLONE);
    return this.#runJob(options.signal, async ({ node: source, sizeBytes }, signal) => {
      const [marks, target] = [this.#newName('marks'), this.#newName('target')];
      await allocate(clone, sizeBytes);
      const file = fileNode(CLONE, await prepareImage(clone));
      await this.daemon.execute('blockdev-add', sized(target, file, sizeBytes));
      // Add the bitmap before searching for used chunks, so that it catches the chunks that are
      // first written during the search.
      await addBitmap(this.daemon, source);
      const where = { directory: this.#directory, sizeBytes };
      const used = await findUsed({ ...where, image: this.image, signal });
      await markChunks(this.daemon, used, { ...where, source, marks }).finally(() =>
        rm(used.commands),
      );
      await this.flush();
      options.onStart();
      const error = await runBackup(this.daemon, { ...options, signal, source, target });
      if (error !== undefined) {
        // Writes that waited for their chunk to be copied have failed too.
        this.noteFailure('own');
        throw new Error(`cannot copy the source: ${error}`);
      }
      await rename(clone, path);
    });
  }

  /**
   * Removes the file of a clone that a restart interrupted, to free the space for the next attempt.
   * Call it after `adopt`.
   */
  async dropUnfinishedClone(): Promise<void> {
    if (!(await exists(join(this.#paths.copy, CLONE)))) return;
    await this.#runJob(this.#jobs.signal, async () => {});
  }

  async growFileSystem(spec: VolumeSpec, sizeBytes: number): Promise<void> {
    await this.device.grow(spec, sizeBytes);
    this.#grownBytes = sizeBytes;
  }

  /**
   * Unmounts and flushes the volume, after which all copies in the graph are equal. If that cannot
   * be ensured, it kills the daemon (unless `signal` has fired) and rejects.
   */
  async unmount(signal: AbortSignal): Promise<void> {
    try {
      await this.checkFileSystem();
      await this.device.unmount(signal);
      this.#assertSound();
      this.#setPhase('flushed');
    } catch (error) {
      if (!signal.aborted) await this.daemon.kill();
      throw error;
    }
  }

  /** Ends the session at once. Pending writes fail. */
  async stop(): Promise<void> {
    this.#jobs.abort();
    await this.daemon.kill();
    await this.links.close();
    await this.device.remove();
    // Ignore an error, since the disk may be broken. The next session tries the removal again.
    await rm(join(this.#paths.copy, CLONE), { force: true }).catch(() => {});
    await removeTree(this.#directory);
    this.daemon.handOver();
  }

  async #start(sizeBytes: number, writesThrough: boolean): Promise<void> {
    await makeRunDirectory(this.#paths, this.#directory);
    const file = fileNode(IMAGE, await prepareImage(this.image));
    const inode = inodeOf(await stat(this.image));
    await settleImage(this.image);
    const empty = this.#newName('graph');
    const options: DaemonOptions = [
      // This block node is not used. It only checks that the image can be opened for writing.
      ['blockdev', sized(this.#newName('graph'), file, sizeBytes)],
      ...(await this.#errors.prepare()),
      ['nbd-server', { addr: { type: 'unix', path: `/run/${SERVER_SOCKET}` } }],
    ];
    await this.device.block.start({
      daemon: this.daemon,
      options,
      empty,
      sizeBytes,
      writesThrough,
    });
    await this.#errors.enable();
    this.#saved.update({ inode, writesThrough });
    this.#setPhase('new');
  }

  #setPhase(phase: Phase): void {
    if (this.#saved.value.nbdPhase) this.#saved.update({ nbdPhase: phase });
    else this.#saved.update(this.writesThrough ? { throughPhase: phase } : { phase });
  }

  /**
   * Gives the daemon the TLS key of a link, unless it has one. A link keeps the key for its first
   * receiver, so it can never connect to a second receiver.
   */
  async #addCredentials({ link, receiver }: Peer): Promise<void> {
    const id = `link-${link}`;
    if (await this.daemon.execute('qom-list', { path: `/objects/${id}` }).catch(() => false))
      return;
    await writeCredentials(join(this.#directory, id), this.#saved.value, receiver.key);
    const priority = await cipherPriority();
    await this.daemon.execute('object-add', { ...credentials(link, 'client'), priority });
  }

  async #runJob<T>(
    outer: AbortSignal,
    job: (graph: NamedGraph, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const signal = AbortSignal.any([outer, this.#jobs.signal]);
    const end = await this.#mutex.take('', signal);
    try {
      const graph = this.#graph();
      await this.#tidy(graph.node);
      return await job(graph, signal).finally(() => this.#tidy(graph.node));
    } finally {
      end();
    }
  }

  /**
   * Ends the block job, and removes everything that does not belong to `graph`. If the job does not
   * end, this rejects before it has removed anything that the job uses.
   */
  async #tidy(graph: string): Promise<void> {
    await endJob(this.daemon);
    this.links.expectClose(graph);
    await tidy(this.daemon, graph);
    const linked = this.links.numbers();
    await this.links.close(graph);
    for (const link of linked.difference(this.links.numbers())) {
      await this.daemon.execute('object-del', { id: `link-${link}` });
      await removeTree(join(this.#directory, `link-${link}`));
    }
    await rm(join(this.#paths.copy, CLONE), { force: true });
  }

  #graph(): NamedGraph {
    const { graph } = this.#saved.value;
    if (graph === undefined) throw new Error('the volume is not connected');
    return graph;
  }

  #newName(prefix: string): string {
    this.#saved.update({ serial: this.#saved.value.serial + 1 });
    return prefix + this.#saved.value.serial;
  }

  #assertSound(): void {
    if (this.failed !== undefined) throw new Error('a disk of the volume returned an error');
  }
}
