/**
 * The desired state of the table: watches Services, EndpointSlices and host ports, and turns those
 * that changed into fragments. The work is proportional to the changes, and runs in time slices.
 */

import type { Client, ObjectKey } from '../../../src/client/types.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import type { ClusterAddresses } from '../../../src/lib/cluster-addresses.ts';
import { inSlices } from '../../../src/lib/slices.ts';
import type { EndpointSlice, Pod, Service } from '../../../src/resources/generated/kinds.ts';
import { type Claimant, Claims } from './claims.ts';
import {
  claimsOfHostPorts,
  claimsOfService,
  type Finding,
  limitHostPorts,
  withoutReservedAddresses,
  withoutTakenAddresses,
} from './exposure.ts';
import {
  type Fragment,
  type HostPortRule,
  hostPortFragment,
  nodesFragment,
  serviceFragment,
} from './ruleset.ts';
import { modelService, placeOf, type ServicePortModel, type Viewpoint } from './service-model.ts';
import { endText, UdpRoutes, type UdpRoutesOptions } from './udp-routes.ts';

/** The sandbox of a pod that publishes host ports. */
export type HostPortOwner = {
  readonly containerId: string;
  readonly namespace: string;
  readonly name: string;
};

/** Called once per finding, and again when the object's findings change. */
export type ReportFinding = (
  kind: 'Service' | 'Pod',
  object: Service | Pod,
  finding: Finding,
) => void;

export type DesiredDeps = {
  readonly client: Client;
  readonly clock: Clock;
  readonly cluster: () => ClusterAddresses;
  /** Names and addresses of the nodes that this one cannot reach; the same set until they change. */
  readonly outOfReach: () => ReadonlySet<string>;
  readonly findPod: (key: ObjectKey) => Pod | undefined;
  readonly report: ReportFinding;
};

type HostPorts = {
  readonly owner: HostPortOwner;
  readonly podIp: string;
  readonly ports: readonly HostPortRule[];
};

const SERVICE_LABEL = 'kubernetes.io/service-name';
const INDEX = 'proxy-service';
/** The owner of the rules for the nodes' own ports. */
const NODES = 'nodes';

const keyText = ({ namespace, name }: ObjectKey): string => `${namespace}/${name}`;
const servicesOfSlice = ({ metadata }: EndpointSlice): readonly string[] => {
  const name = metadata.labels?.[SERVICE_LABEL];
  return name ? [`${metadata.namespace}/${name}`] : [];
};
const hostPortsId = (containerId: string): string => `host-ports ${containerId}`;

export class DesiredRules {
  readonly #deps: DesiredDeps;
  readonly #nodeName: string;
  readonly #claims = new Claims();
  /** Keys of Services, and ids of sandboxes, whose rules may be out of date. */
  readonly #dirty = new Set<string>();
  readonly #dirtyPods = new Set<string>();
  /** The routed ports of each service. */
  readonly #models = new Map<string, readonly ServicePortModel[]>();
  /** The nodes of each Service's endpoints; see `placeOf`. */
  readonly #places = new Map<string, ReadonlySet<string>>();
  /** Services with external IPs, which may turn out to be addresses of nodes. */
  readonly #external = new Set<string>();
  readonly #hostPorts = new Map<string, HostPorts>();
  /** Sandboxes with findings whose Pod is not known yet: mirror pods are created later. */
  readonly #unknownPods = new Set<string>();
  /** The findings last reported for each claimant. */
  readonly #reported = new Map<string, string>();
  /** Owners whose fragments wait for the next transaction. */
  #pending = new Map<string, Fragment | undefined>();
  /** The host ports that were allowed, by sandbox. */
  readonly #published = new Map<string, HostPorts>();
  /** UDP targets before the changes since `takeUdpRoutes`; undefined if no change concerned UDP. */
  #formerUdp: Set<string> | undefined;
  #cluster: ClusterAddresses;
  #outOfReach: ReadonlySet<string>;

  constructor(deps: DesiredDeps, nodeName: string) {
    this.#deps = deps;
    this.#nodeName = nodeName;
    this.#cluster = deps.cluster();
    this.#outOfReach = deps.outOfReach();
    this.#pending.set(NODES, this.nodes);
  }

