/**
 * Validation of the `securityContext` of pods and containers: users, groups, sysctls, privileges,
 * capabilities, and seccomp and AppArmor profiles.
 */

import { repeats } from '../../../common/equality.ts';
import {
  duplicate,
  forbidden,
  invalid,
  notSupported,
  required,
  tooLong,
} from '../../../common/field-errors.ts';
import {
  validateLocalPath,
  validateOptionalChoice,
  validateUserId,
} from '../../../common/values-validation.ts';
import type {
  AppArmorProfile,
  Container,
  PodSecurityContext,
  PodSpec,
  SeccompProfile,
  Sysctl,
} from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';
import { validateWindowsOptions } from './windows.ts';

const SYSCTL_LENGTH_MAX = 253;
const SYSCTL = '^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$';
/** Sysctls that would change the host's settings if the pod uses `hostNetwork` or `hostIPC`. */
const SHARED_PARAMETERS = {
  hostNetwork: /^net\./,
  hostIPC: /^(kernel\.(shm|msg)|kernel\.sem$|fs\.mqueue\.)/,
} as const;

/** Policy fields with their supported values. */
const POLICIES = {
  fsGroupChangePolicy: ['Always', 'OnRootMismatch'],
  seLinuxChangePolicy: ['MountOption', 'Recursive'],
  supplementalGroupsPolicy: ['Merge', 'Strict'],
} as const satisfies Partial<Record<keyof PodSecurityContext, readonly string[]>>;

const PROC_MOUNTS: readonly string[] = ['Default', 'Unmasked'];

const PROFILES = ['Localhost', 'RuntimeDefault', 'Unconfined'];
const APP_ARMOR_NAME_BYTES_MAX = 4095;

/** Validates a pod's `securityContext` and its use of host namespaces. */
export function validatePodSecurity(spec: PodSpec, field: string): FieldError[] {
  const { securityContext: context = {} } = spec;
  const at = `${field}.securityContext`;
  return [
    ...validateUserId(context.fsGroup, `${at}.fsGroup`),
    ...validateUserId(context.runAsUser, `${at}.runAsUser`),
    ...validateUserId(context.runAsGroup, `${at}.runAsGroup`),
    ...(context.supplementalGroups ?? []).flatMap((group, index) =>
      validateUserId(group, `${at}.supplementalGroups[${index}]`),
    ),
    ...processErrors(spec, `${at}.shareProcessNamespace`),
    ...sysctlErrors(spec, `${at}.sysctls`),
    ...policyErrors(context, 'fsGroupChangePolicy', at),
    ...validateSeccompProfile(context.seccompProfile, `${at}.seccompProfile`),
    ...validateWindowsOptions(context.windowsOptions, `${at}.windowsOptions`),
    ...validateAppArmorProfile(context.appArmorProfile, `${at}.appArmorProfile`),
    ...policyErrors(context, 'supplementalGroupsPolicy', at),
    ...policyErrors(context, 'seLinuxChangePolicy', at),
    ...ownUsersErrors(spec, field),
  ];
}

function processErrors(spec: PodSpec, field: string): FieldError[] {
  if (spec.shareProcessNamespace !== true || spec.hostPID !== true) return [];
  const why = 'ShareProcessNamespace and HostPID cannot both be enabled';
  return [invalid(field, true, why)];
}

/**
 * A pod with a user namespace (`hostUsers: false`) cannot use host namespaces or `volumeDevices`.
 */
function ownUsersErrors(spec: PodSpec, field: string): FieldError[] {
  if (spec.hostUsers !== false) return [];
  const shared = [
    ...(spec.hostNetwork === true ? ['hostNetwork'] : []),
    ...(spec.hostPID === true ? ['HostPID'] : []),
    ...(spec.hostIPC === true ? ['HostIPC'] : []),
    ...(['initContainers', 'containers'] as const).flatMap((list) =>
      (spec[list] ?? []).flatMap(({ volumeDevices = [] }, index) =>
        volumeDevices.length === 0 ? [] : [`${list}[${index}].volumeDevices`],
      ),
    ),
  ];
  return shared.map((name) => forbidden(`${field}.${name}`, 'when `hostUsers` is false'));
}

function policyErrors(
  context: PodSecurityContext,
  name: keyof typeof POLICIES,
  at: string,
): FieldError[] {
  return validateOptionalChoice(context[name], POLICIES[name], `${at}.${name}`);
}

function sysctlErrors(spec: PodSpec, field: string): FieldError[] {
  const { sysctls = [] } = spec.securityContext ?? {};
  const isRepeated = repeats(sysctls.map((sysctl) => sysctl.name));
  return sysctls.flatMap(({ name = '' }, index) => {
    const at = `${field}[${index}].name`;
    return [
      ...nameErrors(name, at),
      ...(isRepeated[index] && name !== '' ? [duplicate(at, name)] : []),
      ...sharedErrors(name, spec, at),
    ];
  });
}

