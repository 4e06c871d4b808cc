/** Resource usage of real containers, by the control groups of this machine. */

import { execFileSync } from 'node:child_process';
import { mkdir, writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { LABEL, TYPE_SANDBOX } from '../../../../../agents/node/pods/common/labels.ts';
import { createDockerRuntime } from '../../../../../agents/node/pods/runtime/docker/docker-runtime.ts';
import { UsageCollector } from '../../../../../agents/node/pods/usage/collector.ts';
import { DetailsCollector } from '../../../../../agents/node/pods/usage/details.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { type DaemonName, startDockerd } from '../../../../support/dockerd.ts';

const MIB = 1024 * 1024;

for (const daemon of ['machine', 'testing'] as const) {
  t.test(`usage, ${daemon}: a busy container is told from an idle one`, (t) => measure(t, daemon));
}

async function measure(t: Test, daemon: DaemonName): Promise<void> {
  const dockerd = await startDockerd({ daemon });
  t.teardown(() => dockerd.stop());
  await dockerd.importBusybox('busybox:1');
  const runtime = createDockerRuntime({ socketPath: dockerd.socketPath });
  const { signal } = new AbortController();
  const start = async (name: string, kind: Record<string, string>, command: string[]) => {
    const labels = {
      [LABEL.node]: 'node1',
      [LABEL.podUid]: name.split('.')[0] ?? '',
      [LABEL.podName]: name.split('.')[0] ?? '',
      [LABEL.podNamespace]: 'default',
      ...kind,
    };
    const how = { network: 'private', ipc: 'private', pid: 'private' } as const;
    const id = await runtime.createContainer(
      { name, image: 'busybox:1', labels, command, ...how },
      signal,
    );
    await runtime.start(id, signal);
  };
  const run = async (name: string, script: string) => {
    await start(`${name}.sandbox`, { [LABEL.type]: TYPE_SANDBOX }, ['sleep', '1000']);
    await start(`${name}.main`, { [LABEL.container]: 'main' }, ['sh', '-c', script]);
  };
  await run('busy', 'while true; do :; done');
  await run('idle', 'sleep 1000');
  await run('full', 'cat /bin/busybox /bin/busybox > /x; echo said; exec sleep 1000');
  const { pods, ...node } = await new UsageCollector(
    { runtime, clock: systemClock },
    'node1',
  ).usage();
  const of = (name: string) => pods.find(({ pod }) => pod === name)?.containers[0];
  const { cpuNanocores: busy = 0, memoryBytes = 0 } = of('busy') ?? {};
  const { cpuNanocores: idle = -1 } = of('idle') ?? {};
  t.ok(busy > 1e8 && busy < 1.2e9, `one loop takes up to one core: ${busy}`);
  t.ok(idle >= 0 && idle < busy / 10, `sleeping takes next to nothing: ${idle}`);
  t.ok(memoryBytes > 0 && memoryBytes < 50 * MIB, `a shell is small: ${memoryBytes}`);
  t.ok(node.cpuNanocores > busy / 2 && node.memoryBytes > memoryBytes, 'the node has them all');
  const root = `${dockerd.directory}/agent`;
  await mkdir(`${root}/pods/full/volumes/data`, { recursive: true });
  await writeFile(`${root}/pods/full/volumes/data/x`, Buffer.alloc(MIB));
  const details = await new DetailsCollector(
    { runtime, clock: systemClock },
    { nodeName: 'node1', root },
  ).details();
  const full = details.pods.find(({ pod }) => pod === 'full');
  // Every new namespace has the loopback, which is left out, and on some kernels devices like tunl0.
  const links = execFileSync('unshare', ['--net', 'ip', '-json', 'link'], { encoding: 'utf8' });
  t.match(full, {
    interfaces: { length: JSON.parse(links).length - 1 },
    containers: [{ name: 'main', image: 'busybox:1', processes: 1 }],
    volumes: [{ name: 'data', onDisk: true, files: 2 }],
  });
  const [container] = full?.containers ?? [];
  t.ok((container?.layer?.bytes ?? 0) > MIB, 'what it wrote into its root file system');
  t.ok((container?.logs?.bytes ?? 0) > 0, 'what it said');
  t.ok((container?.cpu.totalNanoseconds ?? 0) > 0);
  t.ok((container?.memory.rssBytes ?? 0) > 0);
  t.ok(details.disk.capacityBytes > details.disk.usedBytes && details.processes > 10);
}
