import t, { type Test } from 'tap';
import type { Deployment, Pod } from '../../../../agents/common/kinds.ts';
import { originalNameOf } from '../../../../agents/common/stand-ins.ts';
import { findCondition } from '../../../../src/resources/common/conditions.ts';
import { deployment } from '../objects.ts';
import { Outage, type OutageOptions } from '../outage.ts';

const WEB = { namespace: 'default', name: 'web' };
const names = (pods: readonly Pod[]) => pods.map(({ metadata }) => metadata.name).sort();

/** A Deployment with one replica on the node a. */
async function oneReplica(
  t: Test,
  options: OutageOptions = {},
  spec: Partial<Deployment['spec']> = {},
) {
  const outage = await Outage.start(t, options);
  await outage.deploy(deployment('web', { replicas: 1, spec }), ['a']);
  const [original] = outage.pods();
  if (original === undefined) throw new Error('the Deployment has no pod');
  return { outage, cluster: outage.cluster, original };
}

async function withStandIn(...args: Parameters<typeof oneReplica>) {
  const started = await oneReplica(...args);
  const { outage, cluster } = started;
  await outage.lose('a');
  await cluster.until('a stand-in is ready', () => outage.readyOn().length === 1, 500);
  await cluster.pass(100);
  const standIn = outage.pods().find((pod) => originalNameOf(pod) !== undefined);
  if (standIn === undefined) throw new Error('the ready pod is no stand-in');
  return { ...started, standIn };
}

t.test('stand-ins: a lost machine costs no wait, and a false alarm no restart', async (t) => {
  const { outage, cluster, original, standIn } = await withStandIn(t);
  t.equal(originalNameOf(standIn), original.metadata.name);
  t.strictSame(names(outage.pods()), names([original, standIn]));
  t.has(outage.status('web'), { replicas: 1, updatedReplicas: 1, availableReplicas: 1 });
  await outage.bringBack('a');
  await cluster.pass(1000);
  t.equal(outage.pods().length, 2, 'the stand-in serves until the original is Ready');
  await outage.nodes.setReady(original, true);
  await cluster.until('the stand-in has gone', () => cluster.list('Pod').length === 1, 500);
  t.strictSame(names(outage.pods()), names([original]));
});

t.test('stand-ins: one stays as the replica when its original is evicted', async (t) => {
  const { outage, cluster, original, standIn } = await withStandIn(t);
  await cluster.client.delete('Pod', original.metadata, { gracePeriodSeconds: 0 });
  await outage.bringBack('a');
  await cluster.pass(1000);
  t.strictSame(names(cluster.list('Pod')), names([standIn]));
});

t.test('stand-ins: one ends only when its original has been ready for long enough', async (t) => {
  const { outage, cluster, original } = await withStandIn(t, {}, { minReadySeconds: 3 });
  await cluster.pass(3000);
  await outage.bringBack('a');
  await outage.nodes.setReady(original, true);
  await cluster.pass(1500);
  t.equal(outage.pods().length, 2);
  t.has(outage.status('web'), { readyReplicas: 1, availableReplicas: 1 });
  await cluster.until('the stand-in ends', () => outage.pods().length === 1, 2000);
  t.strictSame(outage.readyOn(), ['a']);
});

t.test('stand-ins: an original that stays unready after the return gives way', async (t) => {
  const agents = { standIns: { defaultTolerationSeconds: 5 } };
  const { outage, cluster, standIn } = await withStandIn(t, { agents });
  await outage.bringBack('a');
  await cluster.pass(3500);
  t.equal(outage.pods().length, 2);
  await cluster.pass(2000);
  t.strictSame(names(outage.pods()), names([standIn]));
});

t.test('stand-ins: one that has found no node ends when the machine returns', async (t) => {
  const { outage, cluster, original } = await oneReplica(t);
  for (const name of ['b', 'c']) await outage.cordon(name, true);
  await outage.lose('a');
  await cluster.until('a stand-in waits', () => outage.pods().length === 2, 500);
  await cluster.pass(100);
  await outage.cordon('a', true);
  await outage.bringBack('a');
  await cluster.pass(200);
  t.strictSame(names(outage.pods()), names([original]));
});

