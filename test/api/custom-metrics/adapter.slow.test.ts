/** Both metrics APIs over HTTPS and through the autoscaler's client. One local server plays all pods. */

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import t from 'tap';
import { tcpDialer } from '../../../agents/node/pods/common/dialer.ts';
import { BuiltInMetrics } from '../../../src/api/custom-metrics/built-in.ts';
import { createMetricsClient } from '../../../src/api/custom-metrics/client.ts';
import { fixedKinds } from '../../../src/api/discovery/catalog.ts';
import type { ContainerStreams } from '../../../src/contracts/container-streams.ts';
import type { MetricQuery } from '../../../src/contracts/usage.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { allKinds } from '../../../src/resources/registry.ts';
import { startAggregation } from '../aggregation/fixture.ts';

const CUSTOM = '/apis/custom.metrics.k8s.io/v1beta2/namespaces';
const EXTERNAL = '/apis/external.metrics.k8s.io/v1beta1/namespaces';
const AUTOSCALER = {
  name: 'system:serviceaccount:kube-system:horizontal-pod-autoscaler',
  groups: [],
};

const pages = createServer(({ url = '' }, response) => {
  if (url === '/moved') response.writeHead(302, { location: '/1' }).end();
  else if (url === '/huge') response.end(`${'#'.repeat(999)}\n`.repeat(5000));
  else if (url === '/line') response.end('#'.repeat(200_000));
  else if (url === '/cut') response.write('queue 1\n', () => response.destroy());
  else if (url === '/hangs') response.write('queue 1\n');
  else response.end(`queue{name="mail"} ${url.slice(1)}\nqueue{name="news"} 0.25`);
});
await once(pages.listen(0, '127.0.0.1'), 'listening');
t.teardown(() => void pages.close());
const dialed = new Set<string>();
const portForward: ContainerStreams['portForward'] = ({ pod, at }, port, signal) => {
  dialed.add(`${pod} ${at}:${port}`);
  return tcpDialer.connect('127.0.0.1', (pages.address() as AddressInfo).port, signal);
};
const streamsFor = () => ({ portForward }) as ContainerStreams;
const { api: server, backend, register, setBroken } = await startAggregation(t, { streamsFor });

async function addPod(key: string, settings: Record<string, string>, spec = {}): Promise<void> {
  const [namespace, name] = key.split('/');
  const pods = `/api/v1/namespaces/${namespace}/pods`;
  const annotations = Object.fromEntries(
    Object.entries(settings).map(([setting, value]) => [`prometheus.io/${setting}`, value]),
  );
  const ports = [{ containerPort: 80 }, { name: 'metrics', containerPort: 9100 }];
  const { body } = await server.create(pods, {
    metadata: { name, annotations, labels: { app: 'web', name } },
    spec: { nodeName: 'n1', containers: [{ name: 'main', image: 'x', ports }], ...spec },
  });
  const status = {
    ...body.status,
    phase: 'Running',
    conditions: [{ type: 'Ready', status: 'True' }],
  };
  await server.ask(`${pods}/${name}/status`, { method: 'PUT', body: { ...body, status } });
}

/** The values, or the code and message of a failure. */
async function values(path: string): Promise<string> {
  const { code, body } = await server.ask(path);
  if (code !== 200) return `${code} ${body.message}`;
  return body.items.map(({ value }: { value: string }) => value).join();
}

for (const namespace of ['a', 'b']) {
  await server.createNamespace(namespace);
  const spec = { selector: { app: 'web' }, ports: [{ port: 80 }] };
  await server.create(`/api/v1/namespaces/${namespace}/services`, {
    metadata: { name: 'web' },
    spec,
  });
}
await addPod('a/one', { path: '/1' });
await addPod('a/two', { path: '/2', port: '81' });
await addPod('a/off', { path: '/4', scrape: 'false' });
await addPod('b/other', { path: '/8' });

t.test('custom metrics: pods, objects and external metrics, within one namespace', async (t) => {
  t.equal(dialed.size, 0, 'nothing is scraped before a query');
  t.equal(await values(`${CUSTOM}/a/pods/*/queue`), '1250m,2250m');
  t.equal(await values(`${CUSTOM}/a/pods/%2A/queue?labelSelector=name=two`), '2250m');
  t.equal(await values(`${CUSTOM}/a/services/web/queue?metricLabelSelector=name=mail`), '3');
  t.equal(await values(`${CUSTOM}/a/metrics/queue`), '3500m');
  t.equal(await values(`${EXTERNAL}/a/queue?labelSelector=name=news`), '500m');
  t.strictSame([...dialed].sort(), ['one address:9100', 'two address:81']);
  t.match((await server.ask(`${CUSTOM.replace('beta2', 'beta1')}/a/pods/one/queue`)).body, {
    kind: 'MetricValueList',
    items: [{ describedObject: { kind: 'Pod', name: 'one' }, metricName: 'queue' }],
  });
  t.equal((await server.ask('/apis/external.metrics.k8s.io/v1beta1')).body.kind, 'APIResourceList');
});

