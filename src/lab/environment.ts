/** The environment variables of programs on a lab's hosts. Pure. */

/** The home of root on a host. The machine's /root has the settings of its own Docker and kubectl. */
export const HOST_HOME = '/var/root';

const SYSTEM_PATH = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin'];
/** Variables that lead to the machine's daemons, its login session or its own node. */
const OF_THE_MACHINE =
  /^(CONTAINERD|DBUS|DOCKER|SUDO|XDG)_|^(NOTIFY_SOCKET|TMPDIR|SKEIN_(CONFIG|DATA_DIR))$/;

/** Returns the whole environment of a lab's daemons: as under systemd, they inherit next to nothing. */
export function daemonEnvironment(machine: NodeJS.ProcessEnv): Record<string, string> {
  const path = [...(machine['PATH']?.split(':') ?? []), ...SYSTEM_PATH];
  return { PATH: [...new Set(path)].join(':'), HOME: HOST_HOME, LANG: 'C.UTF-8' };
}

/**
 * Returns the arguments of `env` for a command that a user runs on a host. The command keeps the
 * user's variables, except those that refer to the machine's own daemons, session or proxies.
 */
export function commandEnvironment(machine: NodeJS.ProcessEnv): string[] {
  const dropped = Object.keys(machine).filter(
    (name) => OF_THE_MACHINE.test(name) || isProxyVariable(name),
  );
  return [
    ...dropped.map((name) => `--unset=${name}`),
    `HOME=${HOST_HOME}`,
    // The lab writes one kubeconfig for all hosts, so a node need not write its own.
    'SKEIN_WRITE_KUBECONFIG=false',
  ];
}

/** True for HTTP_PROXY, HTTPS_PROXY, ALL_PROXY and NO_PROXY, in upper or lower case. */
export function isProxyVariable(name: string): boolean {
  return /^(https?|all|no)_proxy$/i.test(name);
}
