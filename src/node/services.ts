/**
 * Starts everything of a node above the store: API, actors, agents, joining, the control socket.
 */

import type { AnnouncedAddresses } from '../../agents/node/announcer/announcer-agent.ts';
import { RuleHealth } from '../../agents/node/common/nftables/rule-health.ts';
import { createNodeAgents, type NodeAgents } from '../../agents/node/index.ts';
import type { PodsAgent } from '../../agents/node/pods/pods-agent.ts';
import { createActorSystem } from '../actors/system.ts';
import type { ActorSystem } from '../actors/types.ts';
import type { StreamsFor } from '../api/streams/endpoints.ts';
import type { Client } from '../client/types.ts';
import { serveControl } from '../control/server.ts';
import type { Diagnostics } from '../diagnostics/index.ts';
import { VERSION } from '../lib/version.ts';
import { acceptJoin } from '../membership/joining/join-grant.ts';
import { tokenSecret } from '../membership/joining/join-tokens.ts';
import { serveLeaving } from '../membership/leaving.ts';
import { Liveness } from '../membership/liveness/liveness.ts';
import { memberOfNode } from '../membership/members.ts';
import { answers, removeNode } from '../membership/removal.ts';
import { remoteContainerStreams } from '../mesh/container-client.ts';
import { serveContainerStreams } from '../mesh/container-server.ts';
import { serveJoin } from '../mesh/join.ts';
import { SecretsAtRest } from '../rotation/secrets-at-rest.ts';
import { agentOptions } from './agents/agent-options.ts';
import { type ClusterImages, startClusterImages } from './agents/cluster-images.ts';
import { startControllers } from './agents/controllers.ts';
import { membersPort } from './agents/members-port.ts';
import { connectNodeLeases } from './agents/node-leases.ts';
import { objectApiPort } from './agents/object-api-port.ts';
import { openPodPorts } from './agents/pod-ports.ts';
import type { NodeContext } from './context.ts';
import { type ControlComponents, controlRoutes } from './control/control-routes.ts';
import { NodeHealthChecks } from './control/health.ts';
import { reportStatus } from './control/status-report.ts';
import { startApi } from './serving/api-server.ts';
import { startNodeDiagnostics, startNodeJournal } from './serving/diagnostics.ts';
import { keepKeys } from './serving/keys.ts';
import { type LocalApi, openLocalApi } from './serving/local-api.ts';
import { serveNodeInternals } from './serving/node-internals.ts';

/** The services that a shutdown of the machine drains. */
export type Services = { readonly pods: PodsAgent; readonly addresses: AnnouncedAddresses };

/** Starts the services in order: each is given only earlier ones. */
export async function startServices(context: NodeContext): Promise<Services> {
  const { core, config, shared, stops, signal, begin } = context;
  const { mesh, store, consensus, keyring, votersFreeSpace } = core;
  const { clock, random, log, metrics } = shared;
  await begin('api');
  const secrets = new SecretsAtRest(
    { store, encryption: core.state.encryption, keyring, mesh, consensus, clock, random, log },
    { takeOver: config.secretsEncryption },
  );
  stops.add('secrets at rest', () => secrets.stop());
  const journal = startNodeJournal(context);
  const local = await openLocalApi(context, journal);
  const { client, usage } = local;
  const actors = createActorSystem({ clock, random, logger: log, metrics, remote: mesh });
  stops.add('actors', () => actors.shutdown());
  const images = startClusterImages(context);
  const { agents, pods, addresses, health } = await createAgents(context, {
    local,
    actors,
    images,
  });

  const streamsFor = containerStreams(context, pods);
  const status = () => reportStatus(core, config, { version: VERSION, health: health.report() });
  const diagnostics = startNodeDiagnostics(context, {
    client,
    streamsFor,
    journal,
    actors,
    status,
  });
  const leases = connectNodeLeases({ ...core, clock, log }, config.nodeLeaseDurationSeconds);
  const api = await startApi(context, local, {
    leaseReaders: leases.readers,
    streamsFor,
    internals: serveNodeInternals({ mesh, store, metrics, details: pods.details }, config),
    health: health.checks,
    diagnostics: diagnostics.apiRoutes,
  });
  pods.advertisePort(api.kubeletPort);

  await begin('network');
  for (const agent of agents) {
    if (agent === pods) await begin('pods');
    signal.throwIfAborted();
    stops.add(agent.name, () => agent.stop());
    await agent.start();
  }
  images.whenArrived((names) => pods.imagesArrived(names));
  serveContainerStreams(mesh, pods.streams);

  await begin('controllers');
  signal.throwIfAborted();
  const { aggregator, customMetrics } = api;
  const { authorizer } = local.permissions;
  const readiness = () => health.reportedReadiness();
  const liveness = new Liveness(
    { mesh, store, consensus, votersFreeSpace, clock, actors, readiness },
    config.nodeName,
  );
  stops.add('liveness', async () => liveness.stop());
  startControllers(context, {
    leaseRequests: leases.requests,
    liveness,
    actors,
    client,
    authorizer,
    aggregator,
    journal,
    usage,
    customMetrics,
  });
  serveJoining(context, client);
  const rotation = await keepKeys(context, { api, client, secrets });
  const controlled = { actors, secrets, rotation, images, client, diagnostics };
  await serveControlSocket(context, controlled, health);
  return { pods, addresses };
}

