import t from 'tap';
import { decideSubnets as decide } from '../../../../agents/cluster/node-ipam/decide-node-ipam.ts';
import type { ClusterAddresses } from '../../../../src/contracts/cluster-addresses.ts';
import { parseRange } from '../../../../src/lib/ip.ts';
import { FakeNodes, node, TestCluster } from '../support.ts';

const IPV4 = ['10.244.0.0/16'];
const DUAL = ['10.244.0.0/16', 'fd00:10:244::/56'];

type Rest = [ranges: readonly string[], cluster?: ClusterAddresses];
const decideSubnets = (own: string[], taken: string[], ...rest: Rest) =>
  decide(
    own,
    taken.flatMap((subnet) => parseRange(subnet) ?? []),
    ...rest,
  );

t.test('node ipam: allocates the first subnet without overlap', async (t) => {
  const next = (...taken: string[]) => decideSubnets([], taken, IPV4).podCidrs.join();
  t.equal(next(), '10.244.0.0/24');
  t.equal(next('10.244.2.0/23', '10.244.0.0/24', '10.1.0.0/24'), '10.244.1.0/24');
  t.equal(next('10.244.0.0/24', '10.244.2.0/23', '10.244.1.0/25'), '10.244.4.0/24');
  t.strictSame(decideSubnets(['10.1.0.0/24'], [], IPV4), { podCidrs: ['10.1.0.0/24'] });
});

t.test("node ipam: subnets with the site's machines are allocated last", async (t) => {
  const nodes = [{ name: 'a', addresses: ['10.244.2.7'], ports: [] }];
  const next = (site: string[], ...taken: string[]) =>
    decideSubnets([], taken, ['10.244.0.0/22'], { nodes, ranges: [], site }).podCidrs.join();
  t.equal(next(['10.244.0.0/23']), '10.244.3.0/24');
  t.equal(next(['10.0.0.0/8', '10.244.0.1/32']), '10.244.1.0/24');
  t.equal(next(['10.244.0.0/23'], '10.244.3.0/24'), '10.244.0.0/24');
  const cluster = { nodes, ranges: [], site: ['10.244.0.0/23'] };
  const { podCidrs } = decideSubnets(
    [],
    ['10.244.3.0/24'],
    ['10.244.0.0/22', '10.1.0.0/16'],
    cluster,
  );
  t.same(podCidrs, ['10.1.0.0/24'], 'also after those of an added range');
});

t.test('node ipam: allocates one subnet per family, the primary first', async (t) => {
  t.strictSame(decideSubnets([], ['fd00:10:244::/61'], DUAL.toReversed()), {
    podCidrs: ['fd00:10:244:8::/64', '10.244.0.0/24'],
  });
  t.strictSame(decideSubnets([], ['fd00::/16'], DUAL), {
    podCidrs: ['10.244.0.0/24'],
    exhausted: [DUAL[1]],
  });
  t.strictSame(decideSubnets([], ['10.0.0.0/8'], DUAL), { podCidrs: [], exhausted: [DUAL[0]] });
});

t.test('node ipam: subnets never overlap, across leaders', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  const nodes = new FakeNodes(cluster);
  await cluster.lead('node-ipam');
  for (let index = 0; index < 12; index++) {
    await nodes.register(node(`n${index}`));
    if (index % 3 === 0) await cluster.lead('node-ipam');
    if (index === 6) await cluster.client.delete('Node', { name: 'n2' });
  }
  await cluster.until('all have one', () => cluster.list('Node').every(({ spec }) => spec.podCIDR));
  const cidrs = cluster.list('Node').map(({ spec }) => spec.podCIDR);
  t.equal(new Set(cidrs).size, 11);
  t.same(
    cluster.list('Node').map(({ spec }) => spec.podCIDRs?.[0]),
    cidrs,
  );
  nodes.stop();
});

t.test('node ipam: Nodes and the ServiceCIDR gain a second family', async (t) => {
  const serviceCidrs = ['10.96.0.0/16', 'fd00:10:96::/112'];
  const agents = { nodeIpam: { clusterCidrs: DUAL }, initialObjects: { serviceCidrs } };
  const cluster = await TestCluster.start({ agents });
  t.teardown(() => cluster.stop());
  const { client } = cluster;
  await client.create('Node', { ...node('old'), spec: { podCIDR: '10.244.7.0/24' } });
  await client.create('ServiceCIDR', {
    metadata: { name: 'kubernetes' },
    spec: { cidrs: ['10.96.0.0/16'] },
  });
  await cluster.lead('node-ipam', 'initial-objects');
  const lists = () => [
    cluster.list('Node')[0]?.spec.podCIDRs,
    cluster.list('ServiceCIDR')[0]?.spec?.cidrs,
  ];
  await cluster.until('both have two', () => lists().flat().length === 4);
  t.same(lists(), [['10.244.7.0/24', 'fd00:10:244::/64'], serviceCidrs]);
  const body = { spec: { podCIDRs: ['10.244.7.0/24'] } };
  await t.rejects(client.patch('Node', { name: 'old' }, { type: 'merge', body }), {
    message: /may not change podCIDR/,
  });
});
