/** Which objects of a backup's namespace are created again, in which form and order. Pure. */

import { JOB_UID_LABELS } from '../../../../resources/batch/job-indexes.ts';
import { isConditionTrue } from '../../../../resources/common/conditions.ts';
import type { KindMap } from '../../../../resources/generated/kinds.ts';
import { RESTORED_BY } from '../../../../resources/storage/restored-claims.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import { renewedClaim } from '../../kinds/renewed-claim.ts';
import type { Restore } from '../../kinds/restore.ts';

/** An object of a backup. `resource` is `<plural>.<group>`, or `<plural>` in the core group. */
export type Saved = { readonly resource: string; readonly object: KubeObject };

export const CLAIMS = 'persistentvolumeclaims';

/**
 * What protects or feeds pods comes before them. `*` has workloads and custom resources. A new quota
 * refuses everything until it has counted, so it comes last.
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

/** Records of the past, snapshots whose data no backup has, and experiments that would run again. */
const NEVER =
  /^(events|leases\.coordination\.k8s\.io|.*\.snapshot\.storage\.k8s\.io|.*\.chaos-mesh\.org|(nodechaos|gamedays|injections|experimentrecords)\.skein\.io)$/;

/** If they have a controller, it creates them again. */
const DERIVED = [
  'pods',
  'replicasets.apps',
  'controllerrevisions.apps',
  'jobs.batch',
  'endpointslices.discovery.k8s.io',
];

/** Objects are created by rising rank. */
export function rankOf({ resource }: Saved): number {
  return ORDER.indexOf(ORDER.includes(resource) ? resource : '*');
}

/** False for what was ending, has ended, or comes back by itself. */
export function isRestorable({ resource, object }: Saved): boolean {
  const { name, labels, deletionTimestamp, ownerReferences: owners = [] } = object.metadata;
  // A deleted claim keeps its data for as long as a pod uses it.
  const isEnding = deletionTimestamp !== undefined && ![CLAIMS, 'namespaces'].includes(resource);
  if (isEnding || NEVER.test(resource) || owners.some(({ kind }) => kind === 'Pod')) return false;
  if (DERIVED.includes(resource) && owners.some(({ controller }) => controller)) return false;
  switch (resource) {
    case 'configmaps':
      return name !== 'kube-root-ca.crt';
    case 'endpoints':
      return labels?.['endpoints.kubernetes.io/managed-by'] === undefined;
    case 'pods':
      return !['Succeeded', 'Failed'].includes((object as KindMap['Pod']).status?.phase ?? '');
    case 'jobs.batch':
      return !['Complete', 'Failed'].some((end) => isConditionTrue(object as KindMap['Job'], end));
    default:
      return true;
  }
}

/** The object to create, followed by the one to try if the API refuses it. */
export function copiesOf(saved: Saved, restore: Restore): [KubeObject, ...KubeObject[]] {
  const copy = plainCopy(saved, restore);
  switch (saved.resource) {
    case CLAIMS:
      return [renewedClaim(copy as KindMap['PersistentVolumeClaim'], restore)];
    case 'services': {
      const fresh = withoutAllocations(copy as KindMap['Service']);
      return restore.spec.newName === undefined ? [copy, fresh] : [fresh];
    }
    case 'pods': {
      const { spec } = copy as KindMap['Pod'];
      delete spec.nodeName;
      delete spec.ephemeralContainers;
      break;
    }
    case 'jobs.batch':
      dropGeneratedSelector(copy as KindMap['Job']);
      break;
    case 'secrets':
      dropToken(copy as KindMap['Secret']);
      break;
    case 'rolebindings.rbac.authorization.k8s.io':
      for (const subject of (copy as KindMap['RoleBinding']).subjects ?? []) {
        if (subject.namespace === restore.spec.namespace)
          subject.namespace = copy.metadata.namespace;
      }
  }
  return [copy];
}

/** A deep copy under its new name, without what the API or controllers have set. */
function plainCopy({ resource, object }: Saved, restore: Restore): KubeObject {
  const { metadata, status: _, ...rest } = structuredClone(object) as KindMap['Pod'];
  const { namespace = '', claim, newName } = restore.spec;
  const key =
    claim !== undefined
      ? { namespace, name: newName ?? claim }
      : resource === 'namespaces'
        ? { name: newName ?? namespace }
        : { namespace: newName ?? namespace, name: metadata.name };
  const annotations = { ...metadata.annotations, [RESTORED_BY]: restore.metadata.uid ?? '' };
  return { ...rest, metadata: { ...key, labels: metadata.labels, annotations } };
}

function withoutAllocations(service: KindMap['Service']): KindMap['Service'] {
  const { clusterIP, clusterIPs: _, healthCheckNodePort: _port, ...spec } = service.spec;
  const ports = spec.ports?.map(({ nodePort: _nodePort, ...port }) => port);
  return { ...service, spec: { ...spec, ports, ...(clusterIP === 'None' && { clusterIP }) } };
}

function dropGeneratedSelector({ metadata, spec }: KindMap['Job']): void {
  if (spec.manualSelector) return;
  delete spec.selector;
  for (const label of JOB_UID_LABELS) {
    delete metadata.labels?.[label];
    delete spec.template.metadata?.labels?.[label];
  }
}

/** A token is bound to the uid of its account, and is issued again. */
function dropToken(secret: KindMap['Secret']): void {
  if (secret.type !== 'kubernetes.io/service-account-token') return;
  delete secret.data;
  delete secret.metadata.annotations?.['kubernetes.io/service-account.uid'];
}
