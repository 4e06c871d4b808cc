/**
 * The core of a node: identity, cluster membership, mesh, consensus and store. The node creates a
 * cluster, joins one with a token, or restarts as a member.
 */

import { createInbox, type Inbox } from '../actors/messages/inbox.ts';
import { createActorSystem } from '../actors/system.ts';
import type { ActorSystem } from '../actors/types.ts';
import type { StartedConsensus } from '../consensus/relay/relayed-consensus.ts';
import type { Evidence } from '../contracts/node-health.ts';
import { type ClusterFile, type DataPaths, logDirectory } from '../data-directory/data-dir.ts';
import { FreeSpace } from '../data-directory/free-space.ts';
import { clearMachineRecord } from '../data-directory/machine-record.ts';
import { Keyring } from '../encryption/keyring.ts';
import { DEFAULT_KINDS, encodeRecord, newRecord } from '../encryption/record.ts';
import type { Clock } from '../lib/clock.ts';
import { overdueMsOf } from '../lib/event-loop/loop-beats.ts';
import type { Logger } from '../lib/logger.ts';
import type { Registry } from '../lib/metrics.ts';
import type { Random } from '../lib/random.ts';
import { usableMemoryMib } from '../lib/usable-memory.ts';
import { RefusedPeers } from '../membership/integrity/refused-peers.ts';
import {
  type BootstrapOptions,
  joinCluster,
  resolveMembership,
} from '../membership/joining/cluster-bootstrap.ts';
import { refusedError } from '../membership/joining/own-identity.ts';
import { Supersession } from '../membership/joining/superseded.ts';
import { admitMembers } from '../membership/members.ts';
import { UNLISTED_FROM_START_KEY } from '../membership/removed-versions.ts';
import { smallestReplicaOf } from '../membership/replica-memory.ts';
import { guardedRanges, SiteOverlaps } from '../membership/site-overlaps.ts';
import { VotersFreeSpace } from '../membership/voters-free-space.ts';
import { readExchangeKey } from '../mesh/identity-keys.ts';
import type { Refusal } from '../mesh/introduction.ts';
import type { JoinableMesh } from '../mesh/mesh.ts';
import { watchPacketSizes } from '../mesh/packet-size-watch.ts';
import { followPhase } from '../rotation/record.ts';
import { followWitnessKeys } from '../rotation/witness-keys.ts';
import { cidrsOf } from '../settings/cluster-cidrs.ts';
import {
  completeAddresses,
  discoveryAddress,
  meshAddresses,
  meshListenAddresses,
  type OwnAddresses,
} from '../settings/own-addresses.ts';
import { createReplicatedStore } from '../store/replicated-store.ts';
import { SpaceQuota } from '../store/space-quota.ts';
import { StoreState } from '../store/state.ts';
import { registerStoreMetrics } from '../store/store-metrics.ts';
import type { Store, StoreReader } from '../store/types.ts';
import type { ConsensusThread } from './consensus-thread.ts';
import { followMemberFacts, memberFacts } from './member-facts.ts';
import { maybeResumeReturn, returnOffers } from './returns.ts';

export type ClusterCoreComponents = {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: Registry;
  readonly evidence: Evidence;
  readonly signal: AbortSignal;
  readonly thread: ConsensusThread;
  /** Called when the node must stop: a failed disk, a violated invariant. */
  readonly onFatal: (error: unknown) => void;
};

export type ClusterCore = OwnAddresses & {
  /** `cluster.json` as it was at the start. The current keys are in `keyring`. */
  readonly cluster: ClusterFile;
  readonly site: SiteOverlaps;
  readonly mesh: JoinableMesh;
  /** The services that spawn agents and controllers in it also shut it down. */
  readonly actors: ActorSystem;
  readonly inbox: Inbox;
  readonly consensus: StartedConsensus;
  /** Returns how long the beat of the consensus thread is overdue. */
  readonly consensusOverdueMs: () => number;
  readonly store: Store;
  readonly keyring: Keyring;
  /** The state behind `store`; for backups, and for the encryption at rest. */
  readonly state: StoreState;
  readonly supersession: Supersession;
  readonly refusedPeers: RefusedPeers;
  readonly quota: SpaceQuota;
  readonly freeSpace: FreeSpace;
  readonly votersFreeSpace: VotersFreeSpace;
  /** Stops the updates to the consensus thread, and the watches of peers and links. */
  readonly unfollow: () => void;
};

