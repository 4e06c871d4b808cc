/** Explains in a Service's status which nodes it depends on that do not serve it. Pure. */

import { poolContains, poolSelects } from '../../common/address-pools.ts';
import type { Node, Service } from '../../common/kinds.ts';
import { isExcluded, nodesWithEndpoints } from '../../common/load-balancers.ts';
import { addressesOfNode } from '../../common/node-addresses.ts';
import { isLastResort, whyNotServing } from '../../common/node-role.ts';
import { type Assignment, familiesOf, type View, wantedAddresses } from './assignment.ts';

const NODES_SHOWN_MAX = 3;

/**
 * Extends the assignment's `problem` with the pods and addresses that get no traffic because their
 * nodes do not serve the load balancer.
 */
export function withUnservingNodes(
  service: Service,
  assignment: Assignment,
  view: View,
): Assignment {
  const hosts = localHostsOf(service, view);
  const found = [
    ...unreachedPods(hosts),
    ...passedOverPods(service, hosts, assignment),
    ...unannouncedAddresses(assignment, view),
  ];
  if (found.length === 0) return assignment;
  return { ...assignment, problem: [assignment.problem ?? [], found].flat().join(' ') };
}

/**
 * With externalTrafficPolicy Local, the nodes that have endpoints of the Service. Their pods get
 * only the traffic that enters on the same node.
 */
function localHostsOf(service: Service, { nodes, slices }: View): Node[] {
  if (service.spec.externalTrafficPolicy !== 'Local') return [];
  const hosts = familiesOf(service).map((family) => nodesWithEndpoints(slices, family));
  return nodes.filter(({ metadata }) => hosts.some((names) => names.has(metadata.name)));
}

function unreachedPods(hosts: readonly Node[]): string[] {
  const reasons = reasonsOf(hosts);
  if (reasons.length === 0) return [];
  return [
    `With externalTrafficPolicy Local, pods get no traffic on nodes that serve no load balancer: ${describe(reasons)}. Move those pods, or use the policy Cluster.`,
  ];
}

/**
 * Describes pods on last-resort workers (behind NAT or metered) whose addresses were not assigned.
 * Says nothing for a pool address or a requested address, which is on only one node anyway.
 */
function passedOverPods(
  service: Service,
  hosts: readonly Node[],
  { reason, ingress }: Assignment,
): string[] {
  if (reason !== 'NodeAddresses' || wantedAddresses(service)?.length) return [];
  // Skip Services without a selector, such as ingress Services. Their endpoints are proxies, and an
  // unused proxy is no loss.
  if (Object.keys(service.spec.selector ?? {}).length === 0) return [];
  const names = hosts
    .filter((node) => isLastResort(node) && !isExcluded(node) && !whyNotServing(node))
    .filter((node) => !ingress.some(({ ip = '' }) => addressesOfNode(node).includes(ip)))
    .map(({ metadata }) => metadata.name);
  if (names.length === 0) return [];
  return [
    `With externalTrafficPolicy Local, pods get no traffic on workers behind NAT or on a metered link while other nodes serve: ${describe(names.sort())}. Move those pods, use the policy Cluster, or label all nodes that are to serve skein.io/load-balancer=true.`,
  ];
}

function unannouncedAddresses({ ingress }: Assignment, { nodes, pools }: View): string[] {
  return ingress.flatMap(({ ip = '' }) => {
    const own = pools.filter((pool) => poolContains(pool, ip));
    const selected = nodes.filter((node) => own.some((pool) => poolSelects(pool, node)));
    const reasons = reasonsOf(selected);
    if (selected.length === 0 || reasons.length < selected.length) return [];
    return `No node announces ${ip}: ${describe(reasons)}. Select other nodes in spec.nodeSelector of its AddressPool.`;
  });
}

const reasonsOf = (nodes: readonly Node[]): string[] =>
  nodes.flatMap((node) => whyNotServing(node) ?? []).sort();

function describe(reasons: readonly string[]): string {
  const shown = reasons.slice(0, NODES_SHOWN_MAX).join('; ');
  return reasons.length > NODES_SHOWN_MAX ? `${shown}; and others` : shown;
}
