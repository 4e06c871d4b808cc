/** Selects the endpoint of a Service that the API server itself connects to: webhooks, proxies. */

import type { Random } from '../../lib/random.ts';
import type { EndpointSlice, Endpoints, Service } from '../../resources/generated/kinds.ts';
import { namespacePrefix, objectKey } from '../../store/keys.ts';
import type { StoreReader } from '../../store/types.ts';

export type EndpointComponents = {
  readonly random: Random;
  /** True for a node to which the mesh has no link. Default: all are reachable. */
  readonly isUnreachable?: ((nodeName: string) => boolean) | undefined;
};

export type ServiceComponents = EndpointComponents & {
  readonly store: Pick<StoreReader, 'get' | 'view'>;
};

type ServicePort = { readonly namespace: string; readonly name: string; readonly port: number };

/**
 * The address to connect to for a Service's port, according to the local replica. Throws an error
 * with the reason if there is no such address.
 */
export function resolveService(
  components: ServiceComponents,
  { namespace, name, port }: ServicePort,
): { readonly host: string; readonly port: number } {
  const service = components.store.get(
    objectKey({ group: '', plural: 'services', namespace, name }),
  );
  const { spec } = (service?.object as Service | undefined) ?? {};
  if (spec === undefined) throw new Error(`service "${name}" not found`);
  if (spec.type === 'ExternalName' && spec.externalName) return { host: spec.externalName, port };
  const declared = spec.ports?.find((one) => one.port === port);
  if (declared === undefined) {
    throw new Error(`no service port ${port} found for service "${name}"`);
  }
  const endpoints = endpointsOf(components, { namespace, name });
  const picked = pickEndpoint(components, endpoints, declared.name ?? '');
  if (picked === undefined) throw new Error(`no endpoints available for service "${name}"`);
  return { host: picked.address.ip, port: picked.port };
}

/** The Service's Endpoints; without that object, the ready addresses of its EndpointSlices. */
export function endpointsOf(
  { store }: ServiceComponents,
  { namespace, name }: Omit<ServicePort, 'port'>,
): Pick<Endpoints, 'subsets'> | undefined {
  const stored = store.get(objectKey({ group: '', plural: 'endpoints', namespace, name }));
  if (stored !== undefined) return stored.object as Endpoints;
  const subsets: NonNullable<Endpoints['subsets']> = [];
  const slices = store.view(namespacePrefix('discovery.k8s.io', 'endpointslices', namespace));
  for (const { object } of slices.values()) {
    const { metadata, addressType, endpoints, ports } = object as EndpointSlice;
    if (metadata.labels?.['kubernetes.io/service-name'] !== name || addressType === 'FQDN')
      continue;
    subsets.push({
      addresses: (endpoints ?? [])
        .filter(({ conditions }) => conditions?.ready !== false)
        .map(({ addresses: [ip = ''], nodeName = '' }) => ({ ip, nodeName })),
      ports: (ports ?? []).flatMap(({ name = '', port }) => (port ? { name, port } : [])),
    });
  }
  return subsets.length > 0 ? { subsets } : undefined;
}

/**
 * A random ready address with its port of that name; undefined without any. Addresses on
 * unreachable nodes are taken only if there is no other.
 */
export function pickEndpoint(
  { random, isUnreachable }: EndpointComponents,
  endpoints: Pick<Endpoints, 'subsets'> | undefined,
  portName: string,
) {
  const ready = (endpoints?.subsets ?? []).flatMap(({ addresses = [], ports = [] }) => {
    const port = ports.find(({ name = '' }) => name === portName)?.port;
    return port === undefined ? [] : addresses.map((address) => ({ address, port }));
  });
  if (ready.length === 0) return undefined;
  const reachable = ready.filter(
    ({ address: { nodeName } }) => !nodeName || !isUnreachable?.(nodeName),
  );
  return random.pick(reachable.length > 0 ? reachable : ready);
}
