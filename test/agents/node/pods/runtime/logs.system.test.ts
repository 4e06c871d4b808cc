/** The logs of real containers, on Docker and on both supported versions of containerd. */

import {
  mkdir,
  readdir,
  readFile,
  readlink,
  rename,
  stat,
  utimes,
  writeFile,
} from 'node:fs/promises';
import { dirname } from 'node:path';
import t, { type Test } from 'tap';
import type { ContainerRuntime } from '../../../../../agents/node/pods/ports.ts';
import { ContainerdRuntime } from '../../../../../agents/node/pods/runtime/containerd/containerd-runtime.ts';
import { createDockerRuntime } from '../../../../../agents/node/pods/runtime/docker/docker-runtime.ts';
import { listLogFiles } from '../../../../../agents/node/pods/runtime/logs/log-files.ts';
import type { LogOptions } from '../../../../../src/contracts/container-streams.ts';
import { exists } from '../../../../../src/lib/missing-files.ts';
import { SANDBOX_IMAGE } from '../../../../../src/resources/core/pod/image-name.ts';
import { startContainerd, type TestContainerd } from '../../../../support/containerd.ts';
import { startDockerd } from '../../../../support/dockerd.ts';
import { enterOwnNetwork } from '../../../../support/unshared.ts';
import { until } from '../../../../support/until.ts';
import { runSandbox, scriptIn } from './requests.ts';

enterOwnNetwork(import.meta.filename);
t.setTimeout(300_000);
// containerd writes its times in the zone of its process.
process.env['TZ'] = 'Asia/Kathmandu';

const never = new AbortController().signal;
const logRotation = { fileMib: 1, files: 3 };
const PAD = 'x'.repeat(400);
/** Writes numbered lines until SIGTERM, in blocks that end in mid-line, and then their number. */
const CHATTY = `
trap 'stop=1' TERM; n=0
while [ -z "$stop" ]; do
  printf '%s ' $n; sleep 0.05; echo ${PAD}; n=$((n+1))
  while [ $((n % 200)) != 0 ]; do echo $n ${PAD}; n=$((n+1)); done
done
echo $n`;

async function bytesOf(log: AsyncIterable<Uint8Array>): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync(log));
}

/** Helpers for the containers of one runtime. Each is in a pod of its own. */
function using(runtime: ContainerRuntime) {
  const inspect = (id: string) => runtime.inspect(id, never);
  const pathOf = async (id: string) => `${(await inspect(id))?.kept?.logPath}`;
  const text = async (id: string, options: LogOptions = {}) =>
    `${await bytesOf(await runtime.logs(id, options, never))}`;
  async function run(script: string) {
    const request = scriptIn(await runSandbox(runtime), script);
    const id = await runtime.create(request, never);
    await runtime.start(id, never);
    return { id, request, path: await pathOf(id) };
  }
  /** Acts as the pod agent until the test ends. */
  function watch(t: Test): void {
    const watching = new AbortController();
    void runtime.watch('suite=conformance', { onConnected() {}, onEvent() {} }, watching.signal);
    t.teardown(() => watching.abort());
  }
  return { inspect, text, run, watch };
}

/** Asserts that the text is the whole output of CHATTY. */
function isWhole(t: Test, text: string): void {
  const lines = text.trimEnd().split('\n');
  t.equal(lines.pop(), `${lines.length}`, 'every line, once');
  t.equal(
    lines.findIndex((line, index) => line !== `${index} ${PAD}`),
    -1,
    'whole, and in their order',
  );
}

function onEveryRuntime(t: Test, runtime: ContainerRuntime, { isPacked = false } = {}): void {
  const { inspect, text, run, watch } = using(runtime);

  t.test('logs: a follower gets every line across rotations', async (t) => {
    watch(t);
    const { id, path } = await run(CHATTY);
    const following = text(id, { follow: true });
    await until(async () => !(await text(id, { limitBytes: 3 })).match(/^(0 x|0 |)$/), 'a drop');
    await runtime.stop(id, 30, never);
    const whole = await following;
    isWhole(t, whole);
    const last = whole.split('\n').slice(-1_501).join('\n');
    t.ok((await text(id, { tailLines: 1_500 })) === last, 'a tail across files');
    const files = await listLogFiles(path);
    t.ok(files.length >= 2 && files.every(({ age }) => age < logRotation.files));
    t.equal(
      files.some((file) => file.isPacked),
      isPacked,
    );
    await runtime.remove(id, never);
    t.notOk(await exists(dirname(path)), 'the files go with the container');
  });

  t.test('logs: a long line stays whole while the other stream writes', async (t) => {
    const piece = 'a'.repeat(24_000);
    const { id } = await run(
      `printf ${piece}; until [ -e /go ]; do sleep 0.05; done
       echo between >&2; until [ -e /on ]; do sleep 0.05; done; echo z`,
    );
    await until(async () => (await text(id)) !== '');
    await runtime.execSync(id, ['touch', '/go'], {}, never);
    await until(async () => (await text(id)).includes('between'));
    await runtime.execSync(id, ['touch', '/on'], {}, never).catch(() => {});
    await text(id, { follow: true });
    t.ok((await text(id)) === `between\n${piece}z\n`);
    t.ok((await text(id, { tailLines: 1 })) === `${piece}z\n`);
    const [stamp = ''] = (await text(id, { timestamps: true })).split(' ');
    t.match(stamp, /\.\d{9}Z$/);
    t.ok(Math.abs(Date.parse(stamp) - Date.now()) < 600_000, 'times are in UTC');
    t.notOk((await inspect(id))?.mayLackLastLines, 'an ordinary exit loses nothing');
  });
}

