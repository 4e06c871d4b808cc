/** In-place resizes against the node's allocatable, on the whole agent with the in-memory runtime. */

import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { until } from '../../../../support/dockerd.ts';
import { isReady, NODE, type TestNode } from '../support/cluster.ts';
import { containerId, remove, restarts, sleeper, world } from '../support/world.ts';

t.jobs = 3;
// Timers of the clock do not keep the process alive, and here nothing else does.
const alive = setInterval(() => {}, 1_000);
t.teardown(() => clearInterval(alive));

/** An infeasible resize reaches a node through an API of 0.5.0, or without this plugin. */
const UNCHECKED = { disableAdmissionPlugins: ['PodResizeValidator'] };

const asking = (cpu: string) => ({ ...sleeper, resources: { requests: { cpu } } });
const pending = (pod: Pod | undefined) =>
  pod?.status?.conditions?.find(({ type }) => type === 'PodResizePending');
const cpuOf = (pod: Pod | undefined) =>
  pod?.status?.containerStatuses?.[0]?.resources?.requests?.['cpu'];

async function resize(node: TestNode, name: string, cpu: string): Promise<Pod | undefined> {
  const patch = { type: 'strategic', body: { spec: { containers: [asking(cpu)] } } } as const;
  const { metadata } = await node.client.patch('Pod', { namespace: 'default', name }, patch, {
    subresource: 'resize',
  });
  return node.podUntil(
    name,
    'is observed',
    (pod) => pod?.status?.observedGeneration === metadata.generation,
  );
}

t.test(
  'resize: an infeasible one changes nothing, also after a restart of the agent',
  async (t) => {
    const { node, runtime } = await world(t, UNCHECKED);
    await node.run('a', { containers: [asking('100m')] });
    const id = containerId(await node.podUntil('a', 'is ready', isReady));
    t.match(pending(await resize(node, 'a', '5000')), {
      reason: 'Infeasible',
      message: /^Node didn't have enough capacity: cpu, requested: 5000000, capacity: \d+$/,
      observedGeneration: 2,
    });
    await node.restartAgent();
    const after = await resize(node, 'a', '6000');
    t.match(
      [after?.status?.phase, cpuOf(after), pending(after)?.observedGeneration],
      ['Running', '100m', 3],
    );
    t.equal((await runtime.inspect(id, new AbortController().signal))?.limits.cpuShares, 102);
    t.equal(pending(await resize(node, 'a', '100m')), undefined);
  },
);

t.test('resize: deferred ones are applied when there is room, by priority', async (t) => {
  const { node } = await world(t);
  await node.client.create('PriorityClass', { metadata: { name: 'high' }, value: 10 });
  await until(
    'the Node exists',
    10_000,
    async () => (await node.client.list('Node')).items.length > 0,
  );
  const cores = Number(
    (await node.client.get('Node', { name: NODE })).status?.allocatable?.['cpu'],
  );
  await node.run('large', { containers: [asking(`${cores * 1000 - 200}m`)] });
  await node.run('low', { containers: [asking('100m')] });
  await node.run('high', { containers: [asking('100m')], priorityClassName: 'high' });
  for (const name of ['low', 'high']) {
    await node.podUntil(name, 'is ready', isReady);
    t.match(pending(await resize(node, name, '300m')), {
      reason: 'Deferred',
      message: /enough resource: cpu, requested: 300, used/,
    });
  }
  await resize(node, 'large', `${cores * 1000 - 400}m`);
  t.equal(pending(await node.podUntil('high', 'grows', (pod) => cpuOf(pod) === '300m')), undefined);
  t.equal(cpuOf(await node.pod('low')), '100m');
  await remove(node, 'large');
  t.match(await node.eventUntil('low', 'ResizeCompleted'), /"cpu":"300m"/);
});

t.test(
  'resize: RestartContainer restarts under OnFailure, although the exit code is 0',
  async (t) => {
    const { node } = await world(t);
    const resizePolicy = [{ resourceName: 'cpu', restartPolicy: 'RestartContainer' }];
    await node.run('job', {
      restartPolicy: 'OnFailure',
      containers: [{ ...asking('100m'), resizePolicy }],
    });
    await node.podUntil('job', 'is ready', isReady);
    await resize(node, 'job', '200m');
    t.equal(cpuOf(await node.podUntil('job', 'restarts', (pod) => restarts(pod) === 1)), '200m');
  },
);

t.test('resize: pod-level requests are admitted like those of containers', async (t) => {
  const { node } = await world(t, UNCHECKED);
  await node.run('a', { containers: [sleeper], resources: { requests: { cpu: '100m' } } });
  await node.podUntil('a', 'is ready', isReady);
  const resizePod = (cpu: string) =>
    node.client.patch(
      'Pod',
      { namespace: 'default', name: 'a' },
      { type: 'strategic', body: { spec: { resources: { requests: { cpu } } } } },
      { subresource: 'resize' },
    );
  await resizePod('5000');
  const refused = await node.podUntil('a', 'is refused', (pod) => pending(pod) !== undefined);
  t.equal(pending(refused)?.reason, 'Infeasible');
  t.strictSame(refused?.status?.allocatedResources, { cpu: '100m' });
  await resizePod('200m');
  const grown = await node.podUntil(
    'a',
    'has grown',
    (pod) => pod?.status?.resources?.requests?.['cpu'] === '200m',
  );
  t.strictSame([grown?.status?.allocatedResources, pending(grown)], [{ cpu: '200m' }, undefined]);
});

t.test('resize: a running init container gets its new resources', async (t) => {
  const { node, runtime } = await world(t);
  const initAsking = (cpu: string) => [{ ...asking(cpu), name: 'init' }];
  const initOf = (pod: Pod | undefined) => pod?.status?.initContainerStatuses?.[0];
  await node.run('a', { initContainers: initAsking('100m'), containers: [sleeper] });
  const before = await node.podUntil('a', 'initializes', (pod) => !!initOf(pod)?.state?.running);
  const body = { spec: { initContainers: initAsking('500m') } };
  const key = { namespace: 'default', name: 'a' };
  await node.client.patch('Pod', key, { type: 'strategic', body }, { subresource: 'resize' });
  await node.podUntil('a', 'grows', (pod) => initOf(pod)?.resources?.requests?.['cpu'] === '500m');
  const id = initOf(before)?.containerID?.slice('docker://'.length) ?? '';
  t.equal((await runtime.inspect(id, new AbortController().signal))?.limits.cpuShares, 512);
});
