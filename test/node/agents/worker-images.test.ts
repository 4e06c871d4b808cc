import { buffer } from 'node:stream/consumers';
import t from 'tap';
import { putMember, putRecord } from '../../../src/membership/members.ts';
import type { Mesh } from '../../../src/mesh/types.ts';
import { imagesOfReplicas } from '../../../src/node/agents/image-sources.ts';
import {
  serveWorkerImages,
  type WorkerImagesComponents,
} from '../../../src/node/agents/worker-images.ts';
import type { Pod } from '../../../src/resources/generated/kinds.ts';
import { objectKey } from '../../../src/store/keys.ts';
import { withInbox } from '../../support/inbox.ts';
import { createLocalStore } from '../../support/local-store.ts';
import { MemoryNetwork } from '../../support/memory-mesh.ts';
import { pacedClock as clock } from '../../support/paced-clock.ts';

const CARRIED = `shop:fleet-${'a'.repeat(64)}`;
const VARIANTS = ['app:1--linux-arm64', `${CARRIED}--linux-amd64`];
const NAMES = ['app:1', 'private:1', 'static:1', 'private:1--linux-arm64', ...VARIANTS];
const digestOf = (name: string, part: number) =>
  `sha256:${`${NAMES.indexOf(name)}${part}`.repeat(32)}`;
const STORED = NAMES.map((name) => ({
  tags: [name],
  digests: [],
  configId: digestOf(name, 0),
  layers: [digestOf(name, 1)],
}));
const podOf = (image: string, annotations = {}): Pod => ({
  metadata: { name: 'p', annotations },
  spec: { containers: [{ name: 'main', image }] },
});
const PODS = [
  podOf('docker.io/library/app:1'),
  podOf(CARRIED),
  podOf('static:1', { 'kubernetes.io/config.mirror': '' }),
];

/** A replica with these images, and a worker that has these pods. */
async function setUp(trusted: boolean) {
  const network = new MemoryNetwork();
  const store = createLocalStore();
  await putMember(store, { node: 'a', peer: 'a', api: '', addresses: [] });
  const find = (name: string) => STORED.find((one) => [one.configId, ...one.tags].includes(name));
  const spreading = new Set<{ node: string; name: string }>();
  const open = async () => ({ sizeBytes: 1, chunks: ReadableStream.from([Uint8Array.of(7)]) });
  const offer = { id: 'sha256:a', sizeBytes: 1, isHandmade: true, sinceMs: 0 };
  const images = {
    spreading,
    imageStore: { find: async (name: string) => find(name) },
    nodes: {
      offerToPeer: async (name: string) => find(name) && { ...offer, names: find(name)?.tags },
      own: { open },
    },
  } as unknown as WorkerImagesComponents['images'];
  const record = { node: 'w', peer: 'w', api: '', addresses: [], trusted };
  const gateway = { workerOf: () => record, podsOf: () => PODS };
  serveWorkerImages({ ...withInbox(network.start('a')), clock, gateway, images });
  const replicas = imagesOfReplicas({ mesh: network.start('w'), store, clock }, 'worker');
  const { signal } = new AbortController();
  const canRead = (image: string, layerOf = image) =>
    replicas
      .blobsOf('a')
      .open({ image: digestOf(image, 0), digest: digestOf(layerOf, 1), offset: 0 }, signal)
      .then(
        async ({ chunks }) => (await buffer(chunks))[0] === 7,
        () => false,
      );
  /** The images that it is offered, and those that it can read. */
  const reach = async () => {
    const offers = await Promise.all(NAMES.map((name) => replicas.ask(name, signal)));
    const readable = await Promise.all(NAMES.map((name) => canRead(name)));
    return [offers.flat().flatMap(({ names }) => names), NAMES.filter((_, at) => readable[at])];
  };
  return { spreading, canRead, reach, ask: (name: string) => replicas.ask(name, signal) };
}

t.test('worker images: a trusted worker gets every image', async (t) => {
  t.strictSame(await (await setUp(true)).reach(), [NAMES, NAMES]);
});

t.test(
  'worker images: an untrusted worker gets those of its pods, but not of its mirror pods',
  async (t) => {
    const { reach, canRead } = await setUp(false);
    const names = ['app:1', ...VARIANTS];
    t.strictSame(await reach(), [names, names]);
    t.notOk(await canRead('app:1', 'private:1'), "another image's layer");
  },
);

t.test(
  'worker images: an untrusted worker gets an image while it is sent to this worker',
  async (t) => {
    const { reach, spreading } = await setUp(false);
    spreading.add({ node: 'w', name: 'static:1' }).add({ node: 'v', name: 'private:1' });
    const names = ['app:1', 'static:1', ...VARIANTS];
    t.strictSame(await reach(), [names, names]);
  },
);

t.test(
  'worker images: a worker that knows no platform tags gets the variant for x86-64',
  async (t) => {
    const { ask } = await setUp(false);
    t.has(await ask(CARRIED), [{ names: [`${CARRIED}--linux-amd64`] }]);
  },
);

t.test('images: a question does not wait for a replica whose Node is lost', async (t) => {
  const store = createLocalStore();
  for (const node of ['dead', 'live'])
    await putMember(store, { node, peer: node, api: '', addresses: [] });
  const object = { status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } };
  const key = objectKey({ group: '', plural: 'nodes', name: 'dead' });
  await store.transact({ checks: [], operations: [putRecord(key, object)] });
  const deadlines: Record<string, number> = {};
  const request = async (
    peer: string,
    _method: string,
    _body: unknown,
    how: { deadlineMs: number },
  ) => {
    deadlines[peer] = how.deadlineMs;
    return null;
  };
  const mesh = { request } as unknown as Mesh;
  await imagesOfReplicas({ mesh, store, clock }, 'worker').ask(
    'app:1',
    new AbortController().signal,
  );
  t.strictSame(deadlines, { dead: 250, live: 2_500 });
});
