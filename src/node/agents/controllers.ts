/** Starts the controllers: they run while this node leads, with the fence of its term. */

import {
  CLUSTER_FENCE,
  createControllers,
  type NodeLiveness,
  startStandbyCaches,
} from '../../../agents/cluster/index.ts';
import type { LeaseRequests } from '../../../agents/cluster/node-leases/node-leases-controller.ts';
import { askPeer } from '../../actors/messages/message.ts';
import { createSingletonHost } from '../../actors/singleton.ts';
import type { ActorSystem } from '../../actors/types.ts';
import type { Aggregator } from '../../api/aggregation/aggregator.ts';
import type { Authorizer } from '../../api/auth/authorizer.ts';
import type { Client } from '../../client/types.ts';
import { votersTarget } from '../../consensus/membership.ts';
import { GATEWAY_LEVEL, OWN_KINDS_LEVEL, SERVICE_CIDRS_LEVEL } from '../../consensus/versions.ts';
import type { Journal } from '../../contracts/journal.ts';
import type { ClusterUsage, CustomMetrics } from '../../contracts/usage.ts';
import { createJournalController } from '../../diagnostics/index.ts';
import { trustBundle } from '../../encryption/key-set.ts';
import type { ReplicaParts } from '../../extension/feature.ts';
import type { ReplicaFeatures } from '../../extension/load.ts';
import { nthAddress } from '../../lib/ip.ts';
import type { ClockComparison } from '../../membership/clocks/clock-comparison.ts';
import { clusterAddressesOf, followClusterAddresses } from '../../membership/cluster-addresses.ts';
import { probeHost } from '../../membership/heartbeats.ts';
import { peerOfNode } from '../../membership/members.ts';
import { nodeRoles } from '../../membership/node-roles.ts';
import { allKinds } from '../../resources/registry.ts';
import { cidrsOf } from '../../settings/cluster-cidrs.ts';
import type { NodeContext } from '../context.ts';
import { certificateSigner } from '../serving/certificates.ts';
import { KEEP_IMAGES } from './image-messages.ts';
import { mayOldReleaseLead } from './old-leaders.ts';
import { createOrderSender } from './order-sender.ts';

export type ControllerComponents = {
  readonly actors: ActorSystem;
  readonly aggregator: Aggregator;
  readonly client: Client;
  readonly comparison: Pick<ClockComparison, 'compareIfInDoubt'>;
  readonly authorizer: Authorizer;
  readonly features: Pick<ReplicaFeatures, 'kinds' | 'roles' | 'holdsLevel'>;
  readonly featureParts: readonly ReplicaParts[];
  readonly journal: Journal;
  readonly leaseRequests: LeaseRequests;
  readonly usage: ClusterUsage;
  readonly customMetrics: CustomMetrics;
  readonly liveness: NodeLiveness;
};

/** Registers every controller; they start and stop with this node's leadership. */
export function startControllers(
  { core, config, shared, stops, simulation }: NodeContext,
  components: ControllerComponents,
): void {
  const { clock, random, log } = shared;
  const { actors, client, authorizer, journal, usage, features, featureParts } = components;
  const { consensus, store, cluster, keyring, nodeAddresses, site } = core;
  const clusterAddresses = clusterAddressesOf(store, { ...config, nodeAddresses, site }, cluster);
  const { clusterCidrs, serviceCidrs } = cidrsOf(cluster);
  const host = createSingletonHost({
    system: actors,
    onLeadership: (listener) => consensus.onLeadership(listener),
    // A node that has just started may have a wrong clock, by which no controller may decide.
    async claimFence(fence, term) {
      await Promise.all([store.claimFence(fence, term), components.comparison.compareIfInDoubt()]);
    },
    fence: CLUSTER_FENCE,
    clock,
    random,
    logger: log,
  });
  const deps = { client, clock, random, logger: log, journal };
  const controllers = createControllers(deps, {
    kinds: allKinds,
    authority: {
      bundle: () => trustBundle(keyring.keys),
      onChange: (listener) => keyring.onChange(listener),
    },
    certificateSigner: certificateSigner(() => keyring.trusted[0], authorizer, clock),
    usage,
    customMetrics: components.customMetrics,
    featureRoles: features.roles,
    gatewayDefinitions: { mayInstall: () => consensus.levels().level >= GATEWAY_LEVEL },
    skeinDefinitions: {
      kinds: features.kinds,
      mayInstall: () => consensus.levels().level >= OWN_KINDS_LEVEL,
    },
    initialObjects: { serviceCidrs },
    serviceCidrs: {
      serviceCidrs,
      clusterAddresses,
      followAddresses: (changed) => followClusterAddresses(store, changed),
      hasLevel: () => consensus.levels().level >= SERVICE_CIDRS_LEVEL,
    },
    kubernetesService: {
      serviceIp: nthAddress(serviceCidrs[0] ?? '', 1),
      apiPort: config.apiPort,
    },
    loadBalancer: { clusterAddresses },
    ...(config.clusterDns === 'node' ? { dnsService: { serviceCidrs } } : {}),
    aggregator: components.aggregator,
    nodeLeases: {
      leaseDurationSeconds: config.nodeLeaseDurationSeconds,
      requests: components.leaseRequests,
    },
    nodeIpam: { clusterCidrs, clusterAddresses },
    nodeLifecycle: {
      defaultTolerationSeconds: config.defaultTolerationSeconds,
      liveness: components.liveness,
      probeHost: simulation?.probeHost ?? ((node) => probeHost(store, node)),
    },
    nodeRoles: {
      roles: nodeRoles(store),
      replicasMax: config.replicasMax,
      votersOf: (replicas) => votersTarget(replicas, config.votersMax),
    },
    spareImages: {
      ...nodeRoles(store),
      keep: async (node, images, signal) =>
        askPeer(core.mesh, KEEP_IMAGES, { peer: peerOfNode(store, node), body: images, signal }),
    },
    podGc: { terminatedPodThreshold: config.terminatedPodGcThreshold },
    persistentVolumes: { cloudVolumes: config.cloudVolumes },
    standIns: {
      isOn: config.standIns === 'on',
      defaultTolerationSeconds: config.defaultTolerationSeconds,
    },
    statefulSets: {
      mayOldReleaseLead: () =>
        mayOldReleaseLead(client.informer('Node'), features.holdsLevel(core.state)),
    },
  });
  const ownTerm = () =>
    consensus.status().role === 'leader' ? core.state.fenceTerm(CLUSTER_FENCE) : undefined;
  const orders = createOrderSender({ ...core, ownTerm });
  const { customMetrics, liveness } = components;
  const leader = { deps, orders, customMetrics, liveness };
  stops.add('controllers', () => host.stop());
  for (const { name, behaviour } of [
    createJournalController(deps, journal),
    ...controllers,
    ...featureParts.flatMap((parts) => parts.controllers?.(leader) ?? []),
  ])
    host.register(name, behaviour);
  startStandbyCaches(client, allKinds);
}
