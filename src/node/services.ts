/**
 * Starts everything of a node above the store: API, actors, agents, joining, the control socket.
 */

import { isUndialable } from '../../agents/common/undialable.ts';
import type { AnnouncedAddresses } from '../../agents/node/announcer/announcer-agent.ts';
import type { OwnApi } from '../../agents/node/common/members.ts';
import { RuleHealth } from '../../agents/node/common/nftables/rule-health.ts';
import { createNodeAgents } from '../../agents/node/index.ts';
import type { PodsAgent } from '../../agents/node/pods/pods-agent.ts';
import type { ActorSystem } from '../actors/types.ts';
import type { Listener } from '../api/http/listener.ts';
import type { DiagnosticRoutes, ServePath } from '../api/server/diagnostic-routes.ts';
import type { StreamsFor } from '../api/streams/endpoints.ts';
import type { Client } from '../client/types.ts';
import type { LastLines } from '../contracts/last-lines.ts';
import { REMOTE_ROUTES_PATH } from '../control/remote-access.ts';
import { type ControlRoutes, serveControl } from '../control/server.ts';
import { ClusterKey } from '../encryption/cluster-key.ts';
import type { ReplicaParts } from '../extension/feature.ts';
import type { ReplicaHost } from '../extension/host.ts';
import { merged, type ReplicaFeatures } from '../extension/load.ts';
import { objectApiPort } from '../extension/object-api-port.ts';
import type { Logger } from '../lib/logger.ts';
import { VERSION } from '../lib/version.ts';
import { acceptJoin } from '../membership/joining/accept-join.ts';
import { tokenSecret } from '../membership/joining/join-tokens.ts';
import type { StartedMembership } from '../membership/joining/membership.ts';
import { serveLeaving } from '../membership/leaving.ts';
import { Liveness } from '../membership/liveness/liveness.ts';
import { memberOfNode } from '../membership/members.ts';
import { answers, removeNode } from '../membership/removal.ts';
import { SplitWatch } from '../membership/split/split-watch.ts';
import { volumeContext } from '../membership/stored-volumes.ts';
import { remoteContainerStreams } from '../mesh/container-client.ts';
import { serveJoin } from '../mesh/join.ts';
import { dismissLostWrites } from '../recovery/returning/findings.ts';
import { SecretsAtRest } from '../rotation/secrets-at-rest.ts';
import { bindProblem } from '../settings/own-addresses.ts';
import type { Gateway } from '../workers/replica/gateway.ts';
import { startAfterRecovery } from './after-recovery.ts';
import { agentOptions } from './agents/agent-options.ts';
import { apiAccess } from './agents/api-access.ts';
import { type ClusterImages, startClusterImages } from './agents/cluster-images.ts';
import { startControllers } from './agents/controllers.ts';
import { nodeHost, volumeDriverOf } from './agents/feature-host.ts';
import { membersPort } from './agents/members-port.ts';
import { connectNodeLeases } from './agents/node-leases.ts';
import { openPodPorts, podTokens, VAULT } from './agents/pod-ports.ts';
import { ownOutdatedSnapshots, startSnapshots } from './agents/snapshots-agent.ts';
import { startAgents } from './agents/start-agents.ts';
import { serveWorkerImages } from './agents/worker-images.ts';
import { Autonomy } from './autonomy/autonomy.ts';
import { compareReplicaClocks, type NodeClocks } from './clocks.ts';
import type { NodeContext } from './context.ts';
import { type ControlComponents, controlRoutes } from './control/control-routes.ts';
import { NodeHealthChecks } from './control/health.ts';
import type { RemoteComponents } from './control/remote-routes.ts';
import { hasQuorum, reportStatus, withWorkers } from './control/status-report.ts';
import { wireOutbound } from './outbound/wiring.ts';
import { startOwnProbes } from './own-probes.ts';
import { moveApiClients, watchOwnApi } from './serving/api-clients.ts';
import { startApi } from './serving/api-server.ts';
import { compareAccess } from './serving/compare-access.ts';
import { startNodeDiagnostics, startNodeJournal } from './serving/diagnostics.ts';
import { keepKeys } from './serving/keys.ts';
import { type LocalApi, openLocalApi } from './serving/local-api.ts';
import { serveNodeInternals } from './serving/node-internals.ts';
import { openGateway, serveWorkerRequests, watchWorkers } from './worker-gateway.ts';

