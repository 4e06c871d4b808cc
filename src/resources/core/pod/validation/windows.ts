/**
 * Validation of OS-specific fields (`spec.os`): Windows options, and fields that Windows does not
 * support.
 */

import { forbidden, invalid, notSupported, required } from '../../../common/field-errors.ts';
import { dnsSubdomainProblems } from '../../../common/names-validation.ts';
import { validateGrammar } from '../../../common/values-validation.ts';
import type {
  Container,
  PodSecurityContext,
  PodSpec,
  SecurityContext,
  WindowsSecurityContextOptions,
} from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';

const SYSTEMS = ['linux', 'windows'];
const CREDENTIAL_BYTES_MAX = 64 * 1024;
const CONTAINER_LISTS = ['initContainers', 'containers'] as const;

/** Fields that a Windows pod cannot have. */
const NOT_OF_PODS: readonly (keyof PodSpec)[] = [
  'hostUsers',
  'hostPID',
  'hostIPC',
  'shareProcessNamespace',
];
const NOT_OF_SECURITY: readonly (keyof PodSecurityContext)[] = [
  'appArmorProfile',
  'seLinuxOptions',
  'seccompProfile',
  'fsGroup',
  'fsGroupChangePolicy',
  'sysctls',
  'runAsUser',
  'runAsGroup',
  'supplementalGroups',
  'supplementalGroupsPolicy',
  'seLinuxChangePolicy',
];
const NOT_OF_CONTAINERS: readonly (keyof SecurityContext)[] = [
  'appArmorProfile',
  'seLinuxOptions',
  'seccompProfile',
  'capabilities',
  'readOnlyRootFilesystem',
  'privileged',
  'allowPrivilegeEscalation',
  'procMount',
  'runAsUser',
  'runAsGroup',
];

