/** PodRanges from the command to the allocator, over the real API. */

import t, { type Test } from 'tap';
import { writeDefaultPool } from '../../agents/common/default-pool.ts';
import { listPodRanges, POD_RANGE_KIND } from '../../agents/common/pod-ranges.ts';
import type { SiteNetwork } from '../../agents/node/network/site-networks.ts';
import { clusterAddressesOf } from '../../src/membership/cluster-addresses.ts';
import { addPodRange, podRangeUsage, whyNoPodRanges } from '../../src/membership/pod-ranges.ts';
import { podCidrsOf } from '../../src/resources/networking/pod-range.ts';
import { POD_RANGE } from '../../src/resources/networking/pod-range-kind.ts';
import { cidrsOf } from '../../src/settings/cluster-cidrs.ts';
import { node, TestCluster } from '../agents/cluster/support.ts';
import { podRange } from '../support/pod-range.ts';

const IPV4 = { clusterCidr: '10.244.0.0/22', serviceCidr: '10.96.0.0/16' };
const DUAL = { clusterCidr: '10.244.0.0/22,fd01::/62', serviceCidr: '10.96.0.0/16,fd02::/112' };
const SELF = { nodeName: 'a', nodeAddresses: ['10.7.0.1'], apiPort: 6443, meshPort: 7946 };

async function setUp(t: Test, settings = IPV4) {
  const { clusterCidrs, serviceCidrs } = cidrsOf(settings);
  const levels = { level: 4, members: new Map() };
  const consensus = { levels: () => levels };
  const cluster = await TestCluster.start({
    agents: { nodeIpam: { clusterCidrs } },
    verbs: (store) => ({
      serviceCidrs,
      clusterAddresses: clusterAddressesOf(store, SELF, settings),
      whyNoPodRanges: () => whyNoPodRanges(consensus),
    }),
  });
  t.teardown(() => cluster.stop());
  const { client } = cluster;
  const add = (cidr: string, site: readonly SiteNetwork[] = []) =>
    addPodRange({ client, consensus, site }, cidr);
  const cidrs = () => listPodRanges(client).map(({ spec }) => spec?.cidr);
  const subnets = (name: string) => client.informer('Node').get({ name })?.spec.podCIDRs;
  return { cluster, client, levels, add, cidrs, subnets };
}

t.test('pod ranges: a node that found no subnet gets one of each added range', async (t) => {
  const { cluster, client, add, subnets } = await setUp(t, DUAL);
  await cluster.lead('node-ipam');
  for (const name of ['a', 'b', 'c', 'd', 'e']) await client.create('Node', node(name));
  await cluster.until('the event', () => cluster.list('Event').length > 0);
  t.match(cluster.list('Event')[0], {
    reason: 'CIDRNotAvailable',
    message: /Node e .* 10\.244\.0\.0\/22 are taken; add a range with "skein network add-range/,
  });
  // The retry has backed off by then, so only the watch can be in time.
  await cluster.pass(10_000);
  t.equal(await add('10.245.0.0/16'), '10-245-0-0-16');
  await cluster.until('the IPv4 subnet', () => subnets('e')?.length === 1, 100);
  t.equal(await add('fd03::/56'), 'fd03-56');
  await cluster.until('the IPv6 subnet', () => subnets('e')?.length === 2, 100);
  t.same(subnets('e'), ['10.245.0.0/24', 'fd03::/64']);
  t.same(podRangeUsage(cluster.store, DUAL), [
    { cidr: '10.244.0.0/22', nodes: 4, nodesMax: 4 },
    { cidr: 'fd01::/62', nodes: 4, nodesMax: 4 },
    { cidr: '10.245.0.0/16', nodes: 1, nodesMax: 256 },
    { cidr: 'fd03::/56', nodes: 1, nodesMax: 256 },
  ]);
  await client.delete('Node', { name: 'b' });
  await client.create('Node', node('f'));
  await cluster.until('a subnet', () => subnets('f') !== undefined);
  t.same(subnets('f'), ['10.244.1.0/24', 'fd01:0:0:1::/64'], 'the first range is filled first');
});

