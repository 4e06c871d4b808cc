/** NodeChaos through the chaos controller: its choice across leaders, its guards, and drains. */

import t, { type Test } from 'tap';
import type { Voters } from '../../../../../src/extension/disruption/observe-voters.ts';
import { LEASE } from '../../../../../src/extension/disruption/rules.ts';
import type { NodeChaosPorts } from '../../../../../src/features/chaos/cluster/nodes/ports.ts';
import type { Injection } from '../../../../../src/features/chaos/kinds/injection.ts';
import {
  CHAOS_KINDS,
  DRAIN_ANNOTATION,
  PAUSE_ANNOTATION,
} from '../../../../../src/features/chaos/kinds/kinds.ts';

import { pod } from '../../../../agents/cluster/support.ts';
import { ChaosCluster, NODES } from '../support.ts';

const KIND = 'NodeChaos';
const INJECTIONS = CHAOS_KINDS.Injection;
const on = (...nodes: string[]) => ({ target: { nodes } });

async function start(t: Test) {
  const voters: { -readonly [Field in keyof Voters]: Voters[Field] } = {
    leader: 'n1',
    groups: [NODES],
    down: [],
  };
  const calls = { observeVoters: 0 };
  const nodes: NodeChaosPorts = {
    observeVoters: async () => {
      calls.observeVoters++;
      return { ...voters };
    },
    members: () => [{ name: 'witness', addresses: ['192.0.2.9'] }],
    apiServers: () => ['192.0.2.1:6443'],
    authorityPem: () => 'authority',
  };
  /** The token is requested between the record and the Injections. */
  const hooks = { beforeToken: async () => {} };
  const chaos = await ChaosCluster.start(t, {
    namespaces: ['default', 'kube-system'],
    chaos: { nodes: async () => nodes },
    tokens: {
      issue: async ({ serviceAccount }) => {
        await hooks.beforeToken();
        const expirationTimestamp = '2030-01-01T00:00:00Z';
        return { token: `token of ${serviceAccount}`, expirationTimestamp, audiences: [] };
      },
    },
  });
  await chaos.cluster.lead('chaos', 'disruption');
  return { chaos, voters, hooks, calls };
}

const onlyInjection = (chaos: ChaosCluster) => chaos.injections()[0] as Injection;
const nodeOf = ({ cluster }: ChaosCluster, name: string) =>
  cluster.client.informer('Node').get({ name });

/** Creates pods of a ReplicaSet on n2, under a budget that lets one go. */
async function addGuardedPods({ cluster }: ChaosCluster): Promise<void> {
  const owner = { apiVersion: 'apps/v1', name: 'web', uid: 'web', controller: true };
  const owned = (name: string, kind: string, app: string) => {
    const one = pod(name, { nodeName: 'n2' }, { app });
    return { ...one, metadata: { ...one.metadata, ownerReferences: [{ ...owner, kind }] } };
  };
  await cluster.apply([
    owned('a', 'ReplicaSet', 'web'),
    owned('b', 'ReplicaSet', 'web'),
    owned('daemon', 'DaemonSet', 'daemon'),
    pod('bare', { nodeName: 'n2' }),
  ]);
  await cluster.client.create('PodDisruptionBudget', {
    metadata: { namespace: 'default', name: 'web' },
    spec: { minAvailable: 1, selector: { matchLabels: { app: 'web' } } },
  });
  await cluster.pass(500);
}

/** Creates a drain of n2, which its node then starts. */
async function drain(chaos: ChaosCluster, more: object = {}): Promise<void> {
  chaos.silent.add('n2');
  await chaos.create(KIND, 'x', { action: 'drain', ...on('n2'), duration: '1m', ...more });
  await chaos.cluster.until('an Injection', () => chaos.injections().length === 1);
  await chaos.write(onlyInjection(chaos), { started: true });
  await chaos.cluster.pass(500);
}

