/** Pods are as Kubernetes defines them, on a daemon whose defaults all differ. */

import { readlinkSync } from 'node:fs';
import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { Hierarchies } from '../../../../../agents/node/pods/cgroups/hierarchies.ts';
import { createDockerRuntime } from '../../../../../agents/node/pods/runtime/docker/docker-runtime.ts';
import { systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { startDockerd, until } from '../../../../support/dockerd.ts';
import { isReady, TestNode } from '../support/cluster.ts';
import { logsOf, shell } from '../support/streams.ts';
import { containerId } from '../support/world.ts';

t.setTimeout(180_000);

const isV2 = (await new Hierarchies().version()) === 2;
const dockerd = await startDockerd({
  config: {
    init: true,
    'no-new-privileges': true,
    'default-shm-size': '1M',
    'default-ulimits': { nofile: { Name: 'nofile', Soft: 777, Hard: 888 } },
    'default-cgroupns-mode': isV2 ? 'host' : 'private',
  },
});
t.teardown(() => dockerd.stop());
await dockerd.importBusybox('busybox:1');
const node = await TestNode.start({
  runtime: createDockerRuntime({ socketPath: dockerd.socketPath }),
  mounter: systemMounter,
});
t.teardown(() => node.stop());

/** Kubernetes makes `$` of `$$`. */
const FACTS = `echo $$$$
busybox awk '/NoNewPrivs/ { print $2 }' /proc/self/status
df -m /dev/shm | busybox awk 'END { print $2 }'
busybox readlink /proc/self/ns/uts
busybox readlink /proc/self/ns/cgroup
ulimit -n`;

async function factsOf(name: string, spec: Partial<Pod['spec']>) {
  const containers = [shell(FACTS)];
  await node.run(name, { restartPolicy: 'Never', containers, ...spec });
  await node.podUntil(name, 'has ended', (pod) => pod?.status?.phase === 'Succeeded');
  const [pid, noNewPrivileges, shmMib, uts, cgroup, files] = (await logsOf(node, name)).split('\n');
  const hostUts = uts === readlinkSync('/proc/self/ns/uts');
  const hostCgroups = cgroup === readlinkSync('/proc/self/ns/cgroup');
  return { pid, noNewPrivileges, shmMib, hostUts, hostCgroups, files };
}

t.test(
  'daemon.json: its hardening and sizes apply to pods, its init and namespaces do not',
  async (t) => {
    const [plain, host] = await Promise.all([
      factsOf('plain', {}),
      factsOf('host', { hostNetwork: true }),
    ]);
    const common = { pid: '1', noNewPrivileges: '1', shmMib: '1', files: '777' };
    t.strictSame(plain, { ...common, hostUts: false, hostCgroups: !isV2 });
    t.strictSame(host, { ...common, hostUts: true, hostCgroups: !isV2 });
  },
);

t.test('a daemon that shuts down gives containers their grace periods', async (t) => {
  // Docker's own timeout is 10 s.
  const slow = shell('trap "sleep 11; exit 42" TERM; echo trapped; while :; do sleep 0.2; done');
  const pods = [false, true].map(async (shareProcessNamespace) => {
    const name = shareProcessNamespace ? 'shared' : 'separate';
    await node.run(name, { restartPolicy: 'Never', shareProcessNamespace, containers: [slow] });
    const id = containerId(await node.podUntil(name, 'is ready', isReady));
    await until('the trap is set', 40_000, async () => (await logsOf(node, name)) !== '');
    return { name, id };
  });
  const running = await Promise.all(pods);
  await dockerd.restart();
  for (const { name, id } of running) {
    const { State } = await dockerd.docker.getContainer(id).inspect();
    t.equal(State.ExitCode, 42, name);
  }
});
