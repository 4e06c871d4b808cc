/** The hostnames of a Service, and their targets by its type. */

import type { Node, Service } from '../../../common/kinds.ts';
import { annotationOf, listOf } from './annotations.ts';
import { balancerTargets, type Host, type Report, type SourceView } from './source.ts';

/** The hosts of the annotations hostname and internal-hostname. */
export function* serviceHosts(service: Service, view: SourceView, report: Report): Iterable<Host> {
  const { type = 'ClusterIP', clusterIP, clusterIPs } = service.spec;
  const target = listOf(service, 'target');
  const external = listOf(service, 'hostname') ?? [];
  const internal = listOf(service, 'internal-hostname') ?? [];
  if (target === undefined && clusterIP === 'None') {
    yield* headlessHosts(service, view, [...external, ...internal]);
    return;
  }
  const targets = target ?? externalTargets(service, view);
  const hasInternal = target === undefined && (type === 'ClusterIP' || type === 'LoadBalancer');
  for (const name of internal) yield { name, targets: hasInternal ? (clusterIPs ?? []) : targets };
  if (target === undefined && type === 'ClusterIP' && external.length > 0) {
    const remedy = 'use internal-hostname, target or the type LoadBalancer';
    report(`The annotation hostname is ignored on a Service of type ClusterIP: ${remedy}`);
    return;
  }
  for (const name of external) yield { name, targets };
}

function externalTargets(service: Service, view: SourceView): readonly string[] {
  const { type, externalIPs = [], externalName = '', externalTrafficPolicy } = service.spec;
  if (type === 'NodePort') {
    const used = new Set(readyEndpoints(service, view).map(({ nodeName }) => nodeName));
    const isLocal = externalTrafficPolicy === 'Local';
    const nodes = view.nodes().filter(({ metadata }) => !isLocal || used.has(metadata.name));
    const hasExternal = addressesOf(nodes, 'ExternalIP').length > 0;
    const access = annotationOf(service, 'access') ?? (hasExternal ? 'public' : 'private');
    return access === 'public' ? publicAddresses(nodes) : addressesOf(nodes, 'InternalIP');
  }
  if (externalIPs.length > 0) return externalIPs;
  if (type === 'ExternalName') return [externalName];
  return balancerTargets(service.status?.loadBalancer?.ingress);
}

/**
 * The hosts of a headless Service: each name resolves to all ready pods, and
 * `<pod's hostname>.<name>` to a single pod.
 */
function* headlessHosts(service: Service, view: SourceView, names: string[]): Iterable<Host> {
  const kind = annotationOf(service, 'endpoints-type');
  const nodes = new Map(view.nodes().map((node) => [node.metadata.name, [node]]));
  const pods = readyEndpoints(service, view).map(({ hostname, nodeName = '', addresses }) => {
    const node = nodes.get(nodeName) ?? [];
    if (kind === 'HostIP') return { hostname, targets: addressesOf(node, 'InternalIP') };
    return { hostname, targets: kind === 'NodeExternalIP' ? publicAddresses(node) : addresses };
  });
  for (const name of names) {
    yield { name, targets: pods.flatMap(({ targets }) => targets) };
    if (name.startsWith('*')) continue;
    for (const { hostname, targets } of pods) {
      if (hostname) yield { name: `${hostname}.${name}`, targets };
    }
  }
}

function readyEndpoints(service: Service, view: SourceView) {
  const endpoints = view.slicesOf(service).flatMap((slice) => slice.endpoints ?? []);
  return endpoints.filter(({ conditions }) => conditions?.ready ?? true);
}

function addressesOf(nodes: readonly Node[], wanted: string): string[] {
  const addresses = nodes.flatMap(({ status }) => status?.addresses ?? []);
  return addresses.filter(({ type }) => type === wanted).map(({ address }) => address);
}

/**
 * The nodes' ExternalIP addresses, plus their IPv6 InternalIP addresses, because nodes report
 * global IPv6 addresses as InternalIP.
 */
function publicAddresses(nodes: readonly Node[]): string[] {
  const ipv6 = addressesOf(nodes, 'InternalIP').filter((address) => address.includes(':'));
  return [...addressesOf(nodes, 'ExternalIP'), ...ipv6];
}
