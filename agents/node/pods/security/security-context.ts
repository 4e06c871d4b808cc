/** securityContext of pod and container, as the runtime takes it. Pure. */

import { INT32_MAX } from '../../../../src/resources/common/values-validation.ts';
import { type AnyContainer, containersOf, podLabel } from '../common/pod-spec.ts';
import type { Pod } from '../kinds.ts';
import type { RuntimeSecurity } from '../ports.ts';
import { appArmorOf, needsAppArmor, type Profile } from './profiles.ts';

type SecurityContext = NonNullable<AnyContainer['securityContext']>;

type Namespace = 'IPC' | 'Net';

/** Sysctls that cannot harm other pods: each is confined to one of the pod's namespaces. */
const SAFE_SYSCTLS: ReadonlyMap<string, Namespace> = new Map([
  ['kernel.shm_rmid_forced', 'IPC'],
  ['net.ipv4.ip_local_port_range', 'Net'],
  ['net.ipv4.tcp_syncookies', 'Net'],
  ['net.ipv4.ping_group_range', 'Net'],
  ['net.ipv4.ip_unprivileged_port_start', 'Net'],
  ['net.ipv4.ip_local_reserved_ports', 'Net'],
  ['net.ipv4.tcp_keepalive_time', 'Net'],
  ['net.ipv4.tcp_fin_timeout', 'Net'],
  ['net.ipv4.tcp_keepalive_intvl', 'Net'],
  ['net.ipv4.tcp_keepalive_probes', 'Net'],
  ['net.ipv4.tcp_rmem', 'Net'],
  ['net.ipv4.tcp_wmem', 'Net'],
]);

/** The effective setting: the container's own, else the pod's. */
function effective<K extends 'runAsUser' | 'runAsGroup' | 'runAsNonRoot' | 'seLinuxOptions'>(
  pod: Pod,
  spec: AnyContainer,
  key: K,
): SecurityContext[K] | undefined {
  return spec.securityContext?.[key] ?? (pod.spec.securityContext?.[key] as SecurityContext[K]);
}

/** What comes of the image, the node and the pod's volumes. */
export type SecurityFacts = {
  /** What the image says. */
  readonly imageUser: string;
  /** Groups of the pod's volumes. Default none. */
  readonly volumeGroups?: readonly number[];
  /** See `seccompText`. */
  readonly seccomp?: string | undefined;
};

/**
 * How the container is confined. `procMount: Unmasked` is never granted: it is for pods with users of their own, and here root in a
 * container is root on the node.
 */
export function securityOf(pod: Pod, spec: AnyContainer, facts: SecurityFacts): RuntimeSecurity {
  const { imageUser, volumeGroups = [], seccomp } = facts;
  const own = spec.securityContext ?? {};
  const user = userOf(pod, spec, imageUser);
  const groups = groupsOf(pod, volumeGroups);
  const appArmor = appArmorOf(pod, spec);
  const labels = effective(pod, spec, 'seLinuxOptions');
  return {
    ...(user === undefined ? {} : { user }),
    ...(groups.length > 0 ? { groups } : {}),
    ...(own.capabilities?.add ? { capAdd: own.capabilities.add } : {}),
    ...(own.capabilities?.drop ? { capDrop: own.capabilities.drop } : {}),
    ...(own.privileged ? { privileged: true } : {}),
    ...(own.readOnlyRootFilesystem ? { readOnlyRoot: true } : {}),
    ...(own.allowPrivilegeEscalation === false ? { noNewPrivileges: true } : {}),
    ...(seccomp === undefined ? {} : { seccomp }),
    ...(appArmor?.kind === 'unconfined' ? { appArmor: 'unconfined' } : {}),
    ...(appArmor?.kind === 'localhost' ? { appArmor: appArmor.name } : {}),
    ...(labels ? { seLinux: seLinuxLabels(labels) } : {}),
  };
}

/** Why the container must not run as it would, in upstream's words; undefined if it may. */
export function rootRefusal(pod: Pod, spec: AnyContainer, imageUser: string): string | undefined {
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
    // Some runtimes cut a user id to 32 bits, which makes root of 4294967296.
    if (Number(user) <= INT32_MAX) return undefined;
    return `container has runAsNonRoot and image has an invalid user (${user}), above ${INT32_MAX} ${where}`;
  }
  return `container has runAsNonRoot and image has non-numeric user (${user}), cannot verify user is non-root ${where}`;
}

/**
 * Why the groups cannot be as strict as asked; undefined if they can. The runtime adds the groups that the image gives a user,
 * unless the user comes with a group.
 */
export function groupsRefusal(pod: Pod, spec: AnyContainer, imageUser: string): string | undefined {
  if (pod.spec.securityContext?.supplementalGroupsPolicy !== 'Strict') return undefined;
  const user = userOf(pod, spec, imageUser) ?? imageUser;
  if (user.includes(':')) return undefined;
  return 'supplementalGroupsPolicy Strict needs runAsGroup on this node: else groups of the image would be added';
}

/**
 * Why no sandbox is made for the pod; undefined if one can be. Docker has user namespaces for all of its containers or for none, so
 * `hostUsers: false` cannot be kept. A pod that has its sandbox from an earlier version goes on.
 */
export function sandboxRefusal({ spec }: Pod): string | undefined {
  if (spec.hostUsers !== false) return undefined;
  return 'spec.hostUsers: false is not supported by the container runtime of this node, which has no user namespaces for pods: leave the field out, and let the containers run as another user than root (securityContext.runAsUser)';
}

/** What the agent cannot run: the pod fails with the reason. Undefined for a pod it can run. */
export function podRefusal(
  pod: Pod,
  host: { readonly appArmor: boolean },
): { reason: string; message: string } | undefined {
  for (const { name } of pod.spec.securityContext?.sysctls ?? []) {
    const why = sysctlProblem(pod, name.replaceAll('/', '.'));
    if (why) return { reason: 'SysctlForbidden', message: `forbidden sysctl: "${name}" ${why}` };
  }
  // One that runs was admitted when it came.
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

/** To the runtime the word means that there is no profile, which policies allow under its own type only. */
function isNamedUnconfined(profile: Profile | undefined): boolean {
  return profile?.kind === 'localhost' && profile.name === 'unconfined';
}

/** In a namespace of the node it would change the node. */
function sysctlProblem({ spec }: Pod, name: string): string | undefined {
  const namespace = SAFE_SYSCTLS.get(name);
  if (namespace === undefined) return 'not allowlisted';
  const ofHost = namespace === 'IPC' ? spec.hostIPC : spec.hostNetwork;
  return ofHost ? `not allowed with host ${namespace} enabled` : undefined;
}

/** Sysctls of the pod's sandbox. */
export function sysctlsOf(pod: Pod): Record<string, string> {
  const list = pod.spec.securityContext?.sysctls ?? [];
  return Object.fromEntries(list.map(({ name, value }) => [name.replaceAll('/', '.'), value]));
}

function userOf(pod: Pod, spec: AnyContainer, imageUser: string): string | undefined {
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

/** `user:...`, `level:...` and the like; a host without SELinux ignores them. */
function seLinuxLabels(options: NonNullable<SecurityContext['seLinuxOptions']>): string[] {
  return Object.entries(options).flatMap(([part, value]) => (value ? [`${part}:${value}`] : []));
}
