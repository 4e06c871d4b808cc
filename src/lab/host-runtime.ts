/** The container runtime of each host, and the OCI runtime that it uses by default. Pure. */

import type { RuntimeName } from '../../agents/node/pods/ports.ts';
import { SkeinError } from '../lib/errors.ts';

export type { RuntimeName };

/** The hosts that do not run the machine's Docker with its defaults. Default none. */
export type LabDaemons = {
  /** The hosts that run containerd instead of Docker, each with the absolute path of that program. */
  readonly containerds?: Readonly<Record<string, string>> | undefined;
  /** By host, the absolute path of a `dockerd`; its folder also has containerd and the runtimes. */
  readonly dockerds?: Readonly<Record<string, string>> | undefined;
  /** Hosts that use the containerd image store; needs Docker 28 or newer. */
  readonly containerdStores?: readonly string[] | undefined;
};

/** The OCI runtime that a lab is asked for. `auto`: crun where it works, else runc. */
export type OciRuntimeChoice = 'auto' | 'crun' | 'runc';

/** The OCI runtime of one host. `why` tells why crun was wanted but is not used. */
export type OciRuntime =
  | { readonly name: 'crun'; readonly path: string }
  | { readonly name: 'runc'; readonly why?: string };

/** Values by host. The key `all` stands for the hosts that are not named. */
export type PerHost<T> = Readonly<Record<string, T>>;

/** The daemons that a lab is asked for. */
export type WantedDaemons = Pick<LabDaemons, 'dockerds' | 'containerdStores'> & {
  /** Default: Docker, or the runtimes of the lab that exists. */
  readonly runtimes?: PerHost<RuntimeName> | undefined;
  /** The absolute path of a `containerd`, for hosts that run containerd. Default: the machine's. */
  readonly containerds?: PerHost<string> | undefined;
};

/** `daemon` also names the process in a lab's state, and its log file. */
export const RUNTIMES = {
  docker: { title: 'Docker', daemon: 'dockerd', socket: '/run/docker.sock' },
  containerd: {
    title: 'containerd',
    daemon: 'containerd',
    socket: '/run/containerd/containerd.sock',
  },
} as const;

export function runtimeOf({ containerds }: LabDaemons, host: string): RuntimeName {
  return containerds?.[host] === undefined ? 'docker' : 'containerd';
}

export function daemonOf(daemons: LabDaemons, host: string): 'dockerd' | 'containerd' {
  return RUNTIMES[runtimeOf(daemons, host)].daemon;
}

/** Returns the value for `host`, or else that for all hosts. */
export function valueFor<T>(values: PerHost<T> | undefined, host: string): T | undefined {
  return values?.[host] ?? values?.['all'];
}

/**
 * Returns those of `hosts` that are to run containerd. Throws config-invalid if `wanted` names
 * another host, or has a setting that does not apply to a host's runtime.
 */
export function containerdHosts(wanted: WantedDaemons, hosts: readonly string[]): string[] {
  const { runtimes = {}, containerds = {}, dockerds = {}, containerdStores = [] } = wanted;
  const refuse = (text: string) => new SkeinError('config-invalid', text);
  const named = (values: PerHost<string>) => Object.keys(values).filter((key) => key !== 'all');
  const ofDocker = [...Object.keys(dockerds), ...containerdStores];
  for (const host of [...named(runtimes), ...named(containerds), ...ofDocker]) {
    if (!hosts.includes(host))
      throw refuse(`the hosts are node1 to ${hosts.at(-1)}, not "${host}"`);
  }
  const chosen = hosts.filter((host) => valueFor(runtimes, host) === 'containerd');
  for (const host of ofDocker.filter((one) => chosen.includes(one))) {
    const flag = host in dockerds ? '--dockerd' : '--containerd-store';
    throw refuse(`${flag}: ${host} runs no Docker; add --runtime ${host}=docker`);
  }
  for (const host of named(containerds).filter((one) => !chosen.includes(one))) {
    throw refuse(`--containerd: ${host} runs Docker; add --runtime ${host}=containerd`);
  }
  if ('all' in containerds && chosen.length === 0) {
    throw refuse('--containerd: all hosts run Docker; add --runtime containerd');
  }
  return chosen;
}

/** Returns a line for each combination in use, such as `runtime: Docker with crun on node1, node2`. */
export function describeRuntimes(
  hosts: readonly { readonly host: string; readonly runtime?: RuntimeName | undefined }[],
  ociRuntimes: Readonly<Record<string, OciRuntime>> = {},
): string[] {
  const described = hosts.flatMap(({ host, runtime }) => {
    const oci = ociRuntimes[host];
    if (!runtime || !oci) return [];
    const why = oci.name === 'runc' && oci.why ? `, because ${oci.why}` : '';
    return [{ host, what: `${RUNTIMES[runtime].title} with ${oci.name}`, why }];
  });
  return [...Map.groupBy(described, ({ what, why }) => what + why).values()].map(
    (group) =>
      `runtime: ${group[0]?.what} on ${group.map(({ host }) => host).join(', ')}${group[0]?.why}`,
  );
}
