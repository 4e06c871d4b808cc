/**
 * A node without its node agents, in this process and on loopback: the real mesh, consensus thread,
 * store, API, controllers and control socket, on a real data directory.
 */

import { EventEmitter } from 'node:events';
import { mkdir } from 'node:fs/promises';
import { openRuntime } from '../../agents/node/pods/runtime/open-runtime.ts';
import type { Client } from '../../src/client/types.ts';
import { serveControl } from '../../src/control/server.ts';
import { dataPaths } from '../../src/data-directory/data-dir.ts';
import { NodeEvidence } from '../../src/health/node-evidence.ts';
import { systemClock as clock } from '../../src/lib/clock.ts';
import { createLogger, silentLogger } from '../../src/lib/logger.ts';
import { createMetrics } from '../../src/lib/metrics.ts';
import { entropyRandom } from '../../src/lib/random.ts';
import { VERSION as version } from '../../src/lib/version.ts';
import {
  type StartedMembership,
  startMembership,
} from '../../src/membership/joining/membership.ts';
import { Liveness } from '../../src/membership/liveness/liveness.ts';
import { startControllers } from '../../src/node/agents/controllers.ts';
import { connectNodeLeases } from '../../src/node/agents/node-leases.ts';
import { type ClusterCore, openCluster } from '../../src/node/cluster-core.ts';
import { startConsensusThread } from '../../src/node/consensus-thread.ts';
import type { NodeContext } from '../../src/node/context.ts';
import { controlRoutes } from '../../src/node/control/control-routes.ts';
import { serveJoining } from '../../src/node/services.ts';
import { type ApiSources, startApi } from '../../src/node/serving/api-server.ts';
import { startNodeJournal } from '../../src/node/serving/diagnostics.ts';
import { keepKeys } from '../../src/node/serving/keys.ts';
import { openLocalApi } from '../../src/node/serving/local-api.ts';
import { StopList } from '../../src/node/stop-list.ts';
import { openGateway, serveWorkerRequests, watchWorkers } from '../../src/node/worker-gateway.ts';
import { SecretsAtRest } from '../../src/rotation/secrets-at-rest.ts';
import { resolveConfig } from '../../src/settings/config.ts';
import { OF_FEATURES } from '../support/features.ts';

export type ApiNodeSettings = {
  readonly nodeName: string;
  readonly dataDir: string;
  readonly apiPort: number;
  readonly meshPort: number;
  readonly replicasMax?: number;
  /** By multicast on loopback. Default: off. */
  readonly localDiscovery?: 'fallback';
};

export type ApiNode = {
  readonly core: ClusterCore;
  readonly client: Client;
  stop(): Promise<void>;
};

/** What only node agents and diagnostics provide; no request of these tests reaches it. */
const NO_SOURCES = { health: [], diagnostics: {} } as unknown as ApiSources;

export function configOf(settings: ApiNodeSettings) {
  const local = { advertiseAddress: '127.0.0.1', bindAddress: '127.0.0.1', localDiscovery: 'off' };
  const flags = { ...local, ...settings, kubeletPort: 0, diskReserveMib: 16 };
  return resolveConfig({ flags, environment: {} });
}

/** Creates a cluster, joins one with `token`, or returns to its own. */
export async function startApiNode(settings: ApiNodeSettings, token?: string): Promise<ApiNode> {
  const { config, given } = configOf(settings);
  const paths = dataPaths(config.dataDir);
  await mkdir(paths.root, { recursive: true, mode: 0o700 });
  const log = process.env['SKEIN_TEST_LOG'] ? createLogger('info') : silentLogger;
  const random = entropyRandom();
  const shared = {
    clock,
    random,
    log,
    metrics: createMetrics(),
    evidence: new NodeEvidence({ clock, log }),
    priorityProblem: undefined,
    links: new EventEmitter(),
  };
  const stops = new StopList(log, clock);
  const { signal } = new AbortController();
  const onFatal = (error: unknown) => {
    throw error;
  };
  const thread = startConsensusThread({ log, logLevel: 'error' });
  stops.add('thread', () => thread.stop());
  try {
    const opening = { config, given, paths, token, version };
    const core = await openCluster({ ...shared, signal, thread, onFatal }, opening);
    stops.add('member facts', async () => core.unfollow());
    stops.add('mesh', () => core.mesh.stop());
    stops.add('consensus', () => core.consensus.stop());
    stops.add('disk space', async () => core.freeSpace.stop());
    const onRemoved = () => {};
    const membership = startMembership({ ...shared, core, config, paths, onRemoved, onFatal });
    stops.add('membership', () => membership.stop());
    await core.consensus.replayed;
    const begin = async () => {};
    const opened = await openRuntime({ name: 'docker', socketPath: '/nonexistent' });
    const context = { ...opened, core, config, paths, shared, stops, signal, begin };
    const client = await startServices(context, membership);
    return { core, client, stop: () => stops.run() };
  } catch (error) {
    await stops.run();
    throw error;
  }
}

async function startServices(context: NodeContext, membership: StartedMembership): Promise<Client> {
  const { core, config, paths, shared, stops } = context;
  const { encryption } = core.state;
  const secrets = new SecretsAtRest({ ...shared, ...core, encryption }, { takeOver: true });
  stops.add('secrets at rest', () => secrets.stop());
  const journal = startNodeJournal(context);
  const local = await openLocalApi(context, journal, OF_FEATURES);
  const { client, usage, permissions } = local;
  const { actors } = core;
  stops.add('actors', () => actors.shutdown());
  const api = await startApi(context, local, NO_SOURCES);
  const { authorizer } = permissions;
  const leases = connectNodeLeases({ ...core, ...shared }, config.nodeLeaseDurationSeconds);
  const gateway = openGateway(context, local);
  const readiness = () => undefined;
  const replicas = new Liveness({ ...shared, ...core, readiness }, config.nodeName);
  stops.add('liveness', async () => replicas.stop());
  const liveness = watchWorkers(context, gateway, replicas);
  const sources = { journal, usage, liveness, leaseRequests: leases.requests };
  startControllers(context, {
    ...api,
    ...sources,
    actors,
    client,
    authorizer,
    features: { kinds: {}, roles: OF_FEATURES.roles, holdsLevel: () => false },
    featureParts: [],
    comparison: { compareIfInDoubt: async () => {} },
  });
  const diagnostics = { checkForWorker: () => Promise.reject(new Error('it has no diagnostics')) };
  serveWorkerRequests(context, { gateway, api, diagnostics }, serveJoining(context, client));
  const rotation = await keepKeys(context, { api, client, secrets });
  const routes = controlRoutes({
    ...shared,
    core,
    membership,
    config,
    client,
    actors,
    secrets,
    rotation,
    version,
    images: {} as never,
    health: () => [],
  });
  const control = await serveControl(paths.socket, routes, shared.log);
  stops.add('control socket', () => control.close());
  return client;
}
