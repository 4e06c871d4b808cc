/** The kinds HelmChart and HelmChartConfig: k3s' fields, with rules and a status of our own. */

import { CONDITION, HEALTHY_COLUMN, HEALTHY_PATH } from '../../../extension/kinds/conditions.ts';
import { DRIFT_CHARACTERS_MAX } from '../../../extension/releases/drift-list.ts';
import type { Infer } from '../../../lib/schema.ts';
import {
  AGE_COLUMN,
  declareCustomKind,
  type Stored,
  type Written,
} from '../../../resources/declared/kind.ts';
import {
  about,
  anyObject,
  checked,
  choice,
  flag,
  int32,
  intOrString,
  keyedBy,
  list,
  map,
  object,
  orElse,
  rule,
  text,
} from '../../../resources/declared/schema.ts';

/**
 * The type does not assume that defaults are filled in, because the cluster may have k3s' own
 * CustomResourceDefinition, which has no defaults.
 */
export type HelmChart = Written<typeof HELM_CHARTS> & {
  readonly metadata: { readonly namespace: string };
};
export type HelmChartConfig = Stored<typeof HELM_CHART_CONFIGS>;
export type HelmChartSpec = HelmChart['spec'];
export type HelmChartStatus = Infer<typeof STATUS>;
export type ChartSettings = NonNullable<HelmChartConfig['spec']>;
export type ChartAttempt = Infer<typeof ATTEMPT>;
export type ChartFault = Infer<typeof FAULT>;

declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [HELM_CHARTS.name]: HelmChart;
    [HELM_CHART_CONFIGS.name]: HelmChartConfig;
  }
}

const REFERENCE = object({ name: text(0, 253) });
const NO_POD =
  'Has no effect, because Skein does not run helm in a pod. The field is accepted for compatibility with k3s.';

const SETTINGS = {
  valuesContent: about('Values for the chart, as YAML text.', text()),
  values: about(
    'Values for the chart, as an object. They override the values in valuesContent.',
    anyObject<object>(),
  ),
  valuesSecrets: about(
    'Secrets in this namespace that hold values for the chart, as YAML under the listed keys. These values override valuesContent and values.',
    list(
      object({
        'name!': text(1, 253),
        keys: list(text(1, 253), 64),
        ignoreUpdates: about(
          'If true, this Secret may be missing, and a change of it does not start an upgrade of the release.',
          flag,
        ),
      }),
      64,
    ),
  ),
  failurePolicy: about(
    'What happens when an installation or upgrade fails. With abort, the failed release is left as it is. With reinstall, retry or no value, a failed upgrade is rolled back, and Skein tries again later.',
    choice('abort', 'reinstall', 'retry'),
  ),
  serverSide: about(
    'Whether helm uses server-side apply. This needs Helm 4. With auto or no value, a new release uses it, and an existing release keeps its method unless forceConflicts is true.',
    choice('true', 'false', 'auto'),
  ),
  forceConflicts: about(
    "Whether helm's server-side apply takes over fields that another field manager owns, instead of failing with a conflict. This needs Helm 4. Default: true.",
    flag,
  ),
};

const SOURCE = {
  chart: about(
    'The chart to install: the name of a chart in the repository spec.repo, or a URL that begins with https://, http:// or oci://.',
    text(0, 2048),
  ),
  chartContent: about(
    "The chart's archive (.tgz), encoded in base64. If set, it is used instead of spec.chart.",
    text(),
  ),
  chartSecret: about(
    'A Secret in this namespace whose key "chart" holds the chart\'s archive as base64 text. If set, it is used instead of spec.chartContent and spec.chart.',
    object({ 'name!': text(1, 253) }),
  ),
  repo: checked(
    about('The URL of the Helm repository that has the chart named in spec.chart.', text(0, 2048)),
    rule('must begin with https://, http:// or oci://', "self.matches('^$|^(https?|oci)://')"),
  ),
  version: about(
    'The version of the chart, or a range of versions. Default: the newest version.',
    text(0, 256),
  ),
  repoCA: about('CA certificates, in PEM, to trust when the chart is downloaded.', text()),
  repoCAConfigMap: about(
    'A ConfigMap in this namespace with CA certificates to trust when the chart is downloaded, in addition to spec.repoCA.',
    REFERENCE,
  ),
  authSecret: about(
    'A Secret in this namespace with the credentials for downloading the chart: the keys username and password, or a client certificate in tls.crt and tls.key.',
    REFERENCE,
  ),
  authPassCredentials: about(
    "If true, the credentials in spec.authSecret are also sent to other hosts from which the repository's index says to download the chart.",
    flag,
  ),
  dockerRegistrySecret: about(
    "A Secret in this namespace whose key .dockerconfigjson holds the credentials for the chart's OCI registry.",
    REFERENCE,
  ),
  insecureSkipTLSVerify: about(
    "If true, the server's TLS certificate is not verified when the chart is downloaded.",
    flag,
  ),
  plainHTTP: about("If true, the chart's OCI registry is reached over HTTP, without TLS.", flag),
};

