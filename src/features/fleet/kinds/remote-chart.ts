/**
 * A chart that each site downloads. The content stores it as a file with a complete HelmChart
 * object, which a site of release 0.4.0 applies like any manifest. Sites of later releases
 * recognize the file, and install the chart as they do a chart that the Bundle contains.
 */

import type { BundleContent } from './bundle-content.ts';

/** The fields of a HelmChart that say where a site gets the chart, and how it installs it. */
export type RemoteChart = {
  readonly chart: string;
  readonly repo?: string;
  readonly version?: string;
  readonly timeout?: string;
  readonly takeOwnership?: boolean;
};

export type RemoteRelease = { readonly name: string; readonly chart: RemoteChart };

/** This name cannot collide with a user's manifest, since hidden files are not read. */
export const REMOTE_CHART_FILE = '.helmchart.json';

/** Returns the text of REMOTE_CHART_FILE. */
export function remoteChartText({ name, chart }: RemoteRelease, targetNamespace: string): string {
  // Pass the values as a string, which keeps the nulls that tell Helm to drop a default.
  const valuesContent = `\${fleet.values | text}`;
  return JSON.stringify({
    apiVersion: 'helm.cattle.io/v1',
    kind: 'HelmChart',
    metadata: { name, namespace: 'kube-system' },
    spec: { ...chart, targetNamespace, createNamespace: true, valuesContent },
  });
}

/**
 * Reads the release from REMOTE_CHART_FILE. Returns undefined if the content has no such file, or
 * if the file does not look as `remoteChartText` writes it. It then counts as a plain manifest.
 */
export function remoteReleaseOf({ files, chart }: BundleContent): RemoteRelease | undefined {
  const text = files?.find(({ name }) => name === REMOTE_CHART_FILE)?.text;
  if (text === undefined || chart !== undefined) return undefined;
  try {
    const { metadata, spec } = JSON.parse(text);
    const { targetNamespace, createNamespace, valuesContent, ...rest } = spec;
    return typeof metadata.name === 'string' ? { name: metadata.name, chart: rest } : undefined;
  } catch {
    return undefined;
  }
}
