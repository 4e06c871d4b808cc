/** Pods in cgroup v2: limits, OOM kills, resizes, usage, swap, namespaces. */

import { dirname } from 'node:path';
import type { V1Pod } from '@kubernetes/client-node';
import type { Test } from 'tap';
import { idle, script } from '../../e2e/support/pods.ts';
import type { Guest } from '../support/guest.ts';
import { RUNTIMES } from '../support/runtimes.ts';
import { eventually, type Server } from '../support/server.ts';
import { hasRestarted, startPod } from './pods.ts';

type ContainerStats = {
  readonly cpu: { readonly usageCoreNanoSeconds: number };
  readonly memory: { readonly workingSetBytes: number };
};
type Summary = {
  readonly pods: { readonly podRef: { readonly uid: string }; containers: ContainerStats[] }[];
};

const MIB = 1024 * 1024;
const resources = { limits: { cpu: '500m', memory: '32Mi' } };
const volumeMounts = [{ name: 'shared', mountPath: '/shared' }];
/** Process 1 stays small: it dies only if the kernel kills the container's processes together. */
const EXCEEDS_ON_REQUEST = `
  echo main >>/shared/log
  until rm /shared/exceed 2>/dev/null; do sleep 1; done
  dd if=/dev/zero of=/dev/null bs=100M count=1
  exec sleep 10000`;
/** dd fills its buffer, and then waits for a reader that never reads. */
const HOLDS_MEMORY = 'dd if=/dev/zero bs=16M count=1 | { head -c1; touch /tmp/full; sleep 10000; }';

export async function limits(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  const pod = await startPod(t, server, { name: 'limited', containers: [idle({ resources })] });
  const scope = await cgroupOf(guest, containerOf(pod));
  const uid = pod.metadata?.uid ?? '';
  const parent =
    (await guest.run(RUNTIMES[server.runtimeName].groupDriver)) === 'systemd'
      ? `kubepods.slice/kubepods-pod${uid.replaceAll('-', '_')}.slice`
      : `kubepods/pod${uid}`;
  t.equal(dirname(scope), `/sys/fs/cgroup/${parent}`);
  const expected = { memory: 32 * MIB, cpu: '50000 100000' };
  await checkLimits(t, guest, { scope, ...expected });
  // As nearly every `apt install` does. systemd then writes the values that it knows.
  await guest.run('systemctl daemon-reload');
  const isGroup = async () => (await guest.run(`cat ${scope}/memory.oom.group`)) === '1';
  await eventually('the node to set memory.oom.group again', isGroup);
  await checkLimits(t, guest, { scope, ...expected });
}

export async function oom(t: Test, server: Server): Promise<void> {
  const before = await startPod(t, server, {
    name: 'guaranteed',
    volumes: [{ name: 'shared', emptyDir: {} }],
    initContainers: [script('echo init >>/shared/log', { name: 'init', resources, volumeMounts })],
    containers: [script(EXCEEDS_ON_REQUEST, { resources, volumeMounts })],
  });
  t.equal(before.status?.qosClass, 'Guaranteed');
  // The kill may take this command with it.
  await server.tryKubectl(['exec', 'guaranteed', '--', 'touch', '/shared/exceed']);
  const { status } = await server.podWhen('guaranteed', 'run again', hasRestarted);
  t.has(status?.containerStatuses?.[0], {
    restartCount: 1,
    lastState: { terminated: { reason: 'OOMKilled', exitCode: 137 } },
  });
  t.equal(status?.podIP, before.status?.podIP, 'the pod keeps its address');
  const log = await eventually('the second start in the log', async () => {
    const text = await server.inPod('guaranteed', 'cat /shared/log');
    return text.split('main').length > 2 && text;
  });
  t.equal(log, 'init\nmain\nmain', 'the init container does not run again');
}

export async function resize(t: Test, server: Server): Promise<void> {
  const before = await startPod(t, server, { name: 'resized', containers: [idle({ resources })] });
  const scope = await cgroupOf(server.guest, containerOf(before));
  for (const [memoryMib, milliCpu] of [
    [64, 600],
    [24, 300],
  ] as const) {
    const size = { cpu: `${milliCpu}m`, memory: `${memoryMib}Mi` };
    const containers = [{ name: 'main', resources: { limits: size, requests: size } }];
    const patch = `--patch=${JSON.stringify({ spec: { containers } })}`;
    await server.kubectl(['patch', 'pod', 'resized', '--subresource=resize', patch]);
    const after = await server.podWhen(
      'resized',
      `have ${size.memory}`,
      ({ status }) =>
        status?.containerStatuses?.[0]?.resources?.limits?.['memory'] === size.memory &&
        !status.conditions?.some(({ type }) => type.startsWith('PodResize')),
    );
    t.equal(containerOf(after), containerOf(before), 'the container is not restarted');
    const cpu = `${milliCpu * 100} 100000`;
    await checkLimits(t, server.guest, { scope, memory: memoryMib * MIB, cpu });
  }
}

