/** The further names of hosts: `server-alias` and `from-to-www-redirect`. */

import { HOST_PATHS_MAX, type Host } from './hosts.ts';
import type { ServedIngress } from './served-ingress.ts';
import { type IngressUses, twinOf } from './uses.ts';

export type OtherName = {
  readonly host: Host;
  readonly owner: ServedIngress;
  /** True if the name redirects to the host. Otherwise it is served with the host's rules. */
  readonly redirects: boolean;
};

/**
 * Returns the aliases and redirects by name. A host that any rule names takes precedence over them.
 * If two hosts want the same name, the older host gets it.
 */
export function otherNamesOf(
  hosts: ReadonlyMap<string, Host>,
  uses: IngressUses,
): ReadonlyMap<string, OtherName> {
  const names = new Map<string, OtherName>();
  /** The aliases of an Ingress belong to its first host. */
  const aliased = new Set<ServedIngress>();
  for (const host of hosts.values()) {
    if (host.name === '') continue;
    let paths = host.routes.size;
    for (const owner of host.ingresses) {
      const { 'server-alias': aliases = [], 'from-to-www-redirect': redirects } = owner.settings;
      const twin = redirects ? twinOf(host.name) : undefined;
      const mayUse = (name: string) => !uses.whyRefused(owner, { host: name });
      // No warning if the twin is taken: an Ingress often lists both names, to get a certificate
      // for both.
      if (twin !== undefined && mayUse(twin) && !hosts.has(twin) && !names.has(twin))
        names.set(twin, { host, owner, redirects: true });
      if (aliases.length === 0 || aliased.has(owner)) continue;
      aliased.add(owner);
      for (const alias of aliases) {
        const holder = hosts.get(alias) ?? names.get(alias)?.host;
        if (holder === host || !mayUse(alias)) continue;
        paths += host.routes.size;
        if (holder !== undefined)
          owner.warn('Conflict', `server-alias: ${alias} is already served`);
        else if (paths > HOST_PATHS_MAX)
          owner.warn(
            'TooLarge',
            `server-alias: ${host.name} has ${HOST_PATHS_MAX} paths with its aliases`,
          );
        else names.set(alias, { host, owner, redirects: false });
      }
    }
  }
  return names;
}
