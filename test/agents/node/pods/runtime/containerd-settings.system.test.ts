/** A containerd whose version or settings do not suit the node. */

import { hash } from 'node:crypto';
import { mkdir, readdir, rm, symlink, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { ContainerdRuntime } from '../../../../../agents/node/pods/runtime/containerd/containerd-runtime.ts';
import { unlinkPlugins } from '../../../../../agents/node/pods/runtime/containerd/cri-network.ts';
import { readDaemon } from '../../../../../agents/node/pods/runtime/containerd/daemon.ts';
import { NativeApi } from '../../../../../agents/node/pods/runtime/containerd/images/native-api.ts';
import { RunnableImages } from '../../../../../agents/node/pods/runtime/containerd/images/runnable-image.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { SANDBOX_IMAGE } from '../../../../../src/resources/core/pod/image-name.ts';
import { type ContainerdOptions, startContainerd } from '../../../../support/containerd.ts';
import { until } from '../../../../support/dockerd.ts';
import { ARCHITECTURE, tarOf } from '../../../../support/layered-image.ts';
import { runSandbox, scriptIn } from './requests.ts';

t.setTimeout(120_000);
t.jobs = 3;
const ADAPTER = '../../../../../agents/node/pods/runtime/containerd/containerd-runtime.ts';
const { signal } = new AbortController();

async function start(t: Test, options: ContainerdOptions) {
  const containerd = await startContainerd(options);
  const runtime = new ContainerdRuntime(containerd);
  t.teardown(async () => {
    runtime.cri.close();
    await containerd.stop();
  });
  return { containerd, runtime };
}

t.test('containerd: version 1.6 is refused by name', async (t) => {
  const { runtime } = await start(t, { daemon: 'unsupported' });
  const refusal = { message: /^containerd 1\.6\.\S+ is not supported: install containerd 1\.7/ };
  await t.rejects(runtime.info(signal), refusal);
  await t.rejects(runtime.ensureSandboxImage(SANDBOX_IMAGE, signal), refusal);
});

t.test('containerd: without CRI the error names the setting', async (t) => {
  const configure = (config: string) =>
    `disabled_plugins = ["io.containerd.grpc.v1.cri"]\n${config}`;
  const { runtime } = await start(t, { configure });
  await t.rejects(runtime.info(signal), { message: /remove "cri" from disabled_plugins/ });
});

t.test('containerd: settings that 1.7 would ignore are refused', async (t) => {
  const { containerd, runtime } = await start(t, { daemon: 'oldest' });
  await containerd.importBusybox('busybox:1');
  await runtime.ensureSandboxImage(SANDBOX_IMAGE, signal);
  const request = scriptIn(await runSandbox(runtime), 'id', {
    security: { hasStrictGroups: true },
  });
  await t.rejects(runtime.create(request, signal), { message: /supplementalGroupsPolicy: Strict/ });
  const device = { ...request, security: {}, cdiDevices: ['example.com/gpu=0'] };
  await t.rejects(runtime.create(device, signal), { message: /set enable_cdi = true/ });
  t.equal((await runtime.info(signal)).lacksStrictGroups, true);
});

for (const daemon of ['newest', 'oldest'] as const) {
  t.test(
    `containerd (${daemon}): missing plugins are linked, and the result of ADD is known`,
    async (t) => {
      const configure = (config: string) =>
        config.replace(/bin_dir = .*\n(\s*conf_dir = "(.*)\/net\.d")/, 'bin_dir = "$2/bin"\n$1');
      const { containerd, runtime } = await start(t, { daemon, configure });
      const { network, directory } = containerd;
      await mkdir(join(directory, 'bin'), { recursive: true });
      await symlink('/usr/lib/cni/loopback', join(directory, 'bin/loopback'));
      await runtime.ensureSandboxImage(SANDBOX_IMAGE, signal);
      await runtime.useNetwork(network, signal);
      const { sandboxId } = await runSandbox(runtime);
      t.match((await runtime.inspect(sandboxId, signal))?.cniResult, {
        ips: [{ address: /^10\.244\.7\.\d+\/24$/, gateway: '10.244.7.1' }],
        interfaces: [{ name: /^veth/ }, { name: 'eth0' }],
      });
      await runtime.remove(sandboxId, signal);
      await unlinkPlugins((await readDaemon(runtime.cri, signal)).settings, network.binDirs);
      t.same(await readdir(join(directory, 'bin')), ['loopback'], "the administrator's link stays");
    },
  );
}

t.test('containerd: a sandbox is removed after a power cut emptied its CNI result', async (t) => {
  const { containerd, runtime } = await start(t, { daemon: 'oldest' });
  await runtime.ensureSandboxImage(SANDBOX_IMAGE, signal);
  const { sandboxId } = await runSandbox(runtime);
  await truncate(`/var/lib/cni/results/${containerd.network.name}-${sandboxId}-eth0`);
  await runtime.remove(sandboxId, signal);
  t.equal(await runtime.inspect(sandboxId, signal), undefined);
});

t.test("containerd: no sandbox gets another network than the node's", async (t) => {
  const { containerd, runtime } = await start(t, {});
  const { network } = containerd;
  await t.rejects(runtime.useNetwork({ ...network, confDir: '/etc/other' }, signal), {
    message: `set --cni-conf-dir=${network.confDir}`,
  });
  const stock = join(network.confDir, '10-containerd-net.conflist');
  await writeFile(
    stock,
    JSON.stringify({ cniVersion: '1.0.0', name: 'stock', plugins: [{ type: 'bridge' }] }),
  );
  await until('containerd has loaded the file', 30_000, async () => {
    return (
      (await readDaemon(runtime.cri, signal)).status.info['cniconfig']?.includes('"stock"') ?? false
    );
  });
  // In a process of its own, like a command, which must not exit while the adapter waits.
  const script = `
    const { ContainerdRuntime } = await import('${import.meta.resolve(ADAPTER)}');
    await new ContainerdRuntime({ socketPath: '${containerd.socketPath}' })
      .useNetwork(${JSON.stringify(network)}, new AbortController().signal)
      .catch((error) => console.log(error.message));`;
  const said = await runCommand(process.execPath, ['--input-type=module'], { input: script });
  t.match(said, /network "stock" instead of "skein"/);
  await rm(stock);
  await t.resolves(runtime.useNetwork(network, signal));
});

t.test('containerd: the checkpoint of a container is not restored', async (t) => {
  const { containerd, runtime } = await start(t, {});
  await runtime.ensureSandboxImage(SANDBOX_IMAGE, signal);
  const files: Record<string, string> = { 'oci-layout': '{"imageLayoutVersion":"1.0.0"}' };
  const blob = (type: string, content: object) => {
    const text = JSON.stringify(content).replace('criu', 'cri\\u0075');
    files[`blobs/sha256/${hash('sha256', text)}`] = text;
    const digest = `sha256:${hash('sha256', text)}`;
    return { mediaType: `application/vnd.oci.image.${type}.v1+json`, digest, size: text.length };
  };
  const rootfs = { type: 'layers', diff_ids: [] };
  const config = blob('config', { os: 'linux', architecture: ARCHITECTURE, rootfs });
  const load = async (image: string, annotations: object) => {
    const manifest = blob('manifest', { schemaVersion: 2, config, layers: [], annotations });
    const named = { ...manifest, annotations: { 'io.containerd.image.name': image } };
    files['index.json'] = JSON.stringify({ schemaVersion: 2, manifests: [named] });
    await containerd.ctr(['images', 'import', '--no-unpack', '-'], await tarOf(files));
    await until('CRI shows the image', 30_000, async () =>
      Boolean(await runtime.image(image, signal)),
    );
  };
  const images = new RunnableImages(new NativeApi(runtime.cri, systemClock));
  const [saved, plain] = ['example.test/saved:1', 'example.test/unsaved:1'];
  const refusal = { message: /is the checkpoint of a container/ };
  await load(saved, { 'org.criu.checkpoint.container.name': 'main' });
  const request = scriptIn(await runSandbox(runtime), 'true', { image: saved });
  await t.rejects(runtime.create(request, signal), refusal);

  await load(plain, {});
  t.equal(await images.idOf(plain, signal), config.digest, 'an image with the same id still runs');
  t.equal(await runtime.image(saved, signal), undefined);
  await load(plain, { 'org.criu.checkpoint.container.name': 'again' });
  await t.rejects(images.idOf(plain, signal), refusal, 'a name that has moved is checked again');
});