  /** The rules that exempt the nodes' own ports from NAT. */
  get nodes(): Fragment {
    return nodesFragment(this.#cluster, this.#nodeName);
  }

  /** Calls `changed` whenever a Service becomes dirty. Returns an unsubscribe function. */
  subscribe(changed: () => void): () => void {
    const { client } = this.#deps;
    const services = client.informer('Service');
    const slices = client.informer('EndpointSlice');
    slices.addIndex(INDEX, servicesOfSlice);
    const mark = (keys: readonly string[]) => {
      for (const key of keys) this.#dirty.add(key);
      if (keys.length > 0) changed();
    };
    const ends = [
      services.subscribe(({ key }) => mark([keyText(key)])),
      slices.subscribe((event) => {
        mark(servicesOfSlice(event.object));
        if (event.type === 'modified') mark(servicesOfSlice(event.previous));
      }),
    ];
    return () => {
      for (const end of ends) end();
    };
  }

  /** Sets a pod's host ports; an empty list removes them. */
  setHostPorts(owner: HostPortOwner, podIp: string, ports: readonly HostPortRule[]): void {
    const { containerId } = owner;
    if (ports.length === 0 && !this.#hostPorts.has(containerId)) return;
    this.#hostPorts.set(containerId, { owner, podIp, ports });
    this.#dirtyPods.add(containerId);
  }

  /** Reads the nodes' addresses and reachability again. Returns true if they changed. */
  refreshNodes(): boolean {
    const isReachNew = this.#refreshReachability();
    return this.#refreshAddresses() || isReachNew;
  }

  #refreshReachability(): boolean {
    const before = this.#outOfReach;
    const now = this.#deps.outOfReach();
    if (now === before) return false;
    this.#outOfReach = now;
    for (const [key, places] of this.#places) {
      for (const place of places) if (now.has(place) !== before.has(place)) this.#dirty.add(key);
    }
    return true;
  }

  #refreshAddresses(): boolean {
    const cluster = this.#deps.cluster();
    if (cluster === this.#cluster) return false;
    this.#cluster = cluster;
    this.#pending.set(NODES, this.nodes);
    for (const key of this.#external) this.#dirty.add(key);
    for (const containerId of this.#hostPorts.keys()) this.#dirtyPods.add(containerId);
    return true;
  }

  /** Requeues the sandboxes whose Pod was not known. */
  requeueUnknownPods(): void {
    for (const containerId of this.#unknownPods) this.#dirtyPods.add(containerId);
    this.#unknownPods.clear();
  }

  /** Returns the fragments of all owners that changed; undefined for one that was removed. */
  async take(): Promise<ReadonlyMap<string, Fragment | undefined>> {
    await inSlices(this.#collect(), this.#deps.clock);
    const changes = this.#pending;
    this.#pending = new Map();
    return changes;
  }

  /**
   * The current UDP routes, if they may have changed since the last call or `force` is set. Call it
   * after the rules are applied.
   */
  takeUdpRoutes(options: Omit<UdpRoutesOptions, 'former'>, force: boolean): UdpRoutes | undefined {
    const former = this.#formerUdp;
    if (former === undefined && !force) return undefined;
    this.#formerUdp = undefined;
    const routes = new UdpRoutes({ ...options, former: former ?? new Set() });
    for (const models of this.#models.values()) for (const one of models) routes.addService(one);
    for (const [containerId, { podIp, ports }] of this.#published) {
      routes.addHostPorts(hostPortsId(containerId), podIp, ports);
    }
    return routes;
  }

  #noteUdp(concerned: readonly unknown[], former: readonly string[]): void {
    if (concerned.length === 0) return;
    this.#formerUdp ??= new Set();
    for (const target of former) this.#formerUdp.add(target);
  }

  /** Also processes keys that become dirty meanwhile. */
  *#collect(): Generator<void, void> {
    while (this.#dirty.size > 0 || this.#dirtyPods.size > 0) {
      const [service] = this.#dirty;
      const [containerId] = this.#dirtyPods;
      if (service !== undefined) this.#collectService(service);
      else if (containerId !== undefined) this.#collectHostPorts(containerId);
      yield;
    }
  }

  #collectService(key: string): void {
    this.#dirty.delete(key);
    const { client } = this.#deps;
    const [namespace = '', name = ''] = key.split('/');
    const service = client.informer('Service').get({ namespace, name });
    const slices = client.informer('EndpointSlice').byIndex(INDEX, key);
    const from = this.#viewpoint();
    const modelled = service ? modelService(service, slices, from) : [];
    if (service) this.#places.set(key, placesOf(slices));
    else this.#places.delete(key);
    const models = this.#limit(key, service, modelled);
    const before = this.#models.get(key) ?? [];
    const ids = new Set(models.map(({ id }) => id));
    for (const { id } of before) if (!ids.has(id)) this.#pending.set(id, undefined);
    for (const model of models) this.#pending.set(model.id, serviceFragment(model));
    this.#noteUdp(
      [...before, ...models].filter(({ protocol }) => protocol === 'udp'),
      udpTargets(before),
    );
    if (models.length > 0) this.#models.set(key, models);
    else this.#models.delete(key);
  }

  #viewpoint(): Viewpoint {
    const nodeName = this.#nodeName;
    const { addresses = [] } = this.#cluster.nodes.find(({ name }) => name === nodeName) ?? {};
    return { nodeName, addresses, outOfReach: this.#outOfReach };
  }

  /** Removes external IPs that are reserved, or claimed by another namespace. */
  #limit(
    key: string,
    service: Service | undefined,
    models: readonly ServicePortModel[],
  ): readonly ServicePortModel[] {
    const context = this.#context(`service ${key}`);
    if (models.some(({ externalIps }) => externalIps.length > 0)) this.#external.add(key);
    else this.#external.delete(key);
    const own = withoutReservedAddresses(models, this.#cluster);
    const since = service?.metadata.creationTimestamp ?? undefined;
    const [namespace = ''] = key.split('/');
    const claims = claimsOfService(own.allowed, context);
    this.#claim({ id: context.id, kind: 'Service', namespace, since }, claims);
    const { allowed, findings } = withoutTakenAddresses(own.allowed, context);
    this.#reportFindings(context.id, [...own.findings, ...findings], (finding) => {
      if (service) this.#deps.report('Service', service, finding);
    });
    return allowed;
  }

