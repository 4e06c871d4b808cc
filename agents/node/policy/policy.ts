/** The meaning of a NetworkPolicy, shared by the kernel's rules and `skein why`. Pure. */

import { keyOf } from '../../../src/client/keys.ts';
import { type IpFamily, type IpRange, parseRange } from '../../../src/lib/ip.ts';
import {
  matchesSelector,
  requirementsOf,
  type Selector,
} from '../../../src/resources/common/labels.ts';
import type {
  IPBlock,
  NetworkPolicy,
  NetworkPolicyPeer,
  NetworkPolicyPort,
} from '../../../src/resources/generated/kinds.ts';
import type { Alias, Endpoint, Labels, NamedPort } from './endpoint.ts';
import { type Interval, intervalsContain, mergeIntervals, subtractIntervals } from './intervals.ts';

export const DIRECTIONS = ['ingress', 'egress'] as const;
export type Direction = (typeof DIRECTIONS)[number];

/**
 * Selects pods by their labels. `namespaces` is the name of one namespace, or a selector of
 * namespaces.
 */
export type PodPeer = { readonly namespaces: string | Selector; readonly pods: Selector };

export type Block = {
  readonly family: IpFamily;
  readonly whole: Interval;
  readonly except: readonly Interval[];
};

export type PortName = Omit<NamedPort, 'port'>;

export type Rule = {
  readonly peers: 'all' | { readonly pods: readonly PodPeer[]; readonly blocks: readonly Block[] };
  readonly ports:
    | 'all'
    | {
        /** By protocol. */
        readonly numbers: ReadonlyMap<string, readonly Interval[]>;
        readonly names: readonly PortName[];
      };
};

export type Policy = {
  /** `namespace/name`. */
  readonly key: string;
  readonly namespace: string;
  readonly pods: Selector;
  /** Undefined for a direction that is not in `policyTypes`. */
  readonly rules: Readonly<Record<Direction, readonly Rule[] | undefined>>;
};

const PORT_MAX = 65_535;

/** Parses a policy as the API stores it: defaulted and valid. */
export function parsePolicy(policy: NetworkPolicy): Policy {
  const { namespace = '' } = policy.metadata;
  const { podSelector = {}, policyTypes = [], ingress = [], egress = [] } = policy.spec ?? {};
  const parseRule = (
    peers: readonly NetworkPolicyPeer[] = [],
    ports: readonly NetworkPolicyPort[] = [],
  ): Rule => ({ peers: parsePeers(namespace, peers), ports: parsePorts(ports) });
  return {
    key: keyOf(policy),
    namespace,
    pods: requirementsOf(podSelector) ?? [],
    rules: {
      ingress: policyTypes.includes('Ingress')
        ? ingress.map(({ from, ports }) => parseRule(from, ports))
        : undefined,
      egress: policyTypes.includes('Egress')
        ? egress.map(({ to, ports }) => parseRule(to, ports))
        : undefined,
    },
  };
}

/**
 * True if the policy selects the pod, or might: a pod with unknown labels is isolated by every
 * policy of its namespace.
 */
export function isolates(policy: Policy, { namespace, labels }: Endpoint): boolean {
  if (namespace !== policy.namespace) return false;
  return labels === undefined || matchesSelector(policy.pods, labels);
}

/** True if the selector matches for certain: unknown labels match only the empty one. */
export function selects(selector: Selector, labels: Labels | undefined): boolean {
  return labels === undefined ? selector.length === 0 : matchesSelector(selector, labels);
}

/** True if one of `peers` selects the endpoint. */
export function isPeer(
  peers: readonly PodPeer[],
  { namespace, labels }: Endpoint,
  namespaceLabels: Labels | undefined,
): boolean {
  return peers.some(
    (peer) => coversNamespace(peer, namespace, namespaceLabels) && selects(peer.pods, labels),
  );
}

/** True if the peer may select pods of the namespace with this name and these labels. */
export function coversNamespace(
  { namespaces }: PodPeer,
  name: string,
  labels: Labels | undefined,
): boolean {
  return typeof namespaces === 'string' ? namespaces === name : selects(namespaces, labels);
}

/** The ports of a connection's destination that `names` stand for. */
export function resolvePorts(names: readonly PortName[], { ports }: Endpoint): NamedPort[] {
  return ports.filter((port) =>
    names.some(({ name, protocol }) => name === port.name && protocol === port.protocol),
  );
}

/**
 * The addresses of one family that the `ipBlock`s allow. If a block's `cidr` contains an alias's
 * `knownAs` address, the alias's real address is treated like `knownAs`: it is allowed, unless
 * `except` contains `knownAs`.
 */
export function blockIntervals(
  blocks: readonly Block[],
  family: IpFamily,
  aliases: readonly Alias[],
): Interval[] {
  const allowed = blocks
    .filter((block) => block.family === family)
    .flatMap(({ whole, except }) => {
      const holes = [...except];
      const added: Interval[] = [];
      for (const { family: own, address, knownAs } of aliases) {
        if (own !== family || !intervalsContain([whole], knownAs)) continue;
        (intervalsContain(except, knownAs) ? holes : added).push([address, address]);
      }
      return [...subtractIntervals(whole, holes), ...added];
    });
  return mergeIntervals(allowed);
}

function parsePeers(namespace: string, peers: readonly NetworkPolicyPeer[]): Rule['peers'] {
  if (peers.length === 0) return 'all';
  return {
    blocks: peers.flatMap(({ ipBlock }) => (ipBlock ? parseBlock(ipBlock) : [])),
    pods: peers.flatMap(({ ipBlock, namespaceSelector, podSelector = {} }) => {
      const namespaces = namespaceSelector ? requirementsOf(namespaceSelector) : namespace;
      const pods = requirementsOf(podSelector);
      return ipBlock || !namespaces || !pods ? [] : [{ namespaces, pods }];
    }),
  };
}

/** A block with a malformed part allows nothing. */
function parseBlock({ cidr = '', except = [] }: IPBlock): Block[] {
  const whole = parseRange(cidr);
  const holes = except.flatMap((part) => parseRange(part) ?? []);
  if (whole === undefined || holes.length < except.length) return [];
  return [{ family: whole.family, whole: intervalOf(whole), except: holes.map(intervalOf) }];
}

const intervalOf = ({ first, size }: IpRange): Interval => [first, first + size - 1n];

function parsePorts(ports: readonly NetworkPolicyPort[]): Rule['ports'] {
  if (ports.length === 0) return 'all';
  const numbers = new Map<string, Interval[]>();
  const names: PortName[] = [];
  for (const [protocol, group] of Map.groupBy(ports, (port) => port.protocol ?? 'TCP')) {
    const intervals: Interval[] = [];
    for (const { port, endPort } of group) {
      if (typeof port === 'string') names.push({ name: port, protocol });
      else intervals.push([BigInt(port ?? 0), BigInt(endPort ?? port ?? PORT_MAX)]);
    }
    if (intervals.length > 0) numbers.set(protocol, mergeIntervals(intervals));
  }
  return { numbers, names };
}
