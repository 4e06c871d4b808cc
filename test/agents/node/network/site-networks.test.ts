import t from 'tap';
import {
  concernsRanges,
  describeOverlaps,
  overlapping,
  siteNetworksOf,
} from '../../../../agents/node/network/site-networks.ts';

const RANGES = ['10.244.0.0/16', '10.96.0.0/16'];

t.test("site networks: default routes and the cluster's own routes are none", async (t) => {
  const routes = [
    { dst: 'default', dev: 'eth0' },
    { dst: '0.0.0.0/1', dev: 'tun0' },
    { dst: '10.244.0.7', dev: 'veth0a1b2c3d' },
    { dst: '10.244.0.0', dev: 'skein.vxlan', type: 'local' },
    { dst: '10.244.1.0/24', gateway: '10.244.1.0', protocol: '119' },
  ];
  t.strictSame(siteNetworksOf(routes, []), []);
});

t.test('site networks: links, routes, addresses, gateways and name servers overlap', async (t) => {
  const routes = [
    { dst: 'default', gateway: '10.96.0.1', dev: 'eth0' },
    { dst: '10.96.3.3', dev: 'wwan0', type: 'local' },
    { dst: '10.96.5.255', dev: 'eth0', type: 'broadcast' },
    { dst: '10.96.5.0/24', dev: 'eth0', protocol: 'kernel' },
    { dst: '192.168.0.0/24', dev: 'eth1', protocol: 'kernel' },
  ];
  const networks = siteNetworksOf(routes, ['10.96.9.53', '[fd00::1]:5353']);
  t.strictSame(
    overlapping(networks, '10.96.0.0/16').map(({ kind, cidr }) => `${kind} ${cidr}`),
    [
      'network 10.96.5.0/24',
      'gateway 10.96.0.1/32',
      'address 10.96.3.3/32',
      'name server 10.96.9.53/32',
    ],
  );
  t.match(
    describeOverlaps(networks, RANGES).join(),
    /^the host's network 10.96.5.0\/24 \(eth0\) overlaps the cluster's 10.96.0.0\/16, [^;]*; [^;]*$/,
  );
});

t.test(
  'site networks: a route to the Services, or their name server, is meant for the cluster',
  async (t) => {
    const route = { dst: '10.96.0.0/16', dev: 'eth0' };
    t.strictSame(describeOverlaps(siteNetworksOf([route], ['10.96.0.10']), RANGES), []);
    t.equal(
      describeOverlaps(siteNetworksOf([{ ...route, protocol: 'kernel' }], []), RANGES).length,
      1,
    );
  },
);

t.test('site networks: the start of a pod is no reason to read them again', async (t) => {
  for (const [line, expected] of [
    ['2: eth0    inet 10.96.251.3/24 scope global eth0', true],
    ['Deleted default via 10.96.0.1 dev eth0', true],
    ['10.244.1.7 dev veth0a1b2c3d scope host', false],
    ['10.96.0.0/16 dev skein.vxlan table default metric 3', false],
    ['2: eth0    inet 192.168.0.3/24 scope global eth0', false],
  ] as const)
    t.equal(concernsRanges(line, RANGES), expected, line);
});
