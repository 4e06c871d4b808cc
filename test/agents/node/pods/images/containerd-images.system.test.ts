/** Images on containerd: the suite of all stores, archives, the sandbox's stand-in, and pulls. */

import assert from 'node:assert';
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import t, { type Test } from 'tap';
import { pack } from 'tar-stream';
import type { ImageStore } from '../../../../../agents/node/pods/images/store.ts';
import type { PullProgress } from '../../../../../agents/node/pods/ports.ts';
import { createContainerdImages } from '../../../../../agents/node/pods/runtime/containerd/containerd-images.ts';
import { ContainerdRuntime } from '../../../../../agents/node/pods/runtime/containerd/containerd-runtime.ts';
import { NativeApi } from '../../../../../agents/node/pods/runtime/containerd/images/native-api.ts';
import { writeContent } from '../../../../../agents/node/pods/runtime/containerd/images/write-content.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { SANDBOX_IMAGE } from '../../../../../src/resources/core/pod/image-name.ts';
import {
  PINNED_SANDBOX_IMAGE,
  startContainerd,
  type TestContainerd,
} from '../../../../support/containerd.ts';
import { until } from '../../../../support/dockerd.ts';
import { ARCHITECTURE, layeredImage } from '../../../../support/layered-image.ts';
import { startRegistry } from '../../../../support/registry.ts';
import { enterOwnNetwork } from '../../../../support/unshared.ts';
import { runSandbox } from '../runtime/requests.ts';
import { storeConformance } from './store-conformance.ts';
import { tarOf } from './tar-of.ts';

type Node = { containerd: TestContainerd; runtime: ContainerdRuntime; store: ImageStore };

enterOwnNetwork(import.meta.filename);
t.setTimeout(240_000);
const { signal } = new AbortController();
const digestOf = (bytes: Buffer) => `sha256:${hash('sha256', bytes)}`;
const json = (value: object) => Buffer.from(JSON.stringify(value));
const OCI = 'application/vnd.oci.image';

for (const daemon of ['newest', 'oldest'] as const) {
  await t.test(`the ${daemon} containerd`, async (t) => {
    const configure = (text: string) =>
      `${text}[plugins."io.containerd.grpc.v1.cri".containerd]\n  discard_unpacked_layers = true\n`;
    const containerd = await startContainerd({ daemon, sharesNetwork: true, configure });
    const runtime = new ContainerdRuntime({ ...containerd, registryAnswerMs: 3_000 });
    t.teardown(async () => {
      runtime.cri.close();
      await containerd.stop();
    });
    const node = { containerd, runtime, store: createContainerdImages(containerd) };
    await storeConformance(t, node.store);
    await t.test('content: a lease keeps a blob that was there before', (t) => checkLease(t, node));
    await t.test('archives: all that Docker loads', (t) => checkArchives(t, node));
    await t.test('names: a short one from ctr works', (t) => checkShortName(t, node));
    await t.test('names: a replaced image takes none with it', (t) => checkReplaced(t, node));
    await t.test('pulls: progress, silence, and discarded layers', (t) => checkPulls(t, node));
    await t.test('sandbox: a stand-in runs, and is shown to nobody', (t) => checkStandIn(t, node));
  });
}

async function checkLease(t: Test, { runtime }: Node): Promise<void> {
  const api = new NativeApi(runtime.cri, systemClock);
  const bytes = [Buffer.from('shared')];
  await writeContent(api, bytes, await api.lease('earlier', signal));
  await api.withLease(signal, async (lease) => {
    const { digest } = await writeContent(api, bytes, lease);
    await api.release({ id: 'earlier', sync: true }, signal);
    t.ok((await api.contentFiles(signal)).fileOf(digest));
  });
}

