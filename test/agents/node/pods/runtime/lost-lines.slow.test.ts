/** A container ends with a flood while its runtime hardly gets the CPU. */

import { readFile } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import t from 'tap';
import type { ContainerRuntime } from '../../../../../agents/node/pods/ports.ts';
import { ContainerdRuntime } from '../../../../../agents/node/pods/runtime/containerd/containerd-runtime.ts';
import { createDockerRuntime } from '../../../../../agents/node/pods/runtime/docker/docker-runtime.ts';
import { identify, pauseProcess } from '../../../../../src/faults/signals.ts';
import { exists } from '../../../../../src/lib/missing-files.ts';
import { SANDBOX_IMAGE } from '../../../../../src/resources/core/pod/image-name.ts';
import { startContainerd } from '../../../../support/containerd.ts';
import { startDockerd } from '../../../../support/dockerd.ts';
import { enterOwnNetwork } from '../../../../support/unshared.ts';
import { until } from '../../../../support/until.ts';
import { runSandbox, scriptIn } from './requests.ts';

enterOwnNetwork(import.meta.filename);
t.setTimeout(240_000);
t.jobs = 4;

const never = new AbortController().signal;
/** Longer than the 10 s that Docker waits for a log, and that containerd gives to an exit. */
const STARVED_MS = 14_000;

/** Starts a container that runs `end` and exits when it gets SIGUSR1. */
async function armed(runtime: ContainerRuntime, end: string) {
  const script = `trap "${end}; exit 1" USR1; echo set; sleep 999 & wait`;
  const id = await runtime.create(scriptIn(await runSandbox(runtime), script), never);
  await runtime.start(id, never);
  const text = async () =>
    `${Buffer.concat(await Array.fromAsync(await runtime.logs(id, { tailLines: 1 }, never)))}`;
  await until(async () => (await text()) === 'set\n');
  async function outcome() {
    await until(async () => (await runtime.inspect(id, never))?.state === 'exited');
    return { last: await text(), warns: (await runtime.inspect(id, never))?.mayLackLastLines };
  }
  return { pid: (await runtime.inspect(id, never))?.pid ?? Number.NaN, outcome };
}

/** Returns what the runtime says and has stored after the flood of so many lines. */
async function starved(runtime: ContainerRuntime, daemonPid: number, lines: number) {
  await runtime.ensureSandboxImage(SANDBOX_IMAGE, never);
  const flood = `busybox yes '' | busybox head -n ${lines}; echo the cause`;
  const { pid, outcome } = await armed(runtime, flood);
  let untilMs = Number.POSITIVE_INFINITY;
  process.kill(pid, 'SIGUSR1');
  while (performance.now() < untilMs) {
    process.kill(daemonPid, 'SIGSTOP');
    await pause(500);
    if (!(await exists(`/proc/${pid}`)))
      untilMs = Math.min(untilMs, performance.now() + STARVED_MS);
    process.kill(daemonPid, 'SIGCONT');
    await pause(5);
  }
  return outcome();
}

/** The daemon is this process's child that has the directory in its arguments. */
async function daemonPidOf({ directory }: { readonly directory: string }): Promise<number> {
  const children = await readFile(`/proc/self/task/${process.pid}/children`, 'utf8');
  for (const pid of children.trim().split(' ')) {
    const command = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
    if (/^\S*?(docker|container)d\0/.test(command) && command.includes(directory)) return +pid;
  }
  throw new Error('the daemon does not run');
}

t.test('lost lines: Docker drops the last ones, and the inspection says so', async (t) => {
  const dockerd = await startDockerd();
  t.teardown(() => dockerd.stop());
  await dockerd.importBusybox('busybox:1');
  const runtime = createDockerRuntime({ socketPath: dockerd.socketPath });
  t.same(await starved(runtime, await daemonPidOf(dockerd), 900_000), { last: '\n', warns: true });
});

for (const daemon of ['machine', 'testing'] as const) {
  t.test(`lost lines: a restart of the ${daemon} Docker causes no warning`, async (t) => {
    const dockerd = await startDockerd({ daemon, config: { 'live-restore': true } });
    t.teardown(() => dockerd.stop());
    await dockerd.importBusybox('busybox:1');
    const runtime = createDockerRuntime({ socketPath: dockerd.socketPath });
    await runtime.ensureSandboxImage(SANDBOX_IMAGE, never);
    const [late, unseen] = [await armed(runtime, 'echo end'), await armed(runtime, 'echo end')];
    const exit = async ({ pid }: { pid: number }) => {
      process.kill(pid, 'SIGUSR1');
      await until(async () => !(await exists(`/proc/${pid}`)));
    };
    // Docker stores one container's last line 2 s late, and is down when the other one exits.
    const daemonPid = await daemonPidOf(dockerd);
    await pauseProcess(await identify(daemonPid));
    await exit(late)
      .then(() => pause(2_000))
      .finally(() => process.kill(daemonPid, 'SIGCONT'));
    t.same(await late.outcome(), { last: 'end\n', warns: undefined });
    await dockerd.restart(() => exit(unseen).then(() => pause(STARVED_MS)));
    t.same(await late.outcome(), { last: 'end\n', warns: undefined }, 'exited before');
    t.equal((await unseen.outcome()).warns, undefined, 'exited meanwhile');
  });
}

for (const daemon of ['newest', 'oldest'] as const) {
  t.test(`lost lines: the ${daemon} containerd drops none`, async (t) => {
    const containerd = await startContainerd({ daemon });
    const runtime = new ContainerdRuntime(containerd);
    t.teardown(async () => {
      runtime.cri.close();
      await containerd.stop();
    });
    await containerd.importBusybox('busybox:1');
    // As much as the pipes hold, so that the container can exit long before it is stored.
    const found = await starved(runtime, await daemonPidOf(containerd), 120_000);
    t.same(found, { last: 'the cause\n', warns: undefined });
  });
}
