/** A container ends with a flood while its runtime hardly gets the CPU. */

import { readFile } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import t from 'tap';
import { SANDBOX_IMAGE } from '../../../../../agents/node/pods/common/settings.ts';
import type { ContainerRuntime } from '../../../../../agents/node/pods/ports.ts';
import { ContainerdRuntime } from '../../../../../agents/node/pods/runtime/containerd/containerd-runtime.ts';
import { createDockerRuntime } from '../../../../../agents/node/pods/runtime/docker/docker-runtime.ts';
import { exists } from '../../../../../src/lib/missing-files.ts';
import { startContainerd } from '../../../../support/containerd.ts';
import { startDockerd } from '../../../../support/dockerd.ts';
import { enterOwnNetwork } from '../../../../support/own-network.ts';
import { until } from '../../../../support/until.ts';
import { runSandbox, scriptIn } from './requests.ts';

enterOwnNetwork(import.meta.filename);
t.setTimeout(240_000);
t.jobs = 3;

const never = new AbortController().signal;
/** Longer than the 10 s that Docker waits for a log, and that containerd gives to an exit. */
const STARVED_MS = 14_000;

/** Returns what the runtime says and has stored after the flood of so many lines. */
async function starved(runtime: ContainerRuntime, daemonPid: number, lines: number) {
  await runtime.ensureSandboxImage(SANDBOX_IMAGE, never);
  const flood = `busybox yes '' | busybox head -n ${lines}; echo the cause; exit 1`;
  const script = `trap "${flood}" USR1; echo set; sleep 999 & wait`;
  const id = await runtime.create(scriptIn(await runSandbox(runtime), script), never);
  await runtime.start(id, never);
  const text = async () =>
    `${Buffer.concat(await Array.fromAsync(await runtime.logs(id, { tailLines: 1 }, never)))}`;
  await until(async () => (await text()) === 'set\n');
  const pid = (await runtime.inspect(id, never))?.pid ?? Number.NaN;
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
  await until(async () => (await runtime.inspect(id, never))?.state === 'exited');
  return { last: await text(), warns: (await runtime.inspect(id, never))?.mayLackLastLines };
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