export async function usage(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  const containers = [script(HOLDS_MEMORY, { resources })];
  const pod = await startPod(t, server, { name: 'measured', containers });
  await eventually('the pod to fill its memory', () => server.inPod('measured', 'ls /tmp/full'));
  const scope = await cgroupOf(guest, containerOf(pod));
  const cpuNanoSeconds = async () =>
    1000 * Number(await guest.run(`sed -n 's/^usage_usec //p' ${scope}/cpu.stat`));
  const before = await cpuNanoSeconds();
  const path = `/api/v1/nodes/${guest.plan.name}/proxy/stats/summary`;
  const { cpu, memory } = await eventually(
    'a summary that is newer than that reading',
    async () => {
      const { pods } = JSON.parse(await server.kubectl(['get', '--raw', path])) as Summary;
      const found = pods.find(({ podRef }) => podRef.uid === pod.metadata?.uid)?.containers[0];
      if (found && found.cpu.usageCoreNanoSeconds >= before) return found;
      throw new Error(JSON.stringify(found));
    },
  );
  t.ok(cpu.usageCoreNanoSeconds <= (await cpuNanoSeconds()), "the CPU time is the kernel's");
  const mib = memory.workingSetBytes / MIB;
  t.ok(mib > 16 && mib < 24, `a container that holds 16 MiB has a working set of ${mib} MiB`);
}

export async function swap(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  await guest.run('fallocate --length 128M /swap; chmod 600 /swap; mkswap /swap; swapon /swap');
  t.teardown(() => guest.run('systemctl stop plain; swapoff /swap; rm /swap /tmp/full'));
  const swappedBytes = async (group: string): Promise<number> => {
    // The write fails when less than that could be reclaimed.
    const reclaim = `echo 64M >${group}/memory.reclaim || :`;
    return Number(await guest.run(`${reclaim}; cat ${group}/memory.swap.current`));
  };
  await guest.run(`systemd-run --unit plain sh -c '${HOLDS_MEMORY}'`);
  await eventually('the service to fill its memory', () => guest.run('ls /tmp/full'));
  const plain = await swappedBytes('/sys/fs/cgroup/system.slice/plain.service');
  t.ok(plain > 8 * MIB, 'a process that is in no pod is swapped out');
  for (const [name, requests] of [
    ['best-effort', {}],
    ['burstable', { memory: '32Mi' }],
  ] as const) {
    const containers = [script(HOLDS_MEMORY, { resources: { requests } })];
    const pod = await startPod(t, server, { name, containers });
    await eventually('the pod to fill its memory', () => server.inPod(name, 'ls /tmp/full'));
    const scope = await cgroupOf(guest, containerOf(pod));
    t.equal(await swappedBytes(scope), 0, `a ${name} pod without a limit is not`);
  }
}

export async function privileged(t: Test, server: Server): Promise<void> {
  const containers = [idle({ securityContext: { privileged: true } }), idle({ name: 'plain' })];
  await startPod(t, server, { name: 'privileged', containers });
  const link = ['readlink', '/proc/self/ns/cgroup'];
  const namespaceOf = async (container: string): Promise<string> =>
    (await server.kubectl(['exec', 'privileged', '-c', container, '--', ...link])).trim();
  const hosts = await server.guest.run(link.join(' '));
  t.equal(await namespaceOf('main'), hosts, "a privileged container has the host's namespace");
  t.not(await namespaceOf('plain'), hosts, 'another has its own');
}

type Limits = { readonly scope: string; readonly memory: number; readonly cpu: string };

/** Checks the cgroup of a pod's only container, and that of the pod above it. */
async function checkLimits(t: Test, guest: Guest, { scope, memory, cpu }: Limits): Promise<void> {
  const expected = {
    'memory.max': memory,
    'cpu.max': cpu,
    'memory.swap.max': 0,
    'memory.oom.group': 1,
    '../memory.max': memory,
    '../cpu.max': cpu,
  };
  const lines = await guest.run(`cd ${scope}; grep '' ${Object.keys(expected).join(' ')}`);
  const wanted = Object.entries(expected).map(([file, value]) => `${file}:${value}`);
  t.strictSame(lines.split('\n'), wanted, `the kernel has ${memory / MIB} MiB and CPU ${cpu}`);
  const ofChild = `cd ${scope}; [ ! -d container ] || cd container; cat memory.max cpu.max memory.oom.group`;
  t.equal(await guest.run(ofChild), `${memory}\n${cpu}\n1`, "so has crun's child of the scope");
}

function containerOf({ status }: V1Pod): string {
  return status?.containerStatuses?.[0]?.containerID?.replace(/^\w+:\/\//, '') ?? '';
}

/** Returns the folder of a container's cgroup. Under crun its processes may be in a child of that. */
function cgroupOf(guest: Guest, container: string): Promise<string> {
  return guest.run(`find /sys/fs/cgroup/kubepods* -name '*${container}*' -prune | grep .`);
}
