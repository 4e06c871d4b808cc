import t from 'tap';
import { RESULT_ANNOTATION } from '../../../../../src/features/maintenance/cluster/reboots/reboot-result.ts';
import { UPGRADES } from '../../../../../src/features/maintenance/kinds/upgrade.ts';
import { REPLICATED_VOLUMES } from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { POLICIES, Site } from './site.ts';

const IN_TURN = ['n2: n2', 'n3: n3', 'n1: n1'];
const VOLUME = 'pvc-00000000-0000-0000-0000-000000000000';
const HOUR_MS = 3_600_000;
const only = (name: string) => ({ nodeSelector: { 'kubernetes.io/hostname': name } });

async function beginUpgrade(site: Site): Promise<void> {
  const packages = [{ architecture: 'amd64', digest: `sha256:${'a'.repeat(64)}` }];
  await site.create('Upgrade', UPGRADES.name, 'next', { packages });
  await site.patch(UPGRADES.name, 'next', { status: { phase: 'Upgrading', nodes: [] } });
}

t.test('reboots: nodes are drained and take turns, the leader last', async (t) => {
  const site = await Site.start(t, ['n1', 'n2', 'n3', 'n4']);
  site.machine('n4').asks = false;
  await site.addPod('web', 'n2', 'ReplicaSet');
  await site.addPod('agent', 'n2', 'DaemonSet');
  await site.addPod('bare', 'n2');
  await site.patch('Node', 'n3', { spec: { unschedulable: true } });
  await site.create('RebootPolicy', POLICIES, 'all');
  await site.until(/n3 waits: the pause after node n2/);
  await site.until(/^True Idle/);
  t.same(site.reboots, ['n2: n2 n3 agent bare', 'n3: n3', 'n1: n1 n3']);
  t.same(site.cordoned(), ['n3'], "a person's cordon stays");
});

t.test('reboots: each node reboots once, though the leader dies at every step', async (t) => {
  const site = await Site.start(t);
  await site.addPod('web', 'n2', 'ReplicaSet');
  await site.addPolicy();
  await site.until(/^True Idle/, () => site.changeLeader());
  t.same([site.reboots, site.cordoned()], [IN_TURN, []]);
});

t.test('reboots: two policies do not reboot at once, and one without nodes says so', async (t) => {
  const site = await Site.start(t);
  await site.addPolicy(only('n2'), 'a');
  await site.addPolicy();
  await site.addPolicy(only('n3'), 'shadowed');
  await site.until(/^True Idle/);
  t.same(site.reboots, IN_TURN);
  t.match(site.verdict('shadowed'), /^False NoNodes/);
  await t.rejects(site.addPolicy({ periodSeconds: 0 }, 'bad'), /spec.periodSeconds/);
});

t.test('reboots: nothing begins while any guard fails', async (t) => {
  const site = await Site.start(t);
  const setCopy = (state: string) => {
    const copy = { since: '2026-01-01T00:00:00Z', link: 1 };
    const copies = [
      { ...copy, node: 'n2', state: 'InSync' },
      { ...copy, link: 2, node: 'n3', state },
    ];
    const sizes = { deviceBytes: 2 ** 30, fileSystemBytes: 2 ** 30 };
    const status = { cluster: 'c', epoch: 2, isProvisioned: true, copies, ...sizes };
    return site.patch(REPLICATED_VOLUMES, VOLUME, { status });
  };
  await site.create('ReplicatedVolume', REPLICATED_VOLUMES, VOLUME, {
    sizeBytes: 2 ** 30,
    fsType: 'ext4',
    rebuildBytesPerSecond: 1,
    replaceAfterSeconds: 600,
    owner: { kind: 'PersistentVolumeClaim', namespace: 'default', name: 'data', uid: 'u' },
  });
  await setCopy('OutOfDate');
  await beginUpgrade(site);
  await site.machine('n3').setUp(false);
  site.votersDown = ['witness'];
  await site.addPolicy({ ...only('n2'), suspend: true, window: { start: '13:00', end: '14:00' } });
  for (const [verdict, lift] of [
    [/suspend/, () => site.patch(POLICIES, 'all', { spec: { suspend: false } })],
    [/window .* is closed/, () => site.cluster.clock.advance(HOUR_MS)],
    [/Upgrade next/, () => site.patch(UPGRADES.name, 'next', { status: { phase: 'Soaking' } })],
    [/n3 is not healthy/, () => site.machine('n3').setUp(true)],
    [/witness.* is down/, () => site.votersDown.pop()],
    [/volume pvc-.* are not in sync/, () => setCopy('InSync')],
  ] as const) {
    await site.until(verdict);
    t.same([site.reboots, site.cordoned()], [[], []], String(verdict));
    await lift();
  }
  await site.until(/^True Idle/);
  t.same(site.reboots, ['n2: n2']);
});

