/** Pods, the resolver and nodes, reduced to the fields that policies read. Pure. */

import {
  canonicalIp,
  familyOf,
  type IpFamily,
  nthAddress,
  ofFamily,
  parseIp,
  parseRange,
} from '../../../src/lib/ip.ts';
import type { Node, Pod } from '../../../src/resources/generated/kinds.ts';
import { addressesOfNode } from '../../common/node-addresses.ts';
import { RESOLVER_ADDRESSES } from '../common/resolver-address.ts';

export type Labels = Readonly<Record<string, string>>;

export type NamedPort = { readonly name: string; readonly protocol: string; readonly port: number };

export type Endpoint = {
  readonly namespace: string;
  /** Undefined for a sandbox whose Pod is unknown. */
  readonly labels: Labels | undefined;
  /** Valid and canonical. */
  readonly ips: readonly string[];
  readonly ports: readonly NamedPort[];
  /** Set for pods of this node; `link` is the host's end of the veth pair. */
  readonly local?: { readonly link: string | undefined };
};

/**
 * An address that appears in packets, and the other address by which users know it and write it in
 * an `ipBlock`. See `blockIntervals`.
 */
export type Alias = {
  readonly family: IpFamily;
  readonly address: bigint;
  readonly knownAs: bigint;
};

const DNS_PORT = 53;
const DNS_SERVICE_OFFSET = 10;

/** The node's resolver, presented as the CoreDNS pod that policies are written for. */
export const RESOLVER: Endpoint = {
  namespace: 'kube-system',
  labels: { 'k8s-app': 'kube-dns' },
  ips: Object.values(RESOLVER_ADDRESSES),
  ports: [
    { name: 'dns', protocol: 'UDP', port: DNS_PORT },
    { name: 'dns-tcp', protocol: 'TCP', port: DNS_PORT },
  ],
};

/** The endpoint of a pod; without IPs if it is on the host's network, or has ended and lost them. */
export function podEndpoint({ metadata, spec, status }: Pod): Endpoint {
  const hasIps = !spec.hostNetwork && status?.phase !== 'Succeeded' && status?.phase !== 'Failed';
  const ips = status?.podIPs?.map(({ ip }) => ip) ?? [status?.podIP ?? ''];
  const sidecars = spec.initContainers?.filter(({ restartPolicy }) => restartPolicy === 'Always');
  return {
    namespace: metadata.namespace ?? '',
    labels: metadata.labels ?? {},
    ips: hasIps ? validIps(ips) : [],
    ports: [...spec.containers, ...(sidecars ?? [])]
      .flatMap(({ ports = [] }) => ports)
      .flatMap(({ name, protocol = 'TCP', containerPort: port }) =>
        name ? [{ name, protocol, port }] : [],
      ),
  };
}

/** The valid addresses in canonical form: they end up in commands. */
export function validIps(texts: readonly string[]): string[] {
  return texts.filter((text) => parseIp(text) !== undefined).map(canonicalIp);
}

/** The resolver's addresses are known as the cluster IPs of the Service `kube-dns`. */
export function resolverAliases(serviceCidrs: readonly string[]): Alias[] {
  const dnsServiceIps = serviceCidrs.map((cidr) => nthAddress(cidr, DNS_SERVICE_OFFSET));
  return RESOLVER.ips.flatMap((ip) => aliasOf(familyOf(ip), parseIp(ip), dnsServiceIps));
}

/** A node reaches pods of other nodes from its tunnel device: the first address of its podCIDR. */
export function nodeAliases(node: Node): Alias[] {
  const { spec } = node;
  const addresses = addressesOfNode(node);
  return (spec?.podCIDRs ?? [spec?.podCIDR ?? '']).flatMap((cidr) =>
    aliasOf(familyOf(cidr), parseRange(cidr)?.first, addresses),
  );
}

function aliasOf(family: IpFamily, address: bigint | undefined, known: readonly string[]): Alias[] {
  const knownAs = parseIp(ofFamily(known, family) ?? '');
  return address === undefined || knownAs === undefined ? [] : [{ family, address, knownAs }];
}
