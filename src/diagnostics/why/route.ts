/** Follows an address through the NAT of Services and host ports, as the proxy programs it. */

import { RESOLVER_ADDRESSES } from '../../../agents/node/common/resolver-address.ts';
import { modelService, whyTooLarge } from '../../../agents/node/proxy/service-model.ts';
import { keyOf } from '../../client/keys.ts';
import { canonicalIp, cidrContains, familyOf, ofFamily } from '../../lib/ip.ts';
import { isServedByNodes } from '../../resources/core/dns-service.ts';
import type { Node, Pod, Service } from '../../resources/generated/kinds.ts';
import { type ClusterView, nodeIps, nodeOf, podIps } from './cluster-view.ts';
import { type Address, describeNoEndpoint, type Refusal } from './target.ts';

/** One way that a connection may take. */
export type Route = {
  readonly dialled: Address;
  readonly destination: Address;
  /** The Service or host port between the two. */
  readonly via?: string;
  /** The node that translates the address. Default: the source's. */
  readonly entry?: Node | undefined;
  /** True if that node replaces the source address with its own. */
  readonly isMasqueraded?: boolean;
};

type Frontend = {
  readonly kind: 'cluster-ip' | 'external-ip' | 'node-port';
  readonly service: Service;
  readonly dialled: Address;
  readonly entry: Node | undefined;
};

/** The routes from `source` to an address: one for each backend. */
export function findRoutes(view: ClusterView, source: Pod, dialled: Address): Route[] | Refusal {
  const { ip, port, protocol } = dialled;
  const hasPort = ({ spec }: Service, field: 'port' | 'nodePort') =>
    spec.ports?.some((one) => one[field] === port && (one.protocol ?? 'TCP') === protocol);
  const through = (kind: Frontend['kind'], service: Service, entry = nodeOf(view, source)) =>
    serviceRoutes(view, source, { kind, service, dialled, entry });
  const internal = view.services.find(({ spec }) => spec.clusterIPs?.includes(ip));
  if (internal) view.reveal(internal.metadata.namespace);
  if (internal && !hasPort(internal, 'port')) {
    const ports = internal.spec.ports?.map((one) => `${one.port}/${one.protocol}`).join(', ');
    return { refusal: `Service ${keyOf(internal)} has no port ${port}/${protocol}, only ${ports}` };
  }
  if (internal && isServedByNodes(internal)) {
    return [{ dialled, destination: { ...dialled, ip: RESOLVER_ADDRESSES[familyOf(ip)] } }];
  }
  if (internal) return through('cluster-ip', internal);
  const external = view.services.find(
    (one) => hasPort(one, 'port') && externalIps(one).includes(ip),
  );
  if (external) return through('external-ip', external);
  const node = view.nodes.find((one) => nodeIps(one).includes(ip));
  const hostPort = node && hostPortRoute(view, node, dialled);
  if (hostPort) return [hostPort];
  const published = node && view.services.find((one) => hasPort(one, 'nodePort'));
  return published ? through('node-port', published, node) : [{ dialled, destination: dialled }];
}

function externalIps({ spec, status }: Service): string[] {
  const ingress = status?.loadBalancer?.ingress?.filter(({ ipMode }) => ipMode !== 'Proxy') ?? [];
  return [...(spec.externalIPs ?? []), ...ingress.flatMap(({ ip }) => ip ?? [])].map(canonicalIp);
}

function serviceRoutes(
  view: ClusterView,
  source: Pod,
  { kind, service, dialled, entry }: Frontend,
): Route[] | Refusal {
  view.reveal(service.metadata.namespace);
  const via = `Service ${keyOf(service)}`;
  const family = familyOf(dialled.ip);
  const { name: nodeName = '', labels } = entry?.metadata ?? {};
  const localNode = {
    nodeName,
    zone: labels?.['topology.kubernetes.io/zone'],
    addresses: nodeIps(entry),
  };
  const model = modelService(service, view.slicesOf(service), localNode).find(
    (one) =>
      one.family === family &&
      one.protocol === dialled.protocol.toLowerCase() &&
      (kind === 'node-port' ? one.nodePort : one.port) === dialled.port,
  );
  if (model === undefined) {
    const tooLarge = whyTooLarge(service, view.slicesOf(service));
    return { refusal: tooLarge ? `${via}: ${tooLarge}` : `${via} is not proxied for ${family}` };
  }
  const { guard, clusterBackends, externalBackends, externalLocal } = model;
  const sourceIp = ofFamily(podIps(view, source), family) ?? '';
  const isGuarded = kind === 'external-ip' && guard?.ips.includes(dialled.ip);
  if (isGuarded && !guard?.sources.some((cidr) => cidrContains(cidr, sourceIp))) {
    return { refusal: `the loadBalancerSourceRanges of ${via} do not contain ${sourceIp}` };
  }
  if (clusterBackends.length === 0)
    return { refusal: `${via} ${describeNoEndpoint(view, service)}` };
  const isInternal = kind === 'cluster-ip';
  const outer = nodeName === source.spec.nodeName ? clusterBackends : externalBackends;
  const backends = isInternal ? model.backends : outer;
  if (backends.length === 0) {
    const field = isInternal ? 'internalTrafficPolicy' : 'externalTrafficPolicy';
    return { refusal: `${via} has ${field} Local and no endpoint on node ${nodeName}` };
  }
  const isMasqueraded = !isInternal && !externalLocal;
  return backends.map(({ ip, port }) => ({
    dialled,
    destination: { ...dialled, ip, port },
    via,
    entry,
    isMasqueraded,
  }));
}

function hostPortRoute(view: ClusterView, entry: Node, dialled: Address): Route | undefined {
  const hostIps = ['', '0.0.0.0', '::', dialled.ip];
  for (const [ip, { spec }] of view.podsByIp) {
    if (spec.nodeName !== entry.metadata.name || familyOf(ip) !== familyOf(dialled.ip)) continue;
    const port = [...spec.containers, ...(spec.initContainers ?? [])]
      .flatMap(({ ports = [] }) => ports)
      .find(
        ({ hostPort, protocol = 'TCP', hostIP = '' }) =>
          hostPort === dialled.port &&
          protocol === dialled.protocol &&
          hostIps.includes(canonicalIp(hostIP)),
      )?.containerPort;
    if (port)
      return {
        dialled,
        destination: { ...dialled, ip, port },
        via: `host port ${dialled.port}`,
        entry,
      };
  }
  return undefined;
}
