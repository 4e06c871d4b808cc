/** Pods that take what others need, with real memory and real files. */

import { totalmem } from 'node:os';
import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { Hierarchies } from '../../../../../agents/node/pods/cgroups/hierarchies.ts';
import { systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { until } from '../../../../support/dockerd.ts';
import { startRuntime } from '../../../../support/runtime.ts';
import { enterOwnNetwork } from '../../../../support/unshared.ts';
import { isReady, NODE, TestNode } from '../support/cluster.ts';
import { shell } from '../support/streams.ts';

enterOwnNetwork(import.meta.filename);
t.setTimeout(180_000);

const ROOT = `/skein-test-${process.pid}`;
const MIB = 2 ** 20;
const PODS_MIB = 300;
const GRACE = { terminationGracePeriodSeconds: 1 };

const daemon = await startRuntime();
const { runtime } = daemon;
t.teardown(async () => {
  await daemon.stop();
  await new Hierarchies().remove(ROOT);
});
await daemon.importBusybox('busybox:1');
const node = await TestNode.start({
  runtime,
  mounter: systemMounter,
  agent: {
    cgroupRoot: ROOT,
    // Allocatable is small enough to be used up.
    kubeReserved: { memory: String(totalmem() - PODS_MIB * MIB) },
    evictionHard: ['memory.available<100Mi'],
  },
});
t.teardown(() => node.stop());

const volumeMounts = [{ name: 'scratch', mountPath: '/scratch' }];
const fill = (mib: number) =>
  shell(`busybox dd if=/dev/zero of=/scratch/file bs=1M count=${mib} 2>/dev/null; sleep 1000`);
const hasFailed = (pod: Pod | undefined) => pod?.status?.phase === 'Failed';
const conditionOf = async (type: string) => {
  const { status } = await node.client.get('Node', { name: NODE });
  return status?.conditions?.find((one) => one.type === type)?.status;
};

t.test('eviction: a volume that outgrows its limit costs its pod', async (t) => {
  await node.run('writer', {
    ...GRACE,
    containers: [{ ...fill(5), volumeMounts }],
    volumes: [{ name: 'scratch', emptyDir: { sizeLimit: '1Mi' } }],
  });
  const pod = await node.podUntil('writer', 'is evicted', hasFailed, 100_000);
  t.match(pod?.status, {
    reason: 'Evicted',
    message: 'Usage of EmptyDir volume "scratch" exceeds the limit "1Mi". ',
  });
  t.equal(await conditionOf('DiskPressure'), 'False');
});

t.test('eviction: the pod that takes the memory of all goes, before the kernel acts', async (t) => {
  const resources = { requests: { memory: '50Mi' } };
  await node.run('modest', { ...GRACE, containers: [{ ...shell('sleep 1000'), resources }] });
  await node.podUntil('modest', 'is ready', isReady);
  await node.run('greedy', {
    ...GRACE,
    containers: [{ ...fill(230), volumeMounts }],
    volumes: [{ name: 'scratch', emptyDir: { medium: 'Memory' } }],
  });
  const pod = await node.podUntil('greedy', 'is evicted', hasFailed, 60_000);
  t.equal(pod?.status?.reason, 'Evicted');
  t.match(
    pod?.status?.message,
    /^The node was low on resource: memory\. Threshold quantity: 100Mi, available: \d+[KM]i\. Container main was using \d+[KM]i, request is 0, has larger consumption of memory\. $/,
  );
  const condition = pod?.status?.conditions?.find(({ type }) => type === 'DisruptionTarget');
  t.match(condition, { status: 'True', reason: 'TerminationByKubelet' });
  t.match(await node.eventUntil('greedy', 'Evicted'), /^The node was low on resource: memory/);
  t.match(await node.eventUntil(NODE, 'EvictionThresholdMet'), 'Attempting to reclaim memory');
  await until('the node shows the pressure', 30_000, async () => {
    return (await conditionOf('MemoryPressure')) === 'True';
  });

  await node.run('late', { ...GRACE, containers: [shell('sleep 1000')] });
  const late = await node.podUntil('late', 'is refused', hasFailed);
  t.match(late?.status, {
    reason: 'Evicted',
    message: 'Pod was rejected: The node had condition: [MemoryPressure]. ',
  });
  await node.run('asking', { ...GRACE, containers: [{ ...shell('sleep 1000'), resources }] });
  await node.podUntil('asking', 'is ready', isReady);
  t.ok(isReady(await node.pod('modest')), 'who kept to its request stays');
});
