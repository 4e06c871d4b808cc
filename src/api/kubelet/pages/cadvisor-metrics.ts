/**
 * The kubelet's metrics/cadvisor, with the names and labels that dashboards and alerts use. Pure.
 */

import type {
  ContainerDetails,
  InterfaceDetails,
  NodeDetails,
  PodDetails,
} from '../../../contracts/node-details.ts';
import { type Family, type Labels, prometheusText, type Sample } from './prometheus.ts';

type Measure = readonly [
  name: string,
  type: Family['type'],
  help: string,
  read: (container: ContainerDetails) => number | undefined,
];

/** Period of the kernel's CPU quota. */
const CPU_PERIOD_US = 100_000;

const MEASURES: readonly Measure[] = [
  [
    'container_cpu_user_seconds_total',
    'counter',
    'Cumulative user cpu time consumed in seconds.',
    ({ cpu }) => cpu.userNanoseconds / 1e9,
  ],
  [
    'container_cpu_system_seconds_total',
    'counter',
    'Cumulative system cpu time consumed in seconds.',
    ({ cpu }) => cpu.systemNanoseconds / 1e9,
  ],
  [
    'container_cpu_cfs_periods_total',
    'counter',
    'Number of elapsed enforcement period intervals.',
    (one) => ifCpuLimited(one, one.cpu.periods),
  ],
  [
    'container_cpu_cfs_throttled_periods_total',
    'counter',
    'Number of throttled period intervals.',
    (one) => ifCpuLimited(one, one.cpu.throttledPeriods),
  ],
  [
    'container_cpu_cfs_throttled_seconds_total',
    'counter',
    'Total time duration the container has been throttled.',
    (one) => ifCpuLimited(one, one.cpu.throttledNanoseconds / 1e9),
  ],
  [
    'container_memory_usage_bytes',
    'gauge',
    'Current memory usage in bytes, including all memory regardless of when it was accessed',
    ({ memory }) => memory.usageBytes,
  ],
  [
    'container_memory_working_set_bytes',
    'gauge',
    'Current working set in bytes.',
    ({ memory }) => memory.workingSetBytes,
  ],
  [
    'container_memory_max_usage_bytes',
    'gauge',
    'Maximum memory usage recorded in bytes',
    ({ memory }) => memory.maxUsageBytes,
  ],
  ['container_memory_rss', 'gauge', 'Size of RSS in bytes.', ({ memory }) => memory.rssBytes],
  [
    'container_memory_cache',
    'gauge',
    'Number of bytes of page cache memory.',
    ({ memory }) => memory.cacheBytes,
  ],
  [
    'container_memory_mapped_file',
    'gauge',
    'Size of memory mapped files in bytes.',
    ({ memory }) => memory.mappedFileBytes,
  ],
  [
    'container_memory_swap',
    'gauge',
    'Container swap usage in bytes.',
    ({ memory }) => memory.swapBytes,
  ],
  [
    'container_memory_failcnt',
    'counter',
    'Number of memory usage hits limits',
    ({ memory }) => memory.failures,
  ],
  [
    'container_oom_events_total',
    'counter',
    'Count of out of memory events observed for the container',
    ({ memory }) => memory.kills,
  ],
  [
    'container_processes',
    'gauge',
    'Number of processes running inside the container.',
    ({ processes }) => processes,
  ],
  [
    'container_fs_usage_bytes',
    'gauge',
    'Number of bytes that are consumed by the container on this filesystem.',
    ({ layer, logs }) => layer && layer.bytes + (logs?.bytes ?? 0),
  ],
  [
    'container_start_time_seconds',
    'gauge',
    'Start time of the container since unix epoch in seconds.',
    ({ startedAtMs }) => Math.trunc(startedAtMs / 1000),
  ],
  [
    'container_spec_cpu_shares',
    'gauge',
    'CPU share of the container.',
    ({ limits }) => limits.cpuShares || undefined,
  ],
  [
    'container_spec_cpu_period',
    'gauge',
    'CPU period of the container.',
    (one) => ifCpuLimited(one, CPU_PERIOD_US),
  ],
  [
    'container_spec_cpu_quota',
    'gauge',
    'CPU quota of the container.',
    (one) => ifCpuLimited(one, one.limits.cpuQuotaUs),
  ],
  [
    'container_spec_memory_limit_bytes',
    'gauge',
    'Memory limit for the container.',
    ({ limits }) => limits.memoryBytes,
  ],
];

