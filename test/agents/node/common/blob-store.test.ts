import { createHash } from 'node:crypto';
import { readdir, writeFile } from 'node:fs/promises';
import t from 'tap';
import { BlobStore } from '../../../../agents/node/common/blob-store.ts';
import { testdir } from '../../../support/testdir.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';

const CONTENT = Buffer.from('the content of a layer');
const DIGEST = `sha256:${createHash('sha256').update(CONTENT).digest('hex')}`;

async function textOf(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  const all: Uint8Array[] = [];
  for await (const chunk of chunks) all.push(chunk);
  return Buffer.concat(all).toString();
}

t.test('blobs: one that is written in parts counts when its digest is right', async (t) => {
  const store = new BlobStore(testdir(t, {}), new VirtualClock(Date.now()));
  const first = await store.write(DIGEST);
  await first.write(CONTENT.subarray(0, 5));
  t.equal(await first.finish(), false, 'it is not whole');
  await first.close();
  t.equal(await store.sizeOf(DIGEST), undefined);
  const second = await store.write(DIGEST);
  t.equal(second.offset, 5, 'what was there counts after a restart');
  await second.write(CONTENT.subarray(5));
  t.equal(await second.finish(), true);
  await second.close();
  t.equal(await store.sizeOf(DIGEST), CONTENT.length);
  t.equal(await textOf(store.read(DIGEST, 4)), CONTENT.subarray(4).toString());
});

t.test('blobs: what was damaged on disk is found out, and written anew', async (t) => {
  const directory = testdir(t, {});
  const store = new BlobStore(directory, new VirtualClock(Date.now()));
  await writeFile(`${directory}/${DIGEST.replace(':', '-')}.part`, 'tHe content');
  const writer = await store.write(DIGEST);
  await writer.write(CONTENT.subarray(writer.offset));
  t.equal(await writer.finish(), false);
  await writer.restart();
  await writer.write(CONTENT);
  t.equal(await writer.finish(), true);
  await writer.close();
});

t.test(
  'blobs: whole ones go after a quarter of an hour without use, parts after a day',
  async (t) => {
    const directory = testdir(t, {});
    const clock = new VirtualClock(Date.now());
    const store = new BlobStore(directory, clock);
    const digest = await store.add([CONTENT] as unknown as AsyncIterable<Uint8Array>);
    t.equal(digest, DIGEST);
    await writeFile(`${directory}/sha256-1.part`, 'part');
    clock.advance(14 * 60_000);
    await store.sizeOf(DIGEST);
    clock.advance(14 * 60_000);
    t.equal(await store.sweep(), 0, 'it was asked for in between');
    t.equal(await store.sweep(60_000), CONTENT.length, 'sooner when the disk is full');
    t.same(await readdir(directory), ['sha256-1.part']);
    clock.advance(24 * 3_600_000);
    t.equal(await store.sweep(), 4);
  },
);

t.test('blobs: a name that is no digest leads nowhere', async (t) => {
  const store = new BlobStore(testdir(t, {}), new VirtualClock());
  for (const name of ['../../etc/passwd', 'sha256:../x', '', `${DIGEST}/..`]) {
    await t.rejects(store.sizeOf(name), { code: 'data-damaged' }, name);
  }
});
