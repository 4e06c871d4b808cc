/** Gives a Service the addresses of the nodes that can serve its ports. Pure. */

import { whyNoServiceAddress, whyNoServicePort } from '../../../src/contracts/cluster-addresses.ts';
import { familyOf, ofFamily } from '../../../src/lib/ip.ts';
import { jsonOrUndefined } from '../../../src/lib/json-or-undefined.ts';
import { SERVICELB_LABELS } from '../../../src/resources/foreign/balancer-settings.ts';
import { isHostUp, preferPodNetwork } from '../../common/host-state.ts';
import type { LoadBalancerIngress, Node, Service } from '../../common/kinds.ts';
import {
  type FreePorts,
  INDEPENDENT_PORTS_ANNOTATION,
  ingressIps,
  isExcluded,
  nodesWithEndpoints,
  PORTS_ANNOTATION,
  portKey,
  selectionOf,
} from '../../common/load-balancers.ts';
import { addressesOfNode } from '../../common/node-addresses.ts';
import { isLastResort, isUntrusted, isWorker } from '../../common/node-role.ts';
import {
  type Assignment,
  CLAIM,
  familiesOf,
  heldPorts,
  type Port,
  portsOf,
  type View,
} from './assignment.ts';

type Candidate = {
  readonly name: string;
  readonly ip: string;
  readonly free: FreePorts;
  /** The Service's policy is Local, and all its pods on this node are terminating. */
  readonly isDraining: boolean;
};

/**
 * The most workers whose addresses a Service gets, per family. Every node has rules for each pair
 * of address and endpoint, so the number of addresses must not grow with the cluster.
 */
const WORKERS_MAX = 32;
/** Reserved even without a listener: sshd may be restarting, or start after Skein. */
const SSH = 'TCP/22';
const REMEDY = 'Choose another port, or use an AddressPool.';
const CONFLICTS_SHOWN_MAX = 3;

/** Assigns addresses of nodes; only the `wanted` ones, if there are any. */
export function assignNodeAddresses(
  service: Service,
  wanted: readonly string[],
  view: View,
): Assignment {
  const ports = portsOf(service);
  const isIndependent = service.metadata.annotations?.[INDEPENDENT_PORTS_ANNOTATION] === 'true';
  const conflicts: string[] = [];
  /** The ports without a conflict; unless they are independent, all or none. */
  const available = (among: readonly Port[], conflictOf: (port: Port) => string | undefined) => {
    const found = among.map(conflictOf);
    conflicts.push(...found.flatMap((conflict) => conflict ?? []));
    const left = among.filter((_, index) => found[index] === undefined);
    return isIndependent || left.length === among.length ? left : [];
  };
  const heldAnywhere = heldPorts(service);
  const inCluster = available(ports, (port) =>
    conflictInCluster(heldAnywhere, portKey(port), view),
  );
  const usable = new Map<Candidate, LoadBalancerIngress>();
  for (const candidate of candidatesOf(service, wanted, view)) {
    const { name, ip, free } = candidate;
    if (wanted.length > 0 && !wanted.includes(ip)) continue;
    const held = heldPorts(service, ip);
    const here = available(inCluster, (port) => {
      const isHeld = held.has(portKey(port));
      const user = userOnNode(service, { ...candidate, port, isHeld }, view);
      return user && `Port ${portKey(port)} on ${name} is used by ${user}.`;
    });
    // Until the node has checked a new port, it goes on serving the former ones.
    const isChecked = here.every((port) => free[portKey(port)] === true);
    const granted = isChecked ? here : here.filter((port) => held.has(portKey(port)));
    if (granted.length > 0) usable.set(candidate, { ip, ipMode: 'VIP', ports: granted });
  }
  // A requested address stays, because its clients know no other.
  const ingress = wanted.length > 0 ? [...usable.values()] : preferReadyPods(usable);
  const problem = conflicts.length > 0 ? describe(conflicts) : undefined;
  if (ingress.length > 0) return { reason: 'NodeAddresses', ingress, problem };
  return { reason: problem === undefined ? 'WaitingForNodes' : 'PortConflict', ingress, problem };
}

/** Leaves out the draining nodes of each family that has another node. */
function preferReadyPods(
  usable: ReadonlyMap<Candidate, LoadBalancerIngress>,
): LoadBalancerIngress[] {
  const ready = [...usable.keys()].filter(({ isDraining }) => !isDraining);
  const served = new Set(ready.map(({ ip }) => familyOf(ip)));
  return [...usable].flatMap(([{ ip, isDraining }, ingress]) =>
    isDraining && served.has(familyOf(ip)) ? [] : [ingress],
  );
}

