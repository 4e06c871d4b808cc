/**
 * Writes src/api/protobuf/messages.generated.json: field names, numbers and types of the API's protobuf messages, one message a
 * line. The source is a dump of the published message definitions.
 *
 *   node scripts/generate-protobuf.ts <protobuf.json>
 */
import { readFileSync, writeFileSync } from 'node:fs';

type Fields = Readonly<Record<string, readonly [number, string]>>;
type Dump = Record<string, { readonly fields: Fields }>;

/** Messages that no client ever sends to an API server of ours. */
const LEFT_OUT = /\.(example\d?|testapigroup|audit|auditregistration|imagepolicy|admission)\.v/;

/**
 * Fields that are inlined into their parent in JSON (Go's embedded structs); their name is written as `-`. Only messages:
 * `handler` and `rule` are also the names of string fields.
 */
const INLINE: ReadonlySet<string> = new Set([
  'volumeSource',
  'persistentVolumeSource',
  'handler',
  'deviceConfiguration',
  'ephemeralContainerCommon',
  'localObjectReference',
  'ingressRuleValue',
  'rule',
  'ruleWithOperations',
]);

/** JSON field names that cannot be derived from the protobuf field's name. */
const JSON_NAMES: Readonly<Record<string, string>> = {
  uID: 'uid',
  aPIGroup: 'apiGroup',
  JSONPath: 'JSONPath',
  'DaemonEndpoint.Port': 'Port',
  'JSONSchemaProps.ref': '$ref',
  'JSONSchemaProps.schema': '$schema',
};
const SCALAR = /^(string|bytes|bool|int32|int64|double)$/;

type Later = {
  readonly scope: string;
  /**
   * Another group version whose messages are copied into `scope`: all of them, or those that match
   * `only`.
   */
  readonly as?: string;
  readonly only?: RegExp;
  readonly fields?: Readonly<Record<string, Fields>>;
};

/**
 * Messages and fields that are missing from the dump because Kubernetes added them later. Some are
 * from the release that Skein serves. Others belong to old API versions that gained fields after
 * their last available definitions.
 */
const LATER: readonly Later[] = [
  {
    scope: 'k8s.io.api.certificates.v1',
    as: 'k8s.io.api.certificates.v1beta1',
    only: /^(ClusterTrustBundle|PodCertificateRequest)/,
  },
  {
    scope: 'k8s.io.api.resource.v1',
    as: 'k8s.io.api.resource.v1beta2',
    only: /^DeviceTaint(Rule|Selector)/,
  },
  { scope: 'k8s.io.api.storagemigration.v1', as: 'k8s.io.api.storagemigration.v1beta1' },
  { scope: 'k8s.io.metrics.pkg.apis.metrics.v1', as: 'k8s.io.metrics.pkg.apis.metrics.v1beta1' },
  ...['v1', 'v2', 'v2beta1'].map((version) => ({
    scope: `k8s.io.api.autoscaling.${version}`,
    fields: { HorizontalPodAutoscalerCondition: { observedGeneration: [6, 'int64'] as const } },
  })),
  { scope: 'k8s.io.api.autoscaling.v2beta2', as: 'k8s.io.api.autoscaling.v2' },
  { scope: 'k8s.io.api.autoscaling.v2beta1', fields: laterMetrics() },
  {
    scope: 'k8s.io.api.batch.v2alpha1',
    fields: {
      CronJobSpec: { timeZone: [8, 'string'] },
      CronJobStatus: { lastSuccessfulTime: [5, '.k8s.io.apimachinery.pkg.apis.meta.v1.Time'] },
    },
  },
];

const [source] = process.argv.slice(2);
if (source === undefined)
  throw new Error('usage: node scripts/generate-protobuf.ts <protobuf.json>');
const dump: Dump = JSON.parse(readFileSync(source, 'utf8'));
for (const later of LATER) addLater(later);
const lines = Object.entries(dump)
  .filter(([name]) => !LEFT_OUT.test(name))
  .sort(([a], [b]) => (a < b ? -1 : 1))
  .map(([name, { fields }]) => {
    const texts = Object.entries(fields)
      .sort(([, [a]], [, [b]]) => a - b)
      .map(
        ([field, [number, type]]) => `${number} ${jsonName(name, field, type)} ${typeText(type)}`,
      );
    return `${JSON.stringify(name)}:${JSON.stringify(texts.join('|'))}`;
  });
const output = new URL('../src/api/protobuf/messages.generated.json', import.meta.url);
writeFileSync(output, `{\n${lines.join(',\n')}\n}\n`);

function addLater({ scope, as, only = /^/, fields = {} }: Later): void {
  const taken = Object.entries(dump).flatMap(([message, { fields }]): [string, Fields][] => {
    const name = message.slice(message.lastIndexOf('.') + 1);
    return message === `${as}.${name}` && only.test(name) ? [[name, fields]] : [];
  });
  for (const [name, added] of [...taken, ...Object.entries(fields)]) {
    const message = `${scope}.${name}`;
    dump[message] = { fields: { ...added, ...dump[message]?.fields } };
  }
}

function laterMetrics(): Record<string, Fields> {
  const quantity = '.k8s.io.apimachinery.pkg.api.resource.Quantity';
  return {
    MetricSpec: { containerResource: [7, 'ContainerResourceMetricSource'] },
    MetricStatus: { containerResource: [7, 'ContainerResourceMetricStatus'] },
    ContainerResourceMetricSource: {
      name: [1, 'string'],
      targetAverageUtilization: [2, 'int32'],
      targetAverageValue: [3, quantity],
      container: [5, 'string'],
    },
    ContainerResourceMetricStatus: {
      name: [1, 'string'],
      currentAverageUtilization: [2, 'int32'],
      currentAverageValue: [3, quantity],
      container: [4, 'string'],
    },
  };
}

function jsonName(message: string, field: string, type: string): string {
  if (INLINE.has(field) && !SCALAR.test(type)) return '-';
  const short = message.slice(message.lastIndexOf('.') + 1);
  const known = JSON_NAMES[`${short}.${field}`] ?? JSON_NAMES[field];
  if (known !== undefined) return known;
  // xKubernetesListType is x-kubernetes-list-type.
  if (field.startsWith('xKubernetes')) {
    return field.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  }
  // Some fields are capitalized in the messages only.
  return field.charAt(0).toLowerCase() + field.slice(1);
}

/** Type names of other packages begin with a dot; older definitions left it out. */
function typeText(type: string): string {
  return type.replace('repeated ', '*').replace(/(^|[*,])(?=k8s\.io\.)/, '$1.');
}
