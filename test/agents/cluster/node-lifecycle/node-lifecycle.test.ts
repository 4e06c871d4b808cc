import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import t, { type Test } from 'tap';
import { isPodReady } from '../../../../agents/cluster/common/pods.ts';
import type { NodeHeartbeat } from '../../../../agents/cluster/node-lifecycle/protocol.ts';
import { isHostUp, STOPPED_AT_ANNOTATION } from '../../../../agents/common/host-state.ts';
import { UNDIALABLE_ANNOTATION } from '../../../../agents/common/undialable.ts';
import type { ActorRef } from '../../../../src/actors/types.ts';
import type { Timer } from '../../../../src/lib/clock.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { probeHost } from '../../../../src/membership/heartbeats.ts';
import { putMember } from '../../../../src/membership/members.ts';
import { announceStop } from '../../../../src/node/agents/announce-stop.ts';
import {
  leaseOf,
  leasePatch,
  nodeInstance,
} from '../../../../src/resources/core/pod/fencing-lease.ts';
import { deployment, service } from '../objects.ts';
import { FakeNodes, node, pod, TestCluster } from '../support.ts';
import { Presences } from './presences.ts';

const NAMES = ['n1', 'n2', 'n3'];

/** Nodes that send heartbeats to whoever leads, and hear each other. */
class Hearts {
  readonly silent = new Set<string>();
  readonly complaints = new Map<string, string>();
  leader: ActorRef<NodeHeartbeat> | undefined;
  readonly #cluster: TestCluster;
  #timer: Timer | undefined;

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
    this.#beat();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #complaint(name: string): Pick<NodeHeartbeat, 'ready'> {
    const message = this.complaints.get(name);
    if (message === undefined) return {};
    return { ready: { status: 'False', reason: 'KubeletNotReady', message } };
  }

  #beat(): void {
    const alive = NAMES.filter((name) => !this.silent.has(name));
    for (const name of alive) {
      const heartbeat: NodeHeartbeat = {
        kind: 'heartbeat',
        node: name,
        sentAtMonotonic: this.#cluster.clock.monotonicMs(),
        peersHeard: alive.filter((peer) => peer !== name),
        load: 0,
        ...this.#complaint(name),
      };
      this.leader?.tell(heartbeat);
    }
    this.#timer = this.#cluster.clock.after(500, () => this.#beat());
  }
}

async function start(t: Test, ...agents: string[]) {
  const answering = new Set<string>();
  const probeHost = async (name: string) => answering.has(name);
  const presences = new Presences();
  const nodeLifecycle = { defaultTolerationSeconds: 5, probeHost, liveness: presences };
  // Stand-ins would hide when a pod is evicted.
  const options = { nodeLifecycle, standIns: { isOn: false } };
  const cluster = await TestCluster.start({ agents: options, tolerationSeconds: 5 });
  const nodes = new FakeNodes(cluster);
  const hearts = new Hearts(cluster);
  t.teardown(async () => {
    hearts.stop();
    nodes.stop();
    await cluster.stop();
  });
  await nodes.register(...NAMES.map((name) => node(name)));
  const lead = async () => {
    const running = await cluster.lead('node-lifecycle', ...agents);
    hearts.leader = running.get('node-lifecycle') as ActorRef<NodeHeartbeat> | undefined;
    return running;
  };
  await lead();
  return { cluster, nodes, hearts, presences, lead, answering };
}

const readiness = (cluster: TestCluster, name: string) =>
  cluster.client
    .informer('Node')
    .get({ name })
    ?.status?.conditions?.find(({ type }) => type === 'Ready')?.status;
const taintKeys = (cluster: TestCluster, name: string) =>
  (cluster.client.informer('Node').get({ name })?.spec.taints ?? []).map(({ key }) => key);

t.test('node lifecycle: an idle cluster writes nothing', async (t) => {
  const { cluster } = await start(t);
  await cluster.pass(500);
  const revision = cluster.store.revision();
  await cluster.pass(20_000);
  t.equal(cluster.store.revision(), revision);
});

