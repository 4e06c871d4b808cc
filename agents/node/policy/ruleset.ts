/** The chains, sets and elements of policies and pods, as data. Pure. */

import { hash } from 'node:crypto';
import { familyOf, formatIp, type IpFamily } from '../../../src/lib/ip.ts';
import type { Fragment, NftElement } from '../common/nftables/table.ts';
import { proxyMatch, SYNTAX } from './base.ts';
import type { Alias, Endpoint, Labels } from './endpoint.ts';
import { selectsProxy } from './ingress-proxy.ts';
import type { Interval } from './intervals.ts';
import {
  blockIntervals,
  type Direction,
  type PodPeer,
  type Policy,
  type PortName,
  type Rule,
  resolvePorts,
} from './policy.ts';
import type { Connection } from './verdict.ts';

/** The addresses of the pods that `peers` select; with `ports`, their ports of those names. */
export type PeerSet = {
  /** Derived from the other fields, so that equal sets are shared. */
  readonly name: string;
  readonly peers: readonly PodPeer[];
  readonly ports: readonly PortName[] | undefined;
};

/** A fragment of one chain. */
export type Chain = { readonly name: string; readonly fragment: Fragment };

/** One direction of a policy, and the sets that its rules use. */
export type PolicyChain = Chain & { readonly policy: Policy; readonly sets: readonly PeerSet[] };

export type RuleContext = {
  readonly families: readonly IpFamily[];
  readonly aliases: readonly Alias[];
  /** See `selectsProxy`. */
  readonly controllerNamespaces: ReadonlyMap<string, Labels>;
};

/**
 * A longer policy key is shortened in the name of its chain. The kernel allows names of 255
 * characters.
 */
const NAME_CHARACTERS_MAX = 200;

/** The chain that accepts what one direction of a policy allows. */
export function policyChain(
  policy: Policy,
  direction: Direction,
  { families, aliases, controllerNamespaces }: RuleContext,
): PolicyChain {
  const sets: PeerSet[] = [];
  const rules = new Set<string>();
  const use = (peers: readonly PodPeer[], ports?: readonly PortName[]): string => {
    const name = `${ports ? 'ports' : 'peers'}/${digest(JSON.stringify([peers, ports]))}`;
    sets.push({ name, peers, ports });
    return name;
  };
  const field = direction === 'ingress' ? 'saddr' : 'daddr';
  const destinations = [{ namespaces: direction === 'ingress' ? policy.namespace : [], pods: [] }];
  for (const { peers, ports } of policy.rules[direction] ?? []) {
    const peerSet = peers !== 'all' && peers.pods.length > 0 && use(peers.pods);
    const portSet = ports !== 'all' && ports.names.length > 0 && use(destinations, ports.names);
    const admitsProxy =
      direction === 'ingress' && peers !== 'all' && selectsProxy(peers.pods, controllerNamespaces);
    for (const family of families) {
      const { ip, suffix } = SYNTAX[family];
      const blocks = peers === 'all' ? [] : blockIntervals(peers.blocks, family, aliases);
      const peerMatches = peers === 'all' ? [''] : [];
      if (peerSet) peerMatches.push(`${ip} ${field} @${peerSet}/${suffix} `);
      if (blocks.length > 0) {
        peerMatches.push(`${ip} ${field} ${listOf(blocks, (at) => formatIp(family, at))} `);
      }
      const portMatches = numberedPortMatches(ports);
      if (portSet) portMatches.push(`${ip} daddr . meta l4proto . th dport @${portSet}/${suffix} `);
      for (const peer of peerMatches) {
        for (const port of portMatches) rules.add(`${peer}${port}accept`);
      }
      for (const port of admitsProxy ? portMatches : []) {
        if (!/^(udp|sctp) /.test(port)) rules.add(`${proxyMatch(family)} ${port}accept`);
      }
    }
  }
  const { key } = policy;
  const short = key.length <= NAME_CHARACTERS_MAX ? key : `${key.slice(0, 100)}/${digest(key)}`;
  return { ...chainOf(`${direction}/${short}`, [...rules]), policy, sets };
}

/** The chain of the pods that are isolated and have exactly these policies. */
export function isolationChain(policies: readonly Chain[]): Chain {
  const jumps = policies.map(({ name }) => `jump ${name}`).sort();
  return chainOf(`isolated/${digest(jumps.join())}`, [...jumps, 'drop']);
}

/**
 * The elements of a local pod. `chains` has the directions in which it is isolated; `queries` are
 * the connections to the resolver that its policies allow.
 */
export function podFragment(
  { ips, local }: Endpoint,
  chains: ReadonlyMap<Direction, Chain>,
  queries: readonly Connection[],
): Fragment {
  const elements: NftElement[] = queries.map(({ from: { ip }, protocol }) => ({
    set: `dns${SYNTAX[familyOf(ip)].suffix}`,
    key: `${ip} . ${protocol.toLowerCase()}`,
  }));
  for (const ip of chains.size > 0 ? ips : []) {
    const { suffix } = SYNTAX[familyOf(ip)];
    elements.push({ set: `self${suffix}`, key: `${ip} . ${ip}` });
    for (const [direction, { name }] of chains) {
      elements.push({ set: `${direction}${suffix}`, key: ip, value: `goto ${name}` });
    }
  }
  if (local?.link !== undefined) {
    elements.push({ set: 'pod_links', key: local.link });
    if (chains.has('egress')) elements.push({ set: 'isolated_links', key: local.link });
  }
  return { sets: [], chains: [], elements };
}

/** The empty sets of a PeerSet, one for each family. */
export function setFragment({ name, ports }: PeerSet, families: readonly IpFamily[]): Fragment {
  const sets = families.map((family) => ({
    name: `${name}/${SYNTAX[family].suffix}`,
    definition: `{ type ${SYNTAX[family].type}${ports ? ' . inet_proto . inet_service' : ''}; }`,
  }));
  return { sets, chains: [], elements: [] };
}

/** The elements of one selected pod in a PeerSet; undefined if it has none. */
export function memberFragment(
  { name, ports }: PeerSet,
  endpoint: Endpoint,
  families: readonly IpFamily[],
): Fragment | undefined {
  const named = ports && resolvePorts(ports, endpoint);
  const tails = named?.map(({ protocol, port }) => ` . ${protocol.toLowerCase()} . ${port}`);
  const elements = endpoint.ips
    .filter((ip) => families.includes(familyOf(ip)))
    .flatMap((ip) => {
      const set = `${name}/${SYNTAX[familyOf(ip)].suffix}`;
      return [...new Set(tails ?? [''])].map((tail) => ({ set, key: `${ip}${tail}` }));
    });
  return elements.length === 0 ? undefined : { sets: [], chains: [], elements };
}

function numberedPortMatches(ports: Rule['ports']): string[] {
  if (ports === 'all') return [''];
  return [...ports.numbers].map(
    ([protocol, intervals]) => `${protocol.toLowerCase()} dport ${listOf(intervals, String)} `,
  );
}

function listOf(intervals: readonly Interval[], format: (value: bigint) => string): string {
  const texts = intervals.map(([first, last]) =>
    first === last ? format(first) : `${format(first)}-${format(last)}`,
  );
  return texts.length === 1 ? texts.join() : `{ ${texts.join(', ')} }`;
}

const chainOf = (name: string, rules: readonly string[]): Chain => ({
  name,
  fragment: { sets: [], chains: [{ name, rules }], elements: [] },
});

/** Long enough that no tenant can choose a selector that shares another's set. */
const digest = (text: string): string => hash('sha256', text).slice(0, 24);
