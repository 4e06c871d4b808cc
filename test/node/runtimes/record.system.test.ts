/** What a start and a reset make of the record of the runtime, while no runtime answers. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, writeFile } from 'node:fs/promises';
import t from 'tap';
import { BUILT_IN_FILE } from '../../../agents/node/network/cni.ts';
import { loadConfig } from '../../../src/cli/settings-flags.ts';
import { dataPaths } from '../../../src/data-directory/data-dir.ts';
import { type ResetOptions, resetNode } from '../../../src/host/reset.ts';
import { recordRuntime } from '../../../src/host/runtime-choice.ts';
import { requirePodsRemoved } from '../../../src/host/stray-pods.ts';
import { silentLogger as log } from '../../../src/lib/logger.ts';
import { settleRuntime } from '../../../src/node/runtime-change/settle-runtime.ts';
import { enterOwnMachine } from './machine.ts';

enterOwnMachine(import.meta.filename);
t.setTimeout(0);

/** As release 0.5.0 writes it. */
const DOWNGRADED = '{"settings":{}}';

/** A node that has recorded a containerd. Its settings name Docker. */
async function setUp({ hasPods = true } = {}) {
  const directory = await mkdtemp('/run/node-');
  const paths = dataPaths(`${directory}/data`);
  const socketPath = `${directory}/containerd.sock`;
  const cniFile = `${directory}/${BUILT_IN_FILE}`;
  const { config, given } = await loadConfig({
    dataDir: paths.root,
    advertiseAddress: '127.0.0.1',
    containerRuntimeEndpoint: 'docker',
    dockerSocket: `${directory}/docker.sock`,
    cniConfDir: directory,
    cgroupRoot: `/skein-test-${process.pid}`,
  });
  await mkdir(hasPods ? paths.pods : paths.root, { recursive: true });
  await recordRuntime(paths.root, socketPath);
  await writeFile(cniFile, '');
  const { signal } = new AbortController();
  const context = { config, given, paths, signal, shared: { log }, begin: async () => {} };
  return {
    paths,
    socketPath,
    cniFile,
    recorded: async () => (await readFile(paths.runtime, 'utf8')).trim(),
    settle: () => settleRuntime(context as unknown as Parameters<typeof settleRuntime>[0]),
    reset: async (options: ResetOptions = { strict: true }) =>
      (await resetNode(config, log, options)).join('\n'),
  };
}

/** Starts a process with the flags of a pod's shim. Returns the function that ends it. */
function startShim(socketPath: string): () => Promise<unknown> {
  const flags = ['-namespace', 'k8s.io', '-address', socketPath];
  const shim = spawn('sh', ['-c', 'read line', 'containerd-shim', ...flags]);
  return () => {
    shim.stdin.end();
    return once(shim, 'close');
  };
}

await t.test('runtime record: after a failed join, another runtime is no change', async (t) => {
  const { settle, recorded } = await setUp({ hasPods: false });
  await settle();
  t.equal(await recorded(), 'docker');
});

await t.test('runtime record: an abandoned containerd stays in it until it is gone', async (t) => {
  const { paths, socketPath, settle, recorded } = await setUp();
  await writeFile(paths.hostChanges, DOWNGRADED);
  const endShim = startShim(socketPath);
  await t.rejects(settle(), /may still run in containerd .*echo docker > .*container-runtime$/);
  t.equal(await recorded(), socketPath);
  await endShim();
  await t.rejects(settle(), { code: 'role-changed' });
  t.equal(await recorded(), 'docker');
});

await t.test('reset: the CNI file stays while containerd may have sandboxes', async (t) => {
  const { cniFile, reset } = await setUp();
  t.match(await reset(), /^the CNI configuration: containerd needs it/m);
  t.ok(existsSync(cniFile));
});

await t.test('reset: the data stays while pods outlive a stopped containerd', async (t) => {
  const { paths, socketPath, reset } = await setUp();
  const endShim = startShim(socketPath);
  await t.rejects(
    reset({ refusesStrayPods: true }),
    /pods still run in containerd at \S+ \((?!the containers).* is kept: start or restart/,
  );
  t.ok(existsSync(paths.pods));
  const afterCleanup = (failures: string[]) =>
    requirePodsRemoved([socketPath], paths.root, failures);
  await t.rejects(afterCleanup(['a stop hangs']), /a stop hangs.* is kept/);
  await t.resolves(afterCleanup([]), 'the shim may be that of another node');
  await endShim();
  await reset({ refusesStrayPods: true });
  t.notOk(existsSync(paths.root));
});

await t.test('reset: it takes the runtime from the record', async (t) => {
  const { paths, cniFile, reset } = await setUp();
  await writeFile(paths.hostChanges, 'damaged');
  t.match(await reset(), /^the containers: .*containerd\.sock/m);
  await recordRuntime(paths.root, '/run/former.sock');
  await writeFile(paths.runtime, 'docker\n');
  t.match(await reset(), /^the containers: .*docker\.sock/m);
  t.notOk(existsSync(cniFile), 'Docker does not need the CNI file');
});

await t.test('reset: it also empties an abandoned containerd', async (t) => {
  const { paths, socketPath, cniFile, reset } = await setUp();
  await writeFile(paths.hostChanges, DOWNGRADED);
  await writeFile(socketPath, '');
  t.match(await reset(), /^the containers in containerd: .*start that containerd/m);
  t.ok(existsSync(cniFile));
});
