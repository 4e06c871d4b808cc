/**
 * A machine's disk, which survives its processes. It contains the product's own log and snapshot
 * files, byte for byte. It can stall, fill up, and fail to read or write; a power failure tears
 * unsynced writes; a killed process leaves its writes to the kernel.
 */

import type { HardState, SnapshotMeta } from '../../../raft/types.ts';
import type { Storage, StoredState } from '../../../src/consensus/storage.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import type { Random } from '../../../src/lib/random.ts';
import type { SwarmOptions } from '../world/swarm.ts';
import { exponential } from '../world/swarm.ts';
import type { World } from '../world/world.ts';
import { CheckFailure } from '../world/world.ts';
import { damageFiles } from './damage.ts';
import { DurableView } from './durable-view.ts';
import { type DiskImage, Files } from './files.ts';
import { failure, mount } from './fs-shim.ts';

type Turn = (action: () => void) => void;

/** How much slower a stalled disk is. */
const STALL_FACTOR = 60;
const CLUSTER = 'sim';
/** Timers fire at once. */
const instantClock: Clock = {
  nowMs: () => 0,
  monotonicMs: () => 0,
  after: (_, action) => {
    queueMicrotask(action);
    return { cancel: () => {} };
  },
  soon: (action) => queueMicrotask(action),
};

/** The fault of a disk. `full` and `failing` refuse writes; `unreadable` reads as well. */
export type DiskTrouble = 'none' | 'full' | 'failing' | 'unreadable';

export class SimDisk {
  readonly files = new Files();
  readonly durable = new DurableView();
  readonly #world: World;
  readonly #random: Random;
  readonly #owner: string;
  readonly #options: SwarmOptions['disk'];
  #turn: Turn = (action) => action();
  #epoch = 0;
  /** True during the bootstrap, in which operations take no time. */
  #instant = false;
  /** While the disk hangs: the syncs that wait for it. */
  #hanging: (() => void)[] | undefined;
  stalled = false;
  trouble: DiskTrouble = 'none';

  constructor(world: World, random: Random, owner: string, options: SwarmOptions['disk']) {
    this.#world = world;
    this.#random = random;
    this.#owner = owner;
    this.#options = options;
    mount(this.#root, this);
  }

  /** Writes the initial state of a bootstrap member. */
  async found(meta: SnapshotMeta, bytes: Buffer, hardState: HardState): Promise<void> {
    this.#instant = true;
    const storage = this.#storage(instantClock);
    await storage.open();
    const writer = await storage.writeSnapshot(meta);
    await writer.write(bytes);
    await writer.commit();
    await storage.append({ entries: [], hardState });
    await storage.close();
    this.#instant = false;
  }

  /** The process has ended; with `power`, the kernel's unsynced writes are lost too. */
  crash({ power }: { readonly power: boolean }): void {
    this.#epoch++;
    this.stalled = false;
    if (!power) return;
    const { unsynced, torn } = this.files.crash(this.#random, this.#options.tornOdds);
    if (unsynced) this.#world.count('crash with unsynced writes');
    if (torn > 0) this.#world.count('torn file', torn);
  }

  /** While the disk hangs, no sync ends. */
  setHung(isHung: boolean): void {
    const waiting = this.#hanging ?? [];
    this.#hanging = isHung ? waiting : undefined;
    if (!isHung) for (const resume of waiting) resume();
  }

  /** Corrupts the middle of a file; see damage.ts. Only while no process runs. */
  damage(random: Random): string | undefined {
    return damageFiles(this.files, this.#directory, random);
  }

  /** Puts an older image back. Only while no process runs. */
  rollBack(image: DiskImage): void {
    this.files.restore(image);
    this.durable.found({ hardState: undefined, snapshot: undefined, entries: [] });
    this.#world.trace(this.#owner, 'rolled-back', '');
  }

  /** Deletes everything. */
  wipe(): void {
    this.crash({ power: true });
    this.files.wipe();
  }

  /** Opens the storage for one process; `turn` runs completions in a turn of it. */
  open(turn: Turn, clock: Clock): Storage {
    this.#epoch++;
    this.#turn = turn;
    const storage = this.#storage(clock);
    return {
      ...storage,
      open: async () => {
        const before = this.durable;
        const state = await storage.open();
        this.#checkFound(state);
        before.found(state);
        return state;
      },
      append: async (batch) => {
        await storage.append(batch);
        const gap = this.durable.take(batch);
        if (gap !== undefined) this.#fail('entries are written without a gap', { index: gap });
      },
      compact: (upTo) => {
        this.#world.count('compaction');
        return storage.compact(upTo);
      },
      writeSnapshot: async (meta) => {
        const writer = await storage.writeSnapshot(meta);
        return { ...writer, commit: () => this.#stored(writer.commit(), meta) };
      },
      ...(storage.incoming === undefined ? {} : { incoming: this.#incoming(storage.incoming) }),
    };
  }

  /** A read takes no significant time, and may fail. */
  async look(): Promise<void> {
    if (this.trouble === 'unreadable') throw this.#refused('EIO');
  }

  /** A write to the page cache takes no significant time, and may fail. */
  async change(): Promise<void> {
    if (this.trouble === 'full') throw this.#refused('ENOSPC');
    if (this.trouble !== 'none') throw this.#refused('EIO');
  }

  /**
   * Simulates a sync, with its duration; `done` describes it. Never settles once the process has
   * ended.
   */
  sync(done: () => void): Promise<void> {
    if (this.#instant) {
      done();
      return Promise.resolve();
    }
    return new Promise((resolve, reject) => {
      this.#later(() => {
        if (this.trouble !== 'none') {
          const refused = this.#refused(this.trouble === 'full' ? 'ENOSPC' : 'EIO');
          this.#turn(() => reject(refused));
          return;
        }
        done();
        this.#turn(resolve);
      });
    });
  }

  get #directory(): string {
    return `/sim/${this.#owner}`;
  }

  get #root(): string {
    return `${this.#directory}/`;
  }

  #storage(clock: Clock): Storage {
    const options = {
      directory: this.#directory,
      nodeId: this.#owner,
      clusterId: CLUSTER,
      clock,
      segmentBytes: this.#options.segmentBytes,
    };
    return this.#world.product.createFileStorage(options);
  }

  #incoming(incoming: NonNullable<Storage['incoming']>): NonNullable<Storage['incoming']> {
    return {
      have: (identity) => incoming.have(identity),
      receive: async (identity, from) => {
        if (from > 0) this.#world.count('snapshot resumed');
        const writer = await incoming.receive(identity, from);
        return { ...writer, commit: () => this.#stored(writer.commit(), identity.meta) };
      },
    };
  }

  async #stored(commit: Promise<void>, meta: SnapshotMeta): Promise<void> {
    await commit;
    if (meta.index > (this.durable.snapshot?.index ?? 0)) this.durable.snapshot = meta;
    this.#world.moment(this.#owner, 'snapshot stored');
  }

