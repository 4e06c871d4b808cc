/** Pod traffic through real NAT: n1 and n2 can be dialled, n3 and n4 are at one site, n5 at another. */

import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import type { Readable } from 'node:stream';
import t from 'tap';
import { UNDIALABLE_ANNOTATION } from '../../../../../agents/common/undialable.ts';
import { keyFileOf, ROTATE_ANNOTATION } from '../../../../../agents/node/network/encryption.ts';
import { hasPath, putBehindNat, readdressRouter, setRouterKind } from '../nat-sites.ts';
import { OverlayHosts } from '../overlay-hosts.ts';

t.setTimeout(0);
const SLOW = { timeout: 180_000 };
const NAMES = ['n1', 'n2', 'n3', 'n4', 'n5'];
const SITES = ['n3', 'n5'] as const;
const hosts = new OverlayHosts(['IPv4', 'IPv6'], ['IPv4']);
t.teardown(() => hosts.end());
await hosts.create(NAMES);
await putBehindNat(hosts, ['n3', 'n4']);
await putBehindNat(hosts, ['n5']);
const ips: Record<string, readonly string[]> = {};
for (const name of NAMES) {
  await hosts.start(name);
  ips[name] = await hosts.addPod(name, `pod-${name}`);
}
const { n3: near = [], n5: far = [] } = ips;
const pathOf = async (from: string, to: string) =>
  (await hosts.paths(from)).find(({ node }) => node === to);

hosts.namespaces.start('pod-n5', ['busybox', 'nc', '-l', '-p', '7000', '-e', 'cat']);
await hosts.until('the server', async () =>
  (await hosts.namespaces.run('pod-n5', ['ss', '-ltn'])).includes(':7000'),
);
let connection: ChildProcess | undefined;

/** True once 64 KiB have gone there and back over the one connection between the two sites. */
async function echoes(): Promise<true> {
  const text = 'Z'.repeat(65_536);
  connection ??= hosts.namespaces.start('pod-n3', ['busybox', 'nc', far[0] ?? '', '7000']);
  connection.stdin?.write(text);
  const signal = AbortSignal.timeout(60_000);
  const output = connection.stdout as Readable;
  for (let bytes = 0; bytes < text.length; ) {
    const chunk = output.read() as Buffer | null;
    if (chunk) bytes += chunk.length;
    else await once(output, 'readable', { signal });
  }
  return true;
}

await t.test('nat: each pair takes the best path, without a setting', SLOW, async (t) => {
  for (const from of NAMES) await hosts.reaches(`pod-${from}`, Object.values(ips).flat());
  await hasPath(hosts, SITES, 'direct');
  await hasPath(hosts, ['n3', 'n4'], 'direct');
  t.match(await pathOf('n1', 'n2'), { transport: 'vxlan', endpoint: '10.78.0.2' });
  t.notMatch(await hosts.shell('n1', 'wg'), '10.78.0.2:');
  t.match(await pathOf('n3', 'n4'), { endpoint: '192.168.77.11:61820' }, 'the same LAN');
  t.match(await pathOf('n3', 'n5'), { endpoint: '10.78.0.5:61820' }, 'the same private address');
  t.ok(await echoes());
});

await t.test('nat: a connection survives a new outer address', SLOW, async (t) => {
  await readdressRouter(hosts, 'n5', '10.78.0.55');
  t.ok(await echoes());
  const isNew = async () => (await pathOf('n3', 'n5'))?.endpoint === '10.78.0.55:61820';
  t.ok(await hosts.until('the new endpoint', isNew));
});

await t.test('nat: symmetric NAT is relayed, and the relay reads nothing', SLOW, async (t) => {
  await setRouterKind(hosts, 'n5', 'symmetric');
  await hasPath(hosts, SITES, 'n1');
  const command = 'exec tcpdump -i skein.wg0 -nlA --immediate-mode 2>&1';
  const capture = hosts.namespaces.start('n1', ['sh', '-c', command]);
  let text = '';
  capture.stdout?.on('data', (chunk) => {
    text += chunk;
  });
  await hosts.until('the capture', async () => text.includes('listening on'));
  t.ok(await echoes());
  t.ok(await hosts.reaches('pod-n5', near, 1376), 'both families');
  await hosts.until('relayed data', async () =>
    /10\.244\.3\.255\.61820 > 10\.244\.5\.255\.61820: UDP, length 1\d{3}/.test(text),
  );
  capture.kill();
  t.notMatch(text, 'Z'.repeat(20));
  t.match(await hosts.ip('n3', `route get ${far[0]}`), /src 10\.244\.3\.0 .*mtu 1376/s);
  t.match(await pathOf('n3', 'n5'), { reason: /^no UDP answer from .*10\.78\.0\.55:/ });
});

await t.test('nat: a relayed path survives a rotation and dead processes', SLOW, async (t) => {
  hosts.annotate('n1', { [ROTATE_ANNOTATION]: 'now' });
  for (const name of NAMES) await hosts.hasDevices(name, ['skein.vxlan', 'skein.wg1']);
  t.ok(await echoes());
  const stopped = ['n1', ...SITES];
  for (const name of stopped) await hosts.kill(name);
  t.ok(await echoes(), 'without the processes');
  for (const name of stopped) await hosts.start(name);
  await hasPath(hosts, SITES, 'n1');
  t.ok(await echoes(), 'after their restart');
});

await t.test('nat: another node relays when the relay is lost', SLOW, async (t) => {
  await hosts.ip('switch', 'link set n1 down');
  await hasPath(hosts, SITES, 'n2');
  t.ok(await echoes());
  await hosts.ip('switch', 'link set n1 up');
});

await t.test('nat: a direct path replaces the relay as soon as it exists', SLOW, async (t) => {
  await setRouterKind(hosts, 'n5', 'cone');
  await hasPath(hosts, SITES, 'direct');
  await hosts.until('the full MTU', async () => !/mtu/.test(await hosts.ip('n3', 'route show')));
  for (const name of ['n1', 'n2']) await hosts.ip('switch', `link set ${name} down`);
  t.ok(await echoes(), 'without any relay');
  await hasPath(hosts, ['n1', 'n3'], 'none');
  t.match(await pathOf('n3', 'n1'), { reason: /no UDP answer from 10\.78\.0\.1:61821/ });
  for (const name of ['n1', 'n2']) await hosts.ip('switch', `link set ${name} up`);
});

await t.test('nat: nothing is left when no node is behind NAT', SLOW, async (t) => {
  for (const name of NAMES) hosts.annotate(name, { [UNDIALABLE_ANNOTATION]: null });
  await hosts.until('the cleanup', async () => !existsSync(keyFileOf(hosts.stateDir('n1'))));
  const left = 'nft list tables; ip link; ip route show table all; ss -uln';
  t.notMatch(await hosts.shell('n1', left), /skein-wireguard|skein\.wg|10\.244\.\d\.255|6182/);
  hosts.annotate('n3', { [UNDIALABLE_ANNOTATION]: 'n1' });
  t.ok(await hosts.reaches('pod-n1', near), 'and it comes back');
});
