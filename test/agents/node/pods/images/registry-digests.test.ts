/** A Node lists only the digests that a registry knows. */

import t from 'tap';
import { RegistryDigests } from '../../../../../agents/node/pods/images/registry-digests.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { MemoryImages } from '../memory-images.ts';

const never = new AbortController().signal;
const DIGEST = `@sha256:${'a'.repeat(64)}`;

t.test("images: a loaded image is listed without the containerd store's digest", async (t) => {
  const store = new MemoryImages();
  const images = ['loaded', 'pulled'].map((name) => {
    const id = store.add(`${name}:1`, { digests: [name + DIGEST] });
    return { id, names: [name + DIGEST, `${name}:1`], sizeBytes: 1 };
  });
  const digests = new RegistryDigests(store, systemClock);
  const listed = async () =>
    (await digests.filter(images, ['loaded:1', 'pulled:1'], never)).flatMap(({ names }) => names);
  const fail = () => Promise.reject(new Error('the runtime is down'));
  store.hasRegistry = fail;
  t.strictSame(await listed(), ['loaded:1', 'pulled:1']);
  store.hasRegistry = async ({ tags }) => tags.includes('pulled:1');
  t.strictSame(await listed(), ['loaded:1', `pulled${DIGEST}`, 'pulled:1']);
  store.hasRegistry = fail;
  t.strictSame(await listed(), ['loaded:1', `pulled${DIGEST}`, 'pulled:1'], 'it is asked once');
});
