/** The conformance suite of image stores: Docker's and the one in memory alike. */

import assert from 'node:assert';
import type { Test } from 'tap';
import { BlobStore } from '../../../../../agents/node/common/blob-store.ts';
import { packArchive, unpackArchive } from '../../../../../agents/node/pods/images/archive.ts';
import type { ImageStore } from '../../../../../agents/node/pods/images/store.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { testdir } from '../../../../support/testdir.ts';
import { MemoryImages } from '../memory-images.ts';
import { tarOf } from './tar-of.ts';

const never = new AbortController().signal;

/** Runs the suite on an empty store; images are made by the twin in memory. */
export async function storeConformance(t: Test, store: ImageStore): Promise<void> {
  const source = new MemoryImages();
  const contents = await Promise.all(['base', 'middle', 'top'].map((name) => tarOf(name)));
  const id = source.add('app:1', { contents });
  let made = 0;
  const directory = testdir(t, {});
  const newBlobs = () => new BlobStore(`${directory}/${made++}`, systemClock);
  const blobsOf = async () => {
    const blobs = newBlobs();
    await unpackArchive(await source.save(id, never), blobs);
    return blobs;
  };
  const found = async () => (await store.find('app:1', never)) ?? assert.fail('app:1 is absent');

  t.test('image store: an archive is taken with its names, and found by name and id', async (t) => {
    const blobs = await blobsOf();
    const { layers = [] } = (await source.find(id, never)) ?? {};
    const archive = packArchive({ id, names: ['app:1', 'app:stable'], layers }, blobs);
    t.same([...(await store.load(archive, never))].sort(), ['app:1', 'app:stable']);
    for (const name of ['app:1', 'app:stable', id]) {
      t.match(
        await store.find(name, never),
        { configId: id, layers, tags: ['app:1', 'app:stable'] },
        name,
      );
    }
    t.equal(await store.find('absent:1', never), undefined);
    t.match(await store.list(never), [{ configId: id }]);
    t.equal(await store.hasRegistry(await found(), never), false);
  });

  t.test('image store: present layers may be omitted, unless it needs all', async (t) => {
    const two = source.add('app:2', { contents: [...contents.slice(0, 2), await tarOf('new')] });
    const blobs = newBlobs();
    await unpackArchive(await source.save(two, never), blobs);
    const { layers = [] } = (await source.find(two, never)) ?? {};
    const partial = newBlobs();
    for (const digest of [two, layers[2] ?? '']) await partial.add(blobs.read(digest));
    const load = (from: BlobStore) =>
      store.load(packArchive({ id: two, names: ['app:2'], layers }, from), never);
    const needsAll = (await store.blobFiles(never)) !== undefined;
    if (needsAll) await t.rejects(load(partial), { code: 'runtime-failed' });
    await load(needsAll ? blobs : partial);
    t.match(await store.find('app:2', never), { configId: two, layers });
  });

  t.test('image store: a renamed image has the new tags only', async (t) => {
    await store.rename('app:2', ['r.example:5000/app:3'], never);
    t.same((await store.find('r.example:5000/app:3', never))?.tags, ['r.example:5000/app:3']);
  });

  t.test('image store: what is saved is the same image again', async (t) => {
    const blobs = newBlobs();
    await unpackArchive(await store.save((await found()).id, never), blobs);
    const { layers = [] } = (await store.find(id, never)) ?? {};
    for (const digest of [id, ...layers]) t.ok(await blobs.sizeOf(digest), digest);
    await t.rejects(store.save(`sha256:${'0'.repeat(64)}`, never), { code: 'runtime-failed' });
  });

  t.test('image store: a layer with another content is refused', async (t) => {
    const bad = source.add('bad:1', { contents: [await tarOf('good')] });
    const blobs = newBlobs();
    await unpackArchive(await source.save(bad, never), blobs);
    const other = await blobs.add(one(await tarOf('evil')));
    const manifest = { id: bad, names: ['bad:1'], layers: [other] };
    await t.rejects(store.load(packArchive(manifest, blobs), never), { code: 'runtime-failed' });
    t.equal(await store.find('bad:1', never), undefined);
  });

  t.test('image store: an archive that breaks off is an error with its cause', async (t) => {
    const broken = (async function* () {
      yield Buffer.alloc(512);
      throw new Error('the disk is gone');
    })();
    await t.rejects(store.load(broken, never), /the disk is gone/);
  });

  t.test('image store: an image is removed with all its names', async (t) => {
    const { id } = await found();
    t.equal(await store.remove(id, never), 'removed');
    t.equal(await store.find('app:stable', never), undefined);
    t.equal(await store.find(id, never), undefined);
    t.equal(await store.remove(id, never), 'removed', 'again is no error');
    await t.rejects(store.list(AbortSignal.abort()), { code: 'aborted' });
  });
}

async function* one(chunk: Uint8Array): AsyncGenerator<Uint8Array> {
  yield chunk;
}
