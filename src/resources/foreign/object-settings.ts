/**
 * Settings in objects that are meant for programs that Skein does not include, and what replaces
 * each of them.
 */

import { BALANCER_ALIASES, SERVICELB_LABELS } from './balancer-settings.ts';

/** A cluster-scoped object whose existence shows that a product is installed. */
export type Trace = { readonly group: string; readonly plural: string; readonly name: string };

export type Product = {
  readonly name: string;
  /** The product is installed if one of these exists, and then reads its settings itself. */
  readonly traces?: readonly Trace[];
};

/**
 * Where a setting is found. `Pod` includes the pod templates of workloads, and `Claim` includes the
 * claim templates of StatefulSets.
 */
export type SettingLocation =
  | `${'Pod' | 'Service' | 'Claim' | 'Node' | 'StorageClass'} metadata`
  | 'ConfigMap name'
  | 'storageClassName'
  | 'provisioner'
  | 'loadBalancerClass'
  | 'IngressClass controller';

export type ForeignSetting = {
  readonly place: SettingLocation;
  /** Matches the key of an annotation or label, `namespace/name`, or the field's value. */
  readonly text: RegExp;
  readonly product: Product;
  readonly advice: string;
};

const definition = (name: string): Trace => ({
  group: 'apiextensions.k8s.io',
  plural: 'customresourcedefinitions',
  name,
});
const role = (name: string): Trace => ({
  group: 'rbac.authorization.k8s.io',
  plural: 'clusterroles',
  name,
});

const K3S = { name: 'k3s' };
const PODMAN = { name: 'Podman' };
const CLOUD = { name: "a cloud's load balancer" };
const METALLB = { name: 'MetalLB', traces: [definition('ipaddresspools.metallb.io')] };
const KUBE_VIP = { name: 'kube-vip', traces: [role('system:kube-vip-role'), role('kube-vip')] };
const CILIUM = { name: 'Cilium', traces: [definition('ciliumnodes.cilium.io')] };
const LONGHORN = { name: 'Longhorn', traces: [definition('volumes.longhorn.io')] };
const FLANNEL = { name: 'Flannel', traces: [role('flannel')] };
const INGRESS_NGINX = { name: 'ingress-nginx', traces: [role('ingress-nginx')] };
const TRAEFIK = {
  name: 'Traefik',
  traces: ['traefik.io', 'traefik.containo.us'].map((group) => definition(`middlewares.${group}`)),
};
const MULTUS = {
  name: 'Multus',
  traces: [definition('network-attachment-definitions.k8s.cni.cncf.io')],
};
const LOCAL_PATH = {
  name: 'local-path-provisioner',
  traces: [role('local-path-provisioner-role'), role('local-path-provisioner')],
};

const OBEYED: ReadonlySet<string> = new Set([
  ...Object.values(BALANCER_ALIASES).flat(),
  ...Object.values(SERVICELB_LABELS),
]);

const POOLS = 'use an AddressPool (--load-balancer-addresses)';
const NO_CLASS = 'create the Service without the field, and the built-in load balancer serves it';
const LOCAL_CLASS =
  'use the class "local", or create a StorageClass of this name with the provisioner skein.io/local';
const LOCAL = 'the provisioner skein.io/local makes a directory on a node';
const OWN_DISK = 'for another directory or disk, create a PersistentVolume with `local`';
const REPLICATED =
  'install it, or use the class "replicated", which keeps two copies and makes no backups';

