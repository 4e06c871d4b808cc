/** Conformance cases of sig-node on the in-memory runtime. */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import t, { type Test } from 'tap';
import type { Container, Pod } from '../../../../agents/common/kinds.ts';
import type { ContainerSpec } from '../../../../agents/node/pods/runtime/docker/container-spec.ts';
import { buildImageArchive } from '../../../../src/lab/image-archive.ts';
import { MemoryImages } from './memory-images.ts';
import { isReady } from './support/cluster.ts';
import { sleeper, type World, world } from './support/world.ts';

type Resources = NonNullable<Container['resources']>;

const KEY = { namespace: 'default', name: 'a' };
const MIB = 2 ** 20;
const { signal } = new AbortController();

/** Runs the pod `a`, and returns what the runtime was asked to create for its container. */
async function requestOf({ node, runtime }: World, spec: Partial<Pod['spec']>) {
  const requests: ContainerSpec[] = [];
  const create = runtime.createContainer.bind(runtime);
  runtime.createContainer = (request, signal) => {
    requests.push(request);
    return create(request, signal);
  };
  await node.run('a', spec);
  await node.podUntil('a', 'is ready', isReady);
  return requests.at(-1);
}

const observed = ({ node }: World, generation: number) =>
  node.podUntil('a', `has generation ${generation}`, (pod) => {
    return pod?.metadata.generation === generation && pod.status?.observedGeneration === generation;
  });

const patchPod = ({ node }: World, body: object, subresource?: 'resize') =>
  node.client.patch('Pod', KEY, { type: 'strategic', body }, subresource ? { subresource } : {});

const sized = (all: readonly Resources[]) =>
  all.map((resources, index) => ({ ...sleeper, name: `c${index}`, resources }));

/** Resizes a running pod, and returns CPU shares, CFS quota and MiB of each container. */
async function resize(
  t: Test,
  changes: readonly (readonly [before: Resources, after: Resources])[],
) {
  const w = await world(t);
  await w.node.run('a', { containers: sized(changes.map(([before]) => before)) });
  const idsOf = (pod: Pod | undefined) =>
    pod?.status?.containerStatuses?.map((one) => one.containerID?.slice('docker://'.length) ?? '');
  const ids = idsOf(await w.node.podUntil('a', 'is ready', isReady)) ?? [];
  const wanted = changes.map(([, after]) => after);
  await patchPod(w, { spec: { containers: sized(wanted) } }, 'resize');
  const after = await w.node.podUntil('a', 'is resized', (pod) => {
    const isBusy = pod?.status?.conditions?.some(({ type }) => type.startsWith('PodResize'));
    return pod?.status?.observedGeneration === 2 && !isBusy;
  });
  const shown = after?.status?.containerStatuses?.map(({ resources }) => resources ?? {});
  t.strictSame(shown, wanted, 'the status shows the new resources');
  t.strictSame(idsOf(after), ids, 'no container was restarted');
  const inspected = await Promise.all(ids.map((id) => w.runtime.inspect(id, signal)));
  const limits = inspected.flatMap((one) => one?.limits ?? []);
  return limits.map((one) => [one.cpuShares, one.cpuQuotaUs, one.memoryBytes / MIB]);
}

t.test('resize: six containers gain, raise and lower requests and limits at once', async (t) => {
  const small = { cpu: '125m', memory: '32Mi' };
  const large = { cpu: '250m', memory: '64Mi' };
  const low = { requests: small, limits: small };
  const high = { requests: large, limits: large };
  const applied = await resize(t, [
    [{}, {}],
    [{}, { requests: small }],
    [{ requests: small }, { requests: small, limits: large }],
    [low, high],
    [high, low],
    [low, { requests: { ...small, memory: '16Mi' }, limits: { ...small, cpu: '250m' } }],
  ]);
  t.strictSame(applied, [
    [2, 0, 0],
    [128, 0, 0],
    [128, 25_000, 64],
    [256, 25_000, 64],
    [128, 12_500, 32],
    [128, 25_000, 32],
  ]);
});

t.test('resize: the status shows values that are the same to the kernel', async (t) => {
  const before = { requests: { cpu: '2m' }, limits: { cpu: '10m' } };
  const after = { requests: { cpu: '1m' }, limits: { cpu: '5m' } };
  t.strictSame(await resize(t, [[before, after]]), [[2, 1000, 0]]);
});

