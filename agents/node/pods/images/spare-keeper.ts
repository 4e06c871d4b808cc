/**
 * Fetches the images that the leader wants this node to keep for the pods of other nodes.
 * See "Spare images" in README.md.
 */

import type { SpareImage, SpareState } from '../../../../src/contracts/spare-images.ts';
import { ARCHITECTURE } from '../../../../src/lib/architecture.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf, SkeinError } from '../../../../src/lib/errors.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import { Slots } from '../../../../src/lib/slots.ts';
import { canonicalName } from '../../../../src/resources/core/pod/image-name.ts';
import type { DiskUse } from './gc-policy.ts';
import type { Images } from './images.ts';
import { digestOfTag, platformTag, taggedName, withDigest } from './names.ts';
import { type Choice, type Offer, type PeerImages, TRANSFER_COPIES } from './peer-images.ts';
import { canRun } from './platforms.ts';
import { type ImageUser, isCopyOf, mayUse, type SpareCopy } from './spare-records.ts';
import type { ImageStore } from './store.ts';

export type SpareKeeperDeps = {
  readonly peers: PeerImages;
  readonly store: ImageStore;
  readonly images: Pick<Images, 'pullFor' | 'whenPullsEnd'>;
  readonly disk: (signal: AbortSignal) => Promise<DiskUse>;
  /** The free space below which the collector or the eviction manager would act. */
  readonly reservedBytes: (capacityBytes: number) => number;
  /** The images that the pods of this node name. */
  readonly ofPods: () => readonly string[];
  /** Called when an image has been fetched or found. */
  readonly onKept: () => void;
  readonly clock: Clock;
  readonly log: Logger;
  readonly signal: AbortSignal;
};

type Job = { image: SpareImage; state: SpareState; readonly dropped: AbortController };
type Local = Omit<Offer, 'node'>;
/** A copy on its way, and the space that it will take. */
type Arrival = { readonly copy: SpareCopy; readonly sizeBytes: number };

/** Fetches run one at a time, but one that takes longer than this lets the next begin. */
const TURN_MS = 60_000;

export class SpareKeeper {
  readonly #deps: SpareKeeperDeps;
  readonly #copies: Turns;
  readonly #pulls: Turns;
  readonly #arrivals = new Set<Arrival>();
  #jobs = new Map<string, Job>();

  constructor(deps: SpareKeeperDeps) {
    this.#deps = deps;
    this.#copies = new Turns(deps.clock);
    this.#pulls = new Turns(deps.clock);
  }

  /**
   * Replaces the list of images to keep, and returns the state of each without waiting for a
   * transfer. An image that is refused or lost is tried again if the next list names it.
   */
  async keep(images: readonly SpareImage[], signal: AbortSignal): Promise<SpareState[]> {
    const { peers, store } = this.#deps;
    await peers.spares.want(images.map(({ name }) => name));
    // Only what was kept before the listing can be missed in it.
    const kept = new Set(this.#jobs.values().filter(({ state }) => state === 'kept'));
    const stored = kept.size > 0 ? await store.list(signal) : [];
    const present = new Set(
      stored.flatMap(({ id, configId, tags, digests }) =>
        [id, configId, ...tags, ...digests].map(canonicalName),
      ),
    );
    const jobs = new Map<string, Job>();
    const states = images.map((image) => {
      const { name, version, isOnlyMounted, namespace, pullSecrets } = image;
      const key = JSON.stringify([name, version, isOnlyMounted, namespace, pullSecrets]);
      const job = jobs.get(key) ?? this.#jobs.get(key) ?? this.#start(image);
      job.image = image;
      const isGone = !localNames(name).some((one) => present.has(canonicalName(one)));
      if (kept.has(job) && isGone) job.state = 'lost';
      jobs.set(key, job);
      return job.state;
    });
    for (const [key, job] of this.#jobs) if (!jobs.has(key)) job.dropped.abort();
    this.#jobs = new Map(
      [...jobs].filter(([, { state }]) => state === 'kept' || state === 'fetching'),
    );
    return states;
  }

  #start(image: SpareImage): Job {
    const job: Job = { image, state: 'fetching', dropped: new AbortController() };
    void this.#work(job);
    return job;
  }

