/** The checks of the baseline level: known privilege escalations. */

import {
  APPARMOR_PREFIX,
  SECCOMP_POD,
  SECCOMP_PREFIX,
} from '../../../resources/core/pod/validation/pod-annotations.ts';
import type { Container, SELinuxOptions } from '../../../resources/generated/kinds.ts';
import {
  badContainers,
  type Check,
  containersOf,
  containersText,
  distinct,
  exceptInUserNamespace,
  type Finding,
  type PodLike,
  plural,
  quoted,
  settersText,
  valuesOf,
} from './check.ts';

const CAPABILITIES: ReadonlySet<string> = new Set([
  'AUDIT_WRITE',
  'CHOWN',
  'DAC_OVERRIDE',
  'FOWNER',
  'FSETID',
  'KILL',
  'MKNOD',
  'NET_BIND_SERVICE',
  'SETFCAP',
  'SETGID',
  'SETPCAP',
  'SETUID',
  'SYS_CHROOT',
]);
const SYSCTLS = [
  'kernel.shm_rmid_forced',
  'net.ipv4.ip_local_port_range',
  'net.ipv4.ip_unprivileged_port_start',
  'net.ipv4.ping_group_range',
  'net.ipv4.tcp_syncookies',
];
const SYSCTLS_27 = [...SYSCTLS, 'net.ipv4.ip_local_reserved_ports'];
const SYSCTLS_29 = [
  ...SYSCTLS_27,
  'net.ipv4.tcp_fin_timeout',
  'net.ipv4.tcp_keepalive_intvl',
  'net.ipv4.tcp_keepalive_probes',
  'net.ipv4.tcp_keepalive_time',
];
const SYSCTLS_32 = [...SYSCTLS_29, 'net.ipv4.tcp_rmem', 'net.ipv4.tcp_wmem'];
const SELINUX_TYPES = ['', 'container_t', 'container_init_t', 'container_kvm_t'];
const PROFILES: readonly (string | undefined)[] = ['RuntimeDefault', 'Localhost', undefined];

/** True for a seccomp or AppArmor profile that is not unconfined. */
function confines(type: string | undefined): boolean {
  return PROFILES.includes(type);
}

/** In the order in which violations are listed. */
export const BASELINE_CHECKS: readonly Check[] = [
  { id: 'appArmorProfile', level: 'baseline', versions: [[0, appArmor]] },
  { id: 'capabilities_baseline', level: 'baseline', versions: [[0, capabilities]] },
  { id: 'hostNamespaces', level: 'baseline', versions: [[0, hostNamespaces]] },
  { id: 'hostPathVolumes', level: 'baseline', versions: [[0, hostPathVolumes]] },
  { id: 'hostPorts', level: 'baseline', versions: [[0, hostPorts]] },
  { id: 'hostProbesAndHostLifecycle', level: 'baseline', versions: [[34, hostProbes]] },
  { id: 'privileged', level: 'baseline', versions: [[0, privileged]] },
  {
    id: 'procMount',
    level: 'baseline',
    versions: [
      [0, procMount],
      [35, exceptInUserNamespace(procMount)],
    ],
  },
  {
    id: 'seLinuxOptions',
    level: 'baseline',
    versions: [
      [0, (pod) => seLinux(pod, SELINUX_TYPES)],
      [31, (pod) => seLinux(pod, [...SELINUX_TYPES, 'container_engine_t'])],
    ],
  },
  {
    id: 'seccompProfile_baseline',
    level: 'baseline',
    versions: [
      [0, seccompAnnotations],
      [19, seccomp],
    ],
  },
  {
    id: 'sysctls',
    level: 'baseline',
    versions: [
      [0, (pod) => sysctls(pod, SYSCTLS)],
      [27, (pod) => sysctls(pod, SYSCTLS_27)],
      [29, (pod) => sysctls(pod, SYSCTLS_29)],
      [32, (pod) => sysctls(pod, SYSCTLS_32)],
    ],
  },
  { id: 'windowsHostProcess', level: 'baseline', versions: [[0, hostProcess]] },
];

