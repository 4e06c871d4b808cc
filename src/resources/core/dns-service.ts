/**
 * The Service kube-dns, by which tools find the cluster's DNS. It has no pods: each node's own
 * resolver answers at the Service's cluster IP.
 */

import type { KindMap } from '../generated/kinds.ts';

export const DNS_SERVICE = { namespace: 'kube-system', name: 'kube-dns' } as const;

const NODE_RESOLVER_LABEL = 'skein.io/node-resolver';

/** The Service as Skein creates it. If `clusterIPs` is empty, the API allocates the addresses. */
export function dnsService(clusterIPs: readonly string[]): KindMap['Service'] {
  const [clusterIP] = clusterIPs;
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { ...DNS_SERVICE, labels: { 'k8s-app': 'kube-dns', [NODE_RESOLVER_LABEL]: 'true' } },
    spec: {
      ipFamilyPolicy: 'PreferDualStack',
      ...(clusterIP === undefined ? {} : { clusterIP, clusterIPs: [...clusterIPs] }),
      ports: [
        { name: 'dns', port: 53, protocol: 'UDP' },
        { name: 'dns-tcp', port: 53, protocol: 'TCP' },
      ],
    },
  };
}

/**
 * True for the kube-dns Service that Skein created, which the nodes' resolvers serve. If a user
 * created it or gave it a selector, it is an ordinary Service.
 */
export function isServedByNodes({ metadata, spec }: KindMap['Service']): boolean {
  const isKubeDns =
    metadata.namespace === DNS_SERVICE.namespace && metadata.name === DNS_SERVICE.name;
  const hasSelector = Object.keys(spec?.selector ?? {}).length > 0;
  return isKubeDns && metadata.labels?.[NODE_RESOLVER_LABEL] === 'true' && !hasSelector;
}
