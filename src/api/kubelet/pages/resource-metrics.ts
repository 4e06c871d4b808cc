/** The kubelet's metrics/resource, which metrics-server reads. Pure. */

import type { NodeUsage, PodUsage, Usage } from '../../../contracts/usage.ts';
import type { Pod } from '../../../resources/generated/kinds.ts';
import { type Family, type Labels, prometheusText, type Sample } from './prometheus.ts';

/** CPU, memory and start times with the kubelet's metric names. */
export function resourceMetrics(usage: NodeUsage, pods: readonly Pod[]): string {
  const containers = usage.pods.flatMap((pod) =>
    pod.containers.map((one): Row => [{ container: one.name, ...labelsOf(pod) }, one]),
  );
  return prometheusText([
    ...familiesOf('container', containers, usage.atMs),
    {
      name: 'container_start_time_seconds',
      type: 'gauge',
      help: 'Start time of the container since unix epoch in seconds',
      samples: pods.flatMap(startTimes),
    },
    ...familiesOf('node', [[{}, usage]], usage.atMs),
    ...familiesOf(
      'pod',
      usage.pods.map((pod): Row => [labelsOf(pod), sumOf(pod)]),
      usage.atMs,
    ),
    {
      name: 'resource_scrape_error',
      type: 'gauge',
      help: '1 if there was an error while getting container metrics, 0 otherwise',
      samples: [{ labels: {}, value: 0 }],
    },
  ]);
}

/** The usage of a pod: the sum of its containers. */
function sumOf({ containers }: PodUsage): Usage {
  const sum = (field: keyof Usage) => containers.reduce((total, one) => total + one[field], 0);
  return {
    cpuNanocores: sum('cpuNanocores'),
    cpuTotalNanoseconds: sum('cpuTotalNanoseconds'),
    memoryBytes: sum('memoryBytes'),
  };
}

type Row = readonly [labels: Labels, usage: Usage];

function familiesOf(what: string, rows: readonly Row[], atMs: number): readonly Family[] {
  return [
    {
      name: `${what}_cpu_usage_seconds_total`,
      type: 'counter',
      help: `Cumulative cpu time consumed by the ${what} in core-seconds`,
      samples: rows.map(([labels, used]) => {
        return { labels, value: used.cpuTotalNanoseconds / 1e9, atMs };
      }),
    },
    {
      name: `${what}_memory_working_set_bytes`,
      type: 'gauge',
      help: `Current working set of the ${what} in bytes`,
      samples: rows.map(([labels, used]) => ({ labels, value: used.memoryBytes, atMs })),
    },
  ];
}

function startTimes({ metadata, status }: Pod): readonly Sample[] {
  const { name: pod, namespace = '' } = metadata;
  const { containerStatuses = [], initContainerStatuses = [] } = status ?? {};
  return [...initContainerStatuses, ...containerStatuses].flatMap(({ name, state }) => {
    const startedAt = state?.running?.startedAt;
    if (startedAt === undefined) return [];
    return [{ labels: { container: name, namespace, pod }, value: Date.parse(startedAt) / 1000 }];
  });
}

const labelsOf = ({ namespace, pod }: PodUsage): Labels => ({ namespace, pod });
