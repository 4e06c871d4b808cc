/**
 * Starts everything of a node above the store: API, actors, agents, joining, the control socket.
 */

import type { PodsAgent } from '../../agents/node/pods/pods-agent.ts';
import { createActorSystem } from '../actors/system.ts';
import { serveControl } from '../control/server.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import type { ProcessRegistry } from '../lib/metrics.ts';
import type { Random } from '../lib/random.ts';
import { VERSION } from '../lib/version.ts';
import { remoteContainerStreams } from '../mesh/container-client.ts';
import { serveContainerStreams } from '../mesh/container-server.ts';
import { serveJoin } from '../mesh/join.ts';
import { startControllers } from './agents/controllers.ts';
import { startClusterImages } from './agents/node-images.ts';
import { nodeDetails, serveNodeInside } from './agents/node-inside.ts';
import { createNodeNetwork } from './agents/node-network.ts';
import { startNodePods } from './agents/node-pods.ts';
import { startNodeVolumes } from './agents/node-volumes.ts';
import type { ClusterCore } from './cluster-core.ts';
import { controlRoutes } from './control/control-routes.ts';
import { NodeHealthChecks } from './control/health.ts';
import { type DataPaths, writePrivateFile } from './disk/data-dir.ts';
import { acceptJoin } from './joining/join-grant.ts';
import { tokenSecret } from './joining/join-tokens.ts';
import { startHeartbeats } from './members/heartbeats.ts';
import { memberOfNode } from './members/members.ts';
import { answers, removeNode } from './members/removal.ts';
import { SecretsAtRest } from './secrets/secrets-at-rest.ts';
import { startApi } from './serving/api-server.ts';
import { auditLogOf } from './serving/audit.ts';
import { startRenewal } from './serving/certificate-renewal.ts';
import { adminKubeconfig } from './serving/certificates.ts';
import { serveUsage } from './serving/cluster-usage.ts';
import type { NodeConfig } from './settings/settings.ts';
import type { StopList } from './stop-list.ts';

/** Common dependencies of all services. */
export type Shared = {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: ProcessRegistry;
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
};

/** Starts the services in order: each uses only earlier ones. */
export async function startServices(context: ServiceContext): Promise<void> {
  const { core, config, paths, shared, stops, signal } = context;
  const { mesh, store, consensus, cluster } = core;
  const { log, clock } = shared;
  const secrets = new SecretsAtRest(
    { ...shared, ...core, sealing: core.state.sealing },
    { takeOver: config.secretsEncryption },
  );
  stops.add('secrets at rest', () => secrets.stop());
  const health = new NodeHealthChecks(core, config, shared.priorityProblem);
  let pods: PodsAgent | undefined;
  const usage = serveUsage({ ...core, ...shared }, config);
  const details = nodeDetails({ ...shared, paths }, config);
  const inside = serveNodeInside({ ...core, ...shared, details }, config);
  const audit = await auditLogOf(shared, config);
  // After the API has ended: its last requests are noted as well.
  if (audit !== undefined) stops.add('audit log', () => audit.close());
  const api = await startApi(
    {
      ...core,
      ...shared,
      health: health.checks,
      audit,
      usage,
      inside,
      streamsFor: (pod) => {
        const { nodeName = '' } = pod.spec;
        if (nodeName === config.nodeName) return pods?.streams;
        const member = memberOfNode(store, nodeName);
        return member && remoteContainerStreams(mesh, member.peer);
      },
    },
    config,
    VERSION,
  );
  stops.add('api', async () => {
    api.client.stop();
    await api.server.close();
  });
  const actors = createActorSystem({ ...shared, logger: log, remote: mesh });
  stops.add('actors', () => actors.shutdown());
  signal.throwIfAborted();
  const network = createNodeNetwork(
    { client: api.client, store, mesh, clock, log, stateDir: paths.network },
    config,
    cluster,
  );
  stops.add('network', async () => network.stop());
  await network.start();
  signal.throwIfAborted();
  startNodeVolumes({ ...shared, actors, paths, client: api.client }, config);
  const images = startClusterImages({ ...shared, ...core, paths, stops }, config);
  const podsAgent = await startNodePods(
    {
      ...{ ...shared, ...api, ...core, actors, paths, stops, images, details },
      network: network.pods,
    },
    config,
  );
  pods = podsAgent;
  images.whenArrived((names) => podsAgent.imagesArrived(names));
  health.watchPods(podsAgent);
  serveContainerStreams(mesh, podsAgent.streams);
  signal.throwIfAborted();
  const controllers = startControllers(
    { ...shared, core, actors, usage, client: api.client, authorizer: api.authorizer },
    config,
  );
  stops.add('controllers', () => controllers.stop());
  const readiness = () => health.reportedReadiness();
  const endHeartbeats = startHeartbeats({ ...core, clock, actors, readiness }, config.nodeName);
  stops.add('heartbeats', async () => endHeartbeats());
  const endJoin = serveJoin(mesh, {
    verify: (id) => tokenSecret(store, clock, id),
    accept: (request, from) => {
      const parts = { cluster, store, consensus, log, mesh, client: api.client };
      const remove = (node: string) => removeNode({ ...parts, clusterId: cluster.clusterId }, node);
      const isAlive = (peer: string) => answers(mesh, peer);
      return acceptJoin({ ...parts, isAlive, remove }, from, request);
    },
  });
  stops.add('joining', endJoin);
  const control = await serveControl(
    paths.socket,
    controlRoutes({
      core,
      config,
      clock,
      actors,
      log,
      secrets,
      images,
      client: api.client,
      version: VERSION,
      health: () => health.report(),
    }),
    log,
  );
  stops.add('control socket', () => control.close());
  const writeKubeconfig = async () => {
    const server = `https://${config.advertiseAddress}:${config.apiPort}`;
    await writePrivateFile(paths.adminKubeconfig, await adminKubeconfig(cluster, server));
  };
  await writeKubeconfig();
  const renew = async () => {
    await api.renewCertificate();
    await writeKubeconfig();
  };
  const endRenewal = startRenewal({ clock, log, renew });
  stops.add('certificate renewal', async () => endRenewal());
}
