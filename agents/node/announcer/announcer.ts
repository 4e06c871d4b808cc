/** A node's part of the load balancer: reports its free ports, and announces pool addresses. */

import type { EventRecorder } from '../../../src/client/events.ts';
import { parseKey } from '../../../src/client/keys.ts';
import { type ReconcilerWatch, runReconciler } from '../../../src/client/reconciler.ts';
import type { Client } from '../../../src/client/types.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type { Random } from '../../../src/lib/random.ts';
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
import { type Announcement, announcementsOf } from './plan.ts';
import type { VirtualRouters } from './virtual-routers.ts';

export type AnnouncerDeps = {
  readonly client: Client;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly events: Pick<EventRecorder, 'event'>;
  readonly routers: Pick<VirtualRouters, 'sync'>;
  /** The ports (`portKey`) that programs use at the node's addresses. */
  readonly listeningPorts: () => Promise<ReadonlySet<string>>;
  /** Calls the listener with the API's address, if this node may own one, and when that changes. */
  readonly followApi?: (listener: (announcements: readonly Announcement[]) => void) => () => void;
};

export type AnnouncerOptions = {
  readonly nodeName: string;
  /** False: the node withdraws its annotation and its addresses. */
  readonly enabled: boolean;
  /** Stops following the cluster; the addresses stay announced. */
  readonly signal: AbortSignal;
};

const PORTS = 'ports';
const ADDRESSES = 'addresses';
/** Listening sockets cannot be watched. The same period repairs rules and keepalived. */
const RESYNC_MS = 30_000;
/** Keeps the annotation far below the limit of 256 KiB; beyond it, the largest Services stay unchecked. */
const PORTS_MAX = 4096;

/** Reconciles from the moment at which the informers have synced until the signal fires. */
export function runAnnouncer(deps: AnnouncerDeps, options: AnnouncerOptions): Promise<void> {
  const { client } = deps;
  const { nodeName, enabled, signal } = options;
  addBalancerIndexes(client);
  let api: readonly Announcement[] = [];
  const reconciler = runReconciler({
    ...deps,
    name: 'announcer',
    signal,
    watches: watches(client, nodeName),
    async reconcile(key) {
      const node = client.informer('Node').get({ name: nodeName });
      if (node === undefined) return { kind: 'done' };
      const services = enabled ? managedServices(client) : [];
      if (key === PORTS) await reportPorts(deps, node, services);
      else await announce(deps, node, { services, api });
      return services.length + api.length > 0
        ? { kind: 'again', afterMs: RESYNC_MS }
        : { kind: 'done' };
    },
  });
  const unfollow = deps.followApi?.((announcements) => {
    api = announcements;
    reconciler.add(ADDRESSES);
  });
  return reconciler.stopped.finally(unfollow);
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

async function announce(
  { client, routers, events }: AnnouncerDeps,
  node: Node,
  { services, api }: { services: readonly Service[]; api: readonly Announcement[] },
): Promise<void> {
  const view = {
    node,
    nodes: client.informer('Node').list(),
    pools: listPools(client),
    slicesOf: (service: Service) => slicesOf(client, service),
  };
  const subject = { apiVersion: 'v1', kind: 'Node', metadata: node.metadata };
  const warn = (text: string) => events.event(subject, 'Warning', 'AnnouncementFailed', text);
  try {
    const problems = await routers.sync([...announcementsOf(services, view), ...api]);
    for (const problem of problems) warn(problem);
  } catch (error) {
    warn(messageOf(error));
    throw error;
  }
}
