/** Decides one connection as the kernel's rules do, and names the policies that decide. Pure. */

import { familyOf, parseIp } from '../../../src/lib/ip.ts';
import { RESOLVER_ADDRESSES } from '../common/resolver-address.ts';
import { type Alias, type Endpoint, type Labels, RESOLVER } from './endpoint.ts';
import { intervalsContain } from './intervals.ts';
import {
  blockIntervals,
  type Direction,
  isolates,
  isPeer,
  type Policy,
  type Rule,
  resolvePorts,
  selects,
} from './policy.ts';

/** One end of a connection; without `endpoint` if the address belongs to no pod. */
export type Party = {
  readonly ip: string;
  readonly endpoint?: Endpoint | undefined;
  readonly namespaceLabels?: Labels | undefined;
};

/** A new connection, after DNAT. */
export type Connection = {
  readonly from: Party;
  readonly to: Party;
  readonly protocol: string;
  readonly port: number;
};

export type Verdict =
  | { readonly kind: 'not-isolated' }
  | { readonly kind: 'allowed'; readonly policy: string; readonly rule: number }
  | { readonly kind: 'denied'; readonly policies: readonly string[] };

export type VerdictInput = {
  readonly policies: readonly Policy[];
  readonly aliases: readonly Alias[];
};

/** The verdict at the sender (egress) or at the receiver (ingress). A connection needs both. */
export function decideConnection(
  connection: Connection,
  direction: Direction,
  { policies, aliases }: VerdictInput,
): Verdict {
  const { from, to } = connection;
  const [{ endpoint }, peer] = direction === 'egress' ? [from, to] : [to, from];
  if (endpoint === undefined || from.ip === to.ip) return { kind: 'not-isolated' };
  const isolating = policies.filter((one) => one.rules[direction] && isolates(one, endpoint));
  if (isolating.length === 0) return { kind: 'not-isolated' };
  for (const { key, pods, rules } of isolating) {
    if (!selects(pods, endpoint.labels)) continue;
    const rule = (rules[direction] ?? []).findIndex(
      (one) => allowsPort(one, connection) && allowsPeer(one, peer, aliases),
    );
    if (rule >= 0) return { kind: 'allowed', policy: key, rule };
  }
  return { kind: 'denied', policies: isolating.map(({ key }) => key) };
}

/**
 * The connections from `endpoint` to the resolver that a policy allows. `namespaceLabels` are the
 * labels of the resolver's namespace.
 */
export function allowedQueries(
  endpoint: Endpoint,
  namespaceLabels: Labels | undefined,
  input: VerdictInput,
): Connection[] {
  const queries = endpoint.ips.flatMap((ip) => {
    const to = { ip: RESOLVER_ADDRESSES[familyOf(ip)], endpoint: RESOLVER, namespaceLabels };
    return RESOLVER.ports.map(({ protocol, port }) => ({
      from: { ip, endpoint },
      to,
      protocol,
      port,
    }));
  });
  return queries.filter((query) => decideConnection(query, 'egress', input).kind === 'allowed');
}

function allowsPeer({ peers }: Rule, peer: Party, aliases: readonly Alias[]): boolean {
  if (peers === 'all') return true;
  if (peer.endpoint && isPeer(peers.pods, peer.endpoint, peer.namespaceLabels)) return true;
  const address = parseIp(peer.ip);
  const allowed = blockIntervals(peers.blocks, familyOf(peer.ip), aliases);
  return address !== undefined && intervalsContain(allowed, address);
}

function allowsPort({ ports }: Rule, { to, protocol, port }: Connection): boolean {
  if (ports === 'all') return true;
  if (intervalsContain(ports.numbers.get(protocol) ?? [], BigInt(port))) return true;
  const named = to.endpoint ? resolvePorts(ports.names, to.endpoint) : [];
  return named.some((one) => one.protocol === protocol && one.port === port);
}
