/** Real containers on a loop device that comes, stalls and goes as a replicated volume does. */

import { mkdir, rmdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import type {
  ManagedMount,
  ReplicatedMounts,
} from '../../../../../agents/node/common/managed-volumes.ts';
import { createDockerRuntime } from '../../../../../agents/node/pods/runtime/docker/docker-runtime.ts';
import { DetailsCollector } from '../../../../../agents/node/pods/usage/details.ts';
import { systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import {
  allocate,
  deviceAt,
  makeFileSystem,
  mountFileSystem,
} from '../../../../../agents/node/volumes/file-system.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { readMounts } from '../../../../../src/lib/linux/mounts.ts';
import { exists } from '../../../../../src/lib/missing-files.ts';
import { startDockerd, until } from '../../../../support/dockerd.ts';
import { isReady, NODE, TestNode } from '../support/cluster.ts';
import { CutClient } from '../support/cut-client.ts';
import { mountSilent } from '../support/silent-mount.ts';
import { logsOf, shell } from '../support/streams.ts';
import { directory } from '../support/volumes.ts';
import { containerId, isGone, remove, restarts, sleeper } from '../support/world.ts';

t.setTimeout(300_000);

type Listener = Parameters<ReplicatedMounts['follow']>[0];

const SIZE_BYTES = 16 << 20;
const root = await directory();
const mountPointOf = (name: string) => join(root, 'replicated', name, 'mount');
const dataOf = (name: string, path = '') => join(mountPointOf(name), 'data', path);

/** Each mount is a new, empty file system, so a file shows which one a container has. */
class LoopMounts implements ReplicatedMounts {
  readonly #listeners = new Set<Listener>();
  #images = 0;

  async mountOf(name: string): Promise<ManagedMount> {
    const isMounted = (await deviceAt(mountPointOf(name))) !== undefined;
    return isMounted
      ? { kind: 'mounted', path: dataOf(name) }
      : { kind: 'waiting', why: 'no copy' };
  }

  follow(listener: Listener): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  async mount(name: string): Promise<void> {
    const image = join(root, `image-${this.#images++}`);
    await mkdir(mountPointOf(name), { recursive: true });
    await allocate(image, SIZE_BYTES);
    await makeFileSystem(image, 'ext4');
    await mountFileSystem({ image, mountPoint: mountPointOf(name), fsType: 'ext4' });
    for (const listener of this.#listeners) listener(name, 'mounted');
  }

  async lose(name: string): Promise<void> {
    await systemMounter.unmountBelow(mountPointOf(name));
    // This also unmounts it in the mount namespaces that other tests have made meanwhile.
    await rmdir(mountPointOf(name));
    for (const listener of this.#listeners) listener(name, 'lost');
  }
}

const replicated = new LoopMounts();
t.teardown(() => systemMounter.unmountBelow(root));
const dockerd = await startDockerd();
t.teardown(() => dockerd.stop());
await dockerd.importBusybox('busybox:1');
const runtime = createDockerRuntime({ socketPath: dockerd.socketPath });
const node = await TestNode.start({ runtime, mounter: systemMounter, deps: { replicated } });
t.teardown(() => node.stop());

const bind = (name: string, modes?: string[]) =>
  node.bindClaim(name, { csi: { driver: 'replicated.skein.io', volumeHandle: name } }, modes);
const written = (name: string) =>
  until('the pod has written', 60_000, () => exists(dataOf(name, 'sub/mark')));

function run(name: string, claimName: string, more: Partial<Pod['spec']> = {}): Promise<Pod> {
  const volumeMounts = [{ name: 'v', mountPath: '/v', subPath: 'sub' }];
  return node.run(name, {
    terminationGracePeriodSeconds: 1,
    securityContext: { runAsUser: 1000, fsGroup: 2000 },
    volumes: [{ name: 'v', persistentVolumeClaim: { claimName } }],
    containers: [
      { ...shell('touch /v/mark; sleep 10000'), volumeMounts },
      { ...sleeper, name: 'other' },
    ],
    ...more,
  });
}

async function freeze(t: Test, name: string): Promise<void> {
  await runCommand('fsfreeze', ['--freeze', mountPointOf(name)]);
  t.teardown(() => runCommand('fsfreeze', ['--unfreeze', mountPointOf(name)]));
}

/** True if a process that this one has started waits for a frozen file system. */
async function hasStalledChild(): Promise<boolean> {
  const rows = await runCommand('ps', ['-L', '-o', 'wchan:40', '--ppid', String(process.pid)]);
  return rows.includes('percpu_rwsem_wait');
}

t.test('replicated: a pod waits for the mount, and gets it with its fsGroup', async (t) => {
  await bind('a');
  await run('db', 'a');
  t.match(await node.eventUntil('db', 'FailedMount'), /volume "a" : no copy/);
  await replicated.mount('a');
  await written('a');
  t.match(await stat(dataOf('a', 'sub/mark')), { uid: 1000, gid: 2000 });
});

t.test('replicated: only holders of a lost mount are killed, until the next one', async (t) => {
  await node.podUntil('db', 'is ready', isReady);
  const image = join(root, 'image-0');
  await replicated.lose('a');
  await node.podUntil(
    'db',
    'was killed',
    (pod) => pod?.status?.containerStatuses?.[0]?.state?.terminated?.exitCode === 137,
  );
  await until(
    'the loop device is free',
    30_000,
    async () => !(await runCommand('losetup', ['-j', image])),
  );
  t.notOk(await exists(mountPointOf('a')));
  t.match(await node.eventUntil('db', 'VolumeLost'), /volume v in container/);
  await replicated.mount('a');
  await written('a');
  const pod = await node.podUntil('db', 'is ready', isReady);
  t.same(
    pod?.status?.containerStatuses?.map(({ restartCount }) => restartCount),
    [1, 0],
  );
});

t.test('replicated: a mount that was replaced while the agent was down is noticed', async (t) => {
  await node.restartAgent({}, () => replicated.lose('a').then(() => replicated.mount('a')));
  await written('a');
  t.ok(await node.podUntil('db', 'runs again', (pod) => isReady(pod) && restarts(pod) === 2));
});

t.test('replicated: a stalled volume holds up no restart, other pod or deletion', async (t) => {
  const before = containerId(await node.pod('db'));
  await freeze(t, 'a');
  const cut = new CutClient(node.client);
  cut.cut();
  await node.restartAgent({ client: cut.client });
  await until('it runs from its checkpoint', 30_000, async () => node.podActors().length > 0);
  cut.join();
  await run('stuck', 'a', { securityContext: { fsGroup: 3000 } });
  await until('a subprocess waits to change the group', 60_000, hasStalledChild);

  await bind('b', ['ReadWriteOncePod']);
  await replicated.mount('b');
  await run('reader', 'b', {
    volumes: [{ name: 'v', persistentVolumeClaim: { claimName: 'b', readOnly: true } }],
  });
  await node.podUntil('reader', 'is ready', isReady);
  const pod = await node.pod('db');
  t.same([containerId(pod), isReady(pod)], [before, true]);
  for (const name of ['stuck', 'db']) {
    await remove(node, name);
    await node.podUntil(name, 'is gone', isGone);
  }
  const device = await deviceAt(mountPointOf('a'));
  t.equal((await readMounts()).filter(({ source }) => source === device).length, 1);
});

t.test('replicated: readOnly and ReadWriteOncePod are obeyed', async (t) => {
  await until('the write has failed', 30_000, async () =>
    /Read-only/.test(await logsOf(node, 'reader')),
  );
  t.equal((await stat(dataOf('b'))).gid, 0);
  await run('second', 'b');
  t.match(await node.eventUntil('second', 'FailedMount'), /ReadWriteOncePod/);
});

t.test('replicated: usage is that of the file system, beside one that hangs', async (t) => {
  await mkdir(mountPointOf('hung'), { recursive: true });
  await mountSilent(t, mountPointOf('hung'), 'hung');
  const options = { nodeName: NODE, root: node.root, volumesRoot: root };
  const collector = new DetailsCollector({ runtime, clock: systemClock }, options);
  const measured = async () => (await collector.details()).persistentVolumes;
  await until('two are measured', 60_000, async () => (await measured()).length >= 2);
  t.same((await measured()).map(({ name }) => name).sort(), ['a', 'b']);
  const { capacityBytes = 0 } = (await measured())[0]?.disk ?? {};
  t.ok(capacityBytes > SIZE_BYTES / 2 && capacityBytes < SIZE_BYTES, `${capacityBytes} bytes`);
});
