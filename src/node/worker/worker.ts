/**
 * Composes a worker: its core, the node agents, its two ports and the control socket. Nothing here waits
 * for a replica: a worker that starts alone runs its pods, Services and names from its disk.
 */

import { RuleHealth } from '../../../agents/node/common/nftables/rule-health.ts';
import { createNodeAgents } from '../../../agents/node/index.ts';
import type { ActorSystem } from '../../actors/types.ts';
import { serveControl } from '../../control/server.ts';
import { startOwnHistory } from '../../diagnostics/history/own-history.ts';
import { serveProxyProbes } from '../../diagnostics/outbound/serve.ts';
import { serveOwnPaths } from '../../diagnostics/paths/own-paths.ts';
import { serveProbes } from '../../diagnostics/traffic/serve.ts';
import type { WorkerExtension } from '../../extension/feature.ts';
import { loadAll } from '../../extension/load.ts';
import { recordHostChanges } from '../../host/host-changes.ts';
import { keepIdleMemoryLow } from '../../host/idle-memory.ts';
import { releaseMemory } from '../../host/release-memory.ts';
import { systemClock } from '../../lib/clock.ts';
import { createBeatTable } from '../../lib/event-loop/loop-beats.ts';
import type { Logger } from '../../lib/logger.ts';
import { clusterAddressesOf } from '../../membership/cluster-addresses.ts';
import { reportOf } from '../../membership/liveness/protocol.ts';
import { workerOfNode } from '../../membership/worker-records.ts';
import { listenAddress } from '../../settings/own-addresses.ts';
import {
  dormantSettings,
  untrustedSettings,
  unusedSettings,
} from '../../settings/worker-settings.ts';
import { passApiThrough, passKubeletThrough } from '../../workers/worker/passthrough.ts';
import { createRemoteClient } from '../../workers/worker/remote-client.ts';
import { savedTokens } from '../../workers/worker/saved-tokens.ts';
import { agentOptions } from '../agents/agent-options.ts';
import { type ClusterImages, startClusterImages } from '../agents/cluster-images.ts';
import { nodeHost, volumeDriverOf } from '../agents/feature-host.ts';
import { imagesOfReplicas } from '../agents/image-sources.ts';
import { membersPort } from '../agents/members-port.ts';
import { openPodPorts } from '../agents/pod-ports.ts';
import { startAgents } from '../agents/start-agents.ts';
import { Autonomy } from '../autonomy/autonomy.ts';
import { compareWorkerClocks, serveClocks, withAgreedClock } from '../clocks.ts';
import type { NodeContext, NodeRole, RunningParts, Starting } from '../context.ts';
import { agentFindings, type HealthSources, readinessOf } from '../control/agent-health.ts';
import { wireOutbound } from '../outbound/wiring.ts';
import { startOwnProbes } from '../own-probes.ts';
import { serveUsage } from '../serving/cluster-usage.ts';
import { serveNodeInternals } from '../serving/node-internals.ts';
import { apiEndpoints, followEndedReplicas } from './api-replicas.ts';
import { untilServingGranted } from './serving-grant.ts';
import { workerRoutes } from './worker-control.ts';
import { openWorker, type WorkerCore } from './worker-core.ts';

type Context = NodeContext<WorkerCore>;

type AgentParts = {
  readonly actors: ActorSystem;
  readonly images: ClusterImages;
  readonly extensions: readonly WorkerExtension[];
};

export function workerRole(log: Logger): NodeRole {
  const releaseHeaps = () => releaseMemory({ clock: systemClock, log });
  return {
    beats: createBeatTable(),
    releaseHeaps,
    start: (starting) => startWorker(starting, releaseHeaps),
  };
}

