/** The watches and writes of the load balancer controller. */

import { keyOf, parseKey } from '../../../src/client/keys.ts';
import { OWN_KEY, type ReconcilerWatch, runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, InformerEvent } from '../../../src/client/types.ts';
import type { ClusterAddresses } from '../../../src/contracts/cluster-addresses.ts';
import { hostPortsOf } from '../../../src/resources/core/pod/host-ports.ts';
import { BALANCER_FINALIZERS } from '../../../src/resources/foreign/balancer-settings.ts';
import { SHARE_ANNOTATION } from '../../../src/resources/networking/share-with.ts';
import { listPools, POOL_KIND } from '../../common/address-pools.ts';
import { isHostUp, lacksPodNetwork } from '../../common/host-state.ts';
import type { Node, Pod, Service } from '../../common/kinds.ts';
import {
  addBalancerIndexes,
  BALANCER_TEXTS,
  balancerCondition,
  describeAddresses,
  ingressIps,
  isManaged,
  managedServices,
  PORTS_ANNOTATION,
  poolAddressesOf,
  portKey,
  serviceKeysOf,
  slicesOf,
} from '../../common/load-balancers.ts';
import { addressesOfNode } from '../../common/node-addresses.ts';
import { isLastResort, whyNotServing } from '../../common/node-role.ts';
import { sameStatus } from '../../common/writes.ts';
import type { ControllerContext } from '../common/controller.ts';
import { isPodFinished } from '../common/pods.ts';
import { CLAIM, claimsOf, type View } from './assignment.ts';
import { decideAssignment, statusWith } from './decide-load-balancer.ts';
import { poolProblems } from './pool-addresses.ts';
import { sharingFacts } from './sharing.ts';

const CLAIMS = 'load-balancer-claims';
const HOST_PORTS = 'load-balancer-host-ports';
/**
 * Queue keys that name no Service. ALL enqueues all managed Services, PENDING enqueues those that
 * lack an address or have a problem, and POOLS reports the pools' problems.
 */
const ALL = 'all';
const PENDING = 'pending';
const POOLS = 'pools';

/** Reconciles until the context's signal fires. */
export function reconcileServices(
  context: ControllerContext,
  cluster: () => ClusterAddresses,
): Promise<void> {
  const { client } = context;
  addViewIndexes(client);
  const reconciler = runReconciler({
    ...context,
    name: 'load-balancer',
    // One at a time: each allocation must see the previous one.
    concurrency: 1,
    watches: watches(client),
    async reconcile(key) {
      if (key === ALL)
        for (const service of managedServices(client)) reconciler.add(keyOf(service));
      else if (key === PENDING)
        for (const service of managedServices(client).filter(hasProblem))
          reconciler.add(keyOf(service));
      else if (key === POOLS) reportPools(context, cluster());
      else await reconcileService(context, key, cluster());
      return { kind: 'done' };
    },
  });
  return reconciler.stopped;
}

function watches(client: Client): ReconcilerWatch[] {
  const all = { since: 'now', keys: () => [ALL] } as const;
  return [
    { kind: 'Service', keys: OWN_KEY, prefilter: BALANCER_TEXTS },
    { kind: 'EndpointSlice', since: 'now', keys: serviceKeysOf },
    { kind: 'Service', ...all, filter: releases(claimsOf) },
    {
      kind: 'Service',
      since: 'now',
      prefilter: BALANCER_TEXTS,
      filter: changes(sharingFacts),
      keys: (service) => [
        PENDING,
        ...poolAddressesOf(service)
          .flatMap((ip) => client.informer('Service').byIndex(CLAIMS, CLAIM.address(ip)))
          .map(keyOf),
      ],
    },
    { kind: 'Pod', ...all, prefilter: ['hostPort'], filter: changes(activeHostPorts) },
    { kind: 'Namespace', ...all, prefilter: [SHARE_ANNOTATION] },
    { kind: 'Node', ...all, filter: changes(nodeFacts) },
    { kind: POOL_KIND, keys: () => [ALL, POOLS] },
  ];
}

