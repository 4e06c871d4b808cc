/** The scheduler's metrics, with kube-scheduler's names, labels and buckets. */

import type { Clock } from '../../../src/lib/clock.ts';
import { exponentialBuckets, type Instruments, type Metric } from '../../../src/lib/instruments.ts';
import type { Pod } from '../../common/kinds.ts';
import type { ControllerDeps } from '../common/controller.ts';
import type { SchedulingQueue } from './queue.ts';

type Result = 'scheduled' | 'unschedulable' | 'error';

/** The measurement of one scheduling attempt. */
export interface Attempt {
  /** Filters and scores have run. */
  decided(): void;
  /** No node fits, and preemption chose this many victims. */
  refused(victims: number): void;
  /** The attempt ends with `write`, which is returned. */
  binding(write: Promise<void>): Promise<void>;
}

const histogram = (name: string, help: string, buckets: readonly number[]): Metric => {
  return { name: `scheduler_${name}`, type: 'histogram', help, buckets };
};
const DURATIONS = exponentialBuckets(0.001, 2, 15);

const ATTEMPTS: Metric = {
  name: 'scheduler_schedule_attempts_total',
  type: 'counter',
  help: 'Attempts to schedule a pod.',
  labels: ['profile', 'result'],
};
const ATTEMPT_DURATION: Metric = {
  ...histogram('scheduling_attempt_duration_seconds', 'Time of decision and binding.', DURATIONS),
  labels: ['profile', 'result'],
};
const ALGORITHM = histogram(
  'scheduling_algorithm_duration_seconds',
  'Time of a decision.',
  DURATIONS,
);
const POD_DURATION: Metric = {
  ...histogram(
    'pod_scheduling_sli_duration_seconds',
    'Time from entering the queue to the binding.',
    exponentialBuckets(0.01, 2, 20),
  ),
  labels: ['attempts'],
};
const POD_ATTEMPTS = histogram(
  'pod_scheduling_attempts',
  'Attempts per bound pod.',
  [1, 2, 4, 8, 16],
);
const VICTIMS = histogram(
  'preemption_victims',
  'Pods per preemption.',
  exponentialBuckets(1, 2, 7),
);
const PREEMPTIONS: Metric = {
  name: 'scheduler_preemption_attempts_total',
  type: 'counter',
  help: 'Attempts to preempt pods.',
};
const INCOMING: Metric = {
  name: 'scheduler_queue_incoming_pods_total',
  type: 'counter',
  help: 'Pods that entered a queue.',
  labels: ['event', 'queue'],
};
const PENDING: Metric = {
  name: 'scheduler_pending_pods',
  type: 'gauge',
  help: 'Pods that wait for a node.',
  labels: ['queue'],
};

/** Pods with more attempts share one value of the label `attempts`. */
const ATTEMPTS_LABEL_MAX = 15;

/** The metrics of one term of the scheduler `profile`. */
export class SchedulerMetrics {
  readonly #page: Instruments;
  readonly #clock: Clock;
  readonly #queue: SchedulingQueue;
  readonly #profile: string;
  /** Uids of pods with scheduling gates; they are not in the queue. */
  readonly #gated = new Set<string | undefined>();

  constructor({ client, clock }: ControllerDeps, queue: SchedulingQueue, profile: string) {
    this.#page = client.instruments;
    this.#clock = clock;
    this.#queue = queue;
    this.#profile = profile;
  }

  /** Reports the pending pods until the returned function is called. */
  start(): () => void {
    // Create the series at zero: a rate query misses the first event of a series that did not start
    // at zero.
    for (const metric of [ATTEMPTS, ATTEMPT_DURATION])
      this.#page.of(metric, this.#profile, 'scheduled');
    for (const metric of [ALGORITHM, POD_ATTEMPTS, PREEMPTIONS, VICTIMS]) this.#page.of(metric);
    return this.#page.collect(PENDING, () => [
      [this.#queue.count('active'), 'active'],
      [this.#queue.count('backing-off'), 'backoff'],
      [this.#gated.size, 'gated'],
      [this.#queue.count('waiting'), 'unschedulable'],
    ]);
  }

  onPodChanged({ metadata, spec }: Pod): void {
    const isGated = spec.schedulerName === this.#profile && (spec.schedulingGates ?? []).length > 0;
    if (isGated) this.#gated.add(metadata.uid);
    else this.#gated.delete(metadata.uid);
  }

  onPodDeleted({ metadata }: Pod): void {
    this.#gated.delete(metadata.uid);
  }

  /** Starts measuring an attempt for a pod that was taken from the queue. */
  begin(uid: string): Attempt {
    const page = this.#page;
    const startMs = this.#clock.monotonicMs();
    const secondsSince = (ms: number) => (this.#clock.monotonicMs() - ms) / 1000;
    const { attempts = 1, sinceMs = startMs } = this.#queue.progressOf(uid) ?? {};
    if (attempts === 1) page.of(INCOMING, 'UnschedulablePodAdd', 'active').add();
    const end = (result: Result) => {
      page.of(ATTEMPTS, this.#profile, result).add();
      page.of(ATTEMPT_DURATION, this.#profile, result).observe(secondsSince(startMs));
      if (result !== 'scheduled') {
        page.of(INCOMING, 'ScheduleAttemptFailure', result === 'error' ? 'backoff' : result).add();
        return;
      }
      const label = attempts < ATTEMPTS_LABEL_MAX ? `${attempts}` : `${ATTEMPTS_LABEL_MAX}+`;
      page.of(POD_DURATION, label).observe(secondsSince(sinceMs));
      page.of(POD_ATTEMPTS).observe(attempts);
    };
    return {
      decided: () => page.of(ALGORITHM).observe(secondsSince(startMs)),
      refused(victims) {
        page.of(PREEMPTIONS).add();
        if (victims > 0) page.of(VICTIMS).observe(victims);
        end('unschedulable');
      },
      binding(write) {
        write.then(
          () => end('scheduled'),
          () => end('error'),
        );
        return write;
      },
    };
  }
}