/** The services that a shutdown of the machine drains. */
export type Services = { readonly pods: PodsAgent; readonly addresses: AnnouncedAddresses };

type AgentParts = {
  readonly local: LocalApi;
  readonly actors: ActorSystem;
  readonly images: ClusterImages;
  readonly gateway: Gateway;
  readonly split: SplitWatch;
  readonly ownApi: OwnApi;
  readonly features: ReplicaFeatures;
};

const NO_LINES = { quotes: [], unasked: [] };

/** Starts the services in order. Each service depends only on services started before it. */
export async function startServices(
  context: NodeContext,
  features: ReplicaFeatures,
  { clocks, membership }: { readonly clocks: NodeClocks; readonly membership: StartedMembership },
): Promise<Services> {
  const { core, config, shared, stops, signal, begin } = context;
  const { mesh, inbox, actors, store, consensus, keyring } = core;
  const { clock, random, log, metrics } = shared;
  await begin('api');
  const outboundRoutes = wireOutbound(context, async () =>
    (await import('./outbound/replica-servers.ts')).replicaServers(context, client, features),
  );
  const secrets = new SecretsAtRest(
    {
      store,
      encryption: core.state.encryption,
      keyring,
      mesh,
      inbox,
      consensus,
      clock,
      random,
      log,
      outdatedSnapshots: () => ownOutdatedSnapshots(context),
    },
    { takeOver: config.secretsEncryption },
  );
  stops.add('secrets at rest', () => secrets.stop());
  const journal = startNodeJournal(context);
  const local = await openLocalApi(context, journal, features);
  const { client, usage } = local;
  stops.add('actors', () => actors.shutdown());
  const images = startClusterImages(context);
  const gateway = openGateway(context, local);
  compareReplicaClocks(context, clocks, gateway);
  const { comparison } = clocks;
  serveWorkerImages({ mesh, inbox, clock, gateway, images });
  const split = watchSplit(context);
  const ownApi = watchOwnApi(context);
  const { created, health, ...forFeatures } = await createAgents(context, {
    local,
    actors,
    images,
    gateway,
    split,
    ownApi,
    features,
  });
  const { agents, pods, podPaths, addresses } = created;

  const streamsOf = containerStreams(context, pods);
  const streamsFor: StreamsFor =
    context.simulation?.streamsFor ?? (({ spec }) => streamsOf(spec.nodeName ?? ''));
  const status = () =>
    withWorkers(reportStatus(core, config, { version: VERSION, health: health.report() }), store);
  const lastLines: LastLines = async (query) =>
    featureParts.find((parts) => parts.lastLines)?.lastLines?.(query) ?? NO_LINES;
  const { companyCertificate } = local.components;
  const diagnostics = startNodeDiagnostics(context, {
    client,
    streamsFor,
    lastLines,
    journal,
    actors,
    status,
    podPaths,
    why: features.why,
    imageOffers: (name, signal) => images.offersOf(name, signal),
    companyCertificate,
  });
  const { authorizer } = local.permissions;
  const apiServer = Promise.withResolvers<Listener>();
  const host: ReplicaHost = {
    ...nodeHost(context, {
      ...forFeatures,
      actors,
      created,
      images,
      health: () => health.report(),
    }),
    authorizer,
    companyCertificate,
    journal,
    diagnostics,
    status,
    streamsOf,
    objects: { verbs: local.ownVerbs, kinds: local.kinds, store },
    api: apiAccess(config, core.keyring),
    apiServer: apiServer.promise,
    workerOf: (peer) => gateway.workerOf(peer),
  };
  const featureParts: ReplicaParts[] = features.extensions.map((one) => one.start?.(host) ?? {});
  health.addWarnings({ access: () => local.components.followed.problem() });
  if (companyCertificate) health.addWarnings({ certificate: companyCertificate.problem });
  health.addWarnings({ clock: () => comparison.othersProblem() });
  health.addWarnings(merged(featureParts.map(({ problems }) => problems)));
  const leases = connectNodeLeases({ ...core, clock, log }, config.nodeLeaseDurationSeconds);
  const openSite = featureParts.find((parts) => parts.openSite)?.openSite;
  const control = Promise.withResolvers<ControlRoutes>();
  const api = await startApi(context, local, {
    leaseReaders: leases.readers,
    volumeContext: volumeContext(core),
    streamsFor,
    internals: serveNodeInternals({ ...core, metrics, details: pods.details }, config),
    health: health.checks,
    diagnostics: withPaths(diagnostics.apiRoutes, featureParts, { store, routes: control.promise }),
    stateResources: features.stateResources,
    ...(openSite && { openSite }),
  });
  apiServer.resolve(api.server);
  // Only now have all access files been read.
  health.addWarnings(compareAccess(context, local.components.followed));
  moveApiClients(context, ownApi, api.server);
  pods.advertisePort(api.kubeletPort);

  // These two run concurrently, since both mostly wait: `keepKeys` for the disk, `startAgents` for
  // the kernel and the runtime.
  const keys = keepKeys(context, { api, client, secrets });
  const running = startAgents(context, { agents, pods, images, client, features: featureParts });
  // Wait for both before throwing, so that neither is still running after the other has failed the
  // start.
  await Promise.allSettled([keys, running]);
  const [rotation] = await Promise.all([keys, running]);

  await begin('controllers');
  signal.throwIfAborted();
  const { aggregator, customMetrics } = api;
  const { evidence } = shared;
  const readiness = () => {
    // Liveness calls this every second, so a pending write of the log needs no timer of its own.
    if (consensus.diskSilence() !== undefined) evidence.doubt('disk');
    return health.reportedReadiness();
  };
  const isWithheld = () => split.state().kind === 'cut-off';
  const liveness = new Liveness(
    { ...core, clock, readiness, evidence, isWithheld },
    config.nodeName,
  );
  stops.add('liveness', async () => liveness.stop());
  startControllers(context, {
    comparison,
    features,
    featureParts,
    leaseRequests: leases.requests,
    liveness: watchWorkers(context, gateway, liveness),
    actors,
    client,
    authorizer,
    aggregator,
    journal,
    usage,
    customMetrics,
  });
  serveWorkerRequests(context, { gateway, api, diagnostics }, serveJoining(context, client));
  await startAfterRecovery(context, client);
  const featureRoutes = {
    ...(await startSnapshots(context, { actors, client })),
    ...diagnostics.controlRoutes,
    ...merged(featureParts.map(({ controlRoutes }) => controlRoutes)),
    ...outboundRoutes,
    'GET /clocks': () => comparison.compare(),
    'DELETE /lost-writes': async () => ({ dismissed: await dismissLostWrites(store) }),
  };
  const controlled = { actors, secrets, rotation, images, client, health: () => health.report() };
  control.resolve(
    await serveControlSocket(
      context,
      { ...controlled, membership, companyCertificate },
      featureRoutes,
    ),
  );
  for (const parts of featureParts) parts.onStarted?.();
  return { pods, addresses };
}

