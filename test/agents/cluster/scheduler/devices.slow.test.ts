/** The life of claims under the scheduler and the resource claim controller, and the search's limits. */

import t, { type Test } from 'tap';
// Virtual time would not wait for the scheduler's own import.
import { ClaimBinder } from '../../../../agents/cluster/scheduler/devices/claim-binder.ts';
import { failure } from '../../../../src/api/status.ts';
import type { Client } from '../../../../src/client/types.ts';
import { sleep } from '../../../../src/lib/async.ts';
import { FakeNodes, node, pod, TestCluster } from '../support.ts';
import { ask, type DeviceCase, devices, objectsOf, podWith } from './device-cases.ts';

const namespace = 'default';
const ONE = { requests: [ask('r')] };
const CONTROLLERS = ['scheduler', 'resource-claims'];

async function start(t: Test, given: Omit<DeviceCase, 'name'>) {
  const cluster = await TestCluster.start();
  const nodes = new FakeNodes(cluster);
  t.teardown(async () => {
    nodes.stop();
    await cluster.stop();
  });
  await nodes.register(node('a'), node('b'));
  await cluster.apply(objectsOf({ name: 'gpu', ...given }));
  const { client } = cluster;
  const podOf = (name: string) => client.informer('Pod').get({ namespace, name });
  return {
    cluster,
    client,
    podOf,
    claims: () => cluster.list('ResourceClaim'),
    allocated: () =>
      cluster
        .list('ResourceClaim')
        .flatMap(({ status }) => status?.allocation?.devices?.results ?? [])
        .map(({ device }) => device)
        .sort(),
    running: (name: string) =>
      cluster.until(`${name} runs`, () => podOf(name)?.status?.phase === 'Running'),
    refused: (name: string, why: RegExp) =>
      cluster.until(`${name}: ${why}`, () =>
        why.test(podOf(name)?.status?.conditions?.[0]?.message ?? ''),
      ),
    waiting: (name: string, why: RegExp) =>
      cluster.until(`${name}: ${why}`, () =>
        cluster
          .list('Event')
          .some(
            ({ involvedObject, message = '' }) => involvedObject.name === name && why.test(message),
          ),
      ),
  };
}

/** The client, and those derived from it, with some methods replaced. */
function replacing(client: Client, replace: (real: Client) => Partial<Client>): Client {
  return new Proxy(client, {
    get(real, name: keyof Client) {
      const member: unknown = replace(real)[name] ?? real[name];
      if (typeof member !== 'function') return member;
      const derives = ['fenced', 'as', 'named'].includes(name);
      return (...args: unknown[]) =>
        derives ? replacing(member.apply(real, args), replace) : member.apply(real, args);
    },
  });
}

t.test('claims: a template gives each pod a claim, which ends with the pod', async (t) => {
  const { cluster, client, claims, running, refused, waiting } = await start(t, {
    slices: [devices(0)],
    claims: [],
  });
  await cluster.lead(...CONTROLLERS);
  const spec = { resourceClaims: [{ name: 'gpu', resourceClaimTemplateName: 'one' }] };
  await client.create('Pod', pod('first', spec));
  await waiting('first', /ResourceClaim not created yet/);
  await cluster.until('the event', () =>
    cluster.list('Event').some(({ message }) => message?.includes('template "one" not found')),
  );
  await client.create('ResourceClaimTemplate', {
    metadata: { namespace, name: 'one' },
    spec: {
      metadata: { labels: { a: 'b' } },
      spec: { devices: { requests: [ask('r', { deviceClassName: 'gpu' })] } },
    },
  });
  await running('first');
  t.match(claims(), [{ metadata: { name: /^first-gpu-\w{5}$/, labels: { a: 'b' } } }]);
  await client.create('Pod', pod('second', spec));
  await refused('second', /cannot allocate all claims/);
  const setStatus = (name: string, status: object) =>
    client.patch(
      'Pod',
      { namespace, name },
      { type: 'merge', body: { status } },
      { subresource: 'status' },
    );
  // As after a crash between the claim's creation and the pod's status.
  await setStatus('second', { resourceClaimStatuses: null });
  await setStatus('first', { phase: 'Succeeded' });
  await running('second');
  t.strictSame(
    claims().map(({ metadata }) => metadata.generateName),
    ['second-gpu-'],
  );
});

