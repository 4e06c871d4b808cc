/**
 * Reduces objects, and the output of `skein why`, to outlines: the fields that are safe to share
 * with outsiders. Pure.
 */

import type { Overview } from '../../../contracts/diagnostics.ts';
import { isRecord } from '../../../lib/is-record.ts';

type Fields = Readonly<Record<string, unknown>>;

/**
 * The kinds for which it is known which fields can hold secrets, as patterns for the start of their
 * store keys. Other kinds keep little more than their metadata and conditions.
 */
const KNOWN_KINDS = [
  '/core/(nodes|pods|services|events|namespaces|persistentvolume(claim)?s|replicationcontrollers)',
  '/core/(resourcequotas|limitranges)',
  '/apps/(deployments|replicasets|statefulsets|daemonsets)',
  '/(batch|autoscaling|policy|(coordination|discovery|networking|scheduling|storage)\\.k8s\\.io)/\\w+',
  '/skein\\.io/(replicatedvolumes|podranges|addresspools|rebootpolicies|manifests)',
];
const KNOWN_KEY = new RegExp(`^(${KNOWN_KINDS.join('|')})/`);
/** Free-form fields, in which users may have put secrets. They are left out at any depth. */
const FREE_FIELDS = new Set([
  ...['annotations', 'managedFields', 'args', 'command', 'httpHeaders', 'httpGet'],
  ...['options', 'mountOptions', 'parameters', 'volumeAttributes', 'attachmentMetadata'],
]);
/**
 * Fields that are left out only below a certain parent, as `parent: field`. `terminated.message` is
 * a container's output.
 */
const FREE_BELOW: Readonly<Record<string, string>> = { env: 'value', terminated: 'message' };
/** Events that quote a container's command or output. */
const QUOTING_REASON = /^(Unhealthy|ProbeWarning|Failed\w+Hook)$/;
const LEFT_OUT = '[left out]';
const SECRET_NAME = /pass|secret|token|credential|(key|pwd?)$/i;
/** Secret keys whose values are public. Kubernetes stores them beside a token or a private key. */
const PUBLIC_ENTRIES = ['namespace', 'ca.crt', 'tls.crt'];

export function outlineOf(key: string, object: Fields): unknown {
  if (key.startsWith('/core/events/') && QUOTING_REASON.test(String(object['reason'])))
    return withoutFreeText({ ...object, message: LEFT_OUT }, '');
  if (KNOWN_KEY.test(key)) return withoutFreeText(object, '');
  const { apiVersion, kind, metadata, status } = object;
  const { phase, state, conditions } = isRecord(status) ? status : {};
  return {
    apiVersion,
    kind,
    metadata: withoutFreeText(metadata, 'metadata'),
    ...(isRecord(status) && {
      status: {
        ...textsOf({ phase, state }),
        conditions: Array.isArray(conditions) ? conditions.filter(isRecord).map(conditionOf) : [],
      },
    }),
  };
}

/**
 * The values to redact: the data of a Secret, or in any other object the values of variables whose
 * names suggest a secret (`SECRET_NAME`).
 */
export function secretsIn(key: string, object: Fields): string[] {
  if (!key.startsWith('/core/secrets/')) return [...secretVariablesIn(object)];
  return Object.entries(isRecord(object['data']) ? object['data'] : {})
    .filter(([name]) => !PUBLIC_ENTRIES.includes(name))
    .map(([, value]) => Buffer.from(String(value), 'base64').toString());
}

/** The object's name and the values of its labels. */
export function namesIn({ metadata }: Fields): string[] {
  const { name, labels } = isRecord(metadata) ? metadata : {};
  return [name, ...Object.values(isRecord(labels) ? labels : {})].map(String);
}

/**
 * The problems without their remedies, which may quote an application's settings. The cause of a
 * problem in a namespace is left out too, because it may quote the application's output.
 */
export function outlineProblems({ problems, problemCount, unobserved }: Overview): object {
  const outlines = problems.map(({ subject, severity, reason, cause, affected }) => ({
    subject,
    severity,
    reason,
    affected,
    cause: subject.namespace ? LEFT_OUT : cause,
  }));
  return { problemCount, problems: outlines, unobserved };
}

function withoutFreeText(value: unknown, field: string): unknown {
  if (Array.isArray(value)) return value.map((item) => withoutFreeText(item, field));
  if (!isRecord(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, inner]) => [
      name,
      FREE_FIELDS.has(name) || FREE_BELOW[field] === name ? LEFT_OUT : withoutFreeText(inner, name),
    ]),
  );
}

function* secretVariablesIn(value: unknown): Iterable<string> {
  if (typeof value !== 'object' || value === null) return;
  const { name, value: text } = value as Fields;
  if (typeof name === 'string' && typeof text === 'string' && SECRET_NAME.test(name)) yield text;
  for (const inner of Object.values(value)) yield* secretVariablesIn(inner);
}

const conditionOf = ({ type, status, reason, message, lastTransitionTime }: Fields) =>
  textsOf({ type, status, reason, message, lastTransitionTime });

const textsOf = (fields: Fields) =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => typeof value === 'string'));