  async #work(job: Job): Promise<void> {
    const { log, onKept } = this.#deps;
    const { name, namespace } = job.image;
    const signal = AbortSignal.any([this.#deps.signal, job.dropped.signal]);
    try {
      const digest = await this.#copies.run(namespace, () => this.#copy(job.image, signal), signal);
      if (digest !== undefined)
        await this.#pulls.run(namespace, () => this.#pull(job.image, digest, signal), signal);
      job.state = 'kept';
      onKept();
    } catch (error) {
      job.state = 'refused';
      if (!signal.aborted)
        log.info({ image: name, error: messageOf(error) }, 'cannot keep a spare image');
    }
  }

  /**
   * Resolves with undefined when the image is here and its pods may use it, or with the digest to
   * pull if no sender has it.
   */
  async #copy(image: SpareImage, signal: AbortSignal): Promise<string | undefined> {
    const { peers, images } = this.#deps;
    const { name, senders, usedOn, isOnlyMounted, digest } = image;
    // The leader does not count a pod that still waits for its image, and that pod may be here.
    await images.whenPullsEnd(name, signal);
    const local = await this.#find(image);
    if (this.#holdsName(name, local)) return undefined;
    const hasDigest = ({ names }: Local) =>
      digest === undefined || names.some((one) => digestOfTag(one)?.endsWith(digest));
    // The pods could use this image without credentials on the node where they are.
    const isTheirs = (offer: Offer) =>
      offer.isHandmade
        ? digest === undefined || offer.node === usedOn
        : offer.node === usedOn && !offer.isSpare && hasDigest(offer);
    const arrivals: Arrival[] = [];
    let isHeld = false;
    const spare = {
      accepts: (offer: Offer) => isTheirs(offer) && senders.includes(offer.node),
      prepare: async ({ id, isHandmade, isPinned: inheritsPin, sizeBytes }: Choice) => {
        const copy: SpareCopy = { name, id, inheritsPin, ...(!isHandmade && { users: [] }) };
        const arrival = { copy, sizeBytes };
        arrivals.push(arrival);
        // The copy is recorded before it arrives, so that no pod finds it unguarded.
        if (!(await this.#admit(arrival)).has(id))
          await peers.spares.edit((copies) => withCopy(copies, copy, image));
      },
      // Another image may have got the name during the transfer.
      mayLoad: async () => {
        isHeld = this.#holdsName(name, await this.#find(image));
        return !isHeld;
      },
    };
    const platforms = { anyArchitecture: isOnlyMounted, prefersNative: true };
    const options = { which: 'any', localId: local?.id, ...platforms, spare } as const;
    const outcome = await peers.fetch(name, options, signal).finally(() => {
      for (const arrival of arrivals) this.#arrivals.delete(arrival);
    });
    if (outcome.kind === 'fetched' || isHeld) return undefined;
    if (outcome.kind === 'failed') throw new SkeinError('runtime-failed', outcome.message);
    if (local && !local.isSpare && (local.isHandmade || hasDigest(local))) return undefined;
    if (local?.isHandmade && digest === undefined) return undefined;
    const offers = (await peers.offers(name, signal)).filter(isTheirs);
    if (local !== undefined && offers.some(({ id }) => id === local.id)) {
      await peers.spares.edit((copies) =>
        copies.map((copy) => (copy.id === local.id ? withUser(copy, image) : copy)),
      );
      return undefined;
    }
    // A Node of release 0.6.0 may list a digest for a sideloaded image too.
    if (digest !== undefined && !offers.some(({ isHandmade }) => isHandmade)) return digest;
    const why = outcome.kind === 'none' ? 'no node that may send it has it' : outcome.message;
    throw new SkeinError('runtime-failed', why);
  }

  /**
   * Pulls with the pods' credentials, which proves that they may use the image. The registry's tag
   * may have moved, so the pull is by digest, and the image gets its name afterwards.
   */
  async #pull(image: SpareImage, digest: string, signal: AbortSignal): Promise<void> {
    const { peers, images, store } = this.#deps;
    const { name, sizeBytes } = image;
    const pending: SpareCopy = { name: withDigest(name, digest), users: [] };
    const arrival = { copy: pending, sizeBytes };
    try {
      const ownIds = await this.#admit(arrival);
      await peers.spares.edit((copies) => [...copies, pending]);
      const outcome = await images.pullFor(image, pending.name, signal);
      // The image may have arrived although the pull was aborted, and is then guarded too.
      const id = (await this.#find({ ...image, name: pending.name }))?.id;
      await peers.spares.edit((copies) => {
        const others = copies.filter((copy) => copy !== pending);
        // If the pending record is gone, a pod of this node has used the image meanwhile.
        if (id === undefined || ownIds.has(id) || !copies.includes(pending)) return others;
        const user = outcome.kind === 'pulled' ? image : undefined;
        return withCopy(others, { name, id, users: [] }, user);
      });
      if (outcome.kind !== 'pulled') throw new SkeinError('runtime-failed', outcome.message);
      const stored = id === undefined ? undefined : await store.find(id, signal);
      if (stored === undefined)
        throw new SkeinError('runtime-failed', 'it is for another architecture');
      if (name.includes('@') || this.#holdsName(name, await this.#find(image))) return;
      await store.rename(stored.id, [taggedName(name)], signal);
    } finally {
      this.#arrivals.delete(arrival);
    }
  }

  /** A spare image never takes the name from an image that is pinned here, or that pods use. */
  #holdsName(name: string, local: Local | undefined): boolean {
    if (local === undefined || local.isSpare) return false;
    return local.isPinned || this.#deps.ofPods().map(canonicalName).includes(canonicalName(name));
  }

  /**
   * Adds the arrival, and throws unless the disk has room for it and for those before it. Forgets
   * the copies that are gone, and returns the ids of the images that are not spare.
   */
  async #admit(arrival: Arrival): Promise<ReadonlySet<string>> {
    const { peers, store, disk, reservedBytes, signal } = this.#deps;
    const arriving = [...this.#arrivals.add(arrival)];
    const { capacityBytes, availableBytes } = await disk(signal);
    const neededBytes = reservedBytes(capacityBytes) + TRANSFER_COPIES * bytesOf(arriving);
    if (availableBytes <= neededBytes) {
      const text = `it needs ${neededBytes} free bytes of disk, and ${availableBytes} are free`;
      throw new SkeinError('store-full', text);
    }
    // A record is judged only if it is older than the listing, and its image was not on its way.
    const isArriving = (copy: SpareCopy) =>
      [...arriving, ...this.#arrivals].some((one) =>
        one.copy.id ? one.copy.id === copy.id : one.copy === copy,
      );
    const settled = (await peers.spares.read()).copies.filter((copy) => !isArriving(copy));
    const stored = await store.list(signal);
    const gone = settled.filter((copy) => !stored.some((image) => isCopyOf(copy, image)));
    await peers.spares.edit((all) =>
      all.filter((copy) => !gone.includes(copy) || isArriving(copy)),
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

/** Runs one fetch of each namespace at a time, and lets the namespaces take turns. */
class Turns {
  readonly #slots: Slots;
  /** The end of each namespace's queue. */
  readonly #last = new Map<string, Promise<unknown>>();

  constructor(clock: Clock) {
    this.#slots = new Slots(clock, { slotsMax: 1, heldMsMax: TURN_MS });
  }

  run<T>(namespace: string, work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const begin = () => this.#slots.run(work, signal);
    const before: Promise<unknown> = this.#last.get(namespace) ?? Promise.resolve();
    const done = before.then(begin, begin);
    this.#last.set(namespace, done);
    return done.finally(() => {
      if (this.#last.get(namespace) === done) this.#last.delete(namespace);
    });
  }
}

const bytesOf = (images: readonly { readonly sizeBytes: number }[]): number =>
  images.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);

const localNames = (name: string): string[] => [name, platformTag(name, ARCHITECTURE) ?? []].flat();

/** Adds the copy unless its image has a record, and lets the user use it. */
function withCopy(copies: readonly SpareCopy[], copy: SpareCopy, user?: ImageUser): SpareCopy[] {
  const known = copies.find(({ id }) => id === copy.id);
  return [
    ...copies.filter((one) => one !== known),
    user ? withUser(known ?? copy, user) : (known ?? copy),
  ];
}

function withUser(copy: SpareCopy, { namespace, pullSecrets }: ImageUser): SpareCopy {
  const user = { namespace, pullSecrets };
  return mayUse(copy, user) ? copy : { ...copy, users: [...(copy.users ?? []), user] };
}
