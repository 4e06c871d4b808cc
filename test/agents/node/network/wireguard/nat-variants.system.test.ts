/** NAT with other settings: IPv6 and required encryption, and an address that is on no interface. */

import t from 'tap';
import { hasPath, putBehindNat, readdressRouter, setRouterKind } from '../nat-sites.ts';
import { OverlayHosts } from '../overlay-hosts.ts';

t.setTimeout(0);
const SLOW = { timeout: 120_000 };

await t.test('nat: required encryption is relayed over IPv6', SLOW, async (t) => {
  const hosts = new OverlayHosts(['IPv6']);
  t.teardown(() => hosts.end());
  const sites = ['n2', 'n3'] as const;
  await hosts.create(['n1', ...sites]);
  for (const name of sites) await putBehindNat(hosts, [name], 'IPv6');
  await setRouterKind(hosts, 'n3', 'symmetric');
  for (const name of ['n1', ...sites]) await hosts.start(name, { encryption: 'required' });
  const ips = await hosts.addPod('n3', 'pod');
  await hasPath(hosts, sites, 'n1');
  t.ok(await hosts.reaches('n2', ips, 1328));
  const route = () => hosts.ip('n2', `route get ${ips[0]}`);
  await hosts.until('the MTU', async () => /mtu 1328/.test(await route()));
  t.match(await route(), 'src fd00:0:0:2:: ', 'policies know the node by this address');
});

await t.test(
  'nat: a node behind 1:1 NAT keeps VXLAN, with the MTU of its link',
  SLOW,
  async (t) => {
    const hosts = new OverlayHosts(['IPv4']);
    t.teardown(() => hosts.end());
    await hosts.create(['n1', 'n2']);
    const translation = `table ip cloud {
    chain out { type nat hook output priority -150; ip daddr 10.78.0.102 dnat to 10.78.0.2; }
  }`;
    await hosts.namespaces.run('n1', ['nft', '-f', '-'], translation);
    await hosts.ip('n2', 'link set eth0 mtu 1460');
    hosts.advertise('n2', ['10.78.0.102']);
    for (const name of ['n1', 'n2']) await hosts.start(name);
    t.ok(await hosts.reaches('n1', await hosts.addPod('n2', 'pod'), 1410));
    t.match(await hosts.ip('pod', 'link show eth0'), 'mtu 1410 ');
    t.strictSame(await hosts.paths('n1'), [
      { node: 'n2', transport: 'vxlan', endpoint: '10.78.0.102' },
    ]);
    t.notMatch(await hosts.shell('n1', 'ip link; nft list tables; ss -uln'), /wg|wireguard|6182/);
  },
);

await t.test('nat: a node without wg says so, and keeps its other pod traffic', SLOW, async (t) => {
  const hosts = new OverlayHosts(['IPv4']);
  t.teardown(() => hosts.end());
  await hosts.create(['n1', 'n2', 'n3']);
  await putBehindNat(hosts, ['n3']);
  // A whiteout hides the program in this host's mount namespace alone.
  await hosts.shell(
    'n1',
    `mkdir /run/hidden && mknod /run/hidden/wg c 0 0
    mount -t overlay overlay -o lowerdir=/run/hidden:/usr/bin /usr/bin`,
  );
  for (const name of ['n1', 'n2', 'n3']) await hosts.start(name);
  await hosts.addPod('n1', 'pod1');
  t.ok(await hosts.reaches('pod1', await hosts.addPod('n2', 'pod2')));
  t.match(hosts.warnings[0], /^WireGuardFailed: .*apt-get install wireguard-tools/);
  t.match(await hosts.paths('n1'), [
    { node: 'n2', transport: 'vxlan' },
    { node: 'n3', transport: 'none', reason: /^n3 cannot be dialled/ },
  ]);
});

await t.test('nat: two sites without a relay meet at what a witness sees', SLOW, async (t) => {
  const hosts = new OverlayHosts(['IPv4']);
  t.teardown(() => hosts.end());
  const sites = ['n1', 'n2'] as const;
  await hosts.create(sites);
  for (const name of sites) await putBehindNat(hosts, [name]);
  for (const name of sites) await hosts.start(name, { seenAs: `10.78.0.${name.slice(1)}` });
  const ips = await hosts.addPod('n2', 'pod');
  t.ok(await hosts.reaches('n1', ips));
  await readdressRouter(hosts, 'n2', '10.78.0.22');
  await hosts.start('n2', { seenAs: '10.78.0.22' });
  t.ok(await hosts.reaches('n1', ips), 'after a change of address');
});

