/**
 * Decides whether another program's firewall refuses a new connection for certain. A match that is
 * not understood may or may not hold, so it never leads to a false alarm. Pure.
 */

import { type AddressSpan, parseSpan } from '../../../../src/lib/address-span.ts';
import type { Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { IpFamily } from '../../../../src/lib/ip.ts';

/** The first packet of a connection from another machine or a pod, after DNAT. */
export type Packet = {
  readonly hook: 'input' | 'forward';
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
  /** The source: an address or a CIDR block, or any sender outside the blocks in `except`. */
  readonly from: string | { readonly except: readonly string[] };
  /** An address or a CIDR block. Default: unknown. */
  readonly to?: string;
  /** Whether DNAT has changed it. Default false. */
  readonly isTranslated?: boolean;
  /** Whether it comes and goes by devices of the pod network. Default: unknown. */
  readonly isBetweenPods?: true;
};

/** Holds if the field has one of the values. Ports may be ranges: `80-90`. */
export type Match = {
  readonly field: 'source' | 'destination' | 'protocol' | 'port' | 'state' | 'device' | 'other';
  readonly values: readonly string[];
  readonly isNegated: boolean;
};

export type Rule = {
  readonly matches: readonly Match[];
  readonly action:
    | 'accept'
    | 'drop'
    | 'return'
    | { readonly chain: string; readonly isGoto: boolean };
};

/** A base chain, with the chains of its table. */
export type Firewall = {
  readonly program: 'ufw' | 'firewalld' | 'nft' | `${string}tables-${'nft' | 'legacy'}`;
  readonly family: IpFamily;
  /** The table's family and name, such as `inet filter`. */
  readonly table: string;
  readonly chain: string;
  readonly hook: Packet['hook'];
  readonly dropsByDefault: boolean;
  readonly chains: ReadonlyMap<string, readonly Rule[]>;
};

/** Whether a match holds; undefined if that cannot be determined. */
type Truth = boolean | undefined;
type Exits = { mayAccept: boolean; mayReturn: boolean };

/** Devices that carry no traffic of clients, nodes or pods. */
const OTHER_DEVICES = /^(lo$|docker|br-[0-9a-f]{12}$|podman)/;
/** Names and patterns that may stand for a pod's link, a bridge of pods or a tunnel. */
const POD_DEVICES = /^(veth|cni|skein)|[*+]$/;

const sortedSpans = new WeakMap<readonly string[], readonly AddressSpan[]>();

/** A connection between two pods of the range. */
export function betweenPods(cidr: string): Packet {
  return { hook: 'forward', protocol: 'tcp', port: 80, from: cidr, to: cidr, isBetweenPods: true };
}

/** True if no way through the firewall's rules accepts the packet. */
export function* refuses(firewall: Firewall, packet: Packet): Steps<boolean> {
  if (firewall.hook !== packet.hook) return false;
  const known = new Map<string, Exits>();
  function* walk(chain: string): Steps<Exits> {
    const exits = known.get(chain) ?? { mayAccept: false, mayReturn: false };
    if (known.has(chain)) return exits;
    known.set(chain, exits);
    for (const { matches, action } of firewall.chains.get(chain) ?? []) {
      yield;
      const truths = matches.map((match) => holds(match, packet));
      if (truths.includes(false)) continue;
      const isJump = typeof action === 'object' && !action.isGoto;
      const next =
        typeof action === 'object'
          ? yield* walk(action.chain)
          : { mayAccept: action === 'accept', mayReturn: action === 'return' };
      exits.mayAccept ||= next.mayAccept;
      exits.mayReturn ||= next.mayReturn && !isJump;
      if (truths.every(Boolean) && !(isJump && next.mayReturn)) return exits;
    }
    exits.mayReturn = true;
    return exits;
  }
  const { mayAccept, mayReturn } = yield* walk(firewall.chain);
  return !mayAccept && (firewall.dropsByDefault || !mayReturn);
}

function holds({ field, values, isNegated }: Match, packet: Packet): Truth {
  const truths = values.map((value) => hasValue(field, value, packet));
  if (truths.includes(true)) return !isNegated;
  return truths.includes(undefined) ? undefined : isNegated;
}

function hasValue(field: Match['field'], value: string, packet: Packet): Truth {
  // A named set, or the catch-all element of a set or map.
  if (value.startsWith('@') || value === '*') return undefined;
  const { from, to, protocol, port, isTranslated = false } = packet;
  switch (field) {
    case 'source':
      if (typeof from === 'string') return covers(value, from);
      return isWithin(value, from.except) ? false : undefined;
    case 'destination':
      return to === undefined ? undefined : covers(value, to);
    case 'protocol':
      return /^\d/.test(value) ? value === { tcp: '6', udp: '17' }[protocol] : value === protocol;
    case 'port': {
      const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(value) ?? [];
      return first === undefined ? undefined : Number(first) <= port && port <= Number(last);
    }
    case 'state':
      return value === 'new' || (value === 'dnat' && isTranslated);
    case 'device':
      if (packet.isBetweenPods && !POD_DEVICES.test(value)) return false;
      return OTHER_DEVICES.test(value) ? false : undefined;
    case 'other':
      return undefined;
  }
}

/** Whether the address range `outer` contains `inner`. Undefined if it contains only a part. */
function covers(outer: string, inner: string): Truth {
  const [a, b] = [parseSpan(outer), parseSpan(inner)];
  if (a === undefined || b === undefined) return undefined;
  if (a.family !== b.family || a.last < b.first || b.last < a.first) return false;
  return (a.first <= b.first && b.last <= a.last) || undefined;
}

/**
 * True if `blocks` together cover the address range `value`. nftables merges adjacent elements of a
 * set into one range, so covering a range may take several blocks.
 */
function isWithin(value: string, blocks: readonly string[]): boolean {
  const span = parseSpan(value);
  if (span === undefined) return false;
  const sorted =
    sortedSpans.get(blocks) ??
    blocks.flatMap((one) => parseSpan(one) ?? []).sort((a, b) => Number(a.first - b.first));
  sortedSpans.set(blocks, sorted);
  let next = span.first;
  for (const { family, first, last } of sorted)
    if (family === span.family && first <= next && next <= last) next = last + 1n;
  return next > span.last;
}
