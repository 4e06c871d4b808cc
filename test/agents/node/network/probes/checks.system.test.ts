/** Probes through the kernel's tunnels; prober.test.ts covers what follows from their results. */

import t from 'tap';
import { OverlayHosts } from '../overlay-hosts.ts';

const PROCESS = new URL('./check-process.ts', import.meta.url).pathname;
const PAIR = ['n1', 'n2'];
const TUNNELS = [
  {
    family: 'IPv4',
    device: 'skein.vxlan',
    own: '10.78.0.1',
    address: '10.78.0.2',
    tunnel: '10.244.2.0',
    more: {},
  },
  {
    family: 'IPv6',
    device: 'skein.wg0',
    own: 'fd78::1',
    address: 'fd78::2',
    tunnel: 'fd00:0:0:2::',
    more: { encryption: 'required' },
  },
] as const;

t.setTimeout(180_000);

for (const { family, device, own, address, tunnel, more } of TUNNELS) {
  t.test(`probes: a peer's kernel answers through ${device}, until UDP is dropped`, async (t) => {
    t.setTimeout(0);
    const hosts = new OverlayHosts([family]);
    t.teardown(() => hosts.end());
    await hosts.create(PAIR);
    await Promise.all(PAIR.map((name) => hosts.start(name, more)));
    await hosts.routesOver(device, PAIR);
    await hosts.reaches('n1', [tunnel]);
    const peer = JSON.stringify({ name: 'n2', address, tunnel });
    const check = async () =>
      JSON.parse(await hosts.namespaces.run('n1', [process.execPath, PROCESS, peer]));
    const drop = (match: string) =>
      hosts.shell(
        'n2',
        `nft 'add table inet t; add chain inet t c { type filter hook input priority 0; }; add rule inet t c ${match} drop'`,
      );
    t.match(
      await hosts.ip('n1', 'route show table all'),
      new RegExp(`dev ${device} table default`),
      'Services are routed',
    );
    t.match(await check(), { kind: 'reached' });
    await drop('tcp dport != 6443');
    t.match(await check(), { kind: 'reached' }, 'behind a firewall that admits only the API');
    await drop('meta l4proto udp');
    t.match(await check(), { kind: 'failed', answersOutside: true, source: own });
  });
}