t.test(
  'node lifecycle: pods of a dead node become not ready, then are evicted; on return it recovers',
  async (t) => {
    const { cluster, nodes, hearts } = await start(
      t,
      'scheduler',
      'replicaset',
      'deployment',
      'endpoints',
    );
    await cluster.client.create('Service', service('web', 'web'));
    await cluster.client.create('Deployment', deployment('web', { replicas: 3 }));
    const serving = () =>
      cluster.list('Endpoints').flatMap(({ subsets }) => subsets?.[0]?.addresses ?? []);
    await cluster.until('three serve', () => serving().length === 3);
    await cluster.pass(4000);
    hearts.silent.add('n2');
    nodes.kill('n2');
    await cluster.until('given up', () => readiness(cluster, 'n2') === 'Unknown', 3000);
    await cluster.until('no requests', () => serving().every((one) => one.nodeName !== 'n2'), 50);
    t.same(taintKeys(cluster, 'n2'), [
      'node.kubernetes.io/unreachable',
      'node.kubernetes.io/unreachable',
    ]);
    const givenUpAt = cluster.clock.monotonicMs();
    await cluster.until('replaced', () => serving().length === 3, 7000);
    t.ok(cluster.clock.monotonicMs() - givenUpAt >= 4000, 'not before its time');
    t.ok(
      cluster.list('Pod').every(({ spec }) => spec.nodeName !== 'n2'),
      'removed by force',
    );
    nodes.revive('n2');
    hearts.silent.delete('n2');
    await cluster.until('back', () => readiness(cluster, 'n2') === 'True', 600);
    await cluster.until('untainted', () => taintKeys(cluster, 'n2').length === 0, 100);
  },
);

t.test('node lifecycle: pods stay ready while only the process is dead', async (t) => {
  const { cluster, nodes, hearts, answering } = await start(t);
  const { metadata, spec } = pod('db');
  const tolerations = [{ operator: 'Exists' as const }];
  await cluster.client.create('Pod', { metadata, spec: { ...spec, nodeName: 'n2', tolerations } });
  const isReady = () => cluster.list('Pod').some(isPodReady);
  const isUp = () => cluster.list('Node').every(isHostUp);
  await cluster.until('the pod is ready', isReady);
  answering.add('n2');
  hearts.silent.add('n2');
  nodes.kill('n2');
  await cluster.pass(10_000);
  t.same([readiness(cluster, 'n2'), isUp(), isReady()], ['Unknown', true, true]);

  answering.delete('n2');
  await cluster.until('the host has died too', () => !isReady(), 2800);
  answering.add('n2');
  await cluster.pass(3000);
  t.same([isUp(), isReady()], [false, false], 'a host that returns may have rebooted');
});

for (const { what, offsetMs = 0, hostAnswers = true, leastMs, mostMs } of [
  { what: 'an orderly stop', leastMs: 28_000, mostMs: 31_000 },
  { what: 'a stop by a clock that is ahead', offsetMs: 3_600_000, leastMs: 28_000, mostMs: 35_000 },
  { what: 'a stop of the whole host', hostAnswers: false, leastMs: 5000, mostMs: 10_000 },
  { what: 'a crash long after a stop', offsetMs: -60_000, leastMs: 5000, mostMs: 10_000 },
]) {
  t.test(`node lifecycle: after ${what}, pods stay ${leastMs} to ${mostMs} ms`, async (t) => {
    const { cluster, nodes, hearts, answering } = await start(t);
    const { client, clock } = cluster;
    await client.create('Pod', pod('web', { nodeName: 'n2' }));
    await announceStop({ client, clock, log: silentLogger }, 'n2');
    if (offsetMs !== 0) {
      const annotations = {
        [STOPPED_AT_ANNOTATION]: new Date(clock.nowMs() + offsetMs).toISOString(),
      };
      await client.patch(
        'Node',
        { name: 'n2' },
        { type: 'merge', body: { metadata: { annotations } } },
      );
    }
    if (hostAnswers) answering.add('n2');
    hearts.silent.add('n2');
    nodes.kill('n2');
    await cluster.pass(leastMs);
    t.equal(cluster.list('Pod').length, 1);
    await cluster.until('the eviction', () => cluster.list('Pod').length === 0, mostMs - leastMs);
  });
}

t.test('node lifecycle: the host of a silent node behind NAT is probed too', async (t) => {
  const { cluster, nodes, hearts, answering } = await start(t);
  const body = { metadata: { annotations: { [UNDIALABLE_ANNOTATION]: 'n1' } } };
  await cluster.client.patch('Node', { name: 'n2' }, { type: 'merge', body });
  answering.add('n2');
  hearts.silent.add('n2');
  nodes.kill('n2');
  await cluster.pass(10_000);
  t.same([readiness(cluster, 'n2'), cluster.list('Node').every(isHostUp)], ['Unknown', true]);
});

