/** Mirrors, peers and garbage collection with a real registry, on Docker's two stores and on containerd. */

import assert from 'node:assert';
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { Readable } from 'node:stream';
import t from 'tap';
import { ImageCollector } from '../../../../../agents/node/pods/images/collector.ts';
import { Images, imageIdOf } from '../../../../../agents/node/pods/images/images.ts';
import { Keyring } from '../../../../../agents/node/pods/images/keyring.ts';
import { type ImagePeers, PeerImages } from '../../../../../agents/node/pods/images/peer-images.ts';
import { removeImage } from '../../../../../agents/node/pods/images/removal.ts';
import { imageDisk } from '../../../../../agents/node/pods/images/store.ts';
import { busyboxImage, readBusybox } from '../../../../../scripts/lib/images.ts';
import { checkDocker } from '../../../../../src/host/doctor/docker-checks.ts';
import { buildImageArchive } from '../../../../../src/lab/image-archive.ts';
import { systemClock as clock } from '../../../../../src/lib/clock.ts';
import { silentLogger as log } from '../../../../../src/lib/logger.ts';
import { seededRandom } from '../../../../../src/lib/random.ts';
import { SANDBOX_IMAGE } from '../../../../../src/resources/core/pod/image-name.ts';
import { OPEN, pushImage, SECURE, startDistribution } from '../../../../support/distribution.ts';
import { layeredImage } from '../../../../support/layered-image.ts';
import { startRegistry } from '../../../../support/registry.ts';
import { testdir } from '../../../../support/testdir.ts';
import { enterOwnNetwork } from '../../../../support/unshared.ts';
import { runSandbox, scriptIn } from '../runtime/requests.ts';
import { pod } from '../support/records.ts';
import { type ImageDaemonName, startImageDaemon } from './image-daemons.ts';
import { tarOf } from './tar-of.ts';

// Daemons, registries and relays share one loopback, which must not be the machine's.
enterOwnNetwork(import.meta.filename);

t.setTimeout(240_000);
const { signal } = new AbortController();
const directory = testdir(t, {});
const path = `${directory}/registries.yaml`;
const configure = (registries: object) =>
  writeFile(path, JSON.stringify(registries), { mode: 0o600 });
const CLOSED = '127.0.0.1:1';
const auth = { username: 'me', password: 'secret-word' };
const client = { cert_file: `${directory}/tls.crt`, key_file: `${directory}/tls.key` };
const tls = { ca_file: `${directory}/tls.crt`, ...client };
/** The digests that were requested from any peer. */
const transferred: string[] = [];

/** The node that each node has as its only peer. */
const partners = new Map<ImageDaemonName, PeerImages>();

async function startNode(daemon: ImageDaemonName) {
  const host = await startImageDaemon(daemon);
  t.teardown(() => host.stop());
  const { runtime, store } = host;
  const other = () => partners.get(daemon) ?? assert.fail('no partner');
  const nodes: ImagePeers = {
    async ask(name) {
      const offer = await partners.get(daemon)?.offerToPeer(name, signal);
      return offer ? [{ ...offer, node: 'other' }] : [];
    },
    blobsOf: () => ({
      open(request) {
        transferred.push(request.digest);
        return other().own.open(request, new AbortController().signal);
      },
    }),
  };
  const disk = async () => ({ capacityBytes: 1e12, availableBytes: 1e12 });
  const deps = { store, nodes, disk, clock, log, random: seededRandom(1), stopping: signal };
  const peers = new PeerImages(deps, `${directory}/blobs/${daemon}`);
  const objects = { configMap: () => undefined, secret: () => undefined, services: () => [] };
  const keyring = new Keyring({ objects, log }, { configPath: `${directory}/absent` });
  const how = { onPull() {}, onProgress() {}, onMissingSecrets() {}, signal };
  const pull = (image: string) =>
    new Images({ runtime, keyring, clock, registries: { path, store } }).ensure(
      pod({}),
      { image, policy: 'Always' },
      how,
    );
  return { daemon, host, runtime, store, peers, pull };
}

const classic = await startNode('machine');
const snapshots = await startNode('testing');
const newest = await startNode('containerd-newest');
const oldest = await startNode('containerd-oldest');
const all = [classic, snapshots, newest, oldest];
await startDistribution(t, directory);
const bearer = await startRegistry(classic.host.netns, {
  port: 5002,
  auth: 'bearer',
  account: 'me:secret-word',
  images: ['team/token:1'],
});
t.teardown(() => bearer.stop());
const LAYER_BYTES = 200_000;
const newLayer = () => tarOf(randomBytes(4).toString('hex'), randomBytes(LAYER_BYTES));
const expireBlobs = () => rm(`${directory}/blobs`, { recursive: true, force: true });
t.beforeEach(() => rm(path, { force: true }));

