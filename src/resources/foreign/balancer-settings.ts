/** The annotations and labels of other load balancers that the built-in one obeys. */

const metallb = (name: string) => [`metallb.io/${name}`, `metallb.universe.tf/${name}`];

/**
 * The annotations, grouped by what they mean. If a Service has several of one group, the first in
 * this list wins.
 */
export const BALANCER_ALIASES = {
  addresses: [
    ...metallb('loadBalancerIPs'),
    'kube-vip.io/loadbalancerIPs',
    'lbipam.cilium.io/ips',
    'io.cilium/lb-ipam-ips',
  ],
  pool: metallb('address-pool'),
  sharingKey: [
    ...metallb('allow-shared-ip'),
    'lbipam.cilium.io/sharing-key',
    'io.cilium/lb-ipam-sharing-key',
  ],
} as const;

/** The labels of k3s's ServiceLB: `select` on nodes, `group` on nodes and Services. */
export const SERVICELB_LABELS = {
  select: 'svccontroller.k3s.cattle.io/enablelb',
  group: 'svccontroller.k3s.cattle.io/lbpool',
} as const;

/**
 * Finalizers found on Services that were exported from k3s or a cloud. Their controllers do not run
 * in Skein.
 */
export const BALANCER_FINALIZERS: ReadonlySet<string> = new Set([
  'service.kubernetes.io/load-balancer-cleanup',
  'svccontroller.k3s.cattle.io/daemonset',
]);
