import t from 'tap';
import type { ClusterEvent } from '../../../../agents/cluster/scheduler/plugin.ts';
import { helpedBy } from '../../../../agents/cluster/scheduler/plugins/filters.ts';
import { podInfo } from '../../../../agents/cluster/scheduler/requests.ts';
import type { Node, Pod } from '../../../../agents/common/kinds.ts';

const SPECS: Readonly<Record<string, Partial<Pod['spec']>>> = {
  plain: {},
  affinity: { affinity: { podAffinity: {} } },
  spread: {
    topologySpreadConstraints: [
      { maxSkew: 1, topologyKey: 'zone', whenUnsatisfiable: 'DoNotSchedule' },
    ],
  },
  claim: { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] },
};
const ALL = Object.keys(SPECS);

function requeued(event: ClusterEvent): readonly string[] {
  return ALL.filter((name) => {
    const spec = { containers: [], ...SPECS[name] };
    const metadata = { name, namespace: 'default' };
    return helpedBy(event)?.(podInfo({ apiVersion: 'v1', kind: 'Pod', metadata, spec }));
  });
}

t.test('scheduler: a node update requeues pods only if a filter reads the field', async (t) => {
  const previous: Node = { apiVersion: 'v1', kind: 'Node', metadata: { name: 'a' }, spec: {} };
  const after = (change: Partial<Node>) =>
    requeued({ kind: 'node-updated', previous, node: { ...previous, ...change } });
  t.same(after({ metadata: { name: 'a', labels: { zone: 'z' } } }), ALL);
  t.same(after({ spec: { taints: [{ key: 'k', effect: 'NoSchedule' }] } }), ALL);
  t.same(after({ spec: { unschedulable: true } }), ALL);
  t.same(after({ status: { allocatable: { cpu: '2' } } }), ALL);
  t.same(after({ status: { capacity: { cpu: '2' } } }), ALL);
  t.same(after({ metadata: { name: 'a', annotations: { note: 'x' } } }), []);
  t.same(after({ status: { conditions: [{ type: 'Ready', status: 'True' }] } }), []);
});

t.test('scheduler: other events requeue only the pods that they can help', async (t) => {
  t.same(requeued({ kind: 'pod-left' }), ALL);
  t.same(requeued({ kind: 'pod-placed' }), ['affinity', 'spread']);
  t.same(requeued({ kind: 'namespace-changed' }), ['affinity']);
  t.same(requeued({ kind: 'storage-changed' }), ['claim']);
  t.same(requeued({ kind: 'claim-changed', key: 'default/data' }), ['claim']);
  t.same(requeued({ kind: 'claim-changed', key: 'default/other' }), []);
});
