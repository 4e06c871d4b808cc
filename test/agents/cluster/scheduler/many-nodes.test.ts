/** The scheduler's work among many nodes and pods, counted in what it reads. */

import { isDeepStrictEqual } from 'node:util';
import t from 'tap';
import { decide } from '../../../../agents/cluster/scheduler/decide-placement.ts';
import { Heap } from '../../../../agents/cluster/scheduler/heap.ts';
import type { NodeInfo } from '../../../../agents/cluster/scheduler/node-info.ts';
import { NodeSearch } from '../../../../agents/cluster/scheduler/node-search.ts';
import type { ClusterView } from '../../../../agents/cluster/scheduler/plugin.ts';
import { decidePreemption } from '../../../../agents/cluster/scheduler/preemption.ts';
import { SchedulingQueue } from '../../../../agents/cluster/scheduler/queue.ts';
import {
  type PlacedInfo,
  placedInfo,
  podInfo,
} from '../../../../agents/cluster/scheduler/requests.ts';
import { Snapshot } from '../../../../agents/cluster/scheduler/snapshot.ts';
import type { Pod, Service } from '../../../../agents/common/kinds.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { node, pod, podAsking } from '../support.ts';
import { storageOf } from './storage-view.ts';

const NODES = 1000;
const PODS = 5000;
const ZONE = 'topology.kubernetes.io/zone';
const WEB = { app: 'web' };
const SERVICE: Service = { metadata: { name: 'web' }, spec: { selector: WEB } };

/** Makes each read of `object[field]` count. */
function counted<T extends object>(object: T, field: keyof T, reads: { count: number }): T {
  const value = object[field];
  const get = () => {
    reads.count++;
    return value;
  };
  return Object.defineProperty(object, field, { get });
}

/** Four zones of consecutive nodes, each node with five pods that ask for half a core. */
function world() {
  const snapshot = new Snapshot();
  const reads = { pods: { count: 0 }, nodes: { count: 0 } };
  for (let at = 0; at < NODES; at++) {
    const labels = { [ZONE]: `z${Math.floor((4 * at) / NODES)}` };
    snapshot.setNode(counted(node(`n${at}`, { labels }), 'spec', reads.nodes));
  }
  for (let at = 0; at < PODS; at++) {
    const info = placedInfo(podAsking(`old${at}`, { cpu: '500m' }));
    snapshot.setPod({ info: counted(info, 'pod', reads.pods), node: `n${at % NODES}` });
  }
  const view: ClusterView = {
    nodeCount: NODES,
    nodes: () => snapshot.nodes(),
    zones: snapshot.zones,
    services: () => [SERVICE],
    namespaceLabels: () => ({}),
    storage: storageOf({}),
  };
  const options = { random: seededRandom(1), search: new NodeSearch() };
  const place = (one: Pod) => {
    const decision = decide(podInfo(one), view, options);
    if (decision.kind === 'fits') snapshot.assume(podInfo(one), decision.node);
    return decision;
  };
  const nodeOf = (one: Pod): string => {
    const decision = place(one);
    return decision.kind === 'fits' ? decision.node : decision.message;
  };
  const zoneOf = (one: Pod) => snapshot.node(nodeOf(one))?.zone;
  return { snapshot, reads, view, options, place, nodeOf, zoneOf };
}

t.test('many nodes: a decision scores 100 or 420 of 1,000, and all get their turn', async (t) => {
  const { place, nodeOf, zoneOf } = world();
  t.match(place(pod('first')), { feasible: 100 });
  t.match(place(pod('choosy', { affinity: { nodeAffinity: {} } })), { feasible: 420 });
  const zones = [0, 1, 2, 3].map((at) => zoneOf(pod(`web${at}`, {}, WEB)));
  t.same(zones.sort(), ['z0', 'z1', 'z2', 'z3'], 'each search sees every zone');
  const chosen = Array.from({ length: 50 }, (_, at) => nodeOf(pod(`p${at}`)));
  t.ok(
    chosen.some((name) => Number(name.slice(1)) % 250 > 200),
    'also the last of the order',
  );
  const nodeSelector = { 'kubernetes.io/hostname': 'n999' };
  for (const name of ['a', 'b', 'c']) t.equal(nodeOf(pod(name, { nodeSelector })), 'n999');
  t.match(nodeOf(podAsking('large', { cpu: '5' })), /^0\/1000 .* 1000 Insufficient cpu/);
});