/** Adds the features' paths and the routes of commands below /skein/v1. */
function withPaths(
  routes: DiagnosticRoutes,
  features: readonly ReplicaParts[],
  remote: Omit<RemoteComponents, 'featureAccess'>,
): DiagnosticRoutes {
  const entries = Object.entries(merged(features.map(({ apiPaths }) => apiPaths)));
  const paths = new Map(entries.map(([path, serve]) => [`/skein/v1/${path}`, serve]));
  const featureAccess = merged(features.map(({ remoteAccess }) => remoteAccess));
  const servePath: ServePath = async (server, exchange) => {
    if (!exchange.path.startsWith(`${REMOTE_ROUTES_PATH}/`)) {
      return (paths.get(exchange.path) ?? routes.servePath)(server, exchange);
    }
    const { serveRemoteRoute } = await import('./control/remote-routes.ts');
    return serveRemoteRoute({ ...remote, featureAccess }, server, exchange);
  };
  return { ...routes, servePath };
}

function watchSplit({ core, shared: { clock, log }, stops }: NodeContext): SplitWatch {
  const { mesh, inbox, consensus, keyring } = core;
  const leads = () => consensus.status().role === 'leader' && hasQuorum(consensus.status(), mesh);
  const split = new SplitWatch({
    mesh,
    inbox,
    leads,
    cipher: keyring.localCipher('split'),
    clock,
    log,
  });
  stops.add('split watch', async () => split.stop());
  return split;
}

