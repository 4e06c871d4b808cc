import t from 'tap';
import { nodeNetwork, planNetwork } from '../../../../agents/node/network/plan.ts';
import type { Node } from '../../../../src/resources/generated/kinds.ts';

const node = (number: number, addresses = [`10.0.0.${number}`]) => ({
  name: `node${number}`,
  addresses,
  podCidrs: [`10.244.${number}.0/24`],
});
const dual = (number: number, addresses?: string[]) => ({
  ...node(number, addresses),
  podCidrs: [`10.244.${number}.0/24`, `fd00:${number}::/64`],
});
const OPTIONS = { mode: 'vxlan', linkCidrs: ['10.0.0.1/24'], uplinkMtu: 1500 } as const;
const dev = 'skein.vxlan';

t.test('plan: every other node has a route over the tunnel, with the MACs of 0.2.0', async (t) => {
  t.strictSame(planNetwork(node(1), [node(3), node(1), node(2)], OPTIONS), {
    vxlan: {
      local: '10.0.0.1',
      mac: '0a:58:0a:f4:01:00',
      mtu: 1450,
      addresses: ['10.244.1.0/32'],
      peers: [2, 3].map((n) => ({
        mac: `0a:58:0a:f4:0${n}:00`,
        address: `10.0.0.${n}`,
        gateways: [`10.244.${n}.0`],
      })),
    },
    routes: [2, 3].map((n) => ({ dst: `10.244.${n}.0/24`, gateway: `10.244.${n}.0`, dev })),
  });
});

t.test('plan: mode auto skips the tunnel for each family that shares a link', async (t) => {
  const others = [dual(2), node(3, ['192.168.7.7'])];
  t.strictSame(planNetwork(dual(1), others, { ...OPTIONS, mode: 'auto' }).routes, [
    { dst: '10.244.2.0/24', gateway: '10.0.0.2' },
    { dst: 'fd00:2::/64', gateway: 'fe80::a58:af4:200', dev },
    { dst: '10.244.3.0/24', gateway: '10.244.3.0', dev },
  ]);
});

t.test('plan: the tunnel ends at the address of the family that it starts from', async (t) => {
  const others = [node(2, ['10.0.0.2', 'fd78::2']), node(3)];
  const { vxlan, routes } = planNetwork(node(1, ['fd78::1']), others, OPTIONS);
  t.match(vxlan, { mtu: 1430, peers: [{ address: 'fd78::2' }] });
  t.equal(routes.length, 1, 'a node without one has no route');
});

t.test('plan: a node that claims our subnet gets no route', async (t) => {
  const twin = { ...node(2), podCidrs: node(1).podCidrs };
  t.strictSame(planNetwork(node(1), [twin], OPTIONS).routes, []);
});

t.test('plan: only valid addresses and subnets of a Node are given to commands', async (t) => {
  const object = (address: string, ...podCIDRs: string[]): Node =>
    ({
      metadata: { name: 'node2' },
      spec: { podCIDR: podCIDRs[0], podCIDRs },
      status: { addresses: [{ type: 'InternalIP', address }] },
    }) as Node;
  const both = ['IPv4', 'IPv6'] as const;
  const valid = object('FD78:0::2', '10.244.2.0/24', 'fd00:2:0::/64');
  t.strictSame(nodeNetwork(valid, both), dual(2, ['fd78::2']));
  t.strictSame(nodeNetwork(valid, ['IPv4']), node(2, ['fd78::2']), 'of the node’s families');
  for (const bad of ['', 'node2', '10.0.0.2\nlink del eth0', '10.0.0.2 dev lo']) {
    t.strictSame(nodeNetwork(object(bad), both).addresses, [], JSON.stringify(bad));
  }
  for (const bad of ['', '10.244.2.0', '10.244.2.0/33', '10.244.2.0/24\nlink del eth0', 'x/24']) {
    t.strictSame(nodeNetwork(object('10.0.0.2', bad), both).podCidrs, [], JSON.stringify(bad));
  }
});

t.test(
  "plan: another node's podCIDR does not replace the route to the local network",
  async (t) => {
    const { routes } = planNetwork(node(1, ['10.244.2.9']), [node(2), node(3)], OPTIONS);
    t.strictSame(
      routes.map(({ dst }) => dst),
      ['10.244.3.0/24'],
    );
  },
);
