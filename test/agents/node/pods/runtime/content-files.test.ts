import { hash } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import { gzipSync } from 'node:zlib';
import t, { type Test } from 'tap';
import { BlobStore } from '../../../../../agents/node/common/blob-store.ts';
import { CONFIG_BYTES_MAX } from '../../../../../agents/node/pods/images/archive.ts';
import { presentLayers } from '../../../../../agents/node/pods/images/present-layers.ts';
import type { ImageStore } from '../../../../../agents/node/pods/images/store.ts';
import {
  ContentFiles,
  MANIFEST_BYTES_MAX,
} from '../../../../../agents/node/pods/runtime/content-files.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { scratch } from '../../../../support/data-dir.ts';

const digestOf = (content: string | Buffer) => `sha256:${hash('sha256', content)}`;
const LAYER = 'the common layer';

async function setUp(t: Test) {
  const directory = await scratch(t);
  await mkdir(`${directory}/blobs/sha256`, { recursive: true });
  async function put(content: string | Buffer) {
    await writeFile(`${directory}/blobs/sha256/${hash('sha256', content)}`, content);
    return { digest: digestOf(content) };
  }
  /** Stores an image that claims LAYER as the content of `file`. Returns its manifest's digest. */
  async function image(file: string | Buffer, { configBytes = 0, manifestBytes = 0 } = {}) {
    const rootfs = { diff_ids: [digestOf(LAYER)] };
    const config = await put(JSON.stringify({ rootfs }).padEnd(configBytes));
    const manifest = JSON.stringify({ config, layers: [await put(file)] });
    return (await put(manifest.padEnd(manifestBytes))).digest;
  }
  return { content: new ContentFiles(directory), image };
}

t.test('content files: a manifest or configuration above its limit is not read', async (t) => {
  const { content, image } = await setUp(t);
  const count = async (sizes: object) => (await content.filesOf(await image(LAYER, sizes))).size;
  t.equal(await count({ configBytes: CONFIG_BYTES_MAX, manifestBytes: MANIFEST_BYTES_MAX }), 2);
  t.equal(await count({ configBytes: CONFIG_BYTES_MAX + 1 }), 0);
  t.equal(await count({ manifestBytes: MANIFEST_BYTES_MAX + 1 }), 0);
});

t.test("content files: a false claim does not hide another image's layer", async (t) => {
  const { content, image } = await setUp(t);
  const packed = gzipSync(LAYER);
  const images: string[] = [];
  for (const file of ['wrong', packed.subarray(0, 15), packed, 'wrong too'])
    images.push(await image(file));
  const store = { blobFiles: () => content.candidatesOf(images) } as unknown as ImageStore;
  const blobs = new BlobStore(await scratch(t), systemClock);
  await presentLayers({ store, blobs }, [digestOf(LAYER)], new AbortController().signal);
  t.equal(await blobs.sizeOf(digestOf(LAYER)), LAYER.length);
});
