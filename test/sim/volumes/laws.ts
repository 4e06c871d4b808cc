/** The laws of a replicated volume. They look at the blocks, and throw CheckFailure. */

import type { Transition } from '../../../src/features/volumes/kinds/transitions.ts';
import {
  type Copy,
  copiesInSync,
  isInDoubt,
  type VolumeStatus,
} from '../../../src/resources/storage/replicated/replicated-volume.ts';
import { WENT_BACK } from '../../../src/resources/storage/replicated/summary.ts';
import { CheckFailure } from '../world/world.ts';
import { blocksOf, type Image, type Machine } from './machine.ts';
import type { Session } from './session.ts';
import type { Store } from './store.ts';
import type { VolumeWorld } from './world.ts';

const LAWS = {
  'one writer': 'no write succeeds that began after a later session opened the volume',
  'stale copy': 'a copy that is promoted or mounted has every acknowledged flush',
  durability: 'a copy in sync has every acknowledged flush on its disk',
  'equal copies': 'the copies in sync are equal after a flush',
  'last copy': 'the last good copy is not removed, deleted or overwritten',
  'older image': 'an image that went back takes no write as a copy in sync',
  'no false alarm': 'no copy and no status is said to have gone back that did not',
  'allowed step': 'a node asks for no transition that the status it has read refuses',
  size: 'a write lies within every copy that gets it',
} as const;

/** Numbers writes so that those of a later session are higher than all of an earlier one. */
const WRITES_MAX = 100_000;

/** Knows what was acknowledged, as an observer outside the cluster would. */
export class Laws {
  flushes = 0;
  readonly #world: VolumeWorld;
  readonly #store: Store;
  readonly #machines: readonly Machine[];
  /** For each block, the last write that an acknowledged flush covers. */
  #promised: number[] = [];
  /** The keys of the sessions, in the order in which they opened the volume. */
  readonly #opened: string[] = [];
  /** An operator's choice gave up the writes of this many sessions. */
  #givenUp = 0;
  #writes = 0;
  #hasLostDisk = false;
  readonly #rolledBack = new Set<string>();

  constructor(world: VolumeWorld, store: Store, machines: readonly Machine[]) {
    this.#world = world;
    this.#store = store;
    this.#machines = machines;
    store.onCommit = (change, before) => this.#onCommit(change, before);
  }

  /** The file that `copy` names, if it still exists. */
  imageOf({ node, diskId }: Pick<Copy, 'node' | 'diskId'>): Image | undefined {
    const image = this.#machines.find(({ name }) => name === node)?.image;
    return image?.record.id === diskId ? image : undefined;
  }

  /** True if it has every acknowledged flush. */
  isGood(image: Image | undefined): boolean {
    if (image === undefined) return false;
    return this.#promised.every((value, block) => (image.durable[block] ?? 0) >= value);
  }

