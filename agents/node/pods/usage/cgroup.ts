/** Locates and parses a cgroup's statistics, v1 and v2. Pure. */

import type {
  CpuDetails,
  IoDetails,
  MemoryDetails,
} from '../../../../src/contracts/node-details.ts';
import { cgroupPaths, ROOT, TICK_NANOSECONDS } from './parse.ts';

export type GroupFiles = {
  readonly version: 1 | 2;
  /** Relative to the cgroup root. */
  readonly group: string;
  /** Path of each file, by the name under which its text is read below. */
  readonly files: Readonly<Record<string, string>>;
};

export type GroupReading = {
  readonly cpu: CpuDetails;
  readonly memory: MemoryDetails;
  readonly io: IoDetails;
  readonly processes: number;
};

/** cgroup v1 has one hierarchy per controller. */
const FILES_1: Readonly<Record<string, readonly [controller: string, file: string]>> = {
  cpu: ['cpuacct', 'cpuacct.usage'],
  cpuKinds: ['cpuacct', 'cpuacct.stat'],
  quota: ['cpu', 'cpu.stat'],
  memory: ['memory', 'memory.usage_in_bytes'],
  memoryMax: ['memory', 'memory.max_usage_in_bytes'],
  memoryStat: ['memory', 'memory.stat'],
  failures: ['memory', 'memory.failcnt'],
  kills: ['memory', 'memory.oom_control'],
  ioBytes: ['blkio', 'blkio.throttle.io_service_bytes'],
  ioCalls: ['blkio', 'blkio.throttle.io_serviced'],
  processes: ['pids', 'pids.current'],
};

const FILES_2: Readonly<Record<string, string>> = {
  cpu: 'cpu.stat',
  memory: 'memory.current',
  memoryMax: 'memory.peak',
  memoryStat: 'memory.stat',
  swap: 'memory.swap.current',
  events: 'memory.events',
  io: 'io.stat',
  processes: 'pids.current',
};

/**
 * The statistics files of a container's cgroup, from /proc/<pid>/cgroup; undefined if it lists
 * none.
 */
export function groupFiles(text: string, containerId: string): GroupFiles | undefined {
  const paths = cgroupPaths(text, containerId);
  const memory = paths.get('memory');
  if (memory !== undefined) {
    const files = Object.entries(FILES_1).flatMap(([name, [controller, file]]) => {
      const path = paths.get(controller);
      return path === undefined ? [] : [[name, `${ROOT}/${controller}${path}/${file}`]];
    });
    return { version: 1, group: memory, files: Object.fromEntries(files) };
  }
  const group = paths.get('');
  if (group === undefined) return undefined;
  const files = Object.entries(FILES_2).map(([name, file]) => [name, `${ROOT}${group}/${file}`]);
  return { version: 2, group, files: Object.fromEntries(files) };
}

/** Parses the files. A missing one counts as zero: not every kernel has all. */
export function readGroup(
  version: GroupFiles['version'],
  texts: Readonly<Record<string, string>>,
): GroupReading {
  return version === 1 ? readV1(texts) : readV2(texts);
}

/** The I/O of each block device, by `<major>:<minor>`. */
export function readIoByDevice(
  version: GroupFiles['version'],
  texts: Texts,
): [string, IoDetails][] {
  const files = version === 1 ? ['ioBytes', 'ioCalls'] : ['io'];
  const devices = new Set(files.flatMap((file) => texts[file]?.match(/^\d+:\d+/gm) ?? []));
  return [...devices].map((device) => {
    const lines = new RegExp(`^${device} .*`, 'gm');
    const own = files.map((file) => [file, texts[file]?.match(lines)?.join('\n')]);
    return [device, readGroup(version, Object.fromEntries(own)).io];
  });
}

type Texts = Readonly<Record<string, string>>;