t.test(
  'node lifecycle: an answer at the address of a node behind NAT proves nothing',
  async (t) => {
    const { client, store } = (await start(t)).cluster;
    const probeWith = async (body: object) => {
      await client.patch('Node', { name: 'n2' }, { type: 'merge', body });
      return probeHost(store, 'n2');
    };
    const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
    t.teardown(() => void server.close());
    await once(server, 'listening');
    const api = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    await putMember(store, { node: 'n2', peer: 'n2', addresses: [], api });
    t.equal(await probeWith({}), true);
    t.equal(
      await probeWith({ metadata: { annotations: { [UNDIALABLE_ANNOTATION]: 'n1' } } }),
      false,
    );
    const podCIDR = '127.0.0.1/32';
    t.equal(
      await probeWith({ spec: { podCIDR, podCIDRs: [podCIDR] } }),
      true,
      'one at its address in the pod network does',
    );
  },
);

t.test('node lifecycle: the readiness in heartbeats becomes the Ready condition', async (t) => {
  const { cluster, hearts } = await start(t);
  await cluster.pass(1000);
  hearts.complaints.set('n1', 'no docker');
  await cluster.until('not ready', () => readiness(cluster, 'n1') === 'False', 600);
  await cluster.until('tainted', () => taintKeys(cluster, 'n1').length === 2, 50);
  t.equal(taintKeys(cluster, 'n1')[0], 'node.kubernetes.io/not-ready');
  const revision = cluster.store.revision();
  await cluster.pass(3000);
  t.ok(cluster.store.revision() - revision <= 1, 'a lasting complaint is written once');
  hearts.complaints.delete('n1');
  await cluster.until('ready', () => readiness(cluster, 'n1') === 'True', 600);
  await cluster.until('untainted', () => taintKeys(cluster, 'n1').length === 0, 50);
});

t.test('node lifecycle: a short silence has no effect', async (t) => {
  const { cluster, hearts } = await start(t);
  await cluster.pass(4000);
  const revision = cluster.store.revision();
  hearts.silent.add('n3');
  await cluster.pass(1900);
  hearts.silent.delete('n3');
  await cluster.pass(3000);
  t.equal(cluster.store.revision(), revision);
});

t.test('node lifecycle: a return before the eviction keeps the pods', async (t) => {
  const { cluster, nodes, hearts } = await start(t, 'scheduler', 'replicaset');
  const { spec } = deployment('web', { replicas: 3 });
  const { selector, template } = spec;
  await cluster.client.create('ReplicaSet', {
    metadata: { name: 'web', namespace: 'default' },
    spec: { replicas: 3, selector, template },
  });
  await cluster.until('three run', () => cluster.list('Pod').filter(isPodReady).length === 3);
  const uids = () => cluster.list('Pod').map(({ metadata }) => metadata.uid);
  const before = uids();
  hearts.silent.add('n1');
  await cluster.until('given up', () => readiness(cluster, 'n1') === 'Unknown');
  await cluster.pass(3000);
  hearts.silent.delete('n1');
  await cluster.until('back', () => readiness(cluster, 'n1') === 'True');
  nodes.revive('n1');
  await cluster.pass(6000);
  t.same(uids(), before);
});

t.test(
  'node lifecycle: after an election there is a grace period, then dead nodes are detected',
  async (t) => {
    const { cluster, hearts, lead } = await start(t);
    await cluster.pass(1000);
    hearts.silent.add('n1');
    await lead();
    await cluster.pass(2500);
    t.equal(readiness(cluster, 'n1'), 'True', 'in grace');
    await cluster.until('given up', () => readiness(cluster, 'n1') === 'Unknown', 1000);
    await lead();
    await cluster.pass(1000);
    t.equal(readiness(cluster, 'n1'), 'Unknown', 'the next leader does not bring it back to life');
  },
);

