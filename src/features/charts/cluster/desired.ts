/**
 * Computes the desired release from a HelmChart, its HelmChartConfig, and the Secrets and
 * ConfigMaps that they refer to. Pure.
 */

import { hash } from 'node:crypto';
import { canonicalJson } from '../../../../agents/common/writes.ts';
import { retrySuffix } from '../../../extension/releases/chart-retry.ts';
import type { SecretWords } from '../../../extension/secrecy/secret-words.ts';
import { goDurationMs } from '../../../lib/duration.ts';
import {
  SECRET_VALUES_ANNOTATION,
  SECRET_WORDS_KEY,
  targetNamespaceOf,
} from '../../../resources/foreign/helm-releases.ts';
import type {
  ChartFault,
  ChartSettings,
  HelmChart,
  HelmChartConfig,
  HelmChartSpec,
} from '../kinds/helm-chart.ts';

export type ChartSource =
  | { readonly kind: 'content'; readonly base64: string }
  | { readonly kind: 'file'; readonly path: string }
  | { readonly kind: 'archive' | 'registry'; readonly url: string }
  | { readonly kind: 'repository'; readonly url: string; readonly name: string };

type Texts = Readonly<Record<string, string>>;

/** Returns the decoded data of an object in the chart's namespace. */
export type ReadData = (kind: 'Secret' | 'ConfigMap', name: string) => Texts | undefined;

type ValuesFile = {
  readonly text: string;
  /** Where the text comes from, for error messages. */
  readonly origin: string;
  readonly isSecret?: boolean;
  readonly ignoreUpdates?: boolean;
};

export type Desired = {
  /** The name and the namespace are those of the release. */
  readonly name: string;
  readonly namespace: string;
  /** The HelmChart's spec, overridden by the HelmChartConfig. For values, use `values` instead. */
  readonly spec: HelmChartSpec;
  readonly source: ChartSource;
  /** Each file overrides the files before it. */
  readonly values: readonly ValuesFile[];
  /** What is secret besides the values with `isSecret`. */
  readonly secrecy: {
    /** The values in the chart's archive. */
    readonly isArchiveSecret: boolean;
    readonly isSetSecret: boolean;
    /** The decrypted words in any file of the archive. */
    readonly words: SecretWords;
  };
  readonly access: {
    readonly authorityPem: string;
    readonly auth: Texts;
    readonly dockerConfig: string | undefined;
  };
  readonly timeoutMs: number;
  /** The time limit for one run of helm. */
  readonly deadlineMs: number;
  /**
   * The digest of the chart and its values. It is stored with each revision, and a release whose
   * digest differs is upgraded. So a change of the formula would upgrade every release.
   */
  readonly digest: string;
  /**
   * The digest of all inputs of an attempt: `digest`, `spec`, `access` and the deletion time. It
   * ends with the last request for a retry.
   */
  readonly inputs: string;
  /** Why the release cannot be deployed, such as a Secret that is missing. */
  readonly fault: ChartFault | undefined;
  /** The fields that are set and have no effect. */
  readonly ignored: readonly string[];
};

const STATIC_CHARTS = 'https://%{KUBERNETES_API}%/static/charts/';
const STABLE = { prefix: 'stable/', url: 'https://charts.helm.sh/stable' };
const TIMEOUT_DEFAULT = '5m';
/** Helm's timeout applies to each wait: for hooks before, for readiness, and for hooks after. */
const WAITS_PER_RUN = 3;
const RENDER_MS_MAX = 300_000;
const VALUES_MIB_MAX = 4;
const TOO_LARGE: ChartFault = {
  reason: 'ValuesTooLarge',
  problem: `the values have more than ${VALUES_MIB_MAX} MiB`,
  remedy: 'let the pods mount large Secrets themselves',
};
/** Short enough for the value of a label. */
const DIGEST_CHARACTERS = 40;

/** True for a HelmChart or HelmChartConfig whose own values are secret. */
export const hasSecretValues = (object: HelmChart | HelmChartConfig | undefined): boolean =>
  SECRET_VALUES_ANNOTATION in (object?.metadata.annotations ?? {});

/** Merges a valid chart with its config, in k3s' order of precedence. */
export function desiredOf(
  chart: HelmChart,
  { isSecret: isConfigSecret = false, ...config }: ChartSettings & { readonly isSecret?: boolean },
  read: ReadData,
): Desired {
  const isSecret = hasSecretValues(chart);
  const spec = { ...chart.spec, ...config };
  const absent: string[] = [];
  const need: Need = (kind, name, keys = []) => {
    if (!name) return {};
    const data = read(kind, name);
    const key = keys.find((one) => !Object.hasOwn(data ?? {}, one));
    const object = `the ${kind} ${chart.metadata.namespace}/${name}`;
    if (data === undefined) absent.push(object);
    else if (key !== undefined) absent.push(`the key ${key} of ${object}`);
    return data ?? {};
  };
  const source = sourceOf(spec, need);
  const files = [
    ...valuesOf(chart.spec, 'HelmChart', { read, need, isSecret }),
    ...valuesOf(config, 'HelmChartConfig', { read, need, isSecret: isConfigSecret }),
  ];
  const isTooLarge =
    files.reduce((sum, { text }) => sum + text.length, 0) > VALUES_MIB_MAX * 2 ** 20;
  const values = isTooLarge ? [] : files;
  const followed = values.filter((file) => !file.ignoreUpdates).map((file) => file.text);
  const digest = digestOf([
    source,
    spec.version ?? '',
    followed,
    spec.set ?? {},
    isTooLarge || absent,
  ]);
  const access = accessOf(spec, read, need);
  const timeoutMs = Math.ceil(Number(goDurationMs(spec.timeout ?? TIMEOUT_DEFAULT)));
  return {
    name: chart.metadata.name,
    namespace: targetNamespaceOf(chart),
    spec,
    source,
    values,
    secrecy: {
      isArchiveSecret: isSecret || spec.chartSecret !== undefined,
      isSetSecret: isSecret,
      words:
        (spec.chartSecret &&
          read('Secret', spec.chartSecret.name)?.[SECRET_WORDS_KEY]?.split(' ')) ??
        [],
    },
    access,
    timeoutMs,
    deadlineMs: WAITS_PER_RUN * timeoutMs + RENDER_MS_MAX,
    digest,
    inputs: digestOf([digest, spec, access, chart.metadata.deletionTimestamp]) + retrySuffix(chart),
    fault: isTooLarge ? TOO_LARGE : absent.map(missing)[0],
    ignored: ignoredFields(spec, source, access.auth),
  };
}

