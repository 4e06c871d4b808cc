/**
 * Computes the changes to a Service's EndpointSlices with as few writes as possible. An endpoint
 * stays in its slice; new ones fill slices that are written anyway or have room. Pure.
 */

import { collect, type Steps } from '../../../src/lib/event-loop/time-budget.ts';
import type { IpFamily } from '../../../src/lib/ip.ts';
import type {
  DiscoveryEndpointPort,
  Endpoint,
  EndpointSlice,
  Node,
  Pod,
  Service,
} from '../../common/kinds.ts';
import { controllerReference } from '../../common/owners.ts';
import { canonicalJson } from '../../common/writes.ts';
import {
  addressOf,
  hasEndpoint,
  hostnameOf,
  inheritedLabels,
  LastResort,
  selects,
  targetPortOf,
  targetRefOf,
} from '../common/endpoint-pods.ts';
import { isPodReady } from '../common/pods.ts';
import { addHints } from './hints.ts';

export const SERVICE_LABEL = 'kubernetes.io/service-name';
export const MANAGED_BY_LABEL = 'endpointslice.kubernetes.io/managed-by';
export const CONTROLLER = 'endpointslice-controller.k8s.io';

/** Maximum of endpoints per slice. */
const SLICE_MAX = 100;

type Group = { readonly ports: DiscoveryEndpointPort[]; readonly endpoints: Map<string, Endpoint> };

type Draft = {
  readonly slice: EndpointSlice;
  readonly kept: Endpoint[];
  readonly differs: boolean;
};

export type SliceInputs = {
  readonly service: Service;
  /** Candidate pods. Pods that the Service does not select are ignored. */
  readonly pods: Iterable<Pod>;
  /** The Service's existing slices that this controller manages. */
  readonly present: readonly EndpointSlice[];
  readonly hasNode: (node: string) => boolean;
  readonly zoneOf: (node: string) => string | undefined;
  /** Called only for `topology-mode: Auto`. */
  readonly nodes: () => readonly Node[];
};

type SliceWrites = {
  readonly create: readonly EndpointSlice[];
  readonly update: readonly EndpointSlice[];
  readonly delete: readonly EndpointSlice[];
};

export type SliceDecision = SliceWrites & {
  /** Why `topology-mode: Auto` sets no hints, for each family that has none. */
  readonly hintProblems: readonly string[];
};

/** Compares the slices with the desired endpoints. */
export function* decideSlices(inputs: SliceInputs): Steps<SliceDecision> {
  const create: EndpointSlice[] = [];
  const update: EndpointSlice[] = [];
  const doomed: EndpointSlice[] = [];
  const hintProblems: string[] = [];
  const families = familiesOf(inputs.service);
  for (const slice of inputs.present) {
    if (!families.includes(slice.addressType as IpFamily)) doomed.push(slice);
  }
  for (const [family, groups] of yield* groupEndpoints(inputs, families)) {
    const endpoints = [...groups.values()].flatMap((group) => [...group.endpoints.values()]);
    const problem = addHints(inputs.service, endpoints, inputs.nodes);
    if (problem !== undefined) hintProblems.push(`${family}: ${problem}`);
    const present = inputs.present.filter((slice) => slice.addressType === family);
    const left = Map.groupBy(present, (slice) => canonicalJson(slice.ports ?? []));
    for (const [key, group] of groups) {
      const outcome = yield* fill(inputs.service, family, group, left.get(key) ?? []);
      left.delete(key);
      create.push(...outcome.create);
      update.push(...outcome.update);
      doomed.push(...outcome.delete);
    }
    doomed.push(...[...left.values()].flat());
  }
  return { create, update, delete: doomed, hintProblems };
}

function familiesOf(service: Service): IpFamily[] {
  const listed = (service.spec.ipFamilies ?? []).filter(isFamily);
  return listed.length > 0 ? listed : ['IPv4'];
}

function isFamily(text: string): text is IpFamily {
  return text === 'IPv4' || text === 'IPv6';
}

/** Endpoints by family and ports; a Service without endpoints keeps one empty slice. */
function* groupEndpoints(
  inputs: SliceInputs,
  families: readonly IpFamily[],
): Steps<Map<IpFamily, Map<string, Group>>> {
  const { service, pods } = inputs;
  const byFamily = new Map(families.map((family) => [family, new Map<string, Group>()]));
  const lastResort = new LastResort<Endpoint>();
  for (const pod of pods) {
    yield;
    if (!selects(service, pod)) continue;
    // A pod outlives its deleted Node until it is collected, and its address may be reused.
    const isStranded = !inputs.hasNode(pod.spec.nodeName ?? '');
    if (isStranded && !service.spec.publishNotReadyAddresses) continue;
    for (const [family, groups] of byFamily) {
      const ip = addressOf(pod, family);
      if (ip === undefined || !hasEndpoint(pod, true)) continue;
      const ports = portsOf(service, pod);
      const key = canonicalJson(ports);
      const group: Group = groups.get(key) ?? { ports, endpoints: new Map() };
      const endpoint = endpointOf(inputs, pod, ip);
      group.endpoints.set(pod.metadata.uid ?? '', endpoint);
      lastResort.add(pod, endpoint);
      groups.set(key, group);
    }
  }
  for (const endpoint of lastResort.needed()) {
    endpoint.conditions = { ...endpoint.conditions, ready: true, serving: true };
  }
  for (const groups of byFamily.values()) {
    if (groups.size === 0) groups.set('[]', { ports: [], endpoints: new Map() });
  }
  return byFamily;
}