async function checkArchives(t: Test, { containerd, store, runtime }: Node): Promise<void> {
  const load = (archive: Buffer) => store.load(Readable.from([archive]), signal);
  for (const program of ['gzip', 'bzip2', 'xz']) {
    const { archive } = await layeredImage(`docker.io/library/${program}:1`, [{ file: 'x' }]);
    t.same(await load(execFileSync(program, { input: archive })), [`${program}:1`]);
  }
  const { archive, ids } = await ociLayout(['s390x', ARCHITECTURE], 'team/multi:1');
  t.same(await load(archive), ['team/multi:1']);
  t.match(await runtime.image('team/multi:1', signal), { id: ids[1], architecture: ARCHITECTURE });
  const unnamed = await ociLayout(['riscv64'], 'latest');
  t.same(await load(unnamed.archive), unnamed.ids);

  const whole = (await layeredImage('team/multi:1', [{ file: 'y'.repeat(5_000) }])).archive;
  await t.rejects(load(whole.subarray(0, 3_000)), /cannot be loaded/);
  await t.rejects(load(await tarOf('file')), /neither manifest.json nor index.json/);
  await containerd.restart();
  t.equal((await store.find('team/multi:1', signal))?.id, ids[1], 'a failed load takes no name');
  t.match(await store.find(unnamed.ids[0] ?? '', signal), {
    architecture: 'riscv64',
    tags: { length: 0 },
  });
  t.equal((await containerd.ctr(['leases', 'ls', '--quiet'])).trim(), '');
}

async function checkShortName(t: Test, { containerd, store, runtime }: Node): Promise<void> {
  const holders = async () =>
    (await store.list(signal)).filter(({ tags }) => tags.includes('short:1')).map(({ id }) => id);
  const records = () => containerd.ctr(['images', 'ls', '--quiet']);
  const idOfName = async () => (await runtime.image('short:1', signal))?.id;
  let builds = 0;
  /** Imports an image, by default a new one under the short name, and returns its id. */
  const importShort = async (build = ++builds, name = 'short:1'): Promise<string> => {
    const { archive, ids } = await ociLayout([ARCHITECTURE], name, `build-${build}`);
    await containerd.ctr(['images', 'import', '-'], archive);
    const [id = ''] = ids;
    await until('CRI lists the image', 30_000, async () => (await holders()).includes(id));
    return id;
  };
  const first = await importShort();
  t.match(await records(), /^short:1$/m);
  t.equal(await idOfName(), first);
  t.match(await records(), /^docker.io\/library\/short:1$/m, 'CRI can run only a full name');

  await importShort(builds);
  t.same(
    (await store.find('short:1', signal))?.tags,
    ['short:1'],
    'a repeated import adds no name',
  );

  await importShort();
  const newer = await importShort(++builds, 'docker.io/library/short:1');
  t.equal(await idOfName(), newer, 'a newer full name wins');
  t.same(await holders(), [newer]);
  t.notMatch(await containerd.ctr(['images', 'ls']), /temporary/);

  const [second, third] = [await importShort(), await importShort()];
  t.equal(new Set([first, second, third]).size, 3);
  t.equal(await store.remove(second, signal), 'removed');
  t.equal(await idOfName(), third, 'the latest import has the name');
  t.same(await holders(), [third]);

  await importShort();
  await containerd.importBusybox('other:1');
  const other = (await store.find('other:1', signal))?.id;
  await store.rename('other:1', ['short:1'], signal);
  t.equal(await idOfName(), other, 'the name can move to another image');
  t.same(await holders(), [other]);

  await store.remove(await importShort(), signal);
  t.same(await holders(), []);
  t.notMatch(await records(), /short:1/);
}