function nameErrors(name: Sysctl['name'], at: string): FieldError[] {
  if (name === '') return [required(at)];
  if (name.length <= SYSCTL_LENGTH_MAX && new RegExp(SYSCTL).test(name)) return [];
  const why = `must have at most ${SYSCTL_LENGTH_MAX} characters and match regex ${SYSCTL}`;
  return [invalid(at, name, why)];
}

function sharedErrors(name: string, spec: PodSpec, at: string): FieldError[] {
  const dotted = name.replaceAll('/', '.');
  return (['hostNetwork', 'hostIPC'] as const)
    .filter((shared) => spec[shared] === true && SHARED_PARAMETERS[shared].test(dotted))
    .map((shared) => invalid(at, name, `may not be specified when '${shared}' is true`));
}

/** Validates a container's `securityContext`. Absent is valid. */
export function validateContainerSecurity(
  { securityContext: context }: Pick<Container, 'securityContext'>,
  spec: PodSpec,
  field: string,
): FieldError[] {
  if (context === undefined) return [];
  const errors = [
    ...validateUserId(context.runAsUser, `${field}.runAsUser`),
    ...validateUserId(context.runAsGroup, `${field}.runAsGroup`),
    ...procErrors(context.procMount, spec, `${field}.procMount`),
    ...validateSeccompProfile(context.seccompProfile, `${field}.seccompProfile`),
  ];
  if (context.allowPrivilegeEscalation === false) {
    const refuse = (what: string) =>
      errors.push(
        invalid(field, context, `cannot set \`allowPrivilegeEscalation\` to false and ${what}`),
      );
    if (context.privileged === true) refuse('`privileged` to true');
    if (context.capabilities?.add?.includes('CAP_SYS_ADMIN')) {
      refuse('`capabilities.Add` CAP_SYS_ADMIN');
    }
  }
  return [
    ...errors,
    ...validateWindowsOptions(context.windowsOptions, `${field}.windowsOptions`),
    ...validateAppArmorProfile(context.appArmorProfile, `${field}.appArmorProfile`),
  ];
}

/** `procMount: Unmasked` requires a user namespace (`hostUsers: false`). */
function procErrors(mount: string | undefined, spec: PodSpec, field: string): FieldError[] {
  if (mount === undefined) return [];
  if (!PROC_MOUNTS.includes(mount)) return [notSupported(field, mount, PROC_MOUNTS)];
  if (mount === 'Default' || spec.hostUsers === false) return [];
  return [invalid(field, mount, '`hostUsers` must be false to use `Unmasked`')];
}

/** Validates a seccomp profile. Absent is valid. */
function validateSeccompProfile(profile: SeccompProfile | undefined, field: string): FieldError[] {
  if (profile === undefined) return [];
  const { type = '', localhostProfile } = profile;
  const errors = typeErrors(type, field);
  const at = `${field}.localhostProfile`;
  if (type !== 'Localhost') {
    if (localhostProfile === undefined) return errors;
    const value = { Type: type, LocalhostProfile: localhostProfile };
    return [...errors, invalid(at, value, 'can only be set when seccomp type is Localhost')];
  }
  if (localhostProfile !== undefined) return validateLocalPath(localhostProfile, at);
  return [required(at, 'must be set when seccomp type is Localhost')];
}

/** Validates an AppArmor profile. Absent is valid. */
export function validateAppArmorProfile(
  profile: AppArmorProfile | undefined,
  field: string,
): FieldError[] {
  if (profile === undefined) return [];
  const { type = '', localhostProfile } = profile;
  const errors = typeErrors(type, field);
  const at = `${field}.localhostProfile`;
  if (errors.length > 0) return errors;
  if (type !== 'Localhost') {
    if (localhostProfile === undefined) return [];
    return [invalid(at, localhostProfile, 'can only be set when AppArmor type is Localhost')];
  }
  const name = localhostProfile?.trim() ?? '';
  if (name === '' && !localhostProfile) {
    return [required(at, 'must be set when AppArmor type is Localhost')];
  }
  if (name !== localhostProfile) {
    return [invalid(at, localhostProfile, 'must not be padded with whitespace')];
  }
  return name.length > APP_ARMOR_NAME_BYTES_MAX ? [tooLong(at, APP_ARMOR_NAME_BYTES_MAX)] : [];
}

function typeErrors(type: string, field: string): FieldError[] {
  const name = field.slice(field.lastIndexOf('.') + 1);
  if (type === '') return [required(`${field}.type`, `type is required when ${name} is set`)];
  return PROFILES.includes(type) ? [] : [notSupported(`${field}.type`, type, PROFILES)];
}
