/** One probe of a running GameDay: its samples, and what `skein why` said at their time. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { isPodReady } from '../../../../../agents/cluster/common/pods.ts';
import type { ObjectRef } from '../../../../contracts/diagnostics.ts';
import { withDeadline } from '../../../../lib/async.ts';
import { messageOf } from '../../../../lib/errors.ts';
import type { Cause } from '../../kinds/game-day.ts';
import type { PlannedProbe } from '../../kinds/game-day-plan.ts';
import { destinationOf, secondOf, serviceNamedBy } from '../../kinds/probes.ts';
import type { MetricProbe } from '../../kinds/schemas/game-day.ts';
import { type ProbeOwner, ProbeRun } from '../probes/probe-run.ts';
import { podsWith } from '../probes/probers.ts';
import type { ExplainedSecond } from './evaluate.ts';
import { checkMetric, checkReady, queryOf } from './leader-probes.ts';
import type { GameDayPorts } from './ports.ts';

export type Watcher = ProbeOwner & {
  readonly context: ControllerContext;
  readonly ports: GameDayPorts;
  /** Whether the status may mention the object. */
  readonly mayRead: (object: ObjectRef) => boolean;
};

/**
 * The reasons from `skein why` that cannot explain an error. Any other reason is kept as a cause,
 * even one that `why` does not rate as a problem, such as pods that are starting.
 */
const HEALTHY = ['Serving', 'HasEndpoints', 'NotProbed', 'Ready'];
const CAUSES_MAX = 60;
const REMEDIES_MAX = 3;
const CAUSE_LENGTH_MAX = 400;

export class WatchedProbe {
  readonly run: ProbeRun;
  readonly #watcher: Watcher;
  readonly #probe: PlannedProbe;
  /**
   * What `skein why` said, by second. It is collected in advance, because the samples of a second
   * arrive later, when the cause may be gone.
   */
  readonly #causes = new Map<number, Cause | undefined>();
  #sampledInterval = -1;
  #isAsking = false;

  constructor(watcher: Watcher, probe: PlannedProbe) {
    const { podLabels: labels, source } = probe;
    const { namespace } = watcher.reference;
    const container = source.exec && { container: source.exec.container ?? '' };
    const pods = labels && { pods: { namespace, labels, ...container } };
    this.#watcher = watcher;
    this.#probe = probe;
    this.run = new ProbeRun(watcher, { ...probe, ...pods });
  }

  /**
   * Call this every second. Returns the complete seconds, and the time up to which they are
   * complete.
   */
  async observe(): Promise<{ untilMs: number; seconds: readonly ExplainedSecond[] }> {
    await this.#sample();
    await this.#explain();
    const { untilMs, seconds } = await this.run.observe();
    const explained = seconds.map((second) => {
      const why = this.#causes.get(second.atMs) ?? this.#causes.get(second.atMs + 1000);
      return why ? { ...second, why } : second;
    });
    return { untilMs, seconds: explained };
  }

  async #sample(): Promise<void> {
    const { client, reference, time, context } = this.#watcher;
    const { ready, metric } = this.#probe.source;
    const interval = Math.floor(time.nowMs() / this.#probe.intervalMs);
    if (interval === this.#sampledInterval || this.#isAsking) return;
    this.#sampledInterval = interval;
    if (metric) void this.#askMetric(metric);
    if (ready === undefined) return;
    await client.informer(ready.kind).whenSynced(context.signal);
    this.run.record(checkReady(client, reference.namespace, ready));
  }

  /** Queries the metric, and records a sample at the time of the answer. Never rejects. */
  async #askMetric(metric: MetricProbe): Promise<void> {
    const { context, ports, reference } = this.#watcher;
    const { clock, signal, user } = context;
    const { customMetrics } = ports;
    if (customMetrics === undefined) return this.run.record('this cluster serves no metrics');
    const query = queryOf(metric, reference.namespace);
    const deadline = { deadlineMs: this.#probe.timeoutMs, clock, signal, what: 'the query' };
    this.#isAsking = true;
    const failure = await withDeadline((inner) => customMetrics(user, query, inner), deadline).then(
      (values) => checkMetric(metric, values, this.#expectedPods(metric)),
      (error: unknown) => `${metric.name} cannot be read: ${messageOf(error)}`,
    );
    this.#isAsking = false;
    this.run.record(failure);
  }

  /**
   * The pods that must have a value: all ready pods. A continuous probe expects none, because it is
   * also evaluated during faults, when a new pod has no value yet.
   */
  #expectedPods({ pods }: MetricProbe): string[] {
    if (pods === undefined || this.#probe.isContinuous) return [];
    const { client, reference } = this.#watcher;
    return podsWith(client, { namespace: reference.namespace, labels: pods.labelSelectors })
      .filter(isPodReady)
      .map(({ metadata }) => metadata.name);
  }

  async #explain(): Promise<void> {
    const { ports, time, mayRead } = this.#watcher;
    const atMs = secondOf(time.nowMs());
    if (this.#causes.has(atMs)) return;
    this.#causes.set(atMs, undefined);
    const [oldest] = this.#causes.keys();
    if (oldest !== undefined && this.#causes.size > CAUSES_MAX) this.#causes.delete(oldest);
    const object = this.#subject();
    const answer = object && (await ports.explain?.(object, mayRead));
    if (answer === undefined || HEALTHY.includes(answer.reason)) return;
    const { apiVersion: _apiVersion, ...subject } = answer.subject;
    const remedies = answer.remedies
      .slice(0, REMEDIES_MAX)
      .map(({ text, command }) => ({ text, ...(command !== undefined && { command }) }));
    const cause = answer.cause.slice(0, CAUSE_LENGTH_MAX);
    this.#causes.set(atMs, { subject, reason: answer.reason, cause, remedies });
  }

  /**
   * The object to ask `skein why` about: the probe's workload, its Service, or an unready pod of
   * it.
   */
  #subject(): ObjectRef | undefined {
    const { client, reference } = this.#watcher;
    const { namespace } = reference;
    const { check, source } = this.#probe;
    if (source.ready) {
      const { kind, name } = source.ready;
      return { apiVersion: kind === 'Pod' ? 'v1' : 'apps/v1', kind, namespace, name };
    }
    const service = serviceNamedBy((check && destinationOf(check)?.host) ?? '', namespace);
    if (service) {
      return {
        apiVersion: 'v1',
        kind: 'Service',
        namespace: service.namespace,
        name: service.name,
      };
    }
    const labels = (source.exec ?? source.metric?.pods)?.labelSelectors;
    const pod = labels && podsWith(client, { namespace, labels }).find((one) => !isPodReady(one));
    return pod && { apiVersion: 'v1', kind: 'Pod', namespace, name: pod.metadata.name };
  }
}