t.test('stand-ins: a lost stand-in gets one too, and the earliest ready pod stays', async (t) => {
  const nodes = ['a', 'b', 'c', 'd', 'e'];
  const { outage, cluster, original, standIn } = await withStandIn(t, { nodes });
  const second = standIn.spec.nodeName ?? '';
  await outage.lose(second);
  await cluster.until('a third pod is ready', () => outage.readyOn().length === 1, 500);
  await cluster.pass(100);
  t.equal(outage.pods().length, 3);
  t.has(outage.status('web'), { replicas: 1, readyReplicas: 1 });
  await outage.bringBack(second);
  await outage.nodes.setReady(standIn, true);
  await cluster.pass(200);
  t.strictSame(names(outage.pods()), names([original, standIn]));
});

t.test('stand-ins: a lost pod that still shows Ready does not end its stand-in', async (t) => {
  const { outage, cluster, original } = await withStandIn(t);
  await outage.nodes.setReady(original, true);
  await cluster.pass(500);
  t.equal(outage.pods().length, 2);
});

t.test('stand-ins: one stays while its original is cut off from the pod network', async (t) => {
  const { outage, cluster, original } = await withStandIn(t);
  const setUnavailable = async (status: string) => {
    const body = { status: { conditions: [{ type: 'NetworkUnavailable', status }] } };
    const patch = { type: 'strategic', body } as const;
    await cluster.client.patch('Node', { name: 'a' }, patch, { subresource: 'status' });
  };
  await outage.bringBack('a');
  await setUnavailable('True');
  await outage.nodes.setReady(original, true);
  await cluster.pass(200);
  t.equal(outage.pods().length, 2);
  await setUnavailable('False');
  await cluster.pass(200);
  t.strictSame(outage.readyOn(), ['a']);
});

t.test('stand-ins: none starts while only the Skein process is down', async (t) => {
  const { outage, cluster } = await oneReplica(t);
  await outage.loseProcess('a');
  await cluster.pass(1000);
  t.equal(outage.pods().length, 1);
  await outage.lose('a');
  await cluster.until('the machine is lost too', () => outage.pods().length === 2, 500);
});

t.test('stand-ins: none starts while most nodes are lost', async (t) => {
  const { outage, cluster } = await oneReplica(t);
  await outage.lose('a', 'b');
  await cluster.pass(1000);
  t.equal(outage.pods().length, 1);
  await outage.bringBack('b');
  await cluster.until('a stand-in is ready', () => outage.readyOn().length === 1, 500);
});

t.test('stand-ins: one of two machines is not most of them', async (t) => {
  const { outage } = await withStandIn(t, { nodes: ['a', 'b'] });
  t.strictSame(outage.readyOn(), ['b']);
});

t.test('stand-ins: the setting turns them off', async (t) => {
  const { outage, cluster } = await oneReplica(t, { agents: { standIns: { isOn: false } } });
  await outage.lose('a');
  await cluster.pass(1000);
  t.equal(outage.pods().length, 1);
});

t.test('stand-ins: a change of the strategy takes effect during an outage', async (t) => {
  const { outage, cluster } = await oneReplica(t, {}, { strategy: { type: 'Recreate' } });
  await outage.lose('a');
  await cluster.pass(1000);
  t.equal(outage.pods().length, 1);
  const body = { spec: { strategy: { type: 'RollingUpdate' } } };
  await cluster.client.patch('Deployment', WEB, { type: 'merge', body });
  await cluster.until('a stand-in is ready', () => outage.readyOn().length === 1, 500);
});

t.test('stand-ins: scaling counts a pod and its stand-in as one replica', async (t) => {
  const { outage, cluster } = await withStandIn(t);
  const scale = async (replicas: number) => {
    await cluster.client.patch('Deployment', WEB, { type: 'merge', body: { spec: { replicas } } });
    await cluster.pass(300);
    return [outage.pods().length, outage.readyOn().length];
  };
  t.strictSame(await scale(2), [3, 2]);
  t.equal((await scale(1))[1], 1, 'a ready pod stays');
  t.strictSame(await scale(0), [0, 0]);
});

t.test('stand-ins: a rollout completes while the machine is away', async (t) => {
  const { outage, cluster } = await withStandIn(t);
  const { template } = deployment('web', { image: 'web:2' }).spec;
  await cluster.client.patch('Deployment', WEB, { type: 'merge', body: { spec: { template } } });
  await cluster.until('only the new pod is left', () => {
    if (outage.readyOn().length === 0) throw new Error('no pod is ready');
    return outage.pods().length === 1;
  });
  await cluster.pass(100);
  t.equal(outage.pods()[0]?.spec.containers[0]?.image, 'web:2');
  t.has(outage.status('web'), { replicas: 1, updatedReplicas: 1, availableReplicas: 1 });
});

