/** The rules that find a fault's packets, and drop or mark them. Pure. */

import type { IpFamily } from '../../../../lib/ip.ts';
import { count, countingParts } from './counting.ts';
import { clearBit, setBit } from './diversion.ts';
import { type LocalPod, type Match, podsOn, type Side } from './placement.ts';
import {
  type Chain,
  NEIGHBOUR_DISCOVERY,
  SYNTAX,
  setOf,
  type Table,
  UNLESS_EXPIRED,
} from './tables.ts';

/** Where a rule runs. At `ingress` there is neither connection tracking nor NAT yet. */
type Hook = 'ingress' | keyof typeof HOOKS;

/** All these hooks run after DNAT and NetworkPolicies. Only `masqueraded` runs after source NAT. */
const HOOKS = {
  postrouting: 'postrouting priority 90',
  masqueraded: 'postrouting priority 110',
  input: 'input priority 90',
} as const;
const SENDER_HOOKS = ['postrouting', 'masqueraded', 'input'] as const;
/**
 * Marks a packet to be dropped at the pod's link. The bit is that of kube-proxy's KUBE-MARK-DROP.
 */
const DROP_MARK = '0x8000';
const FAMILIES = ['IPv4', 'IPv6'] as const;
const PREAMBLE = [UNLESS_EXPIRED, NEIGHBOUR_DISCOVERY];
const HAS_PORTS = 'meta l4proto { tcp, udp, sctp }';
const DRAWS = 1_000_000;
const FLOWS_MAX = 262_144;

const FIELDS = {
  sent: { pod: 'saddr', peer: 'daddr', port: 'dport', asClient: 'original' },
  received: { pod: 'daddr', peer: 'saddr', port: 'sport', asClient: 'reply' },
} as const;

/**
 * Returns the `inet` and `netdev` tables that drop `percent` of the matched packets, and count them
 * as `packetsDropped`.
 */
export function dropTables(matches: readonly Match[], percent: number): Table[] {
  const spared = `numgen random mod ${DRAWS} >= ${Math.round((percent / 100) * DRAWS)} accept`;
  const draw = percent < 100 ? [spared] : [];
  const counting = countingParts('packetsDropped', podsOn(matches, 'sent'));
  // Connection tracking keeps the choice of a Service's backend only if the first packet passes
  // postrouting. So only mark such a packet here, and drop it later at the pod's link.
  const later = `ct status & (dnat | confirmed) == dnat meta mark set meta mark | ${DROP_MARK} accept`;
  const base = (side: Side, hook: keyof typeof HOOKS): Chain =>
    hooked(side, hook, [...PREAMBLE, ...rulesOf(matches, { side, hook }, `goto lose_${side}`)]);
  const chains = [
    ...counting.chains,
    { name: 'lose_sent', rules: [...draw, count('sent'), 'drop'] },
    { name: 'lose_received', rules: [...draw, count('received'), later, 'drop'] },
    ...SENDER_HOOKS.map((hook) => base('sent', hook)),
    base('received', 'postrouting'),
  ];
  const links = podsOn(matches, 'received').map(({ link }, index) => ({
    name: `link_${index}`,
    hook: `egress device "${link}" priority -1`,
    rules: [`meta mark & ${DROP_MARK} != 0 drop`],
  }));
  return [
    { family: 'inet', objects: counting.objects, chains },
    { family: 'netdev', objects: [], chains: links },
  ];
}

/**
 * Returns the table that sets the bit of `slot` in the mark of matched packets, just before they
 * are diverted at their pod's link. It counts them as `marked`.
 */
export function markTable(matches: readonly Match[], slot: number): Table {
  const counting = countingParts('marked', podsOn(matches, 'sent'));
  const marking = (['sent', 'received'] as const).map((side) => ({
    name: `mark_${side}`,
    rules: [count(side), `${setBit(slot)} accept`],
  }));
  const received = [
    // Clear the bit first: another program may have used it earlier on the packet's path.
    ...eachFamily(podsOn(matches, 'received'), (ip, ips) => `${ip} daddr ${ips} ${clearBit(slot)}`),
    ...PREAMBLE,
    ...rulesOf(matches, { side: 'received', hook: 'postrouting' }, 'goto mark_received'),
  ];
  const tuple = (ip: string) => `${ip} saddr . ${ip} daddr . meta l4proto . th sport . th dport`;
  const sent = [
    ...PREAMBLE,
    ...rulesOf(matches, { side: 'sent', hook: 'ingress' }, 'goto mark_sent'),
    ...Object.values(SYNTAX).map(({ ip }) => `${tuple(ip)} @flows_${ip} goto mark_sent`),
  ];
  const links = podsOn(matches, 'sent').map(({ link }, index) => ({
    name: `link_${index}`,
    hook: `ingress device "${link}" priority -1`,
    rules: ['goto sent'],
  }));
  const objects = Object.values(SYNTAX).map(({ ip, type }) => {
    const key = `${type} . ${type} . inet_proto . inet_service . inet_service`;
    return `set flows_${ip} { type ${key}; flags dynamic, timeout; timeout 5m; size ${FLOWS_MAX}; }`;
  });
  const chains = [
    ...counting.chains,
    ...marking,
    hooked('received', 'postrouting', received),
    { name: 'sent', rules: sent },
    ...links,
    ...learningChains(matches.filter(({ peers }) => peers !== 'all')),
  ];
  const emptied = Object.values(SYNTAX).map(({ ip }) => `flows_${ip}`);
  return { family: 'inet', objects: [...objects, ...counting.objects], emptied, chains };
}

