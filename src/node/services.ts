/**
 * Starts everything of a node above the store: API, actors, agents, joining, the control socket.
 */

import type { AnnouncedAddresses } from '../../agents/node/announcer/announcer-agent.ts';
import { RuleHealth } from '../../agents/node/common/nftables/rule-health.ts';
import { createNodeAgents } from '../../agents/node/index.ts';
import type { PodsAgent } from '../../agents/node/pods/pods-agent.ts';
import { createActorSystem } from '../actors/system.ts';
import { serveControl } from '../control/server.ts';
import type { StartStep } from '../control/start-progress.ts';
import type { DataPaths } from '../data-directory/data-dir.ts';
import type { Diagnostics } from '../diagnostics/index.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import type { Registry } from '../lib/metrics.ts';
import type { Random } from '../lib/random.ts';
import { VERSION } from '../lib/version.ts';
import { startHeartbeats } from '../membership/heartbeats.ts';
import { acceptJoin } from '../membership/joining/join-grant.ts';
import { tokenSecret } from '../membership/joining/join-tokens.ts';
import { serveLeaving } from '../membership/leaving.ts';
import { memberOfNode } from '../membership/members.ts';
import { answers, removeNode } from '../membership/removal.ts';
import { remoteContainerStreams } from '../mesh/container-client.ts';
import { serveContainerStreams } from '../mesh/container-server.ts';
import { serveJoin } from '../mesh/join.ts';
import { SecretsAtRest } from '../rotation/secrets-at-rest.ts';
import type { NodeConfig } from '../settings/settings.ts';
import { agentOptions } from './agents/agent-options.ts';
import { startControllers } from './agents/controllers.ts';
import { membersPort } from './agents/members-port.ts';
import { startClusterImages } from './agents/node-images.ts';
import { nodeDetails, serveNodeInternals } from './agents/node-internals.ts';
import { startNodePods, withVolumeUsage } from './agents/node-pods.ts';
import { objectApiPort } from './agents/object-api-port.ts';
import type { ClusterCore } from './cluster-core.ts';
import { type ControlComponents, controlRoutes } from './control/control-routes.ts';
import { NodeHealthChecks } from './control/health.ts';
import { reportStatus } from './control/status-report.ts';
import { type ApiComponents, type NodeApi, openLocalApi, startApi } from './serving/api-server.ts';
import { auditLogOf } from './serving/audit.ts';
import { keepCertificatesFresh } from './serving/cluster-names.ts';
import { serveUsage } from './serving/cluster-usage.ts';
import { startNodeDiagnostics, startNodeJournal } from './serving/diagnostics.ts';
import type { StopList } from './stop-list.ts';

/** Common dependencies of all services. */
export type Shared = {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: Registry;
  /** Warning about the node's own priority; see raiseOwnPriority. */
  readonly priorityProblem: string | undefined;
};

export type ServiceContext = {
  readonly core: ClusterCore;
  readonly config: NodeConfig;
  readonly paths: DataPaths;
  readonly shared: Shared;
  /** Each service is added as soon as it needs to be stopped. */
  readonly stops: StopList;
  /** Fires when the node is stopped during its start. */
  readonly signal: AbortSignal;
  /** Tells those who wait for the node that a step of its start begins. */
  readonly begin: (step: StartStep) => Promise<void>;
};

/** The services that a shutdown of the machine drains. */
export type Services = { readonly pods: PodsAgent; readonly addresses: AnnouncedAddresses };