t.test(
  'claims: a shared claim is deallocated after its last pod, and deleted no earlier',
  async (t) => {
    const { cluster, client, claims, allocated, running, waiting } = await start(t, {
      slices: [devices(0, 0)],
      claims: [ONE],
    });
    const consumers = () => claims()[0]?.status?.reservedFor?.length ?? 0;
    await cluster.apply([
      podWith('p', ['gpu-0']),
      podWith('q', ['gpu-0', 'gpu-0']),
      podWith('bound', ['gpu-0'], { nodeName: 'a' }),
    ]);
    await cluster.lead(...CONTROLLERS);
    await cluster.until('three consumers', () => consumers() === 3);
    for (const name of ['p', 'q']) await client.delete('Pod', { namespace, name });
    await cluster.until('one consumer', () => consumers() === 1);
    t.strictSame(allocated(), ['d0']);
    await client.delete('Pod', { namespace, name: 'bound' });
    await cluster.until('no finalizer', () => !claims()[0]?.metadata.finalizers?.length);
    t.strictSame(claims()[0]?.status, {});
    await client.create('Pod', podWith('again', ['gpu-0']));
    await running('again');
    await client.delete('ResourceClaim', { namespace, name: 'gpu-0' });
    await client.create('Pod', podWith('late', ['gpu-0']));
    await waiting('late', /is being deleted/);
    await client.delete('Pod', { namespace, name: 'again' });
    await waiting('late', /could not find ResourceClaim/);
  },
);

t.test('claims: a pod that waits for a claim is not changed', async (t) => {
  const { cluster, client, running, waiting } = await start(t, {
    slices: [devices(0)],
    claims: [],
  });
  await cluster.lead(...CONTROLLERS);
  const resourceClaims = [{ name: 'gpu', resourceClaimTemplateName: 'absent' }];
  const created = await client.create('Pod', pod('templated', { resourceClaims }));
  const early = await client.create('Pod', podWith('early', ['gpu-0']));
  await waiting('templated', /not created yet/);
  await waiting('early', /could not find ResourceClaim/);
  t.strictSame(await client.get('Pod', early.metadata), early);
  // An entry without a claim's name says that the pod needs no claim.
  const status = { ...created.status, resourceClaimStatuses: [{ name: 'gpu' }] };
  await client.updateStatus('Pod', { ...created, status });
  await running('templated');
  await cluster.apply(objectsOf({ name: 'gpu', slices: [devices(0)], claims: [ONE] }).slice(-1));
  await running('early');
});

t.test("allocation: an old leader's late write gives no device twice", async (t) => {
  const { cluster, client, allocated, running } = await start(t, {
    slices: [devices(0)],
    claims: [ONE, ONE],
  });
  const late: (() => Promise<unknown>)[] = [];
  cluster.clientOfAgents = replacing(client, (real) => ({
    updateStatus: (kind, object) =>
      new Promise(() => late.push(() => real.updateStatus(kind, object))),
  }));
  await cluster.lead('scheduler');
  await client.create('Pod', podWith('p', ['gpu-0']));
  await cluster.until('the write is on its way', () => late.length === 1);
  await client.delete('Pod', { namespace, name: 'p' });
  cluster.clientOfAgents = client;
  await cluster.lead('scheduler');
  await client.create('Pod', podWith('q', ['gpu-1']));
  await running('q');
  await t.rejects(async () => late[0]?.());
  t.strictSame(allocated(), ['d0']);
});

t.test('allocation: devices stay assumed while a write has no known outcome', async (t) => {
  const { cluster, client, allocated, running, refused } = await start(t, {
    slices: [devices(0)],
    claims: [ONE, ONE],
  });
  const late: (() => Promise<unknown>)[] = [];
  cluster.clientOfAgents = replacing(client, (real) => ({
    updateStatus: async (kind, object) => {
      if (late.length > 0) return real.updateStatus(kind, object);
      late.push(() => real.updateStatus(kind, object));
      throw failure(504, 'Timeout', 'no answer');
    },
  }));
  await cluster.lead('scheduler');
  await client.create('Pod', podWith('p', ['gpu-0']));
  await cluster.until('the write timed out', () => late.length === 1);
  await client.create('Pod', podWith('q', ['gpu-1']));
  await refused('q', /cannot allocate/);
  await late[0]?.();
  await running('p');
  t.strictSame(allocated(), ['d0']);
});

t.test(
  'allocation: a new leader moves the claim of an unbound pod whose node is closed',
  async (t) => {
    const { cluster, client, allocated, podOf, running } = await start(t, {
      slices: [devices(0)],
      claims: [ONE],
    });
    cluster.clientOfAgents = replacing(client, () => ({ bind: () => new Promise(() => {}) }));
    await cluster.lead('scheduler');
    await client.create('Pod', podWith('p', ['gpu-0']));
    await cluster.until('it is allocated', () => allocated().length === 1);
    await client.patch(
      'Node',
      { name: 'a' },
      { type: 'merge', body: { spec: { unschedulable: true } } },
    );
    cluster.clientOfAgents = client;
    await cluster.lead('scheduler');
    await cluster.until('it is deallocated', () => allocated().length === 0);
    await cluster.pass(300);
    const pool = { name: 'q', generation: 1, resourceSliceCount: 1 };
    await client.create('ResourceSlice', {
      metadata: { name: 'q' },
      spec: { driver: 'gpu', nodeName: 'b', pool, ...devices(0) },
    });
    await running('p');
    t.equal(podOf('p')?.spec.nodeName, 'b');
  },
);

