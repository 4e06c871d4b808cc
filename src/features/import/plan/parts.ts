/** The parts of k3s and other clusters that stay behind, and what Skein has in their place. Pure. */

import type { Saved } from '../../../extension/portable.ts';
import {
  type ChartOutline,
  RELEASE_NAME,
  RELEASE_NAMESPACE,
  targetNamespaceOf,
} from '../../../resources/foreign/helm-releases.ts';
import type { KindMap } from '../../../resources/generated/kinds.ts';
import { DEFINITIONS, groupOf, HELM_CHARTS } from '../clusters/resources.ts';
import { backendsOf } from './guards.ts';

/** A component of the old cluster. An object belongs to it if any of the patterns matches. */
export type Part = {
  readonly name: string;
  /** What replaces it, and what the user must do for that. */
  readonly by: string;
  /** k3s' files in its manifests folder, without the extension. */
  readonly addons?: RegExp;
  /** Helm releases, as `namespace/name`. */
  readonly releases?: RegExp;
  readonly namespaces?: RegExp;
  /** Custom resources, and their definitions. */
  readonly groups?: RegExp;
  /** Names of objects that are in kube-system, in kube-public or cluster-scoped. */
  readonly names?: RegExp;
  /** Keys of labels. */
  readonly labels?: RegExp;
};

/**
 * The prefix of the labels and annotations that k3s uses, in place of owner references, on the
 * objects that it applies for an Addon or a HelmChart.
 */
export const OBJECT_SET = 'objectset.rio.cattle.io/';

const POOL = 'the built-in load balancer; write an AddressPool once the old cluster has stopped';

const anyOf = (...patterns: RegExp[]) => new RegExp(patterns.map(({ source }) => source).join('|'));

/** The first match counts. */
const PARTS: readonly Part[] = [
  {
    name: 'Traefik',
    by: 'the built-in Ingress and Gateway controller',
    addons: /^(traefik|gateway-api-crd)$/,
    releases: /^kube-system\/(rke2-)?(traefik|traefik-crd|gateway-api-crd)$/,
  },
  {
    name: 'ServiceLB',
    by: "the built-in load balancer, at the addresses of Skein's nodes",
    names: /^svclb$/,
    labels: /^svccontroller\.k3s\.cattle\.io\/(svcname|nodeselector)$/,
  },
  {
    name: 'CoreDNS',
    by: 'the built-in resolver; the ConfigMap coredns-custom moves, but not edits of coredns',
    addons: /^coredns$/,
    names: /^(system:)?(coredns|kube-dns|node-local-dns)$/,
  },
  {
    name: 'local-path',
    by: 'local volumes',
    addons: /^local-storage$/,
    namespaces: /^local-path-storage$/,
    names: /^local-path-provisioner(-role)?$/,
  },
  {
    name: 'metrics-server',
    by: 'the built-in metrics',
    addons:
      /^(aggregated-metrics-reader|auth-(delegator|reader)|metrics-(apiservice|server-(deployment|service))|resource-reader)$/,
    releases: /\/metrics-server$/,
    names:
      /^(system:)?metrics-server($|:|-auth-reader$)|^system:aggregated-metrics-reader$|^v1beta1\.metrics\.k8s\.io$/,
  },
  {
    name: 'Longhorn',
    by: 'replicated volumes; its snapshots and backups stay behind, so write a BackupSchedule',
    namespaces: /^longhorn-system$/,
    groups: /^longhorn\.io$/,
    names: /^driver\.longhorn\.io$|^longhorn-(role|critical)$/,
  },
  {
    name: 'MetalLB',
    by: POOL,
    namespaces: /^metallb-system$/,
    releases: /\/metallb$/,
    groups: /^metallb\.io$/,
    names: /^metallb-system:/,
  },
  {
    name: 'kube-vip',
    by: `--api-address, and ${POOL}`,
    releases: /\/kube-vip(-cloud-provider)?$/,
    names: /^(system:)?kube-?vip($|-)/,
  },
  {
    name: 'The pod network',
    by: 'the built-in one',
    namespaces: /^(kube-flannel|calico-system|calico-apiserver|tigera-operator|cilium-secrets)$/,
    releases: /\/(cilium|flannel)$/,
    groups: /^((crd\.)?projectcalico\.org|operator\.tigera\.io|cilium\.io)$/,
    names:
      /^(kube-proxy|flannel|canal|kindnet|weave-net|kube-router|tigera-operator)$|^(calico|cilium|kube-flannel)($|-)/,
  },
  {
    name: 'system-upgrade-controller',
    by: 'the kind Upgrade',
    namespaces: /^system-upgrade$/,
    groups: /^upgrade\.cattle\.io$/,
  },
  {
    name: "Rancher's agents",
    by: 'nothing, since their copies would pass for the old cluster; register Skein anew',
    namespaces: /^cattle-(fleet-|impersonation-)?system$/,
  },
  {
    name: 'The control plane',
    by: "Skein's own",
    addons: /^(ccm|rolebindings|runtimes|rke2-.*)$/,
    releases: /^kube-system\/rke2-/,
    namespaces: /^(kube-node-lease|skein-charts)$/,
    groups: /^k3s\.cattle\.io$/,
    names: anyOf(
      /^(k3s|rke2)-(serving|etcd-snapshots)$|\.node-password\.(k3s|rke2)$|^cluster-dns$/,
      /^kubeadm[:-]|^kubelet-config|^bootstrap-token-|^cluster-info$/,
      /^extension-apiserver-authentication$|^kube-apiserver-legacy-|^kubernetes\.io:/,
      /^system-(cluster|node)-critical$/,
      /^skein-|\.(helm\.cattle\.io|skein\.io|chaos-mesh\.org)$/,
    ),
    labels:
      /^(kube-aggregator\.kubernetes\.io\/automanaged|skein\.io\/(preinstalled|entrance|service-import))$/,
  },
];

