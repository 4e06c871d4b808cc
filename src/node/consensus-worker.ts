/**
 * The thread of mesh and consensus: its event loop serves heartbeats, elections, the log and the
 * connections between nodes, and no work whose duration depends on a request or an object.
 * consensus-thread.ts starts it.
 */

import { flushCompileCache } from 'node:module';
import { type MessagePort, workerData } from 'node:worker_threads';
import { createConsensus } from '../consensus/consensus.ts';
import { observeGroupCommits } from '../consensus/consensus-metrics.ts';
import type { ConsensusOptions } from '../consensus/consensus-options.ts';
import { createFileStorage, walDirectory } from '../consensus/file-storage.ts';
import { LinkReports } from '../consensus/link-reports.ts';
import type { MemberFacts } from '../consensus/membership.ts';
import { createOwnInbox } from '../consensus/own-inbox.ts';
import { relayConsensus } from '../consensus/relay/consensus-relay.ts';
import { MachineRelay } from '../consensus/relay/machine-relay.ts';
import type { ConsensusMember } from '../consensus/types.ts';
import { StoredEntries } from '../consensus/wal/stored-entries.ts';
import { unusable } from '../data-directory/data-dir.ts';
import { releaseMemory } from '../host/release-memory.ts';
import { systemClock as clock } from '../lib/clock.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { observeTurns } from '../lib/event-loop/loop-turns.ts';
import { watchLoop } from '../lib/event-loop/loop-watch.ts';
import { ThreadCalls } from '../lib/event-loop/thread-calls.ts';
import { threadPort } from '../lib/event-loop/thread-port.ts';
import { keepTickShape } from '../lib/event-loop/tick-shape.ts';
import { keepLastReadings } from '../lib/linux/descriptors.ts';
import { raiseThreadPriority } from '../lib/linux/thread-priority.ts';
import { createLogger, type LogLevel } from '../lib/logger.ts';
import { Registry } from '../lib/metrics.ts';
import { entropyRandom } from '../lib/random.ts';
import type { MemberPlace } from '../membership/members.ts';
import { multicastBeacon } from '../mesh/beacon-socket.ts';
import { createMesh, type MeshNode } from '../mesh/mesh.ts';
import { relayMesh } from '../mesh/relay/mesh-relay.ts';
import type { MeshSelf } from '../mesh/relay/relayed-mesh.ts';

export type WorkerData = {
  readonly port: MessagePort;
  readonly beats: SharedArrayBuffer;
  readonly log: { readonly level: LogLevel; readonly bindings: object };
};

export type MeshStart = {
  /** File of the node's key. */
  readonly identity: string;
  readonly listen: readonly string[];
  readonly announce?: readonly string[] | undefined;
  /** File of the members' address records. */
  readonly addressBook?: string | undefined;
  /** Address of the interface for local discovery. Default: off. */
  readonly discoverAt?: string | undefined;
  /** True if this node pays for its traffic. Default false. */
  readonly metered?: boolean;
};

/** The members' places, as sent between the threads. */
export type Places = readonly (readonly [peer: string, place: MemberPlace])[];

export type ConsensusStart = Pick<ConsensusOptions, 'bootstrap' | 'reads' | 'snapshots'> & {
  /** The data directory, for errors of its disk. */
  readonly root: string;
  /** Directory of the log and snapshots. */
  readonly directory: string;
  readonly clusterId: string;
  readonly product: string;
  readonly votersMax?: number | undefined;
};

const { port, beats, log } = workerData as WorkerData;
const logger = createLogger(log.level, log.bindings);
const random = entropyRandom();
const metrics = new Registry();
const calls = new ThreadCalls(threadPort(port), (error, method) => {
  logger.error({ method, error }, 'a message of the other thread could not be handled');
});
// Write the compile cache now, before this thread has heartbeats to serve.
flushCompileCache();
// If the permission is missing, the main thread has already logged that.
raiseThreadPriority();
keepTickShape();
keepLastReadings();
watchLoop({ log: logger, metrics }, { name: 'consensus', beats });
let mesh: MeshNode | undefined;
let linkReports: LinkReports | undefined;
let isMetered = false;
let places: Places = [];
let isUnfit = false;
let unfit: ReadonlySet<string> = new Set();
let witnessKeys: readonly Uint8Array[] = [];

