/** The image folder on the real file system, with an image store in memory and virtual time. */

import { appendFile, mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { pack } from 'tar-stream';
import type { NodeAgent } from '../../../../agents/node/common/node-agent.ts';
import { createImageFolderAgent } from '../../../../agents/node/image-folder/image-folder-agent.ts';
import { readLedger } from '../../../../agents/node/image-folder/ledger.ts';
import type { LoadedImages } from '../../../../agents/node/image-folder/ports.ts';
import { testdir } from '../../../support/testdir.ts';
import { FakeNodes, node, TestCluster } from '../../cluster/support.ts';
import { agentDeps } from '../common/agent-deps.ts';
import { conditionOf, untilOnDisk } from '../common/housekeeping.ts';
import { MemoryImages } from '../pods/memory-images.ts';

const { signal } = new AbortController();

function archiveOf(name: string, version = 1): Promise<Buffer> {
  const archive = pack();
  const manifest = [{ Config: 'config.json', RepoTags: [name], Layers: [] }];
  archive.entry(
    { name: 'config.json' },
    JSON.stringify({ name, version, rootfs: { diff_ids: [] } }),
  );
  archive.entry({ name: 'manifest.json' }, JSON.stringify(manifest));
  archive.finalize();
  return buffer(archive as AsyncIterable<Uint8Array>);
}

async function setUp(t: Test) {
  const top = testdir(t, { images: {} });
  const cluster = await TestCluster.start();
  await new FakeNodes(cluster).register(node('n1'));
  const store = new MemoryImages();
  const docker = { loaded: [] as string[], pinned: new Set<string>(), freeBytes: 1e9, refusals: 0 };
  const images: LoadedImages = {
    async load(archive) {
      const names = await store.load(archive, signal);
      docker.loaded.push(...names);
      return names;
    },
    idOf: async (name) => (await store.find(name, signal))?.id,
    pin: async (name) => void docker.pinned.add(name),
    async freeBytes() {
      if (docker.refusals-- > 0) throw new Error('Docker is down');
      return docker.freeBytes;
    },
  };
  const options = { directory: `${top}/images`, ledgerPath: `${top}/data/archives.json` };
  let agent: NodeAgent | undefined;
  t.teardown(() => agent?.stop().then(() => cluster.stop()));
  const until = (what: string, holds: () => unknown) => untilOnDisk(cluster, what, holds);
  return {
    cluster,
    store,
    docker,
    images,
    until,
    top,
    ...options,
    put: async (file: string, content: Promise<Buffer> | Buffer | string) =>
      writeFile(`${top}/images/${file}`, await content),
    untilLoaded: (name: string) =>
      until(name, async () => {
        if (!docker.loaded.includes(name)) return false;
        const id = await images.idOf(name, signal);
        return (await readLedger(options.ledgerPath)).some((entry) => entry.images[0]?.id === id);
      }),
    condition: () => conditionOf(cluster, 'ImageArchiveFailed'),
    async restart(meanwhile?: () => Promise<unknown>) {
      await agent?.stop();
      await meanwhile?.();
      docker.loaded = [];
      agent = createImageFolderAgent({ ...agentDeps(t, cluster, 'n1'), images }, options);
      await agent.start();
    },
  };
}

t.test('image folder: a start reads only what has changed or is missing', async (t) => {
  const { put, restart, untilLoaded, docker, store, images, condition, ledgerPath } =
    await setUp(t);
  for (const name of ['a', 'b', 'c']) await put(`${name}.tar`, archiveOf(`${name}:1`));
  await put('d.tar', archiveOf('d:1'));
  await put('e.tar', archiveOf('e:1'));
  await put('a.tar.part', 'half');
  docker.refusals = 3;
  await restart();
  await untilLoaded('e:1');
  t.same(docker.loaded, ['a:1', 'b:1', 'c:1', 'd:1', 'e:1']);

  await restart(async () => {
    store.add('b:1', { contents: ['a newer image'] });
    await store.remove((await images.idOf('c:1', signal)) ?? '', signal);
    await put('e.tar', archiveOf('e:1', 2));
  });
  await untilLoaded('e:1');
  t.same(docker.loaded, ['c:1', 'e:1']);
  t.same([...docker.pinned], ['a:1', 'd:1']);

  await restart(() => writeFile(ledgerPath, '[{"path": 1'));
  await untilLoaded('e:1');
  t.equal(docker.loaded.length, 5, 'a damaged ledger costs only the reading');
  t.equal(condition(), undefined, 'no file was blamed while Docker was down');
});

t.test('image folder: half a file is reported until its rest arrives', async (t) => {
  const { put, restart, until, untilLoaded, condition, cluster, directory } = await setUp(t);
  const whole = await archiveOf('a:1');
  await put('a.tar', whole.subarray(0, 540));
  await put('b.tar', archiveOf('b:1'));
  await restart();
  await untilLoaded('b:1');
  await until('the event', () => cluster.list('Event').length > 0);
  t.has(cluster.list('Event')[0], { type: 'Warning', reason: 'ImageArchiveFailed' });
  t.match(condition()?.message, /a\.tar is not loaded: .*; copy the whole output/);
  await appendFile(`${directory}/a.tar`, whole.subarray(540));
  await untilLoaded('a:1');
  await until('the end of the fault', () => condition()?.status === 'False');
});

t.test('image folder: what only k3s takes is reported, until a start finds it gone', async (t) => {
  const { put, restart, until, condition, directory } = await setUp(t);
  await put('a.tar.lz4', 'lz4');
  await put('b.txt', 'app:1');
  await put('c.tzst', 'no archive');
  await restart();
  await until('all are named', () => condition()?.message?.includes('nor 2 more'));
  t.match(condition()?.message, /a\.tar\.lz4 .*b\.txt.*c\.tzst.*; unpack it/);
  await restart(() => rm(directory, { recursive: true }));
  await until('the end of the fault', () => condition()?.status === 'False');
});

t.test('image folder: an archive waits for its disk, and for room', async (t) => {
  const { put, restart, until, untilLoaded, condition, docker, directory, top } = await setUp(t);
  await rm(directory, { recursive: true });
  await symlink(`${top}/stick/images`, directory);
  docker.freeBytes = 100;
  await restart();
  await mkdir(`${top}/stick/images`, { recursive: true });
  await put('a.tar', archiveOf('a:1'));
  await until('the refusal', () => condition()?.message?.includes('needs at least 1 MiB'));
  t.same(docker.loaded, []);
  docker.freeBytes = 1e9;
  await untilLoaded('a:1');
});
