/**
 * Keeps a Service's `externalIPs` from taking an address and port that another namespace serves.
 * When two objects claim the same address and port, nodes prefer the older object. That protects
 * against a new Service, but not against an older Service that is edited.
 */

import { isOfTrustedNode } from '../../contracts/cluster-addresses.ts';
import { TimeBudget } from '../../lib/event-loop/time-budget.ts';
import { canonicalIp } from '../../lib/ip.ts';
import { invalid } from '../../resources/common/field-errors.ts';
import { hostPortsOf } from '../../resources/core/pod/host-ports.ts';
import type { Pod, Service } from '../../resources/generated/kinds.ts';
import { SHARE_ANNOTATION, sharesWith } from '../../resources/networking/share-with.ts';
import type { FieldError, KubeObject } from '../../resources/types.ts';
import { objectKey } from '../../store/keys.ts';
import { objectsOf } from './look-up.ts';
import type { AdmissionRequest } from './types.ts';

/** What a write adds: each of these ports (`TCP/80`) at each of these addresses. */
type Addition = { readonly addresses: ReadonlySet<string>; readonly ports: ReadonlySet<string> };
/** Records why the Service may not have an address. */
type Objection = (address: string, why: string) => void;

const NOT_SHARED = `belongs to a load balancer of another namespace; choose another address, or have that Service name this namespace in its annotation ${SHARE_ANNOTATION}`;

/**
 * Errors for the `externalIPs` that the write adds, or to which it adds ports. The messages do not
 * reveal the other namespace.
 */
export async function takenAddressErrors(request: AdmissionRequest): Promise<FieldError[]> {
  const [service, old] = [request.object as Service, request.old as Service | undefined];
  const { externalIPs = [] } = service.spec;
  if (externalIPs.length === 0) return [];
  const [addresses, ports] = [externalAddressesOf(service), portsOf(service)];
  const additions = [
    { addresses: old ? without(addresses, externalAddressesOf(old)) : addresses, ports },
    { addresses, ports: old ? without(ports, portsOf(old)) : new Set<string>() },
  ].filter((one) => one.addresses.size > 0 && one.ports.size > 0);
  const reasons = new Map<string, string>();
  for (const addition of additions)
    await findRivals(request, addition, (address, why) => reasons.set(address, why));
  return externalIPs.flatMap((address, index) => {
    const why = reasons.get(canonicalIp(address));
    return why === undefined ? [] : [invalid(`spec.externalIPs[${index}]`, address, why)];
  });
}

async function findRivals(request: AdmissionRequest, added: Addition, object: Objection) {
  const cluster = request.verbs.settings.clusterAddresses();
  const { nodes } = cluster;
  const isAdded = (address: string) => added.addresses.has(address);
  const ofNodes = nodes.flatMap(({ addresses }) => addresses).filter(isAdded);
  const checkPorts = (addresses: readonly string[], ports: Iterable<string>) => {
    const port = request.old && [...ports].find((one) => added.ports.has(one));
    for (const address of port ? addresses.filter(isAdded) : [])
      object(address, `another namespace serves its port ${port}; choose another port or address`);
  };
  const texts = ['"externalIPs"', '"LoadBalancer"', '"NodePort"'];
  for await (const other of strangers<Service>(request, 'services', texts)) {
    const ingress = other.status?.loadBalancer?.ingress ?? [];
    const balanced = ingress.flatMap(({ ip }) => (ip ? canonicalIp(ip) : []));
    checkPorts([...balanced, ...externalAddressesOf(other)], portsOf(other));
    checkPorts(ofNodes, portsOf(other, 'nodePort'));
    for (const address of balanced.filter(isAdded))
      if (!isOfTrustedNode(cluster, address) && !consents(request, other))
        object(address, NOT_SHARED);
  }
  if (request.old === undefined || ofNodes.length === 0) return;
  for await (const { spec, status } of strangers<Pod>(request, 'pods', ['"hostPort"'])) {
    if (status?.phase === 'Succeeded' || status?.phase === 'Failed') continue;
    const ports = hostPortsOf(spec).map(({ protocol, port }) => `${protocol}/${port}`);
    checkPorts(nodes.find(({ name }) => name === spec.nodeName)?.addresses ?? [], ports);
  }
}

/** The objects of other namespaces whose JSON has one of the texts. */
async function* strangers<T extends KubeObject>(
  { verbs, object }: AdmissionRequest,
  plural: string,
  texts: readonly string[],
): AsyncIterable<T> {
  const timeBudget = new TimeBudget(verbs.clock);
  for (const stored of objectsOf(verbs, { group: '', plural })) {
    if (timeBudget.isSpent) await timeBudget.yieldNow();
    const other = texts.some((text) => stored.bytes.includes(text)) && (stored.glance() as T);
    if (other && other.metadata.namespace !== object.metadata.namespace) yield other;
  }
}

function consents({ verbs, object }: AdmissionRequest, other: Service): boolean {
  const key = objectKey({ group: '', plural: 'namespaces', name: other.metadata.namespace ?? '' });
  const namespace = verbs.store.get(key)?.object as KubeObject | undefined;
  return [other, namespace].some((one) => sharesWith(one, object.metadata.namespace ?? ''));
}

const externalAddressesOf = ({ spec }: Service) => new Set(spec.externalIPs?.map(canonicalIp));

function portsOf({ spec }: Service, field: 'port' | 'nodePort' = 'port'): Set<string> {
  const ports = (spec.ports ?? []).filter((one) => one[field]);
  return new Set(ports.map((one) => `${one.protocol ?? 'TCP'}/${one[field]}`));
}

function without(all: ReadonlySet<string>, some: ReadonlySet<string>): Set<string> {
  return new Set([...all].filter((one) => !some.has(one)));
}
