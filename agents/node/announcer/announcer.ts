/** A node's part of the load balancer: reports its free ports, and announces pool addresses. */

import { parseKey } from '../../../src/client/keys.ts';
import type { Client, KindMap, KindName, ReconcileResult } from '../../../src/client/types.ts';
import { backoffMs } from '../../../src/lib/backoff.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { familyOf } from '../../../src/lib/ip.ts';
import type { Node, Service } from '../../../src/resources/generated/kinds.ts';
import { listPools, POOL_KIND } from '../../common/address-pools.ts';
import { isNodeReady } from '../../common/host-state.ts';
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
import { isOutOfService } from '../../common/node-health.ts';
import { isWorker } from '../../common/node-role.ts';
import type { ApiAddress, Members } from '../common/members.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';
import { waitForReplica } from '../common/replica.ts';
import { type SyncQueue, syncQueue } from '../common/sync-queue.ts';
import { followOwnVerdict, type VerdictSources } from './own-verdict.ts';
import {
  type Announcement,
  announcementsOf,
  apiAnnouncement,
  PRIORITY_MIN,
  penaltyOf,
} from './plan.ts';
import { followStanding, type Standing } from './step-aside.ts';
import type { VirtualRouters } from './virtual-routers.ts';

export type AnnouncerPorts = {
  readonly routers: Pick<VirtualRouters, 'sync' | 'recorded' | 'candidacies'>;
  /** The ports (`portKey`) that programs use at the node's addresses. */
  readonly listeningPorts: () => Promise<ReadonlySet<string>>;
  /** Returns the subset of `addresses` that another machine on the link holds now. */
  readonly answeredByOthers: (addresses: readonly string[]) => Promise<readonly string[]>;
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
    readonly verdicts: VerdictSources;
  };

const PORTS = 'ports';
const KINDS = ['Service', 'Node', 'EndpointSlice', POOL_KIND] as const;
/**
 * Listening sockets cannot be watched, so they are polled. The nftables rules and keepalived are
 * checked and repaired at the same interval.
 */
const RESYNC = { kind: 'again', afterMs: 30_000 } as const;
/**
 * The pause between ARP or NDP probes while the informers have not synced. The jitter keeps two
 * nodes from taking and releasing an address in lockstep.
 */
const PROBE_PAUSE = { initialMs: 3000, maxMs: 3000, jitter: 0.5 };
const DONE = { kind: 'done' } as const;
/** Keeps the annotation far below the limit of 256 KiB; beyond it, the largest Services stay unchecked. */
const PORTS_MAX = 4096;

