/** A shell stands where helm would, and tells what it sees. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import t from 'tap';
import { findHelm } from '../../../../src/features/charts/cluster/helm/helm.ts';
import { runInSandbox } from '../../../../src/features/charts/cluster/helm/sandbox.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { testdir } from '../../../support/testdir.ts';

const { signal } = new AbortController();
const shell = (script: string) =>
  runInSandbox(
    '/bin/sh',
    { command: ['/helm', '-c', script], files: { given: 'text' }, deadlineMs: 60_000 },
    signal,
  );

/** For `node -e`: runs `command` in a sandbox whose program is bash. */
function nodeScript(command: readonly string[]): string {
  const module = import.meta.resolve('../../../../src/features/charts/cluster/helm/sandbox.ts');
  const run = JSON.stringify({ command, deadlineMs: 600_000 });
  return `require('${new URL(module).pathname}').runInSandbox('/bin/bash', ${run})`;
}

t.setTimeout(0);

t.test('chart sandbox: where mounts are shared, as under systemd, it changes none', async (t) => {
  // Other tests' mounts come and go, so only those of the system are compared.
  const mounts = 'grep -E " /(sys|proc|dev)?(/helm)? " /proc/self/mountinfo';
  const script = `set -e; mount --make-rshared /; ${mounts}; echo; "$@"; ${mounts}; echo`;
  const node = [process.execPath, '-e', nodeScript(['/helm', '-c', 'true'])];
  const output = await runCommand('unshare', ['--mount', 'sh', '-c', script, 'sh', ...node], {
    deadlineMs: 120_000,
  });
  const [before, after] = output.split('\n\n');
  t.match(before, 'shared:');
  t.equal(after, before);
});

t.test(
  'chart sandbox: it has its files, and no rights, files or variables of the node',
  async (t) => {
    const directory = testdir(t, { public: '' });
    t.equal(await shell('cat given; id -u; id -G'), 'text2147480002\n2147480002\n');
    t.equal(await shell('env | cut -d= -f1 | grep -v "PWD\\|SHLVL\\|^_" | sort'), 'HOME\nPATH\n');
    await t.rejects(shell(`cat ${directory}/public`), { message: /^cat: .*No such file/ });
    t.equal(await shell('ls -A /old'), '');
  },
);

t.test("chart sandbox: its processes end with the node's", async (t) => {
  const server = createServer().listen(0, '127.0.0.1');
  t.teardown(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const command = ['/helm', '-c', `exec 3<>/dev/tcp/127.0.0.1/${port}; cat <&3; true`];
  const node = spawn(process.execPath, ['-e', nodeScript(command)], { stdio: 'inherit' });
  const [socket] = (await once(server, 'connection')) as [Socket];
  node.kill('SIGKILL');
  await t.resolves(once(socket.resume(), 'close'));
});

t.test('chart sandbox: a helm that is too old or does not run is named', async (t) => {
  const program = `${testdir(t)}/helm`;
  const host = { nodeName: 'a', chartsDir: '', program, kubeconfig: String };
  for (const [script, expected] of [
    ['echo v3.13.0+g825e86f', { major: 3 }],
    ['echo v3.9.4+gdbc6d8e', { reason: 'HelmUnusable', problem: 'has the version 3.9' }],
    ['echo broken >&2; exit 1', { reason: 'HelmUnusable', problem: 'does not run: broken' }],
  ] as const) {
    await writeFile(program, `#!/bin/sh\n${script}`, { mode: 0o755 });
    t.match(await findHelm(host, signal), expected, script);
  }
});