t.test('generation: each change of the spec raises it, and the node observes it', async (t) => {
  const w = await world(t);
  w.runtime.addImage('busybox:2');
  await w.node.run('a', { containers: [sleeper] });
  await w.node.podUntil('a', 'is ready', isReady);
  for (const [body, generation] of [
    [{}, 1],
    [{ spec: { tolerations: [{ key: 'repair', operator: 'Exists' }] } }, 2],
    [{ spec: { containers: [{ name: 'main', image: 'busybox:2' }] } }, 3],
    [{ spec: { activeDeadlineSeconds: 5000 } }, 4],
    [{ metadata: { annotations: { noted: 'yes' } } }, 4],
    [{ metadata: { generation: 100 } }, 4],
  ] as const) {
    t.equal((await patchPod(w, body)).metadata.generation, generation, JSON.stringify(body));
    await observed(w, generation);
  }
});

t.test('generation: the node catches up with 499 updates', async (t) => {
  const w = await world(t);
  await w.node.run('a', { containers: [sleeper], activeDeadlineSeconds: 5000 });
  await w.node.podUntil('a', 'is ready', isReady);
  for (let count = 1; count < 500; count++) {
    await patchPod(w, { spec: { activeDeadlineSeconds: 5000 - count } });
  }
  t.ok(isReady(await observed(w, 500)));
});

t.test('generation: starts at 1 whatever is sent, and a graceful delete raises it', async (t) => {
  const w = await world(t);
  const spec = { containers: [sleeper] };
  t.equal((await w.node.run('a', spec, { generation: 100 })).metadata.generation, 1);
  await w.node.podUntil('a', 'is ready', isReady);
  w.runtime.fault('stop', '', 'hang');
  await w.node.client.delete('Pod', KEY, { gracePeriodSeconds: 60 });
  t.hasStrict((await w.node.pod('a'))?.metadata, { generation: 2, deletionGracePeriodSeconds: 60 });
});

for (const kind of ['ConfigMap', 'Secret'] as const) {
  t.test(`environment: the keys of a ${kind} take any printable prefix`, async (t) => {
    const w = await world(t);
    const value = kind === 'Secret' ? btoa('value') : 'value';
    await w.node.client.create(kind, { metadata: KEY, data: { 'data-1': value } });
    const prefixes = ['', 'p_', '1-', '$_', '! @', 'ABC.'];
    const ref = kind === 'Secret' ? { secretRef: { name: 'a' } } : { configMapRef: { name: 'a' } };
    const envFrom = prefixes.map((prefix) => ({ prefix, ...ref }));
    const request = await requestOf(w, { containers: [{ ...sleeper, envFrom }] });
    t.strictSame(
      request?.env?.filter((one) => one.includes('data-1')).sort(),
      prefixes.map((prefix) => `${prefix}data-1=value`).sort(),
    );
  });
}

t.test('environment: status.hostIPs has all addresses of the node', async (t) => {
  const w = await world(t, { agent: { hostIPs: ['192.0.2.1', '2001:db8::1'] } });
  const env = [{ name: 'IPS', valueFrom: { fieldRef: { fieldPath: 'status.hostIPs' } } }];
  const request = await requestOf(w, { containers: [{ ...sleeper, env }] });
  t.ok(request?.env?.includes('IPS=192.0.2.1,2001:db8::1'), `${request?.env}`);
});

t.test('image volumes: with pullPolicy Always a local image is pulled again', async (t) => {
  const reference = 'model:1';
  // Any archive serves as the files of the exported container.
  const tar = await buildImageArchive([{ reference, files: [] }]);
  const exportFiles = async () => ({ archive: Readable.from([tar]), excluded: [] });
  const imageStore = Object.assign(new MemoryImages(), { exportFiles });
  const w = await world(t, { deps: { imageStore } });
  const pulled: string[] = [];
  w.runtime.addImage(reference);
  w.runtime.onPull = (name) => {
    pulled.push(name);
    // The files are exported from the image's id.
    w.runtime.addImage(`sha256:${Buffer.from(name).toString('hex').padEnd(64, '0')}`);
    return { kind: 'pulled' };
  };
  const request = await requestOf(w, {
    containers: [{ ...sleeper, volumeMounts: [{ name: 'model', mountPath: '/model' }] }],
    volumes: [{ name: 'model', image: { reference, pullPolicy: 'Always' } }],
  });
  t.strictSame(pulled, [reference]);
  const mount = request?.mounts?.find(({ containerPath }) => containerPath === '/model');
  t.equal(mount?.readOnly, true);
  t.match(await readFile(join(mount?.hostPath ?? '', 'manifest.json'), 'utf8'), reference);
});
