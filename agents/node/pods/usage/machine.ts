/** Reads kernel files, and parses the machine's memory, process and network statistics. */

import { readFileSync, readlinkSync } from 'node:fs';
import type {
  InterfaceDetails,
  NodeDetails,
  Traffic,
} from '../../../../src/contracts/node-details.ts';
import { pageBytes } from '../../../../src/lib/linux/page-size.ts';
import { fieldsOf } from './cgroup.ts';
import { TICK_NANOSECONDS } from './parse.ts';

/** The interfaces of /proc/<pid>/net/dev, the loopback left out. */
export function interfacesOf(text: string): readonly InterfaceDetails[] {
  return text.split('\n').flatMap((line) => {
    const [, name, numbers] = /^\s*([^\s:]+):\s*(.*)$/.exec(line) ?? [];
    if (name === undefined || numbers === undefined || name === 'lo') return [];
    const values = numbers.trim().split(/\s+/).map(Number);
    const traffic = (from: number): Traffic => {
      const [bytes = 0, packets = 0, errors = 0, dropped = 0] = values.slice(from);
      return { bytes, packets, errors, dropped };
    };
    return [{ name, received: traffic(0), sent: traffic(8) }];
  });
}

/** The memory of the machine, from /proc/meminfo and /proc/vmstat. */
export function machineMemory(meminfo: string, vmstat: string): NodeDetails['memory'] {
  const bytes = fieldsOf(meminfo.replaceAll(/: +/g, ' ').replaceAll(' kB', ''));
  const pages = fieldsOf(vmstat);
  const kib = (name: string) => bytes(name) * 1024;
  return {
    usageBytes: kib('MemTotal') - kib('MemFree'),
    availableBytes: kib('MemAvailable'),
    rssBytes: kib('AnonPages'),
    pageFaults: pages('pgfault'),
    majorPageFaults: pages('pgmajfault'),
  };
}

/** Parses /proc/<pid>/stat. */
export function processOf(
  text: string,
  bootedAtMs: number,
  bytesPerPage: number = pageBytes(),
): Omit<NodeDetails['system'][number], 'name'> {
  // The program's name may contain any character, including `)`, so search for the last one.
  const fields = text
    .slice(text.lastIndexOf(')') + 2)
    .split(' ')
    .map(Number);
  const [user = 0, system = 0] = fields.slice(11);
  const [started = 0, , pages = 0] = fields.slice(19);
  return {
    startedAtMs: bootedAtMs + (started * TICK_NANOSECONDS) / 1e6,
    cpuTotalNanoseconds: (user + system) * TICK_NANOSECONDS,
    rssBytes: pages * bytesPerPage,
  };
}

/** When the machine booted, from /proc/stat. */
export function bootTimeMs(stat: string): number {
  return Number(/^btime (\d+)$/m.exec(stat)?.[1] ?? 0) * 1000;
}

/**
 * Reads a file of /proc or /sys; throws if it does not exist. Synchronous: that takes about 20
 * microseconds, and ten times as long through the thread pool.
 */
export function kernelText(path: string): string {
  return readFileSync(path, 'utf8');
}

/** The text, empty if there is none. */
export function kernelTextOrNone(path: string): string {
  try {
    return kernelText(path);
  } catch {
    return '';
  }
}

/** True if the process is in our network namespace; false if it has exited. */
export function sharesNetwork(pid: number): boolean {
  try {
    return readlinkSync(`/proc/${pid}/ns/net`) === readlinkSync('/proc/self/ns/net');
  } catch {
    return false;
  }
}