/** A StatefulSet `db` of one pod whose node is cut off for longer than the pod puts up with. */
async function cutOff(t: Test) {
  const world = await start(t, 'scheduler', 'statefulset', 'pod-gc');
  const { cluster, nodes, hearts } = world;
  const { selector, template } = deployment('db').spec;
  await cluster.client.create('StatefulSet', {
    metadata: { name: 'db', namespace: 'default' },
    spec: { serviceName: 'db', replicas: 1, selector, template },
  });
  const member = () => cluster.list('Pod')[0];
  await cluster.until('it runs', () => member()?.status?.phase === 'Running');
  const first = member();
  const victim = first?.spec.nodeName ?? '';
  await cluster.pass(4000);
  hearts.silent.add(victim);
  nodes.kill(victim);
  await cluster.until('told to end', () => member()?.metadata.deletionTimestamp !== undefined);
  await cluster.pass(60_000);
  t.equal(member()?.metadata.uid, first?.metadata.uid, 'nobody knows that it has ended');
  const isReplaced = () => {
    const now = member();
    return now?.status?.phase === 'Running' && now.metadata.uid !== first?.metadata.uid;
  };
  return { ...world, victim, isReplaced };
}

t.test('node lifecycle: a member of a StatefulSet is replaced once its node is back', async (t) => {
  const { cluster, nodes, hearts, victim, isReplaced } = await cutOff(t);
  hearts.silent.delete(victim);
  nodes.revive(victim);
  await cluster.until('replaced', isReplaced, 5000);
});

