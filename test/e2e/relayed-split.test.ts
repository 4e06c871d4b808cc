/** Two machines behind one NAT router, whose witness is outside and relays when their link is cut. */

import t from 'tap';
import { cutTheLink } from './edge-site/split.ts';
import { TestCluster } from './support/cluster.ts';

const [API, SERVICE] = ['192.168.77.200', '192.168.77.201'];

const cluster = await TestCluster.start(t, {
  name: 'relay-split',
  nodes: 2,
  witness: true,
  nats: [{ hosts: ['node1', 'node2'] }],
  flags: [`--api-address=${API}`, `--load-balancer-addresses=${SERVICE}-${SERVICE}`],
});
await cluster.kubectl(['create', 'service', 'loadbalancer', 'web', '--tcp=80']);

t.test('split: addresses and fenced pods follow the leader although the witness relays', (t) =>
  cutTheLink(t, cluster, { addresses: [API, SERVICE], isRelayed: true }),
);
