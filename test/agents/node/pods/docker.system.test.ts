/** The runtime port and the pod agent on a real Docker daemon. */

import t from 'tap';
import type { Pod } from '../../../../agents/common/kinds.ts';
import { createDockerRuntime } from '../../../../agents/node/pods/runtime/docker/docker-runtime.ts';
import { PAUSE_REAPING_COMMAND } from '../../../../agents/node/pods/runtime/sandbox-image.ts';
import { startDockerd } from '../../../support/dockerd.ts';
import { addPodsSuite, startPodsNode } from './pods-suite.ts';
import { runtimeConformance } from './runtime/conformance.ts';
import { isReady } from './support/cluster.ts';
import { logsOf, shell } from './support/streams.ts';

t.setTimeout(180_000);

const dockerd = await startDockerd();
t.teardown(() => dockerd.stop());
await dockerd.importBusybox('busybox:1');
await dockerd.importBusybox('redis');
const runtime = createDockerRuntime({ socketPath: dockerd.socketPath });
const node = await startPodsNode(runtime);
t.teardown(() => node.stop());

t.test('the runtime conformance suite on Docker', async (t) => {
  t.jobs = 6;
  await runtimeConformance(t, runtime);
});

t.test("the runtime conformance suite on Debian testing's Docker", async (t) => {
  const testing = await startDockerd({ daemon: 'testing' });
  t.teardown(() => testing.stop());
  await testing.importBusybox('busybox:1');
  t.jobs = 6;
  await runtimeConformance(t, createDockerRuntime({ socketPath: testing.socketPath }));
});

t.test('pods: a container may open as many files as Docker can grant', async (t) => {
  await node.run('files', {
    restartPolicy: 'Never',
    containers: [shell('ulimit -Sn; ulimit -Hn')],
  });
  await node.podUntil('files', 'has ended', (pod) => pod?.status?.phase === 'Succeeded');
  const [soft, hard = 0] = (await logsOf(node, 'files')).split('\n').map(Number);
  t.equal(soft, Math.min(hard, 1_048_576));
  const id = (await node.pod('files'))?.status?.containerStatuses?.[0]?.containerID ?? '';
  const { HostConfig } = await dockerd.docker.getContainer(id.replace('docker://', '')).inspect();
  t.match(HostConfig.Ulimits, [{ Name: 'nofile', Soft: soft, Hard: hard }]);
});

t.test('pods: a reaping sandbox exits although its idle child outlives SIGTERM', async (t) => {
  const create = (Cmd: string[], PidMode = '') =>
    dockerd.docker.createContainer({
      Image: 'busybox:1',
      Cmd,
      HostConfig: { NetworkMode: 'none', PidMode },
    });
  const sandbox = await create([...PAUSE_REAPING_COMMAND]);
  await sandbox.start();
  const stopChild = 'until kill -STOP $(cat /proc/1/task/1/children); do sleep 0.1; done';
  const stopper = await create(['sh', '-c', stopChild], `container:${sandbox.id}`);
  await stopper.start();
  t.equal((await stopper.wait()).StatusCode, 0);
  await sandbox.stop({ t: 20 });
  t.equal((await sandbox.wait()).StatusCode, 0);
  await Promise.all([stopper.remove(), sandbox.remove()]);
});

addPodsSuite(t, node, runtime);

t.test('pods: containers are restarted after a restart of the daemon', async (t) => {
  const script = 'trap "exit 0" TERM; sleep 1000 & wait';
  await node.run('survivor', { containers: [shell(script)], terminationGracePeriodSeconds: 1 });
  await node.podUntil('survivor', 'is ready', isReady);
  await dockerd.restart();
  const back = (pod: Pod | undefined) =>
    isReady(pod) && pod?.status?.containerStatuses?.[0]?.restartCount === 1;
  await node.podUntil('survivor', 'runs again', back, 30_000);
  t.equal(node.agent.runtimeProblem(), undefined);
  await node.client.delete('Pod', { namespace: 'default', name: 'survivor' });
  await node.podUntil('survivor', 'is gone', (pod) => pod === undefined);
});