/**
 * Like ReadData, but records a missing object or key as a fault. Without a `name`, nothing is
 * referred to, and the result is empty.
 */
type Need = (kind: 'Secret' | 'ConfigMap', name?: string, keys?: readonly string[]) => Texts;

function sourceOf(
  { chartSecret, chartContent, chart = '', repo }: HelmChartSpec,
  need: Need,
): ChartSource {
  if (chartSecret)
    return { kind: 'content', base64: need('Secret', chartSecret.name, ['chart'])['chart'] ?? '' };
  if (chartContent) return { kind: 'content', base64: chartContent };
  if (chart.startsWith(STATIC_CHARTS))
    return { kind: 'file', path: chart.slice(STATIC_CHARTS.length) };
  if (chart.startsWith('oci://')) return { kind: 'registry', url: chart };
  if (/^https?:\/\//.test(chart)) return { kind: 'archive', url: chart };
  if (!repo)
    return { kind: 'repository', url: STABLE.url, name: chart.slice(STABLE.prefix.length) };
  if (repo.startsWith('oci://'))
    return { kind: 'registry', url: `${repo.replace(/\/$/, '')}/${chart}` };
  return { kind: 'repository', url: repo, name: chart };
}

function valuesOf(
  settings: ChartSettings,
  kind: string,
  { read, need, isSecret }: { read: ReadData; need: Need; isSecret: boolean },
): ValuesFile[] {
  const { valuesContent, values, valuesSecrets = [] } = settings;
  const files: ValuesFile[] = [];
  if (valuesContent)
    files.push({ text: valuesContent, origin: `spec.valuesContent of the ${kind}`, isSecret });
  if (values)
    files.push({ text: canonicalJson(values), origin: `spec.values of the ${kind}`, isSecret });
  for (const { name, keys = [], ignoreUpdates = false } of valuesSecrets) {
    if (keys.length === 0) continue;
    const data = ignoreUpdates ? read('Secret', name) : need('Secret', name, keys);
    for (const key of keys) {
      const text = data?.[key];
      const origin = `the key ${key} of the Secret ${name}`;
      if (typeof text === 'string') files.push({ text, origin, isSecret: true, ignoreUpdates });
    }
  }
  return files;
}

function accessOf(spec: HelmChartSpec, read: ReadData, need: Need): Desired['access'] {
  const authorities = Object.values(need('ConfigMap', spec.repoCAConfigMap?.name));
  const name = spec.authSecret?.name;
  const hasCertificate = name && read('Secret', name)?.['tls.crt'];
  const docker = need('Secret', spec.dockerRegistrySecret?.name, ['.dockerconfigjson']);
  return {
    authorityPem: [spec.repoCA, ...authorities].filter(Boolean).join('\n'),
    auth: need('Secret', name, hasCertificate ? ['tls.key'] : ['username', 'password']),
    dockerConfig: docker['.dockerconfigjson'],
  };
}

function ignoredFields(spec: HelmChartSpec, { kind }: ChartSource, auth: Texts): string[] {
  const isIgnored = {
    'jobImage (helm runs in no pod)': spec.jobImage,
    'podSecurityContext (helm runs in no pod)': spec.podSecurityContext,
    'securityContext (helm runs in no pod)': spec.securityContext,
    'repo (the chart is not from it)':
      spec.repo && (kind === 'content' || spec.chart?.includes('://')),
    'version (the chart is one archive)':
      spec.version && kind !== 'repository' && kind !== 'registry',
    "authSecret's password (only for an HTTP repo)": auth['password'] && kind !== 'repository',
    'dockerRegistrySecret (only for a registry)':
      spec.dockerRegistrySecret?.name && kind !== 'repository' && kind !== 'registry',
    'valuesSecrets without keys': spec.valuesSecrets?.some(({ keys }) => !keys?.length),
  };
  return Object.entries(isIgnored).flatMap(([field, is]) => (is ? [field] : []));
}

function missing(what: string): ChartFault {
  return {
    reason: 'ReferenceMissing',
    problem: `${what} is missing`,
    remedy: 'create it, or correct the name',
  };
}

function digestOf(parts: readonly unknown[]): string {
  return hash('sha256', canonicalJson(parts)).slice(0, DIGEST_CHARACTERS);
}
