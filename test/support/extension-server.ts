/**
 * An extension API server that authenticates and authorizes as k8s.io/apiserver does. It serves
 * Flunders from memory, and metrics.k8s.io as metrics-server does: from the kubelets' port. Runs in
 * a test's process or as a pod, so it imports only Node's own modules.
 */

import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, request as httpsRequest, type Server } from 'node:https';
import { json, text } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';

/** Asks the cluster's API for a path, or a kubelet for a URL; POSTs if there is a body. */
type Ask = (target: string, body?: object) => Promise<string>;
type Flunder = { metadata: { name: string; namespace: string; [field: string]: unknown } };
type Scope = { namespace: string | undefined; name: string | undefined; verb: string };

export const WARDLE = '/apis/wardle.example.com/v1';
export const METRICS = '/apis/metrics.k8s.io/v1beta1';
export const CONFIG_MAP =
  '/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication';

const RESOURCE = /^\/apis\/([^/]+)\/[^/]+\/(?:namespaces\/([^/]+)\/)?([^/]+)(?:\/([^/]+))?/;
const TYPE = { apiVersion: 'wardle.example.com/v1', kind: 'Flunder' };
const GVK = { group: 'wardle.example.com', version: 'v1', kind: 'Flunder' };
const SCHEMA = {
  type: 'object',
  description: 'A flat fish.',
  properties: {
    apiVersion: { type: 'string' },
    kind: { type: 'string' },
    metadata: { type: 'object' },
  },
  'x-kubernetes-group-version-kind': [GVK],
};

function documents(): Record<string, object> {
  const list = (path: string, ...resources: object[]) => ({
    [path]: { kind: 'APIResourceList', apiVersion: 'v1', groupVersion: path.slice(6), resources },
  });
  const verbs = ['create', 'delete', 'get', 'list', 'patch', 'watch'];
  const operation = { 'x-kubernetes-group-version-kind': GVK };
  const responses = { 200: { schema: { $ref: '#/definitions/wardle.Flunder' } } };
  const v3 = `/openapi/v3${WARDLE}`;
  return {
    ...list(
      WARDLE,
      { name: 'flunders/echo', namespaced: true, kind: 'Echo', verbs: ['get'] },
      { name: 'flunders', namespaced: true, kind: 'Flunder', verbs, shortNames: ['fl'] },
    ),
    ...list(
      METRICS,
      { name: 'nodes', namespaced: false, kind: 'NodeMetrics', verbs: ['get', 'list'] },
      { name: 'pods', namespaced: true, kind: 'PodMetrics', verbs: ['get', 'list'] },
    ),
    '/openapi/v2': {
      paths: {
        '/api/v1/pods': { get: { description: 'not of this group' } },
        [`${WARDLE}/flunders`]: {
          get: { ...operation, responses },
          parameters: [{ $ref: '#/parameters/limit-1' }],
        },
      },
      parameters: { 'limit-1': { name: 'limit', in: 'query', type: 'integer' } },
      definitions: { 'wardle.Flunder': SCHEMA, 'wardle.Unused': {} },
    },
    '/openapi/v3': { paths: { [WARDLE.slice(1)]: { serverRelativeURL: `${v3}?hash=AB12` } } },
    [v3]: {
      openapi: '3.0.0',
      paths: { [`${WARDLE}/flunders`]: { get: operation } },
      components: { schemas: { 'wardle.Flunder': SCHEMA } },
    },
  };
}

export class ExtensionServer {
  readonly server: Server;
  /** By path; tests may spoil them. */
  readonly documents = documents();
  /** By `namespace/name`. */
  readonly flunders = new Map<string, Flunder>();
  readonly watches = new Set<ServerResponse>();
  /** Stands in for the server while it is set. */
  fault: ((request: IncomingMessage, response: ServerResponse) => void) | undefined;
  readonly #events: string[] = [];
  readonly #ask: Ask;
  readonly #trust: Record<string, string>;