async function reconcileService(
  { client, clock, events }: ControllerContext,
  key: string,
  cluster: ClusterAddresses,
): Promise<void> {
  const service = client.informer('Service').get(parseKey(key));
  if (service === undefined || !(isManaged(service) || balancerCondition(service))) return;
  if (await maybeFinalize(client, service)) return;
  const assignment = decideAssignment(service, viewOf(client, service, cluster));
  const status = statusWith(service, assignment, clock.nowMs());
  if (sameStatus(status, service.status ?? {})) return;
  const written = await client.updateStatus('Service', { ...service, status });
  const subject = { apiVersion: 'v1', kind: 'Service', metadata: service.metadata };
  const condition = balancerCondition(written);
  if (assignment?.problem !== undefined) {
    events.event(subject, 'Warning', 'SyncLoadBalancerFailed', assignment.problem);
  } else if (condition?.status === 'True') {
    events.event(subject, 'Normal', 'EnsuredLoadBalancer', condition.message);
  } else if (condition !== undefined) {
    events.event(subject, 'Normal', 'EnsuringLoadBalancer', condition.message);
  }
}

/**
 * Removes other load balancers' finalizers from a terminating Service that this controller serves,
 * so that its deletion can finish. Returns true if any were removed.
 */
async function maybeFinalize(client: Client, service: Service): Promise<boolean> {
  const { deletionTimestamp, finalizers = [] } = service.metadata;
  const kept = finalizers.filter((name) => !BALANCER_FINALIZERS.has(name));
  if (deletionTimestamp === undefined || kept.length === finalizers.length) return false;
  if (!isManaged(service) || balancerCondition(service) === undefined) return false;
  const metadata = { ...service.metadata, finalizers: kept };
  await client.updateStatus('Service', { ...service, metadata });
  return true;
}

/** Registers the indexes of `viewOf`. */
export function addViewIndexes(client: Client): void {
  addBalancerIndexes(client);
  client
    .informer('Service')
    .addIndex(CLAIMS, claimsOf, ['LoadBalancer', 'NodePort', 'externalIPs']);
  client.informer('Pod').addIndex(HOST_PORTS, activeHostPorts, ['hostPort']);
}

/** The inputs of the decision for one Service. */
export function viewOf(client: Client, service: Service, cluster: ClusterAddresses): View {
  const [services, pods] = [client.informer('Service'), client.informer('Pod')];
  const isOther = ({ metadata }: Service) => metadata.uid !== service.metadata.uid;
  return {
    nodes: client.informer('Node').list(),
    pools: listPools(client),
    slices: service.spec.externalTrafficPolicy === 'Local' ? slicesOf(client, service) : [],
    cluster,
    isClaimed: (claim) => services.byIndex(CLAIMS, claim).some(isOther),
    claimantsOf: (claim) => services.byIndex(CLAIMS, claim).filter(isOther),
    namespace: (name) => client.informer('Namespace').get({ name }),
    podsWithHostPort: (port) => pods.byIndex(HOST_PORTS, port),
  };
}

function reportPools({ client, events }: ControllerContext, cluster: ClusterAddresses): void {
  for (const pool of listPools(client)) {
    for (const problem of poolProblems(pool, cluster)) {
      events.event(pool, 'Warning', 'AddressesIgnored', problem);
    }
  }
}

function hasProblem(service: Service): boolean {
  return balancerCondition(service)?.message !== describeAddresses(ingressIps(service));
}

function activeHostPorts(pod: Pod): string[] {
  if (!pod.spec.nodeName || isPodFinished(pod)) return [];
  return hostPortsOf(pod.spec)
    .filter(({ ip }) => !ip.startsWith('127.') && ip !== '::1')
    .map(portKey);
}

function nodeFacts(node: Node): unknown[] {
  const { labels, annotations } = node.metadata;
  const state = [isHostUp(node), lacksPodNetwork(node), whyNotServing(node), isLastResort(node)];
  return [labels, annotations?.[PORTS_ANNOTATION], addressesOfNode(node), ...state];
}

/** Selects the events that change an object's values. */
function changes<T>(valuesOf: (object: T) => readonly unknown[]) {
  return (event: InformerEvent<T>): boolean =>
    !sameStatus(valuesOf(event.object), event.type === 'modified' ? valuesOf(event.previous) : []);
}

/** Selects the events by which an object loses one of its values. */
function releases<T>(valuesOf: (object: T) => readonly string[]) {
  return (event: InformerEvent<T>): boolean => {
    if (event.type === 'added') return false;
    const values = new Set(valuesOf(event.object));
    if (event.type === 'deleted') return values.size > 0;
    return valuesOf(event.previous).some((value) => !values.has(value));
  };
}
