/** The kinds HelmChart and HelmChartConfig of k3s. */

import type { HeldRemoval } from '../../../resources/common/removal.ts';
import type { KubeObject } from '../../../resources/types.ts';

type Reference = { readonly name?: string };

/** The fields that both kinds have. */
export type ChartSettings = {
  readonly valuesContent?: string;
  readonly values?: object;
  readonly valuesSecrets?: readonly {
    readonly name: string;
    readonly keys?: readonly string[];
    readonly ignoreUpdates?: boolean;
  }[];
  readonly failurePolicy?: 'abort' | 'reinstall' | 'retry';
  readonly serverSide?: 'true' | 'false' | 'auto';
  readonly forceConflicts?: boolean;
};

/** As in Go, an empty string means that the field is not set. */
export type HelmChartSpec = ChartSettings & {
  readonly chart?: string;
  readonly chartContent?: string;
  readonly chartSecret?: { readonly name: string };
  readonly repo?: string;
  readonly version?: string;
  readonly set?: Readonly<Record<string, string | number | bigint>>;
  readonly targetNamespace?: string;
  readonly createNamespace?: boolean;
  readonly takeOwnership?: boolean;
  readonly timeout?: string;
  readonly backOffLimit?: number;
  readonly driver?: 'secret' | 'configmap';
  readonly repoCA?: string;
  readonly repoCAConfigMap?: Reference;
  readonly authSecret?: Reference;
  readonly authPassCredentials?: boolean;
  readonly dockerRegistrySecret?: Reference;
  readonly insecureSkipTLSVerify?: boolean;
  readonly plainHTTP?: boolean;
  readonly helmVersion?: string;
  readonly jobImage?: string;
  readonly podSecurityContext?: object;
  readonly securityContext?: object;
};

/** What is wrong with a chart, and what a person can do about it. */
export type ChartFault = {
  readonly reason: string;
  readonly problem: string;
  readonly remedy: string;
};

/** A change of the release that has not succeeded yet. */
export type ChartAttempt = {
  /** The digest of all that can decide on its success. With another, counting starts again. */
  readonly inputs: string;
  readonly phase: 'Running' | 'RollingBack' | 'RolledBack' | 'Failed';
  readonly failures: number;
  /** Runs of helm in a row that ended without a verdict. */
  readonly interruptions?: number | undefined;
  /** The revision to return to; absent if a failure is not rolled back. */
  readonly rollbackTo?: number | undefined;
  readonly rollbackFailures?: number | undefined;
  readonly rollbackError?: string | undefined;
  /** Of the last failure. */
  readonly fault?: ChartFault | undefined;
  /** What the upgrade would delete, while that waits for its confirmation. */
  readonly held?: HeldRemoval | undefined;
};

export type HelmChartStatus = {
  /** The release's newest. */
  readonly revision?: number | undefined;
  /** Of the chart and values that were deployed last. */
  readonly digest?: string | undefined;
  /** `digest`, a colon, and the digest of the manifest that helm has made for it. */
  readonly manifestDigest?: string | undefined;
  /** The keys of the objects of the release that do not exist. */
  readonly missing?: readonly string[] | undefined;
  /** The keys of the Jobs and pods whose absence would be no success. */
  readonly unfinished?: readonly string[] | undefined;
  /** The keys of the objects that have never been seen to match that manifest. */
  readonly unrepaired?: readonly string[] | undefined;
  /** Kind and name of some objects that were repaired lately. */
  readonly drift?: readonly string[] | undefined;
  readonly attempt?: ChartAttempt | undefined;
  readonly conditions?: readonly {
    readonly type: string;
    readonly status: string;
    readonly reason?: string;
    readonly message?: string;
    readonly observedGeneration?: number | undefined;
  }[];
};

export type HelmChart = KubeObject & {
  readonly metadata: { readonly namespace: string };
  readonly spec: HelmChartSpec;
  readonly status?: HelmChartStatus;
};

export type HelmChartConfig = KubeObject & { readonly spec?: ChartSettings };

/** The name of each kind's definition. */
export const CHART_KINDS = {
  HelmChart: 'helmcharts.helm.cattle.io',
  HelmChartConfig: 'helmchartconfigs.helm.cattle.io',
} as const;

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
  return Object.values<string>(CHART_KINDS).includes(resource);
}

/** The namespace of the chart's release. */
export function targetNamespaceOf({ metadata, spec }: HelmChart): string {
  return spec.targetNamespace || metadata.namespace;
}
