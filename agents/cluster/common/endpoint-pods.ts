/**
 * Common part of the Endpoints and EndpointSlice controllers: the pods of a Service, their ports,
 * and the watches that map changes to Services.
 */

import { keyOf, parseKey } from '../../../src/client/keys.ts';
import { OWN_KEY, type WatchOf } from '../../../src/client/reconciler.ts';
import type { Client } from '../../../src/client/types.ts';
import { canonicalIp, type IpFamily, ofFamily } from '../../../src/lib/ip.ts';
import { HEADLESS_LABEL } from '../../common/headless-label.ts';
import type { Pod, Service, ServicePort } from '../../common/kinds.ts';
import { isReadyButForItsNode } from '../../common/node-health.ts';
import { addLabelIndex, candidatePods, countCandidates } from './pod-index.ts';
import { isPodFinished, isPodReady } from './pods.ts';
import { addPlainSelectorIndex, matchesLabels, plainSelecting } from './selector-index.ts';

/** A change of a Service queues that Service's own key. */
export const serviceWatch: WatchOf<'Service'> = {
  kind: 'Service',
  keys: OWN_KEY,
};

/**
 * True if controllers manage the Service's endpoints: it has a selector and is not an ExternalName.
 */
export function isManaged(service: Service): boolean {
  const { selector, type } = service.spec;
  return type !== 'ExternalName' && selector !== undefined && Object.keys(selector).length > 0;
}

export function isHeadless(service: Service): boolean {
  return service.spec.clusterIP === 'None';
}

/** The labels for a Service's Endpoints and slices. The headless label follows the cluster IP. */
export function inheritedLabels(service: Service): Record<string, string> {
  const { [HEADLESS_LABEL]: _given, ...labels } = service.metadata.labels ?? {};
  return isHeadless(service) ? { ...labels, [HEADLESS_LABEL]: '' } : labels;
}

/** True when `service` selects `pod`. */
export function selects(service: Service, pod: Pod): boolean {
  return isManaged(service) && matchesLabels(service.spec.selector ?? {}, pod.metadata.labels);
}

/** True for a pod with an IP address; a terminating one only counts with `includeTerminating`. */
export function hasEndpoint(pod: Pod, includeTerminating: boolean): boolean {
  if (isPodFinished(pod) || !pod.status?.podIP) return false;
  return includeTerminating || pod.metadata.deletionTimestamp === undefined;
}

/**
 * Tracks the endpoints of one Service whose pods are not ready only because their node is out of
 * service. Such a pod may well work, for example from memory beside a hung disk. It serves while the
 * Service has no ready pod, since the alternative is a certain outage.
 */
export class LastResort<T> {
  readonly #endpoints: T[] = [];
  #hasReadyPod = false;

  /** Must be called for every endpoint of the Service. */
  add(pod: Pod, endpoint: T): void {
    if (pod.metadata.deletionTimestamp !== undefined) return;
    this.#hasReadyPod ||= isPodReady(pod);
    if (isReadyButForItsNode(pod)) this.#endpoints.push(endpoint);
  }

  /** The endpoints that count as ready although their pods are not. */
  needed(): readonly T[] {
    return this.#hasReadyPod ? [] : this.#endpoints;
  }
}

/** The pod's IP address of a family, if it has one. */
export function addressOf(pod: Pod, family: IpFamily): string | undefined {
  const listed = (pod.status?.podIPs ?? []).map(({ ip }) => ip);
  const single = pod.status?.podIP;
  const all = listed.length > 0 || single === undefined ? listed : [single];
  const address = ofFamily(all, family);
  return address && canonicalIp(address);
}

/**
 * The container port for a Service's targetPort in `pod`; undefined if a named one does not exist
 * there.
 */
export function targetPortOf(pod: Pod, port: ServicePort): number | undefined {
  const { targetPort = port.port, protocol = 'TCP' } = port;
  if (typeof targetPort === 'number') return targetPort === 0 ? port.port : targetPort;
  const sidecars = (pod.spec.initContainers ?? []).filter((c) => c.restartPolicy === 'Always');
  for (const container of [...pod.spec.containers, ...sidecars]) {
    for (const declared of container.ports ?? []) {
      const sameProtocol = (declared.protocol ?? 'TCP') === protocol;
      if (sameProtocol && declared.name === targetPort) return declared.containerPort;
    }
  }
  return /^\d+$/.test(targetPort) ? Number(targetPort) : undefined;
}

/** The pod's hostname in the DNS of a headless Service. */
export function hostnameOf(pod: Pod, service: Service): string | undefined {
  const { hostname, subdomain } = pod.spec;
  return hostname && subdomain === service.metadata.name ? hostname : undefined;
}

/** The reference from an endpoint to its pod. */
export function targetRefOf(pod: Pod) {
  const { namespace, name, uid } = pod.metadata;
  return { kind: 'Pod', namespace, name, uid };
}

/** The fields of a pod that endpoints depend on; undefined if the pod has no endpoint. */
function endpointFacts(pod: Pod): string | undefined {
  if (!hasEndpoint(pod, true)) return undefined;
  return JSON.stringify([
    pod.metadata.uid,
    pod.metadata.labels,
    pod.metadata.deletionTimestamp !== undefined,
    pod.status?.podIP,
    pod.status?.podIPs,
    isPodReady(pod),
    isReadyButForItsNode(pod),
    pod.spec.nodeName,
  ]);
}

/** A change of a pod queues the Services that select it before or after the change. */
export function podWatch(client: Client): WatchOf<'Pod'> {
  addLabelIndex(client.informer('Pod'));
  addPlainSelectorIndex(client.informer('Service'));
  return {
    kind: 'Pod',
    keys: (pod) => servicesOf(client, pod).map(keyOf),
    since: 'now',
    filter: (event) =>
      event.type === 'modified'
        ? endpointFacts(event.object) !== endpointFacts(event.previous)
        : hasEndpoint(event.object, true),
  };
}

/** A superset of the pods that a managed Service selects; the caller applies the selector. */
export function candidatesOf(client: Client, { metadata, spec }: Service): IteratorObject<Pod> {
  return candidatePods(client.informer('Pod'), metadata.namespace ?? '', spec.selector);
}

/** The approximate number of pods of the Service at `key`; 0 unless it is a managed one. */
export function countPodsOf(client: Client, key: string): number {
  const service = client.informer('Service').get(parseKey(key));
  if (!service || !isManaged(service)) return 0;
  const { metadata, spec } = service;
  return countCandidates(client.informer('Pod'), metadata.namespace ?? '', spec.selector ?? {});
}

/** The Services that select `pod`; needs the index of `podWatch`. */
export function servicesOf(client: Client, pod: Pod): readonly Service[] {
  return plainSelecting(client.informer('Service'), pod).filter(isManaged);
}