t.test("many nodes: a DaemonSet's pod is checked against its own node only", async (t) => {
  const { reads, nodeOf } = world();
  const pinned = (name: string) => {
    const matchFields = [{ key: 'metadata.name', operator: 'In', values: [name] }];
    const required = { nodeSelectorTerms: [{ matchFields }] };
    const nodeAffinity = { requiredDuringSchedulingIgnoredDuringExecution: required };
    return pod(name, { affinity: { nodeAffinity } });
  };
  t.equal(nodeOf(pinned('n777')), 'n777');
  t.ok(reads.nodes.count < 10, `${reads.nodes.count} reads`);
  t.match(nodeOf(pinned('gone')), "1000 node(s) didn't match Pod's node affinity");
});

const term = { topologyKey: ZONE, labelSelector: { matchLabels: WEB } };
const REPLICAS: Record<string, Partial<Pod['spec']>> = {
  'a Service': {},
  'topology spread': {
    topologySpreadConstraints: [{ ...term, maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule' }],
  },
  'required anti-affinity': {
    affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } },
  },
  'preferred anti-affinity': {
    affinity: {
      podAntiAffinity: {
        preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, podAffinityTerm: term }],
      },
    },
  },
};

for (const [what, spec] of Object.entries(REPLICAS)) {
  t.test(`many pods: only the first replica with ${what} looks at all`, async (t) => {
    const { snapshot, reads, zoneOf } = world();
    const first = zoneOf(pod('web0', spec, WEB));
    reads.pods.count = 0;
    const others = [1, 2, 3].map((at) => zoneOf(pod(`web${at}`, spec, WEB)));
    t.equal(reads.pods.count, 0);
    t.same([first, ...others].sort(), ['z0', 'z1', 'z2', 'z3']);
    snapshot.removePod('uid-web2');
    t.equal(zoneOf(pod('again', spec, WEB)), others[1], 'the counts follow a deletion');
  });
}

function replicaOf(owner: string, name: string, labels = {}): Pod {
  const { metadata, ...rest } = pod(name, {}, labels);
  const reference = { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: owner, uid: owner };
  const ownerReferences = [{ ...reference, controller: true }];
  return { ...rest, metadata: { ...metadata, ownerReferences } };
}

const SPREAD: Record<string, (name: string) => Pod> = {
  'a controller': (name) => replicaOf('web', name),
  'a Service': (name) => pod(name, {}, WEB),
};

for (const [what, replica] of Object.entries(SPREAD)) {
  t.test(`many nodes: pods of ${what} spread evenly, and each looks at 100 nodes`, async (t) => {
    const { snapshot, nodeOf } = world();
    const chosen = [nodeOf(replica('first'))];
    const reads = snapshot.nodes().map(() => ({ count: 0 }));
    for (const [at, one] of snapshot.nodes().entries()) counted(one, 'zone', reads[at] as never);
    chosen.push(nodeOf(replica('second')));
    t.equal(reads.filter(({ count }) => count > 0).length, 100);
    while (chosen.length < 400) chosen.push(nodeOf(replica(`web${chosen.length}`)));
    const zones = Map.groupBy(chosen, (name) => snapshot.node(name)?.zone);
    t.same([...zones.values().map(({ length }) => length)], [100, 100, 100, 100]);
    t.equal(new Set(chosen).size, 400, 'no node has two');
  });
}

