/** The paths of the kubelet API, translated to the API server's node pages and pod streams. */

import type { Pod } from '../../resources/generated/kinds.ts';
import type { Authorizer } from '../auth/authorizer.ts';
import { contextOf, type Exchange } from '../http/exchange.ts';
import { type HealthCheck, serveHealth } from '../http/health.ts';
import { Query } from '../http/query.ts';
import { failure, toApiError, wrongMethod } from '../status.ts';
import { type StreamComponents, StreamEndpoints } from '../streams/endpoints.ts';
import type { ApiVerbs } from '../types.ts';
import { type NodePagesComponents, serveNodePage } from './pages/node-pages.ts';
import { authorizeKubeletRequest } from './permissions.ts';

export type RouteComponents = NodePagesComponents &
  StreamComponents & {
    readonly authorizer: Authorizer;
    readonly health: readonly HealthCheck[];
    readonly nodeName: string;
  };

/** The subresource of pods, by the first segment of a kubelet's path. */
const STREAMS: ReadonlyMap<string, string> = new Map([
  ['containerLogs', 'log'],
  ['exec', 'exec'],
  ['attach', 'attach'],
  ['portForward', 'portforward'],
]);

/** The API server's names of a kubelet's query parameters. */
const PARAMETERS: ReadonlyMap<string, string> = new Map([
  ['input', 'stdin'],
  ['output', 'stdout'],
  ['error', 'stderr'],
  ['port', 'ports'],
]);

const FROM_REPLICA = { resourceVersion: '0' } as const;

/** Authorizes and serves a request. Rejects with ApiError. */
export async function route(components: RouteComponents, exchange: Exchange): Promise<void> {
  const { authorizer, nodeName, health, verbs } = components;
  const { user, path, request } = exchange;
  const [, root = '', ...rest] = path.split('/');
  await authorizeKubeletRequest(authorizer, { user, method: request.method ?? '', root, nodeName });
  const subresource = STREAMS.get(root);
  if (subresource !== undefined) return serveStream(components, exchange, { subresource, rest });
  if (root === 'healthz') {
    // Use only the liveness checks: a kubelet is healthy even without its control plane.
    const live = health.filter(({ of }) => of === 'live');
    return serveHealth(exchange, { endpoint: '/healthz', only: rest.join('/') }, live);
  }
  const list: ApiVerbs['list'] = (context, target, options) =>
    verbs.list(context, target, { ...options, ...FROM_REPLICA });
  const page = [root, ...rest].join('/');
  return serveNodePage({ ...components, verbs: { list } }, exchange, nodeName, page);
}

/** `rest` is namespace, pod, optionally the pod's uid, and the container except for port-forward. */
async function serveStream(
  components: RouteComponents,
  exchange: Exchange,
  { subresource, rest }: { readonly subresource: string; readonly rest: readonly string[] },
): Promise<void> {
  const { request, path } = exchange;
  if (request.method !== 'GET' && request.method !== 'POST') throw wrongMethod();
  const hasContainer = subresource !== 'portforward';
  const [namespace, name, uid, surplus] = hasContainer ? rest.slice(0, -1) : rest;
  const kind = components.catalog.find('', 'v1', 'pods')?.kind;
  if (!kind || !namespace || !name || surplus) throw failure(404, 'NotFound', '404 page not found');
  const target = { kind, namespace, name };
  const pod = await components.verbs.get(contextOf(exchange), target, FROM_REPLICA).then(
    ({ item }) => item?.object as Pod | undefined,
    (error: unknown) => (toApiError(error).status.code === 404 ? undefined : Promise.reject(error)),
  );
  // The request was authorized for this node only, so treat other nodes' pods as missing.
  if (pod?.spec.nodeName !== components.nodeName || (uid && uid !== pod.metadata.uid)) {
    throw failure(404, 'NotFound', 'pod does not exist');
  }
  const parameters = new URLSearchParams();
  for (const [key, value] of new URLSearchParams(request.url?.slice(path.length))) {
    parameters.append(PARAMETERS.get(key) ?? key, value);
  }
  if (hasContainer) parameters.set('container', rest.at(-1) ?? '');
  const query = new Query(parameters.toString());
  return new StreamEndpoints(components).servePod({ ...exchange, query }, pod, subresource);
}
