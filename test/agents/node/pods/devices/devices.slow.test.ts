/** The whole pod agent with a device plugin and a DRA driver on real sockets. */

import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { connect as connectHttp2 } from 'node:http2';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { DraDrivers } from '../../../../../agents/node/pods/devices/dra-drivers.ts';
import { listenForPlugins } from '../../../../../agents/node/pods/devices/kubelet-socket.ts';
import type { ContainerSpec } from '../../../../../agents/node/pods/runtime/docker/container-spec.ts';
import { silentLogger as log } from '../../../../../src/lib/logger.ts';
import { withConsumer } from '../../../../../src/resources/common/device-claims.ts';
import {
  DRIVER,
  WIDGET,
  WitnessDriver,
  WitnessPlugin,
} from '../../../../support/device-witnesses.ts';
import { until } from '../../../../support/dockerd.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';
import { isReady, NODE } from '../support/cluster.ts';
import { shell } from '../support/streams.ts';
import {
  containerId,
  containersOf,
  isGone,
  remove,
  restarts,
  sleeper,
  world,
} from '../support/world.ts';

const WAIT_MS = 20_000;
const namespace = 'default';
const widgets = (count: number) => ({ resources: { limits: { [WIDGET]: String(count) } } });

t.setTimeout(0);

async function start(t: Test) {
  const kubeletDir = await mkdtemp(join(tmpdir(), 'skein-dev-'));
  const cdiDir = join(kubeletDir, 'cdi');
  const [plugin, driver] = [new WitnessPlugin(kubeletDir), new WitnessDriver(kubeletDir, cdiDir)];
  t.teardown(async () => {
    await Promise.all([plugin.stop(), driver.stop()]);
    await rm(kubeletDir, { recursive: true, force: true });
  });
  const { node, runtime } = await world(t, { agent: { kubeletDir, cdiDirs: [cdiDir] } });
  const requests = new Map<string, ContainerSpec>();
  const create = runtime.createContainer.bind(runtime);
  runtime.createContainer = async (request, signal) => {
    const id = await create(request, signal);
    requests.set(id, request);
    return id;
  };
  /** Waits for `allocatable/capacity`. */
  const counts = (expected: string) =>
    until(`${expected} widgets`, WAIT_MS, async () => {
      const { allocatable, capacity } =
        node.client.informer('Node').get({ name: NODE })?.status ?? {};
      return `${allocatable?.[WIDGET]}/${capacity?.[WIDGET]}` === expected;
    });
  const started = async (name: string) =>
    requests.get(containerId(await node.podUntil(name, 'is ready', isReady)));
  return { node, runtime, kubeletDir, plugin, driver, counts, started };
}

t.test(
  'device plugin: allocates preferred and healthy devices, and reuses those of init containers',
  async (t) => {
    const { node, plugin, counts, started } = await start(t);
    await plugin.start();
    await counts('3/3');
    plugin.markUnhealthy('w2');
    await counts('2/3');
    await node.run('p', {
      initContainers: [{ ...shell('exit 0'), name: 'init', ...widgets(1) }],
      containers: [{ ...sleeper, ...widgets(2) }],
    });
    const request = await started('p');
    t.strictSame(plugin.calls, ['allocate w1', 'allocate w1,w0', 'prestart w1', 'prestart w1,w0']);
    t.match(request, {
      env: ['WIDGETS=w1,w0'],
      mounts: [{ containerPath: '/widget.conf', readOnly: true }],
      devices: [{ containerPath: '/dev/w1', permissions: 'r' }, { containerPath: '/dev/w0' }],
    });
    await remove(node, 'p');
    await node.podUntil('p', 'is gone', isGone);
    await Promise.all(
      ['q', 'r'].map((name) => node.run(name, { containers: [{ ...sleeper, ...widgets(1) }] })),
    );
    const given = [await started('q'), await started('r')].map((one) => one?.env?.[0]);
    t.strictSame(given.sort(), ['WIDGETS=w0', 'WIDGETS=w1'], 'two at once get different ones');
  },
);

