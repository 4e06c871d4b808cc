/** Charts and HelmCharts for tests. */

import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { pack } from 'tar-stream';
import type { HelmChart, HelmChartSpec } from '../../../../src/features/charts/kinds/helm-chart.ts';

/** A ConfigMap with the values; `gate` adds a pod, on which an upgrade waits, and `extra` any object. */
const TEMPLATE = `
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name }}}
data: {values: {{ toJson .Values | quote }}}
{{ with .Values.gate }}
---
apiVersion: v1
kind: Pod
metadata: {name: {{ . }}}
spec: {containers: [{name: main, image: none}]}
{{ end }}
{{ with .Values.extra }}
---
{{ toYaml . }}
{{ end }}
{{ with .Values.refuse }}{{ fail . }}{{ end }}`;

/** For tests in which nothing binds claims: one of this class is ready while no pod needs it. */
export const LATE_CLASS = {
  metadata: {
    name: 'late',
    annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' },
  },
  provisioner: 'example.com/none',
  volumeBindingMode: 'WaitForFirstConsumer',
} as const;

/** The archive of the chart `shop` 1.0.0, with further or other files. */
export async function archiveOf(files: Readonly<Record<string, string>> = {}): Promise<Buffer> {
  const tar = pack();
  const all = {
    'Chart.yaml': '{apiVersion: v2, name: shop, version: 1.0.0}',
    'templates/all.yaml': TEMPLATE,
    ...files,
  };
  for (const [name, text] of Object.entries(all)) tar.entry({ name: `shop/${name}` }, text);
  tar.finalize();
  return gzipSync(await buffer(tar));
}

/** `key` is `<namespace>/<name>`. */
export function helmChart(key: string, spec: HelmChartSpec): HelmChart {
  const [namespace = '', name = ''] = key.split('/');
  return {
    apiVersion: 'helm.cattle.io/v1',
    kind: 'HelmChart',
    metadata: { namespace, name },
    spec,
  };
}

/** A copy with the marks that helm adds, for a release in the namespace web. */
export function ofRelease<T extends { metadata: object }>(name: string, object: T): T {
  const labels = { 'app.kubernetes.io/managed-by': 'Helm' };
  const annotations = {
    'meta.helm.sh/release-name': name,
    'meta.helm.sh/release-namespace': 'web',
  };
  return structuredClone({ ...object, metadata: { ...object.metadata, labels, annotations } });
}

export const manifestOf = (...objects: (object | string)[]): string =>
  objects.map((one) => (typeof one === 'string' ? one : JSON.stringify(one))).join('\n---\n');

/** The data of the Secret in which helm records a revision with these objects. */
export function recordOf(...objects: (object | string)[]): { release: string } {
  const record = JSON.stringify({ manifest: manifestOf(...objects) });
  return { release: btoa(gzipSync(record).toString('base64')) };
}