t.test('reboots: a budget is never forced, and holds up no other node', async (t) => {
  const site = await Site.start(t);
  await site.addGuardedPod('n2');
  await site.addPolicy();
  await site.until(/^False DrainTimedOut: .*default\/db; /);
  await site.pass(90);
  t.same([site.reboots, site.cordoned()], [IN_TURN.slice(1), []]);
  await site.cluster.client.delete('PodDisruptionBudget', { namespace: 'default', name: 'db' });
  await site.patch('Node', 'n2', { metadata: { annotations: { [RESULT_ANNOTATION]: null } } });
  await site.until(/^True Idle/);
  t.equal(site.reboots[2], 'n2: n2');
});

t.test('reboots: the only node keeps its pods', async (t) => {
  const site = await Site.start(t, ['n1']);
  await site.addGuardedPod('n1');
  await site.addPolicy();
  await site.until(/^True Idle/);
  t.same([site.reboots, site.cordoned()], [['n1: n1 db'], []]);
});

const deletePolicy = (site: Site) => site.cluster.client.delete(POLICIES, { name: 'all' });
const INTERRUPTIONS: Record<string, (site: Site) => Promise<unknown>> = {
  'the deletion of its policy': deletePolicy,
  'a deletion between two leaders': (site) => site.changeLeader(() => deletePolicy(site)),
  'an Upgrade': beginUpgrade,
  "another node's failure": (site) => site.machine('n3').setUp(false),
  'kubectl uncordon': (site) => site.patch('Node', 'n2', { spec: { unschedulable: null } }),
};
for (const [what, interrupt] of Object.entries(INTERRUPTIONS)) {
  t.test(`reboots: a drain ends without a cordon after ${what}`, async (t) => {
    const site = await Site.start(t);
    await site.addGuardedPod('n2');
    await site.addPolicy(only('n2'));
    await site.until(/^True Draining/);
    await interrupt(site);
    await site.pass(20);
    t.same([site.reboots, site.cordoned()], [[], []]);
    t.match(
      site.cluster.list('Node')[1]?.metadata.annotations?.[RESULT_ANNOTATION],
      'RebootCancelled',
    );
  });
}

t.test('reboots: a node that does not return stops the rest until it does', async (t) => {
  const site = await Site.start(t);
  site.machine('n2').fault = 'dies';
  await site.addPolicy();
  await site.until(/^False NodeNotReturned: Node n2/);
  site.cluster.clock.advance(48 * HOUR_MS);
  await site.pass(30);
  t.same(site.reboots, ['n2: n2']);
  await site.machine('n2').boot();
  await site.until(/^True Idle/);
  t.same([site.reboots, site.cordoned()], [IN_TURN, []]);
});

for (const [fault, verdict, reboots] of [
  ['container', /^False CannotReboot: .*it is a container/, 0],
  ['inhibited', /^False RebootFailed: .*an inhibitor/, 0],
  ['deaf', /^False RebootFailed: .*boot ID is the same/, 0],
  ['asks again', /^False RebootStillRequired/, 1],
] as const) {
  t.test(`reboots: a machine's fault is a problem, and no loop (${fault})`, async (t) => {
    const site = await Site.start(t);
    site.machine('n2').fault = fault;
    await site.addPolicy(only('n2'));
    await site.until(verdict);
    site.cluster.clock.advance(48 * HOUR_MS);
    await site.pass(60);
    t.same([site.reboots.length, site.cordoned()], [reboots, []]);
    t.match(site.verdict(), verdict);
  });
}

t.test('reboots: a node that asks again later rests for 12 hours', async (t) => {
  const site = await Site.start(t);
  await site.addPolicy({ ...only('n2'), periodSeconds: 5 });
  await site.until(/^True Idle/);
  site.machine('n2').asks = true;
  await site.until(/^True Waiting: .*it rests/);
  site.cluster.clock.advance(12 * HOUR_MS);
  await site.until(/^True Idle/);
  t.equal(site.reboots.length, 2);
});

t.test('reboots: a deletion uncordons a node that is still down', async (t) => {
  const site = await Site.start(t);
  site.machine('n2').fault = 'dies';
  await site.addPolicy();
  await site.until(/^False NodeNotReturned/);
  await deletePolicy(site);
  await site.pass(5);
  t.same([site.reboots, site.cordoned()], [['n2: n2'], []]);
});

t.test('reboots: an order that arrives after the reboot has no effect', async (t) => {
  const site = await Site.start(t);
  const machine = site.machine('n2');
  machine.fault = 'asks again';
  await site.addPolicy(only('n2'));
  await site.until(/^False RebootStillRequired/);
  t.same(await machine.rebooter?.obey({ endBoot: 'boot 1' }), {
    bootId: 'boot 2',
    isRequired: true,
  });
  t.equal(site.reboots.length, 1);
});
