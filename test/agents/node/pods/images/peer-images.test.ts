/** Images between nodes whose stores are in memory and whose links break, lie and are slow as told. */

import { randomBytes } from 'node:crypto';
import { readdir, rename, rm, symlink, writeFile } from 'node:fs/promises';
import t from 'tap';
import { ImageCollector } from '../../../../../agents/node/pods/images/collector.ts';
import { Images } from '../../../../../agents/node/pods/images/images.ts';
import type { Keyring } from '../../../../../agents/node/pods/images/keyring.ts';
import { removeImage } from '../../../../../agents/node/pods/images/removal.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { until } from '../../../../support/dockerd.ts';
import { ARCHITECTURE } from '../../../../support/layered-image.ts';
import { OTHER_ARCHITECTURE as OTHER } from '../../../../support/platform-archives.ts';
import { pod } from '../support/records.ts';
import { Cluster, type Node } from './peer-cluster.ts';

const never = new AbortController().signal;
const KB = 1024;

const any = { which: 'any' } as const;

t.test(
  'images of nodes: one that is elsewhere comes with its name, and can be had from here',
  async (t) => {
    const cluster = new Cluster(t);
    const [a, b, c] = [cluster.add('a'), cluster.add('b'), cluster.add('c')];
    const id = a.store.add('app:1', { contents: [randomBytes(300 * KB), 'top'] });
    const progress: number[] = [];
    const onProgress = ({ doneBytes }: { doneBytes: number }) => void progress.push(doneBytes);
    t.match(await b.images.fetch('app:1', { ...any, onProgress }, never), { from: 'a', id });
    t.match(await b.store.find('app:1', never), { id, tags: ['app:1'] });
    t.ok(progress.length > 2 && (progress.at(-1) ?? 0) >= 300 * KB);
    a.isAway = true;
    t.match(await c.images.fetch('app:1', any, never), { from: 'b', id });
    t.equal(b.store.saves.size, 0, 'what came is passed on as it came');
  },
);

t.test('images of nodes: pods that want the same cause one transfer', async (t) => {
  const cluster = new Cluster(t);
  const [a, b] = [cluster.add('a'), cluster.add('b')];
  const id = a.store.add('app:1', { contents: ['base', 'top'] });
  const all = await Promise.all(
    Array.from({ length: 5 }, () => b.images.fetch('app:1', any, never)),
  );
  t.ok(all.every(({ kind }) => kind === 'fetched'));
  t.equal(a.served.length, 3, 'the configuration and two layers');
  t.equal(a.store.saves.get(id), 1);
});

t.test(
  'images of nodes: layers come from several at once, and those that are here do not',
  async (t) => {
    const cluster = new Cluster(t);
    const [a, b, c] = [cluster.add('a'), cluster.add('b'), cluster.add('c')];
    const contents = Array.from({ length: 8 }, () => randomBytes(200 * KB));
    for (const { store } of [a, b]) store.add('app:1', { contents });
    c.store.add('base:1', { contents: contents.slice(0, 2) });
    t.match(await c.images.fetch('app:1', any, never), { kind: 'fetched' });
    const { layers = [] } = (await c.store.find('app:1', never)) ?? {};
    const served = [...a.served, ...b.served].map(({ digest }) => digest);
    t.equal(served.length, 7);
    t.notOk(served.includes(layers[0] ?? '') || served.includes(layers[1] ?? ''));
    // The less busy node is asked, so the shares depend on which reads end first.
    for (const node of [a, b]) t.ok(node.served.some(({ digest }) => layers.includes(digest)));
  },
);

t.test('images of nodes: a transfer that is cut goes on where it was', async (t) => {
  const cluster = new Cluster(t);
  const [a, b] = [cluster.add('a'), cluster.add('b')];
  a.store.add('app:1', { contents: [randomBytes(1000 * KB)] });
  a.cutAfterBytes = 400 * KB;
  t.match(await b.images.fetch('app:1', any, never), { kind: 'fetched' });
  t.same(
    a.served.slice(1).map(({ offset }) => offset),
    [0, 400 * KB, 800 * KB],
  );
});

