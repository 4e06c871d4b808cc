/**
 * Decides which objects of one cluster can be created in another, in what form and in what order.
 * Restores and `skein import` use it. Pure.
 */

import { JOB_UID_LABELS } from '../resources/batch/job-indexes.ts';
import { isConditionTrue } from '../resources/common/conditions.ts';
import {
  BIND_COMPLETED,
  BOUND_BY_CONTROLLER,
  CLASS_ANNOTATION,
  isScaledAway,
  SELECTED_NODE,
  STORAGE_PROVISIONER,
  STORAGE_PROVISIONER_BETA,
} from '../resources/core/volumes/storage.ts';
import type { KindMap, PersistentVolumeClaim } from '../resources/generated/kinds.ts';
import { AWAITING_NODES } from '../resources/storage/restored-claims.ts';
import type { KubeObject } from '../resources/types.ts';

/** An object with its resource: `<plural>.<group>`, or `<plural>` in the core group. */
export type Saved = { readonly resource: string; readonly object: KubeObject };

export const CLAIMS = 'persistentvolumeclaims';

/**
 * The order of creation. Objects that protect pods, or that pods use, come before the pods. `*`
 * stands for all other resources, including workloads and custom resources. Quotas come last,
 * because a new quota refuses writes until its usage has been counted.
 */
const ORDER = [
  'namespaces',
  'serviceaccounts',
  'secrets',
  'configmaps',
  CLAIMS,
  'limitranges',
  'networkpolicies.networking.k8s.io',
  'roles.rbac.authorization.k8s.io',
  'rolebindings.rbac.authorization.k8s.io',
  'services',
  '*',
  'resourcequotas',
];

/**
 * Resources that are never created again: records of the past (events, leases), volume snapshots,
 * whose data is not copied along, and chaos experiments, which would run again.
 */
const NEVER =
  /^(events|leases\.coordination\.k8s\.io|.*\.snapshot\.storage\.k8s\.io|.*\.chaos-mesh\.org|(nodechaos|gamedays|injections|experimentrecords)\.skein\.io)$/;

/** Objects of these resources are left out if they have a controller, which creates them again. */
const DERIVED = [
  'pods',
  'replicasets.apps',
  'controllerrevisions.apps',
  'jobs.batch',
  'endpointslices.discovery.k8s.io',
];

/** The annotations of a claim that describe its volume, or how that volume was chosen. */
export const OF_THE_OLD_VOLUME: readonly string[] = [
  AWAITING_NODES,
  BIND_COMPLETED,
  BOUND_BY_CONTROLLER,
  CLASS_ANNOTATION,
  SELECTED_NODE,
  STORAGE_PROVISIONER,
  STORAGE_PROVISIONER_BETA,
];

/** An object's position in the order of creation. Objects of lower rank are created first. */
export function rankOf({ resource }: Saved): number {
  return ORDER.indexOf(ORDER.includes(resource) ? resource : '*');
}

/**
 * Why the object is left out; undefined if it is to be created. A `derived` object is one that the
 * cluster creates again by itself.
 */
export function whyLeft(saved: Saved): 'ending' | 'record' | 'derived' | 'finished' | undefined {
  const { resource, object } = saved;
  // A claim that is being deleted is not left out, because it keeps its data for as long as a pod
  // uses it.
  if (object.metadata.deletionTimestamp && ![CLAIMS, 'namespaces'].includes(resource))
    return 'ending';
  if (NEVER.test(resource)) return 'record';
  if (isDerived(saved)) return 'derived';
  return isFinished(saved) ? 'finished' : undefined;
}

/** True for a pod or Job that has ended. */
export function isFinished({ resource, object }: Saved): boolean {
  if (resource === 'pods')
    return ['Succeeded', 'Failed'].includes((object as KindMap['Pod']).status?.phase ?? '');
  const hasEnded = (end: string) => isConditionTrue(object as KindMap['Job'], end);
  return resource === 'jobs.batch' && ['Complete', 'Failed'].some(hasEnded);
}

/** Removes in place what ties a pod, Job or Secret to a node or uid of its former cluster. */
export function untie({ resource, object }: Saved): void {
  if (resource === 'pods') {
    const { spec } = object as KindMap['Pod'];
    delete spec.nodeName;
    delete spec.ephemeralContainers;
  }
  if (resource === 'jobs.batch') dropGeneratedSelector(object as KindMap['Job']);
  if (resource === 'secrets') dropToken(object as KindMap['Secret']);
}

/** The claim without its bound volume and its data sources, so that it gets a new, empty volume. */
export function withoutVolume(claim: PersistentVolumeClaim): PersistentVolumeClaim {
  const { volumeName: _, selector: _s, dataSource: _d, dataSourceRef: _r, ...spec } = claim.spec;
  const kept = Object.entries(claim.metadata.annotations ?? {}).filter(
    ([key]) => !OF_THE_OLD_VOLUME.includes(key),
  );
  return { ...claim, metadata: { ...claim.metadata, annotations: Object.fromEntries(kept) }, spec };
}

/** The Service without its cluster IPs. A headless one stays headless. */
export function withoutClusterIps(service: KindMap['Service']): KindMap['Service'] {
  const { clusterIP, clusterIPs: _, ...spec } = service.spec;
  return { ...service, spec: { ...spec, ...(clusterIP === 'None' && { clusterIP }) } };
}

function isDerived({ resource, object }: Saved): boolean {
  const { name, labels, ownerReferences: owners = [] } = object.metadata;
  if (resource === CLAIMS && isScaledAway(object)) return false;
  if (owners.some(({ kind }) => kind === 'Pod')) return true;
  if (resource === 'configmaps') return name === 'kube-root-ca.crt';
  if (resource === 'endpoints') return labels?.['endpoints.kubernetes.io/managed-by'] !== undefined;
  return DERIVED.includes(resource) && owners.some(({ controller }) => controller);
}

function dropGeneratedSelector({ metadata, spec }: KindMap['Job']): void {
  if (spec.manualSelector) return;
  delete spec.selector;
  for (const label of JOB_UID_LABELS) {
    delete metadata.labels?.[label];
    delete spec.template.metadata?.labels?.[label];
  }
}

/**
 * Removes the token from a service account token Secret. The token is bound to the uid of its
 * ServiceAccount, so the new cluster has to issue a new one.
 */
function dropToken(secret: KindMap['Secret']): void {
  if (secret.type !== 'kubernetes.io/service-account-token') return;
  delete secret.data;
  delete secret.metadata.annotations?.['kubernetes.io/service-account.uid'];
}
