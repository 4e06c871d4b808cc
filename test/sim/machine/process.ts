/**
 * One process of a member: the product's own consensus and store, composed like a node, on a
 * simulated clock, disk and mesh. All input arrives in turns of its event loop; the checkers
 * observe it from outside.
 */

import type { RaftNode } from '../../../raft/raw-node.ts';
import type {
  Entry,
  HardState,
  InitialState,
  Message,
  NodeId,
  RaftOptions,
  RaftStatus,
  Ready,
  SnapshotMeta,
} from '../../../raft/types.ts';
import { decodeLineage, decodeMessages } from '../../../src/consensus/message-codec.ts';
import type { LocalMachine } from '../../../src/consensus/relay/machine-server.ts';
import type { Consensus } from '../../../src/consensus/types.ts';
import type { Keyring } from '../../../src/encryption/keyring.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import { crc32c } from '../../../src/lib/crc32c.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import type { Random } from '../../../src/lib/random.ts';
import type { MeshStream } from '../../../src/mesh/types.ts';
import type { StoreState } from '../../../src/store/state.ts';
import type { Checkers } from '../checkers/checkers.ts';
import { isCommand } from '../checkers/history.ts';
import type { Observed } from '../checkers/observed.ts';
import { LogView } from '../world/log-view.ts';
import { momentOf } from '../world/moments.ts';
import type { SwarmOptions } from '../world/swarm.ts';
import { exponential, isEncrypted } from '../world/swarm.ts';
import type { TurnTaker, World } from '../world/world.ts';
import { type BootComponents, bootReplica, bootWitness, type Services } from './boot.ts';
import { type ClockComponents, processClock } from './clock.ts';
import type { Connections } from './connections.ts';
import type { SimDisk } from './disk.ts';
import { SimMesh } from './mesh.ts';
import type { SimNetwork } from './network.ts';
import { observedCore } from './observed-core.ts';
import { describeMessage, traceLogger, traceOf } from './process-trace.ts';
import { encryptedObjects, type KeyFile, openKeyring } from './secrets.ts';
import type { StreamOwner } from './stream.ts';

export type ProcessComponents = {
  readonly world: World;
  readonly random: Random;
  readonly network: SimNetwork;
  readonly connections: Connections;
  readonly checkers: Checkers;
  readonly options: SwarmOptions;
  readonly disk: SimDisk;
  readonly keyFile: KeyFile;
  readonly isWitness: boolean;
  readonly clock: Pick<ClockComponents, 'rate' | 'wallErrorMs' | 'sleptMs'>;
  readonly levels: BootComponents['levels'];
  /** Called when the process ends by itself, with the `error`. */
  readonly ends: (process: Process, error: unknown) => void;
  /** Called when consensus and store have started. */
  readonly ready: (process: Process) => void;
};

/** A checksum of the whole state is computed at every multiple of this index. */
const DIGEST_EVERY = 8;
const RAFT_PROTOCOL = '/skein/raft/1';

export class Process implements StreamOwner, TurnTaker, Observed {
  readonly id: NodeId;
  readonly self: NodeId;
  readonly incarnation: number;
  readonly isWitness: boolean;
  readonly state: StoreState;
  /** Undefined without encryption at rest, and on a witness. */
  readonly keyring: Keyring | undefined;
  readonly mesh: SimMesh;
  readonly clock: Clock;
  log = new LogView();
  begunAt = 0;
  /** Revisions skipped by installing leaders' snapshots. */
  readonly jumps: { readonly from: number; to: number }[] = [];
  /** Actions of operators and failure detectors on the core, for the next tick. */
  readonly deeds: ((core: RaftNode) => void)[] = [];
  readonly #components: ProcessComponents;
  readonly #endListeners = new Set<() => void>();
  #core: RaftNode | undefined;
  #services: Services | undefined;
  #member: Pick<Consensus, 'stop'> | undefined;
  #alive = true;
  #paused = false;
  #inbox: (() => void)[] = [];
  /** While the main thread is stuck: the messages between the threads that wait for it. */
  #betweenThreads: (() => void)[] | undefined;
  #turnMs = 0;
  #busyUntilMs = 0;
  #wakeDue = false;
  readonly #pending: Entry[] = [];
  /** The index that consensus counts as applied, and the index of the store's state. */
  #applied = 0;
  #storeIndex = 0;
  /** The index of the last command that consensus has sent to the store. */
  #sentIndex = 0;
  #installing: SnapshotMeta | undefined;
  #led = false;
  #committed = 0;

