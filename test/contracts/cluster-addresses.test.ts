import t from 'tap';
import {
  type ClusterAddresses,
  whyNoHostPort,
  whyNoServiceAddress,
  whyNoServicePort,
} from '../../src/contracts/cluster-addresses.ts';

const CLUSTER: ClusterAddresses = {
  nodes: [
    {
      name: 'node1',
      addresses: ['10.0.0.1'],
      ports: [
        { protocol: 'TCP', port: 6443, use: 'the Kubernetes API', flag: '--api-port' },
        { protocol: 'TCP', port: 7946, use: 'the mesh between nodes', flag: '--mesh-port' },
        { protocol: 'UDP', port: 4789, use: 'the tunnel' },
      ],
    },
    {
      name: 'node2',
      addresses: ['10.0.0.2'],
      ports: [{ protocol: 'TCP', port: 7000, use: 'the mesh between nodes', flag: '--mesh-port' }],
    },
  ],
  ranges: [
    { cidr: '10.96.0.0/16', of: 'Services' },
    { cidr: '10.244.0.0/16', of: 'pods' },
  ],
};

t.test('cluster addresses: a pod cannot have a port that some node listens on', async (t) => {
  const why = (port: number, protocol?: string) => whyNoHostPort(CLUSTER, { port, protocol });
  t.equal(
    why(7946),
    'TCP port 7946 of the nodes is taken by the mesh between nodes; choose another port, or give the nodes another one for it (--mesh-port)',
  );
  t.equal(
    why(4789, 'UDP'),
    'UDP port 4789 of the nodes is taken by the tunnel; choose another port',
  );
  t.match(why(7000, 'TCP'), /taken by the mesh/, 'of another node');
  for (const [port, protocol] of [[80], [7946, 'UDP'], [4789, 'TCP'], [6443, 'SCTP']] as const) {
    t.equal(why(port, protocol), undefined, `${port} ${protocol}`);
  }
});

t.test(
  'cluster addresses: a Service may not use addresses of the cluster or special ones',
  async (t) => {
    const table = {
      '10.96.0.1': "belongs to the cluster's Services (10.96.0.0/16)",
      '10.244.3.4': "belongs to the cluster's pods (10.244.0.0/16)",
      '0.0.0.0': 'is unspecified',
      '127.0.0.1': 'is a loopback address',
      '127.8.8.8': 'is a loopback address',
      '169.254.169.254': 'is a link-local address',
      '224.0.0.251': 'is a multicast address',
      '239.255.79.46': 'is a multicast address',
      '255.255.255.255': 'is the broadcast address',
    };
    for (const [address, why] of Object.entries(table)) {
      t.ok(whyNoServiceAddress(CLUSTER, address)?.startsWith(why), address);
    }
    for (const free of ['203.0.113.7', '10.0.0.1', '192.168.1.1', '10.97.0.1', 'fd00::1', '']) {
      t.equal(whyNoServiceAddress(CLUSTER, free), undefined, free);
    }
  },
);

t.test("cluster addresses: of a node's address, only the node's own ports are taken", async (t) => {
  const why = (address: string, port: number, protocol?: string) =>
    whyNoServicePort(CLUSTER, address, { port, protocol });
  t.equal(
    why('10.0.0.2', 7000),
    'is node node2, where TCP port 7000 is taken by the mesh between nodes; choose another port or address',
  );
  t.match(why('10.0.0.1', 4789, 'UDP'), /tunnel/);
  t.equal(why('10.0.0.1', 80), undefined);
  t.equal(why('10.0.0.1', 7000), undefined, 'free on this node');
  t.equal(why('203.0.113.7', 6443), undefined, "not a node's address");
});

t.test('cluster addresses: IPv6 addresses are reserved in every spelling', async (t) => {
  const ports = [{ protocol: 'TCP', port: 6443, use: 'the API' } as const];
  const cluster = {
    nodes: [{ name: 'a', addresses: ['fd09::a'], ports }],
    ranges: [{ cidr: 'fd00:10:244::/56', of: 'pods' }],
  };
  for (const address of [
    '::',
    '0::1',
    'fe80::1',
    'ff02::1',
    '::ffff:127.0.0.1',
    'FD00:10:244:7::1',
  ]) {
    t.ok(whyNoServiceAddress(cluster, address), address);
  }
  t.equal(whyNoServiceAddress(cluster, 'fd09::a'), undefined);
  t.match(whyNoServicePort(cluster, 'FD09:0::A', { port: 6443 }), /is node a/);
});

t.test("service addresses: a node's address may be used although it lies in a range", async (t) => {
  const cluster = { ...CLUSTER, nodes: [{ name: 'a', addresses: ['10.96.5.1'], ports: [] }] };
  t.equal(whyNoServiceAddress(cluster, '10.96.5.1'), undefined);
  t.match(whyNoServiceAddress({ ...cluster, site: ['10.96.5.0/24'] }, '10.96.5.2'), 'Services');
  const nodes = [{ name: 'a', addresses: ['10.96.0.1'], ports: [] }];
  t.match(whyNoServiceAddress({ ...CLUSTER, nodes }, '10.96.0.1'), 'Services', 'the API has it');
});
