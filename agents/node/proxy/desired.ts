/**
 * The desired state of the tables: watches Services, EndpointSlices and host ports, and turns those
 * that changed into fragments. The work is proportional to the changes, and runs under a time
 * budget.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Client, ObjectKey } from '../../../src/client/types.ts';
import type { ClusterAddresses } from '../../../src/contracts/cluster-addresses.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import { runYielding } from '../../../src/lib/event-loop/time-budget.ts';
import { ofFamily } from '../../../src/lib/ip.ts';
import type { EndpointSlice, Pod, Service } from '../../../src/resources/generated/kinds.ts';
import { isHiddenFromProxy } from '../../common/headless-label.ts';
import { isWeighted } from '../../common/load-balancers.ts';
import { countLocalEndpoints, type LocalNode, placeOf } from '../common/endpoints.ts';
import { API_SERVICE_KEY, type ApiRoute, splitApiRoute } from './api-route.ts';
import { type Claimant, Claims } from './claims.ts';
import {
  claimsOfHostPorts,
  claimsOfService,
  type Finding,
  grantedClaims,
  limitHostPorts,
  withoutReservedAddresses,
  withoutTakenAddresses,
} from './exposure.ts';
import type { HealthCheck } from './health-checks.ts';
import { type HostPortRule, hostPortFragment } from './host-ports.ts';
import { modelService, type ServicePortModel, whyTooLarge } from './service-model.ts';
import { serviceFragment } from './service-rules.ts';
import { type SharedRanges, withRefusal } from './shared-range.ts';
import type { ProxyTables } from './tables.ts';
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
  /** All ranges of pod IPs; the same list until they change. */
  readonly podCidrs: () => readonly string[];
  /** Names and addresses of the nodes that this one cannot reach; the same set until they change. */
  readonly outOfReach: () => ReadonlySet<string>;
  readonly findPod: (key: ObjectKey) => Pod | undefined;
  readonly hasSctp: () => boolean;
  readonly localAddresses: () => ReadonlySet<string>;
  readonly tables: Pick<ProxyTables, 'families' | 'stage' | 'stageCluster'>;
  readonly report: ReportFinding;
  /** False: only host ports get rules. */
  readonly routesServices: boolean;
};

type HostPorts = {
  readonly owner: HostPortOwner;
  readonly podIps: readonly string[];
  readonly ports: readonly HostPortRule[];
};

const SERVICE_LABEL = 'kubernetes.io/service-name';
const ZONE_LABEL = 'topology.kubernetes.io/zone';
const INDEX = 'proxy-service';

const keyText = ({ namespace, name }: ObjectKey): string => `${namespace}/${name}`;
const servicesOfSlice = ({ metadata }: EndpointSlice): readonly string[] => {
  const name = metadata.labels?.[SERVICE_LABEL];
  return name && !isHiddenFromProxy(metadata.labels) ? [`${metadata.namespace}/${name}`] : [];
};
const hostPortsId = (containerId: string): string => `host-ports ${containerId}`;

export class DesiredRules {
  readonly #deps: DesiredDeps;
  readonly #nodeName: string;
  readonly #claims = new Claims();
  /** Keys of Services, and ids of sandboxes, whose rules may be out of date. */
  readonly #dirty = new Set<string>();
  readonly #dirtyPods = new Set<string>();
  /** Keys of Services whose EndpointSlices changed since the last sync began. */
  readonly #dirtyEndpoints = new Set<string>();
  /** The routed ports of each service. */
  readonly #routed = new Map<string, readonly Pick<ServicePortModel, 'family' | 'id'>[]>();
  readonly #udpModels = new Map<string, readonly ServicePortModel[]>();
  /** The nodes of each Service's endpoints; see `placeOf`. */
  readonly #places = new Map<string, readonly string[]>();
  /**
   * Services with external IPs. They are checked again when the nodes' addresses change, since an
   * external IP may turn out to be a node's.
   */
  readonly #external = new Set<string>();
  readonly #hostPorts = new Map<string, HostPorts>();
  /** Sandboxes with findings whose Pod is not known yet: mirror pods are created later. */
  readonly #unknownPods = new Set<string>();
  /** The findings last reported for each claimant. */
  readonly #reported = new Map<string, string>();
  readonly #healthChecks = new Map<string, readonly HealthCheck[]>();
  /** The host ports that were allowed, by sandbox. */
  readonly #published = new Map<string, HostPorts>();
  /**
   * The targets that UDP rules had before the changes since the last `takeUdpRoutes`; undefined if
   * no change concerned UDP.
   */
  #formerUdp: Set<string> | undefined;
  #zone: string | undefined;
  #apiRoute: ApiRoute | undefined;
  /** Read again by `stageChanges`, so that base rules and Services change in one transaction. */
  #cluster: ClusterAddresses;
  #podCidrs: readonly string[];
  #shared: SharedRanges;
  #outOfReach: ReadonlySet<string>;

