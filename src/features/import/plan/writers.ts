/**
 * Classifies workloads by whether they mount claims, start other workloads or serve their own
 * cluster, and builds the commands that stop them. Pure.
 */

import { controllerOf } from '../../../../agents/common/owners.ts';
import { templateIn } from '../../../api/admission/look-up.ts';
import { isFinished, type Saved } from '../../../extension/portable.ts';
import { UNINSTALL_FINALIZER } from '../../../resources/foreign/helm-releases.ts';
import type { KindMap, PodSpec, Service } from '../../../resources/generated/kinds.ts';
import { isImportHelper } from '../../../resources/storage/imported-claims.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { Inventory } from '../clusters/inventory.ts';
import { groupOf, HELM_CHARTS, JOBS } from '../clusters/resources.ts';
import { backendsOf } from './guards.ts';
import { MANAGER } from './record.ts';
import { switchOf } from './switches.ts';

type Binding = KindMap['RoleBinding'];
type Rule = NonNullable<KindMap['Role']['rules']>[number];

const RBAC = 'rbac.authorization.k8s.io';
const WORKLOADS = /^(\*|deployments|statefulsets|daemonsets|replicasets|jobs|cronjobs)(\/scale)?$/;
const WORKLOAD_GROUPS = ['*', '', 'apps', 'batch'];
const OUTWARD_IMAGES = /(^|\/)(external-dns|cloudflared|tailscale|velero)($|[:@])/;
const CSI_IMAGES = /(^|\/)csi-(attacher|provisioner|node-driver-registrar)($|[:@])/;
/** The kinds whose children stop with them. */
const CONTROLLERS = /^(Deployment|ReplicaSet|ReplicationController|StatefulSet|DaemonSet|Job)$/;

/** The spec of a pod, or of a workload's pod template. */
export function podSpecOf({ resource, object }: Saved): PodSpec | undefined {
  if (resource === 'pods') return (object as KindMap['Pod']).spec;
  if (resource === 'podtemplates') return undefined;
  return templateIn({ group: groupOf(resource), kind: object.kind ?? '' }, object)?.spec;
}

/** True if the workload's pods mount one of the claims. */
export function mountsAny(saved: Saved, claims: readonly KubeObject[]): boolean {
  const { namespace } = saved.object.metadata;
  return claims.some(
    ({ metadata: { name, namespace: home } }) =>
      home === namespace && claimsOfReplica(saved, ordinalOf(name)).includes(name),
  );
}

/** The claims of one of the workload's pods. Only in a StatefulSet do they depend on `ordinal`. */
export function claimsOfReplica(saved: Saved, ordinal: string): string[] {
  const spec = podSpecOf(saved);
  if (spec === undefined || isImportHelper(saved.object)) return [];
  const {
    metadata,
    spec: { volumeClaimTemplates = [] },
  } = saved.object as KindMap['StatefulSet'];
  return [
    ...(spec.volumes ?? []).flatMap((volume) => volume.persistentVolumeClaim?.claimName ?? []),
    ...volumeClaimTemplates.map((one) => `${one.metadata.name}-${metadata.name}-${ordinal}`),
  ];
}

/**
 * The number that ends a claim's name. For a StatefulSet's claim, that is the replica's ordinal.
 */
export const ordinalOf = (claim: string): string => /-(\d+)$/.exec(claim)?.[1] ?? '';

/**
 * Returns a predicate for operators: workloads whose ServiceAccount may start pods in the namespace
 * of one of the claims. What an operator, Argo CD or Flux will do cannot be known, so this goes by
 * their rights.
 */
export function operatorsIn(source: Inventory, claims: readonly KubeObject[]) {
  const namespaces = new Set(claims.map(({ metadata }) => metadata.namespace));
  const rulesOf = ({ roleRef: { kind, name }, metadata }: Binding) =>
    (kind === 'Role'
      ? source.find<KindMap['Role']>(`roles.${RBAC}`, name, metadata.namespace)
      : source.find<KindMap['ClusterRole']>(`clusterroles.${RBAC}`, name)
    )?.rules ?? [];
  const bindings = [
    ...source.all<Binding>(`clusterrolebindings.${RBAC}`),
    ...source
      .all<Binding>(`rolebindings.${RBAC}`)
      .filter(({ metadata }) => namespaces.has(metadata.namespace)),
  ];
  const subjects = new Set(
    bindings
      .filter((binding) => rulesOf(binding).some(startsPods))
      .flatMap(({ subjects = [], metadata }) =>
        subjects.map(({ kind, name, namespace = metadata.namespace }) =>
          kind === 'ServiceAccount' ? `system:serviceaccount:${namespace}:${name}` : name,
        ),
      ),
  );
  return (saved: Saved): boolean => {
    const spec = podSpecOf(saved);
    if (spec === undefined || ['pods', JOBS].includes(saved.resource)) return false;
    const { namespace } = saved.object.metadata;
    const user = `system:serviceaccount:${namespace}:${spec.serviceAccountName || 'default'}`;
    const groups = ['system:serviceaccounts', `system:serviceaccounts:${namespace}`];
    return !isControlled(saved) && [user, ...groups].some((name) => subjects.has(name));
  };
}