t.test('pod ranges: a range that cannot work is refused with field and remedy', async (t) => {
  const { client, add, cidrs } = await setUp(t);
  await add('10.245.0.0/16');
  t.equal(await add('10.245.0.0/16'), '10-245-0-0-16', 'adding it again changes nothing');
  await writeDefaultPool(client, ['10.7.255.250-10.8.0.3']);
  const spec = { externalIPs: ['10.9.0.9'], ports: [{ port: 80 }] };
  const metadata = { namespace: 'default', name: 'web' };
  await client.create('Service', { metadata, spec });
  for (const [cidr, why] of [
    ['ten', 'must be a CIDR block of /8 to /22, such as 10.245.0.0/16'],
    ['10.1.0.0/24', 'must be a CIDR block of /8 to /22'],
    ['10.1.2.3/16', 'must be written as 10.1.0.0/16'],
    ['127.1.0.0/16', 'overlaps 127.0.0.0/8, which is not routed'],
    ['fd03::/56', 'the cluster has no IPv6; add it with "skein network add-family"'],
    ['10.244.0.0/16', "overlaps the range of the cluster's pods (10.244.0.0/22); choose an unused"],
    ['10.245.4.0/22', "overlaps the range of the cluster's pods (10.245.0.0/16)"],
    ['10.96.0.0/12', "overlaps the range of the cluster's Services (10.96.0.0/16)"],
    ['10.7.0.0/22', 'overlaps an address of node a'],
    ['10.8.0.0/16', 'overlaps AddressPool default'],
    ['10.9.0.0/16', 'overlaps the address 10.9.0.9 of Service default/web'],
  ] as const) {
    const message = `spec.cidr: Invalid value: "${cidr}": ${why}`;
    await t.rejects(client.create(POD_RANGE_KIND, podRange(cidr)), { message }, cidr);
    await t.rejects(add(cidr), { code: 'config-invalid', message: why }, cidr);
  }
  await t.rejects(add('10.1.0.0/16', [{ cidr: '10.1.5.0/24', kind: 'route' }]), {
    message: "overlaps this host's route 10.1.5.0/24",
  });
  const moved = { type: 'merge', body: { spec: { cidr: '10.246.0.0/16' } } } as const;
  await t.rejects(client.patch(POD_RANGE_KIND, { name: '10-245-0-0-16' }, moved), /immutable/);
  t.same(cidrs(), ['10.245.0.0/16']);
  const inside = { type: 'merge', body: { spec: { externalIPs: ['10.245.0.9'] } } } as const;
  await t.rejects(client.patch('Service', metadata, inside), /belongs to the cluster's pods/);
});

t.test('pod ranges: of two that overlap and arrive together, one is added', async (t) => {
  const { client, cidrs } = await setUp(t);
  await client.create('CustomResourceDefinition', POD_RANGE.definition());
  const both = ['10.1.0.0/16', '10.1.4.0/22'].map((cidr) =>
    client.create(POD_RANGE_KIND, podRange(cidr)),
  );
  await t.rejects(Promise.all(both), /overlaps/);
  t.equal(cidrs().length, 1);
});

t.test('pod ranges: none is added, and no kind defined, below feature level 4', async (t) => {
  const { cluster, client, levels, add } = await setUp(t);
  levels.level = 3;
  await t.rejects(add('10.1.0.0/16'), /need feature level 4, and the cluster is at 3/);
  t.same(cluster.list('CustomResourceDefinition'), []);
  await client.create('CustomResourceDefinition', POD_RANGE.definition());
  await t.rejects(client.create(POD_RANGE_KIND, podRange('10.1.0.0/16')), /need feature level 4/);
});

t.test('pod ranges: one that a node uses is not removed', async (t) => {
  const { cluster, client, add, cidrs, subnets } = await setUp(t);
  const key = { name: await add('10.1.0.0/16') };
  const withSubnet = (name: string, podCIDR: string) =>
    client.create('Node', { ...node(name), spec: { podCIDR } });
  await withSubnet('all', '10.244.0.0/22');
  await withSubnet('user', '10.1.7.0/24');
  const inUse = /10\.1\.0\.0\/16 holds the pod subnets of user; first remove these nodes/;
  await t.rejects(client.delete(POD_RANGE_KIND, key), inUse);
  await t.rejects(
    client.delete('CustomResourceDefinition', POD_RANGE.definition().metadata),
    inUse,
  );

  await client.delete('Node', { name: 'user' });
  await client.delete(POD_RANGE_KIND, key);
  await withSubnet('raced', '10.1.7.0/24');
  await client.create('Node', node('new'));
  await cluster.lead('node-ipam');
  await cluster.until('the event', () => cluster.list('Event').length > 0);
  await cluster.pass(100);
  t.same(cidrs(), ['10.1.0.0/16'], 'a subnet that was allocated during the deletion holds it');
  t.equal(subnets('new'), undefined, 'it gives no further subnets');
  await client.delete('Node', { name: 'raced' });
  await cluster.until('the range to go', () => cidrs().length === 0);
});

t.test('pod ranges: nodes ignore malformed ones, and those of another family', async (t) => {
  const added = ['fd03::/56', '10.2.0.0/16 accept', '10.1.0.0/16'].map((cidr) => podRange(cidr));
  t.same(podCidrsOf(['10.244.0.0/16'], added), ['10.244.0.0/16', '10.1.0.0/16']);
});
