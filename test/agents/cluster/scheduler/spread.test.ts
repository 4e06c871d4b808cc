import t, { type Test } from 'tap';
import { chooseMove } from '../../../../agents/cluster/scheduler/spread/decide-move.ts';
import type { Deployment, Pod } from '../../../../agents/common/kinds.ts';
import { isoSeconds } from '../../../../src/lib/iso-seconds.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { deployment } from '../objects.ts';
import { Outage, type OutageOptions } from '../outage.ts';
import { pod } from '../support.ts';

const STEADY_MS = 120_000;

type Variant = {
  readonly replicas?: number;
  readonly annotations?: Record<string, string>;
  readonly pod?: Partial<Pod['spec']>;
  readonly spec?: Partial<Deployment['spec']>;
};

function app(name: string, variant: Variant = {}): Deployment {
  const { metadata, spec } = deployment(name).spec.template;
  const template = {
    metadata: { ...metadata, annotations: variant.annotations ?? {} },
    spec: { ...spec, ...variant.pod },
  };
  return deployment(name, { replicas: variant.replicas ?? 2, spec: { template, ...variant.spec } });
}

/** Deployments whose pods are all on the node a, at the moment at which b and c have returned. */
async function crowded(t: Test, apps: readonly Deployment[], options: OutageOptions = {}) {
  const outage = await Outage.start(t, { also: ['spread', 'disruption'], ...options });
  const { cluster } = outage;
  for (const one of apps) await outage.deploy(one, ['a']);
  const seen = { created: 0, mostActive: 0, leastReady: Infinity };
  cluster.client.informer('Pod').subscribe(
    (event) => {
      if (event.type === 'added') seen.created++;
      seen.mostActive = Math.max(seen.mostActive, outage.pods().length);
      seen.leastReady = Math.min(seen.leastReady, outage.readyOn().length);
    },
    undefined,
    { changesOnly: true },
  );
  /** Lets an idle time pass at once, and then the time for some moves. */
  const after = async (idleMs: number, workMs = 3000) => {
    await cluster.pass(50);
    cluster.clock.advance(idleMs);
    await cluster.pass(workMs);
  };
  return { outage, cluster, seen, after };
}

t.test(
  'spread: replicas move one at a time, new pod first, after two steady minutes',
  async (t) => {
    const apps = [app('web', { replicas: 3 }), app('api', { replicas: 6 })];
    const { outage, seen, after } = await crowded(t, apps);
    await after(STEADY_MS - 5000);
    t.equal(seen.created, 0, 'nothing moves before');
    await after(2000, 6000);
    t.strictSame(outage.readyOn('web'), ['a', 'b', 'c']);
    t.strictSame(outage.readyOn('api'), ['a', 'a', 'b', 'b', 'c', 'c']);
    t.strictSame(seen, { created: 6, mostActive: 10, leastReady: 9 });
  },
);

t.test('spread: a node that fails again starts its two minutes again', async (t) => {
  const { outage, seen, after } = await crowded(t, [app('web')], { nodes: ['a', 'b'] });
  await after(STEADY_MS - 10_000, 10);
  await outage.lose('b');
  await outage.bringBack('b');
  await after(STEADY_MS - 10_000);
  t.equal(seen.created, 0);
  await after(10_000);
  t.strictSame(outage.readyOn(), ['a', 'b']);
});

t.test('spread: only pods that may move are moved', async (t) => {
  const staying = [
    app('scratch', { pod: { volumes: [{ name: 'tmp', emptyDir: {} }] } }),
    app('unsafe', { annotations: { 'cluster-autoscaler.kubernetes.io/safe-to-evict': 'false' } }),
    app('prefers', { annotations: { 'descheduler.alpha.kubernetes.io/prefer-no-eviction': '' } }),
    app('off', { annotations: { 'skein.io/stand-ins': 'off' } }),
    app('recreate', { spec: { strategy: { type: 'Recreate' } } }),
    app('pinned', { pod: { nodeSelector: { 'kubernetes.io/hostname': 'a' } } }),
  ];
  const { outage, seen, after } = await crowded(t, [...staying, app('web')]);
  await after(STEADY_MS);
  for (const { metadata } of staying) {
    t.strictSame(outage.readyOn(metadata.name), ['a', 'a'], metadata.name);
  }
  t.equal(new Set(outage.readyOn('web')).size, 2);
  t.equal(seen.created, 1);
});

t.test('spread: the setting for stand-ins turns it off', async (t) => {
  const agents = { standIns: { isOn: false } };
  const { seen, after } = await crowded(t, [app('web')], { agents });
  await after(STEADY_MS);
  t.equal(seen.created, 0);
});