  #collectHostPorts(containerId: string): void {
    this.#dirtyPods.delete(containerId);
    const known = this.#hostPorts.get(containerId);
    if (known === undefined) return;
    const { owner, podIp, ports } = known;
    const { namespace, name } = owner;
    const context = this.#context(hostPortsId(containerId));
    const pod = this.#deps.findPod({ namespace, name });
    const since = pod?.metadata.creationTimestamp ?? undefined;
    this.#claim({ id: context.id, kind: 'Pod', namespace, since }, claimsOfHostPorts(ports));
    const { allowed, findings } = limitHostPorts(ports, context);
    const fragment = allowed.length === 0 ? undefined : hostPortFragment(podIp, allowed);
    this.#pending.set(context.id, fragment);
    const before = this.#published.get(containerId);
    const udp = [...(before?.ports ?? []), ...allowed].filter(({ protocol }) => protocol === 'UDP');
    this.#noteUdp(udp, before ? publishedTargets(before) : []);
    if (allowed.length === 0) this.#published.delete(containerId);
    else this.#published.set(containerId, { owner, podIp, ports: allowed });
    if (ports.length === 0) this.#hostPorts.delete(containerId);
    if (pod === undefined && findings.length > 0) this.#unknownPods.add(containerId);
    else
      this.#reportFindings(context.id, findings, (finding) => {
        if (pod) this.#deps.report('Pod', pod, finding);
      });
  }

  #context(id: string) {
    return { cluster: this.#cluster, nodeName: this.#nodeName, claims: this.#claims, id };
  }

  /** Marks the other claimants of these keys dirty. */
  #claim(claimant: Claimant, keys: ReadonlySet<string>): void {
    for (const { id, kind } of this.#claims.set(claimant, keys)) {
      const owner = id.slice(id.indexOf(' ') + 1);
      (kind === 'Service' ? this.#dirty : this.#dirtyPods).add(owner);
    }
  }

  #reportFindings(
    id: string,
    findings: readonly Finding[],
    report: (finding: Finding) => void,
  ): void {
    const text = findings.map((finding) => finding.text).join('\n');
    if (text === (this.#reported.get(id) ?? '')) return;
    if (text === '') this.#reported.delete(id);
    else this.#reported.set(id, text);
    for (const finding of findings) report(finding);
  }
}

function placesOf(slices: readonly EndpointSlice[]): ReadonlySet<string> {
  return new Set(slices.flatMap(({ endpoints = [] }) => endpoints.map(placeOf)));
}

const udpTargets = (models: readonly ServicePortModel[]): string[] =>
  models
    .filter(({ protocol }) => protocol === 'udp')
    .flatMap(({ backends, externalBackends }) => [...backends, ...externalBackends])
    .map(endText);

const publishedTargets = ({ podIp, ports }: HostPorts): string[] =>
  ports.map(({ containerPort }) => endText({ ip: podIp, port: containerPort }));