/** Creates the node agents and the health checks that watch them. Starts none. */
async function createAgents(
  context: NodeContext,
  { local, actors, images, gateway, split, ownApi, features }: AgentParts,
) {
  const { core, config, shared } = context;
  const { clock, random, log, metrics } = shared;
  const { client, kinds } = local;
  const hasLeader = () => core.consensus.status().leader !== undefined;
  const { localKey } = core.cluster;
  const vault = (localKey ? ClusterKey.fromText(localKey) : core.keyring).localCipher(VAULT);
  const tokens = (asNode: Client, log: Logger) =>
    podTokens({ client: asNode, issuer: local.tokens, log });
  const cutOff = () => split.problem();
  const ruleHealth = new RuleHealth(clock);
  const followLeader = (changed: () => void) => core.consensus.onLeader(changed);
  if (context.simulation === undefined) startOwnProbes(context, { ruleHealth, followLeader });
  const members = membersPort({ core, client, clock, hasLeader, split, ownApi, gateway }, config);
  const basics = { actors, client, clock, random, log, members, nodeName: config.nodeName };
  const created =
    context.simulation?.createAgents(basics) ??
    createNodeAgents(
      {
        ...basics,
        metrics,
        ruleHealth,
        evidence: shared.evidence,
        site: core.site,
        images: images.loaded,
        linkLost: () => shared.links.emit('lost'),
        routing: new Autonomy({ ...basics, followLeader }),
        objectApi: objectApiPort({
          verbs: local.ownVerbs,
          kinds,
          store: core.store,
          authorizer: local.permissions.authorizer,
        }),
        pods: await openPodPorts(context, { client, tokens, vault, images, cutOff }),
        volumeDriver: volumeDriverOf(features.extensions, context),
      },
      agentOptions(core, config),
    );
  const isBehindNat = () => {
    const node = client.informer('Node').get({ name: config.nodeName });
    return node !== undefined && isUndialable(node);
  };
  const problems = {
    ...created.problems,
    priority: () => shared.priorityProblem,
    settings: () => bindProblem(config, isBehindNat),
  };
  const health = new NodeHealthChecks(core, {
    pods: created.pods,
    ruleHealth,
    evidence: shared.evidence,
    problems,
    cutOff,
  });
  return { created, health, agentDeps: basics, cutOff };
}

/** Finds the logs, exec and ports of a node's pods: here, or over the mesh. */
function containerStreams({ core, config }: NodeContext, pods: PodsAgent) {
  return (nodeName: string) => {
    if (nodeName === config.nodeName) return pods.streams;
    const member = memberOfNode(core.store, nodeName);
    return member && remoteContainerStreams(core.mesh, member.peer, nodeName);
  };
}

/**
 * Admits machines that present a join token, and removes members that ask to leave. Returns the
 * function that removes a node.
 */
export function serveJoining(
  { core, config, shared, stops }: NodeContext,
  client: Client,
): (node: string) => Promise<unknown> {
  const { mesh, store, consensus, cluster, keyring } = core;
  const { clock, log } = shared;
  const { clusterId } = cluster;
  const remove = (node: string) =>
    removeNode({ store, consensus, mesh, client, clusterId, log }, node);
  serveLeaving(core.inbox, store, remove);
  const isAlive = (peer: string) => answers(mesh, peer);
  const hasPods = async (node: string) =>
    (await client.list('Pod', { fieldSelector: `spec.nodeName=${node}` })).items.length > 0;
  const accepting = {
    cluster,
    keyring,
    store,
    consensus,
    log,
    isAlive,
    hasPods,
    remove,
    replicasMax: config.replicasMax,
  };
  const endJoin = serveJoin(mesh, {
    verify: (id) => tokenSecret(store, clock, id),
    accept: (request, peer, tokenId) => acceptJoin(accepting, { peer, tokenId }, request),
  });
  stops.add('joining', endJoin);
  return remove;
}

async function serveControlSocket(
  { core, config, paths, shared: { clock, log }, stops }: NodeContext,
  parts: Omit<ControlComponents, 'core' | 'config' | 'clock' | 'log' | 'version'>,
  featureRoutes: ControlRoutes,
): Promise<ControlRoutes> {
  const coreRoutes = controlRoutes({ core, config, clock, log, ...parts, version: VERSION });
  const routes = { ...coreRoutes, ...featureRoutes };
  const control = await serveControl(paths.socket, routes, log);
  stops.add('control socket', () => control.close());
  return routes;
}
