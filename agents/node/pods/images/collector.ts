/**
 * Image garbage collection: removes unused images when their disk fills up, or after a maximum age.
 * An image stays while any container uses it, while a pod of this node names it, while it is
 * pinned, and for its first minutes. Spare images are the last to go.
 */

import { sleep, withDeadline } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import { canonicalName } from '../../../../src/resources/core/pod/image-name.ts';
import type { EventText } from '../common/events.ts';
import {
  bytesToFree,
  COLLECTION_DEFAULTS,
  type CollectionPolicy,
  type DiskUse,
  exceedsMaxAge,
  type ImageUse,
  removalOrder,
} from './gc-policy.ts';
import { isNamed } from './names.ts';
import type { ImagePins } from './pins.ts';
import type { ImageStore } from './store.ts';

export type ImageCollectorDeps = {
  readonly store: ImageStore;
  /** The file system of the images. */
  readonly disk: (signal: AbortSignal) => Promise<DiskUse>;
  /** Images that pods of this node name; undefined while these are not known. */
  readonly wanted: () => Iterable<string> | undefined;
  /** Images that this node keeps for the pods of other nodes. Default none. */
  readonly spare?: () => Promise<readonly string[]>;
  /** Default: no image is pinned. */
  readonly pins?: Pick<ImagePins, 'read'> | undefined;
  /** Removes old dead containers, which keep their images in use. */
  readonly removeOldContainers: (signal: AbortSignal) => Promise<void>;
  /** Deletes retained logs to free up to `bytes`, and returns the bytes freed. Default: no logs. */
  readonly giveUpLogs?: (bytes: number, signal: AbortSignal) => Promise<number>;
  /** Records an event of the Node. */
  readonly recordEvent: (event: EventText) => void;
  readonly clock: Clock;
  readonly log: Logger;
};

export type Freed = {
  /** The sum of the removed images' sizes, including shared layers that remain. */
  readonly bytes: number;
  readonly images: number;
};

type Seen = { readonly firstSeenMs: number; usedMs: number };

const NOTHING: Freed = { bytes: 0, images: 0 };
/** Upstream's period. */
const PERIOD_MS = 300_000;
const LIST_DEADLINE_MS = 20_000;
const REMOVE_DEADLINE_MS = 120_000;

export class ImageCollector {
  readonly #deps: ImageCollectorDeps;
  readonly #policy: CollectionPolicy;
  #seen = new Map<string, Seen>();
  #last: Promise<unknown> = Promise.resolve();
  #failures = 0;
  /** The total size of the images that the last round kept only because they are pinned. */
  #pinnedBytes = 0;

  constructor(deps: ImageCollectorDeps, policy: Partial<CollectionPolicy> = {}) {
    this.#deps = deps;
    this.#policy = { ...COLLECTION_DEFAULTS, ...policy };
  }

  /** Collects every five minutes until the signal fires. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#collectPeriodically(signal);
      await sleep(PERIOD_MS, this.#deps.clock, signal).catch(() => {});
    }
  }

  /**
   * For DiskPressure: removes all unused images regardless of the thresholds, after any running
   * collection. Rejects if the runtime fails.
   */
  collectNow(signal: AbortSignal): Promise<Freed> {
    return this.#serialize(() => this.#free(Number.POSITIVE_INFINITY, signal));
  }

