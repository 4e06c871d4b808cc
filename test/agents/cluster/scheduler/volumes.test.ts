import t from 'tap';
import { addVolumeIndexes } from '../../../../agents/cluster/common/volume-index.ts';
import { decide } from '../../../../agents/cluster/scheduler/decide-placement.ts';
import { NodeSearch } from '../../../../agents/cluster/scheduler/node-search.ts';
import { decidePreemption } from '../../../../agents/cluster/scheduler/preemption.ts';
import { placedInfo, podInfo } from '../../../../agents/cluster/scheduler/requests.ts';
import { Snapshot } from '../../../../agents/cluster/scheduler/snapshot.ts';
import { claimsFor, planVolumes } from '../../../../agents/cluster/scheduler/storage.ts';
import { VolumeBinder } from '../../../../agents/cluster/scheduler/volume-binder.ts';
import type { Pod, Taint } from '../../../../agents/common/kinds.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { affinityTo } from '../../../../src/resources/core/volumes/storage.ts';
import { claim, storageClass, volume } from '../persistent-volumes/objects.ts';
import { node, pod, TestCluster } from '../support.ts';
import { type Storage, storageOf } from './storage-view.ts';

const search = new NodeSearch();

const LATE = storageClass('late', { volumeBindingMode: 'WaitForFirstConsumer' });
const BY_HAND = storageClass('late', {
  volumeBindingMode: 'WaitForFirstConsumer',
  provisioner: 'kubernetes.io/no-provisioner',
});
const late = { storageClassName: 'late' };

function podWith(...claims: readonly string[]): Pod {
  const volumes = claims.map((claimName) => ({
    name: claimName,
    persistentVolumeClaim: { claimName },
  }));
  return pod('p', { volumes });
}

function viewOf(storage: Storage, placed: readonly Pod[] = [], first = node('a')) {
  const snapshot = new Snapshot();
  for (const one of [first, node('b'), node('c')]) snapshot.setNode(one);
  for (const one of placed) {
    snapshot.setPod({ info: placedInfo(one), node: one.spec.nodeName ?? '' });
  }
  return {
    nodeCount: 3,
    nodes: () => snapshot.nodes(),
    zones: snapshot.zones,
    services: () => [],
    namespaceLabels: () => ({}),
    storage: storageOf(storage),
  };
}

const OUTCOMES: readonly {
  readonly name: string;
  readonly pod?: Pod;
  readonly storage: Storage;
  readonly placed?: readonly Pod[];
  /** The node, or what is said after `0/3 nodes are available: `. */
  readonly outcome: { readonly node: string } | string;
}[] = [
  {
    name: 'a claim that is not there',
    storage: {},
    outcome: 'persistentvolumeclaim "data" not found.',
  },
  {
    name: 'a claim that is bound without the pod, and is not yet',
    storage: { claims: [claim('data')] },
    outcome: 'pod has unbound immediate PersistentVolumeClaims.',
  },
  {
    name: 'a claim that names its volume, whatever its class says',
    storage: { claims: [claim('data', { ...late, volumeName: 'v' })], classes: [LATE] },
    outcome: 'pod has unbound immediate PersistentVolumeClaims.',
  },
  {
    name: 'a claim that lost its volume',
    storage: { claims: [claim('data', { bound: true, volumeName: 'v', phase: 'Lost' })] },
    outcome: 'persistentvolumeclaim "data" bound to non-existent persistentvolume "v".',
  },
  {
    name: 'a claim that is about to go',
    storage: {
      claims: [
        {
          ...claim('data'),
          metadata: { name: 'data', deletionTimestamp: '2026-01-01T00:00:00Z' },
        },
      ],
    },
    outcome: 'persistentvolumeclaim "data" is being deleted.',
  },
  {
    name: 'a volume that one node reaches',
    storage: {
      claims: [claim('data', { bound: true, volumeName: 'v' })],
      volumes: [volume('v', { nodeAffinity: affinityTo('b') })],
    },
    outcome: { node: 'b' },
  },
  {
    name: 'a volume that no node reaches',
    storage: {
      claims: [claim('data', { bound: true, volumeName: 'v' })],
      volumes: [volume('v', { nodeAffinity: affinityTo('gone') })],
    },
    outcome: '3 node(s) had volume node affinity conflict.',
  },
  {
    name: 'two volumes on different nodes',
    pod: podWith('one', 'two'),
    storage: {
      claims: ['one', 'two'].map((name) => claim(name, { bound: true, volumeName: name })),
      volumes: [
        volume('one', { nodeAffinity: affinityTo('a') }),
        volume('two', { nodeAffinity: affinityTo('b') }),
      ],
    },
    outcome: '3 node(s) had volume node affinity conflict.',
  },
  {
    name: 'a free volume on one node',
    storage: {
      claims: [claim('data', late)],
      classes: [BY_HAND],
      volumes: [volume('v', { ...late, nodeAffinity: affinityTo('c') })],
    },
    outcome: { node: 'c' },
  },
  {
    name: 'a free volume that another pod is about to get',
    storage: {
      claims: [claim('data', late)],
      classes: [BY_HAND],
      volumes: [volume('v', { ...late, nodeAffinity: affinityTo('c') })],
      chosen: ['v'],
    },
    outcome: "3 node(s) didn't find available persistent volumes to bind.",
  },
  {
    name: 'a volume that is being made for another pod',
    storage: { claims: [claim('data', { ...late, node: 'a' })], classes: [LATE] },
    outcome: { node: 'a' },
  },
  {
    name: 'a class whose volumes are made in one zone',
    storage: {
      claims: [claim('data', late)],
      classes: [
        {
          ...LATE,
          allowedTopologies: [
            { matchLabelExpressions: [{ key: 'kubernetes.io/hostname', values: ['b'] }] },
          ],
        },
      ],
    },
    outcome: { node: 'b' },
  },
  {
    name: 'a claim for one pod at a time that has one',
    storage: {
      claims: [claim('data', { accessModes: ['ReadWriteOncePod'], bound: true, volumeName: 'v' })],
      volumes: [volume('v')],
    },
    placed: [{ ...podWith('data'), metadata: { ...pod('q').metadata }, spec: onNode('a') }],
    outcome:
      '3 node has pod using PersistentVolumeClaim with the same name and ReadWriteOncePod access mode.',
  },
];

