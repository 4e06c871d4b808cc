/** Whose clocks a replica, a worker and a witness compare, and on which occasions. */

import type { Inbox } from '../../actors/messages/inbox.ts';
import { Slots } from '../../lib/slots.ts';
import type { Mesh, PeerId, PeerInfo } from '../../mesh/types.ts';
import type { StoreReader } from '../../store/types.ts';
import { memberOfPeer } from '../members.ts';
import { witnessOfPeer } from '../witness-records.ts';
import { readWorkers, type WorkerRecord } from '../worker-records.ts';
import type { AgreedClock } from './agreed-clock.ts';
import type { ClockComparison, ClockSource, ComparisonOptions } from './clock-comparison.ts';
import { WORKER_CLOCK } from './protocol.ts';

type Reporting = Required<Pick<ComparisonOptions, 'onProblem'>>;

export type ReplicaSources = Reporting & {
  readonly mesh: Pick<Mesh, 'peers' | 'onPeer'>;
  readonly inbox: Inbox;
  readonly store: StoreReader;
  readonly clock: AgreedClock;
  readonly isReady: (node: string) => boolean;
  /** The workers whose home this replica is. */
  readonly ownWorkers: () => readonly PeerId[];
};

export type WorkerSources = Reporting & {
  readonly home: () => Pick<ClockSource, 'peer' | 'node'> | undefined;
  /** Calls `listener` whenever there is a new home. */
  readonly onHome: (listener: () => void) => void;
};

/** With fewer clocks than this, one wrong clock is not outvoted, so workers are asked too. */
const MEMBER_CLOCKS_MIN = 3;
const WORKERS_ASKED_MAX = 3;
const WORKERS_TOLD_AT_ONCE = 16;

export function compareAsReplica(comparison: ClockComparison, replica: ReplicaSources): void {
  const { mesh, inbox, store, clock, onProblem } = replica;
  const needsWorkers = () => mesh.peers().length + 1 < MEMBER_CLOCKS_MIN;
  const nameOf = (peer: PeerId) => (memberOfPeer(store, peer) ?? witnessOfPeer(store, peer))?.node;
  const slots = new Slots(clock, { slotsMax: WORKERS_TOLD_AT_ONCE });
  const never = new AbortController().signal;
  inbox.serve(WORKER_CLOCK, (question) => comparison.answer(question, needsWorkers()));
  mesh.onPeer(({ kind }) => kind === 'connected' && comparison.compareSoon());
  comparison.start({
    onProblem,
    sources() {
      const workers = needsWorkers() ? askedWorkers(replica) : [];
      const sources = [...memberSources(mesh.peers(), nameOf), ...workers];
      return sources.length > 0 ? sources : undefined;
    },
    onJump() {
      for (const peer of replica.ownWorkers()) void slots.run(() => comparison.tell(peer), never);
    },
  });
}

/** A worker takes the time of its home. */
export function compareAsWorker(comparison: ClockComparison, worker: WorkerSources): void {
  worker.onHome(() => comparison.announce());
  comparison.start({
    onProblem: worker.onProblem,
    message: WORKER_CLOCK,
    sources() {
      const home = worker.home();
      return home === undefined ? [] : [{ peer: home.peer, node: home.node, say: 'authority' }];
    },
  });
}

/** A witness decides nothing by the time. It compares so that the replicas learn of its steps. */
export function compareAsWitness(
  comparison: ClockComparison,
  mesh: Pick<Mesh, 'peers' | 'onPeer'>,
): void {
  mesh.onPeer(({ kind }) => kind === 'connected' && comparison.compareSoon());
  const replicas = () => mesh.peers().filter(({ witness }) => !witness);
  comparison.start({ sources: () => memberSources(replicas(), () => undefined) });
}

/**
 * Members without a link are left out, so that a dead machine does not delay every round. If no
 * member has a link, as right after a start, all are asked, which dials them.
 */
function memberSources(
  peers: readonly PeerInfo[],
  nameOf: (peer: PeerId) => string | undefined,
): ClockSource[] {
  const connected = peers.filter((one) => one.connected);
  return (connected.length > 0 ? connected : peers).map(({ peer, witness = false }) => ({
    peer,
    node: nameOf(peer) ?? peer,
    say: 'vote',
    isWitness: witness,
  }));
}

/** Every replica chooses the same workers: those that are Ready, then trusted, then by name. */
function askedWorkers({ store, isReady }: ReplicaSources): ClockSource[] {
  const rankOf = ({ node, trusted }: WorkerRecord) => 2 * Number(isReady(node)) + Number(trusted);
  return readWorkers(store)
    .map((worker) => ({ ...worker, rank: rankOf(worker) }))
    .sort((a, b) => b.rank - a.rank)
    .slice(0, WORKERS_ASKED_MAX)
    .map(({ peer, node, trusted }) => ({ peer, node, say: trusted ? 'vote' : 'tie-break' }));
}
