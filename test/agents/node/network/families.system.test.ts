/** IPv6 and dual stack against the kernel; pod-network.system.test.ts covers IPv4 alone. */

import t, { type Test } from 'tap';
import type { IpFamily } from '../../../../src/lib/ip.ts';
import { OverlayHosts } from './overlay-hosts.ts';

t.setTimeout(180_000);
const NAMES = ['n1', 'n2'];

async function create(t: Test, families: IpFamily[], underlay?: IpFamily[]): Promise<OverlayHosts> {
  t.setTimeout(0);
  const hosts = new OverlayHosts(families, underlay);
  t.teardown(() => hosts.end());
  await hosts.create(NAMES);
  return hosts;
}

for (const [underlay, mtu] of [
  ['IPv4', 1450],
  ['IPv6', 1430],
] as const) {
  t.test(`network: running nodes with ${underlay} addresses gain a second podCIDR`, async (t) => {
    const hosts = await create(t, ['IPv4', 'IPv6'], [underlay]);
    for (const name of NAMES) hosts.assignPodCidrs(name, ['IPv4']);
    await Promise.all(NAMES.map((name) => hosts.start(name)));
    t.strictSame(await hosts.addPod('n2', 'old'), ['10.244.2.2']);
    await hosts.routesOver('skein.vxlan', NAMES);
    await hosts.reaches('n1', ['10.244.2.2']);
    const { lost } = await hosts.lossDuring([['n1', '10.244.2.2']], () => {
      for (const name of NAMES) hosts.assignPodCidrs(name, ['IPv4', 'IPv6']);
      return hosts.routesOver('skein.vxlan', NAMES);
    });
    t.equal(lost, 0, 'a running pod loses no packet');

    await hosts.addPod('n1', 'client');
    const ips = await hosts.addPod('n2', 'new');
    t.strictSame(ips, ['10.244.2.3', 'fd00:0:0:2::2']);
    t.match(await hosts.ip('new', 'link show eth0'), `mtu ${mtu} `);
    t.ok(await hosts.reaches('client', ips, mtu), 'full-sized packets of both families pass');
    t.match(
      await hosts.shell('n1', 'nstat -asz IpFragOKs Ip6FragOKs'),
      /OKs +0 .*\n.*OKs +0 /,
      'whole',
    );
    await hosts.removePod('n2', 'new');
    t.strictSame(
      await hosts.addPod('n2', 'again', 'new'),
      ips,
      'a new sandbox gets both IPs again',
    );
  });
}

t.test('network: IPv6 alone', async (t) => {
  const hosts = await create(t, ['IPv6']);
  await hosts.ip('n2', 'link add docker0 type bridge');
  await Promise.all(NAMES.map((name) => hosts.start(name)));
  await hosts.addPod('n1', 'client');
  const ips = await hosts.addPod('n2', 'pod');
  const [, link] = /dev (\S+)/.exec(await hosts.ip('n2', `route get ${ips[0]}`)) ?? [];
  const sysctl = async (label: string, name: string) =>
    Number(await hosts.namespaces.run(label, ['cat', `/proc/sys/net/ipv6/conf/${name}`]));
  t.equal(await sysctl('pod', 'eth0/accept_dad'), 0, 'the pod does not wait for DAD');
  t.equal(await sysctl('n2', `${link}/accept_dad`), 0, 'nor does its gateway');
  t.equal(await sysctl('n2', 'eth0/accept_ra'), 2, 'the uplink keeps router advertisements');
  t.equal(await sysctl('n2', 'docker0/accept_ra'), 1, 'those of containers are ignored');
  t.ok(await hosts.reaches('client', ips));
  t.ok(await hosts.reaches('n1', ips));

  const state = async () => {
    const routes = await hosts.shell(
      'n2',
      'ip -6 route; ip -6 route get fd00:10:96::1 2>&1 | sed s/metric.*//; cat /proc/sys/net/ipv6/conf/all/forwarding',
    );
    return routes.split('\n').sort().join('\n');
  };
  await hosts.ip('n2', 'route del ::/0');
  const whole = await state();
  t.match(whole, /^fd00:10:96::1 .*dev skein.vxlan/m, 'Services need no default route');
  for (const damage of [
    `ip route del ${ips[0]}`,
    `ip addr flush dev ${link}; ip neigh flush dev ${link}`,
    `ip link set ${link} down`,
    'ip link del skein.vxlan',
    'ip -6 rule del priority 32767',
    'echo 0 > /proc/sys/net/ipv6/conf/all/forwarding',
  ]) {
    await hosts.shell('n2', damage);
    await hosts.until(`the repair of ${damage}`, async () => (await state()) === whole);
    t.ok(await hosts.reaches('client', ips), `repaired: ${damage}`);
  }

  await Promise.all(NAMES.map((name) => hosts.start(name, { mode: 'auto' })));
  await hosts.routesOver('eth0', NAMES);
  t.ok(await hosts.reaches('client', ips), 'mode auto needs no tunnel');
});

t.test('network: after a crash the agent restarts alone, and goes on repairing', async (t) => {
  const hosts = await create(t, ['IPv4', 'IPv6']);
  await Promise.all(NAMES.map((name) => hosts.start(name)));
  const old = await hosts.addPod('n2', 'old');
  await hosts.routesOver('skein.vxlan', NAMES);
  await hosts.crash('n2');
  const ips = [...old, ...(await hosts.addPod('n2', 'new'))];
  t.ok(await hosts.reaches('n1', ips), 'a pod that was attached meanwhile has its network');
  await hosts.ip('n2', 'link del skein.vxlan', `route del ${old[0]}`);
  t.ok(await hosts.reaches('n1', ips), 'the tunnel and the route to a pod are restored');
  t.strictSame(await hosts.restarts('n2'), { bystander: 0, network: 1 });
  const monitors = await hosts.shell('n2', "grep -lsa '^ip.monitor' /proc/[0-9]*/cmdline || true");
  t.match(monitors, /^\S+\n?$/, 'one `ip monitor` runs');
});
