/** The annotations and labels of other load balancers that the built-in one obeys. */

const metallb = (name: string) => [`metallb.io/${name}`, `metallb.universe.tf/${name}`];

/** By meaning. Of several on one Service the first counts. */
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

/** Services that were exported from k3s or a cloud have these, and no controller for them here. */
export const BALANCER_FINALIZERS: ReadonlySet<string> = new Set([
  'service.kubernetes.io/load-balancer-cleanup',
  'svccontroller.k3s.cattle.io/daemonset',
]);
