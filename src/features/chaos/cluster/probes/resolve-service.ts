/** The addresses at which a probe reaches a Service, or why it must not. */

import type { Client, KindMap } from '../../../../client/types.ts';
import { cidrContains } from '../../../../lib/ip.ts';
import type { ServiceName } from '../../kinds/probes.ts';

type Slice = KindMap['EndpointSlice'];
type Endpoint = NonNullable<Slice['endpoints']>[number];

export type Resolved = { readonly addresses: readonly string[] } | { readonly problem: string };

const INDEX = 'chaos/service';
const SERVICE_LABEL = 'kubernetes.io/service-name';
const ADDRESSES_MAX = 100;

/** Registers the index that `resolveService` reads. Idempotent. */
export function addServiceIndex(client: Client): void {
  client.informer('EndpointSlice').addIndex(INDEX, serviceIndex);
}

function serviceIndex({ metadata }: Slice): readonly string[] {
  return [`${metadata.namespace}/${metadata.labels?.[SERVICE_LABEL]}`];
}

/**
 * Returns the cluster IP, or the ready endpoints of a headless Service. A node can reach more than
 * a pod can. So a probe from a node may connect only to the Service's ports, and only if all
 * endpoints are pods of the Service's namespace.
 */
export function resolveService(
  client: Client,
  name: ServiceName,
  { port, isFromNode }: { readonly port: number; readonly isFromNode: boolean },
): Resolved {
  const key = `${name.namespace}/${name.name}`;
  const refuse = (why: string) => ({ problem: `Service ${key} ${why}` });
  const { spec } = client.informer('Service').get(name) ?? {};
  if (spec === undefined) return refuse('does not exist');
  if (spec.type === 'ExternalName') return refuse('is an ExternalName: probe what it names');
  const slices = client.informer('EndpointSlice').byIndex(INDEX, key);
  const endpoints = slices.flatMap((slice) => slice.endpoints ?? []);
  const foreign = isFromNode && endpoints.find((one) => !isPodOf(client, name.namespace, one));
  if (foreign) {
    const what = `${foreign.addresses[0]}, which is not in the pod network of its namespace`;
    return refuse(
      `leads to ${what}: nodes do not probe it, but a GameDay's probe can with \`from\``,
    );
  }
  const hasPort = (ports: Slice['ports'] = []) =>
    ports.some((one) => one.port === port && (one.protocol ?? 'TCP') === 'TCP');
  if (spec.clusterIP && spec.clusterIP !== 'None') {
    if (name.hostname !== undefined) return refuse('is not headless, so its pods have no names');
    return hasPort(spec.ports)
      ? { addresses: [spec.clusterIP] }
      : refuse(`has no TCP port ${port}`);
  }
  const addresses = endpoints
    .filter(({ conditions }) => conditions?.ready !== false)
    .filter(({ hostname }) => name.hostname === undefined || hostname === name.hostname)
    .flatMap((one) => one.addresses.slice(0, 1));
  if (addresses.length === 0) return refuse(`has no ready endpoint ${name.hostname ?? ''}`.trim());
  if (isFromNode && !slices.some(({ ports }) => hasPort(ports))) {
    return refuse(`has no TCP port ${port}`);
  }
  return { addresses: addresses.sort().slice(0, ADDRESSES_MAX) };
}

/**
 * True if the endpoint is a pod of the namespace in the pod network. An EndpointSlice may still
 * list a deleted pod, so an address in the pod range of the endpoint's node is enough.
 */
function isPodOf(client: Client, namespace: string, endpoint: Endpoint): boolean {
  const { targetRef, nodeName = '', addresses } = endpoint;
  if (targetRef?.kind !== 'Pod' || targetRef.namespace !== namespace) return false;
  const [address = ''] = addresses;
  const ranges = client.informer('Node').get({ name: nodeName })?.spec.podCIDRs ?? [];
  if (ranges.some((range) => cidrContains(range, address))) return true;
  const pod = client.informer('Pod').get({ namespace, name: targetRef.name ?? '' });
  return !pod?.spec.hostNetwork && !!pod?.status?.podIPs?.some(({ ip }) => ip === address);
}
