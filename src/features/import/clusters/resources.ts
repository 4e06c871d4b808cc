/** The names and paths of resources and objects. Pure. */

import type { ObjectRef } from '../../../contracts/diagnostics.ts';
import type { Saved } from '../../../extension/portable.ts';

export const DEFINITIONS = 'customresourcedefinitions.apiextensions.k8s.io';
export const VOLUMES = 'persistentvolumes';
export const STORAGE_CLASSES = 'storageclasses.storage.k8s.io';
export const INGRESS_CLASSES = 'ingressclasses.networking.k8s.io';
export const HELM_CHARTS = 'helmcharts.helm.cattle.io';
export const CRON_JOBS = 'cronjobs.batch';
export const JOBS = 'jobs.batch';

/** '' for the core group. */
export const groupOf = (resource: string): string => resource.split('.').slice(1).join('.');

/** `/api/v1` or `/apis/apps/v1`. */
export const versionPath = (apiVersion: string): string =>
  `${apiVersion.includes('/') ? '/apis' : '/api'}/${apiVersion}`;

/** The path of the resource in one version, in one namespace or across all. */
export function listPath(apiVersion: string, resource: string, namespace?: string): string {
  const [plural] = resource.split('.');
  const scope = namespace ? `/namespaces/${encodeURIComponent(namespace)}` : '';
  return `${versionPath(apiVersion)}${scope}/${plural}`;
}

export function collectionOf({ resource, object }: Saved): string {
  return listPath(object.apiVersion ?? '', resource, object.metadata.namespace);
}

export function pathOf(saved: Saved): string {
  return `${collectionOf(saved)}/${encodeURIComponent(saved.object.metadata.name)}`;
}

/**
 * Identifies an object by resource, namespace and name, so an original and its copy share a key.
 */
export function keyOf({ resource, object: { metadata } }: Saved): string {
  return `${resource}/${metadata.namespace ?? ''}/${metadata.name}`;
}

export function refOf({ object: { apiVersion = '', kind = '', metadata } }: Saved): ObjectRef {
  const { namespace, name } = metadata;
  return { apiVersion, kind, ...(namespace && { namespace }), name };
}
