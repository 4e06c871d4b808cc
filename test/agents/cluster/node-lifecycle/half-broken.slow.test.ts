import t, { type Test } from 'tap';
import type { Presence } from '../../../../agents/cluster/node-lifecycle/protocol.ts';
import { impairmentOf, mayLead } from '../../../../agents/common/node-health.ts';
import type { NodePart } from '../../../../src/contracts/node-health.ts';
import { findCondition } from '../../../../src/resources/common/conditions.ts';
import { deployment, service } from '../objects.ts';
import { FakeNodes, node, TestCluster } from '../support.ts';
import { Presences } from './presences.ts';

const NAMES = ['n1', 'n2', 'n3'];
const AGENTS = ['scheduler', 'deployment', 'replicaset', 'endpoint-slices', 'endpoints'];
const WORKING: Presence = { kind: 'present', ready: undefined };
const TOLERATION_SECONDS = 20;

const broken = (part: NodePart): Presence => ({
  ...WORKING,
  symptoms: [{ part, kind: 'hung', detail: `the ${part} hangs` }],
});

async function start(t: Test) {
  const presences = new Presences();
  presences.set(WORKING, ...NAMES);
  const nodeLifecycle = { defaultTolerationSeconds: TOLERATION_SECONDS, liveness: presences };
  const cluster = await TestCluster.start({
    // Stand-ins would hide when a pod is evicted.
    agents: { nodeLifecycle, standIns: { isOn: false } },
    tolerationSeconds: TOLERATION_SECONDS,
  });
  const nodes = new FakeNodes(cluster);
  t.teardown(async () => {
    nodes.stop();
    await cluster.stop();
  });
  await nodes.register(...NAMES.map((name) => node(name)));
  const running = await cluster.lead('node-lifecycle', ...AGENTS);
  await cluster.pass(3000);
  const nodeOf = (name: string) => cluster.client.informer('Node').get({ name });
  /** The Ready condition, the reason of `Impaired` and the effects of the taints. */
  const state = (name: string): string =>
    [
      findCondition(nodeOf(name), 'Ready')?.status,
      impairmentOf(nodeOf(name))?.reason ?? [],
      nodeOf(name)?.spec.taints?.map(({ effect }) => effect) ?? [],
    ]
      .flat()
      .join(' ');
  const podsOf = (app: string) =>
    cluster
      .list('Pod')
      .filter(({ metadata }) => metadata.labels?.['app'] === app && !metadata.deletionTimestamp);
  const runningOn = (app: string): string[] =>
    podsOf(app)
      .flatMap(({ spec, status }) => (status?.phase === 'Running' ? `${spec.nodeName}` : []))
      .sort();
  const deploy = async (name: string, replicas: number, nodeName?: string) => {
    const app = deployment(name, { replicas });
    Object.assign(app.spec.template.spec ?? {}, nodeName && { nodeName });
    await cluster.apply([app, service(name, name)]);
  };
  /** The nodes that get a Service's traffic, by its EndpointSlices and by its Endpoints. */
  const served = (name: string): string => {
    const slices = cluster
      .list('EndpointSlice')
      .filter(({ metadata }) => metadata.labels?.['kubernetes.io/service-name'] === name)
      .flatMap(({ endpoints }) => endpoints ?? [])
      .filter(({ conditions }) => conditions?.ready);
    const { subsets = [] } =
      cluster.client.informer('Endpoints').get({ namespace: 'default', name }) ?? {};
    return [slices, subsets.flatMap(({ addresses = [] }) => addresses)]
      .map((ready) => ready.map(({ nodeName }) => nodeName).sort())
      .join(' ');
  };
  return { cluster, nodes, presences, running, nodeOf, state, podsOf, runningOn, deploy, served };
}

t.test('half-broken node: no new pods, then no traffic, then the pods move', async (t) => {
  const { cluster, nodes, presences, nodeOf, state, runningOn, deploy, served } = await start(t);
  await deploy('web', 3);
  await cluster.until('web runs', () => served('web') === 'n1,n2,n3 n1,n2,n3');
  nodes.kill('n1');
  await deploy('late', 3);
  await cluster.until('two of three start', () => runningOn('late').length === 2);

  presences.set(broken('disk'), 'n1');
  await cluster.until('closed', () => state('n1') === 'True DiskFault NoSchedule', 100);
  t.notOk(mayLead(nodeOf('n1')));
  await cluster.until('the stuck pod moves first', () => runningOn('late').length === 3, 5000);
  t.equal(served('web'), 'n1,n2,n3 n1,n2,n3', 'the running pod still has its traffic');

  await cluster.until('out', () => state('n1') === 'False DiskFault NoSchedule NoExecute', 10_000);
  await cluster.until('no traffic', () => served('web') === 'n2,n3 n2,n3', 500);
  await cluster.pass(TOLERATION_SECONDS * 1000 - 2000);
  t.same(runningOn('web'), NAMES, 'the running pod stays for its toleration');
  await cluster.until(
    'moved',
    () => runningOn('web').length === 3 && !runningOn('web').includes('n1'),
    3000,
  );

  presences.set(WORKING, 'n1');
  await cluster.until('back', () => state('n1') === 'True', 100);
  await cluster.pass(1000);
  presences.lookups = 0;
  await cluster.pass(3000);
  t.equal(presences.lookups, 0, 'the controller is at rest again');
});

