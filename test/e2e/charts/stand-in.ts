/**
 * The program in all pods of the stand-in chart. Without arguments it serves: webhooks and an
 * aggregated API. With the names of needs (docs/reference/helm-charts.md), it checks each from inside its pod.
 */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { appendFileSync, existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { createServer, request } from 'node:https';
import { connect } from 'node:net';
import { networkInterfaces } from 'node:os';
import { json, text } from 'node:stream/consumers';

const { RELEASE, POD, HOST_IP, TLS_CERT, TLS_KEY } = process.env;
const PORT = Number(process.env['PORT']);
const SERVICE_PORT = PORT + 1;
const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount';
const USER = `system:serviceaccount:${RELEASE}:main`;
const GROUP = `${RELEASE}.charts.test`;
const CORE = `/api/v1/namespaces/${RELEASE}`;
const DRY = '?dryRun=All';
const metadata = { generateName: 'a-' };

const read = (path: string) => readFileSync(path, 'utf8');
const pathOf = (version: string, rest: string) => `/apis/${version}/namespaces/${RELEASE}/${rest}`;
const reach = (host: string, port: number) => once(connect(port, host), 'connect');
const route = (...paths: string[]) => ({
  apiVersion: `${GROUP}/v1`,
  kind: 'Route',
  metadata,
  spec: paths.map((path) => ({ path })),
});
const ROUTES = pathOf(`${GROUP}/v1`, 'routes');

async function open(method: string, path: string, body?: object): Promise<IncomingMessage> {
  const headers = {
    authorization: `Bearer ${read(`${ACCOUNT}/token`)}`,
    'content-type': 'application/json',
  };
  const url = new URL(path, 'https://kubernetes.default.svc');
  const sent = request(url, { method, headers, ca: read(`${ACCOUNT}/ca.crt`) });
  const [response] = await once(sent.end(JSON.stringify(body)), 'response');
  if (response.statusCode >= 300) throw new Error(`${path}: ${await text(response)}`);
  assert.equal(response.headers.warning, undefined);
  return response;
}

const api = async (method: string, path: string, body?: object) =>
  JSON.parse(await text(await open(method, path, body)));

async function createWithStatus(path: string, object: object, status: object) {
  const made = await api('POST', path, object);
  const updated = await api('PUT', `${path}/${made.metadata.name}/status`, { ...made, status });
  assert.deepEqual(updated.status, status);
  return updated;
}

const CHECKS: Readonly<Record<string, () => unknown>> = {
  deployment: () => reach('main', SERVICE_PORT),
  daemonset: () => reach('main', SERVICE_PORT),
  networkpolicy: () => reach('main', SERVICE_PORT),
  statefulset: () => reach('statefulset-0.headless', PORT),
  volume: () => assert.match(read('/data/starts'), /^started\nstarted\n/),
  hook: () => api('GET', `${CORE}/configmaps/hook`),
  watch: async () =>
    assert.match(String(await once(await open('GET', '/api/v1/pods?watch=1'), 'data')), /ADDED/),
  metrics: async () =>
    assert.ok((await api('GET', '/apis/metrics.k8s.io/v1beta1/nodes')).items[0].usage.cpu),
  crds: async () =>
    assert.equal((await createWithStatus(ROUTES, route('/'), { seen: 1 })).spec[0].weight, 1),
  cel: () => assert.rejects(api('POST', ROUTES, route('/a', '/a')), /paths must differ/),
  csi: () => assert.ok(statSync('/var/lib/kubelet/plugins_registry').isDirectory()),
  devices: () => once(connect('/var/lib/kubelet/device-plugins/kubelet.sock'), 'connect'),
  async lease() {
    const leases = pathOf('coordination.k8s.io/v1', 'leases');
    const made = await api('POST', leases, { metadata });
    const take = (holderIdentity: string) =>
      api('PUT', `${leases}/${made.metadata.name}`, { ...made, spec: { holderIdentity } });
    await take('first');
    await assert.rejects(take('second'), /Conflict/);
  },
  async reviews() {
    const { status } = await api('POST', '/apis/authentication.k8s.io/v1/tokenreviews', {
      spec: { token: read(`${ACCOUNT}/token`) },
    });
    const spec = {
      user: status.user.username,
      resourceAttributes: { verb: 'list', resource: 'pods' },
    };
    assert.ok(
      (await api('POST', '/apis/authorization.k8s.io/v1/subjectaccessreviews', { spec })).status
        .allowed,
    );
  },
  async scale() {
    const path = pathOf('apps/v1', 'deployments/deployment/scale');
    const scale = { ...(await api('GET', path)), spec: { replicas: 2 } };
    assert.equal((await api('PUT', path + DRY, scale)).spec.replicas, 2);
  },
  async pdb() {
    const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: POD } };
    await assert.rejects(
      api('POST', `${CORE}/pods/${POD}/eviction${DRY}`, eviction),
      /disruption budget/,
    );
  },
  async webhook() {
    const create = (data: object) =>
      api('POST', `${CORE}/configmaps${DRY}`, {
        metadata: { ...metadata, labels: { webhook: RELEASE } },
        data,
      });
    assert.equal((await create({ a: '' })).data.marked, 'yes');
    await create({ marked: 'already' });
    await assert.rejects(create({ bad: '' }), /denied the request/);
  },
  async conversion() {
    const { name } = (await api('POST', ROUTES, route('/'))).metadata;
    assert.ok((await api('GET', pathOf(`${GROUP}/v1beta1`, `routes/${name}`))).status.converted);
  },
  async apiservice() {
    const { data } = await api(
      'GET',
      '/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication',
    );
    assert.ok(data['requestheader-client-ca-file']);
    assert.equal((await api('GET', `/apis/api.${GROUP}/v1/users`)).user, USER);
  },
  async kubelet() {
    const page = await text(await open('GET', `https://${HOST_IP}:10250/metrics/cadvisor`));
    assert.match(page, /^container_cpu_usage_seconds_total/m);
  },
  async loadbalancer() {
    const { status } = await api('GET', `${CORE}/services/main`);
    await reach(status.loadBalancer.ingress[0].ip, SERVICE_PORT);
  },
  async ingressclass() {
    const spec = {
      ingressClassName: RELEASE,
      defaultBackend: { service: { name: 'main', port: { number: SERVICE_PORT } } },
    };
    const status = { loadBalancer: { ingress: [{ ip: HOST_IP }] } };
    await createWithStatus(pathOf('networking.k8s.io/v1', 'ingresses'), { metadata, spec }, status);
  },
  host() {
    assert.ok(
      Object.values(networkInterfaces())
        .flat()
        .some((one) => one?.address === HOST_IP),
    );
    assert.doesNotMatch(read('/proc/1/cmdline'), /program\.mjs/);
    assert.match(read('/host/proc/meminfo'), /MemTotal/);
  },
  logs() {
    const file = readdirSync('/var/log/containers').find((name) =>
      name.startsWith(`${POD}_${RELEASE}_main-`),
    );
    assert.match(read(`/var/log/containers/${file}`), /serving/);
  },
};

