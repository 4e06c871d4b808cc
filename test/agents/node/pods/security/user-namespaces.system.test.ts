/** Pods with `hostUsers: false` on containerd, as the kernel reports them. */

import { rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { ContainerdRuntime } from '../../../../../agents/node/pods/runtime/containerd/containerd-runtime.ts';
import { systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { type ContainerdOptions, startContainerd } from '../../../../support/containerd.ts';
import { enterOwnNetwork } from '../../../../support/unshared.ts';
import { PIPES, resultOf } from '../runtime/commands.ts';
import { isReady, NODE, TestNode } from '../support/cluster.ts';
import { shell } from '../support/streams.ts';

enterOwnNetwork(import.meta.filename);
t.setTimeout(180_000);
const { signal } = new AbortController();

async function nodeOn(test: Test, options: ContainerdOptions) {
  const containerd = await startContainerd({ ...options, sharesNetwork: true });
  const runtime = new ContainerdRuntime(containerd);
  await containerd.importBusybox('busybox:1');
  const node = await TestNode.start({ runtime, mounter: systemMounter });
  test.teardown(async () => {
    await node.stop();
    runtime.cri.close();
    await containerd.stop();
  });
  return { node, runtime };
}

const spec = (more: Partial<Pod['spec']['containers'][number]> = {}): Partial<Pod['spec']> => ({
  hostUsers: false,
  terminationGracePeriodSeconds: 1,
  volumes: [{ name: 'scratch', emptyDir: {} }],
  containers: [
    { ...shell('sleep 1000'), volumeMounts: [{ name: 'scratch', mountPath: '/scratch' }], ...more },
  ],
});

await t.test('user namespaces: on containerd 2', async (t) => {
  const { node, runtime } = await nodeOn(t, { daemon: 'newest' });
  const start = async (name: string, more?: Parameters<typeof spec>[0]) => {
    await node.run(name, spec(more));
    const pod = await node.podUntil(name, 'is ready', isReady);
    const id = pod?.status?.containerStatuses?.[0]?.containerID?.replace('containerd://', '') ?? '';
    const run = async (script: string) =>
      (await runtime.execSync(id, ['sh', '-c', script], {}, signal)).output;
    const [inside, hostId, length] = (await run('cat /proc/self/uid_map'))
      .trim()
      .split(/\s+/)
      .map(Number);
    return { id, run, range: { inside, length }, hostId };
  };
  const one = await start('one');
  t.same(one.range, { inside: 0, length: 65_536 });
  const { uid } = await stat(`/proc/${(await runtime.inspect(one.id, signal))?.pid}`);
  t.same([uid, uid >= 2 ** 30], [one.hostId, true], 'root of the pod is no user of the node');
  t.equal(
    await one.run('touch /scratch/a && stat -c %u /scratch/a /var/run/secrets/*/*/'),
    '0\n0\n',
  );
  t.match(await one.run('cat /proc/mounts'), / \/proc\/sys /);

  for (const tty of [false, true]) {
    const command = ['sh', '-c', 'read word; echo "$word $(busybox id -u)" >/dev/stdout'];
    const session = await runtime.exec(one.id, { ...PIPES, tty, command }, signal);
    await session.writeStdin(Buffer.from('user\n'));
    t.match(await resultOf(session), { stdout: /user 0/, exit: { code: 0 } }, `terminal: ${tty}`);
  }

  await node.restartAgent();
  const two = await start('two', { securityContext: { procMount: 'Unmasked' } });
  t.not(two.hostId, one.hostId, 'a restarted agent knows the ranges that are taken');
  t.notMatch(await two.run('cat /proc/mounts'), / \/proc\/sys /);

  const { metadata } = await node.client.get('Pod', { namespace: 'default', name: 'two' });
  await rm(join(node.root, 'pods', metadata.uid ?? '', 'userns'));
  await runtime.kill(two.id, signal);
  t.match(await node.eventUntil('two', 'Failed', 30_000), /no known user namespace/);

  const { status } = await node.client.get('Node', { name: NODE });
  t.has(status?.runtimeHandlers?.[0], { name: '', features: { userNamespaces: true } });
});

await t.test('user namespaces: containerd 1.7 starts no such pod, and says why', async (t) => {
  const { node, runtime } = await nodeOn(t, { daemon: 'oldest' });
  await node.run('own', spec());
  t.match(await node.eventUntil('own', 'FailedCreatePodSandBox'), /need containerd 2\.0/);
  t.same(await runtime.list('io.kubernetes.pod.name=own', signal), []);
});
