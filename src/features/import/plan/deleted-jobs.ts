/**
 * Finds the Jobs that a deployer has created in the old cluster, and that are gone there, as after
 * `ttlSecondsAfterFinished` or a hook's delete policy. The import has nothing to copy, so the
 * user's manifests would run them again. Only the deployers' own records still name them. Pure.
 */

import { gunzipSync } from 'node:zlib';
import { parse } from 'yaml';
import type { Saved } from '../../../extension/portable.ts';
import type { Secret } from '../../../resources/generated/kinds.ts';
import type { Inventory } from '../clusters/inventory.ts';
import { JOBS } from '../clusters/resources.ts';
import { objectSetOwner } from './parts.ts';

type Named = { readonly namespace?: string | undefined; readonly name?: string | undefined };
type ArgoResource = Named & { readonly group?: string; readonly kind?: string };

/** The fields of Argo CD's Application and of Flux's Kustomization that are read here. */
type Deployer = {
  readonly spec?: { readonly destination?: { readonly server?: string; readonly name?: string } };
  readonly status?: {
    readonly resources?: readonly ArgoResource[];
    readonly operationState?: { readonly syncResult?: { resources?: readonly ArgoResource[] } };
    readonly inventory?: { readonly entries?: readonly { readonly id?: string }[] };
  };
};

const RELEASE_BYTES_MAX = 64 * 2 ** 20;
const REMEDY =
  'so applying its manifest in Skein runs it again; remove the manifest first, unless that is safe';

/** The warnings for an object that records what a deployer has applied. Empty for all others. */
export function deletedJobsOf(saved: Saved, source: Inventory): string[] {
  if (saved.resource === 'addons.k3s.cattle.io') return ofAddon(saved, source);
  const gone = recordedJobsOf(saved)
    .filter(({ name = '', namespace }) => !source.find(JOBS, name, namespace))
    .map(({ name, namespace }) => `the old cluster no longer has its Job ${namespace}/${name}`);
  return [...new Set(gone)].map((text) => `${text}, ${REMEDY}`);
}

/** k3s records only the kinds that a file of its manifests folder has. */
function ofAddon({ object: { metadata } }: Saved, source: Inventory): string[] {
  const kinds = metadata.annotations?.['addon.k3s.cattle.io/gvks']?.split(';') ?? [];
  if (!kinds.includes('batch/v1, Kind=Job')) return [];
  const owners = source
    .all(JOBS)
    .map((object) => objectSetOwner({ resource: JOBS, object }, 'Addon'));
  return owners.includes(metadata.name)
    ? []
    : [`the old cluster no longer has the Job of its file, ${REMEDY}`];
}

function recordedJobsOf({ resource, object }: Saved): Named[] {
  const { spec, status } = object as Deployer;
  switch (resource) {
    case 'applications.argoproj.io': {
      const { server = '', name } = spec?.destination ?? {};
      if (name !== 'in-cluster' && !server.includes('//kubernetes.default')) return [];
      const hooks = status?.operationState?.syncResult?.resources;
      return [status?.resources ?? [], hooks ?? []]
        .flat()
        .filter(({ group, kind }) => group === 'batch' && kind === 'Job');
    }
    case 'kustomizations.kustomize.toolkit.fluxcd.io':
      return (status?.inventory?.entries ?? []).flatMap(({ id = '' }) => {
        const [, namespace, name] = /^([^_]+)_([^_]+)_batch_Job$/.exec(id) ?? [];
        return name ? [{ namespace, name }] : [];
      });
    case 'secrets':
      return ofRelease(object as Secret);
    default:
      return [];
  }
}

/** Helm's hooks are left out, since Helm runs a hook at its events whether or not it exists. */
function ofRelease({ type, metadata, data }: Secret): Named[] {
  if (type !== 'helm.sh/release.v1' || metadata.labels?.['status'] !== 'deployed') return [];
  try {
    const packed = Buffer.from(atob(data?.['release'] ?? ''), 'base64');
    const json = gunzipSync(packed, { maxOutputLength: RELEASE_BYTES_MAX }).toString();
    return (JSON.parse(json) as { manifest: string }).manifest
      .split(/^---.*$/m)
      .filter((text) => /^kind: ["']?Job\b/m.test(text))
      .map((text) => ({ namespace: metadata.namespace, ...parse(text).metadata }));
  } catch {
    // Helm cannot upgrade a release with a damaged record, so no Job of that release can run.
    return [];
  }
}