t.test('images of nodes: also after a restart, and from another node', async (t) => {
  const cluster = new Cluster(t);
  const [a, b, c] = [cluster.add('a'), cluster.add('b'), cluster.add('c')];
  for (const { store } of [a, b]) store.add('app:1', { contents: [Buffer.alloc(1000 * KB, 7)] });
  b.isAway = true;
  a.cutAfterBytes = 600 * KB;
  a.leavesAtCut = true;
  const interrupted = c.images.fetch('app:1', any, never);
  await until('the first part is here', 5_000, () => a.isAway);
  await until('the part is on disk', 5_000, async () => {
    return (await readdir(`${c.directory}/blobs`)).some((name) => name.endsWith('.part'));
  });
  b.isAway = false;
  const again = cluster.add('c', c.directory);
  t.match(await interrupted, { kind: 'fetched' });
  t.match(await again.images.fetch('app:1', any, never), { kind: 'fetched' });
  const offsets = b.served.map(({ offset }) => offset);
  t.ok(offsets.length === 1 && (offsets[0] ?? 0) > 0, `offsets ${offsets}`);
});

t.test('images of nodes: false content is refused, and so is who sent it', async (t) => {
  const cluster = new Cluster(t);
  const [a, b, c] = [cluster.add('a'), cluster.add('b'), cluster.add('c')];
  const contents = [randomBytes(300 * KB), randomBytes(300 * KB)];
  for (const { store } of [a, b]) store.add('app:1', { contents });
  a.isFalse = true;
  t.match(await c.images.fetch('app:1', any, never), { kind: 'fetched', from: 'b' });
  const asked = a.served.length;
  a.store.add('other:1');
  t.match(await c.images.fetch('other:1', any, never), { kind: 'none' }, 'not asked again');
  t.equal(a.served.length, asked);
});

t.test('images of nodes: a liar that breaks off is found among honest ones', async (t) => {
  const cluster = new Cluster(t);
  const [a, b, c] = [cluster.add('a'), cluster.add('b'), cluster.add('c')];
  for (const { store } of [a, b]) store.add('app:1', { contents: [randomBytes(1000 * KB)] });
  const content = randomBytes(1000 * KB);
  for (const { store } of [a, b]) store.add('app:2', { contents: [content] });
  Object.assign(a, { isFalse: true, cutAfterBytes: 300 * KB });
  t.match(await c.images.fetch('app:2', any, never), { kind: 'fetched' });
  t.match(await c.store.find('app:2', never), { tags: ['app:2'] });
});

t.test(
  'images of nodes: a name means what got it last, wherever old ones arrive late',
  async (t) => {
    const cluster = new Cluster(t);
    const [a, b, c] = [cluster.add('a'), cluster.add('b'), cluster.add('c')];
    const old = a.store.add('app:latest', { contents: ['old'] });
    await a.images.loaded(['app:latest'], never);
    await new Promise((resolve) => setTimeout(resolve, 5));
    const fresh = c.store.add('app:latest', { contents: ['new'] });
    await c.images.loaded(['app:latest'], never);
    c.isAway = true;
    t.match(await b.images.fetch('app', any, never), { id: old });
    c.isAway = false;
    t.match(await b.images.fetch('app', { ...any, localId: old }, never), { id: fresh });
    t.match(await b.images.fetch('app', { ...any, localId: fresh }, never), { kind: 'none' });
    t.match(await b.store.find('app:latest', never), { id: fresh });
  },
);

t.test('images of nodes: an image that is loaded in 1970 still replaces the former', async (t) => {
  const cluster = new Cluster(t);
  const [a, b] = [cluster.add('a'), cluster.add('b')];
  const old = a.store.add('app:latest', { contents: ['old'] });
  await a.images.loaded(['app:latest'], never);
  b.wallMs = 5000;
  const fresh = b.store.add('app:latest', { contents: ['new'] });
  await b.images.loaded(['app:latest'], never);
  t.match(await a.images.fetch('app', { ...any, localId: old }, never), { id: fresh });
});

t.test(
  'images of nodes: what a registry gave keeps its digest, and is told from what is handmade',
  async (t) => {
    const cluster = new Cluster(t);
    const [a, b, c] = [cluster.add('a'), cluster.add('b'), cluster.add('c')];
    const digest = `r.example/app@sha256:${'b'.repeat(64)}`;
    const id = a.store.add('r.example/app:1', { digests: [digest] });
    const sideloaded = { which: 'sideloaded' } as const;
    t.match(await b.images.fetch('r.example/app:1', sideloaded, never), { kind: 'none' });
    t.match(await b.images.fetch('r.example/app:1', any, never), { id });
    a.isAway = true;
    t.match(await c.images.fetch('r.example/app:1', sideloaded, never), { kind: 'none' });
    t.match(await c.images.fetch(digest, any, never), { id, from: 'b' });
    t.match(await c.store.list(never), [{ tags: [`r.example/app:sha256-${'b'.repeat(64)}`] }]);
  },
);

t.test('images of nodes: without any that has it there is nothing', async (t) => {
  const cluster = new Cluster(t);
  const b = cluster.add('b');
  t.same(await b.images.fetch('app:1', any, never), { kind: 'none' });
});

