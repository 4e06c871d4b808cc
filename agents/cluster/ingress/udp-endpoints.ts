/** Turns the weights of a UDP socket's backends into weights of their endpoints. Pure. */

import type { IpFamily } from '../../../src/lib/ip.ts';
import type { EndpointSlice, Service } from '../../common/kinds.ts';
import type { Backend, Target } from '../../common/routing/model.ts';

export type BackendView = {
  serviceOf(backend: Backend): Service | undefined;
  slicesOf(service: Service): readonly EndpointSlice[];
};

type Address = { readonly ip: string; readonly port: number; readonly nodeName?: string };

/**
 * Endpoints that share a port and a weight. A target without endpoints gets a share with a weight
 * but no port and no endpoints.
 */
export type Share = {
  /** An identifier that stays the same while the endpoints change. */
  readonly id: string;
  readonly port?: number;
  readonly endpoints: readonly Address[];
  /** The weight of each endpoint. */
  readonly weight: number;
};

/**
 * The largest sum of weights that is kept exact; beyond it, weights are rounded. Each unit of
 * weight costs an entry in every node's kernel.
 */
const EXACT_WEIGHTS_MAX = 1000;
/**
 * The most endpoints of one socket. Nodes do not route a Service whose product of ports, addresses
 * and endpoints is too large.
 */
const ENDPOINTS_MAX = 1000;

/** The shares of a socket in one IP family; none if no target has an endpoint. */
export function weighEndpoints(
  targets: readonly Target[],
  family: IpFamily,
  view: BackendView,
): Share[] {
  const endpointsMax = Math.ceil(ENDPOINTS_MAX / targets.length);
  const parts = targets
    .map(({ weight, backend }, index) => {
      const addresses = backend ? addressesOf(backend, family, view).slice(0, endpointsMax) : [];
      return { index, weight, addresses, count: Math.max(1, addresses.length) };
    })
    .filter(({ weight }) => weight > 0);
  if (parts.every(({ addresses }) => addresses.length === 0)) return [];
  const scale = scaleOf(parts);
  return parts.flatMap(({ index, weight: whole, addresses, count }): Share[] => {
    const weight = Math.max(1, Math.round((whole * scale) / count));
    if (addresses.length === 0) return [{ id: `${index}`, endpoints: [], weight }];
    const byPort = Map.groupBy(addresses, ({ port }) => port);
    return [...byPort].map(([port, endpoints]) => ({
      id: `${index}-${port}`,
      port,
      endpoints,
      weight,
    }));
  });
}

/**
 * The smallest factor that makes every `weight / count` a whole number, capped so that the scaled
 * weights add up to at most EXACT_WEIGHTS_MAX.
 */
function scaleOf(parts: readonly { readonly weight: number; readonly count: number }[]): number {
  const divisor = parts.reduce((result, { weight }) => gcd(result, weight), 0);
  const sum = parts.reduce((result, { weight }) => result + weight, 0);
  const scaleMax = EXACT_WEIGHTS_MAX / sum;
  let multiple = 1;
  for (const { weight, count } of parts) {
    const denominator = count / gcd(count, weight / divisor);
    multiple *= denominator / gcd(multiple, denominator);
    if (multiple / divisor > scaleMax) return scaleMax;
  }
  return multiple / divisor;
}

const gcd = (a: number, b: number): number => (b === 0 ? a : gcd(b, a % b));

/** As for a Service: the ready endpoints, or else those that terminate and still serve. */
function addressesOf(backend: Backend, family: IpFamily, view: BackendView): Address[] {
  const service = view.serviceOf(backend);
  const wanted = service?.spec.ports?.find(
    ({ port, protocol }) => port === backend.port && protocol === 'UDP',
  );
  if (service === undefined || wanted === undefined) return [];
  const [ready, draining] = [new Map<string, Address>(), new Map<string, Address>()];
  for (const { addressType, ports, endpoints } of view.slicesOf(service)) {
    const port = ports?.find(({ name }) => (name ?? '') === (wanted.name ?? ''))?.port;
    if (addressType !== family || !port) continue;
    for (const { addresses, conditions, nodeName } of endpoints ?? []) {
      const [ip = ''] = addresses;
      const address = { ip, port, ...(nodeName && { nodeName }) };
      if (conditions?.ready ?? true) ready.set(ip, address);
      else if (conditions?.terminating && (conditions.serving ?? true)) draining.set(ip, address);
    }
  }
  return [...(ready.size > 0 ? ready : draining).values()].sort((a, b) => (a.ip < b.ip ? -1 : 1));
}
