/** The probes that the leader samples itself. Each returns its failure, or undefined. */

import { isPodActive, isPodReady } from '../../../../../agents/cluster/common/pods.ts';
import type { Client } from '../../../../client/types.ts';
import type { MetricQuery, MetricValue } from '../../../../contracts/usage.ts';
import { formatMilli, milliOf, quantityOf } from '../../../../resources/common/quantity.ts';
import type { MetricProbe, ReadyProbe } from '../../kinds/schemas/game-day.ts';

export function checkReady(
  client: Client,
  namespace: string,
  probe: ReadyProbe,
): string | undefined {
  const { kind, name, minReady } = probe;
  const title = `${kind} ${name}`;
  if (kind === 'Pod') {
    const pod = client.informer(kind).get({ namespace, name });
    if (pod === undefined) return `${title} does not exist`;
    return isPodActive(pod) && isPodReady(pod) ? undefined : `${title} is not ready`;
  }
  const counts = countsOf(client, kind, { namespace, name });
  if (counts === undefined) return `${title} does not exist`;
  const [ready = 0, desired = 0] = counts;
  // A workload without pods proves nothing.
  const wanted = minReady ?? Math.max(1, desired);
  return ready >= wanted ? undefined : `${title} has ${ready} of ${wanted} pods ready`;
}

function countsOf(
  client: Client,
  kind: Exclude<ReadyProbe['kind'], 'Pod'>,
  key: { readonly namespace: string; readonly name: string },
): readonly [ready: number | undefined, desired: number | undefined] | undefined {
  if (kind === 'DaemonSet') {
    const set = client.informer(kind).get(key);
    return set && [set.status?.numberReady, set.status?.desiredNumberScheduled];
  }
  const workload = client.informer(kind).get(key);
  return workload && [workload.status?.readyReplicas, workload.spec.replicas];
}

/** Builds the query that a HorizontalPodAutoscaler would make for the same metric. */
export function queryOf(
  { name, pods, object, selector }: MetricProbe,
  namespace: string,
): MetricQuery {
  const common = { namespace, metric: name, selector: selectorOf(selector) };
  if (pods) return { ...common, type: 'Pods', podSelector: selectorOf(pods.labelSelectors) };
  return object ? { ...common, type: 'Object', object } : { ...common, type: 'External' };
}

/** Each of the pods named in `expected` must have a value. */
export function checkMetric(
  probe: MetricProbe,
  values: readonly MetricValue[],
  expected: readonly string[],
): string | undefined {
  const { min, max } = probe;
  for (const { name, milli } of values) {
    const is = `${probe.name}${name && ` of ${name}`} is ${formatMilli(milli)}`;
    if (min !== undefined && milli < milliOf(quantityOf(min))) return `${is}, below ${min}`;
    if (max !== undefined && milli > milliOf(quantityOf(max))) return `${is}, above ${max}`;
  }
  const named = new Set(values.map(({ name }) => name));
  const silent = expected.find((name) => !named.has(name));
  return silent && `${probe.name} has no value for the pod ${silent}`;
}

function selectorOf(labels: Readonly<Record<string, string>> = {}): string {
  return Object.entries(labels)
    .map(([key, value]) => `${key}=${value}`)
    .join();
}