  /** `trust` is the data of CONFIG_MAP. */
  constructor(ask: Ask, trust: Record<string, string>, tls: { cert: string; key: string }) {
    this.#ask = ask;
    this.#trust = trust;
    const ca = trust['requestheader-client-ca-file'];
    this.server = createServer({ ...tls, ca, requestCert: true, rejectUnauthorized: false });
    this.server.on('request', (request, response) => {
      if (this.fault) return this.fault(request, response);
      this.#serve(request, response).catch((error) => refuse(response, 500, String(error)));
    });
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, searchParams } = new URL(request.url ?? '', 'https://backend');
    if (pathname === '/readyz') return send(response, 200, {});
    const setting = (key: string) => JSON.parse(this.#trust[`requestheader-${key}`] ?? '');
    const header = (key: string) => request.headersDistinct[setting(key)[0].toLowerCase()] ?? [];
    const socket = request.socket as TLSSocket;
    const proxy = socket.authorized && socket.getPeerCertificate().subject.CN;
    if (!setting('allowed-names').includes(proxy)) return refuse(response, 401, 'Unauthorized');
    const document = this.documents[pathname];
    if (document) return send(response, 200, document);
    const [, group, namespace, resource, name] = RESOURCE.exec(pathname) ?? [];
    if (resource === undefined) return refuse(response, 404, 'NotFound');
    const read = searchParams.has('watch') ? 'watch' : name ? 'get' : 'list';
    const verb = { POST: 'create', PATCH: 'patch', DELETE: 'delete' }[request.method ?? ''] ?? read;
    const spec = {
      user: header('username-headers')[0],
      groups: header('group-headers'),
      resourceAttributes: { group, namespace, resource, name, verb },
    };
    const review = await this.#ask('/apis/authorization.k8s.io/v1/subjectaccessreviews', { spec });
    if (!JSON.parse(review).status.allowed) return refuse(response, 403, 'Forbidden');
    if (pathname.endsWith('/echo')) return send(response, 200, request.headersDistinct);
    if (group === 'metrics.k8s.io') {
      return send(response, 200, await scrape(this.#ask, resource === 'nodes', namespace));
    }
    if (verb !== 'watch') return this.#flunder(request, response, { namespace, name, verb });
    response.writeHead(200, { 'content-type': 'application/json' });
    response.write(this.#events.slice(Number(searchParams.get('resourceVersion'))).join(''));
    this.watches.add(response.once('close', () => this.watches.delete(response)));
  }

  async #flunder(request: IncomingMessage, response: ServerResponse, place: Scope): Promise<void> {
    const { namespace = '', name, verb } = place;
    if (verb === 'list') {
      const items = [...this.flunders.values()].filter(
        (one) => !namespace || one.metadata.namespace === namespace,
      );
      const metadata = { resourceVersion: String(this.#events.length) };
      return send(response, 200, { ...TYPE, kind: 'FlunderList', metadata, items });
    }
    if (verb === 'create') {
      const { metadata } = (await json(request)) as Flunder;
      return send(
        response,
        201,
        this.#write('ADDED', { ...metadata, namespace, uid: randomUUID() }),
      );
    }
    const found = this.flunders.get(`${namespace}/${name}`);
    if (!found) return refuse(response, 404, 'NotFound', { name });
    if (verb === 'get') return send(response, 200, found);
    if (verb === 'delete') return send(response, 200, this.#write('DELETED', found.metadata));
    const { metadata } = (await json(request)) as Flunder;
    send(response, 200, this.#write('MODIFIED', { ...found.metadata, ...metadata }));
  }

  #write(type: string, metadata: Flunder['metadata']): Flunder {
    const resourceVersion = String(this.#events.length + 1);
    const object = { ...TYPE, metadata: { ...metadata, resourceVersion } };
    const key = `${metadata.namespace}/${metadata.name}`;
    if (type === 'DELETED') this.flunders.delete(key);
    else this.flunders.set(key, object);
    const line = `${JSON.stringify({ type, object })}\n`;
    this.#events.push(line);
    for (const watch of this.watches) watch.write(line);
    return object;
  }
}

/** As in metrics-server, a series needs its timestamp. CPU is the mean since the start. */
async function scrape(ask: Ask, ofNodes: boolean, only: string | undefined): Promise<object> {
  const items: object[] = [];
  for (const { metadata, status } of JSON.parse(await ask('/api/v1/nodes')).items) {
    const { address } = status.addresses.find(
      ({ type }: { type: string }) => type === 'InternalIP',
    );
    const { Port } = status.daemonEndpoints.kubeletEndpoint;
    const page = await ask(`https://${address}:${Port}/metrics/resource`);
    const value = (series: string) => Number(page.split(`\n${series} `)[1]?.split(/\s/)[0]);
    const of = ofNodes ? 'node' : 'container';
    const memory = new RegExp(`^${of}_memory_working_set_bytes(\\S*) (\\S+) (\\d+)$`, 'gm');
    for (const [, labels = '', bytes, atMs] of page.matchAll(memory)) {
      const label = (name: string) => new RegExp(`[{,]${name}="(.*?)"`).exec(labels)?.[1];
      const start = ofNodes
        ? Date.parse(metadata.creationTimestamp) / 1000
        : value(`container_start_time_seconds${labels}`);
      const seconds = Math.ceil(Number(atMs) / 1000 - start);
      const cores = value(`${of}_cpu_usage_seconds_total${labels}`) / seconds;
      const usage = { cpu: `${Math.round(cores * 1e9)}n`, memory: String(Number(bytes)) };
      const namespace = label('namespace');
      if (only !== undefined && namespace !== only) continue;
      items.push({
        metadata: { name: label('pod') ?? metadata.name, namespace },
        timestamp: new Date(Number(atMs)).toISOString(),
        window: `${seconds}s`,
        ...(ofNodes ? { usage } : { containers: [{ name: label('container'), usage }] }),
      });
    }
  }
  const kind = ofNodes ? 'NodeMetricsList' : 'PodMetricsList';
  return { kind, apiVersion: METRICS.slice(6), metadata: { selfLink: 'witness' }, items };
}

function send(response: ServerResponse, code: number, body: object): void {
  response.writeHead(code, { 'content-type': 'application/json' }).end(JSON.stringify(body));
}

function refuse(response: ServerResponse, code: number, reason: string, details = {}): void {
  const status = { kind: 'Status', apiVersion: 'v1', status: 'Failure' };
  send(response, code, { ...status, code, reason, message: reason, details });
}

/** With the pod's token; API and kubelets must have certificates of the cluster's CA. */
async function askFromPod(target: string, body?: object): Promise<string> {
  const secret = (name: string) =>
    readFileSync(`/var/run/secrets/kubernetes.io/serviceaccount/${name}`);
  const url = new URL(target, `https://${process.env['KUBERNETES_SERVICE_HOST']}`);
  const headers = {
    authorization: `Bearer ${secret('token')}`,
    'content-type': 'application/json',
  };
  const answer = await new Promise<IncomingMessage>((resolve, reject) => {
    httpsRequest(url, { method: body ? 'POST' : 'GET', ca: secret('ca.crt'), headers }, resolve)
      .on('error', reject)
      .end(body && JSON.stringify(body));
  });
  const said = await text(answer);
  if ((answer.statusCode ?? 0) >= 300) throw new Error(`${url}: ${said}`);
  return said;
}

if (import.meta.main) {
  const { TLS_CERT: cert = '', TLS_KEY: key = '' } = process.env;
  const { data } = JSON.parse(await askFromPod(CONFIG_MAP));
  new ExtensionServer(askFromPod, data, { cert, key }).server.listen(10_250);
}
