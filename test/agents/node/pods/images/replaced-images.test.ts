/**
 * The removal of a replaced image that CRI still lists with the names of the current image, on a
 * fake containerd. `containerd-images.system.test.ts` shows how containerd 1.7 gets into that state.
 */

import { Code, ConnectError } from '@connectrpc/connect';
import t, { type Test } from 'tap';
import { ImagePins } from '../../../../../agents/node/pods/images/pins.ts';
import { removeImage } from '../../../../../agents/node/pods/images/removal.ts';
import {
  ImageService,
  RuntimeService,
} from '../../../../../agents/node/pods/plugins/generated/cri.generated.ts';
import { createContainerdImages } from '../../../../../agents/node/pods/runtime/containerd/containerd-images.ts';
import { Content } from '../../../../../agents/node/pods/runtime/containerd/generated/content.generated.ts';
import { Images } from '../../../../../agents/node/pods/runtime/containerd/generated/images.generated.ts';
import { Introspection } from '../../../../../agents/node/pods/runtime/containerd/generated/introspection.generated.ts';
import { scratch } from '../../../../support/data-dir.ts';
import { serveGrpc } from '../../../../support/grpc-server.ts';

const never = new AbortController().signal;
const [REPLACED, CURRENT] = [`sha256:${'b'.repeat(64)}`, `sha256:${'c'.repeat(64)}`];
const NAMES = ['docker.io/library/app:1', 'docker.io/library/app:latest'];

/** `records` has the names of containerd's records, and `used` the images of its containers. */
async function nodeWithReplacedImage(t: Test) {
  const directory = await scratch(t);
  const socketPath = `${directory}/cri.sock`;
  const records = new Set([CURRENT, ...NAMES]);
  const used: string[] = [];
  const listed = (id: string) => ({ id, repoTags: NAMES });
  const server = await serveGrpc(socketPath, (router) => {
    router.service(RuntimeService, {
      listContainers: () => ({ containers: used.map((imageRef) => ({ imageRef })) }),
    });
    router.service(ImageService, {
      listImages: () => ({ images: [REPLACED, CURRENT].map(listed) }),
      imageStatus({ image }) {
        if (image?.image === REPLACED) return { image: listed(REPLACED) };
        return records.has(image?.image ?? '') ? { image: listed(CURRENT) } : {};
      },
      imageFsInfo: () => ({ imageFilesystems: [{ fsId: { mountpoint: directory } }] }),
    });
    router.service(Introspection, {
      plugins: () => ({ plugins: [{ id: 'overlayfs', exports: { root: directory } }] }),
    });
    router.service(Content, { info: () => ({}) });
    router.service(Images, {
      get({ name }) {
        if (!records.has(name)) throw new ConnectError(name, Code.NotFound);
        return { image: { name, target: { digest: `sha256:${'d'.repeat(64)}` } } };
      },
      delete({ name }) {
        if (!records.delete(name)) throw new ConnectError(name, Code.NotFound);
        return {};
      },
    });
  });
  t.teardown(() => server.close());
  const pins = new ImagePins(`${directory}/pins.json`, async () => [['app:1', CURRENT]]);
  return { store: createContainerdImages({ socketPath }), pins, records, used };
}

t.test('replaced images: a removed one is not found by its id until it returns', async (t) => {
  const { store, records } = await nodeWithReplacedImage(t);
  t.equal(await store.remove(REPLACED, never), 'removed');
  t.equal((await store.find(REPLACED, never))?.id, undefined);
  t.equal((await store.find('app:1', never))?.id, CURRENT);
  records.add(REPLACED);
  t.equal((await store.find(REPLACED, never))?.id, REPLACED);
});

t.test('replaced images: a removal by id leaves the current image pinned', async (t) => {
  const node = await nodeWithReplacedImage(t);
  t.equal(await removeImage(node, REPLACED, never), 'removed');
  const isPinned = await node.pins.read();
  t.same(
    (await node.store.list(never)).filter(isPinned).map(({ id }) => id),
    [CURRENT],
  );
});

t.test('replaced images: a removal by name means the current image', async (t) => {
  const node = await nodeWithReplacedImage(t);
  node.used.push(CURRENT);
  t.equal(await removeImage(node, 'app:1', never), 'in-use');
  t.same([...node.records], [CURRENT, ...NAMES]);
});
