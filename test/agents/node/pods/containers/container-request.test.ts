/** A container's environment, downward API values, resources and restart backoff. */

import t from 'tap';
import type { Container, Pod, Service } from '../../../../../agents/common/kinds.ts';
import {
  expand,
  fieldValue,
  resourceFieldValue,
} from '../../../../../agents/node/pods/common/downward-api.ts';
import { oomScoreAdj } from '../../../../../agents/node/pods/common/resources.ts';
import { containerRequest } from '../../../../../agents/node/pods/containers/container-request.ts';
import { buildEnv } from '../../../../../agents/node/pods/containers/env.ts';
import {
  goDuration,
  RESTART_BACKOFF_DEFAULTS,
  restartBackoffUpTo,
} from '../../../../../agents/node/pods/containers/restart-policy.ts';
import { serviceEnv } from '../../../../../agents/node/pods/containers/service-env.ts';
import { podContainerOf } from '../../../../../agents/node/pods/runtime/docker/container-spec.ts';
import { qosClassOf } from '../../../../../src/resources/core/pod/qos.ts';
import { pod } from '../support/records.ts';

const noObjects = { configMap: () => undefined, secret: () => undefined, services: () => [] };
const context = (of: Pod) => ({
  pod: of,
  nodeName: 'node-a',
  podIPs: ['10.0.0.9'],
  hostIPs: ['192.0.2.1'],
  allocatable: { cpuMilli: 2_000, memoryBytes: 4 * 1024 ** 3, storageBytes: 20 * 1024 ** 3 },
});

t.test('expand: references, escapes and unknown variables', async (t) => {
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

t.test('env: a missing source is an error unless it is optional', async (t) => {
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

t.test('env: a value with a NUL byte is refused by its name', async (t) => {
  const spec = { name: 'main', env: [{ name: 'KEY', value: 'a\0b' }] };
  t.match(buildEnv(context(pod()), spec, noObjects), {
    kind: 'missing',
    message: /^environment variable "KEY" contains a NUL byte; mount/,
  });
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

t.test('downward API: fieldRef values, and limits that default to allocatable', async (t) => {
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
  t.equal(resource('limits.ephemeral-storage', '1Gi'), '20', 'without a limit, the node’s');
  t.equal(resource('requests.cpu', undefined, { name: 'main' }), '0');
});

t.test('qos: QoS class and oom_score_adj follow requests and limits', async (t) => {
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
  t.equal(oomScoreAdj(served, sidecar, settings), 750, 'a sidecar scores like its main container');
});

t.test('requests: a container gets its expanded command and its limits', async (t) => {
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
  t.match(podContainerOf(request), {
    name: 'skein_main_web_default_uid-1_2',
    command: ['run', 'me'],
    env: ['WHO=me'],
    network: 'sandbox',
    resources: { cpuShares: 256, cpuQuotaUs: 50_000, memoryBytes: 67_108_864 },
  });
  t.equal(request.labels['io.kubernetes.container.restartCount'], '2');
});

t.test('durations: as Go prints them', async (t) => {
  t.equal(goDuration(10_000), '10s');
  t.equal(goDuration(80_000), '1m20s');
  t.equal(goDuration(300_000), '5m0s');
  t.equal(goDuration(200), '200ms');
});

t.test('restarts: the maximum backoff also caps the initial delay', async (t) => {
  t.same(restartBackoffUpTo(2_000), { initialMs: 2_000, maxMs: 2_000 });
  t.same(restartBackoffUpTo(300_000), RESTART_BACKOFF_DEFAULTS);
});
