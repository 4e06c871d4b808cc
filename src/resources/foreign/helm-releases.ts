/**
 * Definitions about HelmCharts and their releases that the pruner, backups and Bundles share. Pure.
 */

/** The fields of a HelmChart that name its release. */
export type ChartOutline = {
  readonly metadata: { readonly name: string; readonly namespace: string };
  readonly spec: { readonly targetNamespace?: string | undefined };
};

/** The annotations by which helm knows the objects of a release. */
export const RELEASE_NAME = 'meta.helm.sh/release-name';
export const RELEASE_NAMESPACE = 'meta.helm.sh/release-namespace';

export const UNINSTALL_FINALIZER = 'skein.io/uninstall-chart';
/** If a HelmChart has this annotation, Skein does not touch its release. */
export const UNMANAGED_ANNOTATION = 'helmcharts.helm.cattle.io/unmanaged';
/**
 * Set on a HelmChart that the pruner deletes because its file or Bundle no longer has it. The
 * uninstall of such a chart keeps the release's data.
 */
export const PRUNED_ANNOTATION = 'skein.io/pruned';
/** On an object that its release has dropped and spared. Any HelmChart may take it over. */
export const RELEASED_ANNOTATION = 'skein.io/released';
/** On a HelmChart or HelmChartConfig: its values are redacted, as those of Secrets are. */
export const SECRET_VALUES_ANNOTATION = 'skein.io/secret-values';
/** The key of a `chartSecret` that lists the digests of the archive's decrypted words. */
export const SECRET_WORDS_KEY = 'secret-words';
/** When this annotation changes, a HelmChart that has failed is tried again at once. */
export const RETRY_ANNOTATION = 'skein.io/retry';

/** The namespace of the charts' ServiceAccounts. The names of their bindings start with it too. */
export const ACCOUNTS_NAMESPACE = 'skein-charts';

/** The namespace of the chart's release. */
export function targetNamespaceOf({ metadata, spec }: ChartOutline): string {
  return spec.targetNamespace || metadata.namespace;
}

/**
 * True if `live` is a HelmChart whose release is in another namespace than that of `manifest`. The
 * manifest can never take that object over, since helm cannot move a release.
 */
export function isOtherRelease(
  manifest: { readonly kind: string; readonly namespace: string; readonly json: string },
  live: { readonly object: unknown } | undefined,
): boolean {
  if (manifest.kind !== 'HelmChart' || live === undefined) return false;
  const wanted = JSON.parse(manifest.json).spec?.targetNamespace || manifest.namespace;
  return wanted !== targetNamespaceOf(live.object as ChartOutline);
}