function appArmor(pod: PodLike): Finding | undefined {
  const isBad = (type: string | undefined) => !confines(type);
  const setters = settersText(pod, ({ appArmorProfile }) => isBad(appArmorProfile?.type));
  const types = valuesOf(pod, ({ appArmorProfile }) => [appArmorProfile?.type]).filter(isBad);
  const annotations = Object.entries(pod.metadata?.annotations ?? {})
    .filter(([name, profile]) => name.startsWith(APPARMOR_PREFIX) && !isOldProfile(profile))
    .map(([name, profile]) => `${name}=${JSON.stringify(profile)}`)
    .sort();
  const who = [
    ...(setters === undefined ? [] : [setters]),
    ...(annotations.length === 0 ? [] : [plural(annotations, 'annotation', 'annotations')]),
  ];
  if (who.length === 0) return undefined;
  const values = [...types, ...annotations];
  return {
    reason: plural(values, 'forbidden AppArmor profile', 'forbidden AppArmor profiles'),
    detail: `${who.join(' and ')} must not set AppArmor profile type to ${quoted(values)}`,
  };
}

function isOldProfile(profile: string): boolean {
  return profile === '' || profile === 'runtime/default' || profile.startsWith('localhost/');
}

function capabilities(pod: PodLike): Finding | undefined {
  const added = ({ securityContext }: Container) =>
    (securityContext?.capabilities?.add ?? []).filter((one) => !CAPABILITIES.has(one));
  const names = badContainers(pod, (container) => added(container).length > 0);
  if (names.length === 0) return undefined;
  const all = valuesOf(pod, (context) => context.capabilities?.add ?? []);
  const bad = quoted(all.filter((one) => !CAPABILITIES.has(one)));
  const detail = `${containersText(names)} must not include ${bad} in securityContext.capabilities.add`;
  return { reason: 'non-default capabilities', detail };
}

function hostNamespaces({ spec }: PodLike): Finding | undefined {
  const shared = (['hostIPC', 'hostNetwork', 'hostPID'] as const).filter((name) => spec[name]);
  if (shared.length === 0) return undefined;
  const detail = shared.map((name) => `${name}=true`).join(', ');
  return { reason: 'host namespaces', detail };
}

function hostPathVolumes({ spec }: PodLike): Finding | undefined {
  const volumes = (spec.volumes ?? []).filter(({ hostPath }) => hostPath !== undefined);
  if (volumes.length === 0) return undefined;
  const names = quoted(volumes.map(({ name }) => name));
  const detail = `${plural(volumes, 'volume', 'volumes')} ${names}`;
  return { reason: 'hostPath volumes', detail };
}

function hostPorts(pod: PodLike): Finding | undefined {
  const portsOf = ({ ports = [] }: Container) =>
    ports.flatMap(({ hostPort = 0 }) => (hostPort === 0 ? [] : [String(hostPort)]));
  return usesOfHost(pod, portsOf, {
    reason: 'hostPort',
    words: ['hostPort', 'hostPorts'],
    text: (ports) => ports.join(', '),
  });
}

function hostProbes(pod: PodLike): Finding | undefined {
  const hostsOf = ({ livenessProbe, readinessProbe, startupProbe, lifecycle }: Container) =>
    [livenessProbe, readinessProbe, startupProbe, lifecycle?.postStart, lifecycle?.preStop]
      .flatMap((handler) => [handler?.httpGet?.host ?? '', handler?.tcpSocket?.host ?? ''])
      .filter((host) => host !== '');
  return usesOfHost(pod, hostsOf, {
    reason: 'probe or lifecycle host',
    words: ['probe or lifecycle host', 'probe or lifecycle hosts'],
    text: quoted,
  });
}

type Wording = {
  readonly reason: string;
  readonly words: readonly [string, string];
  readonly text: (values: readonly string[]) => string;
};

/** `container "a" uses hostPort 80`. */
function usesOfHost(
  pod: PodLike,
  usesOf: (container: Container) => readonly string[],
  { reason, words, text }: Wording,
): Finding | undefined {
  const names = badContainers(pod, (container) => usesOf(container).length > 0);
  if (names.length === 0) return undefined;
  const uses = distinct(containersOf(pod).flatMap(usesOf));
  const verb = plural(names, 'uses', 'use');
  return {
    reason,
    detail: `${containersText(names)} ${verb} ${plural(uses, ...words)} ${text(uses)}`,
  };
}

