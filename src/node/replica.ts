/**
 * Composes a replica. Order of start: mesh, log and store, then the API, then the agents that use
 * it; stop is the reverse, after leadership was transferred. Nothing here waits for a quorum: a
 * node that starts alone keeps its pods and services running and connects to the others when they
 * return.
 */

import { unusable } from '../data-directory/data-dir.ts';
import { loadForReplica } from '../extension/load.ts';
import { recordHostChanges } from '../host/host-changes.ts';
import { keepIdleMemoryLow } from '../host/idle-memory.ts';
import { abortableWait } from '../lib/async.ts';
import { messageOf } from '../lib/errors.ts';
import { VERSION } from '../lib/version.ts';
import { isHub } from '../membership/hub-key.ts';
import { startStateCheck } from '../membership/integrity/state-check.ts';
import { startMembership } from '../membership/joining/membership.ts';
import { removeWitness } from '../membership/removal.ts';
import { watchWitnessFaults } from '../membership/witness-faults.ts';
import { serveWitnesses } from '../membership/witnesses.ts';
import { serveClocks, withAgreedClock } from './clocks.ts';
import { type ClusterCore, openCluster } from './cluster-core.ts';
import type { ConsensusThread } from './consensus-thread.ts';
import type { NodeRole, RunningParts, Shared, Starting } from './context.ts';
import { startServices } from './services.ts';
import { checkApiAddress } from './serving/cluster-names.ts';

const HANDOVER_DEADLINE_MS = 3000;

/**
 * Returns the role of a replica. A machine that is no member yet starts in this role too. The
 * caller stops `thread` after the node.
 */
export function replicaRole(thread: ConsensusThread): NodeRole {
  const { beats, releaseHeaps } = thread;
  return { beats, releaseHeaps, start: (starting) => startReplica(starting, thread) };
}

async function startReplica(bare: Starting, thread: ConsensusThread): Promise<RunningParts> {
  const starting = withAgreedClock(bare);
  const { config, paths, shared, stops, signal, begin, given, token, onRemoved, onFatal } =
    starting;
  const { clock, random, log, metrics, evidence } = shared;
  const features = await loadForReplica(starting.features);
  const core = await openCluster(
    {
      clock,
      random,
      log,
      metrics,
      evidence,
      signal,
      thread,
      onFatal: (error) => {
        const cause = unusable(config.dataDir, error);
        onFatal(cause instanceof Error ? cause : new Error(messageOf(cause)));
      },
    },
    { config, given, paths, token, version: VERSION, holdsLevel: features.holdsLevel },
  );
  stops.add('member facts', async () => core.unfollow());
  stops.add('mesh', () => core.mesh.stop());
  stops.add('consensus', () => core.consensus.stop());
  stops.add('disk space', async () => core.freeSpace.stop());
  const context = { ...starting, core };
  const clocks = serveClocks(context, clock);
  const endIdleMemory = keepIdleMemoryLow({
    clock,
    log,
    store: core.state,
    consensus: core.consensus,
    releaseHeaps: thread.releaseHeaps,
    isHub: () => isHub(core.state),
  });
  stops.add('memory of an idle node', async () => endIdleMemory());
  const membership = startMembership({
    clock,
    random,
    log,
    core,
    config,
    paths,
    onRemoved,
    onFatal,
  });
  stops.add('membership', () => membership.stop());
  await begin('replay');
  // Wait for the replay of the log. Agents that ran during it would program outdated states of the
  // cluster into the kernel and the proxies.
  await abortableWait(Promise.race([core.consensus.replayed, thread.failed]), signal);
  const group = { ...core, clock, log, clusterId: core.cluster.clusterId };
  const endWitnesses = serveWitnesses({ ...group, remove: (one) => removeWitness(group, one) });
  stops.add('witnesses', async () => endWitnesses());
  const endWitnessFaults = watchWitnessFaults(group);
  stops.add('faults of witnesses', async () => endWitnessFaults());
  const endStateCheck = startStateCheck(group);
  stops.add('state check', async () => endStateCheck());
  checkApiAddress(core, config);
  if (starting.simulation === undefined) await recordHostChanges(config, core.cluster);
  return {
    ...(await startServices(context, features, { clocks, membership })),
    detectedAddresses: core.detectedAddresses,
    transferLeadership: () => transferLeadership(core, shared),
  };
}

/** Transfers leadership before a stop. */
async function transferLeadership(
  { consensus }: ClusterCore,
  { clock, log }: Shared,
): Promise<void> {
  const { role, confState } = consensus.status();
  if (role !== 'leader' || confState.voters.length < 2) return;
  const late = Promise.withResolvers<void>();
  const timer = clock.after(HANDOVER_DEADLINE_MS, late.resolve);
  const transferred = consensus.transferLeadership().catch((error: unknown) => {
    log.warn({ error: messageOf(error) }, 'leadership could not be transferred');
  });
  await Promise.race([transferred, late.promise]);
  timer.cancel();
}
