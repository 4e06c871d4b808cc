/**
 * Finds out which nodes have the images of one forecast. A Node's status may omit images and does
 * not tell their origin, so the replicas are asked about those that are in doubt.
 */

import { listedImages } from '../../../agents/cluster/common/node-images.ts';
import type { Snapshot } from '../../../agents/cluster/scheduler/snapshot.ts';
import { type ImageFacts, type ImageOffer, imagesInDoubt } from './decide-images.ts';
import type { Casualty } from './types.ts';

export type ImageSurveySources = {
  /** The offers of the replicas that answer before `signal` fires. Never rejects. */
  imageOffers(name: string, signal: AbortSignal): Promise<readonly ImageOffer[]>;
};

/** Each question goes to every replica. Further images are judged by their pods' status alone. */
const IMAGES_ASKED_MAX = 200;
const ASKED_AT_ONCE_MAX = 16;
/** A replica whose runtime hangs must not delay the forecast by its deadline for each image. */
const ASKING_MS_MAX = 3000;
const WAITS_MAX = 3;

export class ImageSurvey {
  readonly #sources: ImageSurveySources;
  readonly #snapshot: Snapshot;
  readonly #offers = new Map<string, readonly ImageOffer[]>();
  #waits = 0;

  constructor(sources: ImageSurveySources, snapshot: Snapshot) {
    this.#sources = sources;
    this.#snapshot = snapshot;
  }

  async askFor(casualties: readonly Casualty[], signal: AbortSignal): Promise<void> {
    const needs = casualties.flatMap(({ pod, fate }) =>
      fate.kind === 'moves' ? imagesInDoubt(pod, fate.node, this.#isListed) : [],
    );
    const names = [...new Set(needs.map(({ name }) => name))]
      .filter((name) => !this.#offers.has(name))
      .slice(0, IMAGES_ASKED_MAX - this.#offers.size);
    while (names.length > 0 && this.#waits < WAITS_MAX) {
      const deadline = AbortSignal.any([signal, AbortSignal.timeout(ASKING_MS_MAX)]);
      const ask = async (name: string) =>
        this.#offers.set(name, await this.#sources.imageOffers(name, deadline));
      await Promise.all(names.splice(0, ASKED_AT_ONCE_MAX).map(ask));
      if (deadline.aborted) this.#waits++;
    }
  }

  factsWithout(machine: string): ImageFacts {
    return { machine, isListed: this.#isListed, offers: this.#offers };
  }

  readonly #isListed = (node: string, image: string): boolean => {
    const host = this.#snapshot.node(node);
    return host !== undefined && listedImages(host.node).has(image);
  };
}
