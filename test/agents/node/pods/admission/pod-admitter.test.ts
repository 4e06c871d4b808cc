/** Kubelet admission on the whole agent, with the in-memory runtime. */

import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import {
  type AdmitterPorts,
  PodAdmitter,
} from '../../../../../agents/node/pods/admission/pod-admitter.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { until } from '../../../../support/until.ts';
import { MemoryRuntime } from '../memory-runtime.ts';
import { isReady, NODE, TestNode } from '../support/cluster.ts';
import { pod as podOf } from '../support/records.ts';
import { shell } from '../support/streams.ts';
import { memoryMounter } from '../support/volumes.ts';
import { containersOf, isGone, remove, restarts, sleeper, world } from '../support/world.ts';

t.jobs = 8;
// Timers of the clock do not keep the process alive, and here nothing else does.
const alive = setInterval(() => {}, 1_000);
t.teardown(() => clearInterval(alive));

const hasFailed = (pod: Pod | undefined) => pod?.status?.phase === 'Failed';
const onPort = (hostPort: number, container: object = sleeper) => ({
  containers: [{ ...sleeper, ...container, ports: [{ containerPort: 80, hostPort }] }],
});
const asking = (cpu: string, more: Partial<Pod['spec']> = {}) => ({
  containers: [{ ...sleeper, resources: { requests: { cpu } } }],
  ...more,
});

async function label(node: TestNode, disk: string): Promise<void> {
  const body = { metadata: { labels: { disk } } };
  await node.client.patch('Node', { name: NODE }, { type: 'merge', body });
}