t.test(
  'NodeChaos: a leader that kills itself leaves its successor nothing to choose',
  async (t) => {
    const { chaos, voters } = await start(t);
    await chaos.create(KIND, 'x', { action: 'kill', target: { role: 'leader' } });
    await chaos.reach(KIND, 'x', 'Injected');
    voters.leader = 'n2';
    await chaos.cluster.lead('chaos');
    await chaos.cluster.pass(200);
    await chaos.report(onlyInjection(chaos), 'DurationOver');
    t.match(await chaos.reach(KIND, 'x', 'Finished'), { effect: 'Proven' });
    await chaos.cluster.lead('chaos');
    await chaos.cluster.pass(3000);
    t.same(
      chaos.ordered.map(({ spec }) => spec.nodeName),
      ['n1'],
    );
  },
);

t.test('NodeChaos: of two that are created at once, one waits for the other', async (t) => {
  const { chaos } = await start(t);
  const spec = { action: 'pause', duration: '1m' };
  await Promise.all([
    chaos.create(KIND, 'x', { ...spec, ...on('n2') }),
    chaos.create(KIND, 'y', { ...spec, ...on('n3') }),
  ]);
  await chaos.reach(KIND, 'x', 'Injected');
  const { message } = await chaos.reach(KIND, 'y', 'Waiting');
  t.match(message, /n3 would leave 1 of 3 voters \(n2 is hit by NodeChaos x\)/);
  await chaos.cluster.pass(2500);
  t.same(chaos.hit(), ['n2']);
  await chaos.delete(KIND, 'x');
  await chaos.reach(KIND, 'y', 'Injected');
  t.same(chaos.hit(), ['n3']);
});

t.test('NodeChaos: a partition names everyone but its targets, and brings a token', async (t) => {
  const { chaos } = await start(t);
  const spec = { action: 'partition', ...on('n2', 'n3'), duration: '1m', allowQuorumLoss: true };
  await chaos.create(KIND, 'x', spec);
  await chaos.reach(KIND, 'x', 'Injected');
  t.same(onlyInjection(chaos).spec.nodeOrder, {
    servers: ['192.0.2.1:6443'],
    authorityPem: 'authority',
    token: 'token of chaos-stand-in',
    outlastsSilence: true,
    peers: ['192.0.2.9', nodeOf(chaos, 'n1')?.status?.addresses?.[0]?.address],
  });
});

t.test('NodeChaos: only a fault that costs the quorum outlasts silence', async (t) => {
  const { chaos, voters } = await start(t);
  const outlasts = async (name: string) => {
    const spec = { action: 'pause', ...on('n2'), duration: '1m', allowQuorumLoss: true };
    await chaos.create(KIND, name, spec);
    await chaos.reach(KIND, name, 'Injected');
    await chaos.delete(KIND, name);
    return chaos.ordered.at(-1)?.spec.nodeOrder?.outlastsSilence;
  };
  t.equal(await outlasts('spare'), false);
  voters.down = ['n3'];
  t.equal(await outlasts('needed'), true);
});

t.test('NodeChaos: a new leader asks the guard before it orders an old choice', async (t) => {
  const { chaos, voters, hooks } = await start(t);
  hooks.beforeToken = () => Promise.reject(new Error('the leader dies'));
  await chaos.create(KIND, 'x', { action: 'pause', ...on('n2'), duration: '1m' });
  await chaos.reach(KIND, 'x', 'Injecting');
  voters.down = ['n1'];
  voters.leader = 'n3';
  hooks.beforeToken = async () => {};
  await chaos.cluster.lead('chaos');
  t.match((await chaos.reach(KIND, 'x', 'Waiting')).message, /1 of 3 voters \(n1 is down\)/);
  t.same(chaos.ordered, []);
  voters.down = [];
  await chaos.reach(KIND, 'x', 'Injected');
  t.same(chaos.hit(), ['n2']);
});

t.test('NodeChaos: a node that still lacks its Injection is spared for the quorum', async (t) => {
  const { chaos, voters } = await start(t);
  voters.groups = [[...NODES, 'w1', 'w2']];
  await chaos.create(KIND, 'x', { action: 'pause', ...on('n2', 'n3'), duration: '1m' });
  await chaos.reach(KIND, 'x', 'Injected');
  voters.down = ['w1'];
  // Leaves what a leader leaves that dies between two Injections.
  const lost = chaos.injections().find(({ spec }) => spec.nodeName === 'n3');
  await chaos.cluster.client.delete(INJECTIONS, { name: lost?.metadata.name ?? '' });
  await chaos.cluster.pass(2500);
  t.same(chaos.hit(), ['n2']);
  t.match(chaos.status(KIND, 'x')?.message, /1 of 1 target\. Hitting n3 would leave 2 of 5/);
});