/** Runs until the agent's signal fires; the addresses stay announced. */
export class Announcer {
  readonly #deps: AnnouncerDeps;
  readonly #settings: AnnouncerSettings;
  readonly #addresses: SyncQueue;
  readonly #isToldOut: () => boolean;
  readonly #standing: () => Standing;
  /**
   * Where the informers' data comes from. `stored` means that they have not synced in time, and
   * show the node's local copy of the objects, whose age is unknown.
   */
  #source: 'none' | 'stored' | 'synced' = 'none';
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
    const changed = () => this.#addresses.request();
    this.#isToldOut = followOwnVerdict(deps, deps.verdicts, changed);
    this.#standing = followStanding(deps, deps.verdicts.evidence, changed);
    deps.reconcile({
      name: 'announcer',
      watches: [
        {
          kind: 'Service',
          prefilter: BALANCER_TEXTS,
          keys: ({ spec }) => (spec.type === 'LoadBalancer' ? [PORTS] : []),
        },
        { kind: 'Node', filter: ({ key }) => key.name === deps.nodeName, keys: () => [PORTS] },
      ],
      reconcile: () => this.#reportPorts(),
    });
    for (const end of watchAddresses(deps.client, deps.nodeName, changed)) deps.defer(end);
    deps.background(this.#awaitInformers());
    deps.defer(() => this.#track(undefined));
    deps.defer(
      deps.members.followApiAddress((address) => {
        this.#api = address === null ? undefined : this.#apiAnnouncement(address);
        this.#addresses.request();
      }),
    );
    const unfollow = deps.members.split?.follow({
      addresses: () => deps.routers.candidacies(),
      changed,
    });
    if (unfollow) deps.defer(unfollow);
  }

  /** Resolves when the addresses are in place, or withdrawn; rejects if that has failed. */
  async sync(): Promise<void> {
    if (!(await this.#addresses.sync())) throw this.#failure;
  }

  /** The addresses that this node holds, or would take over. */
  candidacies(): readonly string[] {
    return this.#deps.routers.candidacies();
  }

  async #awaitInformers(): Promise<void> {
    const { client, nodeName, signal } = this.#deps;
    const informers = KINDS.map((kind) => client.informer(kind));
    await waitForReplica(this.#deps, { kinds: KINDS, nodeName, signal });
    if (!informers.every(({ synced }) => synced)) {
      this.#source = 'stored';
      this.#addresses.request();
      await Promise.all(informers.map((informer) => informer.whenSynced(signal)));
    }
    this.#source = 'synced';
    this.#addresses.request();
  }

  async #reportPorts(): Promise<ReconcileResult> {
    const node = this.#node();
    if (node === undefined) return DONE;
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
    const node = this.#node();
    const standing = this.#standing();
    const isOut = standing === 'withdrawn' || this.#isToldOut() || isOutOfService(node);
    const api = isOut && this.#hasReadyReplica() ? undefined : this.#api;
    this.#track(api && isOurs(api) ? api.address : undefined);
    if (this.#source === 'none' || node === undefined) {
      // A node that is cut off from the leader cannot wait for its informers. It releases the
      // leader's addresses now, using the routers that the last sync recorded.
      const recorded = ofLeader.size > 0 ? await routers.recorded() : [];
      if (!recorded.every(isOurs)) await this.#syncRouters(recorded.filter(isOurs));
      return DONE;
    }
    const isSynced = this.#source === 'synced';
    const [services, ofApi] = [this.#services(), api && isSynced ? [api] : []];
    const view = {
      node,
      // Ignore other nodes if the data may be outdated: a node that looks like a better owner of an
      // address may be powered off now.
      nodes: isSynced ? client.informer('Node').list() : [],
      isOutOfService: isOut,
      pools: listPools(client),
      slicesOf: (service: Service) => slicesOf(client, service),
    };
    const ours = [...announcementsOf(services, view), ...ofApi].filter(isOurs);
    // While this node was off, an address may have left its pool and gone to any other machine.
    const taken = isSynced
      ? []
      : await this.#deps.answeredByOthers(ours.map(({ address }) => address));
    const free = ours.filter(({ address }) => !taken.includes(address));
    const contested = split?.kind === 'leading' && ({ isContested: true } as const);
    const last = standing === 'last' && { priority: PRIORITY_MIN };
    await this.#syncRouters(free.map((one) => ({ ...one, ...contested, ...last })));
    if (!isSynced && ours.length > 0)
      return { kind: 'again', afterMs: backoffMs(0, PROBE_PAUSE, this.#deps.random) };
    return services.length + ofApi.length > 0 ? RESYNC : DONE;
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

  /** True if another node could serve the API's address. */
  #hasReadyReplica(): boolean {
    const { client, nodeName } = this.#deps;
    const isOther = (node: Node) => node.metadata.name !== nodeName && !isWorker(node);
    return client.informer('Node').list().filter(isOther).some(isNodeReady);
  }

  #services(): readonly Service[] {
    return this.#settings.enabled ? managedServices(this.#deps.client) : [];
  }

  #node(): Node | undefined {
    return this.#deps.client.informer('Node').get({ name: this.#deps.nodeName });
  }
}

/**
 * Calls `changed` when an object that affects the announcements changes. It subscribes to the
 * informers directly, because a reconciler's watches wait for a quorum. Returns the functions that
 * unsubscribe.
 */
function watchAddresses(client: Client, nodeName: string, changed: () => void): (() => void)[] {
  const hasPenalty = (): boolean => {
    const own = client.informer('Node').get({ name: nodeName });
    return own !== undefined && (penaltyOf(own) > 0 || isOutOfService(own));
  };
  const isLocal = (service: Service | undefined): boolean =>
    service?.spec.externalTrafficPolicy === 'Local' && poolAddressesOf(service).length > 0;
  const followsEndpoints = (key: string) => isLocal(client.informer('Service').get(parseKey(key)));
  const hasTerminatingPod = (): boolean =>
    managedServices(client)
      .filter(isLocal)
      .flatMap((service) => slicesOf(client, service))
      .some(({ endpoints }) =>
        endpoints?.some((one) => one.nodeName === nodeName && one.conditions?.terminating),
      );
  const watch = <K extends KindName>(
    kind: K,
    matters: (object: KindMap[K]) => boolean,
    prefilter?: readonly string[],
  ) =>
    client.informer(kind).subscribe(
      (event) => {
        if (matters(event.object) || (event.type === 'modified' && matters(event.previous)))
          changed();
      },
      prefilter,
      { changesOnly: true },
    );
  return [
    watch('Service', ({ spec }) => spec.type === 'LoadBalancer', BALANCER_TEXTS),
    // A node with a penalty or a terminating pod leaves addresses to better nodes that can own them,
    // so changes of other Nodes matter to it too.
    watch(
      'Node',
      ({ metadata }) => metadata.name === nodeName || hasPenalty() || hasTerminatingPod(),
    ),
    watch('EndpointSlice', (slice) => serviceKeysOf(slice).some(followsEndpoints)),
    watch(POOL_KIND, () => true),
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