t.test('node lifecycle: a machine that is out of service gives its members back', async (t) => {
  const { cluster, victim, isReplaced } = await cutOff(t);
  const off = { key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' };
  const taints = cluster.client.informer('Node').get({ name: victim })?.spec.taints ?? [];
  const body = { spec: { taints: [...taints, off] } };
  await cluster.client.patch('Node', { name: victim }, { type: 'merge', body });
  await cluster.until('replaced', isReplaced, 5000);
  t.not(cluster.list('Pod')[0]?.spec.nodeName, victim);
});

t.test('node lifecycle: a Node that is deleted gives its members back', async (t) => {
  const { cluster, victim, isReplaced } = await cutOff(t);
  await cluster.client.delete('Node', { name: victim });
  await cluster.until('replaced', isReplaced, 60_000);
});

t.test('node lifecycle: arming a fencing lease again defeats a deletion in flight', async (t) => {
  const { cluster, nodes, hearts } = await start(t);
  const { client, store } = cluster;
  nodes.kill('n2');
  const { metadata } = await client.create('Pod', pod('db', { nodeName: 'n2' }));
  const instance = nodeInstance(await client.get('Node', { name: 'n2' }));
  const arm = async () => {
    const patch = leasePatch(
      await client.get('Pod', metadata),
      { state: 'Armed', seconds: 5, instance },
      0,
    );
    await client.patch('Pod', metadata, patch, { subresource: 'status' });
  };
  await arm();
  let raced = false;
  const transact = store.transact.bind(store);
  store.transact = async (transaction, options) => {
    if (!raced && transaction.operations.some(({ op }) => op === 'delete')) {
      raced = true;
      await arm();
    }
    return transact(transaction, options);
  };
  hearts.silent.add('n2');
  await cluster.until('the first deletion', () => raced);
  await cluster.pass(7000);
  t.match(cluster.list('Pod').map(leaseOf), [{ state: 'Revoked' }], 'a whole new wait');
  await cluster.until('deleted', () => cluster.list('Pod').length === 0, 2000);
});

/** Creates a pod without a controller on each of the nodes, and returns a reader of those that stay. */
async function barePods(cluster: TestCluster, ...names: string[]): Promise<() => string[]> {
  for (const name of names) await cluster.client.create('Pod', pod(name, { nodeName: name }));
  await cluster.pass(4000);
  return () =>
    cluster
      .list('Pod')
      .flatMap(({ metadata }) => (metadata.deletionTimestamp ? [] : [metadata.name]))
      .sort();
}

t.test('node lifecycle: while no node is ready nothing is evicted', async (t) => {
  const { cluster, hearts } = await start(t);
  const staying = await barePods(cluster, ...NAMES);
  hearts.complaints.set('n1', 'no docker');
  await cluster.until('tainted', () => taintKeys(cluster, 'n1').length === 2, 600);
  await cluster.pass(2000);
  for (const name of NAMES) hearts.complaints.set(name, 'no docker');
  await cluster.pass(60_000);
  t.same(staying(), NAMES);
  t.same(taintKeys(cluster, 'n1'), ['node.kubernetes.io/not-ready'], 'only NoSchedule is left');
  t.match(
    cluster.list('Event').filter(({ reason }) => reason === 'EvictionHeld'),
    NAMES.map(() => ({ message: /stay while no node is ready/, count: 1 })),
  );

  hearts.complaints.delete('n3');
  await cluster.pass(4000);
  t.same(staying(), NAMES, 'tolerations count anew');
  await cluster.pass(3000);
  t.equal(staying().length, 2, 'one node at a time');
  await cluster.pass(10_000);
  t.same(staying(), ['n3']);
});

t.test(
  'node lifecycle: the last node to fail keeps even a pod that tolerates nothing',
  async (t) => {
    const { cluster, hearts } = await start(t);
    const tolerations = [
      { operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 0 } as const,
    ];
    await cluster.client.create('Pod', pod('web', { nodeName: 'n3', tolerations }));
    const staying = await barePods(cluster);
    for (const name of ['n1', 'n2']) hearts.complaints.set(name, 'no docker');
    // Both have had their turns, and the next heartbeat comes between two looks at all nodes.
    await cluster.pass(22_100);
    hearts.complaints.set('n3', 'no docker');
    await cluster.pass(2000);
    t.strictSame(staying(), ['web']);
  },
);

/** Creates a pod with a fencing lease on n2, and returns a reader of the lease's state. */
async function armedPod(cluster: TestCluster) {
  const { client } = cluster;
  const db = await client.create('Pod', pod('db', { nodeName: 'n2' }));
  const instance = nodeInstance(await client.get('Node', { name: 'n2' }));
  const arming = leasePatch(db, { state: 'Armed', seconds: 5, instance }, 0);
  await client.patch('Pod', db.metadata, arming, { subresource: 'status' });
  return () => cluster.list('Pod').map(leaseOf)[0]?.state;
}

t.test("node lifecycle: a fencing lease is revoked before its node's turn", async (t) => {
  const { cluster, nodes, hearts } = await start(t);
  nodes.kill('n2');
  const state = await armedPod(cluster);
  hearts.complaints.set('n1', 'no docker');
  hearts.silent.add('n2');
  await cluster.pass(5000);
  t.strictSame(taintKeys(cluster, 'n2'), ['node.kubernetes.io/unreachable'], 'only NoSchedule');
  t.equal(state(), 'Revoked');
});

t.test('node lifecycle: while no node is ready no fencing lease is revoked', async (t) => {
  const { cluster, nodes, hearts } = await start(t);
  nodes.kill('n2');
  const state = await armedPod(cluster);
  for (const name of NAMES) hearts.complaints.set(name, 'no docker');
  hearts.silent.add('n2');
  await cluster.pass(15_000);
  t.equal(state(), 'Armed');
  hearts.complaints.clear();
  await cluster.until('revoked', () => state() === 'Revoked');
});

t.test('node lifecycle: a site that was off keeps the pods of its first node down', async (t) => {
  const { cluster, hearts, lead } = await start(t);
  const staying = await barePods(cluster, 'n1');
  hearts.complaints.set('n1', 'shutting down');
  await cluster.until('tainted', () => taintKeys(cluster, 'n1').length === 2, 600);
  await cluster.lead();
  await cluster.pass(60_000);
  for (const name of ['n2', 'n3']) hearts.silent.add(name);
  await lead();
  await cluster.pass(10_000);
  t.same(staying(), ['n1']);
});

t.test('node lifecycle: out-of-service evicts also while no node is ready', async (t) => {
  const { cluster, nodes, hearts } = await start(t);
  await barePods(cluster, 'n2');
  for (const name of NAMES) hearts.complaints.set(name, 'no docker');
  hearts.silent.add('n2');
  nodes.kill('n2');
  await cluster.pass(10_000);
  const taints = cluster.client.informer('Node').get({ name: 'n2' })?.spec.taints ?? [];
  const off = { key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' };
  const body = { spec: { taints: [...taints, off] } };
  await cluster.client.patch('Node', { name: 'n2' }, { type: 'merge', body });
  await cluster.until('deleted by force', () => cluster.list('Pod').length === 0, 1000);
});

t.test('node lifecycle: out-of-service with NoSchedule ends only terminating pods', async (t) => {
  const { cluster, nodes, hearts } = await start(t);
  const { client } = cluster;
  const names = () =>
    cluster
      .list('Pod')
      .map(({ metadata }) => metadata.name)
      .sort();
  const { metadata } = await client.create('Pod', pod('leaving', { nodeName: 'n2' }));
  await barePods(cluster, 'n2');
  for (const name of NAMES) hearts.complaints.set(name, 'no docker');
  nodes.kill('n2');
  await client.delete('Pod', metadata);
  await cluster.pass(2000);
  t.strictSame(names(), ['leaving', 'n2']);
  const { taints = [] } = (await client.get('Node', { name: 'n2' })).spec;
  const off = { key: 'node.kubernetes.io/out-of-service', effect: 'NoSchedule' };
  const body = { spec: { taints: [...taints, off] } };
  await client.patch('Node', { name: 'n2' }, { type: 'merge', body });
  await cluster.pass(1000);
  t.strictSame(names(), ['n2']);
});

t.test('node lifecycle: presences take over from heartbeats, and need no tick', async (t) => {
  const { cluster, hearts, presences, answering } = await start(t);
  const present = { kind: 'present', ready: undefined } as const;
  await cluster.pass(3000);
  const revision = cluster.store.revision();
  presences.set(present, ...NAMES);
  hearts.stop();
  await cluster.pass(1000);
  const { lookups } = presences;
  await cluster.pass(10_000);
  t.equal(presences.lookups, lookups, 'no timer runs while all nodes are present');
  presences.set({ kind: 'suspect' }, 'n2');
  answering.add('n2');
  await cluster.pass(5000);
  t.equal(cluster.store.revision(), revision, 'a suspect keeps its conditions');
  const hostUp = () => cluster.list('Node').filter(isHostUp).length === NAMES.length;
  presences.set({ kind: 'lost' }, 'n2');
  await cluster.until('lost', () => readiness(cluster, 'n2') === 'Unknown', 50);
  t.ok(hostUp(), 'its host was probed while it was a suspect');
  answering.delete('n2');
  await cluster.until('its host is dead', () => !hostUp(), 3000);
  presences.set({ ...present, ready: { status: 'False', reason: 'Broken', message: 'x' } }, 'n2');
  await cluster.until('its own report', () => readiness(cluster, 'n2') === 'False', 50);
  presences.set(present, 'n2');
  await cluster.until('untainted', () => taintKeys(cluster, 'n2').length === 0, 100);
});

t.test('node lifecycle: the permits of a lost zone do not each look at all nodes', async (t) => {
  const { cluster, nodes, presences } = await start(t);
  const names = Array.from({ length: 200 }, (_, at) => `w${at}`);
  presences.set({ kind: 'present', ready: undefined }, ...names);
  await nodes.register(...names.map((name) => node(name)));
  await cluster.pass(3000);
  const { lookups } = presences;
  const lost = names.slice(0, 100);
  presences.set({ kind: 'lost' }, ...lost);
  await cluster.pass(1000);
  t.ok(lost.every((name) => readiness(cluster, name) === 'Unknown'));
  t.equal(lost.filter((name) => taintKeys(cluster, name).length === 2).length, 1, 'one is emptied');
  const made = presences.lookups - lookups;
  t.ok(made < lost.length * names.length, `${made} lookups`);
});

t.test('node lifecycle: the nodes of a lost zone take turns, and wait without work', async (t) => {
  const { cluster, nodes, presences } = await start(t);
  const names = Array.from({ length: 40 }, (_, at) => `w${at}`);
  presences.set({ kind: 'present', ready: undefined }, ...names);
  await nodes.register(...names.map((name) => node(name)));
  await cluster.pass(3000);
  presences.set({ kind: 'lost' }, ...names.slice(0, 20));
  await cluster.pass(1000);
  const { instruments } = cluster.client.as('system:kube-controller-manager', []);
  const reconciles = () =>
    Number(/adds_total{name="node_lifecycle.*"} (\d+)/.exec([...instruments.text()].join(''))?.[1]);
  const before = reconciles();
  for (const emptied of [1, 2, 3, 4]) {
    t.equal(names.filter((name) => taintKeys(cluster, name).length === 2).length, emptied);
    await cluster.pass(10_000);
  }
  t.ok(reconciles() - before < 40, `${reconciles() - before} reconciles`);
});
