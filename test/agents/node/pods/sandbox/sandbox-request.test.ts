/** A sandbox's hostname, /etc files, host ports and bandwidth limits. */

import { readFileSync, statSync } from 'node:fs';
import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import type { PodServices } from '../../../../../agents/node/pods/deps.ts';
import {
  hostsFile,
  resolvConf,
  utsHostnameOf,
} from '../../../../../agents/node/pods/sandbox/etc-files.ts';
import { etcMounts, writeEtcFiles } from '../../../../../agents/node/pods/sandbox/etc-writer.ts';
import {
  bandwidthOf,
  hostPortsOf,
} from '../../../../../agents/node/pods/sandbox/sandbox-request.ts';
import { testdir } from '../../../../support/testdir.ts';
import { pod } from '../support/records.ts';

const textOf = (...of: Parameters<typeof resolvConf>) => resolvConf(...of).text;

t.test('etc: the hosts file names the pod, its subdomain and its aliases', async (t) => {
  const of = pod({ subdomain: 'sub', hostAliases: [{ ip: '10.1.1.1', hostnames: ['a', 'b'] }] });
  const text = hostsFile(of, ['10.0.0.9'], 'cluster.local');
  t.match(text, '10.0.0.9\tweb.sub.default.svc.cluster.local\tweb\n');
  t.match(text, '10.1.1.1\ta\tb\n');
});

t.test(
  'etc: resolv.conf follows the policy, and the node while there is no cluster DNS',
  async (t) => {
    const node = 'nameserver 192.0.2.53\nsearch example\noptions timeout:1\n';
    const cluster = { servers: ['10.96.0.10'] };
    t.equal(textOf(pod(), node, undefined), node);
    t.equal(textOf(pod({ dnsPolicy: 'Default' }), node, cluster), node);
    t.equal(
      textOf(pod(), node, cluster),
      'nameserver 10.96.0.10\nsearch default.svc.cluster.local svc.cluster.local cluster.local example\noptions ndots:5\n',
    );
    t.equal(textOf(pod({ hostNetwork: true }), node, cluster), node);
    const both = pod({ hostNetwork: true, dnsPolicy: 'ClusterFirstWithHostNet' });
    t.match(textOf(both, node, cluster), /^nameserver 10\.96\.0\.10\n/);
    const own = { nameservers: ['10.9.9.9'], options: [{ name: 'ndots', value: '2' }] };
    t.equal(
      textOf(pod({ dnsPolicy: 'None', dnsConfig: own }), node, cluster),
      'nameserver 10.9.9.9\noptions ndots:2\n',
    );
  },
);

t.test('etc: entries beyond the resolver’s limits are dropped and reported', async (t) => {
  const nameservers = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
  const searches = Array.from({ length: 32 }, (_, index) => `s${index}`);
  const of = pod({ dnsConfig: { nameservers, searches } });
  const { text, omissions } = resolvConf(of, '', { servers: ['10.96.0.10'] });
  t.notMatch(text, '10.0.0.3');
  t.notMatch(text, 's29');
  t.match(omissions, [
    /^Search Line limits were exceeded, some search paths .* line is: default\.svc\..* s28$/,
    /^Nameserver limits were exceeded, .* nameserver line is: 10\.96\.0\.10 10\.0\.0\.1 10\.0\.0\.2$/,
  ]);
  const long = Array.from({ length: 10 }, (_, index) => `${'x'.repeat(240)}${index}`);
  const cut = resolvConf(pod({ dnsConfig: { searches: long } }), '', undefined);
  t.equal(cut.text.length, 'search \n'.length + 8 * 241 + 7);
});

t.test('etc: a pod cannot inject lines', async (t) => {
  const dnsConfig = {
    nameservers: ['10.9.9.9\nnameserver 6.6.6.6', '10.9.9.8'],
    searches: ['a.example\nnameserver 6.6.6.6', 'd.example'],
    options: [
      { name: 'ndots', value: '2\nnameserver 6.6.6.6' },
      { name: 'x\rnameserver 6.6.6.6' },
      { name: 'rotate' },
    ],
  };
  const { text, omissions } = resolvConf(pod({ dnsPolicy: 'None', dnsConfig }), '', undefined);
  t.equal(text, 'nameserver 10.9.9.8\nsearch d.example\noptions rotate\n');
  t.match(omissions, [/dnsConfig\.nameservers\[0\], .*searches\[0\], .*options\[0\], .*\[1\]$/]);
  const hostAliases = [
    { ip: '10.0.0.2', hostnames: ['a\n10.0.0.3 bank.example'] },
    { ip: '10.0.0.4\n10.0.0.3', hostnames: ['bank.example'] },
    { ip: '10.0.0.5', hostnames: ['fine'] },
  ];
  const hosts = hostsFile(pod({ hostAliases }), [], 'cluster.local');
  t.notMatch(hosts, 'bank.example');
  t.match(hosts, '10.0.0.5\tfine\n');
});

