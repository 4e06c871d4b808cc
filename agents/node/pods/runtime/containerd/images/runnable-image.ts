/**
 * containerd 2.1 and newer restore a container from a checkpoint instead of creating it, if the
 * image's name is the path of a file, or if its index has CRIU's annotation. The restored processes
 * would bypass the pod's security settings and Skein's rules for pulls.
 */

import { readFile } from 'node:fs/promises';
import { SkeinError } from '../../../../../../src/lib/errors.ts';
import { inspectImage } from './cri-view.ts';
import type { NativeApi } from './native-api.ts';
import { recordsOf } from './records.ts';

const CHECKPOINT_ANNOTATION = 'org.criu.checkpoint.container.name';
const KNOWN_MAX = 256;

export class RunnableImages {
  readonly #api: NativeApi;
  /** Images that are no checkpoints, each with its digests: a new digest may be another index. */
  readonly #known = new Set<string>();

  constructor(api: NativeApi) {
    this.#api = api;
  }

  /** The id under which to run the image. Rejects if it is absent or a checkpoint. Use within `call`. */
  async idOf(name: string, signal: AbortSignal): Promise<string> {
    const image = await inspectImage(this.#api.cri, name, signal);
    if (image === undefined) throw new SkeinError('runtime-failed', `no such image: ${name}`);
    const key = [image.id, ...image.digests.toSorted()].join();
    if (this.#known.has(key)) return image.id;
    const files = await this.#api.contentFiles(signal);
    for (const { target } of await recordsOf(this.#api, image, signal)) {
      const path = files.fileOf(target?.digest ?? '');
      if (path === undefined || !isCheckpoint(await readFile(path, 'utf8'))) continue;
      throw new SkeinError(
        'config-invalid',
        `the image ${name} is the checkpoint of a container, which Skein does not restore: use an ordinary image`,
      );
    }
    if (this.#known.size >= KNOWN_MAX) this.#known.clear();
    this.#known.add(key);
    return image.id;
  }
}

/** Searches the text, because Go reads repeated and differently spelled keys that JSON.parse would hide. */
function isCheckpoint(index: string): boolean {
  const unescaped = index.replace(/\\u([0-9a-f]{4})/gi, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return unescaped.includes(`"${CHECKPOINT_ANNOTATION}"`);
}
