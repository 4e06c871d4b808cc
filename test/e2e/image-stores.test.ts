/** A node with Docker's containerd image store, beside one with the classic store. */

import { writeFile } from 'node:fs/promises';
import t from 'tap';
import { busyboxImage, readBusybox } from '../../scripts/lib/images.ts';
import { buildImageArchive } from '../../src/lab/image-archive.ts';
import { DEBIAN_TESTING } from '../support/dockerd.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

t.setTimeout(0);
const cluster = await TestCluster.start(t, {
  name: 'image-stores',
  nodes: 2,
  images: false,
  dockerds: { node2: `${DEBIAN_TESTING}/dockerd` },
  containerdStores: ['node2'],
});
const directory = cluster.directory('node2');
await cluster.stopHost('node2');
await cluster.startHost('node2', [`--private-registry=${directory}/registries.yaml`]);

function run(name: string, nodeName: string, image: string): Promise<string> {
  const containers = [{ name: 'main', image, command: ['cat', '/origin'] }];
  const spec = {
    nodeName,
    containers,
    restartPolicy: 'Never',
    tolerations: [{ operator: 'Exists' }],
  };
  return cluster.apply(JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec }));
}

t.test('image stores: an image of either node runs on the other', async (t) => {
  t.match(await cluster.onHost('node2', ['docker', 'info']), /io.containerd.snapshotter/);
  for (const [from, to] of [
    ['node1', 'node2'],
    ['node2', 'node1'],
  ] as const) {
    const image = busyboxImage(`${from}:1`, await readBusybox());
    const files = [...image.files, { path: 'origin', content: from }];
    await writeFile(`${directory}/image.tar`, await buildImageArchive([{ ...image, files }]));
    await cluster.onHost(from, ['docker', 'load', '--input', `${directory}/image.tar`]);
    await run(from, to, `${from}:1`);
    t.equal(
      await waitFor('its log', async () => (await cluster.kubectl(['logs', from])) || false),
      from,
    );
  }
  t.match(
    await cluster.onHost('node2', [SKEIN, 'images', 'node']),
    /node1:1 .* all 2\nnode2:1 .* all 2/,
  );
});

t.test(
  'registries.yaml: a running node reads it, and a pod tells why each endpoint failed',
  async (t) => {
    await writeFile(`${directory}/registries.yaml`, 'mirrors: {"*": {endpoint: ["127.0.0.1:2"]}}');
    await run('mirrored', 'node2', '127.0.0.1:1/app:1');
    const event = await waitFor(
      'the pull to fail',
      async () => /Failed to pull image "127.*/.exec(await cluster.kubectl(['get', 'events']))?.[0],
    );
    t.match(event, /http:\/\/127.0.0.1:2\/v2\/app: .*ECONNREFUSED.*; .*127.0.0.1:1/);
  },
);