t.test('device plugin: a pod’s status follows the health of its devices', async (t) => {
  const { node, plugin, counts } = await start(t);
  await plugin.start();
  await counts('3/3');
  await node.run('p', { containers: [{ ...sleeper, ...widgets(1) }] });
  const healthOf = (pod?: Pod) => pod?.status?.containerStatuses?.[0]?.allocatedResourcesStatus;
  t.strictSame(healthOf(await node.podUntil('p', 'is ready', isReady)), [
    { name: WIDGET, resources: [{ resourceID: 'w2', health: 'Healthy' }] },
  ]);
  plugin.markUnhealthy('w2');
  const isUnhealthy = (pod?: Pod) => healthOf(pod)?.[0]?.resources?.[0]?.health === 'Unhealthy';
  t.ok(isReady(await node.podUntil('p', 'has an unhealthy device', isUnhealthy)));
});

t.test('device plugin: a pod keeps its devices while plugin and agent restart', async (t) => {
  const { node, runtime, kubeletDir, plugin, counts, started } = await start(t);
  await plugin.start();
  await counts('3/3');
  await node.run('p', { containers: [{ ...sleeper, ...widgets(1) }] });
  const before = await started('p');
  await node.restartAgent();
  t.notOk(existsSync(join(kubeletDir, 'device-plugins/w.sock')), 'the order to register again');
  await counts('0/0');
  await node.restartAgent();
  await plugin.start();
  await counts('3/3');
  await node.run('q', { containers: [{ ...sleeper, ...widgets(1) }] });
  t.match(await started('q'), { env: ['WIDGETS=w1'] }, 'the preferred one is still taken');
  t.equal(await started('p'), before, 'readmitted although nothing was allocatable');
  await plugin.stop();
  await counts('0/3');
  const { signal } = new AbortController();
  for (const { id } of await containersOf({ node, runtime }, 'p')) await runtime.remove(id, signal);
  t.match(await node.eventUntil('p', 'FailedCreatePodSandBox'), /widget: it is not registered/);
  await plugin.start();
  await node.podUntil('p', 'runs again', (pod) => restarts(pod) > 0 && isReady(pod));
  t.strictSame(plugin.calls.slice(-2), ['allocate w2', 'prestart w2']);
});

t.test('device plugin: a container restarts while its plugin is down', async (t) => {
  const { node, runtime, plugin, counts, started } = await start(t);
  plugin.preStartRequired = false;
  await plugin.start();
  await counts('3/3');
  await node.run('p', { containers: [{ ...sleeper, ...widgets(1) }] });
  const id = containerId(await node.podUntil('p', 'is ready', isReady));
  await plugin.stop();
  await counts('0/3');
  await runtime.remove(id, new AbortController().signal);
  await node.podUntil('p', 'runs again', (pod) => restarts(pod) > 0 && isReady(pod));
  t.match(await started('p'), { env: ['WIDGETS=w2'] });
});

t.test('device plugin: bad registrations and a second kubelet are refused', async (t) => {
  const { plugin, kubeletDir } = await start(t);
  await t.rejects(plugin.start({ version: 'v1alpha' }), /only v1beta1/);
  await t.rejects(plugin.start({ resourceName: 'cpu' }), /"cpu" is invalid/);
  await t.rejects(plugin.start({ endpoint: '../w.sock' }), /must be a file name/);
  const { signal } = new AbortController();
  await t.rejects(
    listenForPlugins(join(kubeletDir, 'device-plugins'), async () => {}, signal),
    /another kubelet/,
  );
  await t.resolves(plugin.start());
});

t.test(
  'device plugin: kubelet.sock accepts its path as authority, and survives garbage',
  async (t) => {
    const path = join((await start(t)).kubeletDir, 'device-plugins/kubelet.sock');
    const preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';
    for (const text of [
      '',
      'x'.repeat(100),
      preface + 'x'.repeat(100),
      preface + '\0'.repeat(100),
    ]) {
      await new Promise((closed) =>
        connect({ path })
          .on('error', () => {})
          .on('close', closed)
          .resume()
          .end(text),
      );
    }
    const session = connectHttp2('http://localhost', { createConnection: () => connect({ path }) });
    t.teardown(() => session.destroy());
    for (const authority of [path, encodeURIComponent(path)]) {
      const stream = session.request({
        ':method': 'POST',
        ':path': '/v1beta1.Registration/Register',
        ':authority': authority,
        'content-type': 'application/grpc',
      });
      const emptyMessage = Buffer.alloc(5);
      const [trailers] = await once(stream.resume().end(emptyMessage), 'trailers');
      t.match(trailers['grpc-message'], /v1beta1/, 'the request reached Register');
    }
  },
);

