/** A node's part of the load balancer: reports its free ports, and announces pool addresses. */

import { parseKey } from '../../../src/client/keys.ts';
import type { ReconcilerWatch } from '../../../src/client/reconciler.ts';
import type { Client, ReconcileResult } from '../../../src/client/types.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { familyOf } from '../../../src/lib/ip.ts';
import type { Node, Service } from '../../../src/resources/generated/kinds.ts';
import { listPools, POOL_KIND } from '../../common/address-pools.ts';
import { lacksPodNetwork } from '../../common/host-state.ts';
import {
  addBalancerIndexes,
  BALANCER_TEXTS,
  managedServices,
  PORTS_ANNOTATION,
  poolAddressesOf,
  portKey,
  serviceKeysOf,
  slicesOf,
} from '../../common/load-balancers.ts';
import type { ApiAddress, Members } from '../common/members.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';
import { type SyncQueue, syncQueue } from '../common/sync-queue.ts';
import { type Announcement, announcementsOf, apiAnnouncement } from './plan.ts';
import type { VirtualRouters } from './virtual-routers.ts';

export type AnnouncerPorts = {
  readonly routers: Pick<VirtualRouters, 'sync' | 'recorded' | 'candidacies'>;
  /** The ports (`portKey`) that programs use at the node's addresses. */
  readonly listeningPorts: () => Promise<ReadonlySet<string>>;
  /** Ties the address to the health of this node's API, until the returned function is called. */
  readonly trackApi: (address: string) => () => void;
};

export type AnnouncerSettings = {
  /** False: the node withdraws its annotation and the addresses of pools. */
  readonly enabled: boolean;
  /** Where this node's API listens. */
  readonly api: ApiAddress;
};

type AnnouncerDeps = NodeAgentContext &
  AnnouncerPorts & {
    readonly members: Pick<Members, 'followApiAddress' | 'split'>;
    readonly isWithdrawn: () => boolean;
  };

const PORTS = 'ports';
const ADDRESSES = 'addresses';
/** Listening sockets cannot be watched. The same period repairs rules and keepalived. */
const RESYNC = { kind: 'again', afterMs: 30_000 } as const;
const DONE = { kind: 'done' } as const;
/** Keeps the annotation far below the limit of 256 KiB; beyond it, the largest Services stay unchecked. */
const PORTS_MAX = 4096;

/** Runs until the agent's signal fires; the addresses stay announced. */
export class Announcer {
  readonly #deps: AnnouncerDeps;
  readonly #settings: AnnouncerSettings;
  readonly #addresses: SyncQueue;
  /** Until the informers have synced, keepalived may know more than they do. */
  #isSynced = false;
  /** The API's address, if this node may own one. */
  #api: Announcement | undefined;
  #tracked: { readonly address: string; stop(): void } | undefined;
  /** The error of the last sync that failed. */
  #failure: unknown;

