/**
 * Removes images that nothing needs when their disk fills up, or when they have been unused for too long. An image stays while a container of any
 * kind was made from it, while a pod of this node names it, and for its first minutes on the machine.
 */

import { sleep, withDeadline } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import type { EventText } from '../common/events.ts';
import {
  bytesToFree,
  COLLECTION_DEFAULTS,
  type CollectionPolicy,
  type DiskUse,
  type ImageUse,
  isForgotten,
  removalOrder,
} from './choose.ts';
import { canonicalName } from './names.ts';
import type { ImageStore, StoredImage } from './store.ts';

export type ImageCollectorDeps = {
  readonly store: ImageStore;
  /** The file system of the images. */
  readonly disk: (signal: AbortSignal) => Promise<DiskUse>;
  /** Images that pods of this node name; undefined while these are not known. */
  readonly wanted: () => Iterable<string> | undefined;
  /** Removes containers that ended too long ago: an image is free only when nothing was made from it. */
  readonly removeOldContainers: (signal: AbortSignal) => Promise<void>;
  /** Notes something about the node. */
  readonly tell: (event: EventText) => void;
  readonly clock: Clock;
  readonly log: Logger;
};

export type Freed = {
  /** Sum of the sizes of what was removed; layers that others share are counted, though they stay. */
  readonly bytes: number;
  readonly images: number;
};

type Seen = { readonly firstSeenMs: number; usedMs: number };

const NOTHING: Freed = { bytes: 0, images: 0 };
/** Upstream's period. */
const LOOK_MS = 300_000;
const LIST_DEADLINE_MS = 20_000;
const REMOVE_DEADLINE_MS = 120_000;

export class ImageCollector {
  readonly #deps: ImageCollectorDeps;
  readonly #policy: CollectionPolicy;
  #seen = new Map<string, Seen>();
  #last: Promise<unknown> = Promise.resolve();
  #failures = 0;

  constructor(deps: ImageCollectorDeps, policy: Partial<CollectionPolicy> = {}) {
    this.#deps = deps;
    this.#policy = { ...COLLECTION_DEFAULTS, ...policy };
  }

  /** Looks every five minutes until the signal fires. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#look(signal);
      await sleep(LOOK_MS, this.#deps.clock, signal).catch(() => {});
    }
  }

  /**
   * For pressure on the disk: removes every image that may go, whatever the thresholds, and answers
   * what that was. Waits for a collection under way. Rejects when the runtime does not answer.
   */
  collectNow(signal: AbortSignal): Promise<Freed> {
    return this.#inTurn(() => this.#free(Number.POSITIVE_INFINITY, signal));
  }

  /** Compares disk use with the thresholds, and frees what is too much. Rejects when that fails. */
  collect(signal: AbortSignal): Promise<Freed> {
    return this.#inTurn(async () => {
      const disk = await this.#bounded('reading the disk of images', signal, this.#deps.disk);
      if (!(disk.capacityBytes > 0)) {
        const message = `invalid capacity ${disk.capacityBytes} on image filesystem`;
        this.#warn('InvalidDiskCapacity', message);
        throw new Error(message);
      }
      const wanted = bytesToFree(disk, this.#policy);
      // Also without need: when an image was first seen and last used is known from these looks.
      const freed = await this.#free(wanted, signal);
      if (freed.bytes >= wanted) return freed;
      const message = `Failed to garbage collect required amount of images. Attempted to free ${wanted} bytes, but only found ${freed.bytes} bytes eligible to free.`;
      this.#warn('FreeDiskSpaceFailed', message);
      throw new Error(message);
    });
  }

  async #look(signal: AbortSignal): Promise<void> {
    try {
      await this.#deps.removeOldContainers(signal);
      await this.collect(signal);
      this.#failures = 0;
    } catch (error) {
      if (signal.aborted) return;
      const message = messageOf(error);
      this.#deps.log.warn({ error: message }, 'images could not be collected');
      // The first failure may be a runtime that is about to answer.
      if (this.#failures++ > 0) this.#warn('ImageGCFailed', message);
    }
  }

  /** Removes images in their order until that much is free, and those that were unused for too long. */
  async #free(bytesWanted: number, signal: AbortSignal): Promise<Freed> {
    const { clock, log } = this.#deps;
    const idle = await this.#idle(signal);
    if (idle === undefined) return NOTHING;
    const options = { nowMs: clock.monotonicMs(), ...this.#policy };
    let bytes = 0;
    let images = 0;
    for (const image of removalOrder(idle, options)) {
      if (bytes >= bytesWanted && !isForgotten(image, options)) continue;
      const { id, sizeBytes } = image;
      try {
        if ((await this.#remove(id, signal)) === 'in-use') continue;
        this.#seen.delete(id);
        bytes += sizeBytes;
        images++;
        log.info({ image: id, sizeBytes }, 'removed an unused image');
      } catch (error) {
        signal.throwIfAborted();
        log.warn({ image: id, error: messageOf(error) }, 'an unused image stays');
      }
    }
    return { bytes, images };
  }

  /** Images that nothing needs; undefined while the pods of this node are not known. */
  async #idle(signal: AbortSignal): Promise<readonly ImageUse[] | undefined> {
    const { store, clock, wanted } = this.#deps;
    const [images, used] = await this.#bounded('listing images', signal, (inner) =>
      Promise.all([store.list(inner), store.inUse(inner)]),
    );
    const nowMs = clock.monotonicMs();
    const seen = new Map<string, Seen>();
    for (const { id } of images) {
      const known = this.#seen.get(id) ?? { firstSeenMs: nowMs, usedMs: -1 };
      if (used.has(id)) known.usedMs = nowMs;
      seen.set(id, known);
    }
    this.#seen = seen;
    const named = wanted();
    if (named === undefined) return undefined;
    const names = new Set([...named].map(canonicalName));
    return images
      .filter((image) => !used.has(image.id) && !isNamed(image, names))
      .map(({ id, sizeBytes }) => ({
        id,
        sizeBytes,
        ...(seen.get(id) ?? { firstSeenMs: nowMs, usedMs: nowMs }),
      }));
  }

  #remove(id: string, signal: AbortSignal): Promise<'removed' | 'in-use'> {
    const { store, clock } = this.#deps;
    const options = { deadlineMs: REMOVE_DEADLINE_MS, clock, what: `removing image ${id}`, signal };
    return withDeadline((inner) => store.remove(id, inner), options);
  }

  #bounded<T>(
    what: string,
    signal: AbortSignal,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { clock } = this.#deps;
    return withDeadline(work, { deadlineMs: LIST_DEADLINE_MS, clock, what, signal });
  }

  #warn(reason: string, message: string): void {
    this.#deps.tell({ type: 'Warning', reason, message });
  }

  /** One collection at a time: two would count the same images as freed. */
  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const next = this.#last.then(work, work);
    this.#last = next.catch(() => {});
    return next;
  }
}

function isNamed({ id, tags, digests }: StoredImage, names: ReadonlySet<string>): boolean {
  return names.has(id) || [...tags, ...digests].some((name) => names.has(canonicalName(name)));
}
