/** Which loopback address of the relay stands for which server of a stub domain. Pure. */

import { joinHostPort } from '../../../../src/lib/ip.ts';
import { RESOLVER_PORT } from '../../common/resolver-address.ts';
import type { Upstream } from '../unbound-config.ts';

export type StubDomain = readonly [zone: string, servers: readonly Upstream[]];

export type Route = {
  readonly listener: Upstream;
  readonly server: Upstream;
  /** The stub domains that have this server. */
  readonly zones: Set<string>;
};

/** Further servers are asked directly. */
const ROUTES_MAX = 254;

/** The key of a server's route. */
export const routeKey = ({ address, port }: Upstream): string => joinHostPort(address, port);

/** One route for each server, so that Unbound still chooses among them and notices a silent one. */
export function routesOf(stubs: readonly StubDomain[]): Map<string, Route> {
  const routes = new Map<string, Route>();
  for (const [zone, servers] of stubs) {
    for (const server of servers) {
      const key = routeKey(server);
      if (!routes.has(key) && routes.size < ROUTES_MAX) {
        const listener = { address: `127.53.0.${routes.size + 1}`, port: RESOLVER_PORT };
        routes.set(key, { listener, server, zones: new Set() });
      }
      routes.get(key)?.zones.add(zone);
    }
  }
  return routes;
}
