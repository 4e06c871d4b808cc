/** The Endpoints object of a Service. Pure. */

import type { Steps } from '../../../src/lib/event-loop/time-budget.ts';
import type {
  EndpointAddress,
  EndpointPort,
  EndpointSubset,
  Endpoints,
  Pod,
  Service,
} from '../../common/kinds.ts';
import { canonicalJson } from '../../common/writes.ts';
import {
  addressOf,
  hasEndpoint,
  hostnameOf,
  inheritedLabels,
  isHeadless,
  LastResort,
  selects,
  targetPortOf,
  targetRefOf,
} from '../common/endpoint-pods.ts';
import { isPodReady } from '../common/pods.ts';

/**
 * Maximum of addresses in one Endpoints object; it is truncated beyond that, with an annotation.
 */
const ADDRESSES_MAX = 1000;
const OVER_CAPACITY = 'endpoints.kubernetes.io/over-capacity';

/**
 * Label that distinguishes this controller's objects from those that users create for Services
 * without a selector.
 */
const MANAGED_BY = 'endpoints.kubernetes.io/managed-by';
const CONTROLLER = 'endpoint-controller';

type Member = { readonly address: EndpointAddress; readonly ready: boolean };

/** The Endpoints for `service` and those of `pods` that it selects. */
export function* decideEndpoints(service: Service, pods: Iterable<Pod>): Steps<Endpoints> {
  const { name, namespace } = service.metadata;
  const subsets = yield* decideSubsets(service, pods);
  const truncated = truncate(subsets);
  return {
    apiVersion: 'v1',
    kind: 'Endpoints',
    metadata: {
      name,
      ...(namespace === undefined ? {} : { namespace }),
      labels: { ...inheritedLabels(service), [MANAGED_BY]: CONTROLLER },
      ...(truncated ? { annotations: { [OVER_CAPACITY]: 'truncated' } } : {}),
    },
    ...(subsets.length === 0 ? {} : { subsets }),
  };
}

/** The object to write, or undefined if `present` is equal already. */
export function decideWrite(
  present: Endpoints | undefined,
  wanted: Endpoints,
): Endpoints | undefined {
  if (!present) return wanted;
  const { [OVER_CAPACITY]: _old, ...others } = present.metadata.annotations ?? {};
  const annotations = { ...others, ...wanted.metadata.annotations };
  const facts = ({ subsets = [], metadata }: Endpoints) =>
    canonicalJson([subsets, metadata.labels ?? {}, metadata.annotations ?? {}]);
  const next: Endpoints = {
    ...wanted,
    metadata: { ...present.metadata, labels: wanted.metadata.labels ?? {}, annotations },
  };
  return facts(next) === facts(present) ? undefined : next;
}

/** True for an object that this controller created, and so may delete with its Service. */
export function isOurs(endpoints: Endpoints): boolean {
  return endpoints.metadata.labels?.[MANAGED_BY] === CONTROLLER;
}

function* decideSubsets(service: Service, pods: Iterable<Pod>): Steps<EndpointSubset[]> {
  const publishAll = service.spec.publishNotReadyAddresses === true;
  const family = service.spec.ipFamilies?.[0] === 'IPv6' ? 'IPv6' : 'IPv4';
  // Pods with the same port numbers share a subset: a named port may have different numbers in
  // different pods.
  const groups = new Map<string, { ports: EndpointPort[]; members: Member[] }>();
  const lastResort = new LastResort<{ ready: boolean }>();
  for (const pod of pods) {
    yield;
    const ip = addressOf(pod, family);
    if (ip === undefined || !selects(service, pod) || !hasEndpoint(pod, publishAll)) continue;
    const ports = portsOf(service, pod);
    if (ports === undefined) continue;
    const key = canonicalJson(ports);
    const group = groups.get(key) ?? { ports, members: [] };
    const member = { address: addressFor(service, pod, ip), ready: publishAll || isPodReady(pod) };
    group.members.push(member);
    lastResort.add(pod, member);
    groups.set(key, group);
  }
  for (const member of lastResort.needed()) member.ready = true;
  return [...groups].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, group]) => subsetOf(group));
}

/**
 * Undefined if the pod has none of the Service's ports. A headless Service may have no ports at
 * all.
 */
function portsOf(service: Service, pod: Pod): EndpointPort[] | undefined {
  const declared = service.spec.ports ?? [];
  if (declared.length === 0) return isHeadless(service) ? [] : undefined;
  const ports: EndpointPort[] = [];
  for (const port of declared) {
    const number = targetPortOf(pod, port);
    if (number === undefined) continue;
    ports.push({
      ...(port.name === undefined ? {} : { name: port.name }),
      port: number,
      protocol: port.protocol ?? 'TCP',
      ...(port.appProtocol === undefined ? {} : { appProtocol: port.appProtocol }),
    });
  }
  return ports.length === 0 ? undefined : ports;
}

function addressFor(service: Service, pod: Pod, ip: string): EndpointAddress {
  const hostname = hostnameOf(pod, service);
  const { nodeName } = pod.spec;
  return {
    ...(hostname === undefined ? {} : { hostname }),
    ip,
    ...(nodeName === undefined ? {} : { nodeName }),
    targetRef: targetRefOf(pod),
  };
}

function subsetOf(group: { ports: EndpointPort[]; members: Member[] }): EndpointSubset {
  const members = group.members.sort((a, b) => (a.address.ip < b.address.ip ? -1 : 1));
  const addresses = members.filter(({ ready }) => ready).map(({ address }) => address);
  const waiting = members.filter(({ ready }) => !ready).map(({ address }) => address);
  return {
    ...(addresses.length === 0 ? {} : { addresses }),
    ...(waiting.length === 0 ? {} : { notReadyAddresses: waiting }),
    ...(group.ports.length === 0 ? {} : { ports: group.ports }),
  };
}

/**
 * Truncates the subsets to the limit, ready addresses first; returns true if something was removed.
 */
function truncate(subsets: EndpointSubset[]): boolean {
  let left = ADDRESSES_MAX;
  let cut = false;
  for (const field of ['addresses', 'notReadyAddresses'] as const) {
    for (const subset of subsets) {
      const list = subset[field] ?? [];
      if (list.length > left) {
        subset[field] = list.slice(0, left);
        cut = true;
      }
      left -= Math.min(left, list.length);
    }
  }
  return cut;
}
