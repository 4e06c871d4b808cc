/**
 * Images without a registry: loaded on one host, run on all; with an interrupted link, and a host
 * with corrupt blobs.
 */

import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import type { Test } from 'tap';
import { busyboxImage, readBusybox } from '../../../scripts/lib/images.ts';
import { buildImageArchive } from '../../../src/lab/image-archive.ts';
import type { Pod } from '../../../src/resources/generated/kinds.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { SKEIN } from '../support/program.ts';

const MIB = 1024 ** 2;

/** Runs the command on a host; rejects with its output when it fails. */
async function skein(cluster: TestCluster, host: string, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await cluster.tryOnHost(host, [SKEIN, ...args], 180_000);
  if (code === 0) return stdout;
  throw new Error(`skein ${args.join(' ')} on ${host}: exit ${code}: ${stderr}`);
}

/** The API of node3, which no test partitions. */
const ASKED = { host: 'node3' };

const podsOf = async (cluster: TestCluster, name: string): Promise<readonly Pod[]> => {
  const text = await cluster.kubectl(['get', 'pods', '-l', `app=${name}`, '-o', 'json'], ASKED);
  return (JSON.parse(text) as { items: Pod[] }).items;
};

const running = (cluster: TestCluster, name: string, count: number) =>
  waitFor(`${count} pods of ${name}`, async () => {
    const pods = await podsOf(cluster, name);
    const up = pods.filter(({ status }) => status?.containerStatuses?.[0]?.ready);
    return up.length === count && up;
  });

/** Returns the sizes of a host's blobs, whole and partial ones, by their names. */
async function blobsOn(cluster: TestCluster, host: string): Promise<ReadonlyMap<string, number>> {
  const blobs = `${cluster.directory(host)}/root/var/lib/skein/images/blobs`;
  const sizes = new Map<string, number>();
  for (const name of await readdir(blobs).catch(() => [])) {
    // A partial blob is renamed when it is whole.
    const info = await stat(`${blobs}/${name}`).catch(() => undefined);
    sizes.set(name, info?.size ?? 0);
  }
  return sizes;
}

