/** The network agent beside other programs that use the CNI directory, with real CNI plugins. */

import { existsSync } from 'node:fs';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { OverlayHosts } from './overlay-hosts.ts';

t.setTimeout(180_000);
const NAMES = ['n1', 'n2'];
const TUNING = { type: 'tuning', sysctl: { 'net.core.somaxconn': '777' } };

async function create(t: Test) {
  t.setTimeout(0);
  const hosts = new OverlayHosts(['IPv4', 'IPv6']);
  t.teardown(() => hosts.end());
  await hosts.create(NAMES);
  const directory = `${hosts.stateDir('n1')}/net.d`;
  const file = `${directory}/10-skein.conflist`;
  const hasFile = (is: boolean) => hosts.until('the file', async () => existsSync(file) === is);
  return { hosts, directory, file, hasFile };
}

t.test('network: a chained plugin outlasts a restart, a new podCIDR and a new MTU', async (t) => {
  const { hosts, file, hasFile } = await create(t);
  hosts.assignPodCidrs('n1', ['IPv4']);
  await Promise.all(NAMES.map((name) => hosts.start(name)));
  await hasFile(true);
  const read = async () => JSON.parse(await readFile(file, 'utf8'));
  const config = await read();
  const tuning = { ...TUNING, dataDir: `${hosts.stateDir('n1')}/tuning` };
  await writeFile(file, JSON.stringify({ ...config, plugins: [...config.plugins, tuning] }));
  await hosts.kill('n1');
  await hosts.ip('n1', 'link set eth0 mtu 1400');
  hosts.assignPodCidrs('n1', ['IPv4', 'IPv6']);
  await hosts.start('n1');
  await hosts.until('the new MTU', async () => (await read()).plugins[0].mtu === 1350);
  t.strictSame(await hosts.addPod('n1', 'pod1'), ['10.244.1.2', 'fd00:0:0:1::2']);
  t.equal(await hosts.namespaces.run('pod1', ['cat', '/proc/sys/net/core/somaxconn']), '777\n');
  t.ok(await hosts.reaches('pod1', await hosts.addPod('n2', 'pod2')));
  await rm(file);
  t.ok(await hasFile(true), 'a deleted file is written again');
});

t.test('network: pods start although the CNI directory is read-only', async (t) => {
  const { hosts, directory } = await create(t);
  await hosts.shell('n1', `mkdir ${directory}; mount -t tmpfs -o ro tmpfs ${directory}`);
  await hosts.start('n1');
  t.strictSame(await hosts.addPod('n1', 'pod1'), ['10.244.1.2', 'fd00:0:0:1::2']);
  t.match(hosts.warnings, { length: 1, 0: /^CNIConfigNotWritten: .*EROFS.*--cni-conf-dir/ });
});

t.test("network: the routes of a user's own network are left alone", async (t) => {
  const { hosts, directory, hasFile } = await create(t);
  await Promise.all(NAMES.map((name) => hosts.start(name)));
  await hosts.routesOver('skein.vxlan', NAMES);
  const routes = () =>
    hosts.ip('n1', 'route show 10.244.2.0/24', 'route show table all fd00:0:0:2::/64');
  const routesAre = (pattern: RegExp) =>
    hosts.until(`${pattern}`, async () => pattern.test(await routes()));
  const fallbacks = /^(.* dev skein\.vxlan proto 119 metric 4096 .*\n){2}$/;
  const ipam = { type: 'host-local', subnet: '10.244.1.0/24', dataDir: `${directory}/../own` };
  const plugins = [{ type: 'bridge', bridge: 'own0', isDefaultGateway: true, ipam }];
  await mkdir(directory, { recursive: true });
  const own = `${directory}/20-own.conflist`;
  await writeFile(own, JSON.stringify({ cniVersion: '1.0.0', name: 'own', plugins }));
  await hasFile(false);
  await routesAre(fallbacks);
  await hosts.addPod('n1', 'pod1');
  const [remote = ''] = await hosts.addPod('n2', 'pod2');
  t.ok(await hosts.reaches('pod1', [remote]), 'a network without an agent keeps the tunnel');

  await hosts.ip('n1', 'route add 10.244.2.0/24 via 10.78.0.2 proto static');
  const theirs = /^10\.244\.2\.0\/24 via 10\.78\.0\.2 dev eth0 proto static \n$/;
  t.ok(await routesAre(theirs), 'ours are withdrawn');
  await hosts.kill('n1');
  await hosts.ip('n1', 'link del skein.vxlan');
  await hosts.start('n1');
  await hosts.until('a whole reconcile', async () =>
    (await hosts.ip('n1', 'route show table all')).includes('10.96.0.0/16'),
  );
  t.match(await routes(), theirs, 'also after a restart');

  await hosts.ip('n1', 'route del 10.244.2.0/24 proto static');
  await routesAre(fallbacks);
  await rm(own);
  await hasFile(true);
  t.ok(await routesAre(/^10\S+ via \S+ dev skein\.vxlan proto 119 onlink \n.* metric 1024 .*\n$/));
});