t.test('NodeChaos: a pause after the choice holds, and its end asks the guard', async (t) => {
  const { chaos, voters, hooks } = await start(t);
  hooks.beforeToken = () => chaos.annotate(KIND, 'x', { [PAUSE_ANNOTATION]: 'true' });
  await chaos.create(KIND, 'x', { action: 'kill', ...on('n2') });
  await chaos.reach(KIND, 'x', 'Paused');
  hooks.beforeToken = async () => {};
  voters.down = ['n3'];
  await chaos.annotate(KIND, 'x', { [PAUSE_ANNOTATION]: null });
  await chaos.reach(KIND, 'x', 'Waiting');
  chaos.cluster.clock.advance(60_000);
  await chaos.reach(KIND, 'x', 'Finished');
  t.same(chaos.ordered, []);
});

t.test('NodeChaos: after skein chaos stop its event does not offer to resume', async (t) => {
  const { chaos } = await start(t);
  await chaos.create(KIND, 'x', { action: 'pause', ...on('n2'), duration: '1m' });
  await chaos.reach(KIND, 'x', 'Injected');
  await chaos.report(onlyInjection(chaos), 'Stopped');
  await chaos.reach(KIND, 'x', 'Finished');
  await chaos.cluster.until('the event', () => chaos.reasons('x').includes('Stopped'));
  const event = chaos.cluster.list('Event').find(({ reason }) => reason === 'Stopped');
  t.match(event?.message, /on node n2; it does not resume: to repeat it, create it again$/);
});

for (const fault of [
  { action: 'partition', duration: '1m' },
  { action: 'kill', process: 'docker' },
  { action: 'restart', process: 'docker' },
]) {
  t.test(`NodeChaos: ${Object.values(fault).join(' ')} keeps to budgets`, async (t) => {
    const { chaos } = await start(t);
    await addGuardedPods(chaos);
    await chaos.create(KIND, 'x', { ...fault, ...on('n2') });
    t.match((await chaos.reach(KIND, 'x', 'Waiting')).message, /PodDisruptionBudget default\/web/);
    await chaos.create(KIND, 'y', { ...fault, ...on('n2'), ignoreDisruptionBudgets: true });
    await chaos.reach(KIND, 'y', 'Injected');
  });
}

t.test('NodeChaos: budgets do not hold back a fault that leaves pods alone', async (t) => {
  const { chaos } = await start(t);
  await addGuardedPods(chaos);
  await chaos.create(KIND, 'x', { action: 'kill', ...on('n2') });
  t.match(await chaos.reach(KIND, 'x', 'Injected'), { targets: { injected: 1 } });
});

t.test('NodeChaos: a power cut that would break a budget waits, unless told not to', async (t) => {
  const { chaos } = await start(t);
  await addGuardedPods(chaos);
  await chaos.create(KIND, 'x', { action: 'power-cut', ...on('n2') });
  t.match((await chaos.reach(KIND, 'x', 'Waiting')).message, /PodDisruptionBudget default\/web/);
  await chaos.create(KIND, 'y', {
    action: 'power-cut',
    ...on('n2'),
    ignoreDisruptionBudgets: true,
  });
  await chaos.reach(KIND, 'y', 'Injected');
});

t.test('NodeChaos: a drain evicts within budgets, and uncordons at its end', async (t) => {
  const { chaos } = await start(t);
  await addGuardedPods(chaos);
  await drain(chaos);
  await chaos.cluster.pass(2500);
  t.equal(nodeOf(chaos, 'n2')?.spec?.unschedulable, true);
  t.match(chaos.podNames().sort().join(), /^[ab],bare,daemon$/);
  t.match(nodeOf(chaos, 'n2')?.metadata.annotations?.[DRAIN_ANNOTATION], '"podsEvicted":1');
  t.ok(chaos.reasons('x').includes('EvictionRefused'));
  await chaos.report(onlyInjection(chaos), 'Stopped');
  await chaos.cluster.pass(200);
  t.notOk(nodeOf(chaos, 'n2')?.spec?.unschedulable);
  t.notOk(nodeOf(chaos, 'n2')?.metadata.annotations?.[DRAIN_ANNOTATION]);
});

