/** Controllers of objects with many pods: how often a stream of changes makes them write. */

import t from 'tap';
import { paced } from '../../../agents/cluster/common/pacing.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { FakeNodes, node, TestCluster } from './support.ts';

t.test('pacing: only an object with many pods waits, and not after a failure', async (t) => {
  const clock = new VirtualClock();
  let result: ReconcileResult = { kind: 'done' };
  const reconcile = paced({ clock }, Number, async () => result);
  const twice = async (pods: number) => {
    await reconcile(String(pods));
    return reconcile(String(pods));
  };
  t.same(await twice(200), { kind: 'done' });
  t.same(await twice(1200), { kind: 'again', afterMs: 200 });
  t.same(await twice(100_000), { kind: 'again', afterMs: 1000 });
  clock.advance(200);
  result = { kind: 'retry', reason: 'on purpose' };
  t.same(await twice(1200), result);
});

t.test('pacing: a ReplicaSet and its endpoints follow many changes in few writes', async (t) => {
  const [replicas, changes] = [400, 40];
  const cluster = await TestCluster.start();
  const nodes = new FakeNodes(cluster);
  t.teardown(async () => {
    nodes.stop();
    await cluster.stop();
  });
  const { client } = cluster;
  const [metadata, labels] = [{ namespace: 'default', name: 'web' }, { app: 'web' }];
  const spec = { nodeName: 'n', containers: [{ name: 'main', image: 'test' }] };
  await nodes.register(node('n'));
  await client.create('Service', { metadata, spec: { selector: labels, ports: [{ port: 80 }] } });
  await client.create('ReplicaSet', {
    metadata,
    spec: { replicas, selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
  });
  await cluster.lead('replicaset');
  const ofSet = () => cluster.list('ReplicaSet')[0]?.status?.readyReplicas;
  await cluster.until('the pods', () => ofSet() === replicas);
  await cluster.lead('replicaset', 'endpoints', 'endpoint-slices');
  await cluster.pass(200);

  const writes = { ReplicaSet: 0, Endpoints: 0, EndpointSlice: 0 };
  for (const kind of ['ReplicaSet', 'Endpoints', 'EndpointSlice'] as const) {
    client.informer(kind).subscribe(() => writes[kind]++, undefined, { changesOnly: true });
  }
  for (const pod of cluster.list('Pod').slice(0, changes)) {
    await nodes.setReady(pod, false);
    await cluster.pass(5);
  }
  await cluster.pass(100);
  const endpoints = cluster.list('EndpointSlice').flatMap((slice) => slice.endpoints ?? []);
  const ready = [
    ofSet(),
    cluster.list('Endpoints')[0]?.subsets?.[0]?.addresses?.length,
    endpoints.filter(({ conditions }) => conditions?.ready).length,
  ];
  t.same(ready, [360, 360, 360]);
  t.ok(Math.max(...Object.values(writes)) < changes / 2, JSON.stringify(writes));
});