/** The whole page. */
export function cadvisorMetrics(details: NodeDetails): string {
  const { atMs } = details;
  const containers = details.pods.flatMap((pod) =>
    pod.containers.map((container) => ({ container, labels: containerLabels(pod, container) })),
  );
  const measured = MEASURES.map(([name, type, help, read]): Family => {
    const samples = containers.flatMap(({ container, labels }) => {
      const value = read(container);
      return value === undefined ? [] : [{ labels, value, atMs }];
    });
    return { name, type, help, samples };
  });
  return prometheusText([
    {
      name: 'container_cpu_usage_seconds_total',
      type: 'counter',
      help: 'Cumulative cpu time consumed in seconds.',
      samples: containers.map(({ container, labels }) => {
        const value = container.cpu.totalNanoseconds / 1e9;
        return { labels: { ...labels, cpu: 'total' }, value, atMs };
      }),
    },
    {
      name: 'container_last_seen',
      type: 'gauge',
      help: 'Last time a container was seen by the exporter',
      samples: containers.map(({ labels }) => {
        return { labels, value: Math.trunc(atMs / 1000), atMs };
      }),
    },
    ...measured,
    pageFaults(containers, atMs),
    ...ioFamilies(containers, atMs),
    ...networkFamilies(details),
    ...machineFamilies(details),
  ]);
}

type Labelled = { readonly container: ContainerDetails; readonly labels: Labels };

function containerLabels(pod: PodDetails, container: ContainerDetails): Labels {
  return {
    container: container.name,
    id: container.group,
    image: container.image,
    name: container.runtimeName,
    namespace: pod.namespace,
    pod: pod.pod,
  };
}

/** Only with a CPU limit: dashboards divide by the number of periods. */
function ifCpuLimited({ limits }: ContainerDetails, value: number): number | undefined {
  return limits.cpuQuotaUs > 0 ? value : undefined;
}

function pageFaults(containers: readonly Labelled[], atMs: number): Family {
  return {
    name: 'container_memory_failures_total',
    type: 'counter',
    help: 'Cumulative count of memory allocation failures.',
    samples: containers.flatMap(({ container: { memory }, labels }) => {
      const sample = (kind: string, value: number): Sample => {
        return { labels: { ...labels, failure_type: kind, scope: 'hierarchy' }, value, atMs };
      };
      return [sample('pgfault', memory.pageFaults), sample('pgmajfault', memory.majorPageFaults)];
    }),
  };
}

const IO = [
  ['reads_bytes', 'readBytes', 'bytes read'],
  ['writes_bytes', 'writtenBytes', 'bytes written'],
  ['reads', 'reads', 'reads completed'],
  ['writes', 'writes', 'writes completed'],
] as const;

/** A container that has used no device has one sample without the label `device`. */
function ioFamilies(containers: readonly Labelled[], atMs: number): readonly Family[] {
  const rows = containers.flatMap(({ container, labels }) => {
    const devices = Object.entries(container.ioByDevice ?? {});
    if (devices.length === 0) return [{ labels, io: container.io }];
    return devices.map(([device, io]) => ({ labels: { ...labels, device }, io }));
  });
  return IO.map(([name, field, help]) => ({
    name: `container_fs_${name}_total`,
    type: 'counter',
    help: `Cumulative count of ${help}`,
    samples: rows.map(({ labels, io }) => ({ labels, value: io[field], atMs })),
  }));
}

const TRAFFIC = {
  bytes: 'bytes',
  packets: 'packets',
  errors: 'errors',
  dropped: 'packets dropped',
};

/** Networks belong to pods, not to containers: the labels are those of the sandbox. */
function networkFamilies({ pods, interfaces, atMs }: NodeDetails): readonly Family[] {
  const rows: { readonly labels: Labels; readonly one: InterfaceDetails }[] = [
    ...interfaces.map((one) => ({ labels: { id: '/', ...NOBODY }, one })),
    ...pods.flatMap((pod) =>
      pod.interfaces.map((one) => {
        const { sandboxId: name, namespace, pod: podName } = pod;
        const labels = { id: `/${name}`, image: '', name, namespace, pod: podName };
        return { labels, one };
      }),
    ),
  ];
  return (['received', 'sent'] as const).flatMap((direction) => {
    const verb = direction === 'received' ? 'receive' : 'transmit';
    return (Object.keys(TRAFFIC) as (keyof typeof TRAFFIC)[]).map((what): Family => {
      const unit = what === 'dropped' ? 'packets_dropped' : what;
      return {
        name: `container_network_${verb}_${unit}_total`,
        type: 'counter',
        help: `Cumulative count of ${TRAFFIC[what]} ${direction === 'received' ? 'received' : 'transmitted'}`,
        samples: rows.map(({ labels, one }) => {
          const value = one[direction][what];
          return { labels: { ...labels, interface: one.name }, value, atMs };
        }),
      };
    });
  });
}

const NOBODY = { image: '', name: '', namespace: '', pod: '' };

function machineFamilies({ cores, memoryBytes }: NodeDetails): readonly Family[] {
  const one = (name: string, help: string, value: number): Family => {
    return { name, type: 'gauge', help, samples: [{ labels: {}, value }] };
  };
  return [
    one('machine_cpu_cores', 'Number of logical CPU cores.', cores),
    one('machine_memory_bytes', 'Amount of memory installed on the machine.', memoryBytes),
    one(
      'machine_scrape_error',
      '1 if there was an error while getting machine metrics, 0 otherwise.',
      0,
    ),
  ];
}