/** The part that the object belongs to; undefined for what users have made. */
export function partOf(saved: Saved): Part | undefined {
  const { resource, object } = saved;
  const { name, namespace, labels = {} } = object.metadata;
  const release = releaseOf(saved);
  const texts: Record<Exclude<keyof Part, 'name' | 'by'>, readonly (string | undefined)[]> = {
    addons: [objectSetOwner(saved, 'Addon')],
    releases: [release],
    namespaces: [
      resource === 'namespaces' ? name : namespace,
      release?.split('/')[0],
      ...backendsOf(saved).map((service) => service.namespace),
      ...namespaceOfSubjects(saved),
    ],
    groups: [groupOf(resource === DEFINITIONS ? name : resource)],
    names: isSystemScope(saved) ? [name] : [],
    labels: Object.keys(labels),
  };
  const fields = Object.keys(texts) as (keyof typeof texts)[];
  return PARTS.find((part) =>
    fields.some((field) => texts[field].some((text) => text && part[field]?.test(text))),
  );
}

/** The name of the Addon or HelmChart for which k3s has applied the object, if there is one. */
export function objectSetOwner({ object }: Saved, kind: 'Addon' | 'HelmChart'): string | undefined {
  const { annotations = {} } = object.metadata;
  const isOfKind = annotations[`${OBJECT_SET}owner-gvk`]?.endsWith(`, Kind=${kind}`);
  return isOfKind ? annotations[`${OBJECT_SET}owner-name`] : undefined;
}

/** `namespace/name` of the Helm release that the object is part of, records or installs. */
export function releaseOf({ resource, object }: Saved): string | undefined {
  const { name, namespace, labels = {}, annotations = {} } = object.metadata;
  if (resource === HELM_CHARTS) return `${targetNamespaceOf(object as ChartOutline)}/${name}`;
  if (labels['owner'] === 'helm') return `${namespace}/${labels['name']}`;
  const release = annotations[RELEASE_NAME];
  return release && `${annotations[RELEASE_NAMESPACE]}/${release}`;
}

/**
 * True if the object may be matched by `Part.names`. Namespaces are excluded, because a user's
 * namespace may have any name, such as `cilium-test`.
 */
function isSystemScope({ resource, object: { metadata } }: Saved): boolean {
  const { namespace = 'kube-system' } = metadata;
  return resource !== 'namespaces' && ['kube-system', 'kube-public'].includes(namespace);
}

/** The namespace of a role binding's subjects, if they all have the same. Otherwise empty. */
function namespaceOfSubjects({ resource, object }: Saved): (string | undefined)[] {
  if (!resource.endsWith('rolebindings.rbac.authorization.k8s.io')) return [];
  const { subjects = [] } = object as KindMap['RoleBinding'];
  const namespaces = new Set(subjects.map(({ namespace }) => namespace));
  return namespaces.size === 1 ? [...namespaces] : [];
}