t.test('images of nodes: what is here stays unless another one is known to be newer', async (t) => {
  const cluster = new Cluster(t);
  const [a, b] = [cluster.add('a'), cluster.add('b')];
  a.store.add('app:latest', { contents: ['one'] });
  const localId = b.store.add('app:latest', { contents: ['two'] });
  t.match(await b.images.fetch('app', { ...any, localId }, never), { kind: 'none' });
  await a.images.loaded(['app:latest'], never);
  t.match(await b.images.fetch('app', { ...any, localId }, never), { kind: 'fetched' });
  const moved = b.store.add('app:latest', { contents: ['three'] });
  t.match(await b.images.fetch('app', { ...any, localId: moved }, never), { kind: 'none' });
  t.match(await a.images.fetch('app', { ...any, localId: 'x' }, never), { id: moved });
});

/** Collects as under DiskPressure; returns the names that are left, or `<none>`. */
async function afterPressure({ store, images }: Node): Promise<string[]> {
  const disk = async () => ({ capacityBytes: 1, availableBytes: 0 });
  const idle = { wanted: () => [], recordEvent() {}, async removeOldContainers() {} };
  const deps = { store, pins: images.pins, disk, clock: systemClock, log: silentLogger, ...idle };
  await new ImageCollector(deps, { ageMsMin: 0 }).collectNow(never);
  return (await store.list(never))
    .flatMap(({ tags }) => (tags.length > 0 ? tags : '<none>'))
    .sort();
}

t.test('pins: a loaded image and its copies outlast disk pressure and restarts', async (t) => {
  const cluster = new Cluster(t);
  const [a, b, c] = [cluster.add('a'), cluster.add('b'), cluster.add('c')];
  for (const name of ['app:1', 'built:1']) a.store.add(name);
  c.store.add('app:1');
  await a.images.loaded(['app:1'], never);
  for (const name of ['app:1', 'built:1']) await b.images.fetch(name, any, never);
  await c.images.adoptPin('app:1', never);
  for (const name of ['a', 'b', 'c'])
    t.same(await afterPressure(cluster.add(name)), ['app:1'], name);
});

t.test('pins: an image that lost its name to a newer one is collected', async (t) => {
  const a = new Cluster(t).add('a');
  for (const content of ['old', 'new']) {
    a.store.add('app:latest', { contents: [content] });
    await a.images.loaded(['app'], never);
  }
  await a.images.loaded([a.store.add('nameless', { tags: [] })], never);
  t.same(await afterPressure(a), ['<none>', 'app:latest']);
});

t.test('pins: what a release without pins loaded is pinned, but no pulled image', async (t) => {
  const cluster = new Cluster(t);
  const a = cluster.add('a');
  a.store.add('docker.io/library/app:1');
  a.store.add('docker.io/library/web:1', { digests: [`web@sha256:${'a'.repeat(64)}`] });
  await a.images.loaded(['docker.io/library/app:1', 'docker.io/library/web:1'], never);
  await rm(`${a.directory}/pins.json`);
  t.same(await afterPressure(cluster.add('a')), ['docker.io/library/app:1']);
});

t.test('pins: a file that cannot be read is kept, and a damaged one replaced', async (t) => {
  const cluster = new Cluster(t);
  const a = cluster.add('a');
  a.store.add('web:1', { digests: [`web@sha256:${'a'.repeat(64)}`] });
  await a.images.loaded(['web:1'], never);
  const [path, aside] = [`${a.directory}/pins.json`, `${a.directory}/aside`];
  await rename(path, aside);
  await symlink(path, path);
  const restarted = cluster.add('a');
  await t.rejects(restarted.images.pins.read(), { code: 'ELOOP' });
  await rename(aside, path);
  t.same(await afterPressure(restarted), ['web:1']);
  await writeFile(path, '[["web');
  t.same(await afterPressure(cluster.add('a')), []);
});

t.test('pins: a removal takes one name or the image, and unpins one in use', async (t) => {
  const cluster = new Cluster(t);
  const { store, images } = cluster.add('a');
  const remove = (name: string) => removeImage({ store, pins: images.pins }, name, never);
  store.add('app', { tags: ['app:1', 'app:stable'] });
  const [busy, byId] = [store.add('busy:1'), store.add('other:1')];
  await images.loaded(['app:1', 'app:stable', 'busy:1', 'other:1'], never);
  store.used.add(busy);
  t.equal(await remove('docker.io/library/app:1'), 'removed');
  t.equal(await remove('app:1'), 'absent');
  t.equal(await remove(byId.slice(7, 19)), 'removed');
  t.equal(await remove('busy:1'), 'in-use');
  t.equal((await store.list(never)).length, 2);
  store.used.clear();
  t.same(await afterPressure(cluster.add('a')), ['app:stable']);
});

