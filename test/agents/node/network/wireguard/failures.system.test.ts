/** WireGuard between nodes that have only IPv6 addresses, when something is in its way. */

import t from 'tap';
import { KEYS_ANNOTATION } from '../../../../../agents/node/network/encryption.ts';
import { OverlayHosts } from '../overlay-hosts.ts';

t.setTimeout(0);
const PAIR = ['n1', 'n2'];
const SLOW = { timeout: 120_000 };
const REQUIRED = { encryption: 'required' } as const;
const hosts = new OverlayHosts(['IPv6', 'IPv4'], ['IPv6']);
t.teardown(() => hosts.end());
await hosts.create(PAIR);
await hosts.ip('n1', 'link add squatter up type vxlan id 1 dstport 61820');
await Promise.all(PAIR.map((name) => hosts.start(name, REQUIRED)));
await hosts.addPod('n1', 'pod1');
const ips = await hosts.addPod('n2', 'pod2');

t.test('wireguard: a port that is taken is reported, and used once it is free', SLOW, async (t) => {
  await hosts.until('a warning', async () => hosts.warnings.length > 0);
  t.match(hosts.warnings[0], /^WireGuardFailed: .*61820.*in use/);
  t.equal(hosts.annotation('n1', KEYS_ANNOTATION), undefined, 'no key is published');
  await t.rejects(hosts.ip('n1', `route get ${ips[0]}`), /No route to host/);
  await hosts.ip('n1', 'link del squatter');
  await hosts.routesOver('skein.wg0', PAIR);
  t.match(await hosts.ip('pod1', 'link show eth0'), 'mtu 1420 ');
  t.ok(await hosts.reaches('pod1', ips, 1420));
  t.match(await hosts.shell('n1', 'nstat -asz Ip6FragOKs'), /OKs +0 /, 'without fragments');
});

t.test('wireguard: a node publishes its record again when it is overwritten', SLOW, async (t) => {
  const record = hosts.annotation('n2', KEYS_ANNOTATION);
  hosts.annotate('n2', { [KEYS_ANNOTATION]: '{}' });
  await hosts.until('the record', async () => hosts.annotation('n2', KEYS_ANNOTATION) === record);
  t.ok(await hosts.reaches('pod1', ips));
});

t.test('wireguard: no plaintext leaves for an added range', SLOW, async (t) => {
  t.match(await hosts.ip('n1', 'route get 10.245.1.2'), 'via 10.78.0.99');
  hosts.addRange('n1', '10.245.0.0/16');
  const routes = () => hosts.ip('n1', 'route show');
  await hosts.until('the route', async () => /unreachable 10\.245\.0\.0\/16/.test(await routes()));
  t.match(
    await hosts.shell('n1', 'nft list table inet skein-wireguard'),
    /ip daddr 10\.245\.0\.0\/16 .*oifname != .* drop/,
  );
  t.ok(await hosts.reaches('pod1', ips));
});

t.test('wireguard: a node that boots without a quorum uses its stored keys', SLOW, async (t) => {
  await hosts.routesOver('skein.wg0', PAIR);
  for (const name of PAIR) await hosts.kill(name);
  await hosts.shell('n1', 'rm -r /run/skein-daemons; ip link del skein.wg0; nft flush ruleset');
  await hosts.start('n1', { ...REQUIRED, synced: false });
  t.ok(await hosts.reaches('pod1', ips));
});