/** Creates the node agents and the health checks that watch them. Starts none. */
async function createAgents(
  context: NodeContext,
  { local, actors, images }: { local: LocalApi; actors: ActorSystem; images: ClusterImages },
): Promise<NodeAgents & { readonly health: NodeHealthChecks }> {
  const { core, config, shared } = context;
  const { clock, random, log, metrics } = shared;
  const { client, tokens, kinds } = local;
  const ruleHealth = new RuleHealth(clock);
  const created = createNodeAgents(
    {
      ...{ actors, client, clock, random, log, metrics, ruleHealth },
      nodeName: config.nodeName,
      site: core.site,
      linkLost: () => shared.links.emit('lost'),
      members: membersPort({ core, client, clock }, config),
      objectApi: objectApiPort({ verbs: local.ownVerbs, kinds, store: core.store }),
      pods: await openPodPorts(context, { client, tokens, images }),
    },
    agentOptions(core, config),
  );
  const problems = { ...created.problems, priority: () => shared.priorityProblem };
  const health = new NodeHealthChecks(core, config, { pods: created.pods, ruleHealth, problems });
  return { ...created, health };
}

/** Finds the logs, exec and ports of a pod: here, or over the mesh. */
function containerStreams({ core, config }: NodeContext, pods: PodsAgent): StreamsFor {
  return ({ spec: { nodeName = '' } }) => {
    if (nodeName === config.nodeName) return pods.streams;
    const member = memberOfNode(core.store, nodeName);
    return member && remoteContainerStreams(core.mesh, member.peer);
  };
}

/** Admits machines that present a join token, and removes members that ask for it. */
export function serveJoining({ core, shared, stops }: NodeContext, client: Client): void {
  const { mesh, store, consensus, cluster, keyring } = core;
  const { clock, log } = shared;
  const { clusterId } = cluster;
  const remove = (node: string) =>
    removeNode({ store, consensus, mesh, client, clusterId, log }, node);
  serveLeaving(mesh, store, remove);
  const isAlive = (peer: string) => answers(mesh, peer);
  const accepting = { cluster, keyring, store, consensus, log, isAlive, remove };
  const endJoin = serveJoin(mesh, {
    verify: (id) => tokenSecret(store, clock, id),
    accept: (request, peer, tokenId) => acceptJoin(accepting, { peer, tokenId }, request),
  });
  stops.add('joining', endJoin);
}

async function serveControlSocket(
  { core, config, paths, shared: { clock, log }, stops }: NodeContext,
  parts: Pick<ControlComponents, 'actors' | 'secrets' | 'rotation' | 'images' | 'client'> & {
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