  /**
   * Checks that all durable data is found. There may be more: writes that were pending when the
   * process ended.
   */
  #checkFound({ snapshot, entries, hardState }: StoredState): void {
    const { durable } = this;
    const base = snapshot?.index ?? 0;
    const last = entries.at(-1)?.index ?? base;
    const facts = { last, durable: durable.lastIndex, snapshot: base };
    if (durable.hardState === undefined) return;
    const reset = durable.log.baseIndex > base;
    if (reset || base < (durable.snapshot?.index ?? 0)) {
      this.#fail('a snapshot that was stored is found again', facts);
    }
    // A later leader may have been overwriting the tail.
    const replaced = snapshot !== undefined && durable.log.termAt(base) !== snapshot.term;
    const overwritten =
      replaced || entries.some(({ index, term }) => term > (durable.log.termAt(index) ?? term));
    if (last < durable.log.lastIndex && !overwritten && base <= durable.log.lastIndex) {
      this.#fail('what was durable is found again', facts);
    }
    if ((hardState?.term ?? 0) < durable.hardState.term) {
      this.#fail('a term that was durable is found again', facts);
    }
  }

  #fail(law: string, facts: Readonly<Record<string, unknown>>): void {
    const failed = new CheckFailure('durability', law, { member: this.#owner, ...facts });
    this.#world.fail(failed);
    throw failed;
  }

  #refused(code: string): Error {
    this.#world.count(`disk ${code}`);
    return failure(code, this.#root);
  }

  #later(run: () => void): void {
    const { floorMs } = this.#options;
    const meanMs = this.#world.calm ? Math.min(1, this.#options.meanMs) : this.#options.meanMs;
    const usualMs = floorMs + exponential(this.#random, meanMs);
    const epoch = this.#epoch;
    let turns = this.stalled ? STALL_FACTOR : 1;
    if (this.stalled) this.#world.count('slow write');
    // Hung operations continue as soon as the stall is over.
    const wait = () =>
      this.#world.after(usualMs, () => {
        if (epoch !== this.#epoch) return;
        turns--;
        if (this.#hanging !== undefined) this.#hanging.push(wait);
        else if (turns > 0 && this.stalled) wait();
        else run();
      });
    wait();
  }
}
