/**
 * containerd 2.1 and newer restore a container from a checkpoint instead of creating it, if the
 * image's name is the path of a file, or if its index has CRIU's annotation. The restored processes
 * would bypass the pod's security settings and Skein's rules for pulls.
 */

import { readFile, stat } from 'node:fs/promises';
import { SkeinError } from '../../../../../../src/lib/errors.ts';
import { MANIFEST_BYTES_MAX } from '../../content-files.ts';
import { fullName } from './cri-view.ts';
import { inspectImage } from './inspect-image.ts';
import { nameImage } from './naming.ts';
import type { NativeApi } from './native-api.ts';
import { recordsOf, type Target, unname } from './records.ts';

const CHECKPOINT_ANNOTATION = 'org.criu.checkpoint.container.name';
const KNOWN_MAX = 256;

export class RunnableImages {
  readonly #api: NativeApi;
  /** The digests of manifests and indexes that are no checkpoints. */
  readonly #ordinary = new Set<string>();

  constructor(api: NativeApi) {
    this.#api = api;
  }

  /**
   * The id under which to run the image. Rejects if it is absent or a checkpoint. Use within `call`.
   *
   * A checkpoint may have the configuration, and so the id, of an ordinary image. containerd would
   * then take either for both. So the checkpoint loses its names, and the ordinary image runs.
   */
  async idOf(name: string, signal: AbortSignal): Promise<string> {
    const api = this.#api;
    const image = await inspectImage(api, name, signal);
    if (image === undefined) throw new SkeinError('runtime-failed', `no such image: ${name}`);
    const { id } = image;
    const checkpoints: string[] = [];
    let ordinary: Target | undefined;
    for (const { name: one, target } of await recordsOf(api, image, signal)) {
      if (target && (await this.#isOrdinary(target, signal))) ordinary = target;
      else checkpoints.push(one);
    }
    if (checkpoints.length === 0) return id;
    if (ordinary) {
      await nameImage(api, { id, target: ordinary, names: [id] }, signal);
      for (const one of checkpoints) if (one !== id) await unname(api, one, signal);
      if (name === id || !checkpoints.includes(fullName(name))) return id;
    }
    throw new SkeinError(
      'config-invalid',
      `the image ${name} is the checkpoint of a container, which Skein does not restore, or its manifest is above ${MANIFEST_BYTES_MAX / 2 ** 20} MiB: use an ordinary image`,
    );
  }

  async #isOrdinary({ digest }: Target, signal: AbortSignal): Promise<boolean> {
    if (this.#ordinary.has(digest)) return true;
    const path = (await this.#api.contentFiles(signal)).fileOf(digest);
    // containerd fails by itself if it cannot read the index.
    if (path === undefined) return true;
    // No registry needs to accept a larger index, and searching it would hold the event loop.
    if ((await stat(path)).size > MANIFEST_BYTES_MAX) return false;
    if (isCheckpoint(await readFile(path, 'utf8'))) return false;
    if (this.#ordinary.size >= KNOWN_MAX) this.#ordinary.clear();
    this.#ordinary.add(digest);
    return true;
  }
}

/** Searches the text, because Go reads repeated and differently spelled keys that JSON.parse would hide. */
function isCheckpoint(index: string): boolean {
  const unescaped = index.replace(/\\u([0-9a-f]{4})/gi, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return unescaped.includes(`"${CHECKPOINT_ANNOTATION}"`);
}
