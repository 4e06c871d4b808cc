/**
 * Prepares an image archive for a cluster with both amd64 and arm64 nodes. Docker would give a name
 * to whichever image comes last, or load only one platform of an index. So the archive's list of
 * images is replaced. In the new list the name goes to this machine's image, and the other
 * architecture's image gets a platform tag (`app:1--linux-arm64`), under which peers find it.
 */

import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { extract, pack } from 'tar-stream';
import * as v from 'valibot';
import { ARCHITECTURE, NODE_ARCHITECTURES } from '../../../../src/lib/architecture.ts';
import { canonicalName } from '../../../../src/resources/core/pod/image-name.ts';
import {
  type ArchiveFiles,
  DOCUMENT_BYTES_MAX,
  documentIn,
  KEPT_BYTES_MAX,
  LISTS,
  type Listed,
  listedImages,
} from './archive-lists.ts';
import { platformTag } from './names.ts';

type Found = Listed & { readonly architecture: string };
/** True if this machine has an image of its own architecture under the name. */
type HasOwn = (name: string) => Promise<boolean>;

const HEADER_BYTES = 512;
const MAGIC_OFFSET = 257;

const CONFIG = v.object({ os: v.literal('linux'), architecture: v.string() });

/**
 * Yields the archive. If it has a named image for the other node architecture, its list of images
 * is replaced. Input that is not a plain tar archive passes through unchanged. Throws the errors of
 * the source and of a broken tar.
 */
export async function* withPlatformTags(
  archive: AsyncIterable<Uint8Array>,
  hasOwn: HasOwn,
): AsyncGenerator<Uint8Array, void> {
  const rest = archive[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < HEADER_BYTES) {
    const next = await rest.next();
    if (next.done) return yield head;
    head = Buffer.concat([head, next.value]);
  }
  async function* whole(): AsyncGenerator<Uint8Array> {
    yield head;
    yield* { [Symbol.asyncIterator]: () => rest };
  }
  if (!head.toString('latin1', MAGIC_OFFSET).startsWith('ustar')) return yield* whole();
  const [entries, out] = [extract(), pack()];
  // The pipeline's errors reach `copy` through `entries`.
  pipeline(whole(), entries).catch(() => {});
  copy(entries, out, hasOwn).catch((error: Error) => out.destroy(error));
  try {
    for await (const chunk of out) yield chunk as Uint8Array;
  } finally {
    entries.destroy();
  }
}

async function copy(
  entries: ReturnType<typeof extract>,
  out: ReturnType<typeof pack>,
  hasOwn: HasOwn,
): Promise<void> {
  const files = new Map<string, Buffer | undefined>();
  let keptBytes = 0;
  for await (const entry of entries) {
    const { header } = entry;
    const path = header.name.replace(/^\.\//, '');
    if ((header.size ?? 0) > DOCUMENT_BYTES_MAX) {
      files.set(path, undefined);
      await pipeline(entry, out.entry(header));
      continue;
    }
    const content = await buffer(entry as AsyncIterable<Uint8Array>);
    const isList = header.type === 'file' && LISTS.includes(path);
    const isKept = isList || (content[0] === '{'.charCodeAt(0) && keptBytes < KEPT_BYTES_MAX);
    if (isKept) keptBytes += content.length;
    files.set(path, isKept ? content : undefined);
    // The lists are written last, once all that they refer to is known.
    if (isList) continue;
    await new Promise<void>((resolve, reject) => {
      out.entry(header, content, (error) => (error ? reject(error) : resolve()));
    });
  }
  // A list file that was too large to buffer has already been written to the output, and Docker
  // would use it. In that case the lists are not replaced.
  const isWhole = LISTS.every((path) => !files.has(path) || files.get(path));
  const list = isWhole ? await relisted(imagesIn(files), hasOwn) : undefined;
  if (list) out.entry({ name: 'manifest.json' }, JSON.stringify(list));
  for (const name of list ? [] : LISTS) {
    const content = files.get(name);
    if (content) out.entry({ name }, content);
  }
  out.finalize();
}

/** The archive's images for Linux. */
function imagesIn(files: ArchiveFiles): Found[] {
  return listedImages(files)
    .map((image) => ({ ...image, config: documentIn(files, image.Config, CONFIG) }))
    .flatMap(({ config, ...image }) => (config ? { ...image, ...config } : []));
}

/**
 * The new list of images, or undefined if Docker would name them correctly by itself. If several
 * images of one architecture claim the same name, the first gets it, as in an index.
 */
async function relisted(images: readonly Found[], hasOwn: HasOwn): Promise<Listed[] | undefined> {
  const other = NODE_ARCHITECTURES.find((architecture) => architecture !== ARCHITECTURE) ?? '';
  if (!images.some((one) => one.architecture === other && one.RepoTags?.length)) return undefined;
  const rank = ({ architecture }: Found) => [other, ARCHITECTURE].indexOf(architecture);
  const given = new Set<string>();
  const list = new Map<string, Listed>();
  for (const image of images.toSorted((a, b) => rank(b) - rank(a))) {
    const { Config, Layers, architecture } = image;
    const names = [...(list.get(Config)?.RepoTags ?? [])];
    const give = (name: string | undefined): void => {
      if (name === undefined || given.has(canonicalName(name))) return;
      given.add(canonicalName(name));
      names.push(name);
    };
    for (const name of image.RepoTags ?? []) {
      if (architecture === ARCHITECTURE || !(await hasOwn(name))) give(name);
      if (architecture === other) give(platformTag(name, other));
    }
    if (names.length > 0 || !image.RepoTags?.length)
      list.set(Config, { Config, RepoTags: names.length > 0 ? names : null, Layers });
  }
  return [...list.values()];
}