t.test("half-broken node: a Service's only pod serves until the node is lost", async (t) => {
  const { cluster, presences, state, podsOf, deploy, served } = await start(t);
  await deploy('db', 1, 'n1');
  await cluster.until('db runs', () => served('db') === 'n1 n1');
  presences.set({ kind: 'suspect', isCutOff: true }, 'n1');
  await cluster.pass(4500);
  t.equal(state('n1'), 'True', 'a short cut has no effect');
  const out = 'Unknown ClusterStateOutdated NoSchedule NoExecute';
  await cluster.until('treated as unreachable', () => state('n1') === out, 14_000);
  await cluster.pass(500);
  t.match(findCondition(podsOf('db')[0], 'Ready'), { status: 'False', reason: 'NodeImpaired' });
  t.equal(served('db'), 'n1 n1');
  presences.set({ kind: 'lost' }, 'n1');
  await cluster.until('no endpoint', () => served('db') === ' ', 500);
});

t.test('half-broken node: a link that comes and goes makes its node unreachable', async (t) => {
  const { cluster, presences, state } = await start(t);
  const states: string[] = [];
  for (let round = 0; round < 6; round++) {
    for (const presence of [broken('link'), { kind: 'suspect', isCutOff: true } as const]) {
      presences.set(presence, 'n1');
      await cluster.pass(2000);
      if (states.at(-1) !== state('n1')) states.push(state('n1'));
    }
  }
  t.same(states, ['True LinkFault NoSchedule', 'Unknown LinkFault NoSchedule NoExecute']);
  presences.set(WORKING, 'n1');
  await cluster.until('back', () => state('n1') === 'True', 500);
});

t.test('half-broken node: losses during a known fault do not count as flapping', async (t) => {
  const { cluster, presences, state } = await start(t);
  for (let round = 0; round < 3; round++) {
    for (const presence of [broken('link'), { kind: 'lost' } as const]) {
      presences.set(presence, 'n1');
      await cluster.pass(1000);
    }
  }
  presences.set(WORKING, 'n1');
  await cluster.pass(500);
  t.equal(state('n1'), 'True');
});

t.test('half-broken node: a pod that names the node is moved once, not in a loop', async (t) => {
  const { cluster, nodes, presences, deploy } = await start(t);
  nodes.kill('n1');
  await deploy('pinned', 1, 'n1');
  await cluster.pass(1000);
  presences.set(broken('sandbox'), 'n1');
  await cluster.pass(15_000);
  t.equal(cluster.list('Pod').length, 2);
});

t.test('half-broken node: a fault that all nodes share takes none out', async (t) => {
  const { cluster, presences, state, podsOf, deploy, served } = await start(t);
  await deploy('web', 3);
  await cluster.until('web runs', () => served('web') === 'n1,n2,n3 n1,n2,n3');
  const uids = () => podsOf('web').map(({ metadata }) => metadata.uid);
  const before = uids();
  presences.set(broken('runtime'), 'n1');
  await cluster.pass(9000);
  presences.set(broken('runtime'), 'n2', 'n3');
  await cluster.pass((TOLERATION_SECONDS + 15) * 1000);
  t.same(NAMES.map(state), Array(3).fill('True RuntimeDown'));
  t.same(uids(), before);
  t.equal(served('web'), 'n1,n2,n3 n1,n2,n3');
});

t.test('half-broken node: a new leader continues the verdict without a gap', async (t) => {
  const { cluster, presences, running, state } = await start(t);
  presences.set(broken('disk'), 'n1');
  const out = 'False DiskFault NoSchedule NoExecute';
  await cluster.until('out', () => state('n1') === out);
  for (const actor of running.values()) await cluster.system.stop(actor);
  presences.set({ kind: 'suspect' }, ...NAMES);
  const states = new Set<string>();
  cluster.client.informer('Node').subscribe(() => void states.add(state('n1')));
  await cluster.lead('node-lifecycle');
  await cluster.pass(500);
  presences.set(broken('disk'), 'n1');
  await cluster.pass(500);
  presences.set(WORKING, 'n2', 'n3');
  await cluster.pass(4000);
  t.same([...states.add(state('n1'))], [out]);
});

t.test('half-broken node: one that comes and goes waits longer each time', async (t) => {
  const { cluster, presences, state } = await start(t);
  /** Returns the seconds from the node's return until it takes pods again. */
  const flap = async (name: string): Promise<number> => {
    presences.set({ kind: 'lost' }, name);
    await cluster.until('lost', () => state(name).startsWith('Unknown'));
    presences.set(WORKING, name);
    const backMs = cluster.clock.monotonicMs();
    await cluster.until('open', () => state(name) === 'True', 60_000);
    return Math.round((cluster.clock.monotonicMs() - backMs) / 1000);
  };
  const waits = [];
  for (let round = 0; round < 4; round++) waits.push(await flap('n1'));
  t.same(waits, [0, 0, 10, 20]);
  for (let round = 0; round < 4; round++) {
    const annotations = { 'skein.io/stopped-at': `2020-01-01T00:00:0${round}Z` };
    const body = { metadata: { annotations } };
    await cluster.client.patch('Node', { name: 'n2' }, { type: 'merge', body });
    await cluster.pass(20);
    t.equal(await flap('n2'), 0, 'an orderly stop is no flap');
  }
});
