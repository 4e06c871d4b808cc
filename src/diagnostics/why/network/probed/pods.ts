/** Tries the hop from nodes to the pods of a Service. */

import { isManaged, targetPortOf } from '../../../../../agents/cluster/common/endpoint-pods.ts';
import { podsOn } from '../../../../../agents/cluster/common/pod-index.ts';
import { isPodActive, isPodReady } from '../../../../../agents/cluster/common/pods.ts';
import { lacksPodNetwork } from '../../../../../agents/common/host-state.ts';
import { WIREGUARD_PORTS } from '../../../../../agents/node/network/encryption.ts';
import { VXLAN_PORT } from '../../../../../agents/node/network/links.ts';
import { validIps } from '../../../../../agents/node/policy/endpoint.ts';
import type { Steps } from '../../../../lib/event-loop/time-budget.ts';
import {
  cidrAddress,
  type IpFamily,
  joinHostPort,
  ofFamily,
  parseIp,
  parseRange,
} from '../../../../lib/ip.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import type { Pod, Service, ServicePort } from '../../../../resources/generated/kinds.ts';
import { isFailure } from '../../../traffic/observations.ts';
import { kubectl } from '../../common/commands.ts';
import { type Finding, isFault, msSince, PATIENCE_MS } from '../../common/diagnosis.ts';
import type { World } from '../../common/explainer.ts';
import { oncePerWorld } from '../../common/lookups.ts';
import { refOf, refTo, titleOf } from '../../common/refs.ts';
import { groupPods } from '../../common/selected-pods.ts';
import { sourceOf } from '../../common/source.ts';
import { PROBE_MISSED } from '../../unobserved.ts';
import { isBackendHidden } from '../backend.ts';
import { selectionOf } from '../endpoints.ts';
import {
  admits,
  FAILURES,
  isHollow,
  nameOf,
  nodeOf,
  notProbed,
  openFirewall,
  type PodPort,
  pending,
  podCidrOf,
  probersOf,
  reached,
  SETTLING_MS,
  silent,
  tunnelOf,
} from './hops.ts';

export type Targets = {
  readonly pods: readonly PodPort[];
  /** The nodes of all ready pods, in the sample or not. Default: none. */
  readonly hosts?: ReadonlySet<string | undefined>;
  /** What is left out, and why. */
  readonly notes: readonly Finding[];
};

/** By node, how many pods claim each address. */
const claimsOf = oncePerWorld(() => new Map<string, Map<string, number>>());

/** Samples the ready pods behind a port, spread over as many nodes as possible. */
export function* targetsOf(service: Service, used: ServicePort, world: World): Steps<Targets> {
  const title = titleOf(service);
  const none = (why: string) => ({ pods: [], notes: [notProbed(why)] });
  if (!isManaged(service) || service.spec.type === 'ExternalName')
    return none(`${title} selects no pods, and other endpoints are not probed`);
  if (isBackendHidden(service.metadata, world))
    return none(`you may not read the pods of ${title}`);
  const nodes = new Set<string | undefined>();
  const serves = (pod: Pod) =>
    isPodActive(pod) && isPodReady(pod) && targetPortOf(pod, used) !== undefined;
  const { ready, spread } = yield* groupPods(world, selectionOf(service), {
    ready: serves,
    spread: (pod) => serves(pod) && nodes.size < nodes.add(pod.spec.nodeName).size,
  });
  if (ready.count === 0)
    return { pods: [], notes: [pending(`${title} has no ready pod for port ${used.port}`)] };
  const sample = new Set([...spread.sample, ...ready.sample]);
  const pods: PodPort[] = [];
  const notes: Finding[] = [];
  if (sample.size < ready.count)
    notes.push(reached(`${sample.size} of the ${ready.count} ready pods of ${title} were tried`));
  for (const pod of sample) {
    const { nodeName: node = '' } = pod.spec;
    const address = ofFamily(ipsOf(pod), (service.spec.ipFamilies?.[0] ?? 'IPv4') as IpFamily);
    if (address !== undefined && (yield* ownsAddress(pod, address, world)))
      pods.push({ pod, node, address, port: targetPortOf(pod, used) ?? used.port });
    else
      notes.push(
        notProbed(
          `${titleOf(pod)} is not probed, because its IP address cannot be confirmed to belong to it`,
        ),
      );
  }
  return { pods, hosts: ready.nodes, notes };
}

/**
 * True if the address is verified to be the pod's. Whoever can write a pod's status must not be
 * able to direct probes to another machine, to the node or to another pod.
 */
export function* ownsAddress(pod: Pod, address: string, world: World): Steps<boolean> {
  const { nodeName: node = '', hostNetwork } = pod.spec;
  if (!ipsOf(pod).includes(address)) return false;
  if (isHollow(world, node)) return false;
  if (hostNetwork) return (world.traffic.cidrsOf(node) ?? []).map(cidrAddress).includes(address);
  const cidr = podCidrOf(world, node, address);
  if (cidr === undefined) return false;
  // The node has the first two addresses, and with WireGuard the last.
  const { first = 0n, size = 0n } = parseRange(cidr) ?? {};
  const offset = (parseIp(address) ?? 0n) - first;
  if (offset < 2n || offset >= size - 1n) return false;
  const claims = claimsOf(world).get(node) ?? new Map<string, number>();
  for (const other of claims.size === 0 ? podsOn(world.client.informer('Pod'), node) : []) {
    for (const ip of ipsOf(other)) claims.set(ip, (claims.get(ip) ?? 0) + 1);
    yield;
  }
  claimsOf(world).set(node, claims);
  return claims.get(address) === 1;
}

