/**
 * What the checks of entries and of pods share: node lookups, NetworkPolicy checks, and the
 * findings for a hop.
 */

import { lacksPodNetwork } from '../../../../../agents/common/host-state.ts';
import { nodeAliases, podEndpoint } from '../../../../../agents/node/policy/endpoint.ts';
import { proxyUidOf } from '../../../../../agents/node/policy/ingress-proxy.ts';
import { decideConnection } from '../../../../../agents/node/policy/verdict.ts';
import type { Remedy } from '../../../../contracts/diagnostics.ts';
import type { Steps } from '../../../../lib/event-loop/time-budget.ts';
import { cidrAddress, familyOf, ofFamily } from '../../../../lib/ip.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import type { Node, Pod } from '../../../../resources/generated/kinds.ts';
import { predatesProbes } from '../../../traffic/observations.ts';
import { type Finding, fine, msSince, unknown } from '../../common/diagnosis.ts';
import type { World } from '../../common/explainer.ts';
import { oncePerWorld } from '../../common/lookups.ts';
import { refTo } from '../../common/refs.ts';
import { PROBE_MISSED } from '../../unobserved.ts';
import { policiesOf } from '../proxy-policies.ts';

/** A port of a ready pod, at an address that is verified to belong to the pod. */
export type PodPort = {
  readonly pod: Pod;
  readonly node: string;
  readonly address: string;
  readonly port: number;
};

/** The time in which nodes set up rules, routes and addresses for a new Service or pod. */
export const SETTLING_MS = 15_000;

export const FAILURES = {
  refused: 'is refused',
  unreachable: 'finds no route',
  timeout: 'gets no answer',
} as const;

/** A hop that works. Like all findings of hops, its cause is a clause. */
export const reached = (clause: string): Finding => fine('Reached', clause);
/** The finding for a hop that is never probed, however often the user asks. */
export const notProbed = (clause: string): Finding => unknown('NotProbed', clause);
/** A hop that is not set up yet. */
export const pending = (clause: string): Finding => unknown('Pending', clause);

/** The finding of a probe without an outcome. */
export function silent(world: World, node: string): Finding {
  const clause = `${nameOf(world, node)} has made no probe`;
  if (predatesProbes(world.traffic.nodes.get(node)))
    return notProbed(`${clause} (it runs an older release)`);
  if (world.traffic.isBeyondLimit(node))
    return notProbed(
      'the cluster has too many network paths to probe them all at once; run skein why for this object alone',
    );
  return unknown(PROBE_MISSED, `${clause} (it is down or busy, or the time ran out)`);
}

/** Returns `node a`, or just `a node` if the user may not get that Node. */
export function nameOf(world: World, node: string): string {
  return world.mayRead(refTo('Node', undefined, node)) ? `node ${node}` : 'a node';
}

/** The remedy for a firewall on one of the nodes. */
export function openFirewall(world: World, ...nodes: readonly string[]): Remedy {
  const names = [...new Set(nodes.map((node) => nameOf(world, node)))].join(' and on ');
  return { text: `Get the commands that open the firewall, on ${names}`, command: 'skein doctor' };
}

export function nodeOf({ client }: World, name: string): Node | undefined {
  return client.informer('Node').get({ name });
}

/**
 * True for a simulated ("hollow") worker of a lab. Its addresses and those of its pods lead
 * nowhere.
 */
export function isHollow(world: World, name: string): boolean {
  return Boolean(nodeOf(world, name)?.metadata.labels?.['skein.io/hollow']);
}

/** A node's podCIDR of the family of `address`. */
export function podCidrOf(world: World, node: string, address: string): string | undefined {
  return ofFamily(nodeOf(world, node)?.spec?.podCIDRs ?? [], familyOf(address));
}

/** A node's address in the pod network, of the family of `address`. */
export function tunnelOf(world: World, node: string, address: string): string | undefined {
  const cidr = podCidrOf(world, node, address);
  return cidr && cidrAddress(cidr);
}

/** The nodes that can probe: connected and trusted, sorted by the cost of asking them. */
export const probersOf = oncePerWorld((world): string[] => {
  const usable = [...world.traffic.nodes].flatMap(([name, { isConnected, isMetered, role }]) => {
    const cost = 2 * Number(isMetered) + Number(role !== 'replica');
    return isConnected && role !== 'untrusted-worker' && !isHollow(world, name)
      ? { name, cost }
      : [];
  });
  return usable
    .sort((a, b) => a.cost - b.cost || (a.name < b.name ? -1 : 1))
    .map((one) => one.name);
});

/** The probers at which to check what every node offers: unmetered, and ready for some time. */
export const settledNodesOf = oncePerWorld((world): string[] =>
  probersOf(world).filter((name) => {
    const node = nodeOf(world, name);
    if (!node || lacksPodNetwork(node)) return false;
    const { status, lastTransitionTime } = findCondition(node, 'Ready') ?? {};
    const readyMs = msSince(world, lastTransitionTime ?? node.metadata.creationTimestamp);
    return status === 'True' && readyMs >= SETTLING_MS && !world.traffic.nodes.get(name)?.isMetered;
  }),
);

/**
 * True if the NetworkPolicies admit a sender to the pod. Without `client`, the sender is the node's
 * own probe, which policies treat as the node's ingress proxy. With `client`, it is a client of
 * that address that has entered through the node.
 */
export function* admits(
  world: World,
  { pod, address, port }: PodPort,
  sender: { readonly node: string; readonly client?: string },
): Steps<boolean> {
  const { asWritten, forMarked } = yield* policiesOf(pod.metadata.namespace ?? '', world);
  const node = nodeOf(world, sender.node);
  if (asWritten.length === 0 || node === undefined) return node !== undefined;
  const from = { ip: sender.client ?? tunnelOf(world, sender.node, address) ?? '' };
  const to = { ip: address, endpoint: podEndpoint(pod) };
  const isMarked = sender.client === undefined && proxyUidOf(node) !== undefined;
  const input = { policies: isMarked ? forMarked : asWritten, aliases: nodeAliases(node) };
  yield;
  return decideConnection({ from, to, protocol: 'TCP', port }, 'ingress', input).kind !== 'denied';
}
