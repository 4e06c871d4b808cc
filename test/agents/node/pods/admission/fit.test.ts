/**
 * Admission predicates and critical pod preemption, after upstream's predicate.go and
 * preemption.go.
 */

import t from 'tap';
import type { Node, Pod } from '../../../../../agents/common/kinds.ts';
import {
  failedPredicates,
  podInfoOf,
  rejectionFor,
  requestsOf,
} from '../../../../../agents/node/pods/admission/fit.ts';
import { selectVictims } from '../../../../../agents/node/pods/admission/preemption.ts';
import { readAmounts } from '../../../../../src/resources/common/amounts.ts';

type Resources = Record<string, string>;

function pod(name: string, requests: Resources = {}, spec: Partial<Pod['spec']> = {}): Pod {
  return {
    metadata: { name, uid: name },
    spec: { containers: [{ name: 'main', resources: { requests } }], ...spec },
  };
}

const node: Node = {
  metadata: { name: 'a', labels: { disk: 'fast' } },
  spec: {},
  status: { allocatable: { cpu: '2', memory: '1Gi', pods: '3' } },
};

function texts(one: Pod, others: readonly Pod[] = [], where: Node = node): string[] {
  const allocatable = requestsOf(readAmounts(where.status?.allocatable));
  const room = { node: where, initialNode: node, allocatable };
  return failedPredicates(podInfoOf(one), others.map(podInfoOf), room).map((misfit) => {
    const { reason, message } = rejectionFor(misfit);
    return `${reason}: ${message}`;
  });
}

t.test(
  'admission: an insufficient resource is reported with requested, used and capacity',
  async (t) => {
    const others = [pod('x', { cpu: '1500m', memory: '512Mi' })];
    t.same(texts(pod('p', { cpu: '500m', memory: '512Mi' }), others), []);
    t.same(texts(pod('p', { memory: '513Mi', cpu: '501m' }), others), [
      "OutOfcpu: Node didn't have enough resource: cpu, requested: 501, used: 1500, capacity: 2000",
      "OutOfmemory: Node didn't have enough resource: memory, requested: 537919488, used: 536870912, capacity: 1073741824",
    ]);
    t.same(texts(pod('p'), [pod('x'), pod('y'), pod('z')]), [
      "OutOfpods: Node didn't have enough resource: pods, requested: 1, used: 3, capacity: 3",
    ]);
    t.same(texts(pod('p', { 'ephemeral-storage': '1' })), [
      "OutOfephemeral-storage: Node didn't have enough resource: ephemeral-storage, requested: 1, used: 0, capacity: 0",
    ]);
    t.same(texts(pod('p', { 'example.com/gpu': '1' })), [], "the cluster's, not the node's");
  },
);

t.test(
  'admission: without the Node object, the local allocatable and the initial labels count',
  async (t) => {
    const allocatable = requestsOf(readAmounts({ cpu: '2' }));
    const room = { node: undefined, initialNode: node, allocatable };
    const misfits = (requests: Resources, disk = 'fast') => {
      const spec = { nodeSelector: { disk } };
      return failedPredicates(podInfoOf(pod('p', requests, spec)), [], room).map(rejectionFor);
    };
    t.same(misfits({ cpu: '1', 'ephemeral-storage': '1Gi', memory: '1Gi' }), []);
    t.match(misfits({ cpu: '3' }), [{ reason: 'OutOfcpu' }]);
    t.match(misfits({}, 'slow'), [{ reason: 'NodeAffinity' }]);
  },
);

t.test('admission: NodeAffinity, NodePorts and TaintToleration reject a pod', async (t) => {
  t.same(texts(pod('p', {}, { nodeSelector: { disk: 'fast' } })), []);
  t.same(texts(pod('p', {}, { nodeSelector: { disk: 'slow' } })), [
    "NodeAffinity: Predicate NodeAffinity failed: node(s) didn't match Pod's node affinity/selector",
  ]);
  const port = (protocol: string, hostIP = '') => ({
    containers: [{ name: 'main', ports: [{ containerPort: 80, hostPort: 80, protocol, hostIP }] }],
  });
  const held = pod('x', {}, port('TCP'));
  t.same(texts(pod('p', {}, port('TCP', '10.0.0.1')), [held]), [
    "NodePorts: Predicate NodePorts failed: node(s) didn't have free ports for the requested pod ports",
  ]);
  t.same(texts(pod('p', {}, port('UDP')), [held]), []);
  const tainted = (effect: string) => ({ ...node, spec: { taints: [{ key: 'gone', effect }] } });
  t.same(texts(pod('p'), [], tainted('NoExecute')), [
    "TaintToleration: Predicate TaintToleration failed: node(s) had taints that the pod didn't tolerate",
  ]);
  t.same(texts(pod('p'), [], tainted('NoSchedule')), [], "that is the scheduler's business");
  const fixed = { ...pod('p'), metadata: { name: 'p', uid: '0'.repeat(32) } };
  t.same(texts(fixed, [], tainted('NoExecute')), [], 'a static pod runs all the same');
});

t.test('preemption: picks the fewest victims, lowest QoS class first', async (t) => {
  const critical = pod('critical', { memory: '300Mi' }, { priority: 2_000_000_000 });
  const full = (memory: string): Partial<Pod['spec']> => {
    const resources = { requests: { cpu: '1', memory }, limits: { cpu: '1', memory } };
    return { containers: [{ name: 'main', resources }] };
  };
  const others = [
    pod('best-effort'),
    pod('small', { memory: '100Mi' }),
    pod('large', { memory: '400Mi' }),
    pod('guaranteed', {}, full('400Mi')),
    pod('spared', { memory: '900Mi' }, { priority: 2_000_001_000 }),
  ].map(podInfoOf);
  const ended = (missing: string) => {
    const requested = requestsOf(readAmounts({ memory: missing })).get('memory') ?? 0;
    const lack = { kind: 'resource', name: 'memory', requested, used: 0, capacity: 0 } as const;
    return selectVictims(critical, others, [lack])?.map((tenant) => tenant.pod.metadata.name);
  };
  t.same(ended('50Mi'), ['small'], 'the smaller of two that are enough');
  t.same(ended('300Mi'), ['large']);
  t.same(ended('450Mi'), ['large', 'small']);
  t.same(ended('600Mi'), ['large', 'guaranteed']);
  t.equal(ended('1Gi'), undefined, 'critical ones do not make way for their like');
  const place = { kind: 'resource', name: 'pods', requested: 1, used: 3, capacity: 3 } as const;
  const [first] = selectVictims(critical, others, [place]) ?? [];
  t.equal(first?.pod.metadata.name, 'best-effort', 'every pod gives back a place');
});