function onContainerd(t: Test, containerd: TestContainerd, runtime: ContainerdRuntime): void {
  const { text, run, watch } = using(runtime);

  t.test('logs: bytes that are not UTF-8 come back as they were', async (t) => {
    const { id } = await run(String.raw`printf '\377\000\303\n\251'`);
    const bytes = await bytesOf(await runtime.logs(id, { follow: true }, never));
    t.equal(bytes.toString('hex'), 'ff00c30aa9');
  });

  t.test('logs: only a watcher rotates, and it finishes an interrupted rotation', async (t) => {
    const { id, path } = await run(CHATTY);
    const following = text(id, { follow: true });
    await until(async () => (await stat(path)).size > 1.5 * 1024 ** 2);
    t.equal((await listLogFiles(path)).length, 1);
    // Skein has crashed after the rename, and then starts again.
    await rename(path, `${path}.1`);
    const restarted = new ContainerdRuntime({ ...containerd, logRotation });
    using(restarted).watch(t);
    await until(() => exists(`${path}.2`));
    await runtime.stop(id, 30, never);
    isWhole(t, await following);
  });

  t.test('logs: a container that replaces one of the same attempt starts empty', async (t) => {
    const { id, request, path } = await run('echo first');
    await text(id, { follow: true });
    // Removed without Skein, so the files stay.
    await runtime.cri.runtime.removeContainer({ containerId: id });
    await writeFile(`${path}.1`, await readFile(path));
    const second = await runtime.create({ ...request, command: ['echo', 'second'] }, never);
    await runtime.start(second, never);
    t.equal(await text(second, { follow: true }), 'second\n');
    await runtime.remove(second, never);
    t.notOk(await exists(dirname(dirname(path))), "the pod's empty directory is removed");
  });

  t.test('logs: only those of vanished containers are swept, once containerd tells', async (t) => {
    const [vanished, later, living] = [await run('true'), await run('true'), await run('sleep 99')];
    const foreign = `${containerd.logRoot}/pods/of_a_kubelet/app/0.log`;
    await mkdir(dirname(foreign), { recursive: true });
    await writeFile(foreign, 'x');
    await text(vanished.id, { follow: true });
    await runtime.cri.runtime.removeContainer({ containerId: vanished.id });
    await utimes(vanished.path, 1, 1);
    const lost = t.rejects(text(living.id, { follow: true }), { message: /containerd was lost/ });
    await until(async () => (await openFiles()).includes(living.path), 'the follower reads');
    await containerd.restart(async () => {
      watch(t);
      await lost;
      t.ok(await exists(vanished.path), 'nothing is deleted while containerd is down');
    });
    await until(async () => !(await exists(dirname(dirname(vanished.path)))));
    await runtime.cri.runtime.removeContainer({ containerId: later.id });
    await until(async () => !(await exists(later.path)));
    t.same([await exists(living.path), await exists(foreign)], [true, true]);
  });
}

async function openFiles(): Promise<string[]> {
  const names = await readdir('/proc/self/fd');
  return Promise.all(names.map((name) => readlink(`/proc/self/fd/${name}`).catch(() => '')));
}

for (const daemon of ['machine', 'testing'] as const) {
  await t.test(`logs on the ${daemon} Docker`, async (t) => {
    const isPacked = daemon === 'testing';
    const config = { 'log-opts': { compress: `${isPacked}`, 'max-file': '2', 'max-size': '1m' } };
    const dockerd = await startDockerd({ daemon, config });
    t.teardown(() => dockerd.stop());
    await dockerd.importBusybox('busybox:1');
    const runtime = createDockerRuntime({ socketPath: dockerd.socketPath, logRotation });
    await runtime.ensureSandboxImage(SANDBOX_IMAGE, never);
    onEveryRuntime(t, runtime, { isPacked });
  });
}

for (const daemon of ['newest', 'oldest'] as const) {
  await t.test(`logs on the ${daemon} containerd`, async (t) => {
    const containerd = await startContainerd({ daemon, sharesNetwork: true });
    const runtime = new ContainerdRuntime({ ...containerd, logRotation });
    t.teardown(async () => {
      runtime.cri.close();
      await containerd.stop();
    });
    await containerd.importBusybox('busybox:1');
    await runtime.ensureSandboxImage(SANDBOX_IMAGE, never);
    onEveryRuntime(t, runtime);
    onContainerd(t, containerd, runtime);
  });
}