/** Builds its own images, and cuts node1 off twice. */
export async function imagesSuite(t: Test, cluster: TestCluster): Promise<void> {
  const { hosts } = cluster;
  const directory = await mkdtemp(`${tmpdir()}/skein-e2e-images-`);
  t.teardown(() => rm(directory, { recursive: true }));

  /** Loads an image of this size on one host. */
  async function load(host: string, reference: string, mib: number, flags: string[] = []) {
    const spec = busyboxImage(reference, await readBusybox());
    const files = [...spec.files, { path: 'ballast', content: randomBytes(mib * MIB) }];
    const path = `${directory}/archive.tar`;
    await writeFile(path, await buildImageArchive([{ ...spec, files }]));
    return skein(cluster, host, 'image', 'load', path, ...flags);
  }

  /** Returns one pod on each host except the given ones. */
  const everywhere = (name: string, image: string, except: readonly string[] = []) => `
apiVersion: apps/v1
kind: Deployment
metadata: {name: ${name}}
spec:
  replicas: ${hosts.length - except.length}
  selector: {matchLabels: {app: ${name}}}
  template:
    metadata: {labels: {app: ${name}}}
    spec:
      terminationGracePeriodSeconds: 0
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: ${name}}}}
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - {key: kubernetes.io/hostname, operator: NotIn, values: [none, ${except.join(', ')}]}
      containers: [{name: main, image: '${image}', command: [sleep, '100000']}]
`;

  t.test('images: one that was loaded on a single host runs on all', async (t) => {
    t.match(await load('node1', 'own:1', 50), /loaded own:1/);
    t.match(await skein(cluster, 'node3', 'images', 'own'), /own:1 .* node1$/m);
    await cluster.apply(everywhere('own', 'own:1'));
    const pods = await running(cluster, 'own', hosts.length);
    t.equal(new Set(pods.map(({ spec }) => spec.nodeName)).size, hosts.length);
    const ids = pods.map(({ status }) => status?.containerStatuses?.[0]?.imageID);
    t.equal(new Set(ids).size, 1, 'the same content everywhere');
    t.match(await skein(cluster, 'node3', 'images', 'own'), /own:1 .* all 3$/m);
    const events = await cluster.kubectl(['get', 'events']);
    const pulled = events.match(/Successfully pulled image "own:1".*/g) ?? [];
    t.match(pulled, [/from node/, /from node/]);
    for (const text of pulled) t.comment(text);
  });

  t.test('images: one that is loaded for all is there before any pod', async (t) => {
    t.match(await load('node2', 'soon:1', 1, ['--all-nodes']), /node3 has soon:1/);
    t.match(await skein(cluster, 'node1', 'images', 'soon'), /soon:1 .* all 3$/m);
  });

  t.test('images: loaded ones are pinned on all that have them, until removed', async (t) => {
    const pinned = () => skein(cluster, 'node2', 'images', '--pinned');
    t.match(await pinned(), /own:1 .* all 3\nsoon:1 .* all 3$/m);
    const told = await skein(cluster, 'node3', 'image', 'remove', 'soon:1', 'own:1');
    t.equal(told.match(/removed soon:1/g)?.length, 3);
    t.equal(told.match(/unpinned own:1/g)?.length, 3);
    t.notMatch(await pinned(), /own:1|soon:1/);
    t.notMatch(await skein(cluster, 'node1', 'images'), /soon:1/);
    await t.rejects(skein(cluster, 'node1', 'image', 'remove', 'soon:1'), /no node has soon:1/);
  });

  t.test('images: that of a single pod gets a spare copy where the pod could run', async (t) => {
    await load('node1', 'single:1', 1);
    const preferred = `preferredDuringSchedulingIgnoredDuringExecution:
          - {weight: 100, preference: {matchFields: [{key: metadata.name, operator: In, values: [node1]}]}}`;
    await cluster.apply(
      everywhere('single', 'single:1', ['node2'])
        .replace('replicas: 2', 'replicas: 1')
        .replace('nodeAffinity:', `nodeAffinity:\n          ${preferred}`),
    );
    t.equal((await running(cluster, 'single', 1))[0]?.spec.nodeName, 'node1');
    await waitFor('the spare copy', async () =>
      /single:1 .* node1, node3$/m.test(await skein(cluster, 'node3', 'images', 'single')),
    );
    t.match(await skein(cluster, 'node3', 'images', '--pinned'), /single:1 .* node1$/m);
    await cluster.kubectl(['delete', 'deployment', 'single']);
  });

  t.test('images: a transfer goes on after its link was cut', async (t) => {
    await load('node1', 'large:1', 60);
    const earlier = await blobsOn(cluster, 'node2');
    const arrivedBytes = async () => {
      const blobs = [...(await blobsOn(cluster, 'node2'))].filter(([name]) => !earlier.has(name));
      return Math.max(0, ...blobs.map(([, bytes]) => bytes));
    };
    await cluster.delay('node1', 'node2', 50);
    await cluster.apply(everywhere('large', 'large:1', ['node1', 'node3']));
    await waitFor('a part to be there', async () => (await arrivedBytes()) > 2 * MIB);
    await cluster.isolate('node1');
    await waitFor('node2 to miss node1', async () => {
      const members = (await cluster.status('node2'))?.members;
      return members?.some(({ node, connected }) => node === 'node1' && !connected);
    });
    const before = await arrivedBytes();
    t.ok(before < 60 * MIB, `${before} bytes had arrived when the link was cut`);
    await cluster.heal();
    t.ok((await arrivedBytes()) >= before, 'what was there is kept');
    await running(cluster, 'large', 1);
    const log = await readFile(`${cluster.directory('node2')}/skein.log`, 'utf8');
    t.match(log, /fetched an image from peers/);
  });

  t.test('images: content that a host has changed is refused', async (t) => {
    await load('node1', 'honest:1', 5);
    await cluster.apply(everywhere('honest', 'honest:1', ['node1', 'node3']));
    await running(cluster, 'honest', 1);
    // The blobs that node2 serves are corrupt; node1 has them as well.
    const blobs = `${cluster.directory('node2')}/root/var/lib/skein/images/blobs`;
    for (const name of await readdir(blobs)) {
      const bytes = await readFile(`${blobs}/${name}`);
      bytes[bytes.length - 1] = 255 - (bytes.at(-1) ?? 0);
      await writeFile(`${blobs}/${name}`, bytes);
    }
    await cluster.isolate('node1');
    await cluster.apply(everywhere('honest-too', 'honest:1', ['node1', 'node2']), ASKED);
    await waitFor('node3 to notice', async () => {
      const log = await readFile(`${cluster.directory('node3')}/skein.log`, 'utf8');
      return log.includes('does not match its digest');
    });
    t.not((await podsOf(cluster, 'honest-too'))[0]?.status?.containerStatuses?.[0]?.ready, true);
    await cluster.heal();
    await running(cluster, 'honest-too', 1);
  });
}
