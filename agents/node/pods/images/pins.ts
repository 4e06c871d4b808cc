/**
 * The images of this node that garbage collection leaves alone, because they could not be pulled
 * again from a registry. A pin is a name with the image's `configId`, and holds while the name
 * refers to that image.
 */

import { mkdir, readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { ifMissing } from '../../../../src/lib/missing-files.ts';
import { writePrivateFile } from '../../../../src/lib/private-file.ts';
import { canonicalName } from '../../../../src/resources/core/pod/image-name.ts';
import type { StoredImage } from './store.ts';

/** An image that has no name is pinned with its `configId` as the name. */
export type Pin = readonly [name: string, configId: string];

type Pins = ReadonlyMap<string, string>;

export class ImagePins {
  readonly #path: string;
  readonly #infer: () => Promise<readonly Pin[]>;
  #pins: Pins | undefined;
  #last: Promise<unknown> = Promise.resolve();

  /** @param infer returns the pins of a node whose file is missing or damaged, as after an upgrade. */
  constructor(path: string, infer: () => Promise<readonly Pin[]>) {
    this.#path = path;
    this.#infer = infer;
  }

  /**
   * Returns a function that tells whether an image is pinned. Rejects if the pins are unknown, in
   * which case no image may be removed.
   */
  async read(): Promise<(image: StoredImage) => boolean> {
    const pins = this.#pins ?? (await this.#change(() => {}));
    return ({ configId, tags, digests }) =>
      [configId, ...tags, ...digests].some((name) => pins.get(keyOf(name)) === configId);
  }

  /** Resolves when the pin is durable. It replaces any earlier pin of the same name. */
  async add(name: string, configId: string): Promise<void> {
    await this.#change((pins) =>
      pins.set(name.startsWith('sha256:') ? configId : keyOf(name), configId),
    );
  }

  /** Deletes the pins of these names. */
  async delete(names: readonly string[]): Promise<void> {
    await this.#change((pins) => {
      for (const name of names) pins.delete(keyOf(name));
    });
  }

  /** Deletes the pins of this image. A name that the image has lost may pin another image. */
  async deleteOf({ configId, tags, digests }: StoredImage): Promise<void> {
    await this.#change((pins) => {
      for (const key of [configId, ...tags, ...digests].map(keyOf)) {
        if (pins.get(key) === configId) pins.delete(key);
      }
    });
  }

  /** Applies changes one at a time. The pins in memory change only after the file is written. */
  #change(edit: (pins: Map<string, string>) => void): Promise<Pins> {
    const work = async () => {
      this.#pins ??= await this.#load();
      const pins = new Map(this.#pins);
      edit(pins);
      if (textOf(pins) !== textOf(this.#pins)) await this.#save(pins);
      this.#pins = pins;
      return pins;
    };
    const done = this.#last.then(work, work);
    this.#last = done;
    return done;
  }

  async #load(): Promise<Pins> {
    // Any read error but a missing file rejects. The file may be intact, and may hold pins that
    // cannot be inferred.
    const text = await readFile(this.#path, 'utf8').catch(ifMissing(''));
    try {
      return new Map(JSON.parse(text) as Pin[]);
    } catch {
      const pins = new Map((await this.#infer()).map(([name, id]) => [keyOf(name), id]));
      // Ignore a failed save: a full disk must not stop the collector from freeing space. The next
      // process infers the pins again.
      await this.#save(pins).catch(() => {});
      return pins;
    }
  }

  async #save(pins: Pins): Promise<void> {
    await mkdir(dirname(this.#path), { recursive: true, mode: 0o700 });
    await writePrivateFile(this.#path, textOf(pins));
  }
}

const keyOf = (name: string): string => (name.startsWith('sha256:') ? name : canonicalName(name));
const textOf = (pins: Pins): string => JSON.stringify([...pins]);