async function startWorker(
  bare: Starting,
  releaseHeaps: () => Promise<void>,
): Promise<RunningParts> {
  const starting = withAgreedClock(bare);
  const { config, paths, shared, stops, given, runtime } = starting;
  const { clock, log, metrics } = shared;
  let health: HealthSources | undefined;
  const core = await openWorker(starting, () =>
    reportOf(health ? readinessOf(health) : 'starting', shared.evidence.symptoms()),
  );
  const context = { ...starting, core };
  const { mesh, inbox, actors, store } = core;
  const outboundRoutes = wireOutbound(context);
  const clocks = serveClocks(context, clock);
  compareWorkerClocks(context, clocks);
  const endIdleMemory = keepIdleMemoryLow({ clock, log, releaseHeaps, isHub: () => false });
  stops.add('memory of an idle node', async () => endIdleMemory());
  await recordHostChanges(config, core.cluster);
  const kubeletPort = await openPorts(context);
  stops.add('actors', () => actors.shutdown());
  const images = startClusterImages(context, imagesOfReplicas({ mesh, store, clock }, 'worker'));
  const extensions = await loadAll(starting.features, 'worker');
  const { agents, ruleHealth, ...forFeatures } = await createAgents(context, {
    actors,
    images,
    extensions,
  });
  const { pods, addresses } = agents;
  pods.advertisePort(kubeletPort);
  pods.onReadiness(() => core.uplink.reportChanged());
  shared.evidence.onChange(() => core.uplink.reportChanged());
  const unused = await unusedSettings(config, given);
  for (const text of [unused, dormantSettings(given)]) if (text !== undefined) log.warn({}, text);
  const settings = () =>
    [unused, untrustedSettings(config, given, workerOfNode(store, config.nodeName))]
      .filter(Boolean)
      .join('; ') || undefined;
  const problems = { priority: () => shared.priorityProblem, settings };
  health = {
    pods,
    ruleHealth,
    evidence: shared.evidence,
    problems: { ...agents.problems, ...problems },
  };
  const sources = health;
  const host = nodeHost(context, {
    ...forFeatures,
    actors,
    images,
    created: agents,
    health: () => agentFindings(core, sources),
  });
  const features = extensions.map((one) => one.start?.(host) ?? {});
  await startAgents(context, { ...agents, images, client: host.client, features });
  serveUsage({ mesh, inbox, store, clock, runtime }, config);
  serveNodeInternals({ mesh, inbox, store, metrics, details: pods.details }, config);
  serveHistory(context);
  serveOwnPaths({ mesh, inbox, podPaths: agents.podPaths });
  const own = { ...config, nodeAddresses: core.nodeAddresses, site: core.site };
  serveProbes(inbox, { clock, clusterAddresses: clusterAddressesOf(store, own, core.cluster) });
  serveProxyProbes(inbox);
  const routes = {
    ...workerRoutes({ core, config, clock, actors, images, health }),
    ...outboundRoutes,
    'GET /clocks': () => clocks.comparison.compare(),
  };
  const control = await serveControl(paths.socket, routes, log);
  stops.add('control socket', () => control.close());
  for (const parts of features) parts.onStarted?.();
  const { detectedAddresses } = core;
  return { pods, addresses, detectedAddresses, transferLeadership: async () => {} };
}

async function createAgents(context: Context, { actors, images, extensions }: AgentParts) {
  const { core, config, paths, shared, stops } = context;
  const { clock, random, log, metrics } = shared;
  const { store, uplink, vault } = core;
  const client = createRemoteClient({ store, uplink, clock, random, metrics, logger: log });
  stops.add('client', async () => client.stop());
  const ruleHealth = new RuleHealth(clock);
  const hasLeader = () => uplink.home !== undefined;
  const directoryOf = (uid: string) => `${paths.pods}/pods/${uid}`;
  const followLeader = (changed: () => void) => {
    const ends = [uplink.onHome(changed), uplink.onLoss(changed)];
    return () => {
      for (const end of ends) end();
    };
  };
  startOwnProbes(context, { ruleHealth, followLeader });
  const members = membersPort({ core, client, clock, hasLeader, uplink }, config);
  const basics = { actors, client, clock, random, log, members, nodeName: config.nodeName };
  const options = agentOptions(core, config);
  const agents = createNodeAgents(
    {
      ...basics,
      metrics,
      ruleHealth,
      evidence: shared.evidence,
      site: core.site,
      images: images.loaded,
      linkLost: () => shared.links.emit('lost'),
      routing: new Autonomy({ ...basics, followLeader }),
      objectApi: undefined,
      untilMayServe: (signal) => untilServingGranted(store, signal),
      pods: await openPodPorts(context, {
        client,
        images,
        vault,
        tokens: (client, log) => savedTokens({ client, log, vault, directoryOf, copy: store }),
      }),
      volumeDriver: volumeDriverOf(extensions, context),
    },
    { ...options, announcer: { ...options.announcer, defaultPool: [] } },
  );
  return { agents, ruleHealth, agentDeps: basics };
}

/** Listens on the API port and the kubelet port. Resolves with the latter; 0 if it is turned off. */
async function openPorts({
  core,
  config,
  shared: { clock, log },
  stops,
}: Context): Promise<number> {
  const host = listenAddress(config, core.nodeAddresses);
  const { store, membership, uplink, mesh } = core;
  // The worker's home is known to have a leader. If the link to the home is relayed, the home
  // cannot be dialled, so the relay comes first instead.
  const first = () => mesh.paths().find(({ peer }) => peer === uplink.home)?.via ?? uplink.home;
  const replicas = { store, clock, first, replicas: () => membership.replicas };
  const api = await passApiThrough({ host, port: config.apiPort }, () => apiEndpoints(replicas));
  const unfollow = followEndedReplicas(replicas, api.disconnect);
  stops.add('api', () => {
    unfollow();
    return api.close();
  });
  if (config.kubeletPort === 0) return 0;
  const kubelet = await passKubeletThrough({ ...core, log }, { host, port: config.kubeletPort });
  stops.add('kubelet port', kubelet.close);
  return kubelet.port;
}

function serveHistory({ core, config, paths, shared, stops, runtime }: Context): void {
  const { clock, log } = shared;
  const { stop } = startOwnHistory(
    { ...core, members: () => [], runtime, clock, log },
    { nodeName: config.nodeName, directory: paths.pods },
  );
  stops.add('usage history', async () => stop());
}