for (const { daemon, host, runtime, store, peers, pull } of all) {
  t.test(
    `mirrors, ${daemon}: the first endpoint with the image serves it under its own name`,
    async (t) => {
      const digest = await pushImage('hub/app', [await newLayer()]);
      const pinned = await pushImage('hub/pinned', [await newLayer()]);
      const endpoint = [CLOSED, `${OPEN}/v2/empty`, `https://${SECURE}`];
      await configure({
        mirrors: { 'docker.io': { endpoint, rewrite: { '^library/(.*)': 'hub/$1' } } },
        configs: { [SECURE]: { auth, tls } },
      });
      for (const [name, exact] of [
        ['app:1', `app@${digest}`],
        ['app:1', `app@${digest}`],
        [`pinned@${pinned}`, `pinned@${pinned}`],
      ] as const) {
        const outcome = await pull(name);
        t.equal(
          outcome.kind === 'pulled' ? imageIdOf(outcome.image, 'docker') : outcome,
          `docker-pullable://${exact}`,
        );
        t.match(await peers.offer(name, signal), { isHandmade: false });
      }
      t.notMatch(JSON.stringify(await store.list(signal)), 'relay');
      if (runtime.name !== 'docker') return;
      const config = { dockerSocket: host.socketPath, privateRegistry: path };
      t.match(await checkDocker(config, {}), { length: 1, 0: { remedy: /live-restore/ } });
    },
  );

  t.test(`mirrors, ${daemon}: tokens, and the default endpoint without rewrites`, async (t) => {
    const configs = { [bearer.host]: { auth } };
    await configure({ mirrors: { '*': { endpoint: [bearer.host] } }, configs });
    t.match(await pull(`${CLOSED}/team/token:1`), { kind: 'pulled' });
    await configure({ mirrors: { '*': { endpoint: [OPEN], rewrite: { team: 'none' } } }, configs });
    t.match(await pull(`${bearer.host}/team/token:1`), { kind: 'pulled' });
    t.match(await pull(`${CLOSED}/team/token:1`), {
      kind: 'fallback',
      message: /none\/token: .* 404 Not Found \(MANIFEST_UNKNOWN.*; .*connection refused/,
    });
    t.match(await pull(`${bearer.host}/team/token:2`), { kind: 'failed' });
  });
}

t.test('mirrors: a missing authority, client certificate or password is named', async (t) => {
  const pull = async (config: object) => {
    await configure({
      mirrors: { [CLOSED]: { endpoint: [`https://${SECURE}`] } },
      configs: { [SECURE]: config },
    });
    return classic.pull(`${CLOSED}/hub/app:1`);
  };
  for (const [config, message] of [
    [{ auth, tls: client }, /is not trusted: .* unknown authority "CN=registry"/],
    [{ auth, tls: { ca_file: tls.ca_file } }, /alert|ECONNRESET|EPIPE/],
    [{ auth, tls: { ca_file: `${directory}/absent` } }, /tls are unusable.*absent/],
    [{ auth: { ...auth, password: 'wrong' }, tls }, /401 Unauthorized/],
    [{ auht: auth }, /registries.yaml: .* unknown key "auht"/],
  ] as const) {
    t.match(await pull(config), { kind: 'failed', message });
  }
  t.match(await pull({ auth, tls: { ...client, insecure_skip_verify: true } }), { kind: 'pulled' });
});

for (const [from, to] of [
  [classic, snapshots],
  [snapshots, classic],
  [newest, classic],
  [classic, oldest],
] as const) {
  t.test(`peers: from ${from.daemon} to ${to.daemon}, and back`, async (t) => {
    partners.set(from.daemon, to.peers).set(to.daemon, from.peers);
    const pair = `${from.daemon}-to-${to.daemon}`;
    const own = `${pair}:1`;
    const { archive } = await layeredImage(own, [await newLayer()]);
    await from.store.load(Readable.from([archive]), signal);
    t.match(await to.peers.fetch(own, { which: 'sideloaded' }, signal), { kind: 'fetched' });
    const local = await to.store.find(own, signal);
    t.same(local?.tags, [own]);
    t.equal(local?.configId, (await from.store.find(own, signal))?.configId);
    await from.peers.loaded([own], signal);
    t.match(await to.peers.fetch(own, { which: 'any', localId: local?.id }, signal), {
      kind: 'none',
    });

    const base = await newLayer();
    const send = async (sender: typeof from, receiver: typeof to, step: string) => {
      const repository = `${pair}/${step}`;
      const name = `${OPEN}/${repository}:1`;
      const compression = sender !== classic && step === 'second' ? 'zstd' : 'gzip';
      const digest = await pushImage(repository, [base, await newLayer()], compression);
      t.match(await sender.pull(name), { kind: 'pulled' });
      await expireBlobs();
      transferred.length = 0;
      t.same(await receiver.peers.fetch(name, { which: 'sideloaded' }, signal), { kind: 'none' });
      t.has(await receiver.peers.fetch(name, { which: 'any' }, signal), { kind: 'fetched' });
      t.equal(
        (await receiver.runtime.image(name, signal))?.digests[0],
        `${OPEN}/${repository}@${digest}`,
      );
      return name;
    };
    const first = await send(from, to, 'first');
    const second = await send(from, to, 'second');
    t.equal(transferred.length, 2, 'the configuration and the new layer');
    for (const name of [first, second]) {
      await from.store.remove((await from.store.find(name, signal))?.id ?? '', signal);
    }
    await send(to, from, 'third');
    t.equal(transferred.length, 3, 'also the layer that the pull skipped');
  });
}

for (const { daemon, host, runtime, store, peers, pull } of all) {
  t.test(`image GC, ${daemon}: only used and wanted images stay`, async (t) => {
    const { rootDir } = await runtime.info(signal);
    t.ok(
      existsSync(
        `${rootDir}/${daemon === 'machine' ? 'image' : 'io.containerd.content.v1.content'}`,
      ),
    );
    await host.importBusybox('wanted:1');
    await runtime.ensureSandboxImage(SANDBOX_IMAGE, signal);
    const sandbox = await runSandbox(runtime, { hostNetwork: true, hostname: '' });
    await runtime.create(scriptIn(sandbox, 'none', { image: 'app:1' }), signal);
    // One image without a tag, and one that loses its tag.
    await pull(`${OPEN}/bare@${await pushImage('bare', [await newLayer()])}`);
    for (const layer of [await newLayer(), await newLayer()]) {
      await pushImage('moving', [layer]);
      await pull(`${OPEN}/moving:1`);
    }
    const disk = () => imageDisk(runtime, signal);
    const deps = { store, disk, clock, log, recordEvent() {}, async removeOldContainers() {} };
    const collector = new ImageCollector(
      { ...deps, wanted: () => ['wanted:1', SANDBOX_IMAGE] },
      { ageMsMin: 0 },
    );
    const before = await store.list(signal);
    const freed = await collector.collectNow(signal);
    t.equal(freed.images, before.length - 3);
    t.ok(freed.bytes > 3 * LAYER_BYTES, 'at least the three images of this test');
    const left = (await store.list(signal)).map(({ tags }) => tags.toSorted()[0]);
    t.same(left.sort(), ['app:1', SANDBOX_IMAGE, 'wanted:1']);
  });

  t.test(`image GC, ${daemon}: a loaded image stays until its last name is removed`, async (t) => {
    const busybox = await readBusybox();
    const archive = await buildImageArchive([
      busyboxImage('kept:1', busybox, { command: ['kept'] }),
    ]);
    const names = await store.load(Readable.from([archive]), signal);
    await host.tag('kept:1', 'kept:2');
    await peers.loaded([...names, 'kept:2'], signal);
    const { pins } = peers;
    const disk = () => imageDisk(runtime, signal);
    const deps = {
      store,
      pins,
      disk,
      clock,
      log,
      recordEvent() {},
      async removeOldContainers() {},
    };
    const collector = new ImageCollector({ ...deps, wanted: () => [] }, { ageMsMin: 0 });
    t.equal(await removeImage({ store, pins }, 'kept:1', signal), 'removed');
    await collector.collectNow(signal);
    const left = await store.find('kept:2', signal);
    t.same(left?.tags, ['kept:2']);
    t.equal(
      await removeImage({ store, pins }, left?.configId.slice(7, 19) ?? '', signal),
      'removed',
    );
    t.equal(await store.find('kept:2', signal), undefined);
  });
}
