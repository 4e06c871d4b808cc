/** Which images a change of the runtime copies, and what a failure does. */

import { statfs } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { ImagePins } from '../../../agents/node/pods/images/pins.ts';
import type { RuntimeInfo } from '../../../agents/node/pods/ports.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { copyImages } from '../../../src/node/runtime-change/copy-images.ts';
import { SANDBOX_IMAGE } from '../../../src/resources/core/pod/image-name.ts';
import { MemoryImages } from '../../agents/node/pods/memory-images.ts';
import { testdir } from '../../support/testdir.ts';

const { signal } = new AbortController();
const HEX = 'a'.repeat(64);
/** Larger than any disk. */
const HUGE = 2 ** 52;

function setUp(t: Test) {
  const directory = testdir(t);
  const [from, to] = [new MemoryImages(), new MemoryImages()];
  // The share of free blocks in /dev/shm does not depend on the machine's disk.
  const runtime = { info: async () => ({ rootDir: '/dev/shm' }) as RuntimeInfo };
  const warnings: object[] = [];
  const log = { ...silentLogger, warn: (facts: object) => void warnings.push(facts) };
  const components = { from: { imageStore: from }, to: { imageStore: to, runtime }, log };
  return {
    from,
    to,
    warnings,
    pins: new ImagePins(`${directory}/pins.json`, async () => []),
    copy: () => copyImages(components, directory, signal),
    copied: async () => [...new Set((await to.list(signal)).flatMap(({ tags }) => tags))].sort(),
  };
}

t.test('runtime change: images keep their names and their origin', async (t) => {
  const { from, copy, copied } = setUp(t);
  from.add('built:1');
  from.add('pulled:1', { digests: [`pulled@sha256:${HEX}`] });
  from.add('nameless', { tags: [] });
  from.add(SANDBOX_IMAGE);
  await copy();
  t.strictSame(await copied(), ['built:1', 'pulled:1', `pulled:sha256-${HEX}`]);
  t.equal(from.saves.size, 2);
  t.equal((await from.list(signal)).length, 4, 'the former store keeps all');
});

t.test('runtime change: an image from a registry is left out if it does not fit', async (t) => {
  const { from, copy, copied } = setUp(t);
  from.add('built:1');
  from.add('pulled:1', { sizeBytes: HUGE, digests: [`pulled@sha256:${HEX}`] });
  await copy();
  t.strictSame(await copied(), ['built:1']);
});

t.test('runtime change: nothing is copied unless all irreplaceable images fit', async (t) => {
  const { from, to, pins, copy, copied } = setUp(t);
  const { bavail, bsize } = await statfs('/dev/shm');
  // Each image fits alone.
  const sizeBytes = 0.3 * bavail * bsize;
  from.add('built:1', { sizeBytes });
  const pinned = from.add('pinned:1', { sizeBytes, digests: [`pinned@sha256:${HEX}`] });
  await pins.add('pinned:1', pinned);
  await t.rejects(copy(), { code: 'store-full', message: /need \d+ MiB free in \/dev\/shm/ });
  t.equal(from.saves.size, 0);
  to.add('built:1');
  await copy();
  t.strictSame(await copied(), ['built:1', 'pinned:1', `pinned:sha256-${HEX}`]);
});

t.test('runtime change: an image that loses its name to a copy gets another', async (t) => {
  const { from, to, copy, warnings } = setUp(t);
  const image = 'localhost:5000/app:1';
  const current = from.add(image);
  const other = to.add(image, { contents: ['other'] });
  await copy();
  await copy();
  const keptAs = `localhost:5000/app:replaced-${other.slice(7, 19)}`;
  t.equal((await to.find(image, signal))?.id, current);
  t.equal((await to.find(keptAs, signal))?.id, other);
  t.strictSame(warnings, [{ image, keptAs }]);
});

t.test(
  'runtime change: a failed copy of a sideloaded image stops it, and is resumed',
  async (t) => {
    const { from, to, copy, copied } = setUp(t);
    const first = from.add('first:1');
    from.add('second:1');
    const rename = to.rename.bind(to);
    to.rename = () => Promise.reject(new Error('the daemon has gone'));
    await t.rejects(copy(), /the image first:1, which no registry has, .*the daemon has gone/);
    to.rename = rename;
    await copy();
    t.strictSame(await copied(), ['first:1', 'second:1']);
    t.equal(from.saves.get(first), 1, 'a loaded image is not copied again');
  },
);
