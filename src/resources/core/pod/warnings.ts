/**
 * Warnings about valid but probably unintended pod specs: sent as Warning headers, with upstream's
 * messages.
 */

import { ipWarnings } from '../../common/address-warnings.ts';
import { repeats } from '../../common/equality.ts';
import { dnsLabelProblems } from '../../common/names-validation.ts';
import { fractionWarnings } from '../../common/resources-validation.ts';
import type {
  Container,
  EnvVar,
  LocalObjectReference,
  PodTemplateSpec,
} from '../../generated/kinds.ts';
import { volumeWarnings } from '../volumes/warnings.ts';
import { portWarnings } from './port-warnings.ts';
import { placementWarnings } from './scheduling-warnings.ts';

/** Annotations that fields have replaced, by prefix. */
const REPLACED_ANNOTATIONS: readonly (readonly [start: string, since: string, field: string])[] = [
  ['seccomp.security.alpha.kubernetes.io/pod', 'non-functional in v1.27+', 'seccompProfile'],
  ['container.seccomp.security.alpha.kubernetes.io/', 'non-functional in v1.27+', 'seccompProfile'],
  ['container.apparmor.security.beta.kubernetes.io/', 'deprecated since v1.30', 'appArmorProfile'],
  ['scheduler.alpha.kubernetes.io/critical-pod', 'non-functional in v1.16+', 'priorityClassName'],
  ['security.alpha.kubernetes.io/sysctls', 'non-functional in v1.11+', 'sysctls'],
  ['security.alpha.kubernetes.io/unsafe-sysctls', 'non-functional in v1.11+', 'sysctls'],
];

/** Warnings about a pod or pod template. `at`: the path of a template; empty for a pod. */
export function podWarnings(pod: Partial<PodTemplateSpec> | undefined, at = ''): string[] {
  const { metadata, spec } = pod ?? {};
  if (spec === undefined) return [];
  const start = at === '' ? '' : `${at}.`;
  const field = `${start}spec`;
  const { terminationGracePeriodSeconds: grace = 0 } = spec;
  const why = 'must be >= 0; negative values are invalid and will be treated as 1';
  return [
    ...annotationWarnings(metadata?.annotations, `${start}metadata.annotations`),
    ...placementWarnings(spec, field),
    ...aliasWarnings(spec.hostAliases ?? [], `${field}.hostAliases`),
    ...(spec.hostAliases ?? []).flatMap(({ ip }, index) =>
      ipWarnings(ip, `${field}.hostAliases[${index}].ip`),
    ),
    ...(spec.dnsConfig?.nameservers ?? []).flatMap((ip, index) =>
      ipWarnings(ip, `${field}.dnsConfig.nameservers[${index}]`),
    ),
    ...volumeWarnings(spec.volumes ?? [], `${field}.volumes`),
    ...secretWarnings(spec.imagePullSecrets ?? [], `${field}.imagePullSecrets`),
    ...(grace < 0 ? [`${field}.terminationGracePeriodSeconds: ${why}`] : []),
    ...(['initContainers', 'containers'] as const).flatMap((name) =>
      (spec[name] ?? []).flatMap((container, index) =>
        containerWarnings(container, `${field}.${name}[${index}]`),
      ),
    ),
    ...portWarnings(spec, field),
  ];
}

function annotationWarnings(
  annotations: Readonly<Record<string, string>> | undefined,
  field: string,
): string[] {
  return Object.keys(annotations ?? {}).flatMap((name) => {
    const [, since, successor] =
      REPLACED_ANNOTATIONS.find(([start]) => name.startsWith(start)) ?? [];
    return since === undefined
      ? []
      : [`${field}[${name}]: ${since}; use the "${successor}" field instead`];
  });
}

function aliasWarnings(aliases: readonly { readonly ip: string }[], field: string): string[] {
  return repeated(aliases, ({ ip }) => ip).map(
    ([index, ip]) => `${field}[${index}].ip: duplicate ip "${ip}"`,
  );
}

function secretWarnings(secrets: readonly LocalObjectReference[], field: string): string[] {
  return [
    ...repeated(secrets, ({ name = '' }) => name).map(
      ([index, name]) => `${field}[${index}].name: duplicate name "${name}"`,
    ),
    ...secrets.flatMap(({ name = '' }, index) =>
      name === '' ? [`${field}[${index}].name: invalid empty name ""`] : [],
    ),
  ];
}

function containerWarnings({ env = [], resources }: Container, field: string): string[] {
  // No warning for a variable that refers to its own earlier definition.
  const isNew = ({ name, value = '' }: EnvVar) => !value.includes(`$(${name})`);
  return [
    ...repeated(env, ({ name }) => name)
      .filter(([index]) => isNew(env[index] as EnvVar))
      .map(
        ([index, name]) =>
          `${field}.env[${index}]: hides previous definition of "${name}", which may be dropped when using apply`,
      ),
    ...fractionWarnings(resources, `${field}.resources`),
  ];
}

/** Index and name of each item whose name occurs earlier in the list. */
function repeated<T>(items: readonly T[], nameOf: (item: T) => string): [number, string][] {
  const names = items.map(nameOf);
  const isRepeated = repeats(names);
  return names.flatMap((name, index) =>
    isRepeated[index] ? [[index, name] satisfies [number, string]] : [],
  );
}

/** The warning about the name of a pod, or of a workload that names pods after itself. */
export function nameWarnings(
  name: string | undefined,
  where = 'Pod names and hostnames',
): string[] {
  const problems = dnsLabelProblems(name ?? '');
  if (problems.length === 0) return [];
  const why = `this is used in ${where}, which can result in surprising behavior`;
  return [`metadata.name: ${why}; a DNS label is recommended: [${problems.join(' ')}]`];
}