function ipsOf({ status }: Pod): string[] {
  const ips = status?.podIPs?.map(({ ip }) => ip) ?? [status?.podIP ?? ''];
  return validIps(ips);
}

/**
 * Returns one node other than the pod's, to stand for clients on other nodes. Returns none in a
 * single-node cluster.
 */
export function otherNodeFor({ node }: PodPort, world: World): string[] {
  const isFit = (name: string) => name !== node && !lacksPodNetwork(nodeOf(world, name) ?? {});
  const other = probersOf(world).find(isFit);
  return other === undefined ? [] : [other];
}

/** Tries a pod from its own node, which no NetworkPolicy keeps out, and from the nodes `senders`. */
export function* tryPod(
  target: PodPort,
  senders: readonly string[],
  world: World,
): Steps<Finding[]> {
  const { pod, node } = target;
  const own = tryFromOwnNode(target, world);
  const others: Finding[] = [];
  // A hostNetwork pod is not probed from other nodes. Only its node vouches for the address, which
  // may belong to another machine at another site.
  for (const from of pod.spec.hostNetwork ? [] : senders)
    if (from !== node) others.push(yield* tryFromNode(target, from, world));
  const readyMs = msSince(world, findCondition(pod, 'Ready')?.lastTransitionTime);
  // A missed probe of a new pod counts as pending. During a rollout there is always some pod that
  // became ready after the probes were sent.
  const unlessNew = (finding: Finding) =>
    finding.reason === PROBE_MISSED && readyMs < SETTLING_MS
      ? pending(`${titleOf(pod)} has just started`)
      : finding;
  if (!isFault(own)) return [own, ...others].map(unlessNew);
  // Without a readiness probe a pod is ready before it listens.
  const isEarly = readyMs < (own.reason === 'NotListening' ? PATIENCE_MS : SETTLING_MS);
  return [isEarly ? pending(`${own.cause}; it has just started`) : own];
}

function tryFromOwnNode({ pod, node, address, port }: PodPort, world: World): Finding {
  const outcome = world.traffic.outcomeOf({ kind: 'port', from: node, to: node, address, port });
  if (outcome === undefined) return silent(world, node);
  if (outcome === 'open') return reached(`${titleOf(pod)} listens on port ${port}`);
  const fault = { severity: 'error', culprit: sourceOf(pod, world) } as const;
  const command = kubectl('logs', refOf(pod));
  if (outcome === 'refused') {
    const text = `Have it listen on port ${port} of all addresses, not only of localhost, or correct the Service's targetPort`;
    const cause = `${titleOf(pod)} is ready, but does not listen on port ${port}`;
    return { ...fault, reason: 'NotListening', cause, remedies: [{ text, command }] };
  }
  return {
    ...fault,
    reason: 'PodNotAnswering',
    cause: `a connection to ${titleOf(pod)} at ${joinHostPort(address, port)} ${FAILURES[outcome]}, even from its own node`,
    remedies: [
      { text: 'See whether it hangs or is overloaded', command },
      openFirewall(world, node),
    ],
  };
}

function* tryFromNode(target: PodPort, from: string, world: World): Steps<Finding> {
  const { pod, node: to, address, port } = target;
  const { traffic } = world;
  const [sender, receiver] = [nameOf(world, from), nameOf(world, to)];
  const isAdmitted = yield* admits(world, target, { node: from });
  const direct = isAdmitted
    ? traffic.outcomeOf({ kind: 'port', from, to, address, port })
    : undefined;
  // Test the tunnel itself at the API's port, which every firewall has to open to the pod network.
  // Even a refusal shows that the tunnel works.
  const tunnel = traffic.outcomeOf({
    kind: 'port',
    from,
    to,
    address: tunnelOf(world, to, address) ?? address,
    port: traffic.nodes.get(to)?.apiPort ?? 0,
  });
  if (direct === 'open') return reached(`${sender} reaches ${titleOf(pod)} on port ${port}`);
  // Only the pod's own node can tell the pod's refusal from a firewall's.
  const own = traffic.outcomeOf({ kind: 'port', from: to, to, address, port });
  if (direct === 'refused' && own === undefined) return silent(world, to);
  if (tunnel === undefined || (isAdmitted && direct === undefined)) return silent(world, from);
  const culprit = refTo('Node', undefined, to);
  const fault = { severity: 'error', reason: 'PodUnreachable', culprit } as const;
  if (tunnel === 'timeout' || tunnel === 'unreachable') {
    // The node's machine may be off. Without a quorum its pods stay ready, but the other nodes send
    // them no traffic, so this is not reported as a fault.
    if (traffic.nodes.get(to)?.isConnected === false) return silent(world, to);
    const text = `Admit UDP ${VXLAN_PORT} between the nodes, or with NAT or encryption UDP ${WIREGUARD_PORTS.join(' and ')}. To see which of these the nodes use`;
    return {
      ...fault,
      cause: `${sender} does not reach ${titleOf(pod)}: the pod network carries nothing to ${receiver}`,
      remedies: [{ text, command: 'skein status --paths' }, openFirewall(world, to, from)],
    };
  }
  if (!isFailure(direct))
    return reached(
      `${sender} reaches the node of ${titleOf(pod)}; NetworkPolicies keep it from the pod`,
    );
  return {
    ...fault,
    cause: `a connection from ${sender} to ${titleOf(pod)} on port ${port} ${FAILURES[direct]}: the pod network reaches ${receiver}, which does not forward it to the pod`,
    remedies: [openFirewall(world, to)],
  };
}
