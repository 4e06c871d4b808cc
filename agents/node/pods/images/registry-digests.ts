/**
 * Keeps the digests that no registry knows out of a Node's status. Docker's containerd store shows a
 * digest for a sideloaded image too, and the leader would have another node ask a registry for it.
 */

import { withDeadline } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { parseImageName } from '../../../../src/resources/core/pod/image-name.ts';
import type { ImageSummary } from '../ports.ts';
import { digestOfTag } from './names.ts';
import type { ImageStore } from './store.ts';

const DEADLINE_MS = 5_000;

export class RegistryDigests {
  readonly #store: Pick<ImageStore, 'find' | 'hasRegistry'>;
  readonly #clock: Clock;
  /** The digests to leave out, by an image's id and names. Finding them may start a process. */
  #local = new Map<string, readonly string[]>();

  constructor(store: Pick<ImageStore, 'find' | 'hasRegistry'>, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /**
   * Checks the images in the repositories of the `needed` names. If the runtime fails, an image that
   * was not checked before is listed without digests this time.
   */
  async filter(
    images: readonly ImageSummary[],
    needed: readonly string[],
    signal: AbortSignal,
  ): Promise<readonly ImageSummary[]> {
    const repositories = new Set([...new Set(needed)].map(repositoryOf));
    const isInDoubt = (name: string) => name.includes('@') && repositories.has(repositoryOf(name));
    const doubted = images.filter(({ names }) => names.some(isInDoubt));
    const keys = new Set(doubted.map(keyOf));
    const local = new Map([...this.#local].filter(([key]) => keys.has(key)));
    this.#local = local;
    const check = async (inner: AbortSignal) => {
      for (const image of doubted.filter((one) => !local.has(keyOf(one))))
        local.set(keyOf(image), await this.#localDigests(image.id, inner));
    };
    const what = 'finding the origins of images';
    const options = { deadlineMs: DEADLINE_MS, clock: this.#clock, what, signal };
    if (local.size < keys.size) await withDeadline(check, options).catch(() => {});
    return images.map((image) => {
      const left = local.get(keyOf(image)) ?? image.names.filter(isInDoubt);
      return { ...image, names: image.names.filter((name) => !left.includes(name)) };
    });
  }

  async #localDigests(id: string, signal: AbortSignal): Promise<readonly string[]> {
    const image = await this.#store.find(id, signal);
    if (image === undefined || (await this.#store.hasRegistry(image, signal))) return [];
    return image.digests.filter((digest) => !image.tags.some((tag) => digestOfTag(tag) === digest));
  }
}

const repositoryOf = (name: string): string | undefined => parseImageName(name)?.repository;
const keyOf = ({ id, names }: ImageSummary): string => `${id} ${names}`;
