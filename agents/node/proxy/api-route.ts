/**
 * The Service `kubernetes` as one node routes it. Its backends are Skein processes, so the rules
 * must not depend on this node's process, which is not there to change them after a crash. Pure.
 */

import { PROBE_MARK } from '../../../src/contracts/cluster-addresses.ts';
import { familyOf, joinHostPort } from '../../../src/lib/ip.ts';
import type { Flow, FlowEnd } from '../common/conntrack.ts';
import type { Fragment, NftTable } from '../common/nftables/table.ts';
import { SYNTAX } from './ruleset.ts';
import type { ServicePortModel } from './service-model.ts';

export type ApiRoute = {
  readonly frontend: FlowEnd;
  /** The replicas that may have connections, this node included. */
  readonly backends: readonly FlowEnd[];
  /** This node's own API, if it is a backend beside others, and its address is on this machine. */
  readonly own: FlowEnd | undefined;
};

/** This node's addresses: as the cluster knows them, and as its devices have them. */
export type OwnAddresses = {
  readonly advertised: readonly string[];
  readonly local: ReadonlySet<string>;
};

export const API_SERVICE_KEY = 'default/kubernetes';
export const OWN_API_TABLE: NftTable = { family: 'inet', name: 'skein-api' };

/**
 * Takes this node's own API out of the port's backends, unless it is the only one. Returns the
 * model for the proxy's table, and the whole route.
 */
export function splitApiRoute(
  model: ServicePortModel,
  { advertised, local }: OwnAddresses,
): { readonly model: ServicePortModel; readonly route: ApiRoute } {
  const { backends, clusterIps, port } = model;
  const others = backends.filter(({ ip }) => !local.has(ip) && !advertised.includes(ip));
  const route = { frontend: { ip: clusterIps[0] ?? '', port }, backends, own: undefined };
  if (others.length === 0) return { model, route };
  // Behind 1:1 NAT the advertised address is not local, and the router may not lead back here.
  const own = backends.find(({ ip }) => local.has(ip));
  return { model: { ...model, backends: others }, route: { ...route, own } };
}

/** The content of OWN_API_TABLE. Its hooks precede those of the proxy's table. */
export function ownApiFragment(frontend: FlowEnd, own: FlowEnd): Fragment {
  const { ip } = SYNTAX[familyOf(own.ip)];
  const target = joinHostPort(own.ip, own.port);
  const rule = `${ip} daddr ${frontend.ip} tcp dport ${frontend.port} dnat ${ip} to ${target}`;
  return {
    sets: [],
    elements: [],
    chains: [
      { name: 'prerouting', hook: 'type nat hook prerouting priority -105', rules: [rule] },
      {
        name: 'output',
        hook: 'type nat hook output priority -105',
        rules: [`meta mark != ${PROBE_MARK} ${rule}`],
      },
    ],
  };
}

/** True if `flow` goes through the Service to a replica that is no longer one of its backends. */
export function isStranded({ frontend, backends }: ApiRoute, { to, replyFrom }: Flow): boolean {
  return isSameEnd(to, frontend) && !backends.some((backend) => isSameEnd(backend, replyFrom));
}

/** True if a backend of `before` is none of `now`. */
export function hasLostBackend(before: ApiRoute, now: ApiRoute): boolean {
  return before.backends.some((one) => !now.backends.some((other) => isSameEnd(one, other)));
}

const isSameEnd = (a: FlowEnd, b: FlowEnd): boolean => a.ip === b.ip && a.port === b.port;
