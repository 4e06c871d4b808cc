/**
 * `process_*` and `nodejs_*`, with the names, labels and help of Prometheus' client for Node.js,
 * which dashboards expect. All but the collections are read at a scrape, and nothing has a timer.
 * `nodejs_eventloop_lag_*` are in `event-loop/loop-lag.ts`.
 */

import { readdirSync, readFileSync } from 'node:fs';
import { constants, PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8';
import { counter, gauge, type Instruments, type Metric, type Reading } from './instruments.ts';

type Collected = readonly [Metric, read: () => number | readonly Reading[]];

/** Node has no documented way to list these. */
type Internals = Record<'_getActiveHandles' | '_getActiveRequests', () => readonly object[]>;

const START_SECONDS = Math.round(Date.now() / 1000 - process.uptime());

const COLLECTED: readonly Collected[] = [
  [
    counter('process_cpu_user_seconds_total', 'Total user CPU time spent in seconds.'),
    () => process.cpuUsage().user / 1e6,
  ],
  [
    counter('process_cpu_system_seconds_total', 'Total system CPU time spent in seconds.'),
    () => process.cpuUsage().system / 1e6,
  ],
  [
    counter('process_cpu_seconds_total', 'Total user and system CPU time spent in seconds.'),
    () => {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1e6;
    },
  ],
  [
    gauge('process_start_time_seconds', 'Start time of the process since unix epoch in seconds.'),
    () => START_SECONDS,
  ],
  [gauge('process_resident_memory_bytes', 'Resident memory size in bytes.'), memory('VmRSS')],
  [gauge('process_virtual_memory_bytes', 'Virtual memory size in bytes.'), memory('VmSize')],
  [gauge('process_heap_bytes', 'Process heap size in bytes.'), memory('VmData')],
  [
    gauge('process_open_fds', 'Number of open file descriptors.'),
    // Minus the descriptor that is open to read the directory.
    fromProc(() => readdirSync('/proc/self/fd').length - 1),
  ],
  [
    gauge('process_max_fds', 'Maximum number of open file descriptors.'),
    fromProc(() => numberIn('limits', 'Max open files')),
  ],
  [
    gauge(
      'nodejs_active_resources',
      'Number of active resources that are currently keeping the event loop alive, grouped by async resource type.',
      ['type'],
    ),
    () => countEach(process.getActiveResourcesInfo()),
  ],
  [
    gauge('nodejs_active_resources_total', 'Total number of active resources.'),
    () => process.getActiveResourcesInfo().length,
  ],
  ...active('handle', '_getActiveHandles'),
  ...active('request', '_getActiveRequests'),
  [
    gauge('nodejs_heap_size_total_bytes', 'Process heap size from Node.js in bytes.'),
    () => getHeapStatistics().total_heap_size,
  ],
  [
    gauge('nodejs_heap_size_used_bytes', 'Process heap size used from Node.js in bytes.'),
    () => getHeapStatistics().used_heap_size,
  ],
  [
    gauge('nodejs_external_memory_bytes', 'Node.js external memory size in bytes.'),
    () => getHeapStatistics().external_memory,
  ],
  heapSpaces('total', 'space_size'),
  heapSpaces('used', 'space_used_size'),
  heapSpaces('available', 'space_available_size'),
  [
    gauge('nodejs_version_info', 'Node.js version info.', ['version', 'major', 'minor', 'patch']),
    () => [[1, process.version, ...process.versions.node.split('.')]],
  ],
];

const GC_DURATION: Metric = {
  name: 'nodejs_gc_duration_seconds',
  type: 'histogram',
  help: 'Garbage collection duration by kind, one of major, minor, incremental or weakcb.',
  labels: ['kind'],
  buckets: [0.001, 0.01, 0.1, 1, 2, 5],
};
const GC_KINDS = new Map([
  [constants.NODE_PERFORMANCE_GC_MAJOR, 'major'],
  [constants.NODE_PERFORMANCE_GC_INCREMENTAL, 'incremental'],
  [constants.NODE_PERFORMANCE_GC_WEAKCB, 'weakcb'],
]);

/** Registers the metrics of this process, and of the calling thread's heap, for good. */
export function registerProcessMetrics(instruments: Instruments): void {
  for (const [metric, read] of COLLECTED) {
    instruments.declare(metric);
    instruments.collect(metric, read);
  }
  instruments.declare(GC_DURATION);
  new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      const { kind } = (entry as unknown as { detail: { kind: number } }).detail;
      instruments.of(GC_DURATION, GC_KINDS.get(kind) ?? 'minor').observe(entry.duration / 1000);
    }
  }).observe({ entryTypes: ['gc'] });
}

/** A process that is out of file descriptors still serves its other metrics. */
function fromProc(read: () => number): Collected[1] {
  return () => {
    try {
      return read();
    } catch {
      return [];
    }
  };
}

function numberIn(file: string, field: string): number {
  const text = readFileSync(`/proc/self/${file}`, 'utf8');
  return Number(new RegExp(`^${field}:?\\s+(\\d+)`, 'm').exec(text)?.[1]);
}

function memory(field: string): Collected[1] {
  return fromProc(() => numberIn('status', field) * 1024);
}

function active(what: string, method: keyof Internals): Collected[] {
  const list = () => (process as unknown as Internals)[method]();
  const help = `Number of active libuv ${what}s grouped by ${what} type. Every ${what} type is C++ class name.`;
  return [
    [
      gauge(`nodejs_active_${what}s`, help, ['type']),
      () => countEach(list().flatMap((one) => one?.constructor?.name ?? [])),
    ],
    [
      gauge(`nodejs_active_${what}s_total`, `Total number of active ${what}s.`),
      () => list().length,
    ],
  ];
}

function heapSpaces(what: string, field: `space_${'' | 'used_' | 'available_'}size`): Collected {
  const help = `Process heap space size ${what} from Node.js in bytes.`;
  return [
    gauge(`nodejs_heap_space_size_${what}_bytes`, help, ['space']),
    () => getHeapSpaceStatistics().map((one) => [one[field], one.space_name.replace('_space', '')]),
  ];
}

function countEach(types: readonly string[]): Reading[] {
  return [...Map.groupBy(types, (type) => type)].map(([type, all]) => [all.length, type]);
}
