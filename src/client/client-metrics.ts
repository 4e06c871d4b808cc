/** The metrics of client-go: `rest_client_*` for API calls, `workqueue_*` for reconcilers. */

import { toApiError } from '../api/status.ts';
import type { ApiVerbs } from '../api/types.ts';
import type { Clock } from '../lib/clock.ts';
import {
  exponentialBuckets,
  type Instruments,
  type Metric,
  type Series,
} from '../lib/instruments.ts';
import type { Component } from '../lib/metrics.ts';
import type { QueueObserver } from './work-queue.ts';

export type ClientVerbs = Pick<ApiVerbs, 'get' | 'list' | 'create' | 'update' | 'patch' | 'delete'>;

const HOST = 'in-process';
const REQUESTS: Metric = {
  name: 'rest_client_requests_total',
  type: 'counter',
  help: 'Calls of the API.',
  labels: ['code', 'host', 'method'],
};
const REQUEST_DURATION: Metric = {
  name: 'rest_client_request_duration_seconds',
  type: 'histogram',
  help: 'Time of calls of the API.',
  labels: ['host', 'verb'],
  buckets: [0.005, 0.025, 0.1, 0.25, 0.5, 1, 2, 4, 8, 15, 30, 60],
};

const queueMetric = (name: string, type: Metric['type'], help: string): Metric => ({
  name: `workqueue_${name}`,
  type,
  help,
  labels: ['name'],
  ...(type === 'histogram' ? { buckets: exponentialBuckets(1e-8, 10, 10) } : {}),
});
const ADDS = queueMetric('adds_total', 'counter', 'Keys that were queued.');
const RETRIES = queueMetric('retries_total', 'counter', 'Keys that were queued after a failure.');
const DEPTH = queueMetric('depth', 'gauge', 'Keys that wait.');
const WAIT = queueMetric('queue_duration_seconds', 'histogram', 'Time that keys waited.');
const WORK = queueMetric('work_duration_seconds', 'histogram', 'Time of reconciling a key.');
const UNFINISHED = queueMetric('unfinished_work_seconds', 'gauge', 'Age of all running work.');
const LONGEST = queueMetric(
  'longest_running_processor_seconds',
  'gauge',
  'Age of the oldest work.',
);

/** Upstream's workqueue name for each reconciler that has a different name here. */
const QUEUE_NAMES: Readonly<Record<string, string>> = {
  autoscaler: 'horizontalpodautoscaler',
  certificates: 'certificate',
  endpoints: 'endpoint',
  'endpoint-mirroring': 'endpoint_slice_mirroring',
  'endpoint-slices': 'endpoint_slice',
  'ephemeral-volumes': 'ephemeral_volume',
  'garbage-collector': 'garbage_collector_attempt_to_delete',
  'node-lifecycle': 'node_lifecycle_controller',
  'persistent-volumes': 'volumes',
  quota: 'resourcequota_primary',
  replicationcontroller: 'replicationmanager',
  'service-account': 'serviceaccount',
};

/** The component of Kubernetes that acts as `user`. */
export function componentOf(user: string): Component {
  if (user === 'system:kube-scheduler') return 'scheduler';
  if (user === 'system:kube-proxy') return 'proxy';
  if (user === 'system:apiserver') return 'apiserver';
  return user.startsWith('system:node:') ? 'kubelet' : 'controller-manager';
}

/** Returns `verbs`, with each call counted and timed. */
export function measuredVerbs(verbs: ClientVerbs, page: Instruments, clock: Clock): ClientVerbs {
  const measure = <T>(method: string, call: () => Promise<T>): Promise<T> => {
    const startMs = clock.monotonicMs();
    const record = (code: number) => {
      page.of(REQUESTS, String(code), HOST, method).add();
      page.of(REQUEST_DURATION, HOST, method).observe((clock.monotonicMs() - startMs) / 1000);
    };
    const answer = call();
    answer.then(
      () => record(method === 'POST' ? 201 : 200),
      (error: unknown) => record(toApiError(error).status.code),
    );
    return answer;
  };
  return {
    get: (...args) => measure('GET', () => verbs.get(...args)),
    list: (...args) => measure('GET', () => verbs.list(...args)),
    create: (...args) => measure('POST', () => verbs.create(...args)),
    update: (...args) => measure('PUT', () => verbs.update(...args)),
    patch: (...args) => measure('PATCH', () => verbs.patch(...args)),
    delete: (...args) => measure('DELETE', () => verbs.delete(...args)),
  };
}

/** The metrics of one workqueue. Its gauges disappear when it closes. */
export class QueueMetrics implements QueueObserver {
  readonly #clock: Clock;
  readonly #series: Readonly<Record<'adds' | 'retries' | 'wait' | 'work', Series>>;
  readonly #queuedAtMs = new Map<string, number>();
  readonly #begunAtMs = new Map<string, number>();
  readonly #ends: readonly (() => void)[];

  constructor(page: Instruments, clock: Clock, reconciler: string) {
    const name = QUEUE_NAMES[reconciler] ?? reconciler.replaceAll('-', '_');
    this.#clock = clock;
    this.#series = {
      adds: page.of(ADDS, name),
      retries: page.of(RETRIES, name),
      wait: page.of(WAIT, name),
      work: page.of(WORK, name),
    };
    const ages = () => [...this.#begunAtMs.values()].map((ms) => (clock.monotonicMs() - ms) / 1000);
    this.#ends = [
      page.collect(DEPTH, () => [[this.#queuedAtMs.size, name]]),
      page.collect(UNFINISHED, () => [[ages().reduce((sum, age) => sum + age, 0), name]]),
      page.collect(LONGEST, () => [[Math.max(0, ...ages()), name]]),
    ];
  }

  onAdded(key: string): void {
    if (this.#queuedAtMs.has(key)) return;
    this.#queuedAtMs.set(key, this.#clock.monotonicMs());
    this.#series.adds.add();
  }

  onRetried(): void {
    this.#series.retries.add();
  }

  onBegun(key: string): void {
    this.#finish(this.#queuedAtMs, key, this.#series.wait);
    this.#begunAtMs.set(key, this.#clock.monotonicMs());
  }

  onDone(key: string): void {
    this.#finish(this.#begunAtMs, key, this.#series.work);
  }

  onClosed(): void {
    for (const end of this.#ends) end();
  }

  #finish(sinceMs: Map<string, number>, key: string, durations: Series): void {
    const startMs = sinceMs.get(key);
    if (startMs === undefined) return;
    sinceMs.delete(key);
    durations.observe((this.#clock.monotonicMs() - startMs) / 1000);
  }
}
