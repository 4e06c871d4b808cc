/**
 * Fetches the images that the leader wants this node to keep for the pods of other nodes, one at a
 * time. See "Spare images" in README.md.
 */

import type { SpareImage, SpareState } from '../../../../src/contracts/spare-images.ts';
import { ARCHITECTURE } from '../../../../src/lib/architecture.ts';
import { messageOf, SkeinError } from '../../../../src/lib/errors.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import { canonicalName } from '../../../../src/resources/core/pod/image-name.ts';
import type { DiskUse } from './gc-policy.ts';
import type { Images } from './images.ts';
import { platformTag } from './names.ts';
import { type Choice, type Offer, type PeerImages, TRANSFER_COPIES } from './peer-images.ts';
import { canRun } from './platforms.ts';
import { type ImageUser, isCopyOf, mayUse, type SpareCopy } from './spare-records.ts';
import type { ImageStore } from './store.ts';

export type SpareKeeperDeps = {
  readonly peers: PeerImages;
  readonly store: ImageStore;
  readonly images: Pick<Images, 'pullFor'>;
  readonly disk: (signal: AbortSignal) => Promise<DiskUse>;
  /** The free space below which the collector or the eviction manager would act. */
  readonly reservedBytes: (capacityBytes: number) => number;
  /** The images that the pods of this node name. */
  readonly ofPods: () => readonly string[];
  /** Called when an image has been fetched or found. */
  readonly onKept: () => void;
  readonly log: Logger;
  readonly signal: AbortSignal;
};

type Job = { image: SpareImage; state: SpareState };
type Local = Omit<Offer, 'node'>;

export class SpareKeeper {
  readonly #deps: SpareKeeperDeps;
  #jobs = new Map<string, Job>();
  #isWorking = false;

  constructor(deps: SpareKeeperDeps) {
    this.#deps = deps;
  }

  /**
   * Replaces the list of images to keep, and returns the state of each without waiting for a
   * transfer. A refused image is tried again if the next list names it.
   */
  async keep(images: readonly SpareImage[], signal: AbortSignal): Promise<SpareState[]> {
    const { peers, store } = this.#deps;
    await peers.spares.want(images.map(({ name }) => name));
    // Only what was kept before the listing can be missed in it.
    const kept = new Set(this.#jobs.values().filter(({ state }) => state === 'kept'));
    const stored = kept.size > 0 ? await store.list(signal) : [];
    const present = new Set(
      stored.flatMap(({ id, tags, digests }) => [id, ...tags, ...digests].map(canonicalName)),
    );
    const jobs = new Map<string, Job>();
    const states = images.map((image) => {
      const { name, version, isOnlyMounted, namespace, pullSecrets } = image;
      const key = JSON.stringify([name, version, isOnlyMounted, namespace, pullSecrets]);
      const job = jobs.get(key) ?? this.#jobs.get(key) ?? { image, state: 'fetching' };
      job.image = image;
      const isGone = !localNames(name).some((one) => present.has(canonicalName(one)));
      if (kept.has(job) && isGone) job.state = 'fetching';
      if (job.state !== 'refused') jobs.set(key, job);
      return job.state;
    });
    this.#jobs = jobs;
    if (!this.#isWorking) void this.#work();
    return states;
  }

  async #work(): Promise<void> {
    const { log, signal, onKept } = this.#deps;
    const next = () => this.#jobs.values().find(({ state }) => state === 'fetching');
    this.#isWorking = true;
    for (let job = next(); job !== undefined && !signal.aborted; job = next()) {
      try {
        await this.#obtain(job.image);
        job.state = 'kept';
        onKept();
      } catch (error) {
        job.state = 'refused';
        log.info({ image: job.image.name, error: messageOf(error) }, 'cannot keep a spare image');
      }
    }
    this.#isWorking = false;
  }

  /** Resolves when the image is here, and its pods may use it. */
  async #obtain(image: SpareImage): Promise<void> {
    const { peers, ofPods, signal } = this.#deps;
    const { name, senders, usedOn, isOnlyMounted } = image;
    const local = await this.#find(image);
    const isOwn = local !== undefined && !local.isSpare;
    // A spare image never takes the name from an image that is pinned here, or that pods use.
    const isInUse = () => ofPods().map(canonicalName).includes(canonicalName(name));
    if (isOwn && (local.isPinned || isInUse())) return;
    // The pods could use this image without credentials on the node where they are.
    const isTheirs = (offer: Offer) =>
      offer.isHandmade || (offer.node === usedOn && !offer.isSpare);
    const spare = {
      accepts: (offer: Offer) => isTheirs(offer) && senders.includes(offer.node),
      prepare: (choice: Choice) => this.#prepare(image, choice),
    };
    const platforms = { anyArchitecture: isOnlyMounted, prefersNative: true };
    const options = { which: 'any', localId: local?.id, ...platforms, spare } as const;
    const outcome = await peers.fetch(name, options, signal);
    if (outcome.kind === 'fetched') return;
    if (outcome.kind === 'failed') throw new SkeinError('runtime-failed', outcome.message);
    if (isOwn || local?.isHandmade) return;
    const offers = local === undefined ? [] : await peers.offers(name, signal);
    if (local !== undefined && offers.some((offer) => isTheirs(offer) && offer.id === local.id)) {
      return peers.spares.edit((copies) =>
        copies.map((copy) => (copy.id === local.id ? withUser(copy, image) : copy)),
      );
    }
    if (image.mayPull) return this.#pull(image);
    const why = outcome.kind === 'none' ? 'no node that may send it has it' : outcome.message;
    throw new SkeinError('runtime-failed', why);
  }

