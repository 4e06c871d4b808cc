/** The core of a worker: identity, mesh, its copy of part of the store, and the uplink that feeds it. */

import { rm } from 'node:fs/promises';
import type { Vault } from '../../../agents/node/pods/ports.ts';
import { createInbox } from '../../actors/messages/inbox.ts';
import { createActorSystem } from '../../actors/system.ts';
import { readNodeFile, type WorkerFile, writeClusterFile } from '../../data-directory/data-dir.ts';
import { readMachineRecord } from '../../data-directory/machine-record.ts';
import { ClusterKey } from '../../encryption/cluster-key.ts';
import { SkeinError } from '../../lib/errors.ts';
import { identityFault, refusedError } from '../../membership/joining/own-identity.ts';
import { ownRecord, recordOnMachine, restartMember } from '../../membership/joining/own-record.ts';
import type { Report } from '../../membership/liveness/protocol.ts';
import { removedError } from '../../membership/removal.ts';
import { guardedRanges, SiteOverlaps } from '../../membership/site-overlaps.ts';
import { multicastBeacon } from '../../mesh/beacon-socket.ts';
import { loadIdentity } from '../../mesh/identity.ts';
import { createMesh, type MeshNode } from '../../mesh/mesh.ts';
import { purgeFormerReplica } from '../../recovery/snapshots/purge-snapshots.ts';
import { cidrsOf } from '../../settings/cluster-cidrs.ts';
import {
  apiEndpoint,
  completeAddresses,
  discoveryAddress,
  meshAddresses,
  meshListenAddresses,
  type OwnAddresses,
} from '../../settings/own-addresses.ts';
import { sendBeacons } from '../../workers/worker/beacons.ts';
import { createCopy } from '../../workers/worker/copy.ts';
import { WORKER_START, type WorkerEnd, WorkerMembership } from '../../workers/worker/membership.ts';
import { testPacketSizesIfOutdated } from '../../workers/worker/packet-sizes.ts';
import { SavedCopy } from '../../workers/worker/saved-copy.ts';
import { Uplink } from '../../workers/worker/uplink.ts';
import { returnToZone } from '../../workers/worker/zone-return.ts';
import { VAULT } from '../agents/pod-ports.ts';
import type { CommonCore, Starting } from '../context.ts';

export type WorkerCore = CommonCore &
  OwnAddresses & {
    /** `cluster.json` as it was at the start. */
    readonly cluster: WorkerFile;
    readonly membership: WorkerMembership;
    readonly uplink: Uplink;
    readonly vault: Vault;
  };

const RESTARTS = {
  promoted: 'this worker was promoted, and starts again as a replica',
  recovered: 'the cluster was recovered, and this worker starts again under its new id',
};