t.test('NodeChaos: a drain may ignore budgets, and keeps a cordon that it found', async (t) => {
  const { chaos } = await start(t);
  await addGuardedPods(chaos);
  const body = { spec: { unschedulable: true } };
  await chaos.cluster.client.patch('Node', { name: 'n2' }, { type: 'merge', body });
  await drain(chaos, { ignoreDisruptionBudgets: true });
  t.same(chaos.podNames().sort(), ['bare', 'daemon']);
  await chaos.delete(KIND, 'x');
  await chaos.cluster.pass(200);
  t.notOk(nodeOf(chaos, 'n2')?.metadata.annotations?.[DRAIN_ANNOTATION]);
  t.equal(nodeOf(chaos, 'n2')?.spec?.unschedulable, true);
});

t.test('NodeChaos: a new leader removes a cordon of which nothing else is left', async (t) => {
  const { chaos } = await start(t);
  const note = JSON.stringify({ experiment: 'gone', wasCordoned: false, podsEvicted: 0 });
  const body = {
    metadata: { annotations: { [DRAIN_ANNOTATION]: note } },
    spec: { unschedulable: true },
  };
  await chaos.cluster.client.patch('Node', { name: 'n2' }, { type: 'merge', body });
  await chaos.cluster.lead('chaos');
  await chaos.cluster.until('n2 is uncordoned', () => !nodeOf(chaos, 'n2')?.spec?.unschedulable);
  t.notOk(nodeOf(chaos, 'n2')?.metadata.annotations?.[DRAIN_ANNOTATION]);
});

t.test('NodeChaos: a node that misses its reboot is not rebooted much later', async (t) => {
  const { chaos } = await start(t);
  chaos.silent.add('n2');
  await chaos.create(KIND, 'x', { action: 'reboot', ...on('n2') });
  await chaos.reach(KIND, 'x', 'Injecting');
  chaos.cluster.clock.advance(600_000);
  await chaos.reach(KIND, 'x', 'Recovering');
  t.same(chaos.hit(), []);
});

const holdersOf = async ({ cluster }: ChaosCluster) =>
  (await cluster.client.get('Lease', LEASE)).spec.holderIdentity ?? '';

t.test('NodeChaos: a hold that is left costs one poll, however many have ended', async (t) => {
  const { chaos, voters, calls } = await start(t);
  await chaos.create(KIND, 'x', { action: 'kill', ...on('n2') });
  await chaos.reach(KIND, 'x', 'Injected');
  voters.down = ['n2'];
  await chaos.delete(KIND, 'x');
  for (const name of 'pqrs') {
    await chaos.create(KIND, name, { action: 'kill', ...on('n2') });
    await chaos.cluster.pass(100);
    await chaos.delete(KIND, name);
  }
  await chaos.cluster.pass(3000);
  calls.observeVoters = 0;
  await chaos.cluster.pass(6000);
  t.ok(calls.observeVoters <= 4, `${calls.observeVoters} polls`);
  t.equal(await holdersOf(chaos), 'NodeChaos/x');
  voters.down = [];
  await chaos.cluster.pass(2500);
  t.equal(await holdersOf(chaos), '');
});

t.test('NodeChaos: the Injection of a removed node holds nothing', async (t) => {
  const { chaos } = await start(t);
  await chaos.create(KIND, 'x', { action: 'pause', ...on('n2'), duration: '1h' });
  await chaos.reach(KIND, 'x', 'Injected');
  await chaos.cluster.client.delete('Node', { name: 'n2' });
  await chaos.create(KIND, 'y', {
    action: 'clock-shift',
    timeOffset: '1m',
    ...on('n1'),
    duration: '1h',
  });
  await chaos.reach(KIND, 'y', 'Injected');
  await chaos.cluster.pass(200);
  t.equal(await holdersOf(chaos), 'NodeChaos/y');
});
