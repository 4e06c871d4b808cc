/** Parses the CPU and memory usage of cgroups and the machine. Pure. */

/** The paths of a cgroup's usage files. */
export type CgroupFiles = {
  readonly cpu: string;
  readonly memory: string;
  readonly memoryStat: string;
};

/** Cumulative CPU time and current memory. */
export type Reading = { readonly cpuNanoseconds: number; readonly memoryBytes: number };

/** The texts of the files of a control group, or of /proc/stat and /proc/meminfo. */
export type CgroupTexts = { readonly [K in keyof CgroupFiles]: string };

export const ROOT = '/sys/fs/cgroup';
/** The unit of /proc/stat: USER_HZ is 100 on every architecture that Node.js runs on. */
export const TICK_NANOSECONDS = 10_000_000;

/**
 * A container's cgroups by controller ('' for v2), from /proc/<pid>/cgroup. An init system inside
 * may have moved the process to a child cgroup: paths are cut at the container's id.
 */
export function cgroupPaths(text: string, containerId: string): ReadonlyMap<string, string> {
  const paths = new Map<string, string>();
  for (const line of text.split('\n')) {
    const [, controllers, path] = /^\d+:([^:]*):(.*)$/.exec(line) ?? [];
    if (controllers === undefined || path === undefined) continue;
    const own = path.split('/').findIndex((part) => part.includes(containerId));
    const group = own < 0 ? path : path.split('/', own + 1).join('/');
    for (const controller of controllers.split(',')) paths.set(controller, group);
  }
  return paths;
}

/** A container's usage files; undefined if the text lists no cgroup. */
export function cgroupFiles(text: string, containerId: string): CgroupFiles | undefined {
  const paths = cgroupPaths(text, containerId);
  const memory = paths.get('memory');
  const cpu = paths.get('cpuacct');
  if (memory !== undefined && cpu !== undefined) {
    return {
      cpu: `${ROOT}/cpuacct${cpu}/cpuacct.usage`,
      memory: `${ROOT}/memory${memory}/memory.usage_in_bytes`,
      memoryStat: `${ROOT}/memory${memory}/memory.stat`,
    };
  }
  const unified = paths.get('');
  if (unified === undefined) return undefined;
  return {
    cpu: `${ROOT}${unified}/cpu.stat`,
    memory: `${ROOT}${unified}/memory.current`,
    memoryStat: `${ROOT}${unified}/memory.stat`,
  };
}

/** Parses the usage files of cgroup v1 or v2. */
export function parseCgroup({ cpu, memory, memoryStat }: CgroupTexts): Reading {
  const microseconds = /^usage_usec (\d+)$/m.exec(cpu)?.[1];
  const inactive =
    /^total_inactive_file (\d+)$/m.exec(memoryStat) ?? /^inactive_file (\d+)$/m.exec(memoryStat);
  return {
    cpuNanoseconds: microseconds === undefined ? Number(cpu) : Number(microseconds) * 1000,
    memoryBytes: Math.max(0, Number(memory) - Number(inactive?.[1] ?? 0)),
  };
}

/** The machine's usage, from /proc/stat and /proc/meminfo. */
export function parseMachine(stat: string, meminfo: string): Reading {
  const ticks = (/^cpu +(.*)$/m.exec(stat)?.[1] ?? '').split(' ').map(Number);
  // idle and iowait do not count; guest time is included in user.
  const [user = 0, nice = 0, system = 0, _idle, _wait, irq = 0, softIrq = 0] = ticks;
  const kibibytes = (name: string) =>
    Number(new RegExp(`^${name}: +(\\d+) kB$`, 'm').exec(meminfo)?.[1] ?? 0);
  return {
    cpuNanoseconds: (user + nice + system + irq + softIrq) * TICK_NANOSECONDS,
    memoryBytes: (kibibytes('MemTotal') - kibibytes('MemAvailable')) * 1024,
  };
}
