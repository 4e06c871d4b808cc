/** A shell in the sandbox tells what it sees. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import t from 'tap';
import { runInSandbox, type SandboxRun } from '../../src/extension/sandbox.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { testdir } from '../support/testdir.ts';

const { signal } = new AbortController();
const shell = async (script: string, run: Partial<SandboxRun> = {}) =>
  String(
    await runInSandbox(
      { command: ['sh', '-c', script], files: { given: 'text' }, deadlineMs: 60_000, ...run },
      signal,
    ),
  );

/** For `node -e`: runs `command` in a sandbox whose program is bash. */
function nodeScript(command: readonly string[]): string {
  const module = import.meta.resolve('../../src/extension/sandbox.ts');
  const run = JSON.stringify({
    command,
    programs: { bash: '/bin/bash' },
    network: {},
    deadlineMs: 600_000,
  });
  return `require('${new URL(module).pathname}').runInSandbox(${run})`;
}

t.setTimeout(0);

t.test('sandbox: where mounts are shared, as under systemd, it changes none', async (t) => {
  // When another test removes a mount point, its mount leaves this namespace too. So only the root
  // and the mounts at or under /sys, where the sandbox mounts, are compared. Field 5 is the mount point.
  const mounts = `awk '$5 ~ "^/(sys(/.*)?)?$" && $5 !~ "^/sys/fs/"' /proc/self/mountinfo`;
  const script = `set -e; mount --make-rshared /; ${mounts}; echo; "$@"; ${mounts}; echo`;
  const node = [process.execPath, '-e', nodeScript(['/bash', '-c', 'true'])];
  const output = await runCommand('unshare', ['--mount', 'sh', '-c', script, 'sh', ...node], {
    deadlineMs: 120_000,
  });
  const [before, after] = output.split('\n\n');
  t.match(before, 'shared:');
  t.equal(after, before);
});

t.test('sandbox: it has its files, and no rights, files or variables of the node', async (t) => {
  const directory = testdir(t, { public: '' });
  t.equal(await shell('cat given; id -u; id -G'), 'text2147480002\n2147480002\n');
  t.equal(await shell('env | cut -d= -f1 | grep -v "PWD\\|SHLVL\\|^_" | sort'), 'HOME\nPATH\n');
  await t.rejects(shell(`cat ${directory}/public`), { message: /^cat: .*No such file/ });
  t.equal(await shell('ls -A /old'), '');
});

t.test("sandbox: its processes end with the node's", async (t) => {
  const server = createServer().listen(0, '127.0.0.1');
  t.teardown(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const command = ['/bash', '-c', `exec 3<>/dev/tcp/127.0.0.1/${port}; cat <&3; true`];
  const node = spawn(process.execPath, ['-e', nodeScript(command)], { stdio: 'inherit' });
  const [socket] = (await once(server, 'connection')) as [Socket];
  node.kill('SIGKILL');
  await t.resolves(once(socket.resume(), 'close'));
});

t.test('sandbox: it has the network only if it asks for it', async (t) => {
  const server = createServer((socket) => socket.end('hello')).listen(0, '127.0.0.1');
  t.teardown(() => void server.close());
  await once(server, 'listening');
  const script = `bash -c 'cat </dev/tcp/127.0.0.1/${(server.address() as AddressInfo).port}'`;
  t.equal(await shell(script, { network: {} }), 'hello');
  await t.rejects(shell(script), { message: /unreachable/ });
  t.equal(await shell('find /etc -type f'), '/etc/passwd\n');
});

t.test('sandbox: its error names the limit that was exceeded', async (t) => {
  const code = 'command-failed';
  t.equal(await shell('printf 1234', { outputBytesMax: 4 }), '1234');
  await t.rejects(shell('printf 12345', { outputBytesMax: 4 }), { code, limit: 'output' });
  await t.rejects(shell('echo busy >&2; sleep 600', { deadlineMs: 500 }), { code, limit: 'time' });
  await t.rejects(shell('echo no >&2; false'), { limit: undefined, message: /^no$/ });
});
