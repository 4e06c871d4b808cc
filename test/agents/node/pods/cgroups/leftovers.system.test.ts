/** Processes that a real containerd has lost must not run beside their successors. */

import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import {
  type ControlGroupsComponents,
  type ControlGroupsOptions,
  createControlGroups,
} from '../../../../../agents/node/pods/cgroups/groups.ts';
import { Hierarchies } from '../../../../../agents/node/pods/cgroups/hierarchies.ts';
import { groupPath, podGroup, rootGroup } from '../../../../../agents/node/pods/cgroups/tree.ts';
import { LABEL } from '../../../../../agents/node/pods/common/labels.ts';
import { systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { readProcessStat } from '../../../../../src/lib/linux/process-stat.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { until } from '../../../../support/dockerd.ts';
import { startRuntime } from '../../../../support/runtime.ts';
import { enterOwnNetwork } from '../../../../support/unshared.ts';
import { isReady, TestNode } from '../support/cluster.ts';
import { containerId, restarts } from '../support/world.ts';

enterOwnNetwork(import.meta.filename);
t.setTimeout(180_000);

const ROOT = `/skein-test-${process.pid}`;
const BASE = '/sys/fs/cgroup';
const TREE = existsSync(`${BASE}/cgroup.controllers`) ? BASE : `${BASE}/memory`;
const { signal } = new AbortController();

const daemon = await startRuntime('containerd');
const { runtime } = daemon;
t.teardown(async () => {
  await daemon.stop();
  await new Hierarchies().killAll(ROOT);
  await new Hierarchies().remove(ROOT);
});
await daemon.importBusybox('busybox:1');
const node = await TestNode.start({ runtime, mounter: systemMounter, agent: { cgroupRoot: ROOT } });
t.teardown(() => node.stop());

const isRunning = async (pid: number) => (await readProcessStat(pid)) !== undefined;
const isRestarted = (pod: Pod | undefined) => isReady(pod) && restarts(pod) === 1;

async function startPod(name: string) {
  const containers = [{ name: 'main', image: 'busybox:1', command: ['sleep', '1000'] }];
  const { metadata } = await node.run(name, { terminationGracePeriodSeconds: 1, containers });
  const id = containerId(await node.podUntil(name, 'is ready', isReady));
  const container = await runtime.inspect(id, signal);
  const sandboxId = container?.labels[LABEL.sandboxId] ?? '';
  const pids = [container?.pid ?? 0, (await runtime.inspect(sandboxId, signal))?.pid ?? 0] as const;
  return { id, sandboxId, pids, group: `${TREE}${ROOT}/kubepods/besteffort/pod${metadata.uid}` };
}

/** Starts a process in the cgroup that the runtime does not know, and returns its id. */
async function strayIn(group: string): Promise<number> {
  const child = spawn('sleep', ['1000']);
  child.unref();
  await mkdir(group, { recursive: true });
  await writeFile(`${group}/cgroup.procs`, String(child.pid));
  return child.pid ?? 0;
}

async function killShimOf(pid: number): Promise<void> {
  const shim = (await readProcessStat(pid))?.parent ?? 0;
  if (shim <= 1) throw new Error(`the process ${pid} has no shim`);
  process.kill(shim, 'SIGKILL');
}

t.test('leftovers: a pod whose shim is killed does not run twice', async (t) => {
  const { pids } = await startPod('shimless');
  t.same(await Promise.all(pids.map(isRunning)), [true, true]);
  await killShimOf(pids[0]);
  await node.podUntil('shimless', 'runs again', isRestarted, 60_000);
  t.same(await Promise.all(pids.map(isRunning)), [false, false]);
});

t.test('leftovers: a pod that ends with its shim is reported only when it is over', async (t) => {
  const containers = [{ name: 'main', image: 'busybox:1', command: ['sleep', '1000'] }];
  await node.run('job', { restartPolicy: 'Never', containers });
  const id = containerId(await node.podUntil('job', 'is ready', isReady));
  const pid = (await runtime.inspect(id, signal))?.pid ?? 0;
  await killShimOf(pid);
  const hasEnded = (pod: Pod | undefined) =>
    pod?.status?.containerStatuses?.[0]?.state?.terminated !== undefined;
  await node.podUntil('job', 'has ended', hasEnded, 60_000);
  t.equal(await isRunning(pid), false);
});

t.test('leftovers: those of one container end with it, under either driver', async (t) => {
  const groups = createControlGroups(
    { runtime: 'containerd', log: silentLogger } as ControlGroupsComponents,
    { root: ROOT } as ControlGroupsOptions,
  );
  const slice = groupPath(podGroup(rootGroup(ROOT), 'Burstable', 'a-b'), 'systemd');
  t.teardown(async () => {
    const [top = ''] = slice.split('/');
    await new Hierarchies().killAll(top);
    await new Hierarchies().remove(top);
  });
  for (const groupOf of [
    (id: string) => `${TREE}${ROOT}/kubepods/burstable/poda-b/${id}`,
    (id: string) => `${TREE}/${slice}/cri-containerd-${id}.scope`,
  ]) {
    const pids = [await strayIn(groupOf('ended')), await strayIn(groupOf('sibling'))];
    await groups.killLeftovers('a-b', 'ended');
    t.same(await Promise.all(pids.map(isRunning)), [false, true]);
  }
});

t.test('leftovers: they end before a new sandbox, and with their pod', async (t) => {
  const { sandboxId, id, group } = await startPod('forgotten');
  const first = await strayIn(`${group}/lost`);
  await node.restartAgent({}, async () => {
    for (const one of [id, sandboxId]) await runtime.remove(one, signal);
  });
  await node.podUntil('forgotten', 'runs anew', (pod) => isReady(pod) && containerId(pod) !== id);
  t.equal(await isRunning(first), false);
  const second = await strayIn(`${group}/lost`);
  await node.client.delete('Pod', { namespace: 'default', name: 'forgotten' });
  await until('the cgroup of the pod is gone', 30_000, () => !existsSync(group));
  t.equal(await isRunning(second), false);
});
