/** Starts the controllers: they run while this node leads, with the fence of its term. */

import {
  CLUSTER_FENCE,
  createControllers,
  type NodeLiveness,
  startStandbyCaches,
} from '../../../agents/cluster/index.ts';
import type { LeaseRequests } from '../../../agents/cluster/node-leases/node-leases-controller.ts';
import { createSingletonHost } from '../../actors/singleton.ts';
import type { ActorSystem } from '../../actors/types.ts';
import type { Aggregator } from '../../api/aggregation/aggregator.ts';
import type { Authorizer } from '../../api/auth/authorizer.ts';
import type { Client } from '../../client/types.ts';
import { votersTarget } from '../../consensus/membership.ts';
import {
  CHAOS_LEVEL,
  GATEWAY_LEVEL,
  INTEGRITY_LEVEL,
  OWN_KINDS_LEVEL,
} from '../../consensus/versions.ts';
import type { ContainerStreams } from '../../contracts/container-streams.ts';
import type { Explain } from '../../contracts/diagnostics.ts';
import type { Journal } from '../../contracts/journal.ts';
import type { ClusterUsage, CustomMetrics } from '../../contracts/usage.ts';
import {
  createAlertsController,
  createJournalController,
  type Diagnostics,
} from '../../diagnostics/index.ts';
import { trustBundle } from '../../encryption/key-set.ts';
import type { BackupNodes } from '../../features/backups/protocol/backup-orders.ts';
import { restorersOf } from '../../features/backups/wiring/restorers.ts';
import { helmHost } from '../../features/charts/cluster/helm-host.ts';
import type { FleetPorts } from '../../features/fleet/cluster/ports.ts';
import { rebootPorts } from '../../features/maintenance/wiring/reboots.ts';
import { upgradePorts } from '../../features/maintenance/wiring/upgrade-ports.ts';
import { nthAddress } from '../../lib/ip.ts';
import { clusterAddressesOf } from '../../membership/cluster-addresses.ts';
import { probeHost } from '../../membership/heartbeats.ts';
import { nodeRoles } from '../../membership/node-roles.ts';
import { allKinds } from '../../resources/registry.ts';
import { cidrsOf } from '../../settings/cluster-cidrs.ts';
import type { NodeContext } from '../context.ts';
import { certificateSigner } from '../serving/certificates.ts';
import { type ObjectApiComponents, objectApiPort } from './object-api-port.ts';

export type ControllerComponents = {
  readonly actors: ActorSystem;
  readonly aggregator: Aggregator;
  readonly client: Client;
  readonly authorizer: Authorizer;
  readonly objects: ObjectApiComponents;
  readonly journal: Journal;
  /** Absent: the verdicts of GameDays have no cause. */
  readonly explain?: Explain;
  /** Absent: no alerts are sent. */
  readonly findings?: Diagnostics['findings'];
  /** Absent: no backups are made. */
  readonly backups?: BackupNodes;
  /** Absent: the cluster is neither a hub nor a site. */
  readonly fleet?: () => Promise<FleetPorts>;
  readonly leaseRequests: LeaseRequests;
  readonly usage: ClusterUsage;
  readonly customMetrics: CustomMetrics;
  readonly liveness: NodeLiveness;
  /** Absent: no controller reads the log of a pod. */
  readonly streamsOf?: (nodeName: string) => ContainerStreams | undefined;
};

/** Registers every controller; they start and stop with this node's leadership. */
export function startControllers(
  { core, config, shared, stops }: NodeContext,
  components: ControllerComponents,
): void {
  const { clock, random, log } = shared;
  const { actors, client, authorizer, journal, usage } = components;
  const { consensus, store, cluster, keyring, nodeAddresses, site } = core;
  const clusterAddresses = clusterAddressesOf(store, { ...config, nodeAddresses, site }, cluster);
  const { clusterCidrs, serviceCidrs } = cidrsOf(cluster);
  const host = createSingletonHost({
    system: actors,
    onLeadership: (listener) => consensus.onLeadership(listener),
    claimFence: (fence, term) => store.claimFence(fence, term),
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
    certificateSigner: certificateSigner(() => keyring.trusted[0], authorizer),
    usage,
    customMetrics: components.customMetrics,
    chaos: {
      readLog: components.streamsOf,
      nodes: async () =>
        (await import('../../features/chaos/wiring/node-chaos-ports.ts')).nodeChaosPorts(
          core,
          clock,
        ),
      gameDay: { journal, explain: components.explain, customMetrics: components.customMetrics },
    },
    reboots: rebootPorts(core, clock),
    chaosDefinitions: { mayInstall: () => consensus.levels().level >= CHAOS_LEVEL },
    charts: config.helmController
      ? {
          ...helmHost({ core, config }),
          objectApiAs: (writer) => objectApiPort(components.objects, { ...writer, authorizer }),
          mayInstall: () => consensus.levels().level >= OWN_KINDS_LEVEL,
        }
      : undefined,
    gatewayDefinitions: { mayInstall: () => consensus.levels().level >= GATEWAY_LEVEL },
    skeinDefinitions: { mayInstall: () => consensus.levels().level >= OWN_KINDS_LEVEL },
    backups: components.backups,
    fleet: components.fleet,
    initialObjects: { serviceCidrs },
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
      probeHost: (node) => probeHost(store, node),
    },
    nodeRoles: {
      roles: nodeRoles(store),
      replicasMax: config.replicasMax,
      votersOf: (replicas) => votersTarget(replicas, config.votersMax),
    },
    restorers: restorersOf({ core, config }),
    upgrades: { ports: () => upgradePorts({ core, shared }) },
    persistentVolumes: { cloudVolumes: config.cloudVolumes },
    replicatedVolumes: {
      hasIntegrityLevel: () => consensus.levels().level >= INTEGRITY_LEVEL,
      clusterId: cluster.clusterId,
      defaultTolerationSeconds: config.defaultTolerationSeconds,
    },
  });
  const alerts = components.findings ? [createAlertsController(deps, components.findings)] : [];
  stops.add('controllers', () => host.stop());
  for (const { name, behaviour } of [
    createJournalController(deps, journal),
    ...controllers,
    ...alerts,
  ])
    host.register(name, behaviour);
  startStandbyCaches(client, allKinds);
}
