/** What the pruner, backups and Bundles must know of HelmCharts and their releases. Pure. */

import type { KubeObject } from '../types.ts';

/** The fields of a HelmChart that name its release. */
export type ChartOutline = {
  readonly metadata: { readonly name: string; readonly namespace: string };
  readonly spec: { readonly targetNamespace?: string | undefined };
};

/** The annotations by which helm knows the objects of a release. */
export const RELEASE_NAME = 'meta.helm.sh/release-name';
export const RELEASE_NAMESPACE = 'meta.helm.sh/release-namespace';

export const UNINSTALL_FINALIZER = 'skein.io/uninstall-chart';
/** Skein leaves the release of a HelmChart with it alone. */
export const UNMANAGED_ANNOTATION = 'helmcharts.helm.cattle.io/unmanaged';
/** On a HelmChart that the pruner deletes. Its uninstall spares data. */
export const PRUNED_ANNOTATION = 'skein.io/pruned';

/** Holds the ServiceAccounts of charts, and begins the names of their bindings. */
export const ACCOUNTS_NAMESPACE = 'skein-charts';

/**
 * True for a HelmChart, its config, its binding, and helm's records. `resource` is `<plural>.<group>`.
 * In a copy of their namespace they still name the original's objects, which helm would delete.
 */
export function managesRelease(resource: string, { metadata: { name } }: KubeObject): boolean {
  if (['secrets', 'configmaps'].includes(resource)) return name.startsWith('sh.helm.release.v1.');
  if (resource.startsWith('rolebindings.')) return name.startsWith(`${ACCOUNTS_NAMESPACE}:`);
  return /^helmchart(config)?s\.helm\.cattle\.io$/.test(resource);
}

/** The namespace of the chart's release. */
export function targetNamespaceOf({ metadata, spec }: ChartOutline): string {
  return spec.targetNamespace || metadata.namespace;
}
