/** What the agent does itself for commands on containerd: their process, FIFOs and deletion. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { glob, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import type { ContainerRequest } from '../../../../../agents/node/pods/ports.ts';
import { ContainerdRuntime } from '../../../../../agents/node/pods/runtime/containerd/containerd-runtime.ts';
import { SANDBOX_IMAGE } from '../../../../../src/resources/core/pod/image-name.ts';
import { startContainerd } from '../../../../support/containerd.ts';
import { until } from '../../../../support/dockerd.ts';
import { follow, resultOf, sh, signal, TERMINAL, TestContainer } from './commands.ts';
import { runSandbox, scriptIn } from './requests.ts';

t.setTimeout(240_000);

/** Prints far more than the pipes hold, and then makes /tmp/done. */
const LOUD = 'busybox head -c 5000000 /dev/zero && touch /tmp/done';
const IDENTITY = `busybox grep -E '^(Uid|Gid|Groups|Cap|NoNewPrivs|Seccomp|Umask)' /proc/self/status
  cat /proc/self/limits /proc/self/cgroup /proc/self/oom_score_adj; env; pwd`;

for (const daemon of ['newest', 'oldest'] as const) {
  await t.test(`execs on the ${daemon} containerd`, { timeout: 120_000 }, async (t) => {
    const containerd = await startContainerd({ daemon });
    const { socketPath, execRoot, directory } = containerd;
    const runtime = new ContainerdRuntime(containerd);
    const watching = new AbortController();
    t.teardown(async () => {
      watching.abort();
      runtime.cri.close();
      await containerd.stop();
    });
    await containerd.importBusybox('busybox:1');
    await runtime.ensureSandboxImage(SANDBOX_IMAGE, signal);
    const sandbox = await runSandbox(runtime);
    const start = async (more?: Partial<ContainerRequest>) => {
      const id = await runtime.create(scriptIn(sandbox, 'sleep 1000', more), signal);
      await runtime.start(id, signal);
      return new TestContainer(runtime, id);
    };
    /** The FIFOs, and the file that the shim keeps for each exec until its deletion. */
    const remains = async () => [
      ...(await readdir(execRoot)),
      ...(await Array.fromAsync(glob(join(directory, 'state/*/k8s.io/*/skein-*.pid')))),
    ];
    const untilClean = () =>
      until('no exec is left', 30_000, async () => (await remains()).length === 0);

    await t.test("exec: a command has the identity and limits of one of CRI's", async (t) => {
      const security = {
        user: '1234:56',
        groups: ['78'],
        capDrop: ['CHOWN'],
        noNewPrivileges: true,
      };
      const container = await start({ security });
      const request = { containerId: container.id, cmd: sh(IDENTITY) };
      const expected = Buffer.from((await runtime.cri.runtime.execSync(request)).stdout).toString();
      t.match(expected, /Uid:\t1234.*NoNewPrivs:\t1/s);
      t.equal(await container.outputOf(IDENTITY), expected);
      t.match(await resultOf(await container.exec('echo $TERM', TERMINAL)), { stdout: 'xterm' });
      t.equal((await stat(execRoot)).mode & 0o777, 0o700);
    });

    await t.test('exec: a probe does not wait for the output of its child', async (t) => {
      const { id } = await start();
      const command = sh('echo up; (sleep 8; echo late) &');
      const probe = () => runtime.execSync(id, command, { isProbe: true }, signal);
      t.same(await probe(), { exitCode: 0, output: 'up\n' });
      await runtime.kill(id, signal);
      await t.rejects(probe(), { code: 'runtime-failed' }, 'the container has exited');
    });

    await t.test('exec: a command whose client has left does not block on output', async (t) => {
      const container = await start();
      const session = await container.exec(`trap "" HUP; echo up; cat; ${LOUD}`);
      await follow(session).untilPrinted('up');
      session.abort();
      await container.untilHas('/tmp/done');
      t.has(await runtime.execSync(container.id, ['absent'], {}, signal), { exitCode: 126 });
      await untilClean();
    });

    await t.test('exec: what a crash has left is read to its end and deleted', async (t) => {
      const container = await start();
      const program = join(import.meta.dirname, 'crash-in-session.ts');
      for (const script of [`cat; ${LOUD}`, 'sleep 1']) {
        const args = [program, socketPath, execRoot, container.id, script];
        await once(spawn(process.execPath, args, { stdio: 'inherit' }), 'exit');
      }
      t.equal((await remains()).length, 8, 'three FIFOs and a pid file each');
      const own = await container.exec('cat');
      void runtime.watch('suite=none', { onConnected() {}, onEvent() {} }, watching.signal);
      await container.untilHas('/tmp/done');
      await own.writeStdin(Buffer.from('untouched'));
      own.closeStdin();
      t.has(await resultOf(own), { stdout: 'untouched' }, 'a session of this process goes on');
      await untilClean();
    });

    await t.test('exec: a session that has lost containerd is deleted afterwards', async (t) => {
      const session = await (await start()).exec('sleep 1000');
      await containerd.restart(async () => void (await session.exit));
      t.has(await session.exit, { kind: 'failed' });
      await untilClean();
    });
  });
}