function readV1(texts: Texts): GroupReading {
  const kinds = fieldsOf(texts['cpuKinds']);
  const quota = fieldsOf(texts['quota']);
  const stat = fieldsOf(texts['memoryStat']);
  const usageBytes = numberOf(texts['memory']);
  const [readBytes, writtenBytes] = readsAndWrites(texts['ioBytes']);
  const [reads, writes] = readsAndWrites(texts['ioCalls']);
  return {
    cpu: {
      totalNanoseconds: numberOf(texts['cpu']),
      userNanoseconds: kinds('user') * TICK_NANOSECONDS,
      systemNanoseconds: kinds('system') * TICK_NANOSECONDS,
      periods: quota('nr_periods'),
      throttledPeriods: quota('nr_throttled'),
      throttledNanoseconds: quota('throttled_time'),
    },
    memory: {
      usageBytes,
      workingSetBytes: Math.max(0, usageBytes - stat('total_inactive_file')),
      maxUsageBytes: numberOf(texts['memoryMax']),
      rssBytes: stat('total_rss'),
      cacheBytes: stat('total_cache'),
      mappedFileBytes: stat('total_mapped_file'),
      swapBytes: stat('total_swap'),
      pageFaults: stat('total_pgfault'),
      majorPageFaults: stat('total_pgmajfault'),
      failures: numberOf(texts['failures']),
      kills: fieldsOf(texts['kills'])('oom_kill'),
    },
    io: { readBytes, writtenBytes, reads, writes },
    processes: numberOf(texts['processes']),
  };
}

function readV2(texts: Texts): GroupReading {
  const cpu = fieldsOf(texts['cpu']);
  const stat = fieldsOf(texts['memoryStat']);
  const events = fieldsOf(texts['events']);
  const usageBytes = numberOf(texts['memory']);
  const io = (field: string) =>
    [...(texts['io'] ?? '').matchAll(new RegExp(`\\b${field}=(\\d+)`, 'g'))].reduce(
      (sum, [, value]) => sum + Number(value),
      0,
    );
  return {
    cpu: {
      totalNanoseconds: cpu('usage_usec') * 1000,
      userNanoseconds: cpu('user_usec') * 1000,
      systemNanoseconds: cpu('system_usec') * 1000,
      periods: cpu('nr_periods'),
      throttledPeriods: cpu('nr_throttled'),
      throttledNanoseconds: cpu('throttled_usec') * 1000,
    },
    memory: {
      usageBytes,
      workingSetBytes: Math.max(0, usageBytes - stat('inactive_file')),
      maxUsageBytes: numberOf(texts['memoryMax']),
      rssBytes: stat('anon'),
      cacheBytes: stat('file'),
      mappedFileBytes: stat('file_mapped'),
      swapBytes: numberOf(texts['swap']),
      pageFaults: stat('pgfault'),
      majorPageFaults: stat('pgmajfault'),
      failures: events('max'),
      kills: events('oom_kill'),
    },
    io: {
      readBytes: io('rbytes'),
      writtenBytes: io('wbytes'),
      reads: io('rios'),
      writes: io('wios'),
    },
    processes: numberOf(texts['processes']),
  };
}

/** Reads lines `<name> <number>`; 0 for a name that is not there. */
export function fieldsOf(text = ''): (name: string) => number {
  const fields = new Map<string, number>();
  for (const line of text.split('\n')) {
    const space = line.indexOf(' ');
    if (space > 0) fields.set(line.slice(0, space), Number(line.slice(space + 1)));
  }
  return (name) => fields.get(name) ?? 0;
}

/** Lines `<device> Read <number>` and `<device> Write <number>`, over all devices. */
function readsAndWrites(text = ''): readonly [number, number] {
  const sum = (what: string) =>
    [...text.matchAll(new RegExp(` ${what} (\\d+)`, 'g'))].reduce(
      (total, [, value]) => total + Number(value),
      0,
    );
  return [sum('Read'), sum('Write')];
}

function numberOf(text = ''): number {
  const value = Number(text.trim());
  return Number.isFinite(value) ? value : 0;
}