t.test('stand-ins: a new leader starts no second one', async (t) => {
  const { outage, cluster, original, standIn } = await withStandIn(t);
  await cluster.lead('replicaset');
  await cluster.pass(500);
  t.strictSame(names(outage.pods()), names([original, standIn]));
});

t.test('stand-ins: a disruption budget counts a pod and its stand-in once', async (t) => {
  const { outage, cluster, original } = await withStandIn(
    t,
    { also: ['disruption'] },
    { minReadySeconds: 20 },
  );
  const spec = { minAvailable: 1, selector: { matchLabels: { app: 'web' } } };
  await cluster.client.create('PodDisruptionBudget', { metadata: WEB, spec });
  await outage.bringBack('a');
  await outage.nodes.setReady(original, true);
  await cluster.pass(200);
  t.equal(outage.readyOn().length, 2);
  t.has(cluster.list('PodDisruptionBudget')[0]?.status, {
    expectedPods: 1,
    currentHealthy: 1,
    disruptionsAllowed: 0,
  });
});

t.test(
  'stand-ins: a full quota is reported, and the stand-in comes when it has room',
  async (t) => {
    const { outage, cluster } = await oneReplica(t, { also: ['quota'] });
    await cluster.client.create('ResourceQuota', { metadata: WEB, spec: { hard: { pods: '1' } } });
    await cluster.pass(200);
    await outage.lose('a');
    await cluster.pass(500);
    const failure = findCondition({ status: outage.status('web') }, 'ReplicaFailure');
    t.match(failure?.message, /exceeded quota/);
    await cluster.client.delete('ResourceQuota', WEB);
    await cluster.until('a stand-in is ready', () => outage.readyOn().length === 1, 11_000);
  },
);

t.test('stand-ins: an autoscaler leaves out a lost pod that has a stand-in', async (t) => {
  const customMetrics = async () =>
    outage
      .pods()
      .filter(({ spec }) => spec.nodeName !== 'a')
      .map(({ metadata: { name } }) => ({ name, milli: 2000 }));
  const agents = { usage: async () => [], customMetrics };
  const outage: Outage = (await withStandIn(t, { also: ['autoscaler'], agents })).outage;
  const pods = { metric: { name: 'load' }, target: { type: 'AverageValue', averageValue: '1' } };
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' };
  await outage.cluster.client.create('HorizontalPodAutoscaler', {
    metadata: WEB,
    spec: { scaleTargetRef, maxReplicas: 2, metrics: [{ type: 'Pods', pods }] },
  });
  await outage.cluster.pass(500);
  t.equal(outage.cluster.list('Deployment')[0]?.spec.replicas, 2);
});

t.test('stand-ins: rejected ones are repeated with a backoff', async (t) => {
  const { outage, cluster } = await oneReplica(t);
  let rejections = 0;
  outage.nodes.rejection = () => ({ reason: 'OutOfcpu', message: `full ${++rejections}` });
  await outage.lose('a');
  await cluster.pass(4000);
  t.ok(rejections >= 2 && rejections <= 6, `${rejections} rejections`);
  outage.nodes.rejection = () => undefined;
  await cluster.until('a stand-in is ready', () => outage.readyOn().length === 1, 11_000);
});

t.test('stand-ins: a scheduler that chooses the lost node causes no loop', async (t) => {
  const { template } = deployment('web').spec;
  const outage = await Outage.start(t);
  const { cluster } = outage;
  const foreign = { ...template, spec: { ...template.spec, schedulerName: 'other' } };
  const made = deployment('web', { replicas: 1, spec: { template: foreign } });
  await cluster.client.create('Deployment', made);
  const bindAll = async () => {
    await cluster.pass(100);
    for (const { metadata, spec } of outage.pods()) {
      if (!spec.nodeName) await cluster.client.bind(metadata, 'a', metadata.uid);
    }
  };
  await bindAll();
  await outage.lose('a');
  for (let round = 0; round < 5; round++) await bindAll();
  t.equal(outage.pods().length, 2);
});

t.test('stand-ins: a mistyped value of the annotation is refused', async (t) => {
  const { cluster } = await Outage.start(t);
  const annotations = { 'skein.io/stand-ins': 'false' };
  const web = deployment('web');
  const template = { ...web.spec.template, metadata: { labels: { app: 'web' }, annotations } };
  for (const made of [
    { ...web, metadata: { ...web.metadata, annotations } },
    deployment('web', { spec: { template } }),
  ]) {
    await t.rejects(
      cluster.client.create('Deployment', made),
      /annotations\[skein.io\/stand-ins\]: Unsupported value: "false": supported values: "on", "off"/,
    );
  }
});
