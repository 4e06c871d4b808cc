/**
 * A machine: a persistent disk, and at most one process at a time that can crash, stall and
 * restart. A process that ends by itself is restarted, as by a supervisor.
 */

import type { RaftNode } from '../../../raft/raw-node.ts';
import type { NodeId } from '../../../raft/types.ts';
import { FIRST_LEVELS, type LevelRange, OUR_LEVELS } from '../../../src/consensus/versions.ts';
import type { Random } from '../../../src/lib/random.ts';
import type { Checkers } from '../checkers/checkers.ts';
import { FIRST_KEYS } from '../world/identities.ts';
import type { SwarmOptions } from '../world/swarm.ts';
import { exponential } from '../world/swarm.ts';
import type { World } from '../world/world.ts';
import type { Services } from './boot.ts';
import type { Connections } from './connections.ts';
import { SimDisk } from './disk.ts';
import type { SimNetwork } from './network.ts';
import { Process } from './process.ts';
import type { KeyFile } from './secrets.ts';

export type HostComponents = {
  readonly world: World;
  readonly random: Random;
  readonly network: SimNetwork;
  readonly connections: Connections;
  readonly checkers: Checkers;
  readonly options: SwarmOptions;
  /** Default false. */
  readonly isWitness?: boolean;
  /** Called when a process of this machine has started. */
  readonly started: (host: Host, process: Process) => void;
  /** Called when the machine lost its power. Default: not reported. */
  readonly powerFailed?: () => void;
  /** Called when the member refused its disk as corrupt. Default: disks are not corrupted. */
  readonly gaveUp?: (host: Host) => void;
  /** Called when the member ends for good because of a rollback. Default: that is a false alarm. */
  readonly refused?: (process: Process) => void;
};

type Release = 'old' | 'new';

/** The feature levels that two releases support; see src/consensus/versions.ts. */
const RELEASES: Readonly<Record<Release, LevelRange>> = {
  old: FIRST_LEVELS,
  new: OUR_LEVELS,
};
/** Mean delay before the supervisor restarts a process. */
const RESTART_MS = 100;

export class Host {
  readonly id: NodeId;
  readonly isWitness: boolean;
  readonly disk: SimDisk;
  readonly keyFile: KeyFile = { keys: FIRST_KEYS };
  readonly #components: HostComponents;
  readonly #rate: number;
  #process: Process | undefined;
  #incarnation = 0;
  #release: Release;
  #wallErrorMs = 0;
  #sleptMs = 0;
  /** When the machine fell asleep; undefined: it is awake. */
  #asleepMs: number | undefined;
  /** Failed for the rest of this run. */
  frozen = false;
  /** Its disk is lost: it must never restart with this id. */
  lost = false;
  /** Its disk was corrupted on purpose, and no process has read it since. */
  damaged = false;

  constructor(id: NodeId, components: HostComponents) {
    const { world, random, options } = components;
    this.id = id;
    this.isWitness = components.isWitness === true;
    this.#components = components;
    this.disk = new SimDisk(world, random.fork(), id, options.disk);
    this.#rate = 1 + (random.float() * 2 - 1) * options.drift;
    this.#release = random.chance(options.releases.olds) ? 'old' : 'new';
  }

  /** The current process, once its core runs. */
  get process(): Process | undefined {
    return this.#process?.running === true ? this.#process : undefined;
  }

  /** The services for clients; a witness has none. */
  get services(): Services | undefined {
    return this.#process?.services;
  }

  get up(): boolean {
    return this.process !== undefined && !this.paused;
  }

  /** True if the member may never restart with this id. */
  get doubtful(): boolean {
    return this.lost || this.damaged;
  }

  get paused(): boolean {
    return this.#process?.paused === true;
  }