const DOMAIN_LENGTH_MAX = 256;
const USER_LENGTH_MAX = 104;
const NETBIOS = /^[^\\/:*?"<>|.][^\\/:*?"<>|]{0,14}$/;
const DNS = /^[a-z\d]([a-z\d-]{0,61}[a-z\d])?(\.[a-z\d]([a-z\d-]{0,61}[a-z\d])?)*$/i;
const NOT_OF_USERS = /["/\\:;|=,+*?<>@[\]]/;

/** Refuses fields that the OS in `spec.os` does not support. */
export function validateSystem(spec: PodSpec, field: string): FieldError[] {
  if (spec.os === undefined) return [];
  const { name = '' } = spec.os;
  if (name === '') return [required(`${field}.os.name`)];
  if (!SYSTEMS.includes(name)) return [notSupported(`${field}.os`, name, SYSTEMS)];
  return name === 'linux' ? linuxErrors(spec, field) : windowsErrors(spec, field);
}

/** Validates `windowsOptions` of a pod or container. */
export function validateWindowsOptions(
  options: WindowsSecurityContextOptions | undefined,
  field: string,
): FieldError[] {
  const { gmsaCredentialSpecName, gmsaCredentialSpec, runAsUserName } = options ?? {};
  const at = `${field}.gmsaCredentialSpecName`;
  const errors = validateGrammar(gmsaCredentialSpecName, dnsSubdomainProblems, at);
  if (gmsaCredentialSpec !== undefined) {
    const wrong = (why: string) =>
      invalid(`${field}.gmsaCredentialSpec`, gmsaCredentialSpec, `gmsaCredentialSpec ${why}`);
    if (gmsaCredentialSpec === '') errors.push(wrong('cannot be an empty string'));
    if (Buffer.byteLength(gmsaCredentialSpec) > CREDENTIAL_BYTES_MAX) {
      errors.push(wrong('size must be under 64 KiB'));
    }
  }
  return [...errors, ...validateWindowsUser(runAsUserName, `${field}.runAsUserName`)];
}

/**
 * Validates HostProcess containers: all containers of a pod or none, and only with `hostNetwork`.
 */
export function validateHostProcesses(spec: PodSpec, field: string): FieldError[] {
  const ofPod = spec.securityContext?.windowsOptions?.hostProcess;
  const isHostProcess = ({ securityContext }: Container) =>
    securityContext?.windowsOptions?.hostProcess ?? ofPod ?? false;
  const containers = CONTAINER_LISTS.flatMap((list) => spec[list] ?? []);
  if (!containers.some(isHostProcess)) return [];
  const errors = CONTAINER_LISTS.flatMap((list) =>
    (spec[list] ?? []).flatMap(({ securityContext }, index) => {
      const own = securityContext?.windowsOptions?.hostProcess;
      if (own === undefined || ofPod === undefined || own === ofPod) return [];
      const at = `${field}.${list}[${index}].securityContext.windowsOptions.hostProcess`;
      const why = `pod hostProcess value must be identical if both are specified, was ${ofPod}`;
      return [invalid(at, own, why)];
    }),
  );
  if (!containers.every(isHostProcess)) {
    const why =
      'If pod contains any hostProcess containers then all containers must be HostProcess containers';
    errors.push(invalid(field, '', why));
  }
  if (spec.hostNetwork === true) return errors;
  const why = 'hostNetwork must be true if pod contains any hostProcess containers';
  return [...errors, invalid(`${field}.hostNetwork`, false, why)];
}

function linuxErrors(spec: PodSpec, field: string): FieldError[] {
  const places: [SecurityContext | PodSecurityContext | undefined, string][] = [
    [spec.securityContext, field],
    ...CONTAINER_LISTS.flatMap((list) =>
      (spec[list] ?? []).map(({ securityContext }, index): (typeof places)[number] => [
        securityContext,
        `${field}.${list}[${index}]`,
      ]),
    ),
  ];
  const why = 'windows options cannot be set for a linux pod';
  return places
    .filter(([context]) => context?.windowsOptions !== undefined)
    .map(([, at]) => forbidden(`${at}.securityContext.windowsOptions`, why));
}

function windowsErrors(spec: PodSpec, field: string): FieldError[] {
  const { securityContext = {}, resources } = spec;
  return [
    ...absentErrors(securityContext, NOT_OF_SECURITY, `${field}.securityContext`),
    ...absentErrors(spec, NOT_OF_PODS, field),
    ...CONTAINER_LISTS.flatMap((list) =>
      (spec[list] ?? []).flatMap(({ securityContext = {} }, index) =>
        absentErrors(
          securityContext,
          NOT_OF_CONTAINERS,
          `${field}.${list}[${index}].securityContext`,
        ),
      ),
    ),
    ...(resources === undefined
      ? []
      : [forbidden(`${field}.resources`, 'may not be set for a windows pod')]),
  ];
}

function absentErrors<T extends object>(
  given: T,
  names: readonly (keyof T & string)[],
  at: string,
): FieldError[] {
  return names
    .filter((name) => given[name] !== undefined)
    .map((name) => forbidden(`${at}.${name}`, 'cannot be set for a windows pod'));
}

/** Validates `runAsUserName`. Absent is valid. */
function validateWindowsUser(name: string | undefined, field: string): FieldError[] {
  if (name === undefined) return [];
  return problemsOf(name).map((problem) => invalid(field, name, `runAsUserName${problem}`));
}

function problemsOf(name: string): string[] {
  if (name === '') return [' cannot be an empty string'];
  if (/\p{Cc}/u.test(name)) return [' cannot contain control characters'];
  const [domain = '', user = domain, ...more] = name.split('\\');
  if (more.length > 0) return [' cannot contain more than one backslash'];
  return [...(name.includes('\\') ? domainProblems(domain) : []), ...userProblems(user)];
}

function domainProblems(domain: string): string[] {
  const problems: string[] = [];
  if (domain.length >= DOMAIN_LENGTH_MAX) {
    problems.push(`'s Domain length must be under ${DOMAIN_LENGTH_MAX} characters`);
  }
  if (!NETBIOS.test(domain) && !DNS.test(domain)) {
    problems.push("'s Domain doesn't match the NetBios nor the DNS format");
  }
  return problems;
}

function userProblems(user: string): string[] {
  if (user === '') return ["'s User cannot be empty"];
  const problems: string[] = [];
  if (user.length > USER_LENGTH_MAX) {
    problems.push(`'s User length must not be longer than ${USER_LENGTH_MAX} characters`);
  }
  if (/^[. ]+$/.test(user)) problems.push("'s User cannot contain only periods or spaces");
  if (NOT_OF_USERS.test(user)) {
    problems.push(`'s User cannot contain the following characters: "/\\:;|=,+*?<>@[]`);
  }
  return problems;
}
