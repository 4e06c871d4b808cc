/** The default OCI runtime of the hosts' Docker daemons. Pure. */

/** The runtime that a lab is asked for. `auto`: crun where it works, else runc. */
export type RuntimeChoice = 'auto' | 'crun' | 'runc';

/** The runtime of one host. `why` tells why crun was wanted but is not used. */
export type HostRuntime =
  | { readonly name: 'crun'; readonly path: string }
  | { readonly name: 'runc'; readonly why?: string };

/** Returns a line for each runtime in use, such as `runtime: crun on node1, node2`. */
export function describeRuntimes(runtimes: Readonly<Record<string, HostRuntime>> = {}): string[] {
  const whyOf = (runtime?: HostRuntime) =>
    runtime?.name === 'runc' && runtime.why ? `, because ${runtime.why}` : '';
  const hosts = Object.keys(runtimes).sort(new Intl.Collator('en', { numeric: true }).compare);
  const groups = Map.groupBy(hosts, (host) => `${runtimes[host]?.name}${whyOf(runtimes[host])}`);
  return [...groups.values()].map((group) => {
    const runtime = runtimes[group[0] ?? ''];
    return `runtime: ${runtime?.name} on ${group.join(', ')}${whyOf(runtime)}`;
  });
}