/** Starts the services in order: each uses only earlier ones. */
export async function startServices(context: ServiceContext): Promise<Services> {
  const { core, config, paths, shared, stops, signal, begin } = context;
  const { mesh, store, consensus, clusterKey, votersFreeSpace, nodeAddresses } = core;
  const { site } = core;
  const { clock, random, log, metrics } = shared;
  await begin('api');
  const secrets = new SecretsAtRest(
    { store, encryption: core.state.encryption, clusterKey, mesh, consensus, clock, random, log },
    { takeOver: config.secretsEncryption },
  );
  stops.add('secrets at rest', () => secrets.stop());
  const health = new NodeHealthChecks(core, config, shared.priorityProblem);
  let pods: PodsAgent | undefined;
  const usage = serveUsage({ mesh, store, clock, random }, config);
  const details = withVolumeUsage(nodeDetails({ clock, random, paths }, config), () => pods);
  const internals = serveNodeInternals({ mesh, store, details, metrics }, config);
  const status = () => reportStatus(core, config, { version: VERSION, health: health.report() });
  const journal = startNodeJournal(context);
  const actors = createActorSystem({ clock, random, logger: log, metrics, remote: mesh });
  const sources = { health: health.checks, usage, internals, journal };
  const ofApi = await apiComponents(context, sources, () => pods);
  const local = await openLocalApi(ofApi, config);
  const { client } = local;
  const { streamsFor } = ofApi;
  const diagnostics = startNodeDiagnostics(context, {
    client,
    streamsFor,
    journal,
    actors,
    status,
  });
  const api = await startApi({ ...ofApi, diagnostics: diagnostics.apiRoutes }, local, config);
  stops.add('api', () => api.close());
  const { tokens, authorizer, aggregator, customMetrics, kubeletPort } = api;
  stops.add('actors', () => actors.shutdown());
  await begin('network');
  signal.throwIfAborted();
  const ruleHealth = new RuleHealth(clock);
  health.watchRules(ruleHealth);
  const members = membersPort({ core, client, clock }, config);
  const objectApi = objectApiPort({ verbs: api.verbs, kinds: api.kinds, store });
  const { nodeName } = config;
  const { agents, problems, podNetwork, clusterDns, addresses } = createNodeAgents(
    { actors, client, clock, random, log, metrics, nodeName, members, ruleHealth, objectApi, site },
    agentOptions(core, config),
  );
  for (const [check, problem] of Object.entries(problems)) health.watchAgent(check, problem);
  for (const agent of agents) {
    stops.add(agent.name, () => agent.stop());
    await agent.start();
    signal.throwIfAborted();
  }
  await begin('pods');
  const images = startClusterImages({ mesh, store, clock, random, log, paths, stops }, config);
  const podsAgent = await startNodePods(
    {
      store,
      client,
      tokens,
      clusterKey,
      actors,
      clock,
      random,
      log,
      paths,
      stops,
      images,
      details,
      nodeAddresses,
      clusterDns,
      network: podNetwork,
    },
    { ...config, kubeletPort },
  );
  pods = podsAgent;
  images.whenArrived((names) => podsAgent.imagesArrived(names));
  health.watchPods(podsAgent);
  serveContainerStreams(mesh, podsAgent.streams);
  await begin('controllers');
  signal.throwIfAborted();
  const controllers = startControllers(
    { ...shared, core, actors, usage, customMetrics, client, authorizer, aggregator, journal },
    config,
  );
  stops.add('controllers', () => controllers.stop());
  const readiness = () => health.reportedReadiness();
  const endHeartbeats = startHeartbeats(
    { mesh, store, consensus, votersFreeSpace, clock, actors, readiness },
    config.nodeName,
  );
  stops.add('heartbeats', async () => endHeartbeats());
  serveJoining(context, client);
  await serveControlSocket(context, { actors, secrets, images, client, diagnostics }, health);
  stops.add('certificate renewal', await keepCertificatesFresh({ ...shared, core, api }, config));
  return { pods: podsAgent, addresses };
}

/** Opens the audit log and gathers the API's ports. `localPods` is undefined until the pod agent runs. */
async function apiComponents(
  { core, config, shared, stops }: ServiceContext,
  sources: Pick<ApiComponents, 'health' | 'usage' | 'internals' | 'journal'>,
  localPods: () => PodsAgent | undefined,
): Promise<ApiComponents> {
  const { mesh, store, cluster, nodeAddresses, site } = core;
  const { clock, random, log, metrics } = shared;
  const audit = await auditLogOf({ clock, random, log, metrics }, config);
  // Closed after the API, so that its last requests are audited as well.
  if (audit !== undefined) stops.add('audit log', () => audit.close());
  const streamsFor: ApiComponents['streamsFor'] = (pod) => {
    const { nodeName = '' } = pod.spec;
    if (nodeName === config.nodeName) return localPods()?.streams;
    const member = memberOfNode(store, nodeName);
    return member && remoteContainerStreams(mesh, member.peer);
  };
  const isUnreachable = (nodeName: string) =>
    mesh
      .peers()
      .some(({ peer, connected }) => !connected && peer === memberOfNode(store, nodeName)?.peer);
  return {
    ...{ ...sources, cluster, nodeAddresses, site, store, clock, random, log, metrics },
    ...{ audit, streamsFor, isUnreachable },
    leads: () => core.consensus.status().role === 'leader',
  };
}

/** Admits machines that present a join token, and removes members that ask for it. */
function serveJoining({ core, shared, stops }: ServiceContext, client: NodeApi['client']): void {
  const { mesh, store, consensus, cluster } = core;
  const { clock, log } = shared;
  const { clusterId } = cluster;
  const remove = (node: string) =>
    removeNode({ store, consensus, mesh, client, clusterId, log }, node);
  serveLeaving(mesh, store, remove);
  const isAlive = (peer: string) => answers(mesh, peer);
  const endJoin = serveJoin(mesh, {
    verify: (id) => tokenSecret(store, clock, id),
    accept: (request, from) =>
      acceptJoin({ cluster, store, consensus, log, isAlive, remove }, from, request),
  });
  stops.add('joining', endJoin);
}

async function serveControlSocket(
  { core, config, paths, shared: { clock, log }, stops }: ServiceContext,
  parts: Pick<ControlComponents, 'actors' | 'secrets' | 'images' | 'client'> & {
    readonly diagnostics: Diagnostics;
  },
  health: NodeHealthChecks,
): Promise<void> {
  const routes = controlRoutes({
    core,
    config,
    clock,
    log,
    ...parts,
    version: VERSION,
    health: () => health.report(),
  });
  const control = await serveControl(
    paths.socket,
    { ...routes, ...parts.diagnostics.controlRoutes },
    log,
  );
  stops.add('control socket', () => control.close());
}
