/**
 * Resolves a proxy request to a pod's port: by the pod's name, or through a service's endpoints.
 */

import { messageOf } from '../../lib/errors.ts';
import { parsePort } from '../../lib/ip.ts';
import type { Endpoints, Pod, Service } from '../../resources/generated/kinds.ts';
import type { KindCatalog } from '../discovery/catalog.ts';
import { unknownPath } from '../http/errors.ts';
import { contextOf, type Exchange } from '../http/exchange.ts';
import { type EndpointComponents, pickEndpoint } from '../objects/pick-endpoint.ts';
import { type ApiError, badRequest, failure, unavailable } from '../status.ts';
import type { ApiVerbs } from '../types.ts';

export type TargetComponents = EndpointComponents & {
  readonly verbs: Pick<ApiVerbs, 'get'>;
  readonly catalog: KindCatalog;
};

export type Scheme = 'http' | 'https';
export type ProxyTarget = { readonly scheme: Scheme; readonly pod: Pod; readonly port: number };

type Named = { readonly scheme: Scheme; readonly name: string; readonly port: string };

const DEFAULT_PORTS: Readonly<Record<Scheme, number>> = { http: 80, https: 443 };

/** Parses `name`, `name:port` or `scheme:name:port`. Throws 400. */
function parseName(text: string): Named {
  const parts = text.split(':');
  const [first = '', second = '', third = ''] = parts;
  if (parts.length === 1) return { scheme: 'http', name: first, port: '' };
  if (parts.length === 2 && first !== '') return { scheme: 'http', name: first, port: second };
  if (parts.length === 3 && second !== '' && (first === 'http' || first === 'https')) {
    return { scheme: first, name: second, port: third };
  }
  throw badRequest(`invalid name "${text}": must be name, name:port or scheme:name:port`);
}

/** The port of a pod: the requested one, the first that its containers declare, or the scheme's. */
export async function podTarget(
  components: TargetComponents,
  exchange: Exchange,
  at: { readonly namespace: string; readonly name: string },
): Promise<ProxyTarget> {
  const { scheme, name, port } = parseName(at.name);
  const pod = await objectAt<Pod>(components, exchange, 'pods', { ...at, name });
  const declared = pod.spec.containers.flatMap(({ ports }) => ports ?? [])[0]?.containerPort;
  const number = port === '' ? (declared ?? DEFAULT_PORTS[scheme]) : parsePort(port);
  if (number === undefined) {
    throw badRequest(
      `invalid port "${port}" of pod "${name}": must be a number between 1 and 65535`,
    );
  }
  return { scheme, pod, port: number };
}

/** One of the ready endpoints of a service, at the requested port name or number. */
export async function serviceTarget(
  components: TargetComponents,
  exchange: Exchange,
  at: { readonly namespace: string; readonly name: string },
): Promise<ProxyTarget> {
  const { scheme, name, port } = parseName(at.name);
  const { namespace } = at;
  const where = { namespace, name };
  const service = await objectAt<Service>(components, exchange, 'services', where);
  const portName = servicePortName(service, port);
  const endpoints = await objectAt<Endpoints>(components, exchange, 'endpoints', where).catch(
    (error: ApiError) => {
      if (error.reason === 'NotFound') return undefined;
      throw error;
    },
  );
  const picked = pickEndpoint(components, endpoints, portName);
  if (picked === undefined) throw unavailable(`no endpoints available for service "${name}"`);
  const { address, port: number } = picked;
  const { kind, name: podName } = address.targetRef ?? {};
  if (kind !== 'Pod' || podName === undefined) {
    throw failure(
      501,
      'NotImplemented',
      `endpoint ${address.ip} of service "${name}" is no pod of this cluster: only pods are reached through the API`,
    );
  }
  const pod = await objectAt<Pod>(components, exchange, 'pods', { namespace, name: podName });
  return { scheme, pod, port: number };
}

function servicePortName({ metadata, spec }: Service, port: string): string {
  const number = parsePort(port);
  if (number === undefined) return port;
  const found = spec.ports?.find((one) => one.port === number);
  if (found !== undefined) return found.name ?? '';
  throw unavailable(`no service port ${number} found for service "${metadata.name}"`);
}

/** An object of the core group. Rejects with ApiError, 404 among others. */
export async function objectAt<T>(
  { verbs, catalog }: Pick<TargetComponents, 'verbs' | 'catalog'>,
  exchange: Exchange,
  plural: string,
  at: { readonly namespace?: string; readonly name: string },
): Promise<T> {
  const serving = catalog.find('', 'v1', plural);
  if (serving === undefined) throw unknownPath();
  const { item, bytes } = await verbs.get(contextOf(exchange), { kind: serving.kind, ...at });
  return (item === undefined ? JSON.parse(bytes.toString()) : item.object) as T;
}

/** 503 for a failed connection to the proxied server. */
export function unreachable(error: unknown): ApiError {
  return unavailable(`error trying to reach service: ${messageOf(error)}`);
}
