/**
 * Converts between image archives and blobs. An image's id is the digest of its configuration,
 * which lists the digests of its layers, so the id verifies every byte. Docker only saves and loads
 * whole archives: the sender unpacks one, the receiver packs one.
 */

import { pipeline } from 'node:stream/promises';
import { extract, pack } from 'tar-stream';
import * as v from 'valibot';
import { SkeinError } from '../../../../src/lib/errors.ts';
import { jsonOrUndefined } from '../../../../src/lib/json-or-undefined.ts';
import { listOf } from '../../../../src/lib/schema.ts';
import type { BlobStore } from '../../common/blob-store.ts';

/** Far more than any real image configuration. */
export const CONFIG_BYTES_MAX = 8 * 1024 * 1024;
const LAYERS_MAX = 1_000;
const CONFIG = v.object({ rootfs: v.object({ diff_ids: listOf(v.string(), LAYERS_MAX) }) });

/**
 * The digests of an image's layers, the lowest first. Throws data-damaged for an invalid
 * configuration.
 */
export function layersOf(config: Uint8Array): readonly string[] {
  const value = jsonOrUndefined(Buffer.from(config).toString('utf8'));
  if (v.is(CONFIG, value)) return value.rootfs.diff_ids;
  throw new SkeinError('data-damaged', 'the configuration of the image cannot be read');
}

/** The architecture that an image's configuration names, if it does. */
export function architectureOf(config: Uint8Array): string | undefined {
  const value = jsonOrUndefined(Buffer.from(config).toString('utf8'));
  return v.is(v.object({ architecture: v.string() }), value) ? value.architecture : undefined;
}

/** Reads a blob into memory. Rejects with frame-too-large above CONFIG_BYTES_MAX. */
export async function readSmall(blobs: BlobStore, digest: string): Promise<Uint8Array> {
  const size = (await blobs.sizeOf(digest)) ?? 0;
  if (size > CONFIG_BYTES_MAX) {
    throw new SkeinError('frame-too-large', `the configuration of an image has ${size} bytes`);
  }
  const chunks: Uint8Array[] = [];
  for await (const chunk of blobs.read(digest)) chunks.push(chunk);
  return Buffer.concat(chunks);
}

/** Puts the layers and configurations of an archive into the store, under their digests. */
export async function unpackArchive(
  archive: AsyncIterable<Uint8Array>,
  blobs: BlobStore,
): Promise<void> {
  const entries = extract();
  const reading = pipeline(archive, entries);
  // The loop below gets the same error. This promise is awaited only after the loop, so prevent an
  // unhandled rejection.
  reading.catch(() => {});
  for await (const entry of entries) {
    const { name, type, size = 0 } = entry.header;
    const isLayer = name.endsWith('/layer.tar') || name.startsWith('blobs/');
    const isConfig = name.endsWith('.json') && name !== 'manifest.json' && size <= CONFIG_BYTES_MAX;
    if (type === 'file' && (isLayer || isConfig)) {
      await blobs.add(entry as AsyncIterable<unknown> as AsyncIterable<Uint8Array>);
    } else entry.resume();
  }
  await reading;
}

/**
 * Packs an archive of one image with these names. `layers` lists all of the image's layers, the
 * lowest first. Those missing from `blobs` are left out, and Docker uses its own copies.
 */
export async function* packArchive(
  image: {
    readonly id: string;
    readonly names: readonly string[];
    readonly layers: readonly string[];
  },
  blobs: Pick<BlobStore, 'sizeOf' | 'read'>,
): AsyncGenerator<Uint8Array, void> {
  const { id, names, layers } = image;
  const archive = pack();
  const config = `${hexOf(id)}.json`;
  const pathOf = (layer: string) => `${hexOf(layer)}/layer.tar`;
  const manifest = [
    { Config: config, RepoTags: names.length > 0 ? names : null, Layers: layers.map(pathOf) },
  ];
  const writing = (async () => {
    archive.entry({ name: 'manifest.json' }, JSON.stringify(manifest));
    const files = new Map([
      [config, id],
      ...layers.map((layer) => [pathOf(layer), layer] as const),
    ]);
    for (const [name, digest] of files) {
      const size = await blobs.sizeOf(digest);
      if (size === undefined) continue;
      await pipeline(blobs.read(digest), archive.entry({ name, size }));
    }
    archive.finalize();
  })();
  writing.catch((error: Error) => archive.destroy(error));
  for await (const chunk of archive) yield chunk as Uint8Array;
  await writing;
}

const hexOf = (digest: string): string => digest.slice(digest.indexOf(':') + 1);
