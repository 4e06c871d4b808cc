/** The sysctls that a pod may set. Pure. */

import type { PodSpec } from '../../../../src/resources/generated/kinds.ts';

const SAFE = [
  'kernel.shm_rmid_forced',
  'net.ipv4.ip_local_port_range',
  'net.ipv4.tcp_syncookies',
  'net.ipv4.ping_group_range',
  'net.ipv4.ip_unprivileged_port_start',
  'net.ipv4.ip_local_reserved_ports',
  'net.ipv4.tcp_keepalive_time',
  'net.ipv4.tcp_fin_timeout',
  'net.ipv4.tcp_keepalive_intvl',
  'net.ipv4.tcp_keepalive_probes',
  'net.ipv4.tcp_rmem',
  'net.ipv4.tcp_wmem',
];
/** The sysctls that are isolated per IPC or network namespace. The kernel isolates no others. */
const OF_NAMESPACE = {
  IPC: /^(kernel\.(sem|(shm|msg)\*|shm(all|max|mni|_rmid_forced)|msg(max|mnb|mni))$|fs\.mqueue\.)/,
  Net: /^net\./,
} as const;

const normalSysctl = (name: string): string => name.replaceAll('/', '.');

/** True for a name, or a pattern that ends in `*`, that cannot reach beyond a pod. */
export const isNamespaced = (pattern: string): boolean =>
  namespaceOf(normalSysctl(pattern)) !== undefined;

/**
 * Why the pod may not set a sysctl; `unsafe` are the patterns of `--allowed-unsafe-sysctls`. In a host
 * namespace even a safe sysctl would change the node.
 */
export function sysctlProblem(
  spec: PodSpec,
  given: string,
  unsafe: readonly string[],
): string | undefined {
  const name = normalSysctl(given);
  const matches = (pattern: string) =>
    pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
  const namespace = namespaceOf(name);
  const isListed = SAFE.includes(name) || unsafe.map(normalSysctl).some(matches);
  if (namespace === undefined || !isListed) return 'not allowlisted';
  const ofHost = namespace === 'IPC' ? spec.hostIPC : spec.hostNetwork;
  return ofHost ? `not allowed with host ${namespace} enabled` : undefined;
}

function namespaceOf(name: string): keyof typeof OF_NAMESPACE | undefined {
  return (['IPC', 'Net'] as const).find((namespace) => OF_NAMESPACE[namespace].test(name));
}
