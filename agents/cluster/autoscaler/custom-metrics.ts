/** Metrics of the types Pods, Object and External: their queries and their recommendations. Pure. */

import type { MetricQuery, MetricValue } from '../../../src/contracts/usage.ts';
import { formatSelector, requirementsOf } from '../../../src/resources/common/labels.ts';
import { formatMilli, milliOf, quantityOf } from '../../../src/resources/common/quantity.ts';
import type { MetricSpec, Pod } from '../../common/kinds.ts';
import { isPodReady } from '../common/pods.ts';
import {
  groupPods,
  isClose,
  type Measured,
  NO_POD_METRICS,
  type Proposal,
  replicasFor,
  upTo,
} from './measure.ts';

/** The values of a metrics API, or the message of its failure. */
export type Fetched = readonly MetricValue[] | string;

type Inputs = Measured & {
  /** Replicas in the status of the scale. */
  readonly present: number;
};
type Source = NonNullable<MetricSpec['pods']>;
/** A recommendation, or a string with the reason why none could be computed. */
type Computed =
  | { readonly replicas: number; readonly current: { value?: string; averageValue?: string } }
  | string;

const NO_PODS = 'no pods returned by selector while calculating replica count';

/** The query for a metric; undefined for CPU and memory. Throws for an invalid selector. */
export function queryOf(
  spec: MetricSpec,
  namespace: string,
  podSelector: string,
): MetricQuery | undefined {
  const { metric } = spec.pods ?? spec.object ?? spec.external ?? {};
  if (metric === undefined) return undefined;
  const requirements = requirementsOf(metric.selector ?? {});
  if (requirements === undefined) throw new Error('metric.selector has an unknown operator');
  const common = { namespace, metric: metric.name, selector: formatSelector(requirements) };
  if (spec.pods) return { ...common, type: 'Pods', podSelector };
  if (spec.object) return { ...common, type: 'Object', object: spec.object.describedObject };
  return { ...common, type: 'External' };
}

/** Computes the recommendation of a metric from the answer to its query. */
export function proposeCustom(spec: MetricSpec, fetched: Fetched, inputs: Inputs): Proposal {
  const { type, pods, object, external } = spec;
  const source = pods ?? object ?? external;
  const failed = (message: string): Proposal => ({
    kind: 'failed',
    reason: `FailedGet${type}Metric`,
    message,
  });
  if (source === undefined) return failed(`unknown metric source type "${type}"`);
  const { metric } = source;
  if (typeof fetched === 'string') {
    const api = external ? 'external' : 'custom';
    return failed(
      `unable to get metric ${metric.name}: unable to fetch metrics from ${api} metrics API: ${fetched}`,
    );
  }
  const computed = (pods ? ofEachPod : ofTotal)(source, fetched, inputs);
  if (typeof computed === 'string') return failed(computed);
  const { replicas, current } = computed;
  const field = pods ? 'pods' : 'external';
  return {
    kind: 'replicas',
    replicas,
    metric: `${object?.describedObject.kind ?? field} metric ${metric.name}`,
    status: object
      ? { type, object: { describedObject: object.describedObject, metric, current } }
      : { type, [field]: { metric, current } },
  };
}

function ofEachPod({ target }: Source, values: readonly MetricValue[], inputs: Inputs): Computed {
  if (inputs.pods.length === 0) return NO_PODS;
  const byName = new Map(values.map(({ name, milli }) => [name, milli]));
  const groups = groupPods(inputs.pods, ({ metadata }) => byName.has(metadata.name));
  if (groups.sampled.length === 0) return NO_POD_METRICS;
  const used = ({ metadata }: Pod) => byName.get(metadata.name) ?? 0;
  const wanted = milliOf(quantityOf(target.averageValue));
  const average = groups.sampled.reduce((sum, pod) => sum + used(pod), 0) / groups.sampled.length;
  return {
    replicas: replicasFor(inputs, groups, { used, wantOf: () => wanted }),
    current: { averageValue: formatMilli(Math.trunc(average)) },
  };
}

function ofTotal({ target }: Source, values: readonly MetricValue[], inputs: Inputs): Computed {
  const { replicas, present, pods, behavior } = inputs;
  const total = values.reduce((sum, { milli }) => sum + milli, 0);
  // An Object's target may have both fields; then its type decides.
  const isValue = target.value !== undefined && (target.type === 'Value' || !target.averageValue);
  const ratio = total / milliOf(quantityOf(isValue ? target.value : target.averageValue));
  if (!isValue) {
    return {
      replicas: isClose(ratio / present, behavior) ? present : upTo(ratio),
      current: { averageValue: formatMilli(Math.ceil(total / Math.max(1, present))) },
    };
  }
  const current = { value: formatMilli(total) };
  if (replicas === 0) return { replicas: upTo(ratio), current };
  if (isClose(ratio, behavior)) return { replicas, current };
  if (pods.length === 0) return `unable to calculate ready pods: ${NO_PODS}`;
  const ready = pods.filter((pod) => pod.status?.phase === 'Running' && isPodReady(pod));
  return { replicas: upTo(ratio * ready.length), current };
}
