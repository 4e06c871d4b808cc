/** The metrics pages of the API. Expected labels are kube-apiserver's for the same requests. */

import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { gunzipSync } from 'node:zlib';
import t from 'tap';
import { Instruments, type Metric, SERIES_MAX } from '../../../src/lib/instruments.ts';
import { type Ask, startServer } from '../http/harness.ts';
import { unlikeUpstream } from '../upstream/metrics.ts';

const HOME = '/api/v1/namespaces/default';
const APPLY = { 'content-type': 'application/apply-patch+yaml' };

let leads = false;
let notReady: string | undefined;
const health = [{ name: 'store', of: 'ready', check: () => notReady }] as const;
const server = await startServer(t, { leads: () => leads, health });
await server.createNamespace();
const page = async (query = '') => (await server.ask(`/metrics${query}`)).text;

t.test("metrics: requests have upstream's verb and scope", async (t) => {
  const rows: readonly [path: string, ask: Ask, verb: string, scope: string][] = [
    ['/api/v1/pods', {}, 'LIST', 'cluster'],
    [`${HOME}/pods`, {}, 'LIST', 'namespace'],
    [`${HOME}/pods`, { method: 'DELETE' }, 'DELETE', 'namespace'],
    [`${HOME}/pods`, { method: 'POST', body: {} }, 'POST', 'resource'],
    [`${HOME}/pods/x?dryRun=All`, { method: 'DELETE' }, 'DELETE', 'resource'],
    [`${HOME}/pods/x`, { method: 'PATCH', body: {}, headers: APPLY }, 'APPLY', 'resource'],
    [`${HOME}/pods/x/log`, {}, 'CONNECT', 'resource'],
  ];
  for (const [path, ask, verb, scope] of rows) {
    const { code } = await server.ask(path, ask);
    const [dryRun = '', subresource = ''] = [/All$/.exec(path)?.[0], /log$/.exec(path)?.[0]];
    const line = `apiserver_request_total{code="${code}",component="apiserver",dry_run="${dryRun}",group="",resource="pods",scope="${scope}",subresource="${subresource}",verb="${verb}",version="v1"} 1\n`;
    t.ok((await page()).includes(line), line);
  }
  const released = [...(await server.metrics.page('kubelet'))];
  t.ok(released.includes('apiserver_request_total{verb="list",resource="pods",code="200"} 2\n'));
});

t.test('metrics: a webhook is counted, and its time is not in the SLI', async (t) => {
  const slow = createServer((socket) => setTimeout(() => socket.destroy(), 60));
  await once(slow.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void slow.close());
  const webhook = {
    name: 'slow.example.com',
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    clientConfig: { url: `https://127.0.0.1:${(slow.address() as AddressInfo).port}` },
    rules: [{ operations: ['*'], apiGroups: [''], apiVersions: ['v1'], resources: ['secrets'] }],
  };
  const metadata = { name: 'one' };
  await server.create('/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations', {
    metadata,
    webhooks: [webhook],
  });
  await server.ask(`${HOME}/secrets`, { method: 'POST', body: { metadata } });
  const text = await page();
  const [whole, sli] = text.match(/(?<=duration_seconds_sum{.*"secrets".*} ).*/g) ?? [];
  t.ok(Number(whole) - Number(sli) > 0.05, `${whole} s, of which ${sli} s count`);
  t.match(text, /rejection_count{error_type="calling_webhook_error",name="slow.*"admit"} 1$/m);
});

t.test("metrics: shapes are upstream's, and no label is a client's text", async (t) => {
  for (const path of [
    '/made-up',
    '/apis/made-up/v1/pods',
    `${HOME}/pods/x/made-up?dryRun=made-up`,
  ]) {
    await server.ask(path);
  }
  await server.ask('/apis/extensions/v1beta1/deployments');
  const text = await page();
  t.notOk(text.includes('made-up'));
  t.strictSame(unlikeUpstream(text), []);
  t.equal(unlikeUpstream(text.replaceAll('le="1.25"', 'le="1.2"')).length, 2, 'a change is seen');
  t.match(text, 'deprecated_apis{group="extensions",removed_release="1.16",resource="deployments"');
  t.match(text, '\napiserver_storage_objects{resource="serviceaccounts"} 1\n');
  t.match(text, '\napiserver_current_inflight_requests{request_kind="mutating"} 0\n');
  t.match(text, /^apiserver_client_certificate_expiration_seconds_count [1-9]/m);
});

t.test('metrics: /state-metrics needs a permission of its own', async (t) => {
  const as = await server.user('watcher', ['system:monitoring']);
  t.equal((await server.ask('/metrics?component=scheduler', { as })).code, 200);
  t.match(await server.ask('/metrics?component=kubelet', { as }), {
    code: 400,
    text: /use one of/,
  });
  t.equal((await server.ask('/state-metrics', { as })).code, 403);
  t.match(await server.ask('/state-metrics?resources=pod'), { code: 400, text: /use any of/ });
  const zipped = await server.open('/state-metrics', { headers: { 'accept-encoding': 'gzip' } });
  t.match(gunzipSync(Buffer.concat(await zipped.toArray())).toString(), 'kube_namespace_created');
});

t.test('metrics: the pages follow the leadership', async (t) => {
  for (leads of [true, false]) {
    t.equal((await server.ask('/state-metrics?leaderOnly=true')).text !== '', leads);
    t.match(await page('?component=scheduler'), `status{name="kube-scheduler"} ${Number(leads)}`);
  }
});

t.test('metrics: series beyond the limit are merged', async (t) => {
  const metric: Metric = { name: 'm', type: 'counter', help: 'M.', labels: ['l'] };
  const instruments = new Instruments();
  for (let n = 0; n < SERIES_MAX + 3; n++) instruments.of(metric, `${n}`).add();
  t.equal([...instruments.text()].at(-1), 'm{l="other"} 3\n');
});

t.test('metrics: the page of SLIs has the current result of each health check', async (t) => {
  const samples = async () => (await page('/slis')).match(/^kubernetes_healthcheck.*/gm);
  const expected = (store: number) => [
    'kubernetes_healthcheck{name="ping",type="livez"} 1',
    'kubernetes_healthcheck{name="ping",type="readyz"} 1',
    'kubernetes_healthcheck{name="ping",type="healthz"} 1',
    `kubernetes_healthcheck{name="store",type="readyz"} ${store}`,
    `kubernetes_healthcheck{name="store",type="healthz"} ${store}`,
  ];
  t.strictSame(await samples(), expected(1));
  notReady = 'no leader';
  t.teardown(() => {
    notReady = undefined;
  });
  t.strictSame(await samples(), expected(0));
});
