/**
 * Measures a new leader's first seconds, in one process without a network. The controllers start on
 * a standby that holds 100,000 objects, including 9,000 pods and 300 CustomResourceDefinitions, and
 * a Deployment is created at once. To run it:
 *
 *     node --expose-gc scripts/benchmarks/failover/takeover.ts [pods]
 *
 * Prints the CPU time, which on a busy machine says more than wall time, and the longest turns of
 * the event loop.
 */

import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import {
  CLUSTER_FENCE,
  createControllers,
  startStandbyCaches,
} from '../../../agents/cluster/index.ts';
import { createSingletonHost } from '../../../src/actors/singleton.ts';
import { createActorSystem } from '../../../src/actors/system.ts';
import { createVerbs } from '../../../src/api/verbs/index.ts';
import { createLocalClient } from '../../../src/client/local-client.ts';
import type { KindMap, KindName } from '../../../src/client/types.ts';
import { systemClock as clock } from '../../../src/lib/clock.ts';
import { silentLogger as logger } from '../../../src/lib/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { allKinds } from '../../../src/resources/registry.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import { resourcePrefix } from '../../../src/store/keys.ts';
import { fixedAuthority } from '../../../test/support/fixed-authority.ts';
import { createLocalStore } from '../../../test/support/local-store.ts';
import { sampleDefinitions } from '../../lib/sample-definitions.ts';

const PODS = Number(process.argv[2] ?? 9_000);
const PODS_OF_ONE = 20;
const NODES = 100;
const OTHERS = 90_000;
const DEFINITIONS = 300;
/** Objects in one transaction. */
const BATCH = 100;
const SETTLE_MS = 3_000;
const DEADLINE_MS = 100_000;

const random = seededRandom(1);
const store = createLocalStore({ clock });
const common = { store, kinds: allKinds, clock, random, logger };
const identity = { user: 'system:admin', groups: ['system:masters'] };
const client = createLocalClient({ ...common, verbs: createVerbs(common) }, identity);

const resources = { cpu: '64', memory: '256Gi', pods: '250' };
const template = {
  metadata: { labels: { app: 'web' } },
  spec: {
    containers: [
      {
        name: 'main',
        image: 'registry.example.org/web:1',
        resources: { requests: { cpu: '10m', memory: '16Mi' } },
      },
    ],
  },
};

/** Stores `count` copies of the stored object `made`, each modified by `change`. */
async function copy<K extends KindName>(
  kind: K,
  made: KindMap[K],
  count: number,
  change: (copied: KindMap[K], index: number) => void,
): Promise<void> {
  const found = allKinds.find((one) => one.kind === kind);
  const prefix = resourcePrefix(found?.group ?? '', found?.plural ?? '');
  const key = `${prefix}${made.metadata.namespace ?? ''}/${made.metadata.name}`;
  const text = store.get(key)?.bytes.toString() ?? '';
  for (let from = 0; from < count; from += BATCH) {
    const operations = Array.from({ length: Math.min(BATCH, count - from) }, (_, offset) => {
      const object = JSON.parse(text) as KubeObject;
      change(object as KindMap[K], from + offset);
      Object.assign(object.metadata, { resourceVersion: '' });
      const value = Buffer.from(JSON.stringify(object));
      const revisionOffset = value.indexOf('"resourceVersion":""') + '"resourceVersion":"'.length;
      const { namespace = '', name } = object.metadata;
      return { op: 'put' as const, key: `${prefix}${namespace}/${name}`, value, revisionOffset };
    });
    await store.transact({ checks: [], operations });
  }
}

async function fill(): Promise<void> {
  for (const name of ['default', 'kube-system']) {
    await client.create('Namespace', { metadata: { name } });
    await client.create('ServiceAccount', { metadata: { name: 'default', namespace: name } });
  }
  for (let index = 0; index < NODES; index++) {
    const node = {
      metadata: { name: `node${index}` },
      spec: {},
      status: {
        capacity: resources,
        allocatable: resources,
        conditions: [{ type: 'Ready', status: 'True' }],
      },
    } as KindMap['Node'];
    await client.create('Node', node);
    await client.updateStatus('Node', node);
    await client.patch('Node', node.metadata, {
      type: 'merge',
      body: { spec: { taints: null } },
    });
  }
  for (const one of sampleDefinitions({ count: DEFINITIONS, bytesMax: 100_000 })) {
    await client.create('CustomResourceDefinition', one);
  }
  const data = { data: { text: 'x'.repeat(300) } };
  const first = await client.create('ConfigMap', {
    metadata: { name: 'first', namespace: 'default' },
    ...data,
  });
  await copy('ConfigMap', first, OTHERS, ({ metadata }, index) => {
    Object.assign(metadata, { name: `config-${index}`, uid: `config-${index}` });
  });
  await fillWithPods();
}

