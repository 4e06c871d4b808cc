/**
 * Loads an archive of `docker save`, or an OCI layout. No name changes before all images are
 * verified and unpacked, so a damaged archive replaces no good image.
 */

import { readFile } from 'node:fs/promises';
import { posix } from 'node:path';
import { messageOf, SkeinError } from '../../../../../../src/lib/errors.ts';
import { jsonOrUndefined } from '../../../../../../src/lib/json-or-undefined.ts';
import {
  nameProblem,
  parseImageName,
} from '../../../../../../src/resources/core/pod/image-name.ts';
import { CONFIG_BYTES_MAX } from '../../../images/archive.ts';
import { type Listed, listedImages } from '../../../images/archive-lists.ts';
import { type Built, isNative } from '../../../images/platforms.ts';
import { fullName, shortName } from './cri-view.ts';
import { inspectImage } from './inspect-image.ts';
import { nameImage } from './naming.ts';
import type { Lease, NativeApi } from './native-api.ts';
import { type ArchiveFile, readArchive } from './read-archive.ts';
import type { Naming, Target } from './records.ts';
import { storeImage } from './store-image.ts';

type Files = ReadonlyMap<string, ArchiveFile>;
type Found = Listed & Built & { readonly config: Buffer };
type Chosen = Found & { readonly names: string[] };

/** Returns the images' names, and the ids of those without a name. */
export function loadArchive(
  api: NativeApi,
  archive: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<readonly string[]> {
  return api.withLease(signal, async (lease) => {
    const files = await readArchive(api, archive, lease).catch((error: unknown) => {
      throw error instanceof SkeinError ? error : unloadable(messageOf(error));
    });
    const stored: Naming[] = [];
    for (const image of choose(await imagesIn(api, files, lease))) {
      const layers = image.Layers.map((path) => layerAt(files, path));
      const names = await allowedNames(api, image, signal);
      stored.push({ ...(await storeImage(api, { config: image.config, layers }, lease)), names });
    }
    for (const image of stored) {
      await nameImage(api, { ...image, names: [image.id, ...image.names] }, signal);
    }
    return stored.flatMap(({ id, names }) => (names.length > 0 ? names : [id]));
  });
}

/** The archive's images for Linux. That leaves out attestations, whose system is `unknown`. */
async function imagesIn(api: NativeApi, files: Files, { signal }: Lease): Promise<Found[]> {
  if (!files.has('manifest.json') && !files.has('index.json')) {
    throw unloadable('it has neither manifest.json nor index.json; docker save makes an archive');
  }
  const documents = new Map(
    [...files].map(([path, file]) => [path, Buffer.isBuffer(file) ? file : undefined]),
  );
  const found: Found[] = [];
  for (const listed of listedImages(documents)) {
    const config = await configAt(api, fileAt(files, listed.Config), signal);
    const built = (jsonOrUndefined(config.toString()) ?? {}) as Built & { readonly os?: string };
    if ((built.os || 'linux') === 'linux')
      found.push({ ...listed, config, architecture: built.architecture });
  }
  if (found.length === 0) throw unloadable('it lists no complete image for Linux');
  return found;
}

/**
 * One entry for each image. A name goes to this machine's image, else to the first that claims it.
 * An image that loses all its names so is left out. Pure.
 */
function choose(images: readonly Found[]): Chosen[] {
  const given = new Set<string>();
  const chosen = new Map<string, Chosen>();
  for (const image of images.toSorted((a, b) => Number(isNative(b)) - Number(isNative(a)))) {
    const entry = chosen.get(image.Config) ?? { ...image, names: [] };
    for (const text of image.RepoTags ?? []) {
      if (!parseImageName(text)) throw unloadable(`the name "${text}": ${nameProblem(text)}`);
      const name = shortName(fullName(text));
      if (!given.has(name)) entry.names.push(name);
      given.add(name);
    }
    if (entry.names.length > 0 || !image.RepoTags?.length) chosen.set(image.Config, entry);
  }
  return [...chosen.values()];
}

/** No pod would start any more if containerd's sandbox image were one of another architecture. */
async function allowedNames(api: NativeApi, image: Chosen, signal: AbortSignal): Promise<string[]> {
  if (isNative(image)) return image.names;
  const holders = await Promise.all(image.names.map((name) => inspectImage(api, name, signal)));
  return image.names.filter((_, at) => !holders[at]?.isPinned);
}

async function configAt(api: NativeApi, file: ArchiveFile, signal: AbortSignal): Promise<Buffer> {
  if (Buffer.isBuffer(file)) return file;
  if (file.size > CONFIG_BYTES_MAX) throw unloadable(`a configuration has ${file.size} bytes`);
  return readFile((await api.contentFiles(signal)).fileOf(file.digest) ?? '');
}

function layerAt(files: Files, path: string): Target {
  const file = fileAt(files, path);
  if (Buffer.isBuffer(file)) throw unloadable(`${path} is no layer`);
  return file;
}

function fileAt(files: Files, path: string): ArchiveFile {
  const file = files.get(posix.normalize(path));
  if (file === undefined) throw unloadable(`it lacks the file ${path}`);
  return file;
}

const unloadable = (why: string): SkeinError =>
  new SkeinError('runtime-failed', `the archive cannot be loaded: ${why}`);