t.test('scheduler: a volume for one node is not used beside a pod that is cut off', async (t) => {
  const outcomeOf = (accessModes: string[], taints: Taint[]) => {
    const modes = { accessModes, bound: true, volumeName: 'v' };
    const storage = { claims: [claim('data', modes)], volumes: [volume('v')] };
    const holder = { ...podWith('data'), metadata: pod('q').metadata, spec: onNode('a') };
    const view = viewOf(storage, [holder], node('a', { taints }));
    return decide(podInfo(podWith('data')), view, { random: seededRandom(1), search });
  };
  const silent = { key: 'node.kubernetes.io/unreachable', effect: 'NoSchedule' };
  const reason =
    'node(s) may not use a ReadWriteOnce volume that a pod on an unreachable node may still write to';
  const refused = outcomeOf(['ReadWriteOnce'], [silent]);
  t.match(refused, { kind: 'unschedulable' });
  t.match(refused.kind === 'unschedulable' && refused.message, `2 ${reason}`);
  t.match(outcomeOf(['ReadWriteOnce'], []), { kind: 'fits' });
  t.match(outcomeOf(['ReadWriteMany'], [silent]), { kind: 'fits' });
});

function onNode(nodeName: string): Pod['spec'] {
  return { ...podWith('data').spec, nodeName };
}

for (const { name, pod = podWith('data'), storage, placed, outcome } of OUTCOMES) {
  t.test(`scheduler: ${name}`, async (t) => {
    const decision = decide(podInfo(pod), viewOf(storage, placed), {
      random: seededRandom(1),
      search,
    });
    t.match(
      decision,
      typeof outcome === 'string'
        ? { kind: 'unschedulable', message: `0/3 nodes are available: ${outcome}` }
        : { kind: 'fits', ...outcome },
    );
  });
}

t.test('scheduler: an ephemeral volume must be the pod’s own', async (t) => {
  const volumes = [{ name: 'tmp', ephemeral: { volumeClaimTemplate: { spec: claim('x').spec } } }];
  const one = pod('p', { volumes });
  t.match(claimsFor(one, storageOf({})), {
    reason: 'waiting for ephemeral volume controller to create the persistentvolumeclaim "p-tmp"',
  });
  t.match(claimsFor(one, storageOf({ claims: [claim('p-tmp')] })), {
    reason: 'PVC default/p-tmp was not created for pod default/p (pod is not owner)',
  });
});

t.test('scheduler: a small claim leaves the larger volume to a larger claim', async (t) => {
  const storage = storageOf({
    claims: [claim('large', { ...late, size: '5Gi' }), claim('small', late)],
    classes: [BY_HAND],
    volumes: [volume('v5', { ...late, size: '5Gi' }), volume('v9', { ...late, size: '9Gi' })],
  });
  const claims = claimsFor(podWith('large', 'small'), storage);
  if (claims.kind === 'refused') return t.fail(claims.reason);
  const plan = planVolumes(claims, node('a'), storage);
  t.match(plan, {
    bindings: [
      { claim: { metadata: { name: 'small' } }, volume: { metadata: { name: 'v5' } } },
      { claim: { metadata: { name: 'large' } }, volume: { metadata: { name: 'v9' } } },
    ],
  });
});

t.test(
  'scheduler: a pod of higher priority preempts the user of a ReadWriteOncePod claim',
  async (t) => {
    const modes = { accessModes: ['ReadWriteOncePod'], bound: true, volumeName: 'v' };
    const storage = { claims: [claim('data', modes)], volumes: [volume('v')] };
    const holder = { ...podWith('data'), metadata: pod('q').metadata, spec: onNode('a') };
    const view = viewOf(storage, [holder]);
    const one = podInfo({ ...podWith('data'), spec: { ...podWith('data').spec, priority: 5 } });
    const decision = decide(one, view, { random: seededRandom(1), search });
    if (decision.kind === 'fits') return t.fail('it has no room before');
    t.match(decidePreemption(one, view, { ...decision, search }), { kind: 'evict', node: 'a' });
  },
);

t.test('scheduler: pending volume decisions count for the next pod', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  const { client } = cluster;
  addVolumeIndexes(client);
  const binder = new VolumeBinder(client, cluster.clock);
  const [bound, made] = [claim('bound', late), claim('made', late)];
  const plan = { bindings: [{ claim: bound, volume: volume('v') }], provisions: [made] };
  binder.assume('uid-p', 'a', { ...plan, bytes: 0, awaited: [bound, made] });
  const { nodeOf, chosen } = binder.view();
  t.strictSame([nodeOf(bound), nodeOf(made), nodeOf(claim('other'))], ['a', 'a', undefined]);
  t.strictSame([...chosen], ['v']);
});