await t.test('nat: a relay with a smaller MTU is no black hole', SLOW, async (t) => {
  const hosts = new OverlayHosts(['IPv4']);
  t.teardown(() => hosts.end());
  const sites = ['n2', 'n3'] as const;
  await hosts.create(['n1', ...sites]);
  for (const name of sites) await putBehindNat(hosts, [name]);
  await setRouterKind(hosts, 'n3', 'symmetric');
  for (const name of ['n1', 'router-n2', 'router-n3'])
    await hosts.ip(name, 'link set eth0 mtu 1460');
  for (const name of ['n1', ...sites]) await hosts.start(name);
  await hosts.addPod('n2', 'client');
  const ips = await hosts.addPod('n3', 'server');
  await hasPath(hosts, sites, 'n1');
  t.ok(await hosts.reaches('client', ips, 1380));
});

await t.test('nat: the MTU follows uplinks that are narrower than the links', SLOW, async (t) => {
  const hosts = new OverlayHosts(['IPv4', 'IPv6'], ['IPv4']);
  t.teardown(() => hosts.end());
  const names = ['n1', 'n2', 'n3'];
  await hosts.create(names);
  for (const name of ['n2', 'n3']) await putBehindNat(hosts, [name]);
  await setRouterKind(hosts, 'n3', 'symmetric');
  const blackHole = `table ip mobile {
    chain fragments { type filter hook prerouting priority -450; ip frag-off & 0x3fff != 0 drop; }
    chain errors { type filter hook output priority filter; ip protocol icmp drop; }
  }`;
  await hosts.namespaces.run('router-n2', ['nft', '-f', '-'], blackHole);
  await hosts.ip('router-n2', 'link set eth0 mtu 1400');
  // This one is narrow on the way out only, says so by ICMP, and passes fragments.
  await hosts.ip('router-n3', 'route change 10.78.0.0/24 dev eth0 mtu 1492');
  for (const name of names) await hosts.start(name);
  const ips = await hosts.addPod('n2', 'server');
  await hosts.addPod('n1', 'direct');
  await hosts.addPod('n3', 'relayed');
  await hasPath(hosts, ['n2', 'n3'], 'n1');
  t.ok(await hosts.reaches('direct', ips, 1440));
  t.ok(await hosts.reaches('relayed', ips, 1440));

  const mtus = async () =>
    (await Promise.all(names.map((name) => hosts.paths(name)))).flat().map(({ mtu }) => mtu);
  const wanted = [1328, 1424, 1328, 1264, 1424, 1264];
  await hosts.until(`the MTUs ${wanted}`, async () => `${await mtus()}` === `${wanted}`);
  const routes = () => hosts.ip('n3', 'route show table all dev skein.wg0');
  await hosts.until('the route', async () => /10\.244\.2\.0\/24 .*mtu 1264/.test(await routes()));
  t.match(await routes(), /fd00:0:0:2::\/64 .*mtu 1280/, 'the minimum of IPv6');

  // A new pod has learned no path MTU, and this one cannot: only the clamped MSS helps it.
  await hosts.addPod('n3', 'deaf');
  const deaf =
    'table ip deaf { chain errors { type filter hook input priority 0; ip protocol icmp drop; }; }';
  await hosts.namespaces.run('deaf', ['nft', '-f', '-'], deaf);
  hosts.namespaces.start('server', ['busybox', 'nc', '-l', '-p', '7000', '-e', 'cat']);
  await hosts.until('the server', async () =>
    (await hosts.namespaces.run('server', ['ss', '-ltn'])).includes(':7000'),
  );
  const client = ['timeout', '30', 'busybox', 'nc', ips[0] ?? '', '7000'];
  t.equal((await hosts.namespaces.run('deaf', client, 'Z'.repeat(65_536))).length, 65_536);
});
