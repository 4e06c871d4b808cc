/** Converts the securityContext of pod and container to runtime options. Pure. */

import { INT32_MAX } from '../../../../src/resources/common/values-validation.ts';
import type { Pod } from '../../../common/kinds.ts';
import { type AnyContainer, containersOf, podLabel } from '../common/pod-spec.ts';
import type { ImageAccounts, RuntimeName, RuntimeSecurity, SeLinuxLabels } from '../ports.ts';
import { isStrict, withImageGroups } from './image-groups.ts';
import { appArmorOf, needsAppArmor, type Profile, type SeccompOptions } from './profiles.ts';
import { containerSeLinux } from './selinux.ts';
import { sysctlProblem } from './sysctls.ts';

type SecurityContext = NonNullable<AnyContainer['securityContext']>;

/** The effective setting: the container's own, else the pod's. */
function effective<K extends 'runAsUser' | 'runAsGroup' | 'runAsNonRoot'>(
  pod: Pod,
  spec: AnyContainer,
  key: K,
): SecurityContext[K] | undefined {
  return spec.securityContext?.[key] ?? (pod.spec.securityContext?.[key] as SecurityContext[K]);
}

/** The inputs besides the pod spec. */
export type SecurityFacts = {
  /** The image's USER. */
  readonly imageUser: string;
  /** Supplemental GIDs from the pod's volumes. Default none. */
  readonly volumeGroups?: readonly number[];
  /** Given only where `needsAccounts` holds. */
  readonly accounts?: ImageAccounts | undefined;
  /** Default: the runtime's profile. */
  readonly seccomp?: SeccompOptions;
  /** True if the pod's sandbox has a user namespace. Default false. */
  readonly hasOwnUsers?: boolean;
  /** Default none: the machine has no SELinux. */
  readonly sandboxLabels?: SeLinuxLabels | undefined;
};

/**
 * The container's security options. `procMount: Unmasked` is granted only in a user namespace,
 * because root in any other container is root on the node.
 */
export function securityOf(pod: Pod, spec: AnyContainer, facts: SecurityFacts): RuntimeSecurity {
  const { imageUser, volumeGroups = [], seccomp, accounts } = facts;
  const own = spec.securityContext ?? {};
  const asked = userOf(pod, spec, imageUser);
  const ofImage = accounts && withImageGroups(pod, asked ?? imageUser, accounts);
  const user = ofImage?.user ?? asked;
  const groups = [...new Set([...groupsOf(pod, volumeGroups), ...(ofImage?.groups ?? [])])];
  const capAdd = addedCapabilities(own);
  const appArmor = appArmorOf(pod, spec);
  const seLinux = containerSeLinux(pod, spec, facts.sandboxLabels);
  return {
    ...(user === undefined ? {} : { user }),
    ...(groups.length > 0 ? { groups } : {}),
    ...(isStrict(pod) ? { hasStrictGroups: true } : {}),
    ...(capAdd ? { capAdd } : {}),
    ...(own.capabilities?.drop ? { capDrop: own.capabilities.drop } : {}),
    ...(own.privileged ? { privileged: true } : {}),
    ...(own.readOnlyRootFilesystem ? { readOnlyRoot: true } : {}),
    ...(own.allowPrivilegeEscalation === false ? { noNewPrivileges: true } : {}),
    ...seccomp,
    ...(facts.hasOwnUsers && own.procMount === 'Unmasked' ? { isProcUnmasked: true } : {}),
    ...(appArmor?.kind === 'unconfined' ? { appArmor: 'unconfined' } : {}),
    ...(appArmor?.kind === 'localhost' ? { appArmor: appArmor.name } : {}),
    ...(seLinux.length > 0 ? { seLinux } : {}),
  };
}

/** Verifies runAsNonRoot; returns the kubelet's error message, or undefined. */
export function verifyRunAsNonRoot(
  pod: Pod,
  spec: AnyContainer,
  imageUser: string,
): string | undefined {
  if (!effective(pod, spec, 'runAsNonRoot')) return undefined;
  const where = `(pod: "${podLabel(pod)}", container: ${spec.name})`;
  const runAsUser = effective(pod, spec, 'runAsUser');
  if (runAsUser === 0) return `container's runAsUser breaks non-root policy ${where}`;
  if (runAsUser !== undefined) return undefined;
  const user = imageUser.split(':')[0] ?? '';
  if (/^0*$/.test(user)) {
    return `container has runAsNonRoot and image will run as root ${where}`;
  }
  if (/^\d+$/.test(user)) {
    // Some runtimes truncate a user id to 32 bits, which turns 4294967296 into root.
    if (Number(user) <= INT32_MAX) return undefined;
    return `container has runAsNonRoot and image has an invalid user (${user}), above ${INT32_MAX} ${where}`;
  }
  return `container has runAsNonRoot and image has non-numeric user (${user}), cannot verify user is non-root ${where}`;
}

