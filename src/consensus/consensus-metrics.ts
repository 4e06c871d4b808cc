/** Prometheus metrics of consensus. */

import type { RaftStatus } from '../../raft/types.ts';
import { counter, gauge, Instruments, type Metric, type Series } from '../lib/instruments.ts';
import type { Registry } from '../lib/metrics.ts';
import type { FileStorageOptions } from './file-storage.ts';

type Read = (status: RaftStatus, pending: number) => number;

const COMMIT_SECONDS: Metric = {
  name: 'skein_wal_commit_seconds',
  type: 'histogram',
  help: 'Time of one write and sync of the Raft log.',
  buckets: [0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.5, 2],
};
const COMMIT_BATCHES: Metric = {
  name: 'skein_wal_commit_batches',
  type: 'histogram',
  help: 'Batches that shared one sync of the log.',
  buckets: [1, 2, 4, 8, 16, 32, 64],
};
const PROPOSALS = counter(
  'skein_raft_proposals_total',
  'Proposals this node appended to the log as leader.',
);
const GAUGES: readonly (readonly [Metric, Read])[] = [
  [
    gauge('skein_raft_term', 'The current Raft term; it grows with each election.'),
    ({ term }) => term,
  ],
  [
    gauge('skein_raft_leads', '1 if this node is the Raft leader.'),
    ({ role }) => (role === 'leader' ? 1 : 0),
  ],
  [gauge('skein_raft_commit_index', 'The Raft commit index.'), ({ commit }) => commit],
  [
    gauge(
      'skein_raft_apply_lag',
      'Raft entries that are committed, but not yet applied on this node.',
    ),
    ({ commit, applied }) => commit - applied,
  ],
  [
    gauge('skein_raft_proposals_pending', 'Proposals of this node in flight.'),
    (_status, pending) => pending,
  ],
];

/** Returns an `onCommit` for file storage that records the duration and size of group commits. */
export function observeGroupCommits({
  own,
}: Registry): NonNullable<FileStorageOptions['onCommit']> {
  const [seconds, batches] = [own.of(COMMIT_SECONDS), own.of(COMMIT_BATCHES)];
  return (group) => {
    seconds.observe(group.ms / 1000);
    batches.observe(group.batches);
  };
}

/** The metrics of one member; without a registry they are not exported. */
export class ConsensusMetrics {
  readonly #proposals: Series;
  readonly #gauges: readonly (readonly [Series, Read])[];

  constructor(registry: Registry | undefined) {
    const own = registry?.own ?? new Instruments();
    this.#proposals = own.of(PROPOSALS);
    this.#gauges = GAUGES.map(([metric, read]) => [own.of(metric), read]);
  }

  proposed(): void {
    this.#proposals.add(1);
  }

  observe(status: RaftStatus, pending: number): void {
    for (const [series, read] of this.#gauges) series.value = read(status, pending);
  }
}
