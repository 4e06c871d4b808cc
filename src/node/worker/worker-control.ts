/** The routes of a worker's control socket. What needs the store or the keys is refused. */

import { readdir } from 'node:fs/promises';
import type { ActorSystem } from '../../actors/types.ts';
import { type ControlRoutes, ControlUpload } from '../../control/server.ts';
import type { MemberStatus, NodeStatusReport } from '../../control/types.ts';
import { onlyOnReplicas } from '../../data-directory/data-dir.ts';
import type { Clock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import { ifMissing } from '../../lib/missing-files.ts';
import { VERSION } from '../../lib/version.ts';
import { finishLeave } from '../../membership/leaving.ts';
import { volumesAtRisk } from '../../membership/stored-volumes.ts';
import { readWorkers, workerOfNode } from '../../membership/worker-records.ts';
import type { ManifestStatus } from '../../resources/manifest.ts';
import { apiEndpoint } from '../../settings/own-addresses.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import {
  type StatusQuestion,
  WORKER_CHAOS_STOP,
  WORKER_LEAVE,
  WORKER_STATUS,
  type WorkerStatus,
} from '../../workers/protocol.ts';
import type { ClusterImages } from '../agents/cluster-images.ts';
import { agentFindings, type HealthSources } from '../control/agent-health.ts';
import { conditionsOf, describeHealth, ofWorker } from '../control/status-parts.ts';
import type { WorkerCore } from './worker-core.ts';

export type WorkerControlComponents = {
  readonly core: WorkerCore;
  readonly config: NodeConfig;
  readonly clock: Clock;
  readonly actors: ActorSystem;
  readonly images: ClusterImages;
  readonly health: HealthSources;
};

/**
 * How long `skein status --check` waits for the worker's home (the replica that it is connected
 * to). The home gives up a little earlier (OVERVIEW_DEADLINE_MS in diagnostics/outages.ts), and the
 * `skein` command a little later (PROBING_DEADLINE_MS in cli/why-commands.ts).
 */
const CHECK_DEADLINE_MS = 62_000;
const CUT_OFF_REMEDY = 'check its network, and run skein status on a replica';
const IMAGES_STAY =
  'no other node copies images from a worker; for pods on other nodes, load them on a replica';

export function workerRoutes(components: WorkerControlComponents): ControlRoutes {
  const { core, config, clock, actors, images } = components;
  return {
    'GET /status': () => reportStatus(components),
    'GET /status/check': () => reportStatus(components, { check: true }),
    'GET /actors': () => actors.tree(),
    'GET /workers': () => readWorkers(core.store).map((one) => ofWorker(core.store, one, false)),
    'GET /manifests': () => skippedManifests(config),
    'GET /leave': async () => ({ risk: await volumesAtRisk({ ...core, clock }, config.nodeName) }),
    'POST /leave': () => finishLeave(core.uplink.request(WORKER_LEAVE, {}), core.membership),
    'POST /chaos/stop': () => core.uplink.request(WORKER_CHAOS_STOP, {}),
    'POST /images': new ControlUpload(async (archive) => ({
      names: await images.load(archive),
      warning: IMAGES_STAY,
    })),
    '*': () => {
      const members = core.membership.replicas;
      throw new SkeinError('config-invalid', onlyOnReplicas({ node: config.nodeName, members }));
    },
  };
}

async function skippedManifests({ manifestsDir, nodeName }: NodeConfig): Promise<ManifestStatus[]> {
  const files = await readdir(manifestsDir).catch(ifMissing([]));
  return files.map((file) => ({
    file,
    state: 'Skipped',
    message: 'a worker applies no manifests; put it into the folder of a replica',
    node: nodeName,
    checksum: '',
    copies: [],
    objects: [],
    obsolete: [],
  }));
}

/**
 * Asks the worker's home for its status. Undefined if there is no home, or if it does not answer.
 * With a `question`, a failed request rejects instead.
 */
async function askHome(
  { uplink }: WorkerCore,
  question?: StatusQuestion,
): Promise<WorkerStatus | undefined> {
  if (uplink.home === undefined) return undefined;
  if (question === undefined) return uplink.request(WORKER_STATUS, {}).catch(() => undefined);
  return uplink.request(WORKER_STATUS, { body: question, deadlineMs: CHECK_DEADLINE_MS });
}

/** The cluster as the home sees it, with this node's own facts. */
async function reportStatus(
  { core, config, health }: WorkerControlComponents,
  question?: StatusQuestion,
): Promise<NodeStatusReport> {
  const home = await askHome(core, question);
  const cutOff = core.uplink.problem ?? 'its replica does not answer';
  const hasCopy = core.store.usage().objects > 0;
  const effect = hasCopy
    ? 'but its pods go on'
    : 'and its saved copy of the state is missing or damaged, so it starts no pod and routes no Service';
  return {
    ...(home?.report ?? withoutHome(core)),
    node: config.nodeName,
    peer: core.mesh.self,
    version: VERSION,
    role: 'worker',
    apiAddress: `https://${apiEndpoint(config)}`,
    health: describeHealth([
      {
        check: 'quorum',
        why: home
          ? undefined
          : `no replica serves this worker (${cutOff}), ${effect}; ${CUT_OFF_REMEDY}`,
      },
      { check: 'runtime', why: health.pods.runtimeProblem() },
      ...agentFindings(core, health).filter(({ check }) => hasCopy || check !== 'serving'),
    ]),
  };
}

function withoutHome({ cluster, store, membership }: WorkerCore) {
  const self = workerOfNode(store, cluster.node);
  const replicas = membership.replicas.map(
    ({ node, peer, addresses }): MemberStatus => ({
      node,
      peer,
      addresses,
      role: 'member',
      leader: false,
      connected: false,
      ...conditionsOf(store, node),
    }),
  );
  const { objects, bytes } = store.usage();
  return {
    clusterId: cluster.clusterId,
    leader: undefined,
    quorum: false,
    term: 0,
    commit: 0,
    appliedIndex: 0,
    revision: 0,
    level: 0,
    votersWanted: 0,
    store: { objects, bytes, quotaBytes: 0, oldestRevision: 0 },
    members: [...replicas, ...(self ? [ofWorker(store, self, false)] : [])],
  };
}