function describe(conflicts: readonly string[]): string {
  return [...[...new Set(conflicts)].slice(0, CONFLICTS_SHOWN_MAX), REMEDY].join(' ');
}

/** Messages do not name the other Service: it may be another tenant's. */
function conflictInCluster(
  held: ReadonlySet<string>,
  port: string,
  view: View,
): string | undefined {
  if (port === SSH) return `Port ${port} of the nodes is reserved for SSH.`;
  if (held.has(port)) return undefined;
  const isTaken = view.isClaimed(CLAIM.balancerPort(port)) || view.isClaimed(CLAIM.nodePort(port));
  return isTaken ? `Port ${port} of the nodes is used by another Service.` : undefined;
}

function userOnNode(
  service: Service,
  { name, ip, free, port, isHeld }: Candidate & { readonly port: Port; readonly isHeld: boolean },
  view: View,
): string | undefined {
  const key = portKey(port);
  if (whyNoServicePort(view.cluster, ip, port) !== undefined) return 'Skein';
  if (free[key] === false) return 'a program of the host';
  if (!isHeld && view.isClaimed(CLAIM.externalPort(ip, key))) return 'another Service';
  // As in the proxy, a newer pod does not displace a Service.
  const since = service.metadata.creationTimestamp ?? '';
  const hasPod = view
    .podsWithHostPort(key)
    .some(
      ({ spec, metadata }) =>
        spec.nodeName === name && (!isHeld || (metadata.creationTimestamp ?? '') < since),
    );
  return hasPod ? 'the hostPort of a pod' : undefined;
}

function candidatesOf(
  service: Service,
  wanted: readonly string[],
  { nodes, slices, cluster }: View,
): Candidate[] {
  const usable = selectedNodes(service, nodes)
    .filter((node) => isHostUp(node) && !isExcluded(node))
    .sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1));
  const preferred = new Set(wanted.length > 0 ? wanted : ingressIps(service));
  const isLocal = service.spec.externalTrafficPolicy === 'Local';
  return familiesOf(service).flatMap((family) => {
    const serving = nodesWithEndpoints(slices, family);
    const ready = nodesWithEndpoints(slices, family, 'ready');
    const candidates = usable.flatMap((node) => {
      const { name } = node.metadata;
      const ip = ofFamily(addressesOfNode(node), family);
      const free = freePortsOf(node);
      if (ip === undefined || free === undefined || (isLocal && !serving.has(name))) return [];
      const isDraining = isLocal && !ready.has(name);
      return whyNoServiceAddress(cluster, ip) === undefined
        ? [{ name, ip, free, isDraining, status: node.status, metadata: node.metadata }]
        : [];
    });
    const regular = candidates.filter((one) => wanted.includes(one.ip) || !isLastResort(one));
    const connected = preferPodNetwork(regular.length > 0 ? regular : candidates);
    const workers = connected
      .filter(isWorker)
      .sort((a, b) => Number(preferred.has(b.ip)) - Number(preferred.has(a.ip)))
      .slice(0, WORKERS_MAX);
    return connected.filter((one) => !isWorker(one) || workers.includes(one));
  });
}

/** As in k3s, the labels of ServiceLB's groups count only while some nodes are selected. */
function selectedNodes(service: Service, nodes: readonly Node[]): Node[] {
  // Ignore the labels of untrusted workers. Such a worker serves no load balancer, and by labelling
  // itself as selected it could exclude all other nodes.
  const selected = nodes.filter((node) => selectionOf(node) === 'true' && !isUntrusted(node));
  if (selected.length === 0)
    return nodes.filter(({ metadata }) => metadata.labels?.[SERVICELB_LABELS.select] !== 'false');
  const groupOf = ({ metadata }: Node | Service) => metadata.labels?.[SERVICELB_LABELS.group];
  const group = groupOf(service);
  // If no node is in a group, the Service's group label is a leftover and is ignored.
  if (!group || !nodes.some((node) => groupOf(node) && !isUntrusted(node))) return selected;
  return selected.filter((node) => groupOf(node) === group);
}

function freePortsOf({ metadata }: Node): FreePorts | undefined {
  const text = metadata.annotations?.[PORTS_ANNOTATION];
  // A damaged annotation counts as an empty report until the node rewrites it.
  return text === undefined ? undefined : { ...(jsonOrUndefined(text) as object) };
}
