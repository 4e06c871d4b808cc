/** The definitions of HelmChart and HelmChartConfig: k3s' fields, with rules and a status of our own. */

import {
  about,
  checked,
  choice,
  type Fields,
  int32,
  keyedBy,
  list,
  map,
  object,
  orElse,
  rule,
  type Schema,
  text,
} from '../../../resources/apiextensions/schema-builders.ts';
import type { CustomResourceDefinition } from '../../../resources/generated/kinds.ts';
import { DRIFT_CHARACTERS_MAX } from '../../fleet/kinds/bundle-sections.ts';
import { CHART_KINDS } from './helm-chart.ts';

const TEXT: Schema = { type: 'string' };
const FLAG: Schema = { type: 'boolean' };
const ANY_FIELDS: Schema = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };
const REFERENCE = object({ name: text(0, 253) });
const NO_POD = 'Without effect: helm runs in no pod.';

const SETTINGS: Fields = {
  valuesContent: about('Values as YAML text.', TEXT),
  values: about('Values that override valuesContent.', ANY_FIELDS),
  valuesSecrets: about(
    'Keys of Secrets in this namespace, whose YAML overrides values.',
    list(
      object({
        'name!': text(1, 253),
        keys: list(text(1, 253), 64),
        ignoreUpdates: about('The Secret is optional, and its changes start no upgrade.', FLAG),
      }),
      64,
    ),
  ),
  failurePolicy: about(
    'abort leaves a failed release as it is. Otherwise it is rolled back and tried again.',
    choice('abort', 'reinstall', 'retry'),
  ),
  serverSide: about('Whether Helm 4 uses server-side apply.', choice('true', 'false', 'auto')),
  forceConflicts: about('Helm 4 takes over fields of other managers. Default: true.', FLAG),
};

const SOURCE: Fields = {
  chart: about('A name in repo, or a URL with https://, http:// or oci://.', text(0, 2048)),
  chartContent: about('The archive in base64. It overrides chart.', TEXT),
  chartSecret: about(
    'A Secret whose key chart overrides chartContent.',
    object({ 'name!': text(1, 253) }),
  ),
  repo: checked(
    about('The URL of the repository.', text(0, 2048)),
    rule('must begin with https://, http:// or oci://', "self.matches('^$|^(https?|oci)://')"),
  ),
  version: about('A version or a range. Default: the newest.', text(0, 256)),
  repoCA: about('Certificates to trust for the download, as PEM.', TEXT),
  repoCAConfigMap: about('A ConfigMap with further certificates.', REFERENCE),
  authSecret: about('A Secret with username and password, or tls.crt and tls.key.', REFERENCE),
  authPassCredentials: about('Send the password to other hosts that the index names.', FLAG),
  dockerRegistrySecret: about('A Secret with .dockerconfigjson, for oci://.', REFERENCE),
  insecureSkipTLSVerify: about('Accept any certificate for the download.', FLAG),
  plainHTTP: about('Reach the OCI registry without TLS.', FLAG),
};

const SPEC = checked(
  object({
    ...SOURCE,
    ...SETTINGS,
    set: about(
      'Single values, which override all others.',
      map({ 'x-kubernetes-int-or-string': true }, 1024),
    ),
    targetNamespace: about(
      'Of the release. Default: that of this object.',
      text(0, 63, '^([a-z0-9]([-a-z0-9]*[a-z0-9])?)?$'),
    ),
    createNamespace: about('Create targetNamespace if it is missing.', FLAG),
    takeOwnership: about('Adopt objects that exist already.', FLAG),
    timeout: checked(
      about('For each hook, and for an upgrade to become ready. Default: 5m.', text(2, 32)),
      rule(
        'must be from 1s to 24h, such as 10m',
        "duration(self) >= duration('1s') && duration(self) <= duration('24h')",
      ),
    ),
    backOffLimit: about('How often a failure is tried again. Default: until it ends.', int32(0)),
    driver: checked(
      about('Where helm stores the release.', orElse('secret', choice('secret', 'configmap'))),
      rule(
        'cannot change; undo the change, or delete the HelmChart, which deletes the claims of its release with their data, and create it again',
        'self == oldSelf',
      ),
    ),
    helmVersion: about('v3 stands for Helm 3 and 4.', choice('', 'v3')),
    bootstrap: about('Every chart is installed without waiting for a ready node.', FLAG),
    jobImage: about(NO_POD, TEXT),
    podSecurityContext: about(NO_POD, ANY_FIELDS),
    securityContext: about(NO_POD, ANY_FIELDS),
  }),
  rule(
    'set chartContent, or repo and the name of a chart, or chart to a URL; a file in the charts folder is https://%{KUBERNETES_API}%/static/charts/<file>',
    `has(self.chartSecret) || has(self.chartContent) && self.chartContent != '' || has(self.chart) && (self.chart.matches('^((https?|oci)://|stable/).') || has(self.repo) && self.repo != '' && self.chart.matches('^[a-zA-Z0-9]'))`,
  ),
);