/**
 * Returns chains that record matched flows in the sets `flows_*`, with the addresses that they have
 * on the sender's link. There NAT has not happened yet, so only these sets identify a translated
 * flow.
 */
function learningChains(matches: readonly Match[]): Chain[] {
  const change = (verb: 'update' | 'delete'): string[] =>
    Object.values(SYNTAX).flatMap(({ ip }) =>
      ['original', 'reply'].flatMap((direction) => {
        const ct = `ct ${direction}`;
        const ports = `${ct} proto-src . ${ct} proto-dst`;
        const key = `${ct} ${ip} saddr . ${ct} ${ip} daddr . meta l4proto . ${ports}`;
        const when = `meta nfproto ${ip === 'ip' ? 'ipv4' : 'ipv6'} ct direction ${direction}`;
        return ['tcp', 'udp', 'sctp'].map(
          (protocol) => `${when} meta l4proto ${protocol} ${verb} @flows_${ip} { ${key} }`,
        );
      }),
    );
  // Forget a flow when a new connection reuses its ports, since that may get another backend.
  const forget = eachFamily(
    podsOn(matches, 'sent'),
    (ip, ips) => `${ip} saddr ${ips} ct state new goto forget`,
  );
  return [
    { name: 'learn', rules: change('update') },
    { name: 'forget', rules: change('delete') },
    ...SENDER_HOOKS.map((hook) =>
      hooked('sent', hook, [
        UNLESS_EXPIRED,
        ...rulesOf(matches, { side: 'sent', hook }, 'goto learn'),
        ...(hook === 'masqueraded' ? [] : forget),
      ]),
    ),
  ];
}

function hooked(side: Side, hook: keyof typeof HOOKS, rules: readonly string[]): Chain {
  return { name: `${side}_${hook}`, hook: HOOKS[hook], rules };
}

function eachFamily(
  pods: readonly LocalPod[],
  rule: (ip: string, ips: string) => string,
): string[] {
  return FAMILIES.flatMap((family) => {
    const ips = setOf(ipsOf(pods), family);
    return ips === undefined ? [] : [rule(SYNTAX[family].ip, ips)];
  });
}

const ipsOf = (pods: readonly LocalPod[]): string[] => pods.flatMap(({ ips }) => ips);

function rulesOf(
  matches: readonly Match[],
  { side, hook }: { readonly side: Side; readonly hook: Hook },
  action: string,
): string[] {
  return matches
    .filter((match) => match.side === side)
    .flatMap((match) => FAMILIES.flatMap((family) => conditionsOf(match, family, hook)))
    .map((condition) => `${condition} ${action}`);
}

function conditionsOf({ side, pods, peers, scope }: Match, family: IpFamily, hook: Hook): string[] {
  const { ip } = SYNTAX[family];
  const fields = FIELDS[side];
  const ips = setOf(ipsOf(pods), family);
  const isHiddenSender = scope === 'hidden' && side === 'sent';
  const runsHere = isHiddenSender
    ? hook === 'masqueraded' || hook === 'input'
    : hook !== 'masqueraded';
  if (ips === undefined || !runsHere) return [];
  const pod = `${ip} ${fields.pod} ${ips}`;
  if (peers === 'all') return [pod];
  const asClient = `${pod} ct direction ${fields.asClient}`;
  const own = {
    ingress: pod,
    input: pod,
    postrouting: scope === 'hidden' ? `${asClient} ct status snat` : pod,
    masqueraded: `ct direction original ct status snat ct original ${ip} saddr ${ips}`,
  }[hook];
  return [...Map.groupBy(peers, ({ port }) => port)].flatMap(([port, group]) => {
    const addresses = group.map(({ address }) => address);
    const set = setOf(addresses, family);
    if (set === undefined) return [];
    const at = (key: string) => (port === undefined ? '' : ` ${HAS_PORTS} ${key} ${port}`);
    const real = `${own} ${ip} ${fields.peer} ${set}${at(`th ${fields.port}`)}`;
    const dialled = `${asClient} ct original ${ip} daddr ${set}${at('ct original proto-dst')}`;
    return scope === 'named' && hook !== 'ingress' ? [real, dialled] : [real];
  });
}
