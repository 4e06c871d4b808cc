/** The lookups of `skein why connection`, over one reading of the local replica. */

import { podEndpoint } from '../../../agents/node/policy/endpoint.ts';
import type { Client, KindMap, KindName } from '../../client/types.ts';
import { collect, type Steps } from '../../lib/event-loop/time-budget.ts';
import { canonicalIp } from '../../lib/ip.ts';
import type { EndpointSlice, Node, Pod, Service } from '../../resources/generated/kinds.ts';

export type ClusterView = {
  readonly client: Client;
  readonly nodes: readonly Node[];
  readonly services: readonly Service[];
  /** Pods of the pod network by each of their IPs. */
  readonly podsByIp: ReadonlyMap<string, Pod>;
  /** Throws 403 unless the user may learn of the namespace's pods, Services and policies. */
  readonly reveal: (namespace: string | undefined) => void;
  readonly slicesOf: (service: Service) => readonly EndpointSlice[];
};

/** Reads the view; yields after each object. */
export function* readClusterView(
  client: Client,
  reveal: ClusterView['reveal'],
): Generator<void, ClusterView> {
  const podsByIp = new Map<string, Pod>();
  for (const pod of yield* readAll(client, 'Pod')) {
    for (const ip of podEndpoint(pod).ips) podsByIp.set(ip, pod);
    yield;
  }
  const slices = yield* readAll(client, 'EndpointSlice');
  return {
    client,
    reveal,
    podsByIp,
    nodes: yield* readAll(client, 'Node'),
    services: yield* readAll(client, 'Service'),
    slicesOf: ({ metadata: { namespace, name } }) =>
      slices.filter(
        ({ metadata }) =>
          metadata.namespace === namespace &&
          metadata.labels?.['kubernetes.io/service-name'] === name,
      ),
  };
}

/** All objects of a kind; yields after each. */
export function readAll<K extends KindName>(client: Client, kind: K): Steps<KindMap[K][]> {
  return collect(client.informer(kind).scan());
}

/** The IPs of a node. */
export function nodeIps(node: Node | undefined): string[] {
  const addresses = node?.status?.addresses?.filter(({ type }) => type.endsWith('IP')) ?? [];
  return addresses.map(({ address }) => canonicalIp(address));
}

/** The node that a pod is bound to. */
export function nodeOf({ nodes }: ClusterView, pod: Pod): Node | undefined {
  return nodes.find(({ metadata }) => metadata.name === pod.spec.nodeName);
}

/** The IPs of a pod; on the host's network, those of its node. */
export function podIps(view: ClusterView, pod: Pod): readonly string[] {
  return pod.spec.hostNetwork ? nodeIps(nodeOf(view, pod)) : podEndpoint(pod).ips;
}