/**
 * Returns an error message if the pod asks for a user namespace that the runtime's handler cannot
 * give. Docker has user namespaces only daemon-wide, so it needs no `handlers`. A sandbox that an
 * earlier version has created keeps running.
 */
export function verifyHostUsers(
  { spec }: Pod,
  {
    handler = '',
    handlers = [],
  }: {
    readonly handler?: string | undefined;
    readonly handlers?: readonly string[] | undefined;
  } = {},
): string | undefined {
  if (spec.hostUsers !== false || handlers.includes(handler)) return undefined;
  return 'spec.hostUsers: false is not supported by the container runtime of this node: user namespaces for pods need containerd 2.0 with runc 1.2 or crun 1.9. Let the scheduler choose the node, or leave the field out and let the containers run as another user than root (securityContext.runAsUser)';
}

/**
 * False if a container must not start without a user namespace. Earlier versions ran pods with
 * `hostUsers: false` on Docker without one. Their containers may restart, but no new container may
 * join them, since Pod Security admission lets it run as root.
 */
export function mayUseHostUsers(pod: Pod, { name }: AnyContainer, runtime: RuntimeName): boolean {
  const { hostUsers = true, ephemeralContainers = [] } = pod.spec;
  return (
    hostUsers || (runtime === 'docker' && !ephemeralContainers.some((one) => one.name === name))
  );
}

/** The admission checks for sysctls, AppArmor and spec.os; undefined if the pod passes. */
export function checkPodSupported(
  pod: Pod,
  host: { readonly appArmor: boolean; readonly unsafeSysctls?: readonly string[] | undefined },
): { reason: string; message: string } | undefined {
  for (const { name } of pod.spec.securityContext?.sysctls ?? []) {
    const why = sysctlProblem(pod.spec, name, host.unsafeSysctls ?? []);
    if (why) return { reason: 'SysctlForbidden', message: `forbidden sysctl: "${name}" ${why}` };
  }
  // A running pod has already been admitted.
  const isNew = (pod.status?.phase ?? 'Pending') === 'Pending';
  if (isNew && !host.appArmor && needsAppArmor(pod)) {
    const message = 'Cannot enforce AppArmor: AppArmor is not enabled on the host';
    return { reason: 'AppArmor', message };
  }
  if (isNew && containersOf(pod).some(({ spec }) => isNamedUnconfined(appArmorOf(pod, spec)))) {
    const message =
      'Cannot enforce AppArmor: localhostProfile "unconfined" names no profile; use type Unconfined to run without one';
    return { reason: 'AppArmor', message };
  }
  if (pod.spec.os?.name === 'windows') {
    return {
      reason: 'PodOSNotSupported',
      message: "Failed to admit pod as the OS field doesn't match node OS",
    };
  }
  return undefined;
}

/**
 * Docker treats a Localhost profile named `unconfined` as Unconfined, which would bypass Pod
 * Security admission.
 */
function isNamedUnconfined(profile: Profile | undefined): boolean {
  return profile?.kind === 'localhost' && profile.name === 'unconfined';
}

/** Sysctls of the pod's sandbox. */
export function sysctlsOf(pod: Pod): Record<string, string> {
  const list = pod.spec.securityContext?.sysctls ?? [];
  return Object.fromEntries(list.map(({ name, value }) => [name.replaceAll('/', '.'), value]));
}

/** A capability that is both added and dropped is dropped, as in containerd. Docker adds it. */
function addedCapabilities({ capabilities }: SecurityContext): string[] | undefined {
  const dropped = new Set(capabilities?.drop?.map(plainCapability));
  return capabilities?.add?.filter((name) => !dropped.has(plainCapability(name)));
}

/** A capability's name in upper case and without `CAP_`. */
export function plainCapability(name: string): string {
  return name.toUpperCase().replace(/^CAP_/, '');
}

/** The user as `name` or `name:group`; undefined if the image's user applies. */
export function userOf(pod: Pod, spec: AnyContainer, imageUser: string): string | undefined {
  const user = effective(pod, spec, 'runAsUser');
  const group = effective(pod, spec, 'runAsGroup');
  if (user === undefined && group === undefined) return undefined;
  const name = user === undefined ? imageUser.split(':')[0] || '0' : String(user);
  return group === undefined ? name : `${name}:${group}`;
}

function groupsOf(pod: Pod, volumeGroups: readonly number[]): string[] {
  const { supplementalGroups = [], fsGroup } = pod.spec.securityContext ?? {};
  const own = fsGroup === undefined ? [] : [fsGroup];
  return [...new Set([...supplementalGroups, ...own, ...volumeGroups])].map(String);
}