t.test('admission: a rejected pod is Failed and starts no container', async (t) => {
  const w = await world(t);
  await w.node.run('greedy', asking('5000'));
  const pod = await w.node.podUntil('greedy', 'fails', hasFailed);
  t.match(pod?.status, { reason: 'OutOfcpu', containerStatuses: undefined });
  t.match(
    pod?.status?.message,
    /^Pod was rejected: Node didn't have enough resource: cpu, requested: 5000000, used: 0, capacity: \d+$/,
  );
  t.match(await w.node.eventUntil('greedy', 'OutOfcpu'), /^Node didn't have enough resource: cpu/);
  t.same(await containersOf(w, 'greedy'), []);
});

t.test('admission: a terminal pod releases its hostPort', async (t) => {
  const { node } = await world(t);
  await node.run('first', onPort(8080));
  await node.podUntil('first', 'is ready', isReady);
  await node.run('second', onPort(8080));
  const second = await node.podUntil('second', 'fails', hasFailed);
  t.match(second?.status, {
    reason: 'NodePorts',
    message:
      "Pod was rejected: Predicate NodePorts failed: node(s) didn't have free ports for the requested pod ports",
  });
  await remove(node, 'first');
  await node.podUntil('first', 'is gone', isGone);
  await node.run('third', { ...onPort(8080, shell('exit 0')), restartPolicy: 'Never' });
  await node.podUntil('third', 'ends well', (pod) => pod?.status?.phase === 'Succeeded');
  await node.run('fourth', onPort(8080));
  t.ok(await node.podUntil('fourth', 'is ready', isReady));
});

t.test('admission: successors that are deleted while they wait hold up no other', async (t) => {
  const pods = ['a', 'b', 'c', 'd'].map((uid) => podOf(onPort(8080), { uid }));
  const admitter = new PodAdmitter({
    objects: { node: () => undefined },
    settings: {
      nodeName: NODE,
      initialLabels: {},
      allocatable: { cpuMilli: 1, memoryBytes: 1, storageBytes: 1 },
    },
  } as unknown as AdmitterPorts);
  const started: unknown[] = [];
  for (const pod of pods) {
    const { uid = '' } = pod.metadata;
    void admitter
      .admit(pod)(new AbortController().signal)
      .then((rejection) => started.push(rejection ?? uid));
    if (uid !== 'd') admitter.missing(uid);
  }
  for (const [index, uid] of ['a', 'b', 'c', 'd'].entries()) {
    await setImmediate();
    t.strictSame(started.slice(index), [uid], 'one at a time has the port');
    admitter.release(uid);
  }
});

t.test('admission: the limit of pods is the setting, whatever the Node still says', async (t) => {
  const node = { metadata: { name: NODE }, spec: {}, status: { allocatable: { pods: '110' } } };
  const admitter = new PodAdmitter({
    objects: { node: () => node },
    devices: { holds: () => false },
    settings: {
      nodeName: NODE,
      allocatable: { cpuMilli: 1, memoryBytes: 1, storageBytes: 1 },
      podsMax: 1,
    },
  } as unknown as AdmitterPorts);
  const admit = (uid: string) =>
    admitter.admit(podOf({ containers: [sleeper] }, { uid }))(new AbortController().signal);
  t.equal(await admit('a'), undefined);
  t.match(await admit('b'), { reason: 'OutOfpods' });
});

t.test('admission: node labels are checked on arrival and after a restart', async (t) => {
  const { node } = await world(t);
  const fast = { containers: [sleeper], nodeSelector: { disk: 'fast' } };
  await node.run('early', fast);
  const early = await node.podUntil('early', 'fails', hasFailed);
  t.equal(early?.status?.reason, 'NodeAffinity');
  await label(node, 'fast');
  await node.run('fits', fast);
  await node.podUntil('fits', 'is ready', isReady);
  await node.run('other', { containers: [sleeper] });
  const other = await node.podUntil('other', 'is ready', isReady);
  await label(node, 'slow');
  await node.restartAgent();
  const refused = await node.podUntil('fits', 'is refused as upstream does', hasFailed);
  t.equal(refused?.status?.reason, 'NodeAffinity');
  const kept = await node.podUntil('other', 'goes on', isReady);
  t.same(kept?.status?.containerStatuses, other?.status?.containerStatuses);
});

t.test('admission: before the Node is registered, its initial labels are checked', async (t) => {
  const runtime = new MemoryRuntime(systemClock);
  runtime.addImage('busybox:1');
  // The registration waits for this answer.
  runtime.images = () => new Promise(() => {});
  const { node } = await world(t, { runtime, agent: { nodeLabels: { disk: 'fast' } } });
  await node.run('fits', { containers: [sleeper], nodeSelector: { disk: 'fast' } });
  await node.run('other', { containers: [sleeper], nodeSelector: { disk: 'slow' } });
  await node.podUntil('fits', 'is ready', isReady);
  const other = await node.podUntil('other', 'is decided', (pod) => hasFailed(pod) || isReady(pod));
  t.equal(other?.status?.reason, 'NodeAffinity');
  await t.rejects(node.client.get('Node', { name: NODE }), /not found/);
});

t.test('admission: older pods are readmitted first after a restart', async (t) => {
  const { node } = await world(t);
  await node.run('here', onPort(9090));
  await node.podUntil('here', 'is ready', isReady);
  await node.restartAgent({}, async () => {
    await node.run('newcomer', onPort(9090));
  });
  const newcomer = await node.podUntil('newcomer', 'fails', hasFailed);
  t.equal(newcomer?.status?.reason, 'NodePorts');
  t.ok(isReady(await node.pod('here')));
});

t.test('admission: a smaller reserve fails no pod while the Node shows the former', async (t) => {
  const node = { metadata: { name: NODE }, spec: {}, status: { allocatable: { memory: '600' } } };
  const admitter = new PodAdmitter({
    objects: { node: () => node },
    devices: { holds: () => false },
    settings: {
      nodeName: NODE,
      allocatable: { cpuMilli: 1, memoryBytes: 900, storageBytes: 1 },
      runtimeReserveBytes: 100,
    },
  } as unknown as AdmitterPorts);
  const admit = (uid: string, memory: string) =>
    admitter.admit({
      metadata: { name: uid, uid },
      spec: { containers: [{ ...sleeper, resources: { requests: { memory } } }] },
      status: { startTime: '2030-01-01T00:00:00Z' },
    })(new AbortController().signal);
  t.equal(await admit('whole', '1000'), undefined);
  t.equal((await admit('further', '1'))?.reason, 'OutOfmemory');
});

t.test('admission: a new reserve for the runtime fails no pod that has its place', async (t) => {
  const runtime = new MemoryRuntime(systemClock);
  runtime.addImage('busybox:1');
  const agent = { reservesForRuntime: false };
  const node = await TestNode.start({ runtime, mounter: memoryMounter, agent });
  t.teardown(() => node.stop());
  const allocatable = async () =>
    (await node.client.get('Node', { name: NODE })).status?.allocatable?.['memory'];
  const needing = (memory = '') => ({
    containers: [{ ...sleeper, resources: { requests: { memory } } }],
  });
  await until(() => allocatable().then(Boolean, () => false));
  const all = await allocatable();
  await node.run('whole', needing(all));
  await node.podUntil('whole', 'is ready', isReady);
  agent.reservesForRuntime = true;
  await node.restartAgent();
  await until(async () => (await allocatable()) !== all);
  await node.restartAgent({}, () => runtime.crashAll());
  const isDecided = (pod: Pod | undefined) => hasFailed(pod) || (isReady(pod) && restarts(pod) > 0);
  t.ok(isReady(await node.podUntil('whole', 'is decided', isDecided)), 'it outlives a reboot');
  await remove(node, 'whole');
  await node.podUntil('whole', 'is gone', isGone);
  await node.run('new', needing(all));
  const refused = await node.podUntil('new', 'is decided', (pod) => hasFailed(pod) || isReady(pod));
  t.equal(refused?.status?.reason, 'OutOfmemory');
  await node.restartAgent({}, async () => {
    const key = { namespace: 'default', name: 'bound' };
    const unbound = { apiVersion: 'v1', kind: 'Pod', metadata: key, spec: needing(all) };
    const { metadata } = await node.client.create('Pod', unbound);
    await node.client.bind(key, NODE, metadata.uid);
  });
  const bound = await node.podUntil('bound', 'is decided', (pod) => hasFailed(pod) || isReady(pod));
  t.ok(isReady(bound), 'a pod that was bound by the former allocatable starts');
});

t.test('admission: a static pod preempts other pods', async (t) => {
  // A directory created later would be found only by the periodic scan.
  const prepare = (root: string) => mkdir(join(root, 'manifests'), { recursive: true });
  const { node } = await world(t, { prepare });
  await node.run('modest', asking('1m'));
  await node.podUntil('modest', 'is ready', isReady);
  const { status } = await node.client.get('Node', { name: NODE });
  const most = `${Math.round(Number(status?.allocatable?.['cpu']) * 900)}m`;
  await node.run('victim', { ...asking(most), terminationGracePeriodSeconds: 1 });
  await node.podUntil('victim', 'is ready', isReady);
  const manifests = join(node.root, 'manifests');
  const manifest = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'fixed' },
    spec: asking(most),
  };
  await writeFile(join(manifests, 'fixed.json'), JSON.stringify(manifest));
  const victim = await node.podUntil('victim', 'makes way', hasFailed);
  t.match(victim?.status, {
    reason: 'Preempting',
    message: 'Preempted in order to admit critical pod',
  });
  t.match(
    victim?.status?.conditions?.find(({ type }) => type === 'DisruptionTarget'),
    {
      status: 'True',
      reason: 'TerminationByKubelet',
      message: 'Pod was preempted by Kubelet to accommodate a critical pod.',
    },
  );
  await node.podUntil(`fixed-${NODE}`, 'is ready', isReady);
  t.ok(isReady(await node.pod('modest')), 'other pods are not preempted');
});
