/** Which loopback address of the relay stands for which servers of a zone. Pure. */

import { joinHostPort } from '../../../../src/lib/ip.ts';
import { RESOLVER_PORT } from '../../common/resolver-address.ts';
import type { Upstream } from '../unbound-config.ts';

/** Unbound chooses among the groups. The relay asks the servers of a group in their order. */
export type RelayedZone = readonly [zone: string, groups: readonly (readonly Upstream[])[]];

export type Route = {
  readonly listener: Upstream;
  readonly servers: readonly Upstream[];
  /** The zones that have this group of servers. */
  readonly zones: Set<string>;
};

/** The number of listener addresses in 127.53.0.0/24. Unbound asks any further servers directly. */
const ROUTES_MAX = 254;

/** The stub domains, and `.` if the order of its servers matters. */
export function relayedZones(
  forwards: ReadonlyMap<string, readonly Upstream[]>,
  sequentialZones: ReadonlySet<string>,
): RelayedZone[] {
  return [...forwards].flatMap(([zone, servers]): RelayedZone[] => {
    if (sequentialZones.has(zone) && servers.length > 1) return [[zone, [servers]]];
    return zone === '.' ? [] : [[zone, servers.map((server) => [server])]];
  });
}

/** The key of a group's route. */
export const routeKey = (servers: readonly Upstream[]): string =>
  servers.map(({ address, port }) => joinHostPort(address, port)).join();

/** One route for each group, so that Unbound still chooses among them and notices a silent one. */
export function routesOf(zones: readonly RelayedZone[]): Map<string, Route> {
  const routes = new Map<string, Route>();
  for (const [zone, groups] of zones) {
    for (const servers of groups) {
      const key = routeKey(servers);
      if (!routes.has(key) && routes.size < ROUTES_MAX) {
        const listener = { address: `127.53.0.${routes.size + 1}`, port: RESOLVER_PORT };
        routes.set(key, { listener, servers, zones: new Set() });
      }
      routes.get(key)?.zones.add(zone);
    }
  }
  return routes;
}
