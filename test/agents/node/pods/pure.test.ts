/** Tables for the small pure parts: expansion, environment, probes, files under /etc, images, QoS. */

import t from 'tap';
import {
  expand,
  fieldValue,
  resourceFieldValue,
} from '../../../../agents/node/pods/common/downward-api.ts';
import { oomScoreAdj } from '../../../../agents/node/pods/common/resources.ts';
import { containerRequest } from '../../../../agents/node/pods/containers/container-request.ts';
import { buildEnv } from '../../../../agents/node/pods/containers/env.ts';
import {
  goDuration,
  RESTART_BACKOFF_DEFAULTS,
  restartBackoffUpTo,
} from '../../../../agents/node/pods/containers/restart-policy.ts';
import { serviceEnv } from '../../../../agents/node/pods/containers/service-env.ts';
import type { Container, Pod, Service } from '../../../../agents/node/pods/kinds.ts';
import { countResult, FRESH } from '../../../../agents/node/pods/probes/thresholds.ts';
import { isRegistryUnreachable } from '../../../../agents/node/pods/runtime/docker-errors.ts';
import {
  hostsFile,
  kernelNameOf,
  resolvConf,
} from '../../../../agents/node/pods/sandbox/etc-files.ts';
import { bandwidthOf, hostPortsOf } from '../../../../agents/node/pods/sandbox/sandbox-request.ts';
import { podRefusal, rootRefusal } from '../../../../agents/node/pods/security/security-context.ts';
import { qosClassOf } from '../../../../src/resources/core/pod/qos.ts';
import { pod } from './support/records.ts';

const textOf = (...of: Parameters<typeof resolvConf>) => resolvConf(...of).text;
const noObjects = { configMap: () => undefined, secret: () => undefined, services: () => [] };
const context = (of: Pod) => ({
  pod: of,
  nodeName: 'node-a',
  podIPs: ['10.0.0.9'],
  hostIPs: ['192.0.2.1'],
  allocatable: { cpuMilli: 2_000, memoryBytes: 4 * 1024 ** 3 },
});

t.test('expand: references, escapes and what is left as it is', async (t) => {
  const values: Record<string, string> = { A: '1', B: 'two' };
  const lookup = (name: string) => values[name];
  for (const [text, expected] of [
    ['$(A)-$(B)', '1-two'],
    ['$(UNKNOWN)', '$(UNKNOWN)'],
    ['$$(A)', '$(A)'],
    ['$$$(A)', '$1'],
    ['$(A', '$(A'],
    ['a$', 'a$'],
    ['$A', '$A'],
    ['', ''],
  ] as const) {
    t.equal(expand(text, lookup), expected, text);
  }
});

t.test('env: later variables see earlier ones, and win over those of Services', async (t) => {
  const service: Service = {
    metadata: { name: 'web', namespace: 'default' },
    spec: { clusterIP: '10.96.0.1', ports: [{ port: 80 }] },
  };
  const spec: Container = {
    name: 'main',
    env: [
      { name: 'A', value: 'a' },
      { name: 'B', value: '$(A)b $(WEB_SERVICE_HOST)' },
      { name: 'WEB_SERVICE_PORT', value: 'mine' },
    ],
  };
  const result = buildEnv(context(pod()), spec, { ...noObjects, services: () => [service] });
  t.equal(result.kind, 'built');
  if (result.kind !== 'built') return;
  t.equal(result.env.get('B'), 'ab 10.96.0.1');
  t.equal(result.env.get('WEB_SERVICE_PORT'), 'mine');
  t.equal(result.env.get('WEB_PORT_80_TCP_ADDR'), '10.96.0.1');
});

t.test('env: what is missing is named as upstream names it, unless optional', async (t) => {
  const build = (variable: NonNullable<Container['env']>[number]) =>
    buildEnv(
      context(pod()),
      { name: 'main', env: [variable] },
      {
        ...noObjects,
        configMap: (_, name) =>
          name === 'there' ? { metadata: { name, namespace: 'default' }, data: {} } : undefined,
      },
    );
  const from = (name: string, optional?: boolean) => ({
    name: 'V',
    valueFrom: { configMapKeyRef: { name, key: 'k', optional } },
  });
  t.match(build(from('absent')), { kind: 'missing', message: 'configmap "absent" not found' });
  t.match(build(from('there')), {
    kind: 'missing',
    message: "couldn't find key k in ConfigMap default/there",
  });
  t.match(build(from('absent', true)), { kind: 'built' });
});

