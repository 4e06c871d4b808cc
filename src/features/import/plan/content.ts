/**
 * Extracts an object's content: the fields that its user has set, without those that its cluster
 * has added. The same extraction is applied to originals and copies, so that they can be compared.
 * Pure.
 */

import {
  BUNDLE_ANNOTATION,
  GIT_ANNOTATION,
  MANIFEST_ANNOTATION,
} from '../../../contracts/manifests.ts';
import {
  CLAIMS,
  type Saved,
  untie,
  withoutClusterIps,
  withoutVolume,
} from '../../../extension/portable.ts';
import { storageClassOf } from '../../../resources/core/volumes/storage.ts';
import type { KindMap } from '../../../resources/generated/kinds.ts';
import { FORMER_VALUES } from '../../../resources/imported-fields.ts';
import { IMPORT_DATA } from '../../../resources/storage/imported-claims.ts';
import { RESTORED_BY } from '../../../resources/storage/restored-claims.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { SOURCE_CLAIM, SOURCE_NODE } from '../claim-copies.ts';
import { JOBS, VOLUMES } from '../clusters/resources.ts';
import { OBJECT_SET, objectSetOwner } from './parts.ts';
import { RECORD } from './record.ts';
import { patched, switchOf } from './switches.ts';

/** Prefixes of the label and annotation keys that controllers write, which are not content. */
const BOOKKEEPING = [
  RECORD,
  IMPORT_DATA,
  SOURCE_CLAIM,
  SOURCE_NODE,
  MANIFEST_ANNOTATION,
  BUNDLE_ANNOTATION,
  GIT_ANNOTATION,
  RESTORED_BY,
  FORMER_VALUES,
  'deployment.kubernetes.io/',
  'deprecated.daemonset.template.generation',
  'batch.kubernetes.io/job-tracking',
  'autoscaling.alpha.kubernetes.io/conditions',
  'autoscaling.alpha.kubernetes.io/current-metrics',
  'helmcharts.cattle.io/managed-by',
  'kubernetes.io/legacy-token-',
  'kubernetes.io/metadata.name',
  'pv.kubernetes.io/',
];

/**
 * The finalizers of Kubernetes, of Skein and of the parts that stay behind. Skein adds those that
 * it needs, and nothing would ever remove the others.
 */
const FINALIZERS_OF_CLUSTERS = [
  /^(orphan|foregroundDeletion|longhorn\.io|customresourcecleanup\.apiextensions\.k8s\.io)$/,
  /^kubernetes\.io\/((pv|pvc|vac)-protection|pv-controller)$/,
  /^(batch|service|resource|\w+\.storage|external-provisioner\.volume)\.(kubernetes|k8s)\.io\//,
  /^(external-attacher|skein\.io|(wrangler|controller|svccontroller\.k3s)\.cattle\.io)\//,
  /^gateway-exists-finalizer\./,
  // Argo CD holds a hook with this one until the sync ends, and the sync does not move.
  /^argocd\.argoproj\.io\/hook-finalizer$/,
];

/** True for the key of a label or annotation of `saved` that is not content. */
export function isBookkeeping(saved: Saved, key: string): boolean {
  if (BOOKKEEPING.some((start) => key.startsWith(start))) return true;
  return key.startsWith(OBJECT_SET) && objectSetOwner(saved, 'Addon') !== undefined;
}

/** The finalizers that a user or an operator has set. */
export function usersFinalizersOf({ metadata: { finalizers = [] } }: KubeObject): string[] {
  return finalizers.filter((name) => !FINALIZERS_OF_CLUSTERS.some((one) => one.test(name)));
}

/** True for the token Secret that Kubernetes before 1.24 generated for each ServiceAccount. */
export function isGeneratedToken(secret: string, account: string): boolean {
  return secret.slice(0, -5) === `${account}-token-`;
}

/** True for the ServiceAccount `default` that every namespace gets, if nobody has edited it. */
export function isBareDefaultAccount(saved: Saved): boolean {
  if (saved.resource !== 'serviceaccounts' || saved.object.metadata.name !== 'default')
    return false;
  const { apiVersion: _, kind: _kind, metadata, ...fields } = contentOf(saved);
  return [fields, metadata.labels, metadata.annotations, metadata.finalizers].every(
    (part = {}) => Object.keys(part).length === 0,
  );
}

/**
 * Returns a deep copy with only the content. A workload is always stopped in the result (see
 * switches.ts), so that stopping or starting it does not change its content.
 */
export function contentOf(saved: Saved): KubeObject {
  const { resource } = saved;
  const { metadata, status: _, ...rest } = structuredClone(saved.object) as KindMap['Pod'];
  const kept = (texts: Readonly<Record<string, string>> = {}) =>
    Object.fromEntries(Object.entries(texts).filter(([key]) => !isBookkeeping(saved, key)));
  const { name, namespace, labels, annotations } = metadata;
  const finalizers = usersFinalizersOf(saved.object);
  const object = {
    ...rest,
    metadata: {
      name,
      namespace,
      labels: kept(labels),
      annotations: kept(annotations),
      ...(finalizers.length > 0 && { finalizers }),
    },
  };
  untie({ resource, object });
  return patched(ofKind({ resource, object }), switchOf(resource)?.stop);
}

function ofKind({ resource, object }: Saved): KubeObject {
  switch (resource) {
    case 'services':
      return withoutClusterIps(object as KindMap['Service']);
    case CLAIMS: {
      const claim = object as KindMap['PersistentVolumeClaim'];
      return patched(withoutVolume(claim), { spec: { storageClassName: storageClassOf(claim) } });
    }
    case VOLUMES: {
      const { claimRef } = (object as KindMap['PersistentVolume']).spec;
      return patched(
        object,
        claimRef && { spec: { claimRef: { uid: null, resourceVersion: null } } },
      );
    }
    case 'pods':
      return withoutGeneratedToken(object as KindMap['Pod']);
    case JOBS:
      return patched(object, { spec: { suspend: true } });
    case 'serviceaccounts': {
      const { secrets, metadata } = object as KindMap['ServiceAccount'];
      const own = secrets?.filter(({ name = '' }) => !isGeneratedToken(name, metadata.name));
      return patched(object, { secrets: own?.length ? own : null });
    }
    case 'clusterroles.rbac.authorization.k8s.io': {
      const { aggregationRule } = object as KindMap['ClusterRole'];
      return patched(object, aggregationRule && { rules: null });
    }
    default:
      return object;
  }
}

/**
 * Removes the volume of a generated token Secret. That Secret is not copied, and Skein gives the
 * pod a token of its own.
 */
function withoutGeneratedToken(pod: KindMap['Pod']): KubeObject {
  const { spec } = pod;
  const isKept = ({ name }: { readonly name: string }) =>
    !isGeneratedToken(name, spec.serviceAccountName ?? '');
  spec.volumes &&= spec.volumes.filter(isKept);
  for (const container of [...(spec.initContainers ?? []), ...spec.containers])
    container.volumeMounts &&= container.volumeMounts.filter(isKept);
  return pod;
}