t.test('spread: a move waits for its disruption budget', async (t) => {
  const { outage, cluster, seen, after } = await crowded(t, [app('web')]);
  const metadata = { namespace: 'default', name: 'web' };
  const spec = { minAvailable: 2, selector: { matchLabels: { app: 'web' } } };
  await cluster.client.create('PodDisruptionBudget', { metadata, spec });
  await after(STEADY_MS);
  t.equal(seen.created, 0);
  const body = { spec: { minAvailable: 1 } };
  await cluster.client.patch('PodDisruptionBudget', metadata, { type: 'merge', body });
  await cluster.pass(2000);
  t.equal(new Set(outage.readyOn()).size, 2);
});

t.test('spread: a new pod that never gets ready is given up, and tried no more', async (t) => {
  const { outage, cluster, seen, after } = await crowded(t, [app('web')]);
  const before = outage.pods().map(({ metadata }) => metadata.uid);
  outage.nodes.becomesReady = () => false;
  for (let round = 0; round < 4; round++) {
    await after(STEADY_MS, 500);
    await after(600_000, 1000);
    await outage.cordon('b', true);
    await outage.cordon('b', false);
  }
  t.strictSame(new Set(cluster.list('Pod').map(({ metadata }) => metadata.uid)), new Set(before));
  t.has(seen, { created: 2, leastReady: 2 }, 'one attempt for each pod');
});

t.test('spread: a move whose target is cordoned is given up, and another follows', async (t) => {
  const { outage, cluster, seen, after } = await crowded(t, [app('web')]);
  outage.nodes.startMs = 1000;
  await after(STEADY_MS, 200);
  const [first = ''] = outage
    .pods()
    .flatMap(({ spec }) => (spec.nodeName === 'a' ? [] : spec.nodeName));
  await outage.cordon(first, true);
  await cluster.pass(3000);
  t.strictSame(outage.readyOn(), ['a', first === 'b' ? 'c' : 'b']);
  t.has(seen, { created: 2, leastReady: 2 });
});

t.test('spread: a new leader ends the move of the old one', async (t) => {
  const { outage, cluster, after } = await crowded(t, [app('web')], { also: [] });
  outage.nodes.becomesReady = () => false;
  const body = { metadata: { annotations: { 'skein.io/moving-to': 'b' } } };
  const { metadata } = outage.pods()[0] as Pod;
  await cluster.client.patch('Pod', metadata, { type: 'merge', body });
  await after(0, 100);
  t.equal(outage.pods().length, 3);
  await cluster.lead('spread', 'replicaset');
  await after(0, 200);
  t.equal(outage.pods().length, 2);
  t.strictSame(outage.readyOn(), ['a', 'a']);
});

t.test(
  'spread: whatever the scheduler answers, moves end and no zone gains on another',
  async (t) => {
    const nowMs = Date.parse('2027-01-01T00:00:00Z');
    const creationTimestamp = isoSeconds(nowMs);
    const nodes = ['a', 'b', 'c', 'd', 'e'];
    let total = 0;
    for (let seed = 1; seed <= 200; seed++) {
      const random = seededRandom(seed);
      const zones = new Map(nodes.map((name) => [name, ['x', 'y'][random.int(0, 2)]]));
      const zoneOf = (name: string) => zones.get(name);
      // Every pod counts as older than the return, as if nodes returned again and again.
      const on = (nodeName: string): Pod => ({
        ...pod('p', { nodeName }),
        metadata: { name: 'p', creationTimestamp },
      });
      const pods = Array.from({ length: random.int(2, 9) }, () => on(random.pick(['a', 'a', 'b'])));
      const squares = (key: (name: string) => unknown) =>
        Map.groupBy(pods, ({ spec }) => key(spec.nodeName ?? ''))
          .values()
          .reduce((sum, { length }) => sum + length ** 2, 0);
      for (let round = 0; round < 100; round++) {
        const targetFor = () => random.pick(nodes);
        const move = chooseMove({ pods, zoneOf, targetFor, returnedMs: nowMs, nowMs });
        if (move === undefined) continue;
        const [byNode, byZone] = [squares(String), squares(zoneOf)];
        pods[pods.indexOf(move.pod)] = on(move.target);
        total++;
        if (squares(String) >= byNode || squares(zoneOf) > byZone) t.fail(`seed ${seed}`);
      }
    }
    t.ok(total > 200, `${total} moves`);
  },
);