t.test('DRA: a shared claim is unprepared after its last pod, also across a restart', async (t) => {
  const { node, driver, started } = await start(t);
  const requests = ['a', 'b'].map((name) => ({ name, exactly: { deviceClassName: 'c' } }));
  const results = requests.map(({ name }) => ({
    request: name,
    driver: DRIVER,
    pool: 'p',
    device: name,
  }));
  const made = await node.client.create('ResourceClaim', {
    metadata: { namespace, name: 'c' },
    spec: { devices: { requests } },
  });
  let claim = await node.client.updateStatus('ResourceClaim', {
    ...made,
    status: { allocation: { devices: { results } } },
  });
  const reserve = async (pod: Pod) => {
    claim = await node.client.updateStatus('ResourceClaim', withConsumer(claim, pod));
  };
  const run = (name: string, request?: string) =>
    node.run(name, {
      resourceClaims: [{ name: 'gpu', resourceClaimName: 'c' }],
      containers: [{ ...sleeper, resources: { claims: [{ name: 'gpu', request }] } }],
    });
  await reserve(await run('early'));
  await node.eventUntil('early', 'FailedPrepareDynamicResources');
  await remove(node, 'early');
  await node.podUntil('early', 'is gone without any driver', isGone);
  await driver.start('v1beta1');
  const pod = await run('p');
  t.match(await node.eventUntil('p', 'FailedPrepareDynamicResources'), /not reserved for this pod/);
  await reserve(pod);
  await reserve(await run('q', 'b'));
  const paths = async (name: string) =>
    (await started(name))?.devices?.map((one) => one.containerPath);
  t.strictSame(
    [await paths('p'), await paths('q')],
    [['/dev/gpu-a', '/dev/gpu-b'], ['/dev/gpu-b']],
  );
  await node.restartAgent({}, () => driver.stop());
  await driver.start();
  await remove(node, 'p');
  await node.podUntil('p', 'is gone', isGone);
  t.strictSame(driver.calls, ['prepare c', 'prepare c']);
  driver.error = 'busy';
  await remove(node, 'q');
  await until('a second attempt', WAIT_MS, async () => driver.calls[3] === 'unprepare c');
  t.equal((await node.pod('q'))?.status?.phase, 'Running', 'the pod holds the claim meanwhile');
  driver.error = '';
  await node.podUntil('q', 'is gone', isGone);
});

t.test("DRA: only a lost driver's slices of this node are deleted", async (t) => {
  const { node } = await world(t);
  const pool = { name: 'p', generation: 1, resourceSliceCount: 1 };
  for (const [driver = '', nodeName = NODE] of [
    ['lost'],
    ['updated'],
    ['never'],
    ['lost', 'other'],
  ]) {
    await node.client.create('ResourceSlice', {
      metadata: { name: `${driver}.${nodeName}` },
      spec: { driver, nodeName, pool },
    });
  }
  const clock = new VirtualClock();
  const client = node.client.as(`system:node:${NODE}`, ['system:nodes']);
  const drivers = new DraDrivers({
    client,
    clock,
    log,
    nodeName: NODE,
    signal: new AbortController().signal,
  });
  const plugins = ['lost', 'updated', 'updated'].map((name) => ({
    name,
    endpoint: '',
    supportedVersions: ['v1.DRAPlugin'],
  }));
  for (const plugin of plugins) drivers.register(plugin);
  for (const plugin of plugins.slice(0, 2)) drivers.deregister(plugin);
  clock.advance(30_000);
  const names = () =>
    node.client
      .informer('ResourceSlice')
      .keys()
      .map(({ name }) => name)
      .toArray();
  await until('two are deleted', WAIT_MS, async () => names().length <= 2);
  t.strictSame(names().sort(), ['lost.other', `updated.${NODE}`]);
});