function privileged(pod: PodLike): Finding | undefined {
  const names = badContainers(pod, ({ securityContext }) => securityContext?.privileged === true);
  if (names.length === 0) return undefined;
  const detail = `${containersText(names)} must not set securityContext.privileged=true`;
  return { reason: 'privileged', detail };
}

export function procMount(pod: PodLike): Finding | undefined {
  const isBad = (mount: string | undefined) => mount !== undefined && mount !== 'Default';
  const names = badContainers(pod, ({ securityContext }) => isBad(securityContext?.procMount));
  if (names.length === 0) return undefined;
  const mounts = quoted(valuesOf(pod, (context) => [context.procMount]).filter(isBad));
  const detail = `${containersText(names)} must not set securityContext.procMount to ${mounts}`;
  return { reason: 'procMount', detail };
}

function seLinux(pod: PodLike, allowed: readonly string[]): Finding | undefined {
  const isBad = ({ type = '', user = '', role = '' }: SELinuxOptions) =>
    !allowed.includes(type) || user !== '' || role !== '';
  const setters = settersText(pod, ({ seLinuxOptions }) => isBad(seLinuxOptions ?? {}));
  if (setters === undefined) return undefined;
  const set = (field: keyof SELinuxOptions) =>
    valuesOf(pod, ({ seLinuxOptions }) => [seLinuxOptions?.[field]]).filter((one) => one !== '');
  const types = set('type').filter((type) => !allowed.includes(type));
  const faults = [
    ...(types.length === 0 ? [] : [`${plural(types, 'type', 'types')} ${quoted(types)}`]),
    ...(set('user').length === 0 ? [] : ['user may not be set']),
    ...(set('role').length === 0 ? [] : ['role may not be set']),
  ];
  const detail = `${setters} set forbidden securityContext.seLinuxOptions: ${faults.join('; ')}`;
  return { reason: 'seLinuxOptions', detail };
}

/** Before 1.19, seccomp profiles were annotations. */
function seccompAnnotations(pod: PodLike): Finding | undefined {
  const annotations = pod.metadata?.annotations ?? {};
  const names = [SECCOMP_POD, ...badContainers(pod, () => true).map((one) => SECCOMP_PREFIX + one)];
  const bad = names.flatMap((name) => {
    const profile = annotations[name];
    if (profile === undefined || profile === 'docker/default') return [];
    const confined = profile !== '' && isOldProfile(profile);
    return confined ? [] : [`${name}=${JSON.stringify(profile)}`];
  });
  if (bad.length === 0) return undefined;
  const what = plural(bad, 'annotation', 'annotations');
  return { reason: 'seccompProfile', detail: `forbidden ${what} ${distinct(bad).join(', ')}` };
}

/** Unconfined profiles; also the first half of the restricted check. */
export function seccomp(pod: PodLike): Finding | undefined {
  const setters = settersText(pod, ({ seccompProfile }) => !confines(seccompProfile?.type));
  if (setters === undefined) return undefined;
  const types = valuesOf(pod, ({ seccompProfile }) => [seccompProfile?.type]);
  const bad = quoted(types.filter((type) => !confines(type)));
  const detail = `${setters} must not set securityContext.seccompProfile.type to ${bad}`;
  return { reason: 'seccompProfile', detail };
}

function sysctls({ spec }: PodLike, allowed: readonly string[]): Finding | undefined {
  const names = (spec.securityContext?.sysctls ?? []).map(({ name }) => name);
  const bad = names.filter((name) => !allowed.includes(name));
  return bad.length === 0 ? undefined : { reason: 'forbidden sysctls', detail: bad.join(', ') };
}

function hostProcess(pod: PodLike): Finding | undefined {
  const setters = settersText(pod, ({ windowsOptions }) => windowsOptions?.hostProcess === true);
  if (setters === undefined) return undefined;
  const detail = `${setters} must not set securityContext.windowsOptions.hostProcess=true`;
  return { reason: 'hostProcess', detail };
}