/** As in Go, an empty string means that the field is not set. */
const SPEC = checked(
  object({
    ...SOURCE,
    ...SETTINGS,
    set: about(
      "Individual values for the chart, as with helm's --set. They override the values from all other fields.",
      map(intOrString, 1024),
    ),
    targetNamespace: about(
      'The namespace into which the release is installed. Default: the namespace of this HelmChart.',
      text(0, 63, '^([a-z0-9]([-a-z0-9]*[a-z0-9])?)?$'),
    ),
    createNamespace: about(
      "If true, the release's namespace (spec.targetNamespace) is created if it does not exist.",
      flag,
    ),
    takeOwnership: about(
      'If true, objects of the chart that already exist in the cluster become part of the release. Otherwise helm refuses objects that it does not own.',
      flag,
    ),
    timeout: checked(
      about(
        "The time limit for each of the chart's hooks, and for the release's objects to become ready after an upgrade. Default: 5m.",
        text(2, 32),
      ),
      rule(
        'must be from 1s to 24h, such as 10m',
        "duration(self) >= duration('1s') && duration(self) <= duration('24h')",
      ),
    ),
    backOffLimit: about(
      'How many times a failed installation or upgrade is retried. Default: no limit.',
      int32(0),
    ),
    driver: checked(
      about(
        'Whether helm stores its records of the release in Secrets or in ConfigMaps. Immutable.',
        orElse('secret', choice('secret', 'configmap')),
      ),
      rule(
        'cannot change; undo the change, or delete the HelmChart, which deletes the claims of its release with their data, and create it again',
        'self == oldSelf',
      ),
    ),
    helmVersion: about(
      'Has no effect: Skein runs the installed helm, which may be Helm 3 or Helm 4. The field is accepted for compatibility with k3s.',
      choice('', 'v3'),
    ),
    bootstrap: about(
      'Has no effect, because Skein installs every chart without waiting for a ready node. The field is accepted for compatibility with k3s.',
      flag,
    ),
    jobImage: about(NO_POD, text()),
    podSecurityContext: about(NO_POD, anyObject<object>()),
    securityContext: about(NO_POD, anyObject<object>()),
  }),
  rule(
    'set chartContent, or repo and the name of a chart, or chart to a URL; a file in the charts folder is https://%{KUBERNETES_API}%/static/charts/<file>',
    `has(self.chartSecret) || has(self.chartContent) && self.chartContent != '' || has(self.chart) && (self.chart.matches('^((https?|oci)://|stable/).') || has(self.repo) && self.repo != '' && self.chart.matches('^[a-zA-Z0-9]'))`,
  ),
);

/** What is wrong with a chart, and what a person can do about it. */
const FAULT = object({ 'reason!': text(), 'problem!': text(), 'remedy!': text() });

const ATTEMPT = object({
  // The digest of all inputs that can affect success. When it changes, the counters start again.
  'inputs!': text(),
  'phase!': choice('Running', 'RollingBack', 'RolledBack', 'Failed'),
  'failures!': int32(0),
  // How many runs of helm in a row were interrupted before their result was recorded.
  interruptions: int32(0),
  // The revision to roll back to. Absent if a failure is not rolled back.
  rollbackTo: int32(1),
  rollbackFailures: int32(0),
  rollbackError: text(),
  // Set once `objects` lists the revision that helm is about to deploy.
  isPlanned: flag,
  held: about(
    "Present while an upgrade waits for you to confirm a large removal. It lists the objects that would be deleted, and the token to put into this HelmChart's annotation skein.io/confirm-removal.",
    object({ 'token!': text(), 'objects!': list(text()) }),
  ),
  fault: FAULT,
});