  /** Frees space as the thresholds require. Rejects if it cannot. */
  collect(signal: AbortSignal): Promise<Freed> {
    return this.#serialize(async () => {
      const disk = await this.#withDeadline('reading the disk of images', signal, this.#deps.disk);
      if (!(disk.capacityBytes > 0)) {
        const message = `invalid capacity ${disk.capacityBytes} on image filesystem`;
        this.#warn('InvalidDiskCapacity', message);
        throw new Error(message);
      }
      const wanted = bytesToFree(disk, this.#policy);
      // Call this even if `wanted` is 0: it records when images were first seen and last used.
      const freed = await this.#free(wanted, signal);
      if (freed.bytes >= wanted) return freed;
      const message = `Failed to garbage collect required amount of images. Attempted to free ${wanted} bytes, but only found ${freed.bytes} bytes eligible to free.${this.#pinnedHint()}`;
      this.#warn('FreeDiskSpaceFailed', message);
      throw new Error(message);
    });
  }

  async #collectPeriodically(signal: AbortSignal): Promise<void> {
    try {
      await this.#deps.removeOldContainers(signal);
      await this.collect(signal);
      this.#failures = 0;
    } catch (error) {
      if (signal.aborted) return;
      const message = messageOf(error);
      this.#deps.log.warn({ error: message }, 'image garbage collection failed');
      // The first failure may come from a runtime that is still starting.
      if (this.#failures++ > 0) this.#warn('ImageGCFailed', message);
    }
  }

  /** Removes images until `bytesWanted` are freed, and all beyond the maximum age. */
  async #free(bytesWanted: number, signal: AbortSignal): Promise<Freed> {
    const { clock, log } = this.#deps;
    const idle = await this.#listUnused(signal);
    if (idle === undefined) return NOTHING;
    const options = { nowMs: clock.monotonicMs(), ...this.#policy };
    const removable = removalOrder(idle, options);
    const isThreatened = bytesWanted > 0 && removable.length > 0;
    let bytes = (isThreatened && (await this.#deps.giveUpLogs?.(bytesWanted, signal))) || 0;
    let images = 0;
    for (const image of removable) {
      if (bytes >= bytesWanted && !exceedsMaxAge(image, options)) continue;
      const { id, sizeBytes } = image;
      try {
        if ((await this.#remove(id, signal)) === 'in-use') continue;
        this.#seen.delete(id);
        bytes += sizeBytes;
        images++;
        log.info({ image: id, sizeBytes }, 'removed an unused image');
      } catch (error) {
        signal.throwIfAborted();
        log.warn({ image: id, error: messageOf(error) }, 'removing an unused image failed');
      }
    }
    return { bytes, images };
  }

  /** Unused images; undefined while the node's pods are not known. */
  async #listUnused(signal: AbortSignal): Promise<readonly ImageUse[] | undefined> {
    const { store, clock, wanted, pins } = this.#deps;
    const [images, used] = await this.#withDeadline('listing images', signal, (inner) =>
      Promise.all([store.list(inner), store.inUse(inner)]),
    );
    const isPinned = (await pins?.read()) ?? (() => false);
    const spare = new Set((await this.#deps.spare?.())?.map(canonicalName));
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
    const unused = images.filter((image) => !used.has(image.id) && !isNamed(image, names));
    this.#pinnedBytes = unused.filter(isPinned).reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    return unused
      .filter((image) => !isPinned(image))
      .map((image) => ({
        id: image.id,
        sizeBytes: image.sizeBytes,
        isSpare: isNamed(image, spare),
        ...(seen.get(image.id) ?? { firstSeenMs: nowMs, usedMs: nowMs }),
      }));
  }

  #pinnedHint(): string {
    if (this.#pinnedBytes === 0) return '';
    return ` Unused pinned images have ${this.#pinnedBytes} bytes: see "skein image list --pinned" and "skein image remove".`;
  }

  #remove(id: string, signal: AbortSignal): Promise<'removed' | 'in-use'> {
    const { store, clock } = this.#deps;
    const options = { deadlineMs: REMOVE_DEADLINE_MS, clock, what: `removing image ${id}`, signal };
    return withDeadline((inner) => store.remove(id, inner), options);
  }

  #withDeadline<T>(
    what: string,
    signal: AbortSignal,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { clock } = this.#deps;
    return withDeadline(work, { deadlineMs: LIST_DEADLINE_MS, clock, what, signal });
  }

  #warn(reason: string, message: string): void {
    this.#deps.recordEvent({ type: 'Warning', reason, message });
  }

  /** One collection at a time: two would count the same images as freed. */
  #serialize<T>(work: () => Promise<T>): Promise<T> {
    const next = this.#last.then(work, work);
    this.#last = next.catch(() => {});
    return next;
  }
}