async function fillWithPods(): Promise<void> {
  const made = await client.create('ReplicaSet', {
    metadata: { name: 'web', namespace: 'default', labels: { app: 'web' } },
    spec: { replicas: PODS_OF_ONE, selector: { matchLabels: { app: 'web' } }, template },
  } as KindMap['ReplicaSet']);
  const owners = Math.ceil(PODS / PODS_OF_ONE);
  await copy('ReplicaSet', made, owners, (object, index) => {
    const app = `web-${index}`;
    Object.assign(object.metadata, { name: app, uid: app, labels: { app } });
    Object.assign(object.spec, { selector: { matchLabels: { app } } });
    Object.assign(object.spec.template?.metadata ?? {}, { labels: { app } });
    const counts = { replicas: PODS_OF_ONE, readyReplicas: PODS_OF_ONE };
    const status = { ...counts, availableReplicas: PODS_OF_ONE, fullyLabeledReplicas: PODS_OF_ONE };
    Object.assign(object, { status: { ...status, observedGeneration: 1 } });
  });
  await client.delete('ReplicaSet', made.metadata);
  const pod = await client.create('Pod', {
    metadata: { name: 'web', namespace: 'default' },
    spec: { ...template.spec, nodeName: 'node0' },
  } as KindMap['Pod']);
  await copy('Pod', pod, PODS, (object, index) => {
    const owner = `web-${Math.floor(index / PODS_OF_ONE)}`;
    const reference = { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: owner, uid: owner };
    Object.assign(object.metadata, {
      name: `${owner}-${index}`,
      uid: `pod-${index}`,
      labels: { app: owner },
      ownerReferences: [{ ...reference, controller: true, blockOwnerDeletion: true }],
    });
    Object.assign(object.spec, { nodeName: `node${index % NODES}` });
    const conditions = [
      { type: 'Ready', status: 'True', lastTransitionTime: '2026-01-01T00:00:00Z' },
    ];
    Object.assign(object, { status: { phase: 'Running', podIP: '10.0.0.1', conditions } });
  });
}

/** The longest turns of the event loop until `signal` fires, the longest first, in milliseconds of processor time. */
async function turns(signal: AbortSignal): Promise<readonly number[]> {
  const found: number[] = [];
  while (!signal.aborted) {
    const before = process.threadCpuUsage();
    await nextTurn();
    const { user, system } = process.threadCpuUsage(before);
    if (user + system > 5_000) found.push(Math.round((user + system) / 1000));
  }
  return found.sort((a, b) => b - a);
}

const cpuMs = () => {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
};
const heapMib = () => {
  (globalThis as { gc?: () => void }).gc?.();
  return process.memoryUsage().heapUsed / 2 ** 20;
};

await fill();
console.log(`${store.usage().objects} objects, ${store.count('/core/pods/')} pods among them`);
const before = heapMib();
const beforeCpu = cpuMs();
startStandbyCaches(client, allKinds);
await Promise.all(
  allKinds.flatMap(({ kind, computed }) =>
    computed === undefined ? [client.informer(kind as KindName).whenSynced()] : [],
  ),
);
console.log(`standby ready after ${Math.round(cpuMs() - beforeCpu)} ms of processor time`);
await sleep(SETTLE_MS);
console.log(`heap ${before.toFixed(0)} MiB, with what a standby keeps ${heapMib().toFixed(0)} MiB`);

const controllers = createControllers(
  { client, clock, random, logger },
  { kinds: allKinds, authority: fixedAuthority('x') },
);
const end = new AbortController();
const measured = turns(end.signal);
const startCpu = cpuMs();
const startMs = clock.monotonicMs();
const since = () =>
  `${Math.round(cpuMs() - startCpu)} ms of processor time, ${Math.round(clock.monotonicMs() - startMs)} ms`;
const system = createActorSystem({ clock, random, logger }, { node: 'bench' });
const host = createSingletonHost({
  system,
  clock,
  random,
  logger,
  fence: CLUSTER_FENCE,
  claimFence: (fence, term) => store.claimFence(fence, term),
  onLeadership(listener) {
    listener({ kind: 'gained', term: 1 });
    return () => {};
  },
});
for (const { name, behaviour } of controllers) {
  // No node sends heartbeats here: all would be declared dead.
  if (name === 'node-lifecycle') continue;
  host.register(name, behaviour);
}
const late = { metadata: { labels: { app: 'late' } }, spec: template.spec };
await client.create('Deployment', {
  metadata: { name: 'late', namespace: 'default' },
  spec: { replicas: 1, selector: { matchLabels: { app: 'late' } }, template: late },
} as KindMap['Deployment']);
let made = false;
while (clock.monotonicMs() < startMs + DEADLINE_MS) {
  await nextTurn();
  const items = store.list('/core/pods/default/', { after: '/core/pods/default/late', limit: 1 });
  const found = items.kind === 'listed' ? items.items[0] : undefined;
  if (!found?.key.includes('/late-')) continue;
  if (!made) console.log(`a new Deployment had its pod after ${since()}`);
  made = true;
  if (!found.bytes.includes('"nodeName"')) continue;
  console.log(`the pod had its node after ${since()}`);
  break;
}
await sleep(SETTLE_MS);
console.log(`in all ${since()}`);
end.abort();
console.log(`longest turns of the loop: ${(await measured).slice(0, 12).join(', ')} ms`);
process.exit(0);