/** The known foreign settings. The first match wins. */
const SETTINGS = (
  [
    ['Service metadata', /^metallb\.(io|universe\.tf)\//, METALLB, POOLS],
    ['Service metadata', /^kube-vip\.io\/egress/, KUBE_VIP, "pods send from their node's address"],
    ['Service metadata', /^kube-vip\.io\/ignore$/, KUBE_VIP, 'set spec.loadBalancerClass'],
    ['Service metadata', /^kube-vip\.io\//, KUBE_VIP, POOLS],
    ['Service metadata', /^lbipam\.cilium\.io\//, CILIUM, POOLS],
    ['Service metadata', /^svccontroller\.k3s\./, K3S, 'the load balancer here runs no pods'],
    [
      'Service metadata',
      /^service\.beta\.kubernetes\.io\/.*-(internal|scheme)$|^(networking\.gke\.io|cloud\.google\.com)\/load-balancer-type$/,
      CLOUD,
      'keep clients out with spec.loadBalancerSourceRanges',
    ],
    ['loadBalancerClass', /metallb/, METALLB, NO_CLASS],
    ['loadBalancerClass', /^kube-vip\.io\//, KUBE_VIP, NO_CLASS],
    ['loadBalancerClass', /^io\.cilium\//, CILIUM, NO_CLASS],
    ['ConfigMap name', /^metallb-system\/config$/, METALLB, POOLS],
    ['ConfigMap name', /^kube-system\/kubevip$/, KUBE_VIP, POOLS],
    [
      'ConfigMap name',
      /^ingress-nginx\/(tcp|udp)-services$/,
      INGRESS_NGINX,
      'use a LoadBalancer Service, a TCPRoute or a UDPRoute',
    ],
    [
      'IngressClass controller',
      /^traefik\.io\//,
      TRAEFIK,
      'create the class with skein.io/ingress',
    ],

    ['storageClassName', /^local-path$/, LOCAL_PATH, LOCAL_CLASS],
    ['storageClassName', /^longhorn/, LONGHORN, REPLICATED],
    ['storageClassName', /^microk8s-hostpath$/, { name: 'MicroK8s' }, LOCAL_CLASS],
    ['storageClassName', /^openebs-hostpath$/, { name: 'OpenEBS' }, LOCAL_CLASS],
    ['provisioner', /^rancher\.io\/local-path$/, LOCAL_PATH, LOCAL],
    ['provisioner', /^driver\.longhorn\.io$/, LONGHORN, REPLICATED],
    ['ConfigMap name', /\/local-path-config$/, LOCAL_PATH, OWN_DISK],
    ['Claim metadata', /^volumeType$/, LOCAL_PATH, 'volumes are of the type `local`'],
    ['StorageClass metadata', /^defaultVolumeType$/, LOCAL_PATH, 'volumes are of the type `local`'],
    ['Claim metadata', /(^|\.)longhorn\.io\//, LONGHORN, "nothing backs up this volume's data"],
    ['Node metadata', /^node\.longhorn\.io\//, LONGHORN, OWN_DISK],

    [
      'Node metadata',
      /^flannel\.alpha\.coreos\.com\/public-ip(v6)?-overwrite$/,
      FLANNEL,
      'start the node with --advertise-address',
    ],
    ['Pod metadata', /^k8s\.v1\.cni\.cncf\.io\/networks$/, MULTUS, 'a pod has one interface'],

    ['Claim metadata', /^volume\.podman\.io\/[ug]id$/, PODMAN, 'any user may write to the volume'],
    [
      'Claim metadata',
      /^volume\.podman\.io\/(import-source|image)$/,
      PODMAN,
      'the volume starts empty: fill it with an init container',
    ],
    ['Claim metadata', /^volume\.podman\.io\//, PODMAN, OWN_DISK],
    [
      'Pod metadata',
      /^io\.podman\.annotations\.userns/,
      PODMAN,
      "there are no user namespaces, so the container's root is the host's: set securityContext.runAsUser",
    ],
    [
      'Pod metadata',
      /^io\.podman\.annotations\.(privileged|seccomp|apparmor|label)(\/|$)|^run\.oci\./,
      PODMAN,
      'use securityContext',
    ],
    [
      'Pod metadata',
      /^io\.podman\.annotations\.volumes-from|^bind-mount-options/,
      PODMAN,
      'use volumes and volumeMounts',
    ],
    ['Pod metadata', /^io\.podman\.annotations\.publish-all/, PODMAN, 'use hostPort or a Service'],
    [
      'Pod metadata',
      /^io\.podman\.annotations\.init(\/|$)/,
      PODMAN,
      'set shareProcessNamespace, and zombies are reaped',
    ],
    [
      'Pod metadata',
      /^io\.containers\.autoupdate/,
      PODMAN,
      'set imagePullPolicy: Always, and run kubectl rollout restart',
    ],
    ['Pod metadata', /^io\.(podman|containers|kubernetes\.cri-o)\./, PODMAN, 'remove it'],
  ] satisfies [SettingLocation, RegExp, Product, string][]
).map(([place, text, product, advice]): ForeignSetting => ({ place, text, product, advice }));

const BY_PLACE = Map.groupBy(SETTINGS, ({ place }) => place);

/** What replaces the custom resources of these API groups. */
const GROUPS: readonly (readonly [group: RegExp, advice: string])[] = [
  [
    /^helm\.cattle\.io$/,
    'the leader installs these kinds once no node runs 0.3.0, unless it has --helm-controller=false',
  ],
  [
    /^k3s\.cattle\.io$/,
    'use "skein manifests" for addons, and "skein backup create" for snapshots',
  ],
  [/^upgrade\.cattle\.io$/, 'upgrade the package on one node after the other'],
  [
    /^traefik\.(io|containo\.us)$/,
    'Skein does not include Traefik; use an Ingress with annotations, an HTTPRoute, a TCPRoute or a UDPRoute',
  ],
  [/^metallb\.io$/, `Skein does not include MetalLB; ${POOLS}`],
  [/^longhorn\.io$/, `Skein does not include Longhorn; ${REPLICATED}`],
];

/**
 * The row of `SETTINGS` for a text at this place. Undefined if the text is not a known setting of
 * another product, or if Skein obeys it.
 */
export function findForeignSetting(
  place: SettingLocation,
  text: string,
): ForeignSetting | undefined {
  return OBEYED.has(text) ? undefined : BY_PLACE.get(place)?.find((one) => one.text.test(text));
}

/** What replaces the kinds of an API group that the cluster lacks; undefined for an unknown group. */
export function adviceForGroup(group: string): string | undefined {
  return GROUPS.find(([pattern]) => pattern.test(group))?.[1];
}
