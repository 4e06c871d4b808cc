/** The containers of a pod share their sandbox's shim. Debian 12's Docker is too old for that. */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import t from 'tap';
import { createDockerRuntime } from '../../../../../agents/node/pods/runtime/docker/docker-runtime.ts';
import { systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { startDockerd } from '../../../../support/dockerd.ts';
import { until } from '../../../../support/until.ts';
import { isReady, TestNode } from '../support/cluster.ts';
import { execIn } from '../support/streams.ts';
import { containerId, isGone, remove, restarts } from '../support/world.ts';

t.setTimeout(180_000);

const dockerd = await startDockerd({ daemon: 'testing' });
t.teardown(() => dockerd.stop());
await dockerd.importBusybox('busybox:1');
const runtime = createDockerRuntime({ socketPath: dockerd.socketPath });
const restartBackoff = { initialMs: 50, maxMs: 200 };
const node = await TestNode.start({ runtime, mounter: systemMounter, agent: { restartBackoff } });
t.teardown(() => node.stop());

const sleeper = (name: string) => ({ name, image: 'busybox:1', command: ['sleep', '1000'] });
const SPEC = { containers: [sleeper('main'), sleeper('side')], terminationGracePeriodSeconds: 1 };

/** The parent of each running container of a pod, its sandbox included. */
async function shimsOf(pod: string): Promise<number[]> {
  const filters = { label: [`io.kubernetes.pod.name=${pod}`] };
  const shims = (await dockerd.docker.listContainers({ filters })).map(async ({ Id }) => {
    const { State } = await dockerd.docker.getContainer(Id).inspect();
    return Number(/^PPid:\s*(\d+)/m.exec(await readFile(`/proc/${State.Pid}/status`, 'utf8'))?.[1]);
  });
  return Promise.all(shims);
}

t.test('shim: one serves a pod, outlives a container, and ends with the pod', async (t) => {
  await Promise.all([node.run('one', SPEC), node.run('other', SPEC)]);
  const first = await node.podUntil('one', 'is ready', isReady);
  await node.podUntil('other', 'is ready', isReady);
  const [shim = 0] = await shimsOf('one');
  t.strictSame(await shimsOf('one'), [shim, shim, shim]);
  t.notOk((await shimsOf('other')).includes(shim), 'another pod has its own');

  await dockerd.docker.getContainer(containerId(first)).kill();
  const again = await node.podUntil('one', 'runs again', (p) => isReady(p) && restarts(p) === 1);
  t.hasStrict(again?.status?.containerStatuses, [
    { lastState: { terminated: { exitCode: 137 } } },
    { restartCount: 0 },
  ]);
  t.strictSame(await shimsOf('one'), [shim, shim, shim]);
  t.match(await execIn(node, 'one', ['echo', 'hello']), { stdout: 'hello\n' });

  await remove(node, 'one');
  await node.podUntil('one', 'is gone', isGone);
  await until(() => !existsSync(`/proc/${shim}`), 'the shim has ended');
});

t.test('shim: a pod whose shim is killed starts over', async (t) => {
  await node.run('orphan', SPEC);
  await node.podUntil('orphan', 'is ready', isReady);
  const [shim] = await shimsOf('orphan');
  if (shim === undefined) throw new Error('the pod has no container');
  process.kill(shim, 'SIGKILL');
  await node.podUntil('orphan', 'runs again', (pod) => {
    const statuses = pod?.status?.containerStatuses ?? [];
    return isReady(pod) && statuses.every(({ restartCount }) => restartCount > 0);
  });
  const shims = await shimsOf('orphan');
  t.strictSame([shims.length, new Set(shims).size], [3, 1]);
});
