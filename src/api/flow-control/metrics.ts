/**
 * Metrics of API Priority and Fairness, with upstream's names. Requests are counted in plain
 * numbers; labels are the names of stored objects, and are only formatted for a scrape.
 */

import { counter, gauge, type Metric, type Reading, Series } from '../../lib/instruments.ts';
import type { Registry } from '../../lib/metrics.ts';
import type { PriorityLevel } from './priority-level.ts';

export type Reason = 'queue-full' | 'concurrency-limit' | 'time-out' | 'cancelled';

export type FlowState = {
  readonly schemas: () => Iterable<SchemaCounts>;
  readonly levels: () => Iterable<PriorityLevel>;
};

const PREFIX = 'apiserver_flowcontrol_';
const LEVEL = ['priority_level'];
const SCHEMA = [...LEVEL, 'flow_schema'];

const WAITS: Metric = {
  name: `${PREFIX}request_wait_duration_seconds`,
  type: 'histogram',
  help: 'Time that requests waited.',
  labels: [...SCHEMA, 'execute'],
  buckets: [0, 0.005, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 15, 30],
};
const OF_SCHEMAS: readonly (readonly [Metric, (of: SchemaCounts) => (Reading | Series)[]])[] = [
  [
    counter(`${PREFIX}dispatched_requests_total`, 'Requests that were begun.', SCHEMA),
    ({ dispatched, labels }) => [[dispatched, ...labels]],
  ],
  [
    counter(`${PREFIX}rejected_requests_total`, 'Requests answered with 429, or given up.', [
      ...SCHEMA,
      'reason',
    ]),
    ({ rejected, labels }) => [...rejected].map(([reason, count]) => [count, ...labels, reason]),
  ],
  [
    gauge(`${PREFIX}current_inqueue_requests`, 'Requests that wait.', SCHEMA),
    ({ waiting, labels }) => [[waiting, ...labels]],
  ],
  [
    gauge(`${PREFIX}current_executing_requests`, 'Requests under way.', SCHEMA),
    ({ executing, labels }) => [[executing, ...labels]],
  ],
  [WAITS, ({ waits }) => [waits.true, waits.false].filter(({ counts }) => counts.some(Boolean))],
];
const OF_LEVELS = [
  [gauge(`${PREFIX}nominal_limit_seats`, 'Seats of a level by its shares.', LEVEL), 'nominalSeats'],
  [
    gauge(
      `${PREFIX}current_limit_seats`,
      'Seats of a level, lent and borrowed ones considered.',
      LEVEL,
    ),
    'seats',
  ],
  [gauge(`${PREFIX}current_executing_seats`, 'Seats that are taken.', LEVEL), 'seatsUsed'],
] as const;

/** Counters of one flow schema. */
export class SchemaCounts {
  readonly labels: readonly [priorityLevel: string, flowSchema: string];
  dispatched = 0;
  executing = 0;
  waiting = 0;
  readonly rejected = new Map<Reason, number>();
  /** Seconds that requests waited, by whether they were dispatched. */
  readonly waits: Readonly<Record<'true' | 'false', Series>>;

  constructor(priorityLevel: string, flowSchema: string) {
    this.labels = [priorityLevel, flowSchema];
    const series = (execute: string) => new Series([...this.labels, execute], WAITS.buckets);
    this.waits = { true: series('true'), false: series('false') };
  }

  reject(reason: Reason, waitedMs: number): void {
    this.rejected.set(reason, (this.rejected.get(reason) ?? 0) + 1);
    this.waits.false.observe(waitedMs / 1000);
  }
}

/** Registers the metrics; the returned function unregisters them. */
export function registerFlowMetrics({ own }: Registry, state: FlowState): () => void {
  const ends = [
    ...OF_SCHEMAS.map(([metric, read]) => {
      own.declare(metric);
      return own.collect(metric, () => [...state.schemas()].flatMap(read));
    }),
    ...OF_LEVELS.map(([metric, field]) =>
      own.collect(metric, () => [...state.levels()].map((level) => [level[field], level.name])),
    ),
  ];
  return () => {
    for (const end of ends) end();
  };
}