/** Starts mesh, consensus and store; creates or joins a cluster at first start. */
export async function openCluster(
  components: ClusterCoreComponents,
  options: BootstrapOptions & {
    /** True while the feature level must not rise. Default: never. */
    readonly holdsLevel?: (state: StoreReader) => boolean;
  },
): Promise<ClusterCore> {
  const { clock, random, log, metrics, thread, onFatal } = components;
  const { config, paths } = options;
  void thread.failed.then(onFatal);
  metrics.include(() => thread.metrics());
  const returning = await maybeResumeReturn({ ...components, paths });
  const mesh = await thread.startMesh({
    identity: returning?.identity ?? paths.identity,
    listen: meshListenAddresses(config),
    announce: meshAddresses(config),
    addressBook: paths.addresses,
    metered: config.link === 'metered',
    discoverAt: discoveryAddress(config),
  });
  await returning?.complete((token) => joinCluster(mesh, token, undefined, components, options));
  const cluster = await resolveMembership(mesh, components, options);
  const actors = createActorSystem({ clock, random, logger: log, metrics, remote: mesh });
  const inbox = createInbox(mesh, actors);
  const directory = logDirectory(paths, cluster);
  const privateKey = await readExchangeKey(paths.identity);
  const keyring = new Keyring(cluster, { peer: mesh.self, privateKey });
  const state = new StoreState({
    logger: log,
    clusterKey: keyring,
    monotonicMs: () => clock.monotonicMs(),
    historyAgeMs: config.historyMinutes * 60_000,
    historyBytesMax: config.historyMib * 1024 ** 2,
  });
  const founding = !cluster.settled && cluster.founder;
  if (founding) {
    const key = config.secretsEncryption ? keyring.clusterKey : undefined;
    state.initialize(encodeRecord(newRecord(key, DEFAULT_KINDS, clock.nowMs())), [
      UNLISTED_FROM_START_KEY,
    ]);
  }
  const supersession = new Supersession();
  const onRefused = refusalHandler(supersession, components, paths);
  const introduce = () =>
    mesh.introduce(memberFacts(state, cluster, returnOffers(state, mesh, keyring)), onRefused);
  introduce();
  admitMembers(mesh, cluster, config.peers);
  const consensus = await thread.startConsensus(mesh, state, {
    directory,
    root: config.dataDir,
    clusterId: cluster.clusterId,
    bootstrap: founding,
    reads: config.reads,
    product: options.version,
    isLevelHeld: () => options.holdsLevel?.(state) ?? false,
    votersMax: config.votersMax,
  });
  // Start watching only after the state is restored, because the restore would trigger a change for
  // every object.
  const unfollowFacts = followMemberFacts(
    { state, clock },
    { facts: introduce, places: (places) => thread.tellPlaces(places) },
  );
  followPhase(state, keyring);
  const unfollowKeys = followWitnessKeys(state, keyring, (keys) => thread.tellWitnessKeys(keys));
  const gated = await openStore(components, config, { mesh, inbox, consensus, state, directory });
  const refusedPeers = new RefusedPeers({ store: gated.store, mesh, consensus, clock, log });
  void consensus.replayed.then(() => thread.followSightings((seen) => refusedPeers.observe(seen)));
  const site = new SiteOverlaps(components, await guardedRanges(cluster, config.cniConfDir));
  await site.refresh();
  const endPacketSizes = watchPacketSizes({ ...components, mesh });
  return {
    ...completeAddresses(config.advertiseAddress, cidrsOf(cluster).clusterCidrs),
    cluster,
    site,
    keyring,
    mesh,
    consensus,
    consensusOverdueMs: () => overdueMsOf(thread.beats, 'consensus'),
    unfollow: () => {
      unfollowFacts();
      unfollowKeys();
      refusedPeers.stop();
      endPacketSizes();
    },
    actors,
    inbox,
    state,
    supersession,
    refusedPeers,
    ...gated,
  };
}

type Replica = Pick<ClusterCore, 'mesh' | 'inbox' | 'consensus' | 'state'> & {
  readonly directory: string;
};

/** Creates the store with the gates that refuse growth: its quota, and free disk space. */
async function openStore(
  { clock, random, log, metrics, evidence, thread }: ClusterCoreComponents,
  config: BootstrapOptions['config'],
  { mesh, inbox, consensus, state, directory }: Replica,
): Promise<Pick<ClusterCore, 'store' | 'quota' | 'freeSpace' | 'votersFreeSpace'>> {
  const own = { node: config.nodeName, memoryBytes: usableMemoryMib() * 1024 ** 2 };
  const quota = new SpaceQuota(state, {
    quotaBytes: config.storeQuotaMib && config.storeQuotaMib * 1024 ** 2,
    smallestReplica: smallestReplicaOf(state, own),
  });
  const settingProblem = quota.settingProblem();
  if (settingProblem !== undefined) log.warn({}, settingProblem);
  const freeSpace = new FreeSpace(
    { clock, log, store: state },
    {
      directory,
      reserveBytes: config.diskReserveMib * 1024 ** 2,
      onChange: tellUnfitness,
    },
  );
  // A nearly full disk is no symptom, since pods run well on it, but a leader's disk takes every
  // write. An outdated state does not count: without a leader every node has one, and it is current
  // once the node leads.
  function tellUnfitness(): void {
    const isImpaired = evidence.symptoms().some(({ part }) => part !== 'cluster-state');
    thread.tellOwnUnfitness(isImpaired || freeSpace.shortage() !== undefined);
  }
  evidence.onChange(tellUnfitness);
  tellUnfitness();
  const votersFreeSpace = new VotersFreeSpace({ mesh, inbox, consensus, store: state, freeSpace });
  const gates = [quota, freeSpace, votersFreeSpace];
  const store = createReplicatedStore({ state, consensus, clock, random, gates });
  registerStoreMetrics(metrics, { store, quota, freeSpace });
  await freeSpace.start();
  return { store, quota, freeSpace, votersFreeSpace };
}

/** Returns the handler for a member that refuses this one's hello message. */
function refusalHandler(
  supersession: Supersession,
  { onFatal }: ClusterCoreComponents,
  { root, machine }: DataPaths,
): (by: string, refusal: Refusal) => void {
  return (by, refusal) => {
    const { kind, detail, offer } = refusal;
    if (kind === 'superseded') return supersession.recordSuccessor(detail, offer);
    // Delete the machine's record of the wrong identity: otherwise its own directory would be
    // refused at the next start.
    const forgotten = clearMachineRecord(machine).catch(() => {});
    void forgotten.then(() => onFatal(refusedError(root, by, refusal)));
  };
}