  /** The laws that hold at every moment. */
  check(): void {
    const { status, cluster } = this.#store;
    if (!this.#hasLostDisk && status.seededAt !== undefined) {
      this.#require(
        'last copy',
        this.#machines.some(({ image }) => this.isGood(image)),
      );
    }
    if (isInDoubt(status, cluster)) return;
    for (const copy of status.copies) {
      const image = copy.state === 'InSync' && this.imageOf(copy);
      if (image && !image.wentBack) this.#require('durability', this.isGood(image));
    }
  }

  /** From now on the last good copy may be lost through no fault of the product. */
  onWipe(): void {
    this.#hasLostDisk = true;
  }

  onRefusal(): void {
    this.#require('allowed step', false);
  }

  onRollback({ name }: Machine): void {
    this.onWipe();
    this.#rolledBack.add(name);
  }

  /** A session that was replaced may still mount its copy, but can complete no write. */
  onMount(session: Session): void {
    if (this.#isReplaced(session) || !this.#counts(session)) return;
    this.#require('stale copy', this.isGood(session.image));
    this.#require('stale copy', this.#promised.length <= blocksOf(session.graph?.sizeBytes ?? 0));
  }

  /** Returns the number to write, and what to call when the write has succeeded. */
  beginWrite(session: Session, block: number): { value: number; acknowledge(): void } {
    const value = this.#opened.lastIndexOf(session.key) * WRITES_MAX + ++this.#writes;
    const isReplaced = this.#isReplaced(session);
    if (isReplaced) this.#world.count('write by a replaced session');
    this.#require('size', block < session.image.cached.length);
    for (const { peer, daemon } of session.links) {
      this.#require('size', block < blocksOf(daemon.peer.receiver.sizeBytes));
      // Only the receiver of a copy that is out of date has digests.
      this.#require('older image', !daemon.image.wentBack || daemon.digests !== undefined);
      const isCatchingUp = ({ link, state }: Copy) => link === peer.link && state === 'OutOfDate';
      if (this.#store.status.copies.some(isCatchingUp)) this.#world.count('write in a catch-up');
    }
    const acknowledge = () => {
      this.#world.note(session.machine.name, 'written', { block, value });
      this.#require('one writer', !isReplaced || !this.#counts(session));
    };
    return { value, acknowledge };
  }

  /** Returns what to call when the flush has succeeded. */
  beginFlush(session: Session): () => void {
    const blocks = session.image.cached.slice(0, blocksOf(session.graph?.sizeBytes ?? 0));
    // What lay beyond the end of a chosen copy is free space, in which copies may differ.
    const written = [...blocks.entries()].filter(([, value]) => value > this.#givenUp * WRITES_MAX);
    return () => {
      if (!this.#counts(session)) return;
      this.flushes++;
      this.#world.note(session.machine.name, 'flushed', blocks);
      for (const [block, value] of written) {
        this.#promised[block] = Math.max(this.#promised[block] ?? 0, value);
      }
      const { status, cluster } = this.#store;
      if (isInDoubt(status, cluster)) return this.#world.count('flushed in doubt');
      if (this.#isReplaced(session)) return;
      this.#world.count(`flushed with ${copiesInSync(status).length} in sync`);
      const compared = this.#givenUp > 0 ? written : [...blocks.entries()];
      for (const copy of copiesInSync(status)) {
        const { durable = blocks, wentBack } = this.imageOf(copy) ?? {};
        if (wentBack) continue;
        this.#require(
          'equal copies',
          compared.every(([block, value]) => durable[block] === value),
        );
      }
    };
  }

  /** The status and the blocks, for the report of a failure. */
  facts(): Record<string, string> {
    const disks = this.#machines.map(({ name, image }) => [name, JSON.stringify(image)]);
    const status = JSON.stringify(this.#store.status);
    return { status, promised: this.#promised.join(), ...Object.fromEntries(disks) };
  }

  #onCommit(change: Transition, before: VolumeStatus): void {
    const { status } = this.#store;
    const copy = status.copies.find(({ node }) => 'node' in change && node === change.node);
    const image = copy && this.imageOf(copy);
    this.#require('no false alarm', change.kind !== 'doubt');
    if (change.kind === 'report' && change.facts.problem === WENT_BACK) {
      this.#world.count('older image found');
      this.#require('no false alarm', this.#rolledBack.has(change.node));
    }
    if (change.kind === 'open') this.#opened.push(change.key);
    if (change.kind === 'promote') {
      if (before.primary?.isMounted) this.#world.count('failover');
      if (image && !image.wentBack) this.#require('stale copy', this.isGood(image));
    }
    if (change.kind === 'remove') {
      const isUsable = (of: VolumeStatus) => copiesInSync(of).some(({ problem }) => !problem);
      this.#require('last copy', isUsable(status) || !isUsable(before));
    }
    if (change.kind === 'choose') {
      this.#givenUp = this.#opened.length;
      if (image) image.wentBack = false;
      this.#world.count(this.isGood(image) ? 'good copy chosen' : 'stale copy chosen');
      if (!this.isGood(image)) this.#promised = [];
    }
  }

  #isReplaced({ key }: Session): boolean {
    return this.#opened.at(-1) !== key;
  }

  #counts({ key }: Session): boolean {
    const at = this.#opened.lastIndexOf(key);
    return at === -1 || at >= this.#givenUp;
  }

  #require(name: keyof typeof LAWS, holds: boolean): void {
    if (!holds) throw new CheckFailure(name, LAWS[name], this.facts());
  }
}