  /** Starts a new process from the disk. */
  start(options: { readonly moved?: boolean } = {}): void {
    if (this.#process !== undefined || this.frozen || this.lost) return;
    const { world, random, network, connections, checkers, options: swarm } = this.#components;
    this.#maybeChangeRelease();
    world.trace(this.id, 'start', `incarnation=${this.#incarnation} release=${this.#release}`);
    const process = new Process(this.id, this.#incarnation++, {
      world,
      random,
      network,
      connections,
      checkers,
      options: swarm,
      disk: this.disk,
      keyFile: this.keyFile,
      isWitness: this.isWitness,
      clock: {
        rate: this.#rate,
        wallErrorMs: () => this.#wallErrorMs,
        sleptMs: () => this.#sleptMs,
      },
      levels: { understood: RELEASES[this.#release], product: this.#release },
      ends: (ended, error) => this.#ended(ended, error),
      ready: (started) => this.#ready(started),
    });
    this.#process = process;
    connections.add(process.mesh, options.moved === true);
  }

  /** Kills the process; everything that is not durable may be lost. */
  crash({ power = false }: { readonly power?: boolean } = {}): void {
    const process = this.#process;
    if (process === undefined) return;
    this.#components.world.trace(this.id, 'crash', power ? 'power' : '');
    this.#process = undefined;
    process.end();
    this.#wake();
    this.#components.connections.remove(process.mesh, power);
    this.disk.crash({ power });
    if (power) this.#components.powerFailed?.();
  }

  /** Stops the process in order; it is killed after a deadline. */
  stop(): void {
    const process = this.#process;
    const member = process?.member;
    if (process === undefined || member === undefined) {
      this.crash();
      return;
    }
    const { world } = this.#components;
    world.trace(this.id, 'stop', '');
    const end = () => {
      if (process === this.#process) this.crash();
    };
    process.turn(() => void member.stop().then(end, end));
    world.after(1_000, end);
  }

  /** Loses the disk, and with it this member. */
  lose(): void {
    this.crash({ power: true });
    this.disk.wipe();
    this.lost = true;
    this.damaged = false;
    this.#components.world.trace(this.id, 'lost', 'the disk is gone');
  }

  /** Corrupts the disk, and starts a process that has to detect it if it matters. */
  damageDisk(random: Random): void {
    const { world } = this.#components;
    const what = this.disk.damage(random);
    if (what !== undefined) {
      world.count(`disk damage ${what.split(' ', 1)}`);
      world.trace(this.id, 'damage', what);
      this.damaged = true;
    }
    this.start();
  }

  /** Pauses the process; messages wait. On a sleeping machine only the wall clock advances. */
  pause({ asleep = false }: { readonly asleep?: boolean } = {}): void {
    if (this.#process === undefined || this.paused) return;
    this.#components.world.trace(this.id, 'pause', asleep ? 'asleep' : '');
    if (asleep) this.#asleepMs = this.#components.world.nowMs;
    this.#process.pause();
  }

  resume(): void {
    this.#wake();
    if (!this.paused) return;
    this.#components.world.trace(this.id, 'resume', '');
    this.#process?.resume();
  }

  #wake(): void {
    const { nowMs } = this.#components.world;
    this.#sleptMs += nowMs - (this.#asleepMs ?? nowMs);
    this.#asleepMs = undefined;
  }

  slowDown(turnMs: number): void {
    this.#process?.slowDown(turnMs);
  }

  /** Sets the error of the wall clock. */
  setWallError(errorMs: number): void {
    this.#wallErrorMs = errorMs;
  }

  /** Runs an action on the core in a turn of its own, with the next tick. */
  deed(action: (core: RaftNode) => void): void {
    this.process?.deeds.push(action);
  }

  /** Drops the pending actions on the core. */
  forgetDeeds(): void {
    this.process?.deeds.splice(0);
  }

  /** Upgrades or downgrades the member; no downgrades in the liveness phase. */
  #maybeChangeRelease(): void {
    const { world, random, options } = this.#components;
    const { olds, changeOdds } = options.releases;
    if (world.calm || olds === 0 || this.#incarnation === 0 || !random.chance(changeOdds)) return;
    this.#release = this.#release === 'old' ? 'new' : 'old';
    world.count(this.#release === 'new' ? 'upgrade' : 'rollback');
  }

  /** Log and snapshot were read completely. */
  #ready(process: Process): void {
    if (this.damaged) this.#components.world.count('disk damage without consequence');
    this.damaged = false;
    this.#components.started(this, process);
  }

  #ended(process: Process, error: unknown): void {
    const { world, random, checkers, refused } = this.#components;
    const { SkeinError } = world.product;
    const code = error instanceof SkeinError ? error.code : undefined;
    const text = error instanceof Error ? error.message : String(error);
    world.trace(this.id, 'ends', text);
    if (code === 'rolled-back' && refused !== undefined) {
      refused(process);
      this.frozen = true;
      world.after(0, () => this.crash());
      return;
    }
    // A corrupted version number looks like that of a later version.
    if (this.damaged && (code === 'data-damaged' || code === 'version-unsupported')) {
      world.count('disk damage refused');
      world.after(0, () => {
        this.lose();
        this.#components.gaveUp?.(this);
      });
      return;
    }
    if (code === 'data-damaged') {
      const facts = { member: this.id, error: text };
      checkers.fail('durability', 'nothing is damaged that was not damaged on purpose', facts);
    }
    // Any error but that of a failed disk is a violated invariant of the product.
    if (code === 'version-unsupported') {
      // The cluster's level was raised meanwhile: a downgrade is not possible any more.
      world.count('release refused');
      this.#release = 'new';
    }
    const harmless =
      code === 'version-unsupported' ||
      code === 'disk-failed' ||
      code === 'aborted' ||
      isOfTheKernel(error);
    if (!harmless) world.fail(error);
    world.count('process ended by itself');
    world.after(0, () => {
      if (process !== this.#process) return;
      this.crash();
      world.after(exponential(random, RESTART_MS), () => this.start());
    });
  }
}

/** True for an error of the kernel, which a starting process throws unwrapped. */
function isOfTheKernel(error: unknown): boolean {
  const code = error instanceof Error ? (error as NodeJS.ErrnoException).code : undefined;
  return code === 'ENOSPC' || code === 'EIO';
}