const STATUS = object({
  revision: about('The newest revision of the release.', int32()),
  digest: about('Of the chart and values that were deployed last.', TEXT),
  manifestDigest: about('Of the only manifest from which objects are repaired.', TEXT),
  missing: about('Objects of the release that do not exist.', list(TEXT)),
  unfinished: about('Jobs and pods that have yet to succeed.', list(TEXT)),
  unrepaired: about('Objects that are left as they were found.', list(TEXT)),
  drift: about('Objects that were repaired lately.', list(text(0, DRIFT_CHARACTERS_MAX))),
  attempt: about(
    'A change of the release that has not succeeded yet.',
    object({
      'inputs!': TEXT,
      'phase!': choice('Running', 'RollingBack', 'RolledBack', 'Failed'),
      'failures!': int32(0),
      interruptions: int32(0),
      rollbackTo: int32(1),
      rollbackFailures: int32(0),
      rollbackError: TEXT,
      held: about(
        'What the upgrade would delete, until that is confirmed.',
        object({ 'token!': TEXT, 'objects!': list(TEXT) }),
      ),
      fault: object({ 'reason!': TEXT, 'problem!': TEXT, 'remedy!': TEXT }),
    }),
  ),
  jobName: about("Set only by k3s' helm-controller.", TEXT),
  // Laxer than Kubernetes' conditions, since those of helm-controller have no time.
  conditions: keyedBy(
    'type',
    list(
      object({
        'type!': TEXT,
        'status!': TEXT,
        reason: TEXT,
        message: TEXT,
        lastTransitionTime: TEXT,
        observedGeneration: { type: 'integer' },
      }),
    ),
  ),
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

const CONFIG = about(
  'Overrides settings of the HelmChart with the same name and namespace.',
  object({ spec: object(SETTINGS) }),
);

const HEALTHY = '.status.conditions[?(@.type=="Healthy")]';
const COLUMNS = [
  { name: 'Repo', type: 'string', jsonPath: '.spec.repo', priority: 1 },
  { name: 'Chart', type: 'string', jsonPath: '.spec.chart' },
  { name: 'Version', type: 'string', jsonPath: '.spec.version' },
  { name: 'TargetNamespace', type: 'string', jsonPath: '.spec.targetNamespace' },
  { name: 'Revision', type: 'integer', jsonPath: '.status.revision' },
  { name: 'Healthy', type: 'string', jsonPath: `${HEALTHY}.status` },
  { name: 'Reason', type: 'string', jsonPath: `${HEALTHY}.reason` },
  { name: 'Age', type: 'date', jsonPath: '.metadata.creationTimestamp' },
];

/** By kind. */
export const CHART_DEFINITIONS = {
  HelmChart: definition('HelmChart', 'hc', {
    schema: { openAPIV3Schema: CHART },
    subresources: { status: {} },
    additionalPrinterColumns: COLUMNS,
  }),
  HelmChartConfig: definition('HelmChartConfig', 'hcc', { schema: { openAPIV3Schema: CONFIG } }),
};

function definition(
  kind: keyof typeof CHART_KINDS,
  shortName: string,
  version: object,
): CustomResourceDefinition {
  return {
    metadata: { name: CHART_KINDS[kind] },
    spec: {
      group: 'helm.cattle.io',
      scope: 'Namespaced',
      names: { kind, plural: `${kind.toLowerCase()}s`, shortNames: [shortName] },
      versions: [{ name: 'v1', served: true, storage: true, ...version }],
    },
  };
}