/** containerd 1.7 keeps no record of the second of three imports, but CRI lists it with its names. */
async function checkReplaced(t: Test, { containerd, store, runtime }: Node): Promise<void> {
  const names = ['twin:1', 'twin:latest'];
  const listed = async (id: string) => (await store.list(signal)).find((one) => one.id === id);
  const holders = () =>
    Promise.all(names.map(async (name) => (await runtime.image(name, signal))?.id));
  const importAs = async (name: string, build: string): Promise<string> => {
    const { archive, ids } = await ociLayout([ARCHITECTURE], name, build);
    await containerd.ctr(['images', 'import', '-'], archive);
    const [id = ''] = ids;
    await until(
      'CRI lists the name',
      30_000,
      async () => !!(await listed(id))?.tags.includes(name),
    );
    return id;
  };
  const ids = new Set<string>();
  for (const build of ['first', 'middle', 'newest'])
    for (const name of names) ids.add(await importAs(name, build));
  const [, middle = '', newest] = ids;
  // containerd 2 still has the middle image, and names it. On 1.7 the call fails and names nothing.
  const named = await store.rename(middle, ['kept:1'], signal).then(
    () => middle,
    (error: Error) => void t.match(error.message, /no such image/),
  );
  t.equal((await runtime.image('kept:1', signal))?.id, named, 'no other image gets the name');
  t.equal(await store.remove(middle, signal), 'removed');
  t.same(await holders(), [newest, newest]);
  t.equal(await listed(middle), undefined);

  t.equal(await importAs('again:1', 'middle'), middle, 'the removed image can come back');
  t.equal(await store.remove(middle, signal), 'removed');
  t.same(await holders(), [newest, newest]);
  t.equal(await listed(middle), undefined);
  t.notMatch(await containerd.ctr(['images', 'ls', '--quiet']), new RegExp(`again:1|${middle}`));
}

async function checkPulls(t: Test, { containerd, store, runtime }: Node): Promise<void> {
  const images = ['app:1', 'tool:1'];
  const registry = await startRegistry(containerd.netns, {
    port: 5000,
    auth: 'none',
    account: '',
    images,
  });
  t.teardown(() => registry.stop());
  // Passes all on, but never answers for `silent`, and holds the end of a layer until `reported`.
  const reported = Promise.withResolvers<void>();
  const front = createServer(async ({ url = '', method = '' }, response) => {
    if (url.includes('silent')) return;
    const answer = await fetch(`http://${registry.host}${url}`, { method });
    const body = Buffer.from(await answer.arrayBuffer());
    response
      .writeHead(answer.status, Object.fromEntries(answer.headers))
      .write(body.subarray(0, 9));
    if (answer.headers.get('content-type')?.endsWith('gzip')) await reported.promise;
    response.end(body.subarray(9));
  }).listen(0, '127.0.0.1');
  await once(front, 'listening');
  t.teardown(() => front.close().closeAllConnections());
  const host = `127.0.0.1:${(front.address() as AddressInfo).port}`;
  const onProgress = ({ doneBytes, totalBytes }: PullProgress) => {
    if (doneBytes < totalBytes) reported.resolve();
  };
  const name = `${host}/app:1`;
  t.same(await runtime.pull(name, undefined, signal, onProgress), { kind: 'pulled' });
  t.same(await runtime.pull(`${host}/silent:1`, undefined, signal), {
    kind: 'unreachable',
    message: 'the registry did not answer within 3 s',
    answered: false,
  });

  const { id } = (await store.find(name, signal)) ?? assert.fail('absent');
  const files = await buffer((await store.exportFiles(id, {}, signal)).archive);
  // This also runs containerd's garbage collection.
  await store.endExport(id, signal);
  t.match(await store.find(name, signal), { lacksLayers: true });
  t.equal(await runCommand('tar', ['-t'], { input: Readable.from([files]) }), 'app:1\n');

  const tool = `${registry.host}/tool:1`;
  await containerd.ctr(['images', 'pull', '--plain-http', tool]);
  await until('CRI shows it', 10_000, async () => Boolean(await runtime.image(tool, signal)));
  t.match(
    await store.find(tool, signal),
    {
      digests: [`${registry.host}/tool@${registry.digests['tool:1']}`],
      lacksLayers: false,
    },
    'an image that ctr has pulled does not count as sideloaded',
  );
}

