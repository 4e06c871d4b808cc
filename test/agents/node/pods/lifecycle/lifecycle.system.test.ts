/** The pod lifecycle on a real Docker daemon: outside interference, hung shims and namespaces. */

import { mkdir, readdir, readFile, readlink, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { createDockerRuntime } from '../../../../../agents/node/pods/runtime/docker/docker-runtime.ts';
import { systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { createLogger } from '../../../../../src/lib/logger.ts';
import { startDockerd, until } from '../../../../support/dockerd.ts';
import { isReady, NODE, TestNode } from '../support/cluster.ts';
import { execIn, logsOf, shell } from '../support/streams.ts';
import { containerId, isGone, remove, restarts } from '../support/world.ts';

t.setTimeout(240_000);

const dockerd = await startDockerd();
t.teardown(() => dockerd.stop());
await dockerd.importBusybox('busybox:1');
const manifests = join(dockerd.directory, 'manifests');
await mkdir(manifests);
const node = await TestNode.start({
  runtime: createDockerRuntime({ socketPath: dockerd.socketPath }),
  mounter: systemMounter,
  ...(process.env['DEBUG_LOG'] ? { logger: createLogger('debug') } : {}),
  agent: { restartBackoff: { initialMs: 300, maxMs: 1_000 }, manifestPath: manifests },
});
t.teardown(() => node.stop());

const sleeper = shell('trap "exit 0" TERM; sleep 1000 & wait');
/** A loaded daemon is slow. */
const PATIENCE_MS = 60_000;
const terminationGracePeriodSeconds = 1;
const PAUSED = 'Container paused was paused outside of the cluster, it is resumed';
const PORTS = 'net.ipv4.ip_local_port_range';
const wasRestarted = (pod: Pod | undefined) => isReady(pod) && restarts(pod) > 0;

/** The containerd shim of a container. */
async function shimOf(id: string): Promise<number> {
  for (const entry of await readdir('/proc')) {
    if (!/^\d+$/.test(entry)) continue;
    const line = await readFile(`/proc/${entry}/cmdline`, 'utf8').catch(() => '');
    if (line.includes('containerd-shim') && line.includes(id)) return Number(entry);
  }
  throw new Error(`no shim of container ${id}`);
}

t.test('while the daemon runs', async (t) => {
  t.jobs = 6;

  t.test('pods: containers killed, removed or paused by hand run again', async (t) => {
    const containers = ['killed', 'removed', 'paused'].map((name) => ({ ...sleeper, name }));
    await node.run('by-hand', { containers, terminationGracePeriodSeconds });
    const pod = await node.podUntil('by-hand', 'is ready', isReady, PATIENCE_MS);
    const statuses = pod?.status?.containerStatuses ?? [];
    const of = (name: string) => {
      const id = statuses.find((status) => status.name === name)?.containerID ?? '';
      return dockerd.docker.getContainer(id.slice('docker://'.length));
    };
    await of('killed').kill();
    await of('removed').remove({ force: true });
    await of('paused').pause();
    const counts = (now: Pod | undefined) =>
      now?.status?.containerStatuses?.map(({ restartCount }) => restartCount).join();
    const whole = (now: Pod | undefined) => isReady(now) && counts(now) === '1,1,0';
    await node.podUntil('by-hand', 'is whole again', whole, PATIENCE_MS);
    const echo = async () => execIn(node, 'by-hand', ['echo', 'on'], undefined, 'paused');
    await until('the paused one goes on', 30_000, async () => {
      return (await echo().catch(() => undefined))?.stdout === 'on\n';
    });
    t.equal(await node.eventUntil('by-hand', 'Paused'), PAUSED);
  });

  t.test('pods: a hung shim does not block other pods', async (t) => {
    const exec = { exec: { command: ['true'] }, periodSeconds: 1, timeoutSeconds: 5 };
    const hanging = { ...sleeper, livenessProbe: exec, readinessProbe: exec };
    await node.run('hanging', { containers: [hanging], terminationGracePeriodSeconds });
    const pod = await node.podUntil('hanging', 'is ready', isReady, PATIENCE_MS);
    const shim = await shimOf(containerId(pod));
    process.kill(shim, 'SIGSTOP');
    try {
      await node.podUntil('hanging', 'is unready', (now) => !isReady(now), PATIENCE_MS);
      await remove(node, 'hanging');
      await node.eventUntil('hanging', 'Killing');
      for (const name of ['next', 'after-next']) {
        await node.run(name, { containers: [sleeper], terminationGracePeriodSeconds });
      }
      await node.podUntil('next', 'is ready', isReady, PATIENCE_MS);
      await node.podUntil('after-next', 'is ready', isReady, PATIENCE_MS);
      t.equal((await execIn(node, 'next', ['echo', 'here'])).stdout, 'here\n');
      await remove(node, 'next');
      await node.podUntil('next', 'is gone', isGone, PATIENCE_MS);
      t.ok(await node.pod('hanging'), 'which still hangs');
    } finally {
      process.kill(shim, 'SIGCONT');
    }
    await node.podUntil('hanging', 'is gone', isGone, PATIENCE_MS);
  });

  t.test('pods: host namespaces are shared on request', async (t) => {
    const look = ['sh', '-c', 'ls -l /proc/self/ns; hostname'];
    const shares = { hostPID: true, hostIPC: true, hostNetwork: true };
    const spec = { containers: [sleeper], terminationGracePeriodSeconds };
    await node.run('host', { ...spec, ...shares });
    await node.run('own', { ...spec, setHostnameAsFQDN: true, subdomain: 'sub' });
    await node.podUntil('host', 'is ready', isReady, PATIENCE_MS);
    await node.podUntil('own', 'is ready', isReady, PATIENCE_MS);
    const { stdout: ofHost } = await execIn(node, 'host', look);
    const { stdout: own } = await execIn(node, 'own', look);
    for (const name of ['pid', 'ipc']) {
      const link = await readlink(`/proc/self/ns/${name}`);
      t.ok(ofHost.includes(link), `the ${name} namespace of the node`);
      t.notOk(own.includes(link), `a ${name} namespace of its own`);
    }
    t.match(own, /\nown\.sub\.default\.svc\.cluster\.local\n/);
  });

  t.test('pods: sysctls that are safe are set in the pod', async (t) => {
    const sysctls = [{ name: PORTS, value: '20000 20100' }];
    await node.run('sysctl', {
      securityContext: { sysctls },
      containers: [sleeper],
      terminationGracePeriodSeconds,
    });
    await node.podUntil('sysctl', 'is ready', isReady, PATIENCE_MS);
    const { stdout } = await execIn(node, 'sysctl', [
      'cat',
      `/proc/sys/${PORTS.replaceAll('.', '/')}`,
    ]);
    t.match(stdout, /^20000\s+20100\n$/);
  });

  t.test('pods: an ephemeral container sees the processes of its target', async (t) => {
    await node.run('debugged', { containers: [sleeper], terminationGracePeriodSeconds });
    await node.podUntil('debugged', 'is ready', isReady, PATIENCE_MS);
    const debug = { ...shell('cat /proc/1/cmdline'), name: 'debug', targetContainerName: 'main' };
    await node.client.patch(
      'Pod',
      { namespace: 'default', name: 'debugged' },
      { type: 'strategic', body: { spec: { ephemeralContainers: [debug] } } },
      { subresource: 'ephemeralcontainers' },
    );
    const over = (pod: Pod | undefined) =>
      pod?.status?.ephemeralContainerStatuses?.[0]?.state?.terminated !== undefined;
    const pod = await node.podUntil('debugged', 'was looked at', over, PATIENCE_MS);
    t.match(await logsOf(node, 'debugged', {}, 'debug'), /trap "exit 0" TERM/);
    t.ok(isReady(pod), 'and goes on');
  });

  t.test('static pods: a pod runs until its manifest is removed', async (t) => {
    const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'static' } };
    const spec = { containers: [sleeper], terminationGracePeriodSeconds };
    const file = join(manifests, 'static.json');
    await writeFile(file, JSON.stringify({ ...pod, spec }));
    const name = `static-${NODE}`;
    await node.podUntil(name, 'is ready', isReady, PATIENCE_MS);
    t.equal((await execIn(node, name, ['echo', 'here'])).stdout, 'here\n');
    await rm(file);
    await node.podUntil(name, 'is gone', isGone, PATIENCE_MS);
  });
});

t.test('pods: a restart of the daemon counts as one container restart', async (t) => {
  const names = ['one', 'two', 'three'];
  const spec = { containers: [sleeper], terminationGracePeriodSeconds };
  for (const name of names) await node.run(name, spec);
  for (const name of names) await node.podUntil(name, 'is ready', isReady, PATIENCE_MS);
  await dockerd.restart();
  for (const name of names) {
    const pod = await node.podUntil(name, 'runs again', wasRestarted, PATIENCE_MS);
    t.equal(restarts(pod), 1, name);
  }
  t.equal(node.agent.runtimeProblem(), undefined);
});

t.test('pods: deleted pods leave nothing behind', async () => {
  const { items } = await node.client.list('Pod');
  for (const { metadata } of items) await remove(node, metadata.name);
  await until('every container is removed', 40_000, async () => {
    return (await dockerd.docker.listContainers({ all: true })).length === 0;
  });
});