t.test('allocation: equal devices are tried once, and a hopeless search ends', async (t) => {
  const numas = Array.from({ length: 30 }, (_, index) => index);
  const first = { selectors: [{ cel: { expression: 'device.attributes["x.io"].numa == 0' } }] };
  const { cluster, client, running, refused } = await start(t, {
    slices: [devices(...numas)],
    claims: [
      {
        requests: [ask('r', { count: 15 }), ask('q', { count: 2 })],
        constraints: [{ requests: ['q'], matchAttribute: 'x.io/numa' }],
      },
      { requests: [ask('r', { count: 15 }), ask('q', first)] },
    ],
  });
  await cluster.lead('scheduler');
  await client.create('Pod', podWith('hopeless', ['gpu-0']));
  await refused('hopeless', /1 timed out trying to allocate devices/);
  await client.create('Pod', podWith('tight', ['gpu-1']));
  await t.resolves(running('tight'), 'without trying 77 million sets that have the first device');
});

t.test('claims: a quota counts the most devices that a claim can get of each class', async (t) => {
  const firstAvailable = [3, 2].map((count) => ({
    name: `s${count}`,
    deviceClassName: 'gpu',
    count,
  }));
  const claims = [
    { requests: [ask('r', { allocationMode: 'All' }), { name: 'q', firstAvailable }] },
  ];
  const { cluster, client } = await start(t, { slices: [], claims });
  const name = 'gpu.deviceclass.resource.k8s.io/devices';
  const metadata = { namespace, name: 'more' };
  await client.create('ResourceQuota', { metadata, spec: { hard: { [name]: '36' } } });
  await cluster.lead('quota');
  await cluster.until(
    '32 + 3',
    () => cluster.list('ResourceQuota')[0]?.status?.used?.[name] === '35',
  );
  const requests = [ask('r', { deviceClassName: 'gpu', count: 2 })];
  await t.rejects(
    client.create('ResourceClaim', { metadata, spec: { devices: { requests } } }),
    /exceeded quota/,
  );
});

t.test('allocation: All waits for the whole pool, with each device once', async (t) => {
  const pool = { name: 'p', generation: 1, resourceSliceCount: 2 };
  const claims = [{ requests: [ask('r', { allocationMode: 'All' })] }];
  const { cluster, client, allocated, running, refused } = await start(t, {
    slices: [{ ...devices(0), pool }],
    claims,
  });
  await cluster.lead('scheduler');
  await client.create('Pod', podWith('p', ['gpu-0']));
  await refused('p', /cannot allocate/);
  const second = (name: string) => ({
    metadata: { name: 'second' },
    spec: { driver: 'gpu', nodeName: 'a', pool, devices: [{ name }] },
  });
  await client.create('ResourceSlice', second('d0'));
  await cluster.pass(300);
  await client.update('ResourceSlice', second('d1'));
  await running('p');
  t.strictSame(allocated(), ['d0', 'd1']);
});

t.test('allocation: long searches delay neither plain pods nor other namespaces', async (t) => {
  const { cluster, client, running } = await start(t, { slices: [devices(0)], claims: [] });
  const { plan } = ClaimBinder.prototype;
  const searched: string[] = [];
  t.capture(
    ClaimBinder.prototype,
    'plan',
    async function (this: ClaimBinder, ...args: Parameters<typeof plan>) {
      await sleep(700, cluster.clock);
      searched.push(args[0].metadata.name);
      return plan.apply(this, args);
    },
  );
  await client.create('Namespace', { metadata: { name: 'other' } });
  await client.create('ServiceAccount', { metadata: { namespace: 'other', name: 'default' } });
  await client.create('PriorityClass', { metadata: { name: 'high' }, value: 1 });
  await cluster.apply(['p0', 'p1', 'p2', 'p3'].map((name) => podWith(name, ['missing'])));
  await cluster.lead('scheduler');
  await cluster.pass(50);
  await client.delete('Pod', { namespace, name: 'p1' });
  await cluster.apply([
    { ...podWith('', ['missing']), metadata: { namespace: 'other', name: 'neighbour' } },
    podWith('urgent', ['missing'], { priorityClassName: 'high' }),
  ]);
  await client.create('Pod', pod('plain'));
  await running('plain');
  t.strictSame(searched, []);
  await cluster.until('all are searched', () => searched.length >= 5);
  t.strictSame(searched, ['p0', 'urgent', 'neighbour', 'p2', 'p3']);
});