t.test(
  'pins: an image in use keeps all its names, and the tag of a digest is no name',
  async (t) => {
    const { store, images } = new Cluster(t).add('a');
    const remove = (name: string) => removeImage({ store, pins: images.pins }, name, never);
    store.used.add(store.add('busy', { tags: ['busy:1', 'busy:stable'] }));
    store.add('app', { tags: ['app:1', `app:sha256-${'a'.repeat(64)}`] });
    t.same([await remove('busy:1'), await remove('app:1')], ['in-use', 'removed']);
    t.same(
      (await store.list(never)).map(({ tags }) => tags),
      [['busy:1', 'busy:stable']],
    );
  },
);

t.test('pins: a removal by id unpins every name of an image in use', async (t) => {
  const cluster = new Cluster(t);
  const { store, images } = cluster.add('a');
  const id = store.add('app', { tags: ['app:1', 'app:stable'] });
  await images.loaded(['app:1', 'app:stable'], never);
  store.used.add(id);
  t.equal(await removeImage({ store, pins: images.pins }, id.slice(7, 19), never), 'in-use');
  store.used.clear();
  t.strictSame(await afterPressure(cluster.add('a')), []);
});

for (const isOld of [false, true]) {
  t.test(
    `images of nodes: another architecture's is not taken${isOld ? ', from 0.4.0' : ''}`,
    async (t) => {
      const cluster = new Cluster(t);
      const [a, b] = [cluster.add('a'), cluster.add('b')];
      a.isOld = isOld;
      const foreign = a.store.add('app:1', { architecture: OTHER });
      await a.images.loaded(['app:1'], never);
      const message = `on a is built for ${OTHER}, and this node is ${ARCHITECTURE}`;
      t.match(await b.images.fetch('app:1', any, never), { kind: 'foreign', message });
      t.strictSame(await b.store.list(never), []);
      t.equal(a.served.length, isOld ? 1 : 0, 'at most its configuration has crossed');
      const own = cluster.add('c').store.add('app:1');
      t.match(
        await cluster.add('d').images.fetch('app:1', any, never),
        { id: own },
        'though older',
      );
      const held = await b.images.fetch('app:1', { ...any, anyArchitecture: true }, never);
      t.match(held, { id: foreign });
    },
  );
}

t.test("images of nodes: a volume gets this machine's variant, or else any", async (t) => {
  const cluster = new Cluster(t);
  const a = cluster.add('a');
  const mountOn = async ({ store, images: nodes }: Node) => {
    const runtime = {
      name: 'docker' as const,
      image: async (name: string) => {
        const found = await store.find(name, never);
        return found && { ...found, user: '' };
      },
      pull: async () => ({ kind: 'refused', message: 'manifest unknown' }) as const,
      info: () => Promise.reject(new Error('only a node with a proxy asks')),
    };
    const keyring = { keysFor: async () => ({ auths: [], missing: [] }) } as unknown as Keyring;
    const volumes = [{ name: 'model', image: { reference: 'app:1' } }];
    return new Images({ runtime, keyring, nodes, clock: systemClock }).ensure(
      { ...pod(), spec: { containers: [], volumes } },
      { image: 'app:1', policy: 'IfNotPresent' },
      { onPull() {}, onProgress() {}, onMissingSecrets() {}, signal: never },
    );
  };
  const foreign = a.store.add('app:1', { architecture: OTHER });
  await a.images.loaded(['app:1'], never);
  t.has(await mountOn(cluster.add('b')), { image: { id: foreign } });
  const own = a.store.add(`app:1--linux-${ARCHITECTURE}`);
  t.has(await mountOn(cluster.add('c')), { image: { id: own } }, 'though older');
});

t.test('images of nodes: a platform tag serves its name, and goes with it', async (t) => {
  const cluster = new Cluster(t);
  const [a, b] = [cluster.add('a'), cluster.add('b')];
  a.store.add('app:1', { architecture: OTHER });
  const id = a.store.add(`app:1--linux-${ARCHITECTURE}`);
  t.match(await b.images.fetch('app:1', { which: 'sideloaded' }, never), { id });
  t.match(await b.store.list(never), [{ id, tags: ['app:1'] }]);
  t.equal(await removeImage({ store: a.store, pins: a.images.pins }, 'app:1', never), 'removed');
  t.strictSame(await a.store.list(never), []);
});