t.test('service env: names, ports and links, headless left out', async (t) => {
  const services: Service[] = [
    {
      metadata: { name: 'redis-master', namespace: 'default' },
      spec: {
        clusterIP: '10.0.0.11',
        ports: [
          { name: 'main', port: 6379, protocol: 'TCP' },
          { name: 'dns', port: 53, protocol: 'UDP' },
        ],
      },
    },
    { metadata: { name: 'headless', namespace: 'default' }, spec: { clusterIP: 'None' } },
    {
      metadata: { name: 'elsewhere', namespace: 'other' },
      spec: { clusterIP: '10.0.0.12', ports: [{ port: 1 }] },
    },
  ];
  t.same(Object.fromEntries(serviceEnv(services, 'default', true)), {
    REDIS_MASTER_SERVICE_HOST: '10.0.0.11',
    REDIS_MASTER_SERVICE_PORT: '6379',
    REDIS_MASTER_SERVICE_PORT_MAIN: '6379',
    REDIS_MASTER_SERVICE_PORT_DNS: '53',
    REDIS_MASTER_PORT: 'tcp://10.0.0.11:6379',
    REDIS_MASTER_PORT_6379_TCP: 'tcp://10.0.0.11:6379',
    REDIS_MASTER_PORT_6379_TCP_PROTO: 'tcp',
    REDIS_MASTER_PORT_6379_TCP_PORT: '6379',
    REDIS_MASTER_PORT_6379_TCP_ADDR: '10.0.0.11',
    REDIS_MASTER_PORT_53_UDP: 'udp://10.0.0.11:53',
    REDIS_MASTER_PORT_53_UDP_PROTO: 'udp',
    REDIS_MASTER_PORT_53_UDP_PORT: '53',
    REDIS_MASTER_PORT_53_UDP_ADDR: '10.0.0.11',
  });
  t.equal(serviceEnv(services, 'default', false).size, 0);
});

t.test('fields: values of the pod, and limits that fall back to the node', async (t) => {
  const of = pod({ serviceAccountName: 'sa' }, { labels: { b: '2', a: 'x"y' } });
  const field = (fieldPath: string) => fieldValue(context(of), { fieldPath });
  t.equal(field('metadata.uid'), 'uid-1');
  t.equal(field("metadata.labels['b']"), '2');
  t.equal(field('metadata.labels'), 'a="x\\"y"\nb="2"');
  t.equal(field('status.hostIP'), '192.0.2.1');
  t.equal(field('spec.unknown'), undefined);
  const limited = { name: 'main', resources: { limits: { cpu: '1500m', memory: '64Mi' } } };
  const resource = (resource: string, divisor?: string, spec: Container = limited) =>
    resourceFieldValue(context(of), { resource, divisor }, spec);
  t.equal(resource('limits.cpu'), '2');
  t.equal(resource('limits.cpu', '1m'), '1500');
  t.equal(resource('limits.memory', '1Mi'), '64');
  t.equal(resource('requests.memory'), '67108864');
  t.equal(resource('limits.cpu', undefined, { name: 'main' }), '2');
  t.equal(resource('requests.cpu', undefined, { name: 'main' }), '0');
});

t.test('probes: thresholds count results in a row', async (t) => {
  const probe = { failureThreshold: 2, successThreshold: 2 };
  let state = FRESH;
  const verdicts = (
    ['failure', 'failure', 'success', 'failure', 'success', 'success'] as const
  ).map((result) => {
    const counted = countResult(state, result, probe);
    state = counted.state;
    return counted.verdict;
  });
  t.same(verdicts, [undefined, 'failure', undefined, undefined, undefined, 'success']);
});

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