t.test('requests: host ports are published, not for pods on the host network', async (t) => {
  const ports = [{ containerPort: 80, hostPort: 8080 }, { containerPort: 81 }];
  const containers = [{ name: 'main', image: 'app:1', ports }];
  t.same(hostPortsOf(pod({ containers })), [
    { containerPort: 80, hostPort: 8080, protocol: 'TCP' },
  ]);
  t.same(hostPortsOf(pod({ containers, hostNetwork: true })), []);
});

t.test('hostname: short by default, setHostnameAsFQDN and hostnameOverride', async (t) => {
  const of = (spec: Partial<Pod['spec']>) => pod({ subdomain: 'sub', ...spec });
  t.equal(utsHostnameOf(of({}), 'cluster.local'), 'web');
  t.equal(utsHostnameOf(of({ hostname: 'db' }), 'cluster.local'), 'db');
  const full = { setHostnameAsFQDN: true };
  t.equal(utsHostnameOf(of(full), 'cluster.local'), 'web.sub.default.svc.cluster.local');
  t.equal(utsHostnameOf(pod(full), 'cluster.local'), 'web', 'no subdomain, no full name');
  t.equal(utsHostnameOf(of({ hostnameOverride: 'a.b' }), 'cluster.local'), 'a.b');
  const long = pod({}, { name: `${'a'.repeat(62)}-b` });
  t.equal(utsHostnameOf(long, 'cluster.local'), 'a'.repeat(62));
});

t.test('bandwidth: annotations are parsed and invalid values rejected', async (t) => {
  const of = (ingress: string, egress?: string) => {
    const key = 'kubernetes.io/ingress-bandwidth';
    const other = egress === undefined ? {} : { 'kubernetes.io/egress-bandwidth': egress };
    const metadata = { name: 'p', annotations: { [key]: ingress, ...other } };
    return bandwidthOf({ ...pod(), metadata });
  };
  t.equal(bandwidthOf(pod()), undefined);
  t.same(of('10M'), { ingressBits: 10_000_000 });
  t.same(of('10M', '1Gi'), { ingressBits: 10_000_000, egressBits: 2 ** 30 });
  t.throws(() => of('1'), /unreasonably small \(< 1kbit\)/);
  t.throws(() => of('2P'), /unreasonably large \(> 1Pbit\)/);
  t.throws(() => of('fast'), /"fast" is no quantity/);
});

t.test('etc: the search domains of the node lose the root and trailing dots', async (t) => {
  const of = pod({ dnsPolicy: 'Default' });
  t.equal(textOf(of, 'nameserver 10.0.0.1\nsearch .\n', undefined), 'nameserver 10.0.0.1\n');
  t.equal(textOf(of, 'search example. example\n', undefined), 'search example\n');
});

t.test("etc: without a resolver a pod gets the host's servers and an event", async (t) => {
  const root = testdir(t, { 'resolv.conf': 'nameserver 192.0.2.1\n' });
  const clusterDns = { servers: ['169.254.20.10'], missing: () => 'install unbound' };
  const events: unknown[] = [];
  const services = {
    settings: { root, resolvConfPath: `${root}/resolv.conf`, clusterDns },
    events: { record: (_subject: unknown, event: unknown) => events.push(event) },
  } as unknown as PodServices;
  await writeEtcFiles(services, pod({ dnsPolicy: 'Default' }), []);
  t.strictSame(events, []);
  await writeEtcFiles(services, pod(), []);
  t.match(events, [{ reason: 'MissingClusterDNS', message: /install unbound/ }]);
  const [mount] = etcMounts(services.settings, pod(), { name: 'main' });
  t.equal(readFileSync(mount?.hostPath ?? '', 'utf8'), 'nameserver 192.0.2.1\n');
});

t.test('etc: a pod keeps a resolver that does not run, and gets an event', async (t) => {
  const root = testdir(t, { 'resolv.conf': 'nameserver 192.0.2.1\n' });
  let isDown = false;
  const clusterDns = { servers: ['169.254.20.10'], isDown: async () => isDown };
  const reasons: string[] = [];
  const services = {
    settings: { root, resolvConfPath: `${root}/resolv.conf`, clusterDns },
    events: { record: (_subject: unknown, { reason }: { reason: string }) => reasons.push(reason) },
  } as unknown as PodServices;
  await writeEtcFiles(services, pod(), []);
  isDown = true;
  await writeEtcFiles(services, pod({ dnsPolicy: 'Default' }), []);
  t.strictSame(reasons, []);
  await writeEtcFiles(services, pod(), []);
  t.strictSame(reasons, ['ClusterDNSUnavailable']);
  const [mount] = etcMounts(services.settings, pod(), { name: 'main' });
  t.match(readFileSync(mount?.hostPath ?? '', 'utf8'), 'nameserver 169.254.20.10');
});

t.test('etc: every user of a pod can read the files, whatever the umask', async (t) => {
  const root = testdir(t);
  const before = process.umask(0o077);
  t.teardown(() => void process.umask(before));
  const services = { settings: { root, resolvConfPath: `${root}/none` } } as PodServices;
  await writeEtcFiles(services, pod(), ['10.0.0.9']);
  const mounts = etcMounts(services.settings, pod(), { name: 'main' });
  t.strictSame(
    mounts.map(({ hostPath }) => statSync(hostPath).mode & 0o777),
    [0o644, 0o644],
  );
});