function portsOf(service: Service, pod: Pod): DiscoveryEndpointPort[] {
  const ports: DiscoveryEndpointPort[] = [];
  for (const port of service.spec.ports ?? []) {
    const number = targetPortOf(pod, port);
    if (number === undefined) continue;
    ports.push({
      name: port.name ?? '',
      port: number,
      protocol: port.protocol ?? 'TCP',
      ...(port.appProtocol === undefined ? {} : { appProtocol: port.appProtocol }),
    });
  }
  return ports;
}

function endpointOf({ service, zoneOf }: SliceInputs, pod: Pod, ip: string): Endpoint {
  const serving = isPodReady(pod);
  const terminating = pod.metadata.deletionTimestamp !== undefined;
  const publishAll = service.spec.publishNotReadyAddresses === true;
  const hostname = hostnameOf(pod, service);
  const { nodeName } = pod.spec;
  const zone = nodeName === undefined ? undefined : zoneOf(nodeName);
  return {
    addresses: [ip],
    conditions: { ready: publishAll || (serving && !terminating), serving, terminating },
    ...(hostname === undefined ? {} : { hostname }),
    ...(nodeName === undefined ? {} : { nodeName }),
    targetRef: targetRefOf(pod),
    ...(zone === undefined ? {} : { zone }),
  };
}

function* fill(
  service: Service,
  family: IpFamily,
  group: Group,
  own: readonly EndpointSlice[],
): Steps<SliceWrites> {
  const { endpoints: waiting } = group;
  const drafts = yield* collect(own.values().map((slice) => draftOf(slice, waiting)));
  // New endpoints go to slices that are written anyway first, then to the fullest ones with room.
  const byNeed = [...drafts].sort(
    (a, b) => Number(b.differs) - Number(a.differs) || b.kept.length - a.kept.length,
  );
  for (const draft of byNeed) {
    for (const [uid, endpoint] of waiting) {
      if (draft.kept.length >= SLICE_MAX) break;
      draft.kept.push(endpoint);
      waiting.delete(uid);
    }
  }
  const fresh: Endpoint[][] = [];
  const rest = [...waiting.values()];
  for (let at = 0; at < rest.length; at += SLICE_MAX) fresh.push(rest.slice(at, at + SLICE_MAX));
  if (own.length === 0 && fresh.length === 0) fresh.push([]);
  const full = drafts.filter(({ kept }) => kept.length > 0);
  // The last empty slice is kept: it means that the Service has no endpoints.
  const spare = full.length === 0 && fresh.length === 0 ? drafts.slice(0, 1) : [];
  const staying = new Map([...full, ...spare].map(({ slice, kept }) => [slice, kept]));
  const update: EndpointSlice[] = [];
  for (const [slice, kept] of staying) {
    const next = withEndpoints(service, slice, kept);
    if (comparedFields(next) !== comparedFields(slice)) update.push(next);
    yield;
  }
  return {
    create: fresh.map((endpoints) => newSlice(service, family, group.ports, endpoints)),
    update,
    delete: own.filter((slice) => !staying.has(slice)),
  };
}

/**
 * Drafts the slice's next content: its endpoints that are still wanted, in their new state. Removes
 * those endpoints from `waiting`.
 */
function draftOf(slice: EndpointSlice, waiting: Map<string, Endpoint>): Draft {
  const kept: Endpoint[] = [];
  for (const endpoint of slice.endpoints ?? []) {
    const uid = endpoint.targetRef?.uid ?? '';
    const wanted = waiting.get(uid);
    if (!wanted) continue;
    waiting.delete(uid);
    kept.push(wanted);
  }
  return { slice, kept, differs: canonicalJson(slice.endpoints ?? []) !== canonicalJson(kept) };
}

function newSlice(
  service: Service,
  family: IpFamily,
  ports: DiscoveryEndpointPort[],
  endpoints: Endpoint[],
): EndpointSlice {
  const { name, namespace } = service.metadata;
  return {
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    metadata: {
      name: '',
      generateName: `${name}-`,
      ...(namespace === undefined ? {} : { namespace }),
      labels: labelsOf(service),
      ownerReferences: [controllerReference(service, 'v1', 'Service')],
    },
    addressType: family,
    endpoints,
    ports,
  };
}

function withEndpoints(
  service: Service,
  slice: EndpointSlice,
  endpoints: Endpoint[],
): EndpointSlice {
  const ownerReferences = [controllerReference(service, 'v1', 'Service')];
  const metadata = { ...slice.metadata, labels: labelsOf(service), ownerReferences };
  return { ...slice, metadata, endpoints };
}

function labelsOf(service: Service): Record<string, string> {
  return {
    ...inheritedLabels(service),
    [SERVICE_LABEL]: service.metadata.name,
    [MANAGED_BY_LABEL]: CONTROLLER,
  };
}

function comparedFields({ endpoints = [], metadata }: EndpointSlice): string {
  return canonicalJson([endpoints, metadata.labels ?? {}, metadata.ownerReferences ?? []]);
}