/** The most entries in `status.warnings`. */
export const WARNINGS_MAX = 16;

const STATUS = object({
  revision: about('The number of the newest revision of the Helm release.', int32()),
  digest: about('A digest of the chart and values that were last deployed.', text()),
  manifestDigest: about(
    "A digest of the release's rendered manifest. Skein repairs edited or deleted objects only from a manifest with this digest.",
    text(),
  ),
  objects: about(
    'The objects of the release, each as /group/resource/namespace/name.',
    list(text()),
  ),
  claims: about(
    'While an installation or upgrade is blocked: the objects that it needs but that do not belong to the release yet, for example because a manifest file or a Bundle still has them.',
    list(text()),
  ),
  adopted: about(
    'The objects that existed before the release took them over, in a revision that has not succeeded yet. A rollback or uninstall does not delete them.',
    list(text()),
  ),
  spared: about(
    'The objects that Skein has temporarily annotated with helm.sh/resource-policy: keep, so that helm does not delete them while they move to a manifest file, GitRepository, Bundle or other HelmChart.',
    list(text()),
  ),
  hooks: about('The Jobs that helm runs as hooks in the current attempt.', list(text())),
  missing: about('The objects of the release that are missing from the cluster.', list(text())),
  unfinished: about(
    "The release's Jobs and run-once pods that have not succeeded yet.",
    list(text()),
  ),
  unrepaired: about(
    "The release's objects that differ from its manifest, but that Skein does not repair, for example because a hook has changed them.",
    list(text()),
  ),
  drift: about(
    "The release's objects that Skein has recently applied again, because they had been edited or deleted.",
    list(text(0, DRIFT_CHARACTERS_MAX)),
  ),
  warnings: about(
    'The warnings that the API server returned during the latest installation or upgrade.',
    list(text()),
  ),
  attempt: about(
    'The state of an installation, upgrade or uninstall that is running or has failed. Removed when the operation succeeds.',
    ATTEMPT,
  ),
  jobName: about(
    "The name of the Job that runs helm. Only k3s' helm-controller sets this field; Skein runs no such Job.",
    text(),
  ),
  // Laxer than Kubernetes' conditions, since k3s' helm-controller writes no timestamps in them.
  conditions: keyedBy('type', list(CONDITION)),
});

const CHART = checked(
  about(
    'A Helm release that the cluster installs and keeps up to date.',
    object({ 'spec!': SPEC, status: STATUS }),
  ),
  rule(
    'metadata.name names the release, so it may have 53 characters',
    'size(self.metadata.name) <= 53',
  ),
  rule(
    'spec.targetNamespace cannot change, since helm cannot move a release; undo the change, or delete the HelmChart, which deletes the claims of its release with their data, and create it again',
    "!has(oldSelf.status) || !has(oldSelf.status.revision) || (has(self.spec.targetNamespace) ? self.spec.targetNamespace : '') == (has(oldSelf.spec.targetNamespace) ? oldSelf.spec.targetNamespace : '')",
  ),
);

export const HELM_CHARTS = declareCustomKind({
  name: 'helmcharts.helm.cattle.io',
  kind: 'HelmChart',
  scope: 'Namespaced',
  shortNames: ['hc'],
  schema: CHART,
  columns: [
    { name: 'Repo', type: 'string', jsonPath: '.spec.repo', priority: 1 },
    { name: 'Chart', type: 'string', jsonPath: '.spec.chart' },
    { name: 'Version', type: 'string', jsonPath: '.spec.version' },
    { name: 'TargetNamespace', type: 'string', jsonPath: '.spec.targetNamespace' },
    { name: 'Revision', type: 'integer', jsonPath: '.status.revision' },
    HEALTHY_COLUMN,
    { name: 'Reason', type: 'string', jsonPath: `${HEALTHY_PATH}.reason` },
    AGE_COLUMN,
  ],
});

export const HELM_CHART_CONFIGS = declareCustomKind({
  name: 'helmchartconfigs.helm.cattle.io',
  kind: 'HelmChartConfig',
  scope: 'Namespaced',
  shortNames: ['hcc'],
  schema: about(
    'Overrides settings of the HelmChart with the same name and namespace.',
    object({ spec: object(SETTINGS) }),
  ),
});