  constructor(deps: AnnouncerDeps, settings: AnnouncerSettings) {
    this.#deps = deps;
    this.#settings = settings;
    addBalancerIndexes(deps.client);
    this.#addresses = syncQueue(deps, { name: 'announcer-addresses', run: () => this.#announce() });
    deps.reconcile({
      name: 'announcer',
      watches: watches(deps.client, deps.nodeName),
      reconcile: (key) => this.#reconcile(key),
    });
    deps.defer(() => this.#track(undefined));
    deps.defer(
      deps.members.followApiAddress((address) => {
        this.#api = address === null ? undefined : this.#apiAnnouncement(address);
        this.#addresses.request();
      }),
    );
    const unfollow = deps.members.split?.follow({
      addresses: () => deps.routers.candidacies(),
      changed: () => this.#addresses.request(),
    });
    if (unfollow) deps.defer(unfollow);
  }

  /** Resolves when the addresses are in place, or withdrawn; rejects if that has failed. */
  async sync(): Promise<void> {
    if (!(await this.#addresses.sync())) throw this.#failure;
  }

  async #reconcile(key: string): Promise<ReconcileResult> {
    this.#isSynced = true;
    if (key === ADDRESSES) this.#addresses.request();
    const node = this.#node();
    if (key === ADDRESSES || node === undefined) return DONE;
    const services = this.#services();
    await reportPorts(this.#deps, node, services);
    return services.length > 0 ? RESYNC : DONE;
  }

  async #announce(): Promise<ReconcileResult> {
    if (this.#deps.isWithdrawn()) {
      this.#track(undefined);
      await this.#syncRouters([]);
      return DONE;
    }
    const { client, routers } = this.#deps;
    const split = this.#deps.members.split?.state();
    const ofLeader = new Set(split?.kind === 'cut-off' ? split.addresses : []);
    const isOurs = ({ address }: Announcement) => !ofLeader.has(address);
    this.#track(this.#api && isOurs(this.#api) ? this.#api.address : undefined);
    const node = this.#node();
    if (!this.#isSynced || node === undefined) {
      // A node that is cut off cannot wait for its informers.
      const recorded = ofLeader.size > 0 ? await routers.recorded() : [];
      if (!recorded.every(isOurs)) await this.#syncRouters(recorded.filter(isOurs));
      return DONE;
    }
    const [services, api] = [this.#services(), this.#api ? [this.#api] : []];
    const view = {
      node,
      nodes: client.informer('Node').list(),
      pools: listPools(client),
      slicesOf: (service: Service) => slicesOf(client, service),
    };
    const ours = [...announcementsOf(services, view), ...api].filter(isOurs);
    const contested = split?.kind === 'leading' && ({ isContested: true } as const);
    await this.#syncRouters(ours.map((one) => ({ ...one, ...contested })));
    return services.length + api.length > 0 ? RESYNC : DONE;
  }

  async #syncRouters(announcements: readonly Announcement[]): Promise<void> {
    const { routers, events, nodeName } = this.#deps;
    const metadata = this.#node()?.metadata ?? { name: nodeName };
    const subject = { apiVersion: 'v1', kind: 'Node', metadata };
    const warn = (text: string) => events.event(subject, 'Warning', 'AnnouncementFailed', text);
    try {
      for (const problem of await routers.sync(announcements)) warn(problem);
    } catch (error) {
      this.#failure = error;
      warn(messageOf(error));
      throw error;
    }
  }

  #apiAnnouncement(wanted: ApiAddress): Announcement | undefined {
    const { address, port } = wanted;
    const { address: host, port: ownPort } = this.#settings.api;
    const listens = host === '::' || (host === '0.0.0.0' && familyOf(address) === 'IPv4');
    if (listens && port === ownPort) return apiAnnouncement(this.#deps.nodeName, address, port);
    const message = 'this node cannot serve --api-address: see --bind-address and --api-port';
    this.#deps.log.warn(wanted, message);
    return undefined;
  }

  #track(address: string | undefined): void {
    if (address === this.#tracked?.address) return;
    this.#tracked?.stop();
    this.#tracked = address ? { address, stop: this.#deps.trackApi(address) } : undefined;
  }

  #services(): readonly Service[] {
    return this.#settings.enabled ? managedServices(this.#deps.client) : [];
  }

  #node(): Node | undefined {
    return this.#deps.client.informer('Node').get({ name: this.#deps.nodeName });
  }
}

function watches(client: Client, nodeName: string): ReconcilerWatch[] {
  const isCutOff = () => lacksPodNetwork(client.informer('Node').get({ name: nodeName }) ?? {});
  const followsEndpoints = (key: string): boolean => {
    const service = client.informer('Service').get(parseKey(key));
    return service?.spec.externalTrafficPolicy === 'Local' && poolAddressesOf(service).length > 0;
  };
  return [
    {
      kind: 'Service',
      prefilter: BALANCER_TEXTS,
      keys: ({ spec }) => (spec.type === 'LoadBalancer' ? [PORTS, ADDRESSES] : []),
    },
    { kind: 'Node', filter: ({ key }) => key.name === nodeName, keys: () => [PORTS, ADDRESSES] },
    // Without its pod network, this node announces only what no other node can.
    { kind: 'Node', filter: isCutOff, keys: () => [ADDRESSES] },
    {
      kind: 'EndpointSlice',
      since: 'now',
      keys: (slice) => (serviceKeysOf(slice).some(followsEndpoints) ? [ADDRESSES] : []),
    },
    { kind: POOL_KIND, keys: () => [ADDRESSES] } as ReconcilerWatch,
  ];
}

async function reportPorts(
  deps: AnnouncerDeps,
  node: Node,
  services: readonly Service[],
): Promise<void> {
  const asked = services
    .filter((service) => poolAddressesOf(service).length === 0)
    .map(({ spec }) => (spec.ports ?? []).map(portKey))
    .sort((a, b) => a.length - b.length)
    .flat();
  const ports = [...new Set(asked)].slice(0, PORTS_MAX).sort();
  const taken = ports.length > 0 ? await deps.listeningPorts() : new Set();
  const free = Object.fromEntries(ports.map((port) => [port, !taken.has(port)]));
  const text = services.length > 0 ? JSON.stringify(free) : null;
  const { name, annotations } = node.metadata;
  if (text === (annotations?.[PORTS_ANNOTATION] ?? null)) return;
  const body = { metadata: { annotations: { [PORTS_ANNOTATION]: text } } };
  await deps.client.patch('Node', { name }, { type: 'merge', body });
}