/** Starts the core. It waits for no replica. */
export async function openWorker(starting: Starting, report: () => Report): Promise<WorkerCore> {
  const { config, paths, shared, stops } = starting;
  const { clock, random, log, metrics } = shared;
  const mesh = await startMesh(starting);
  const actors = createActorSystem({ clock, random, logger: log, metrics }, { node: mesh.self });
  const inbox = createInbox(mesh, actors);
  const cluster = await readMembership(starting, mesh);
  await purgeFormerReplica(paths, config, log);
  const addresses = completeAddresses(config.advertiseAddress, cidrsOf(cluster).clusterCidrs);
  const vault = ClusterKey.fromText(cluster.localKey).localCipher(VAULT);
  const copy = createCopy(log, (options) => uplink.readBarrier(options));
  const saved = new SavedCopy({ copy, vault, clock, log }, paths.copy);
  await saved.open();
  let isPromoted = false;
  stops.add('saved copy', async () => {
    await saved.close();
    if (isPromoted) await rm(paths.copy, { force: true });
  });
  const onEnd = (why: WorkerEnd) => {
    if (why === 'removed') return starting.onRemoved(removedError(cluster.clusterId, paths.root));
    isPromoted = why === 'promoted';
    const text = `${RESTARTS[why]}; containers go on`;
    log.info({}, text);
    starting.onFatal(new SkeinError('role-changed', text));
  };
  const membership = new WorkerMembership(
    { mesh, inbox, copy, log, onEnd, save: (file) => writeClusterFile(paths.cluster, file) },
    cluster,
    config.peers,
  );
  stops.add('membership', () => membership.stop());
  const peers = () => (config.link === 'metered' ? undefined : membership.homes());
  const endPacketSizes = testPacketSizesIfOutdated({ ...shared, mesh, peers });
  stops.add('test of packet sizes', async () => endPacketSizes());
  const { nodeAddresses } = addresses;
  const uplink: Uplink = new Uplink({
    mesh,
    inbox,
    copy,
    clock,
    random,
    log,
    report,
    clusterId: cluster.clusterId,
    record: {
      ...ownRecord(mesh, config),
      ...(nodeAddresses.length > 1 && { nodeAddresses }),
      ...(config.link === 'metered' && { metered: true }),
      serves: config.ingress === 'on' ? 'routes' : 'addresses',
    },
    homes: () => membership.homes(),
    isBehindNat: (home) => mesh.paths().some(({ peer, behindNat }) => peer === home && behindNat),
    onPromoted: (by) => membership.promoted(by),
    onRecovered: (successor) => membership.recovered(successor),
    onRemoved: () => membership.removed(),
  });
  stops.add('uplink', () => uplink.stop());
  uplink.onHome(() => membership.saveAddress(apiEndpoint(config)));
  await startBeacons(starting, mesh, uplink);
  const unfollowZone = returnToZone({ uplink, mesh, copy, clock, random }, cluster);
  stops.add('return to the zone', async () => unfollowZone());
  const site = new SiteOverlaps(shared, await guardedRanges(cluster, config.cniConfDir));
  await site.refresh();
  return {
    ...addresses,
    cluster,
    mesh,
    actors,
    inbox,
    store: copy,
    site,
    membership,
    uplink,
    vault,
  };
}

/**
 * Starts the mesh in the main thread. Unlike a replica, a worker has no Raft timing to protect, and
 * a second thread would cost memory.
 */
async function startMesh({ config, paths, shared, stops, onFatal }: Starting): Promise<MeshNode> {
  const mesh = await createMesh(
    { ...shared, logger: shared.log },
    {
      identity: paths.identity,
      listen: meshListenAddresses(config),
      announce: meshAddresses(config),
      metered: config.link === 'metered',
    },
  );
  stops.add('mesh', () => mesh.stop());
  mesh.introduce({
    start: WORKER_START,
    check: () => undefined,
    onRefused: (by, refusal) => onFatal(refusedError(paths.root, by, refusal)),
  });
  return mesh;
}

async function startBeacons(starting: Starting, mesh: MeshNode, uplink: Uplink): Promise<void> {
  const { config, paths, shared, stops } = starting;
  const interfaceAddress = discoveryAddress(config);
  if (interfaceAddress === undefined) return;
  const identity = await loadIdentity(paths.identity);
  const open = multicastBeacon({ interfaceAddress });
  const stop = await sendBeacons({ ...shared, identity, mesh, uplink }, { open });
  stops.add('beacons', async () => stop());
}

/** Reads `cluster.json`, with the checks of a replica's restart. */
async function readMembership(starting: Starting, mesh: MeshNode): Promise<WorkerFile> {
  const { paths, shared } = starting;
  const file = await readNodeFile(paths.cluster);
  // The role was chosen from this file before the data directory was locked, so the file may have
  // changed since.
  if (file?.role !== 'worker') throw new SkeinError('role-changed', 'this node is no worker');
  const machine = await readMachineRecord(paths.machine);
  const fault = identityFault({
    root: paths.root,
    machine,
    hasLog: false,
    joining: false,
    file: { ...file, starts: WORKER_START, settled: false },
  });
  if (fault !== undefined) throw fault;
  restartMember(file, mesh, starting, shared.log);
  if (machine === undefined) {
    await recordOnMachine(paths, { ...file, starts: WORKER_START }, shared.log);
  }
  return file;
}