t.test('custom metrics: bad requests are told the remedy', async (t) => {
  t.match(await values(`${CUSTOM}/a/pods/other/queue`), /^404 .*prometheus.io\/scrape/);
  t.match(await values(`${CUSTOM}/a/pods/*/typo`), /^404 .*_per_second/);
  t.match(await values(`${CUSTOM}/a/secrets/x/queue`), /^404 .*use pods/);
  t.match(await values(`${CUSTOM}/a/jobs.batch/x/queue`), /^404 jobs.batch "x" not found/);
  t.match(await values(`${EXTERNAL}/a/no-name`), /^400 /);
  t.match(await values(`${EXTERNAL}/a/queue?labelSelector=(`), /^400 labelSelector/);
  t.equal((await server.ask(`${EXTERNAL}/a/queue`, { method: 'DELETE' })).code, 405);
  t.equal((await server.ask(`${EXTERNAL}/a/queue`, { as: await server.user('x') })).code, 403);
});

t.test('custom metrics: a bad page fails its pod and the sums that need it', async (t) => {
  const rows: readonly [Record<string, string>, RegExp, object?][] = [
    [{ path: '/moved' }, /returned 302/],
    [{ path: '/huge' }, /larger than 4 MiB/],
    [{ path: '/line' }, /longer than 64 KiB/],
    [{ path: '/cut' }, /aborted/],
    [{ path: '/hangs' }, /did not end within 3000 ms/],
    [{ path: '/1 HTTP/1.1\r\n' }, /prometheus.io\/path must be/],
    [{ port: '70000' }, /prometheus.io\/port must be/],
    [{ path: '/1' }, /hostNetwork/, { hostNetwork: true }],
  ];
  for (const [index, [settings, message, spec]] of rows.entries()) {
    await addPod(`b/bad${index}`, settings, spec);
    t.match(await values(`${CUSTOM}/b/pods/bad${index}/queue`), message);
  }
  t.equal(await values(`${CUSTOM}/b/pods/*/queue`), '8250m');
  t.equal(await values(`${EXTERNAL}/b/queue`), '8250m', 'these pods never had the metric');
  t.match(await values(`${CUSTOM}/b/services/web/queue`), /^503 scraping pod "bad0"/);
});

t.test('custom metrics: the client prefers a registered adapter, in its version', async (t) => {
  const { store } = server;
  const client = createMetricsClient({
    ...server,
    builtInMetrics: new BuiltInMetrics({ store, streamsFor, clock: systemClock }),
    kinds: fixedKinds(allKinds),
  });
  const ask = (query: MetricQuery, user = AUTOSCALER) =>
    client(user, query, new AbortController().signal);
  const common = { namespace: 'a', metric: 'queue', selector: 'name=mail' };
  const of = (apiVersion: string, kind: string, name: string): MetricQuery => ({
    ...common,
    type: 'Object',
    object: { apiVersion, kind, name },
  });
  t.same(await ask({ ...common, type: 'Pods', podSelector: 'name=two' }), [
    { name: 'two', milli: 2000 },
  ]);
  t.same(await ask(of('v1', 'Namespace', 'b')), [{ name: 'a', milli: 3000 }]);
  await t.rejects(ask(of('v1', 'Pod', 'one'), { name: 'x', groups: [] }), /forbidden/);
  await t.rejects(ask(of('v1', 'Pod', '..')), /not the path of a metric/);
  let answer = { code: 200, text: '{"items": [{"value": "2k"}]}' };
  let asked = '';
  backend.fault = ({ url, headers }, response) => {
    if (headers['x-remote-user'] !== AUTOSCALER.name) return response.end('{}');
    asked = url ?? '';
    return response.writeHead(answer.code).end(answer.text);
  };
  for (const api of ['custom', 'external']) {
    await register({ group: `${api}.metrics.k8s.io`, version: 'v1beta1' });
  }
  t.equal((await server.ask(`${EXTERNAL}/a/queue`)).text, '{}', 'users reach the adapter, too');
  t.match(await ask(of('networking.k8s.io/v1', 'Ingress', 'in')), [{ milli: 2e6 }]);
  t.equal(
    asked,
    '/apis/custom.metrics.k8s.io/v1beta1/namespaces/a/ingresses.networking.k8s.io/in/queue?metricLabelSelector=name%3Dmail',
  );
  for (const [code, text, message] of [
    [200, 'null', /no metrics returned/],
    [200, '{"items": [null]}', /no quantity/],
    [502, '<html>', /502 without JSON/],
    [404, '{"message": "no such metric"}', /no such metric/],
  ] as const) {
    answer = { code, text };
    await t.rejects(ask({ ...common, type: 'External' }), message);
  }
  await setBroken(true, 'v1beta1.external.metrics.k8s.io');
  await t.rejects(ask({ ...common, type: 'External' }), { name: 'ApiError' });
});
