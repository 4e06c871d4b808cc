/** The pod agent on a real containerd. */

import { readFile } from 'node:fs/promises';
import t from 'tap';
import type { Pod } from '../../../../agents/common/kinds.ts';
import { ContainerdRuntime } from '../../../../agents/node/pods/runtime/containerd/containerd-runtime.ts';
import { startContainerd } from '../../../support/containerd.ts';
import { until } from '../../../support/dockerd.ts';
import { enterOwnNetwork } from '../../../support/unshared.ts';
import { addPodsSuite, startPodsNode } from './pods-suite.ts';
import { isReady } from './support/cluster.ts';
import { logsOf, shell } from './support/streams.ts';
import { containerId, restarts } from './support/world.ts';

enterOwnNetwork(import.meta.filename);
t.setTimeout(180_000);

const { signal } = new AbortController();
const containerd = await startContainerd({ sharesNetwork: true });
const runtime = new ContainerdRuntime(containerd);
t.teardown(async () => {
  runtime.cri.close();
  await containerd.stop();
});
await containerd.importBusybox('busybox:1');
await containerd.importBusybox('redis:latest');
const node = await startPodsNode(runtime);
t.teardown(() => node.stop());

addPodsSuite(t, node, runtime);

t.test(
  'pods: containers outlive a restart of containerd, and an exit meanwhile is noticed',
  async (t) => {
    const spec = { containers: [shell('sleep 1000')], terminationGracePeriodSeconds: 1 };
    for (const name of ['stays', 'dies']) await node.run(name, spec);
    const before = await node.podUntil('stays', 'is ready', isReady);
    const dying = containerId(await node.podUntil('dies', 'is ready', isReady));
    const { pid = 0 } = (await runtime.inspect(dying, signal)) ?? {};
    t.ok(pid > 0);
    await containerd.restart(async () => void (pid > 0 && process.kill(pid, 'SIGKILL')));
    const isBack = (pod: Pod | undefined) => isReady(pod) && restarts(pod) === 1;
    // Sooner than the periodic relist would find the exit.
    const after = await node.podUntil('dies', 'runs again', isBack, 25_000);
    // At its start containerd deletes a task that has no process, and with it the exit code.
    t.has(after?.status?.containerStatuses?.[0]?.lastState?.terminated, {
      exitCode: 255,
      reason: 'Unknown',
    });
    t.same((await node.pod('stays'))?.status, before?.status);
    t.equal(node.agent.runtimeProblem(), undefined);
  },
);

t.test("usage: containerd's own process is found", async (t) => {
  t.equal(await readFile(`/proc/${await runtime.daemonPid(signal)}/comm`, 'utf8'), 'containerd\n');
});

t.test('pods: a container gets the stop signal of its lifecycle', async (t) => {
  const script = 'trap "exit 7" USR1; trap "exit 8" TERM; echo set; sleep 1000 & wait';
  const containers = [{ ...shell(script), lifecycle: { stopSignal: 'SIGUSR1' } }];
  await node.run('signalled', { containers, os: { name: 'linux' }, restartPolicy: 'Never' });
  const id = containerId(await node.podUntil('signalled', 'is ready', isReady));
  await until(
    'its traps are set',
    30_000,
    async () => (await logsOf(node, 'signalled')) === 'set\n',
  );
  await runtime.stop(id, 30, signal);
  t.equal((await runtime.inspect(id, signal))?.exitCode, 7);
});