type Review = {
  readonly request: {
    uid: string;
    object: { data: object };
    objects: object[];
    desiredAPIVersion: string;
  };
};

function respond(path: string, { object, objects, desiredAPIVersion }: Review['request']): object {
  if (path.startsWith('/validating')) return { allowed: !('bad' in object.data) };
  if (path.startsWith('/mutating')) {
    const patch =
      'marked' in object.data ? null : [{ op: 'add', path: '/data/marked', value: 'yes' }];
    return { allowed: true, patchType: 'JSONPatch', patch: btoa(JSON.stringify(patch)) };
  }
  const changes = { apiVersion: desiredAPIVersion, status: { converted: true } };
  return {
    result: { status: 'Success' },
    convertedObjects: objects.map((one) => ({ ...one, ...changes })),
  };
}

async function answer(incoming: IncomingMessage): Promise<object | undefined> {
  const { method, url = '', headers } = incoming;
  if (method === 'POST') {
    const review = (await json(incoming)) as Review;
    return { ...review, response: { uid: review.request.uid, ...respond(url, review.request) } };
  }
  if (url.endsWith('/users')) return { user: headers['x-remote-user'] };
  if (!url.startsWith(`/apis/api.${GROUP}/v1`)) return undefined;
  const resources = [{ name: 'users', kind: 'User', namespaced: false, verbs: ['get'] }];
  return { apiVersion: 'v1', kind: 'APIResourceList', groupVersion: `api.${GROUP}/v1`, resources };
}

function serve(): void {
  process.on('SIGTERM', () => process.exit());
  if (existsSync('/data')) appendFileSync('/data/starts', 'started\n');
  createServer({ cert: TLS_CERT, key: TLS_KEY }, async (incoming, outgoing) => {
    const body = await answer(incoming);
    outgoing.writeHead(body === undefined ? 404 : 200, { 'content-type': 'application/json' });
    outgoing.end(JSON.stringify(body));
  }).listen(PORT, () => console.log('serving'));
}

const needs = process.argv.slice(2);
if (needs.length === 0) serve();
else if (needs[0] === '--as-hook')
  await api('POST', `${CORE}/configmaps`, { metadata: { name: 'hook' } });
else {
  for (const need of needs) {
    try {
      await (CHECKS[need] ?? assert.fail('unknown need'))();
    } catch (error) {
      console.error(`${need}: ${error}`);
      process.exitCode = 1;
    }
  }
  process.exit();
}