t.test('etc: what a resolver does not take is left out and said', async (t) => {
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

t.test('etc: no value of a pod adds a line', async (t) => {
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

t.test('images: a registry out of reach is told from one that refuses', async (t) => {
  t.ok(isRegistryUnreachable('Get "https://r/v2/": dial tcp: lookup r: no such host'));
  t.ok(
    isRegistryUnreachable(
      'net/http: request canceled (Client.Timeout exceeded while awaiting headers)',
    ),
  );
  t.notOk(isRegistryUnreachable('pull access denied for x, repository does not exist'));
  t.notOk(isRegistryUnreachable('manifest for x:1 not found: manifest unknown'));
});

t.test('qos: class and out-of-memory score follow requests and limits', async (t) => {
  const of = (resources: Container['resources']) =>
    pod({ containers: [{ name: 'main', image: 'app:1', resources }] });
  const equal = { cpu: '1', memory: '1Gi' };
  const guaranteed = of({ requests: equal, limits: equal });
  const burstable = of({ requests: { memory: '1Gi' } });
  t.equal(qosClassOf(guaranteed), 'Guaranteed');
  t.equal(qosClassOf(burstable), 'Burstable');
  t.equal(qosClassOf(of(undefined)), 'BestEffort');
  const settings = { memoryBytes: 4 * 1024 ** 3, oomScoreMin: -1000 };
  const score = (one: Pod, more = {}) =>
    oomScoreAdj(one, one.spec.containers[0] as Container, { ...settings, ...more });
  t.equal(score(guaranteed), -997);
  t.equal(score(guaranteed, { oomScoreMin: 0 }), 0, 'where no process may be protected');
  t.equal(score(burstable), 750);
  t.equal(score(of({ requests: { memory: '4Gi' } })), 3, 'above every Guaranteed pod');
  t.equal(score(of({ requests: { memory: '1' } })), 999, 'below every BestEffort pod');
  t.equal(score(of(undefined)), 1000);
  const critical = { ...burstable, spec: { ...burstable.spec, priority: 2_000_001_000 } };
  t.equal(score(critical), -997);
  const sidecar: Container = { name: 'helper', restartPolicy: 'Always' };
  const served = { ...burstable, spec: { ...burstable.spec, initContainers: [sidecar] } };
  t.equal(oomScoreAdj(served, sidecar, settings), 750, 'a sidecar is spared like what it serves');
});

t.test('security: non-root is checked against the spec and the image', async (t) => {
  const spec = { name: 'main', securityContext: { runAsNonRoot: true } };
  t.match(rootRefusal(pod(), spec, ''), 'image will run as root');
  t.match(rootRefusal(pod(), spec, 'www-data'), 'image has non-numeric user (www-data)');
  t.match(rootRefusal(pod(), spec, '00:1'), 'image will run as root');
  t.match(rootRefusal(pod(), spec, '4294967296'), 'invalid user (4294967296)', '0 in 32 bits');
  t.equal(rootRefusal(pod(), spec, '1000'), undefined);
  const zero = { name: 'main', securityContext: { runAsNonRoot: true, runAsUser: 0 } };
  t.match(rootRefusal(pod(), zero, '1000'), "container's runAsUser breaks non-root policy");
});

const HOST = { appArmor: false };

t.test('security: sysctls that could harm others are refused', async (t) => {
  const of = (name: string) => pod({ securityContext: { sysctls: [{ name, value: '1' }] } });
  t.equal(podRefusal(of('kernel.shm_rmid_forced'), HOST), undefined);
  t.same(podRefusal(of('kernel.msgmax'), HOST), {
    reason: 'SysctlForbidden',
    message: 'forbidden sysctl: "kernel.msgmax" not allowlisted',
  });
  const onHost = { ...of('net/ipv4/tcp_syncookies') };
  t.equal(podRefusal(onHost, HOST), undefined);
  onHost.spec = { ...onHost.spec, hostNetwork: true };
  t.match(podRefusal(onHost, HOST), { message: /not allowed with host Net enabled$/ });
});

t.test(
  'requests: a container is asked for with expanded words and bounded resources',
  async (t) => {
    const spec: Container = {
      name: 'main',
      image: 'app:1',
      command: ['run', '$(WHO)'],
      resources: { requests: { cpu: '250m' }, limits: { cpu: '500m', memory: '64Mi' } },
    };
    const request = containerRequest(pod({ containers: [spec] }), spec, {
      settings: { nodeName: 'node-a', memoryBytes: 1024 ** 3, oomScoreMin: 0 },
      sandboxId: 'box',
      restartCount: 2,
      env: new Map([['WHO', 'me']]),
      mounts: [],
      security: { imageUser: '' },
    });
    t.match(request, {
      name: 'skein_main_web_default_uid-1_2',
      command: ['run', 'me'],
      env: ['WHO=me'],
      network: 'sandbox',
      resources: { cpuShares: 256, cpuQuotaUs: 50_000, memoryBytes: 67_108_864 },
    });
    t.equal(request.labels['io.kubernetes.container.restartCount'], '2');
  },
);

t.test('requests: host ports are published, not for pods on the host network', async (t) => {
  const ports = [{ containerPort: 80, hostPort: 8080 }, { containerPort: 81 }];
  const containers = [{ name: 'main', image: 'app:1', ports }];
  t.same(hostPortsOf(pod({ containers })), [
    { containerPort: 80, hostPort: 8080, protocol: 'TCP' },
  ]);
  t.same(hostPortsOf(pod({ containers, hostNetwork: true })), []);
});

t.test('durations: as Go prints them', async (t) => {
  t.equal(goDuration(10_000), '10s');
  t.equal(goDuration(80_000), '1m20s');
  t.equal(goDuration(300_000), '5m0s');
  t.equal(goDuration(200), '200ms');
});

t.test('host names: short, full when asked for, or as overridden', async (t) => {
  const of = (spec: Partial<Pod['spec']>) => pod({ subdomain: 'sub', ...spec });
  t.equal(kernelNameOf(of({}), 'cluster.local'), 'web');
  t.equal(kernelNameOf(of({ hostname: 'db' }), 'cluster.local'), 'db');
  const full = { setHostnameAsFQDN: true };
  t.equal(kernelNameOf(of(full), 'cluster.local'), 'web.sub.default.svc.cluster.local');
  t.equal(kernelNameOf(pod(full), 'cluster.local'), 'web', 'no subdomain, no full name');
  t.equal(kernelNameOf(of({ hostnameOverride: 'a.b' }), 'cluster.local'), 'a.b');
  const long = pod({}, { name: `${'a'.repeat(62)}-b` });
  t.equal(kernelNameOf(long, 'cluster.local'), 'a'.repeat(62));
});

t.test('restarts: a limit on the delay holds for the first one too', async (t) => {
  t.same(restartBackoffUpTo(2_000), { initialMs: 2_000, maxMs: 2_000 });
  t.same(restartBackoffUpTo(300_000), RESTART_BACKOFF_DEFAULTS);
});

t.test('bandwidth: limits are read from annotations, and nonsense is refused', async (t) => {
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