  /** The copy is recorded before it arrives, so that no pod finds it unguarded. */
  async #prepare(image: SpareImage, choice: Choice): Promise<void> {
    const { id, isHandmade, isPinned: inheritsPin } = choice;
    const ownIds = await this.#makeReady(choice.sizeBytes);
    if (ownIds.has(id)) return;
    const copy = { name: image.name, id, inheritsPin, ...(!isHandmade && { users: [] }) };
    await this.#deps.peers.spares.edit((copies) => withCopy(copies, copy, image));
  }

  /** Pulls with the pods' credentials, which proves that they may use the image. */
  async #pull(image: SpareImage): Promise<void> {
    const { peers, images, signal } = this.#deps;
    const { name } = image;
    const ownIds = await this.#makeReady(image.sizeBytes);
    const pending: SpareCopy = { name, users: [] };
    await peers.spares.edit((copies) => [...copies, pending]);
    const outcome = await images.pullFor(image, name, signal);
    const id = outcome.kind === 'pulled' ? (await this.#find(image))?.id : undefined;
    await peers.spares.edit((copies) => {
      const others = copies.filter((copy) => copy.id !== undefined || copy.name !== name);
      // If the pending record is gone, a pod of this node has used the image meanwhile.
      const isSpare = id !== undefined && !ownIds.has(id) && copies.includes(pending);
      return isSpare ? withCopy(others, { ...pending, id }, image) : others;
    });
    if (id !== undefined) return;
    const why = outcome.kind === 'pulled' ? 'it is for another architecture' : outcome.message;
    throw new SkeinError('runtime-failed', why);
  }

  /**
   * Throws unless the disk has room. A fetch thus never causes the collection that would remove the
   * copy again. Forgets the copies that are gone, and returns the ids of the images that are not
   * spare.
   */
  async #makeReady(sizeBytes: number): Promise<ReadonlySet<string>> {
    const { peers, store, disk, reservedBytes, signal } = this.#deps;
    const { capacityBytes, availableBytes } = await disk(signal);
    const neededBytes = reservedBytes(capacityBytes) + TRANSFER_COPIES * sizeBytes;
    if (availableBytes <= neededBytes) {
      const text = `it needs ${neededBytes} free bytes of disk, and ${availableBytes} are free`;
      throw new SkeinError('store-full', text);
    }
    const stored = await store.list(signal);
    await peers.spares.edit((copies) =>
      copies.filter((copy) => stored.some((image) => isCopyOf(copy, image))),
    );
    const { copies } = await peers.spares.read();
    const own = stored.filter((image) => !copies.some((copy) => isCopyOf(copy, image)));
    return new Set(own.map(({ configId }) => configId));
  }

  /** The image that a pod would use here. */
  async #find({ name, isOnlyMounted }: SpareImage): Promise<Local | undefined> {
    const { peers, signal } = this.#deps;
    for (const one of localNames(name)) {
      const local = await peers.offer(one, signal);
      if (local && (isOnlyMounted || (await canRun(local)))) return local;
    }
    return undefined;
  }
}

const localNames = (name: string): string[] => [name, platformTag(name, ARCHITECTURE) ?? []].flat();

/** Adds the copy unless its image has a record, and lets the user use it. */
function withCopy(copies: readonly SpareCopy[], copy: SpareCopy, user: ImageUser): SpareCopy[] {
  const known = copies.find(({ id }) => id === copy.id);
  return [...copies.filter((one) => one !== known), withUser(known ?? copy, user)];
}

function withUser(copy: SpareCopy, { namespace, pullSecrets }: ImageUser): SpareCopy {
  const user = { namespace, pullSecrets };
  return mayUse(copy, user) ? copy : { ...copy, users: [...(copy.users ?? []), user] };
}