async function checkStandIn(t: Test, { containerd, store, runtime }: Node): Promise<void> {
  const idOf = async (image: string) =>
    (await runtime.cri.images.imageStatus({ image: { image } })).image?.id;
  const run = () => runSandbox(runtime, { hostNetwork: true, hostname: '', pid: 'pod' });
  await runtime.ensureSandboxImage(SANDBOX_IMAGE, signal);
  t.ok(await store.find(SANDBOX_IMAGE, signal));
  const standIn = (await idOf(PINNED_SANDBOX_IMAGE)) ?? assert.fail('no stand-in');
  t.equal(await store.find(PINNED_SANDBOX_IMAGE, signal), undefined);
  t.equal(await runtime.image(PINNED_SANDBOX_IMAGE, signal), undefined);
  t.notMatch(JSON.stringify([await store.list(signal), await runtime.images(signal)]), standIn);
  t.equal(await store.remove(standIn, signal), 'in-use');

  const { sandboxId } = await run();
  const pid = (await runtime.inspect(sandboxId, signal))?.pid ?? assert.fail('no sandbox');
  await runCommand('nsenter', [`--target=${pid}`, '--pid', 'sh', '-c', 'sleep 0.1 & sleep 0.1 &']);
  await until(
    'the orphans are reaped',
    10_000,
    async () => (await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8')) === '',
  );
  process.kill(pid, 'SIGTERM');
  await until(
    'the sandbox has ended',
    10_000,
    async () => (await runtime.inspect(sandboxId, signal))?.state === 'exited',
  );

  // The file now names another image than the running containerd uses.
  const path = `${containerd.directory}/config.toml`;
  await writeFile(path, (await readFile(path, 'utf8')).replace(PINNED_SANDBOX_IMAGE, 'other:1'));
  await runtime.removeSandboxStandIn(signal);
  t.equal(await idOf(standIn), undefined);
  await t.rejects(run(), /failed to get sandbox image/);
  await runtime.ensureSandboxImage(SANDBOX_IMAGE, signal);
  t.equal(await idOf(PINNED_SANDBOX_IMAGE), standIn, "containerd's message has named the image");

  const real = await layeredImage(PINNED_SANDBOX_IMAGE, [{ pause: 'real' }]);
  await store.load(Readable.from([real.archive]), signal);
  await runtime.ensureSandboxImage(SANDBOX_IMAGE, signal);
  await runtime.removeSandboxStandIn(signal);
  t.equal(await idOf(PINNED_SANDBOX_IMAGE), real.id, 'a real image is left alone');
  t.equal(await store.remove(real.id, signal), 'in-use');
}

/** An OCI layout with one index, and the ids of that index's images. */
async function ociLayout(architectures: readonly string[], name: string, text = 'oci') {
  const tar = pack();
  const put = (mediaType: string, bytes: Buffer) => {
    tar.entry({ name: `blobs/sha256/${hash('sha256', bytes)}` }, bytes);
    return { mediaType, digest: digestOf(bytes), size: bytes.length };
  };
  const layer = await tarOf(text);
  const layers = [put(`${OCI}.layer.v1.tar+gzip`, gzipSync(layer))];
  const rootfs = { type: 'layers', diff_ids: [digestOf(layer)] };
  const configs = architectures.map((architecture) =>
    put(`${OCI}.config.v1+json`, json({ os: 'linux', architecture, rootfs })),
  );
  const manifests = configs.map((config) =>
    put(`${OCI}.manifest.v1+json`, json({ config, layers })),
  );
  const index = put(`${OCI}.index.v1+json`, json({ manifests }));
  const annotations = { 'org.opencontainers.image.ref.name': name };
  tar.entry({ name: 'oci-layout' }, json({ imageLayoutVersion: '1.0.0' }));
  tar.entry({ name: 'index.json' }, json({ manifests: [{ ...index, annotations }] }));
  tar.finalize();
  return { archive: await buffer(tar), ids: configs.map(({ digest }) => digest) };
}