  constructor(id: NodeId, incarnation: number, components: ProcessComponents) {
    const { world, network, connections, options, random, checkers } = components;
    this.id = id;
    this.self = id;
    this.incarnation = incarnation;
    this.isWitness = components.isWitness;
    this.#components = components;
    const { product } = world;
    const clock = this.#processClock();
    this.clock = clock;
    this.keyring =
      isEncrypted(options) && !this.isWitness
        ? openKeyring(id, { product, checkers, clock, file: components.keyFile })
        : undefined;
    this.state = new product.StoreState({
      historyEventsMax: options.historyEvents,
      ...(this.keyring && { clusterKey: this.keyring }),
    });
    const isOld = components.levels.product === 'old';
    this.mesh = new SimMesh({ world, network, connections, clock, owner: this, isOld });
    this.turn(() => void this.#boot(clock, random.fork()));
  }

  get alive(): boolean {
    return this.#alive;
  }

  get paused(): boolean {
    return this.#paused;
  }

  get isMainThreadStuck(): boolean {
    return this.#betweenThreads !== undefined;
  }

  get applied(): number {
    return this.#applied;
  }

  /** The index of `state`. It is below `applied` while commands are on their way to the store. */
  get stateIndex(): number {
    const isOnWay = this.#sentIndex > this.#storeIndex;
    return isOnWay ? this.#storeIndex : Math.max(this.#applied, this.#storeIndex);
  }

  get installing(): boolean {
    return this.#installing !== undefined;
  }

  get durable() {
    return this.#components.disk.durable;
  }

  /** Undefined during the start. */
  get member(): Pick<Consensus, 'stop'> | undefined {
    return this.#member;
  }

  /** Undefined during the start, and on a witness. */
  get services(): Services | undefined {
    return this.#services;
  }

  /** True once the core runs. */
  get running(): boolean {
    return this.#core !== undefined;
  }

  get status(): RaftStatus {
    if (this.#core === undefined) throw new Error(`${this.id} has no core yet`);
    return this.#core.status();
  }

  /** Pauses the process until `resume`; messages wait. */
  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    if (!this.#paused) return;
    this.#paused = false;
    this.#work();
  }

  /** Stops or resumes the main thread, as consensus sees it. A witness has no other thread. */
  setMainThreadStuck(isStuck: boolean): void {
    const waiting = this.#betweenThreads ?? [];
    this.#betweenThreads = isStuck ? waiting : undefined;
    if (isStuck) return;
    // Queued rather than run now, so that each message gets a turn of its own.
    this.#inbox.push(...waiting);
    this.#wakeLater();
  }

  /** Sets the approximate duration of every turn. */
  slowDown(turnMs: number): void {
    this.#turnMs = turnMs;
  }

  /** Ends the process; none of its code runs afterwards. */
  end(): void {
    if (!this.#alive) return;
    this.#alive = false;
    this.#inbox = [];
    for (const listener of this.#endListeners) listener();
    this.#endListeners.clear();
  }

  /** Calls `listener` when the process ends; the returned function cancels it. */
  onEnd(listener: () => void): () => void {
    if (!this.#alive) listener();
    else this.#endListeners.add(listener);
    return () => void this.#endListeners.delete(listener);
  }

  /** Runs `action` in a turn of the event loop: now, later, or never if the process ends. */
  turn(action: () => void): void {
    if (!this.#alive) return;
    const { nowMs } = this.#components.world;
    if (this.#paused || nowMs < this.#busyUntilMs || this.#inbox.length > 0) {
      this.#inbox.push(action);
      if (!this.#paused) this.#wakeLater();
      return;
    }
    this.#take(action);
  }

  sends(stream: MeshStream, frame: Uint8Array): void {
    if (stream.protocol !== RAFT_PROTOCOL || decodeLineage(frame) !== undefined) return;
    const { checkers, world } = this.#components;
    for (const message of messagesIn(frame, this.id, stream.peer)) {
      checkers.sends(this, message);
      const moment = momentOf(message);
      if (moment !== undefined) world.moment(this.id, moment);
    }
  }

  receives({ protocol }: MeshStream, frame: Uint8Array): void {
    if (this.isWitness) this.#components.checkers.witnesses.receives(this.id, protocol, frame);
  }

  endTurn(): void {
    const core = this.#core;
    if (!this.#alive || core === undefined) return;
    const { world, checkers } = this.#components;
    const status = core.status();
    const leads = status.role === 'leader';
    if (!this.#led && leads) this.#elected();
    if (leads && status.commit > this.#committed) world.moment(this.id, 'commit');
    this.#committed = status.commit;
    this.#led = leads;
    checkers.observed(this, status);
  }

  #elected(): void {
    const { world } = this.#components;
    world.moment(this.id, 'elected');
    if (!this.isWitness) return;
    world.count('witness elected');
    // No client reaches a witness, so its core's own refusal would stay untested.
    this.deeds.push((core) => core.status().role === 'leader' && core.propose([Uint8Array.of(0)]));
  }

  #take(action: () => void): void {
    const { world, random } = this.#components;
    world.touched.add(this);
    if (this.#turnMs > 0 && !world.calm) {
      this.#busyUntilMs = world.nowMs + exponential(random, this.#turnMs);
    }
    action();
  }

  #wakeLater(): void {
    if (this.#wakeDue) return;
    this.#wakeDue = true;
    const { world } = this.#components;
    world.after(Math.max(0, this.#busyUntilMs - world.nowMs), () => {
      this.#wakeDue = false;
      this.#work();
    });
  }

  /** Runs the next turn of the event loop, then the queued ones. */
  #work(): void {
    if (this.#paused || !this.#alive) return;
    const action = this.#inbox.shift();
    if (action !== undefined) this.#take(action);
    if (this.#inbox.length > 0) this.#wakeLater();
  }

  #processClock(): Clock {
    const { world, random, options, clock } = this.#components;
    const lagMs = () => (world.calm ? 0 : exponential(random, options.loopLagMs));
    return processClock({ world, turn: (action) => this.turn(action), ...clock, lagMs });
  }

  async #boot(clock: Clock, random: Random): Promise<void> {
    const { world, disk, options, checkers, ends, levels } = this.#components;
    const { product } = world;
    const boot: BootComponents = {
      world,
      options,
      levels,
      checkers,
      clock,
      random,
      mesh: this.mesh,
      logger: world.tracing ? traceLogger(world, this.id) : silentLogger,
      turn: (action) =>
        this.#betweenThreads ? this.#betweenThreads.push(action) : this.turn(action),
      openStorage: () => disk.open((action) => this.turn(action), clock),
      createCore: (settings, initial) =>
        this.#watched(product.createRaftNode(this.#settings(settings), initial), initial),
      fail: (error) => ends(this, error),
    };
    try {
      if (this.isWitness) this.#member = await bootWitness(boot);
      else {
        const { state, keyring } = this;
        const clientId = `${this.id}.${this.incarnation}`;
        const replica = { state, keyring, clientId, machine: this.#machine() };
        this.#services = await bootReplica(boot, replica);
        this.#member = this.#services.consensus;
      }
      this.#components.ready(this);
    } catch (error) {
      ends(this, error);
    }
  }

  #settings(settings: RaftOptions): RaftOptions {
    const { world, options } = this.#components;
    const tell = world.tracing ? traceOf(world, this.id) : () => {};
    const trace: NonNullable<RaftOptions['trace']> = (event, facts) => {
      if (event === 'lease-read') world.count('read by lease');
      tell(event, facts);
    };
    const heard = world.tracing || options.reads === 'lease';
    return { ...settings, ...options.raft, ...(heard && { trace }) };
  }

  /** Returns the real state machine with its inputs and results observed. */
  #machine(): LocalMachine {
    const { checkers } = this.#components;
    const { state } = this;
    return {
      apply: (entries) => {
        const last = entries.at(-1)?.index ?? 0;
        checkers.aboutToApply(this, last);
        const results = state.apply(entries);
        for (const [at, entry] of entries.entries()) {
          checkers.applies(this, { entry, applied: this.#storeIndex, result: results[at] });
          this.#storeIndex = entry.index;
        }
        if (last % DIGEST_EVERY === 0) void this.#digest(last);
        return results;
      },
      snapshot: () => state.snapshot(),
      restore: async (chunks) => {
        // Watches get their events before the promise resolves.
        const jump = { from: state.revision(), to: Number.POSITIVE_INFINITY };
        this.jumps.push(jump);
        await state.restore(chunks);
        jump.to = state.revision();
      },
    };
  }

  /** The view is taken now; reading it takes no virtual time. */
  async #digest(index: number): Promise<void> {
    const encrypted = this.keyring ? encryptedObjects(this.state) : [];
    const source = this.state.snapshot();
    const chunks: Buffer[] = [];
    for await (const chunk of source.chunks()) chunks.push(Buffer.from(chunk));
    source.release();
    const whole = Buffer.concat(chunks);
    const { checkers } = this.#components;
    checkers.applied.digest(this.id, index, String(crc32c(whole)));
    const shown = encrypted.find(({ bytes }) => whole.includes(bytes));
    if (shown === undefined) return;
    const facts = { member: this.id, index, key: shown.key };
    checkers.fail('snapshot', 'what is encrypted leaves a process only encrypted', facts);
  }

  #watched(core: RaftNode, initial: InitialState): RaftNode {
    const { world, checkers } = this.#components;
    const { snapshot } = initial;
    this.#core = core;
    this.log = LogView.of(snapshot, this.#originals(initial.entries));
    this.#applied = snapshot.index;
    this.#storeIndex = snapshot.index;
    this.begunAt = snapshot.index;
    checkers.started(this, knownHardState(initial), snapshot);
    return observedCore(core, {
      beforeTick: () => {
        for (const deed of this.deeds.splice(0)) deed(core);
      },
      steps: (message) => {
        if (message.type === 'snapshot' && checkers.witnesses.ids.has(message.from)) {
          world.count('snapshot from a witness');
        }
        if (world.tracing) world.trace(this.id, 'receive', describeMessage(message));
      },
      took: (ready) => this.#took(ready),
      applied: (index) => this.#appliedUpTo(index),
      reconfigured: (before, after) => {
        const entry = this.#pending[0];
        if (entry?.kind !== 'config') return;
        checkers.aboutToApply(this, entry.index);
        checkers.reconfigured(this, entry.index, { before, after });
        world.moment(this.id, 'config applied');
      },
      snapshots: (meta) => {
        checkers.snapshots(this.id, meta);
        world.count('snapshot taken');
        world.moment(this.id, 'snapshot taken');
      },
      read: () => world.moment(this.id, 'read'),
    });
  }

  #took(ready: Ready): void {
    const { world, checkers } = this.#components;
    if (ready.snapshot !== undefined) {
      this.log.reset(ready.snapshot);
      this.#installing = ready.snapshot;
      world.moment(this.id, 'snapshot installing');
    }
    for (const entry of this.#originals(ready.entries)) {
      checkers.writes(this, entry);
      if (entry.kind === 'config') world.moment(this.id, 'config written');
      if (this.log.write(entry)) continue;
      const facts = { member: this.id, index: entry.index, last: this.log.lastIndex };
      checkers.fail('log matching', 'entries are handed out without a gap', facts);
    }
    if (ready.mustSync && ready.entries.length === 0) world.moment(this.id, 'term');
    this.#pending.push(...this.#originals(ready.committed));
  }

  /** The checkers compare entries as the replicas have them. */
  #originals(entries: readonly Entry[]): readonly Entry[] {
    const { witnesses } = this.#components.checkers;
    return this.isWitness ? entries.map((entry) => witnesses.original(this.id, entry)) : entries;
  }

  #appliedUpTo(index: number): void {
    const { checkers, world } = this.#components;
    const installing = this.#installing;
    if (installing?.index === index) {
      this.#installing = undefined;
      this.#applied = index;
      this.#storeIndex = index;
      world.count(this.isWitness ? 'snapshot installed by a witness' : 'snapshot installed');
      checkers.restored(this, installing);
      return;
    }
    for (let entry = this.#pending[0]; entry && entry.index <= index; entry = this.#pending[0]) {
      this.#pending.shift();
      checkers.aboutToApply(this, entry.index);
      if (entry.kind === 'data' && !isCommand(entry)) world.count('level reached');
      checkers.delivers(this, entry, this.#applied);
      this.#applied = entry.index;
      if (isCommand(entry) && !this.isWitness) this.#sentIndex = entry.index;
    }
  }
}

function knownHardState({ hardState }: InitialState): HardState | undefined {
  return hardState.term > 0 ? hardState : undefined;
}

function messagesIn(frame: Uint8Array, from: NodeId, to: NodeId): readonly Message[] {
  const messages = decodeMessages(frame, from, to);
  if (typeof messages === 'string') throw new Error(`a frame of our own: ${messages}`);
  return messages;
}