calls.serve('start.mesh', async ([settings]): Promise<MeshSelf> => {
  const { identity, listen, announce, addressBook, discoverAt } = settings as MeshStart;
  isMetered = (settings as MeshStart).metered === true;
  const started = await createMesh(
    { logger, clock, random, metrics },
    {
      identity,
      listen,
      addressBook,
      metered: isMetered,
      ...(announce && { announce }),
      discovery:
        discoverAt === undefined
          ? undefined
          : { open: multicastBeacon({ interfaceAddress: discoverAt }) },
    },
  );
  mesh = started;
  const inbox = createOwnInbox({ mesh: started, clock, random, logger });
  linkReports = new LinkReports({ mesh: started, inbox, clock });
  relayMesh(started, calls);
  return { self: started.self, incarnation: started.incarnation, addresses: started.addresses() };
});
calls.listen('places', ([now]) => {
  places = now as Places;
  unfit = unfitMembers();
});
calls.listen('own-unfitness', ([now]) => {
  isUnfit = now === true;
  unfit = unfitMembers();
});
calls.listen('witness-keys', ([keys]) => {
  witnessKeys = keys as readonly Uint8Array[];
});
calls.serve('start.consensus', async ([settings]) => {
  const { root, directory, clusterId, product, votersMax, ...options } = settings as ConsensusStart;
  if (mesh === undefined) throw new SkeinError('aborted', 'the mesh has not been started');
  const started = mesh;
  const { self } = mesh;
  const stored = new StoredEntries(walDirectory(directory), clock);
  const machine = new MachineRelay(calls, clock, stored);
  let member: ConsensusMember;
  try {
    member = await createConsensus(
      {
        mesh,
        clock,
        random,
        logger,
        metrics,
        storage: createFileStorage({
          directory,
          nodeId: self,
          clusterId,
          stored,
          onCommit: observeGroupCommits(metrics),
        }),
        stateMachine: machine,
        onRoles: (roles) => {
          started.followRoles(roles);
          linkReports?.follow(roles.leader);
        },
        onDiverged: (peers) => calls.tell('diverged', peers),
        witnessKeys: () => witnessKeys,
      },
      {
        ...options,
        levels: { product, isHeld: async () => (await calls.call('level.held', [])) === true },
        membership: {
          ...(votersMax && { votersMax }),
          directory: () => memberFacts(started),
          unfit: () => unfit,
        },
        onFatal: (error) => tellFatal(unusable(root, error)),
      },
    );
  } catch (error) {
    throw unusable(root, error);
  }
  relayConsensus(member, calls, machine);
  // Start measuring event loop turns only now. Loading code and reading the log take long turns,
  // but delay no heartbeat.
  observeTurns(metrics, 'consensus');
});
calls.listen('memory.release', () => void releaseMemory({ clock, log: logger }));
calls.serve('metrics', () => [...metrics.own.read()]);

function memberFacts(started: MeshNode): ReadonlyMap<string, MemberFacts> {
  const metered = new Set(started.peers().flatMap((one) => (one.metered ? [one.peer] : [])));
  if (isMetered) metered.add(started.self);
  const facts = new Map<string, MemberFacts>(
    places.map(([peer, { zone }]) => [
      peer,
      { zone, metered: metered.has(peer), links: linkReports?.of(peer) },
    ]),
  );
  // Add no witnesses while the members' records are missing. Consensus treats any member that is
  // absent from a non-empty directory as stale, which would then apply to all replicas.
  if (facts.size === 0) return facts;
  for (const { peer, witness } of started.peers()) {
    if (witness) facts.set(peer, { metered: metered.has(peer), witness });
  }
  return facts;
}

function unfitMembers(): ReadonlySet<string> {
  const peers = new Set(places.flatMap(([peer, { mayLead }]) => (mayLead ? [] : [peer])));
  if (isUnfit && mesh !== undefined) peers.add(mesh.self);
  return peers;
}

function tellFatal(error: unknown): void {
  const { code, retryable } = error instanceof SkeinError ? error : {};
  calls.tell('fatal', code, messageOf(error), retryable);
}