t.test('many nodes: the counts by zone follow any changes of pods and nodes', async (t) => {
  const random = seededRandom(1);
  const snapshot = new Snapshot();
  const isWeb = { key: 'web', holds: ({ pod }: PlacedInfo) => !!pod.metadata.labels?.['app'] };
  const sumOf = (countOn: (one: NodeInfo) => number) => {
    const sums: Record<string, number> = {};
    for (const one of snapshot.nodes()) {
      if (one.zone && countOn(one) > 0) sums[one.zone] = (sums[one.zone] ?? 0) + countOn(one);
    }
    return sums;
  };
  const wrong: number[] = [];
  for (let step = 0; step < 3000; step++) {
    const [name, uid] = [`n${random.int(0, 5)}`, `uid-p${random.int(0, 20)}`];
    const one = replicaOf(random.pick(['a', 'b']), uid.slice(4), random.pick([WEB, {}]));
    const dying = { ...one, metadata: { ...one.metadata, deletionTimestamp: 'now' } };
    const labels = random.pick([{}, { [ZONE]: 'x' }, { [ZONE]: 'y' }]);
    random.pick([
      () => snapshot.setNode(node(name, { labels })),
      () => snapshot.removeNode(name),
      () => snapshot.setPod({ info: placedInfo(random.pick([one, dying])), node: name }),
      () => snapshot.isPlaced(uid) || snapshot.assume(podInfo(one), name),
      () => snapshot.removePod(uid),
      () => snapshot.abandon(),
    ])();
    const kept = [snapshot.zones.ofController('a'), snapshot.zones.passing(isWeb)];
    const added = [sumOf((n) => n.ofController.get('a') ?? 0), sumOf((n) => n.count(isWeb))];
    if (!isDeepStrictEqual(kept.map(Object.fromEntries), added)) wrong.push(step);
  }
  t.same(wrong, []);
});

t.test('many nodes: preemption compares a hundred, each by itself', async (t) => {
  const { reads, view, options } = world();
  const info = podInfo(podAsking('urgent', { cpu: '2' }, { priority: 1 }));
  const candidates = view.nodes().map(({ name }) => name);
  t.match(decidePreemption(info, view, { ...options, candidates }), { victims: { length: 1 } });
  t.ok(reads.nodes.count < 2 * NODES, `${reads.nodes.count} reads`);
});

t.test('many pods: a node that comes after its pods, or comes back, has them', async (t) => {
  const snapshot = new Snapshot();
  for (const name of ['a', 'b', 'c']) snapshot.setPod({ info: placedInfo(pod(name)), node: 'n' });
  snapshot.removePod('uid-a');
  snapshot.setNode(node('n'));
  t.equal(snapshot.node('n')?.pods.size, 2);
  snapshot.removeNode('n');
  t.same(snapshot.nodes(), []);
  snapshot.removePod('uid-b');
  snapshot.setNode(node('n'));
  t.same([...(snapshot.nodes()[0]?.pods.keys() ?? [])], ['uid-c']);
});

t.test('many pods: the queue asks a waiting pod once for events of one topic', async (t) => {
  const queue = new SchedulingQueue();
  for (let at = 0; at < 1000; at++) queue.set(pod(`p${at}`), 0);
  for (const { uid } of queue.take(100, 0)) queue.wait(uid, 0);
  for (const { uid } of queue.take(100, 0)) queue.bind(uid);
  let asked = 0;
  for (let event = 0; event < 50; event++) queue.requeue(() => asked++ < 0, 0, 'pod-placed');
  t.equal(asked, 100);
  for (const { uid } of queue.take(1, 0)) queue.wait(uid, 0);
  queue.requeue(({ uid }) => uid === 'uid-p200', 0, 'pod-placed');
  t.equal(queue.count('backing-off'), 1, 'a pod that began to wait later is asked');
});

t.test('heap: gives its items in order after any additions and deletions', async (t) => {
  const random = seededRandom(1);
  const heap = new Heap<number>((one, other) => one - other);
  const twin = new Set<number>();
  const wrong: number[] = [];
  for (let step = 0; step < 5000; step++) {
    const item = random.int(0, 3) === 0 ? (heap.first ?? 0) : random.int(0, 200);
    for (const one of [heap, twin]) one[twin.has(item) ? 'delete' : 'add'](item);
    if ((heap.first ?? Infinity) !== Math.min(...twin) || heap.size !== twin.size) wrong.push(step);
  }
  t.same(wrong, []);
});
