/** A machine with its disk and its daemons, which outlive the Skein process. */

import type { Disk, Peer } from '../../../src/features/volumes/node/steps.ts';
import type { Random } from '../../../src/lib/random.ts';
import { SIZE_UNIT_BYTES } from '../../../src/resources/storage/replicated/limits.ts';
import type { Generation } from '../../../src/resources/storage/replicated/replicated-volume.ts';
import type { Session } from './session.ts';
import type { Process } from './world.ts';

/** A daemon that takes the writes of one session over one link. */
export type ReceiverDaemon = {
  readonly machine: Machine;
  readonly image: Image;
  readonly primaryKey: string;
  /** The blocks at its start. */
  readonly digests: readonly number[] | undefined;
  peer: Peer;
  isRunning: boolean;
};

/** The model has one block for each unit of size. */
export const blocksOf = (sizeBytes: number): number => sizeBytes / SIZE_UNIT_BYTES;

/** A copy's file. Each block holds the number of its last write, or 0. */
export class Image {
  record: Disk;
  /** What a read returns. */
  cached: number[] = [];
  /** What is sure to survive a power cut. */
  durable: number[] = [];
  /** One more block, which is always written through. */
  generation: (Generation & { readonly cluster: string }) | undefined;
  /** It was put back to an older state, and has not caught up or been chosen since. */
  wentBack = false;

  constructor(record: Disk) {
    this.record = record;
    this.extend(record.sizeBytes);
  }

  extend(sizeBytes: number): void {
    this.record = { ...this.record, sizeBytes };
    while (this.cached.length < blocksOf(sizeBytes)) {
      this.cached.push(0);
      this.durable.push(0);
    }
  }

  /** What a snapshot of the disk would hold. */
  snapshot(): Image {
    const { record, generation, durable } = this;
    const blocks = { cached: [...durable], durable: [...durable] };
    return Object.assign(new Image(record), { ...blocks, generation, wentBack: true });
  }

  sync(): void {
    this.durable = [...this.cached];
  }

  /** Any of the cached blocks may have reached the disk. */
  losePower(random: Random): void {
    this.cached = this.durable.map((old, at) => random.pick([old, this.cached[at] ?? old]));
    this.sync();
  }
}

/** What runs on a node, and the faults that it has now. */
export class Machine {
  readonly name: string;
  image: Image | undefined;
  session: Session | undefined;
  receiver: ReceiverDaemon | undefined;
  skein: Process = { isRunning: false };
  isOn = true;
  isFrozen = false;
  isFull = false;
  isDiskFailing = false;
  isCordoned = false;
  reachesStore = true;
  /** The machines that its packets do not reach. */
  readonly cutFrom = new Set<Machine>();

  constructor(name: string) {
    this.name = name;
  }

  /** True if its heartbeats arrive. */
  get isReady(): boolean {
    return this.skein.isRunning && this.reachesStore && !this.isFrozen;
  }

  losePower(random: Random): void {
    this.isOn = false;
    for (const process of [this.skein, this.session, this.receiver]) {
      if (process) process.isRunning = false;
    }
    this.image?.losePower(random);
  }
}
