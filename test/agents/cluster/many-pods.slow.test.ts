/** Controllers whose object selects thousands of pods parse few of them in each turn of the event loop. */

import t from 'tap';
import { encodeObject } from '../../../src/api/objects/encode.ts';
import type { KindName } from '../../../src/client/types.ts';
import { createChaosController } from '../../../src/features/chaos/cluster/chaos-controller.ts';
import { apiVersionOf, CHAOS_KINDS } from '../../../src/features/chaos/kinds/kinds.ts';
import type { Pod } from '../../../src/resources/generated/kinds.ts';
import { allKinds } from '../../../src/resources/registry.ts';
import type { KubeObject, ResourceKind } from '../../../src/resources/types.ts';
import { forgetParsed, StoredVersion } from '../../../src/store/stored-version.ts';
import {
  installChaosDefinitions,
  optIn,
} from '../../features/chaos/cluster/definitions/install.ts';
import { replicaSet, service } from './objects.ts';
import { node, pod, TestCluster } from './support.ts';

const PODS = 5000;
/** The virtual time that parsing a pod takes. */
const PARSE_MS = 0.025;
const PARSED_PER_TURN_MAX = 1000;
const POD_KIND = allKinds.find(({ kind }) => kind === 'Pod') as ResourceKind;
const POD_CHAOS = CHAOS_KINDS.PodChaos as KindName;
const SELECTOR = { matchLabels: { app: 'web' } };
const metadata = { name: 'web', namespace: 'default' };

const cluster = await TestCluster.start({
  agents: { usage: async () => [] },
  features: (deps) => [createChaosController(deps)],
});
const { client, clock } = cluster;
t.teardown(() => cluster.stop());

const owner = await client.create('ReplicaSet', replicaSet('web', PODS));
const target = { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'web' };
await store('web', (made, n) => {
  made.metadata.labels = SELECTOR.matchLabels;
  made.metadata.ownerReferences = [{ ...target, controller: true, uid: owner.metadata.uid ?? '' }];
  const conditions = [{ type: 'Ready', status: 'True' }];
  made.status = { phase: 'Running', podIP: `10.244.${n >> 8}.${n & 255}`, conditions };
});

/** Stores `PODS` pods, each after `adapt`. */
async function store(prefix: string, adapt: (made: Pod, n: number) => void): Promise<void> {
  const operations = Array.from({ length: PODS }, (_, n) => {
    const containers = [{ name: 'main', ports: [{ name: 'http', containerPort: 80 }] }];
    const made = pod(`${prefix}-${n}`, { containers });
    adapt(made, n);
    const key = `/core/pods/default/${prefix}-${n}`;
    return { op: 'put', key, ...encodeObject(POD_KIND, made) } as const;
  });
  await cluster.store.transact({ checks: [], operations });
}

let [inAll, inTurn, inLongestTurn] = [0, 0, 0];
const { glance } = StoredVersion.prototype;
const virtualMs = clock.monotonicMs.bind(clock);
clock.monotonicMs = () => virtualMs() + inAll * PARSE_MS;
StoredVersion.prototype.glance = function (this: StoredVersion) {
  if (this.key.startsWith('/core/pods/')) {
    if (inTurn === 0) setImmediate(() => (inTurn = 0));
    inAll++;
    inLongestTurn = Math.max(inLongestTurn, ++inTurn);
  }
  return glance.call(this);
};
// On a node each write takes a turn of the event loop; this store commits within one.
cluster.store.watch('/core/pods/', undefined, () => {
  inTurn = 0;
});
t.teardown(() => {
  StoredVersion.prototype.glance = glance;
});

/** Does `act`, starts a controller, and waits until `isDone`. */
function check(controller: string, act: () => Promise<unknown>, isDone: () => boolean): void {
  t.test(`many pods: ${controller}`, async (t) => {
    forgetParsed();
    inLongestTurn = 0;
    const before = inAll;
    await act();
    await cluster.lead(controller);
    await cluster.until(`the work of ${controller}`, isDone, 120_000);
    t.ok(inAll - before > PODS / 2, 'they were read');
    t.ok(inLongestTurn <= PARSED_PER_TURN_MAX, `${inLongestTurn} in one turn`);
  });
}

const create = (kind: string, spec: object) => () =>
  cluster.apply([{ kind, metadata, spec } as KubeObject]);

