/** Wires src/workers to a replica. */

import type { NodeLiveness } from '../../agents/cluster/index.ts';
import { createLocalClient } from '../client/local-client.ts';
import { WORKER_SERVING_LEVEL } from '../consensus/versions.ts';
import type { Diagnostics } from '../diagnostics/index.ts';
import { SkeinError } from '../lib/errors.ts';
import { VERSION } from '../lib/version.ts';
import { grantReplica } from '../membership/joining/accept-join.ts';
import { memberOfPeer } from '../membership/members.ts';
import { duplexOf } from '../mesh/stream-duplex.ts';
import { allKinds } from '../resources/registry.ts';
import { ClusterLiveness } from '../workers/leader/cluster-liveness.ts';
import { GRANT_KEYS, KUBELET_PROTOCOL, WORKER_LEAVE, WORKER_STATUS } from '../workers/protocol.ts';
import { Gateway } from '../workers/replica/gateway.ts';
import type { NodeContext } from './context.ts';
import { failingWorkers, reportStatus, withWorkers } from './control/status-report.ts';
import { isCurrent } from './serving/api-fitness.ts';
import type { NodeApi } from './serving/api-server.ts';
import type { LocalApi } from './serving/local-api.ts';

type WorkerServers = {
  readonly gateway: Gateway;
  readonly api: NodeApi;
  readonly diagnostics: Pick<Diagnostics, 'checkForWorker'>;
};

/**
 * The most failing workers listed in the answer to a worker's `skein status --check`. One is enough
 * to decide the exit code, and the worker's link may be metered.
 */
const FAILING_WORKERS_MAX = 16;

/** Admits workers, and serves their sessions. */
export function openGateway(
  { core, config, shared, stops }: NodeContext,
  local: LocalApi,
): Gateway {
  const { mesh, inbox, store, consensus, consensusOverdueMs, keyring } = core;
  const { clock, random, log } = shared;
  const calls = { verbs: local.ownVerbs, authorizer: local.memberAuthorizer, confinesNodes: true };
  const gateway = new Gateway({
    mesh,
    inbox,
    store,
    clock,
    log,
    clusterId: core.cluster.clusterId,
    isCurrent: () => isCurrent({ consensus, consensusOverdueMs, evidence: shared.evidence }),
    mayWorkersServe: () => consensus.levels().level >= WORKER_SERVING_LEVEL,
    restrictsNodes: !config.disableAdmissionPlugins.includes('NodeRestriction'),
    tokenKeyId: () => local.tokens.issuer.publicKeys()[0]?.kid,
    createClient: () =>
      createLocalClient(
        { ...calls, kinds: allKinds, store, clock, random, logger: log },
        { user: 'system:anonymous', groups: [] },
      ),
  });
  const unfollowKeys = keyring.onChange(() => gateway.keysChanged());
  stops.add('workers', async () => {
    unfollowKeys();
    gateway.stop();
  });
  return gateway;
}

/** Returns the presences of the workers together with those of the `replicas`. */
export function watchWorkers(
  { core: { mesh, store, consensus }, shared: { clock }, stops }: NodeContext,
  gateway: Gateway,
  replicas: NodeLiveness,
): NodeLiveness {
  const liveness = new ClusterLiveness({
    mesh,
    store,
    consensus,
    clock,
    replicas,
    followOwn: (listener) => gateway.followAttendance(listener),
  });
  stops.add('liveness of workers', async () => liveness.stop());
  return liveness;
}

/**
 * Serves a worker's `skein status`, its kubelet port, its request to leave, and the keys after its
 * promotion.
 */
export function serveWorkerRequests(
  { core, config, shared }: NodeContext,
  { gateway, api, diagnostics }: WorkerServers,
  remove: (node: string) => Promise<unknown>,
): void {
  const { mesh, inbox, store } = core;
  inbox.serve(WORKER_STATUS, async (question, from) => {
    const caller = gateway.workerOf(from);
    const isCheck = question?.check === true;
    const checked = isCheck && (await diagnostics.checkForWorker());
    const others = isCheck ? failingWorkers(store).filter(({ peer }) => peer !== from) : [];
    const own = reportStatus(core, config, { version: VERSION, health: [] });
    const workers = [caller, ...others.slice(0, FAILING_WORKERS_MAX)];
    return {
      report: { ...withWorkers(own, store, workers), ...checked },
      nowMs: shared.clock.nowMs(),
    };
  });
  mesh.handle(KUBELET_PROTOCOL, (stream) =>
    api.workerKubelets.accept(gateway.workerOf(stream.peer), duplexOf(stream)),
  );
  inbox.serve(WORKER_LEAVE, async (_, from) => void (await remove(gateway.workerOf(from).node)));
  inbox.serve(GRANT_KEYS, async (_, from) => {
    await store.readBarrier();
    const member = memberOfPeer(store, from);
    // Grant only to a member that has never run as a replica. After a start as a replica it may
    // have voted or acknowledged writes, which a new, empty log would forget.
    if (member !== undefined && member.start === undefined) return grantReplica(core, from);
    throw new SkeinError('not-admitted', 'the keys are granted once, after a promotion');
  });
}
