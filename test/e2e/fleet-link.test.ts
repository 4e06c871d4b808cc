/** A site's connection on real networks: through NAT and a replica that forwards, over a bad link. */

import t from 'tap';
import { waitFor } from './support/cluster.ts';
import { LabFleet } from './support/fleet.ts';

const RETURN_MS = 120_000;

const fleet = await LabFleet.start(t, {
  name: 'fleetlink',
  hub: { nodes: 2 },
  sites: { shop: { nat: true, join: false } },
});
const { hub } = fleet;
const { shop } = fleet.sites;
const SHOP = 'node3';
const leader = await hub.leader();
const follower = hub.hosts.find((host) => host !== leader) ?? '';

async function forwarded(): Promise<number> {
  const page = await hub.kubectl(['get', '--raw', '/metrics'], { host: follower });
  return Number(/^skein_fleet_connections_total\{role="forwarder"\} (\d+)/m.exec(page)?.[1] ?? 0);
}

t.test('fleet link: a site behind NAT joins through a replica that does not lead', async (t) => {
  const token = await hub.skein(['fleet', 'token', '--address', hub.address(follower)]);
  await shop.skein(['fleet', 'join', token.trim(), '--name', 'shop']);
  await fleet.connected('shop');
  t.ok((await forwarded()) > 0);
});

t.test("fleet link: it returns from its router's new address, over a lossy link", async (t) => {
  const before = await forwarded();
  await shop.readdress(SHOP, shop.spareAddress(0));
  await shop.delay(SHOP, follower, 300, 5);
  await hub.skein(['fleet', 'announce', hub.address(follower)]);
  const get = ['get', 'hub', 'hub', '-o=jsonpath={.status.announcedAddresses}'];
  const isTold = async () => (await shop.kubectl(get)).includes(hub.address(follower));
  await waitFor('the announcement to reach the site', isTold, RETURN_MS);
  t.ok((await forwarded()) > before);
});

t.test("fleet link: it passes the hub's Ingress at port 443, and a follower", async (t) => {
  const metadata = { name: 'fleet', labels: { 'kubernetes.io/service-name': 'fleet' } };
  const ports = [{ name: 'fleet', port: 7945 }];
  const backend = { service: { name: 'fleet', port: { number: 7945 } } };
  const paths = [{ path: '/skein/fleet', pathType: 'Exact', backend }];
  const items = [
    { apiVersion: 'v1', kind: 'Service', metadata, spec: { ports } },
    {
      apiVersion: 'discovery.k8s.io/v1',
      kind: 'EndpointSlice',
      metadata,
      ports,
      addressType: 'IPv4',
      endpoints: [{ addresses: [hub.address(follower)] }],
    },
    {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'Ingress',
      metadata,
      spec: { rules: [{ http: { paths } }] },
    },
  ];
  await hub.apply(JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  const address = `${hub.address(leader)}:443`;
  await hub.skein(['fleet', 'announce', address]);
  await shop.skein(['fleet', 'join', '--address', address]);
  const get = ['get', 'hub', 'hub', '-o=jsonpath={.status.announcedAddresses}'];
  const isTold = (text: string) => async () => (await shop.kubectl(get)).includes(text);
  await waitFor('the announcement to reach the site', isTold(address), RETURN_MS);
  await shop.stopHost(SHOP);
  const before = await forwarded();
  await shop.startHost(SHOP);
  await hub.skein(['fleet', 'announce', address, 'hub.test']);
  await waitFor('an announcement through the Ingress', isTold('hub.test'), RETURN_MS);
  t.ok((await forwarded()) > before);
});