check(
  'quota',
  create('ResourceQuota', { hard: { pods: '10000' } }),
  () => cluster.list('ResourceQuota')[0]?.status?.used?.['pods'] === '5k',
);

t.test(
  'many pods: creates cause no count of the quota, but a wrong usage is corrected',
  async (t) => {
    const used = () => cluster.list('ResourceQuota')[0]?.status?.used?.['pods'];
    await cluster.pass(1000);
    const before = inAll;
    await client.create('Pod', pod('one-more'));
    await cluster.pass(1000);
    t.equal(used(), '5001');
    t.ok(inAll - before < 10, `${inAll - before} pods were read`);
    const body = { status: { used: { pods: '1' } } };
    await client.patch(
      'ResourceQuota',
      metadata,
      { type: 'merge', body },
      { subresource: 'status' },
    );
    await cluster.until('the right usage', () => used() === '5001');
  },
);

check(
  'endpoints',
  () => cluster.apply([service('web', 'web')]),
  () => cluster.list('Endpoints')[0]?.subsets?.[0]?.addresses?.length === 1000,
);

check(
  'endpoint-slices',
  // The pods have no Node, so only such a Service lists them.
  () => {
    const body = { spec: { publishNotReadyAddresses: true } };
    return client.patch('Service', metadata, { type: 'merge', body });
  },
  () => cluster.list('EndpointSlice').flatMap(({ endpoints }) => endpoints).length === PODS,
);

check(
  'disruption',
  create('PodDisruptionBudget', { selector: SELECTOR, maxUnavailable: '10%' }),
  () => cluster.list('PodDisruptionBudget')[0]?.status?.disruptionsAllowed === PODS / 10,
);

t.test('many pods: a budget follows the size of their owner', async (t) => {
  inLongestTurn = 0;
  const body = { spec: { replicas: PODS - 10 } };
  await client.patch('ReplicaSet', metadata, { type: 'merge', body });
  const expected = () => cluster.list('PodDisruptionBudget')[0]?.status?.expectedPods;
  await cluster.until('the new size', () => expected() === PODS - 10);
  t.ok(inLongestTurn <= PARSED_PER_TURN_MAX, `${inLongestTurn} in one turn`);
});

check(
  'chaos',
  async () => {
    await installChaosDefinitions(client);
    await optIn(client, 'default');
    const spec = { action: 'pod-kill', mode: 'all', selector: {}, duration: '1s' };
    const experiment: unknown = {
      apiVersion: apiVersionOf('PodChaos'),
      kind: 'PodChaos',
      metadata,
      spec,
    };
    await client.create(POD_CHAOS, experiment as Pod);
  },
  () =>
    /Finished without targets.*asks for 5001 pods/.test(JSON.stringify(cluster.list(POD_CHAOS))),
);

check(
  'autoscaler',
  create('HorizontalPodAutoscaler', { scaleTargetRef: target, maxReplicas: 2 * PODS }),
  () => cluster.list('HorizontalPodAutoscaler')[0]?.status?.conditions !== undefined,
);

check(
  'replicaset',
  async () => {},
  () => cluster.list('ReplicaSet')[0]?.status?.readyReplicas === PODS - 10,
);

check(
  'garbage-collector',
  () => client.delete('ReplicaSet', metadata, { propagationPolicy: 'Foreground' }),
  () => cluster.list('ReplicaSet').length === 0,
);

async function finishedOn(nodeName: string): Promise<void> {
  await store(nodeName, (made) => {
    made.spec.nodeName = nodeName;
    made.status = { phase: 'Succeeded' };
  });
  // Informers have parsed the whole transaction in one turn; no client can write one so large.
  await cluster.pass(10);
  forgetParsed();
  inLongestTurn = 0;
}

const hasPodsOn = (nodeName: string) =>
  cluster.store.view(`/core/pods/default/${nodeName}-`).size > 0;

check(
  'node-lifecycle',
  async () => {
    await finishedOn('tainted');
    const taints = [{ key: 'example.com/broken', effect: 'NoExecute' }];
    await client.create('Node', { ...node('tainted'), spec: { taints } });
  },
  () => !hasPodsOn('tainted'),
);

check(
  'pod-gc',
  () => finishedOn('missing'),
  () => !hasPodsOn('missing'),
);