  constructor(deps: DesiredDeps, nodeName: string) {
    this.#deps = deps;
    this.#nodeName = nodeName;
    this.#cluster = deps.cluster();
    this.#podCidrs = deps.podCidrs();
    this.#outOfReach = deps.outOfReach();
    this.#shared = deps.tables.stageCluster(this.#cluster, this.#podCidrs, nodeName);
  }

  /** The health check node ports of all Services. */
  get healthChecks(): readonly HealthCheck[] {
    return [...this.#healthChecks.values()].flat();
  }

  /** The route of the Service `kubernetes` as last staged; the same object until it is staged anew. */
  get apiRoute(): ApiRoute | undefined {
    return this.#apiRoute;
  }

  /** Calls `changed` whenever a Service becomes dirty. Returns an unsubscribe function. */
  subscribe(changed: () => void): () => void {
    const { client, routesServices } = this.#deps;
    if (!routesServices) return () => {};
    const services = client.informer('Service');
    const slices = client.informer('EndpointSlice');
    slices.addIndex(INDEX, servicesOfSlice);
    const mark = (keys: readonly string[], dirty = this.#dirty) => {
      for (const key of keys) dirty.add(key);
      if (keys.length > 0) changed();
    };
    // Mark the existing Services now, instead of relying on the initial events: the first table may
    // be built before the last of those events has arrived.
    mark(services.keys().map(keyText).toArray());
    const ends = [
      client.informer('Node').subscribe(({ key, object }) => {
        if (key.name !== this.#nodeName) return;
        const zone = object.metadata.labels?.[ZONE_LABEL];
        if (zone === this.#zone) return;
        this.#zone = zone;
        mark([...this.#routed.keys()]);
      }),
      services.subscribe(({ key }) => mark([keyText(key)]), undefined, { changesOnly: true }),
      slices.subscribe(
        (event) => {
          mark(servicesOfSlice(event.object), this.#dirtyEndpoints);
          if (event.type === 'modified')
            mark(servicesOfSlice(event.previous), this.#dirtyEndpoints);
        },
        undefined,
        { changesOnly: true },
      ),
    ];
    return () => {
      for (const end of ends) end();
    };
  }

  /** Sets a pod's host ports; an empty list removes them. */
  setHostPorts(
    owner: HostPortOwner,
    podIps: readonly string[],
    ports: readonly HostPortRule[],
  ): void {
    const { containerId } = owner;
    if (ports.length === 0 && !this.#hostPorts.has(containerId)) return;
    this.#hostPorts.set(containerId, { owner, podIps, ports });
    this.#dirtyPods.add(containerId);
  }

  /** Reads the nodes' addresses and reachability again. Returns true if they changed. */
  refreshNodes(): boolean {
    return this.#refreshReachability() || this.#deps.cluster() !== this.#cluster;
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

  #refreshAddresses(): void {
    const [cluster, podCidrs] = [this.#deps.cluster(), this.#deps.podCidrs()];
    if (cluster === this.#cluster && podCidrs === this.#podCidrs) return;
    const before = this.#shared;
    this.#cluster = cluster;
    this.#podCidrs = podCidrs;
    this.#shared = this.#deps.tables.stageCluster(cluster, podCidrs, this.#nodeName);
    const affected = isDeepStrictEqual(before, this.#shared) ? this.#external : this.#routed;
    for (const key of affected.keys()) this.#dirty.add(key);
    if (this.#apiRoute !== undefined) this.#dirty.add(API_SERVICE_KEY);
    for (const containerId of this.#hostPorts.keys()) this.#dirtyPods.add(containerId);
  }

  /** Requeues the sandboxes whose Pod was not known. */
  requeueUnknownPods(): void {
    for (const containerId of this.#unknownPods) this.#dirtyPods.add(containerId);
    this.#unknownPods.clear();
  }

  /** Stages the fragments of all owners that changed. */
  stageChanges(): Promise<void> {
    this.#refreshAddresses();
    return runYielding(this.#collect(), this.#deps.clock);
  }

  /**
   * The current UDP routes, if they may have changed since the last call or `force` is set. Call it
   * after the rules are applied.
   */
  *takeUdpRoutes(
    options: () => Omit<UdpRoutesOptions, 'former'>,
    force: boolean,
  ): Generator<void, UdpRoutes | undefined> {
    const former = this.#formerUdp;
    if (former === undefined && !force) return undefined;
    this.#formerUdp = undefined;
    const routes = new UdpRoutes({ ...options(), former: former ?? new Set() });
    for (const models of this.#udpModels.values()) {
      for (const model of models) yield routes.addService(model);
    }
    for (const [containerId, { podIps, ports }] of this.#published) {
      for (const ip of podIps) routes.addHostPorts(hostPortsId(containerId), ip, ports);
    }
    return routes;
  }

  #noteUdp(concerned: readonly unknown[], former: readonly string[]): void {
    if (concerned.length === 0) return;
    this.#formerUdp ??= new Set();
    for (const target of former) this.#formerUdp.add(target);
  }

  /**
   * Stages the fragments of all dirty keys, including keys that become dirty meanwhile. Changes of
   * endpoints during the run are left to the next sync, because they may never stop.
   */
  *#collect(): Generator<void, void> {
    for (const key of this.#dirtyEndpoints) this.#dirty.add(key);
    this.#dirtyEndpoints.clear();
    while (this.#dirty.size > 0 || this.#dirtyPods.size > 0) {
      for (const key of this.#dirty) yield* this.#collectService(key);
      for (const containerId of this.#dirtyPods) yield this.#collectHostPorts(containerId);
    }
  }

  *#collectService(key: string): Generator<void, void> {
    yield;
    this.#dirty.delete(key);
    const { client, tables } = this.#deps;
    const [namespace = '', name = ''] = key.split('/');
    const service = client.informer('Service').get({ namespace, name });
    const slices = client.informer('EndpointSlice').byIndex(INDEX, key);
    const [outOfReach, zone] = [this.#outOfReach, this.#zone];
    const routable: ServicePortModel[] = [];
    for (const model of service ? modelService(service, slices, this.#localNode()) : []) {
      if (tables.families.includes(model.family)) routable.push(model);
      yield;
    }
    const allowed = this.#limit(key, { service, slices }, routable);
    const models = key === API_SERVICE_KEY ? this.#splitApiRoute(allowed) : allowed;
    for (const { family, id } of this.#routed.get(key) ?? []) tables.stage(family, id, undefined);
    for (const model of models) {
      const fragment = yield* serviceFragment(model);
      tables.stage(model.family, model.id, withRefusal(fragment, model, this.#shared));
    }
    setList(
      this.#routed,
      key,
      models.map(({ family, id }) => ({ family, id })),
    );
    setList(this.#places, key, models.length > 0 ? placesOf(slices) : []);
    setList(this.#healthChecks, key, service ? this.#healthChecksOf(service, slices, models) : []);
    const udpBefore = this.#udpModels.get(key) ?? [];
    const udp = models.filter(({ protocol }) => protocol === 'udp');
    this.#noteUdp(udp, []);
    for (const model of udpBefore) yield this.#noteUdp([model], targetsOf(model));
    setList(this.#udpModels, key, udp);
    // Reachability or the zone may have changed while this generator had yielded. That change could
    // not mark this Service, which was not yet in the lists above.
    if (outOfReach !== this.#outOfReach || zone !== this.#zone) this.#dirty.add(key);
  }

  /** Records the route of the Service `kubernetes`, which has one port in one family. */
  #splitApiRoute([first, ...rest]: readonly ServicePortModel[]): readonly ServicePortModel[] {
    const { addresses: advertised = [] } = this.#localNode();
    const split = first && splitApiRoute(first, { advertised, local: this.#deps.localAddresses() });
    this.#apiRoute = split?.route;
    return split === undefined ? [] : [split.model, ...rest];
  }

  #healthChecksOf(
    service: Service,
    slices: readonly EndpointSlice[],
    models: readonly ServicePortModel[],
  ): HealthCheck[] {
    const port = service.spec?.healthCheckNodePort;
    if (!port) return [];
    const bound = slices.filter((slice) => !isWeighted(slice));
    return [...new Set(models.map(({ family }) => family))].map((family) => {
      const localEndpoints = countLocalEndpoints(bound, family, this.#nodeName);
      return { service, family, port, localEndpoints };
    });
  }

  #sctpFindings(ports: readonly { readonly protocol: string }[]): Finding[] {
    const usesSctp = ports.some(({ protocol }) => protocol.toUpperCase() === 'SCTP');
    if (!usesSctp || this.#deps.hasSctp()) return [];
    const text = `the kernel of ${this.#nodeName} has no SCTP, so its pods cannot open SCTP sockets; install the kernel module sctp`;
    return [{ reason: 'SCTPUnsupported', text, everywhere: false }];
  }

  #localNode(): LocalNode {
    const nodeName = this.#nodeName;
    const { addresses = [] } = this.#cluster.nodes.find(({ name }) => name === nodeName) ?? {};
    return { nodeName, zone: this.#zone, addresses, outOfReach: this.#outOfReach };
  }

  /** Removes external IPs that are reserved, or claimed by another namespace. */
  #limit(
    key: string,
    { service, slices }: { service: Service | undefined; slices: readonly EndpointSlice[] },
    models: readonly ServicePortModel[],
  ): readonly ServicePortModel[] {
    const context = this.#context(`service ${key}`);
    if (models.some(({ externalIps }) => externalIps.length > 0)) this.#external.add(key);
    else this.#external.delete(key);
    const own = withoutReservedAddresses(models, this.#cluster);
    const since = service?.metadata.creationTimestamp ?? undefined;
    const [namespace = ''] = key.split('/');
    const claims = claimsOfService(own.allowed, context);
    const granted = grantedClaims(service, models, context);
    this.#claim({ id: context.id, kind: 'Service', namespace, since, granted }, claims);
    const { allowed, findings } = withoutTakenAddresses(own.allowed, context);
    const all = [...own.findings, ...findings, ...this.#sctpFindings(models)];
    const text = service && whyTooLarge(service, slices);
    if (text) all.push({ reason: 'ServiceTooLarge', text, everywhere: true });
    this.#reportFindings(context.id, all, (finding) => {
      if (service) this.#deps.report('Service', service, finding);
    });
    return allowed;
  }

  #collectHostPorts(containerId: string): void {
    this.#dirtyPods.delete(containerId);
    const known = this.#hostPorts.get(containerId);
    if (known === undefined) return;
    const { owner, podIps, ports } = known;
    const { namespace, name } = owner;
    const context = this.#context(hostPortsId(containerId));
    const pod = this.#deps.findPod({ namespace, name });
    const since = pod?.metadata.creationTimestamp ?? undefined;
    this.#claim({ id: context.id, kind: 'Pod', namespace, since }, claimsOfHostPorts(ports));
    const { allowed, findings: ignored } = limitHostPorts(ports, context);
    const findings = [...ignored, ...this.#sctpFindings(allowed)];
    const { tables } = this.#deps;
    for (const family of tables.families) {
      const ip = allowed.length > 0 ? ofFamily(podIps, family) : undefined;
      tables.stage(family, context.id, ip ? hostPortFragment(ip, allowed) : undefined);
    }
    const before = this.#published.get(containerId);
    const udp = [...(before?.ports ?? []), ...allowed].filter(({ protocol }) => protocol === 'UDP');
    this.#noteUdp(udp, before ? publishedTargets(before) : []);
    if (allowed.length === 0) this.#published.delete(containerId);
    else this.#published.set(containerId, { owner, podIps, ports: allowed });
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

/** Stores a list, or deletes the key if the list is empty. */
function setList<T>(lists: Map<string, readonly T[]>, key: string, list: readonly T[]): void {
  if (list.length > 0) lists.set(key, list);
  else lists.delete(key);
}

function placesOf(slices: readonly EndpointSlice[]): readonly string[] {
  return [...new Set(slices.flatMap(({ endpoints }) => endpoints?.map(placeOf) ?? []))];
}

const targetsOf = (model: ServicePortModel): string[] =>
  [...model.backends, ...model.externalBackends, ...model.clusterBackends].map(endText);

const publishedTargets = ({ podIps, ports }: HostPorts): string[] =>
  podIps.flatMap((ip) => ports.map(({ containerPort }) => endText({ ip, port: containerPort })));
