import t from 'tap';
import {
  clustersOf,
  kubeconfigPath,
  onlyCluster,
  withClusters,
} from '../../src/lab/cluster-plan.ts';
import { planLab } from '../../src/lab/plan.ts';

const LAB = planLab({
  root: '/labs',
  name: 'lab',
  index: 3,
  nodes: 4,
  workers: ['node4'],
  witness: true,
});
const cluster = (name: string, ...hosts: string[]) => ({ name, hosts });

t.test('lab clusters: the hosts that no cluster names form the main one', async (t) => {
  const plan = withClusters(LAB, [cluster('north', 'node3', 'node1')]);
  t.strictSame(
    clustersOf(plan).map((name) => [
      kubeconfigPath(plan, name),
      ...onlyCluster(plan, name).hosts.map((host) => host.name),
    ]),
    [
      ['/labs/lab/kubeconfig', 'node2', 'node4', 'witness'],
      ['/labs/lab/kubeconfig-north', 'node1', 'node3'],
    ],
  );
  t.throws(() => onlyCluster(plan, 'south'), /its clusters are main, north/);
});

t.test('lab clusters: a cluster that could not start is refused', async (t) => {
  for (const [clusters, message] of [
    [[cluster('../x', 'node2')], /is no name/],
    [[cluster('main', 'node2')], /"main" already/],
    [[cluster('a', 'node2'), cluster('b', 'node2')], /node2 is named twice/],
    [[cluster('a', 'witness')], /not "witness"/],
    [[cluster('a', 'node4')], /"a" needs one of the hosts node1, node2, node3$/],
    [[cluster('a', 'node1', 'node2', 'node3')], /"main" needs one/],
  ] as const) {
    t.throws(() => withClusters(LAB, clusters), message);
  }
});
