/** Tells a Service of the workers that it depends on, and that serve no load balancer. Pure. */

import { poolContains, poolSelects } from '../../common/address-pools.ts';
import type { Node, Service } from '../../common/kinds.ts';
import { nodesWithEndpoints } from '../../common/load-balancers.ts';
import { whyNotServing } from '../../common/node-role.ts';
import { type Assignment, familiesOf, type View } from './assignment.ts';

const NODES_SHOWN_MAX = 3;

/** Adds to the assignment's problem the pods and the addresses that get no traffic for that reason. */
export function withUnservingNodes(
  service: Service,
  assignment: Assignment,
  view: View,
): Assignment {
  const found = [...unreachedPods(service, view), ...unannouncedAddresses(assignment, view)];
  if (found.length === 0) return assignment;
  return { ...assignment, problem: [assignment.problem ?? [], found].flat().join(' ') };
}

function unreachedPods(service: Service, { nodes, slices }: View): string[] {
  if (service.spec.externalTrafficPolicy !== 'Local') return [];
  const hosts = familiesOf(service).map((family) => nodesWithEndpoints(slices, family));
  const reasons = reasonsOf(
    nodes.filter(({ metadata }) => hosts.some((names) => names.has(metadata.name))),
  );
  if (reasons.length === 0) return [];
  return [
    `With externalTrafficPolicy Local, pods get no traffic on nodes that serve no load balancer: ${describe(reasons)}. Move those pods, or use the policy Cluster.`,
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