/**
 * True for a workload that manages something outside the cluster on its behalf: DNS names, tunnels
 * or backups.
 */
export function speaksForCluster(saved: Saved): boolean {
  return runsImage(saved, OUTWARD_IMAGES);
}

/**
 * Returns a predicate for workloads that serve their own cluster: DaemonSets, the backends of
 * webhooks and APIServices, and everything in kube-system or in the namespace of a CSI driver. The
 * last copy of the data may still need them in the old cluster.
 */
export function infrastructureIn(source: Inventory): (saved: Saved) => boolean {
  const drivers = source.objects.filter((saved) => runsImage(saved, CSI_IMAGES));
  const namespaces = new Set(['kube-system', ...drivers.map(namespaceOf)]);
  const backends = source.objects
    .flatMap(backendsOf)
    .flatMap(({ name = '', namespace }) => source.find<Service>('services', name, namespace) ?? []);
  return (saved) =>
    saved.resource === 'daemonsets.apps' ||
    namespaces.has(namespaceOf(saved)) ||
    backends.some((service) => selects(service, saved));
}

/**
 * True for a HelmChart that Skein manages, when the old cluster is Skein too. Unlike k3s, Skein
 * repairs drift, so it would restart a workload of the release that was scaled down.
 */
export function repairsRelease({ resource, object }: Saved): boolean {
  return (
    resource === HELM_CHARTS && (object.metadata.finalizers ?? []).includes(UNINSTALL_FINALIZER)
  );
}

/**
 * The arguments of the kubectl command that stops the workload, or waits until it has ended.
 * Undefined if it has stopped, or will with its controller.
 */
export function stopArguments(saved: Saved): string[] | undefined {
  const { resource, object } = saved;
  const { name, namespace = '' } = object.metadata;
  const subject = ['-n', namespace, `${object.kind?.toLowerCase()}/${name}`];
  const wait = (event: string) => ['wait', ...subject, `--for=${event}`, '--timeout=10m'];
  if (isFinished(saved)) return undefined;
  if (resource === JOBS)
    return (object as KindMap['Job']).spec.suspend ? undefined : wait('condition=Complete');
  if (resource === 'pods') {
    if (controllerOf(object)?.kind === 'Job') return wait('jsonpath={.status.phase}=Succeeded');
    return isControlled(saved) ? wait('delete') : ['delete', ...subject];
  }
  const control = switchOf(resource);
  if (control === undefined || control.isStopped(object) || isControlled(saved)) return undefined;
  const { replicas, persistentVolumeClaimRetentionPolicy: policy } = (
    object as KindMap['StatefulSet']
  ).spec;
  if (replicas !== undefined && policy?.whenScaled !== 'Delete')
    return ['scale', ...subject, '--replicas=0'];
  const patch = JSON.stringify(control.stop);
  return ['patch', ...subject, `--field-manager=${MANAGER}`, '--type=merge', '-p', patch];
}

const namespaceOf = ({ object }: Saved) => object.metadata.namespace;

function runsImage(saved: Saved, images: RegExp): boolean {
  const { containers = [] } = podSpecOf(saved) ?? {};
  return containers.some(({ image = '' }) => images.test(image));
}

function selects({ metadata, spec }: Service, saved: Saved): boolean {
  const pod = (saved.object as Partial<KindMap['Deployment']>).spec?.template ?? saved.object;
  const wanted = Object.entries(spec.selector ?? {});
  return (
    metadata.namespace === namespaceOf(saved) &&
    wanted.length > 0 &&
    wanted.every(([key, value]) => pod.metadata?.labels?.[key] === value)
  );
}

/** True if the object starts and stops with its owner, which is a built-in kind of workload. */
export function isControlled({ object }: Saved): boolean {
  const { kind = '', apiVersion = '' } = controllerOf(object) ?? {};
  return CONTROLLERS.test(kind) && !apiVersion.includes('.');
}

function startsPods({ verbs, apiGroups = [], resources = [] }: Rule): boolean {
  const allows = (...wanted: string[]) => verbs.some((verb) => ['*', ...wanted].includes(verb));
  if (!apiGroups.some((group) => WORKLOAD_GROUPS.includes(group))) return false;
  if (resources.includes('pods') && allows('create')) return true;
  return resources.some((name) => WORKLOADS.test(name)) && allows('create', 'update', 'patch');
}
