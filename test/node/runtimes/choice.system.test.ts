/** Which runtime a node chooses, and what `skein up` and `skein doctor` say about a containerd. */

import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import t from 'tap';
import { loadConfig } from '../../../src/cli/settings-flags.ts';
import { identify, pauseProcess } from '../../../src/faults/signals.ts';
import {
  checkContainerd,
  checkContainerdRuntime,
} from '../../../src/host/doctor/containerd-checks.ts';
import { checkRuntimeProxy } from '../../../src/host/doctor/proxy-checks.ts';
import { runtimeServiceOf } from '../../../src/host/hung-runtime/runtime-service.ts';
import { recordRuntime, withChosenRuntime } from '../../../src/host/runtime-choice.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { findListener } from '../../../src/lib/linux/socket-owner.ts';
import { CONTAINERD_SOCKET } from '../../../src/settings/runtime-settings.ts';
import { startContainerd } from '../../support/containerd.ts';
import { enterOwnMachine, lastLine, TestNode } from './machine.ts';

enterOwnMachine(import.meta.filename);
t.setTimeout(0);

const newDirectory = () => mkdtemp('/run/node-');

async function choose(dataDir: string, flags: object = {}): Promise<string> {
  const { config, given } = await loadConfig({ dataDir, advertiseAddress: '127.0.0.1', ...flags });
  return (await withChosenRuntime(config, given)).containerRuntimeEndpoint;
}

await t.test('runtime choice: only a new node without Docker takes containerd', async (t) => {
  const dataDir = await newDirectory();
  await mkdir('/run/containerd');
  await writeFile(CONTAINERD_SOCKET, '');
  t.equal(await choose(dataDir), 'docker', 'Docker is installed, but has not started');
  await runCommand('mount', ['-t', 'tmpfs', 'tmpfs', '/usr/sbin']);
  t.teardown(() => runCommand('umount', ['/usr/sbin']));
  t.equal(await choose(dataDir), CONTAINERD_SOCKET);
  t.equal(await choose(dataDir, { dockerSocket: '/run/other.sock' }), 'docker');
  await rm(CONTAINERD_SOCKET);
  t.equal(await choose(dataDir), CONTAINERD_SOCKET, 'containerd has not started');
  await writeFile(`${dataDir}/cluster.json`, '');
  await writeFile(`${dataDir}/host-changes.json`, '{"settings":{"cgroupRoot":"/"}}');
  t.equal(await choose(dataDir), 'docker', 'a node of release 0.5.0');
});

await t.test('runtime choice: the record holds until the setting names another', async (t) => {
  const dataDir = await newDirectory();
  await recordRuntime(dataDir, '/run/c.sock');
  await mkdir(`${dataDir}/pods`);
  t.equal(await choose(dataDir), '/run/c.sock');
  t.equal(await choose(dataDir, { containerRuntimeEndpoint: 'docker' }), 'docker');
  await writeFile(`${dataDir}/container-runtime`, 'podman\n');
  await t.rejects(choose(dataDir), { code: 'data-damaged', message: /container-runtime does not/ });
});

await t.test("runtime choice: k3s's key, which 0.5.0 ignored, moves no node", async (t) => {
  const dataDir = await newDirectory();
  const config = `${dataDir}.yaml`;
  await writeFile(config, 'container-runtime-endpoint: unix:///run/c.sock\n');
  t.equal(await choose(dataDir, { config }), '/run/c.sock', 'a new node');
  await mkdir(`${dataDir}/pods`);
  t.equal(await choose(dataDir, { config }), 'docker');
  const { warnings } = await loadConfig({ dataDir, config, advertiseAddress: '127.0.0.1' });
  t.match(warnings, [/no effect on a node that has used Docker.*containerRuntimeEndpoint/]);
  await writeFile(config, 'containerRuntimeEndpoint: unix:///run/c.sock\n');
  t.equal(await choose(dataDir, { config }), '/run/c.sock');
});

await t.test('containerd: an unsupported one is refused by name', async (t) => {
  const withoutCri = (text: string) => `disabled_plugins = ["io.containerd.grpc.v1.cri"]\n${text}`;
  for (const [options, problem, remedy] of [
    [{ daemon: 'unsupported' }, /containerd 1\.6\S* is not supported/, /install containerd 1\.7/],
    [{ daemon: 'oldest', configure: withoutCri }, /does not serve CRI/, /disabled_plugins/],
  ] as const) {
    const { socketPath, directory, stop } = await started(options);
    const node = new TestNode(directory, [`--container-runtime-endpoint=${socketPath}`]);
    const { code, err } = await node.run('up');
    const findings = await checkContainerd(socketPath, directory);
    await stop();
    t.match([code, lastLine(err)], [1, problem]);
    t.match(findings, { length: 1, 0: { level: 'error', detail: problem, remedy } });
  }
});

async function started(options: Parameters<typeof startContainerd>[0]) {
  const daemon = await startContainerd({ ...options, sharesNetwork: true });
  const { socketPath, directory, network } = daemon;
  return { socketPath, directory, network, stop: () => daemon.stop() };
}

await t.test('containerd: its settings, its proxy and a hang are noticed', async (t) => {
  process.env['https_proxy'] = 'http://user:secret@127.0.0.1:1';
  const { socketPath, network, stop } = await started({});
  delete process.env['https_proxy'];
  t.teardown(stop);
  const runtime = { name: 'containerd', socketPath } as const;
  t.match(await checkContainerd(socketPath, network.confDir), [
    { level: 'ok', detail: /version 2/ },
  ]);
  t.match(await checkContainerd(socketPath, '/run/elsewhere'), [
    { level: 'error', remedy: `--cni-conf-dir=${network.confDir}` },
  ]);
  t.match(await checkContainerdRuntime(socketPath), [{ level: 'ok', detail: /starts containers/ }]);
  t.match(await checkRuntimeProxy(runtime, { noProxy: [] }), [
    { detail: 'https-proxy is 127.0.0.1:1 in containerd, and not set in Skein' },
  ]);

  const { isSilent } = runtimeServiceOf(runtime);
  t.equal(await isSilent(new AbortController().signal), false);
  const proc = await findListener('containerd', socketPath);
  const pid = Number.parseInt(await readFile(`${proc}/stat`, 'utf8'), 10);
  await pauseProcess(await identify(pid));
  const wasSilent = await isSilent(AbortSignal.timeout(500));
  process.kill(pid, 'SIGCONT');
  t.equal(wasSilent, true);
});
