/** Reads the kernel's counters of the machine and of this node's pods. It walks no directory. */

import { statfs } from 'node:fs/promises';
import { nodeFilter, type Owned, ownedBy } from '../../../agents/node/pods/common/labels.ts';
import type { ContainerRuntime } from '../../../agents/node/pods/ports.ts';
import { type GroupFiles, groupFiles, readGroup } from '../../../agents/node/pods/usage/cgroup.ts';
import {
  interfacesOf,
  kernelTextOrNone,
  sharesNetwork,
} from '../../../agents/node/pods/usage/machine.ts';
import {
  type Reading as CpuAndMemory,
  parseCgroup,
  parseMachine,
} from '../../../agents/node/pods/usage/parse.ts';
import type { Clock } from '../../lib/clock.ts';
import { TimeBudget } from '../../lib/event-loop/time-budget.ts';
import type { PodReading } from './node-history.ts';
import type { Counters, Reading } from './track.ts';

type Components = {
  readonly runtime: Pick<ContainerRuntime, 'list' | 'inspect'>;
  readonly clock: Clock;
  /** Reads a file of the kernel; empty if there is none. Default: from /proc and /sys. */
  readonly read?: (path: string) => string;
};

/** Reads a container's counters, by source. Returns nothing once the container has ended. */
type Probe = () => (readonly [source: string, Counters])[];

/**
 * Matches physical network interfaces. Bridges, tunnels, bonds and VLANs are left out, since they
 * would count the same packets twice.
 */
const HARDWARE_INTERFACE = /^(en|em|eth|wl|ww|ib)[^.]*$/;
/**
 * Matches whole disks. Partitions, RAID and device-mapper devices would count the same blocks
 * twice.
 */
const HARDWARE_DISK = /^((sd|vd|xvd|hd)[a-z]+|nvme\d+n\d+|mmcblk\d+)$/;
/** The unit of /proc/diskstats, whatever the device's sector is. */
const SECTOR_BYTES = 512;

export class CounterReader {
  readonly #components: Components;
  readonly #read: (path: string) => string;
  /** By container id. */
  readonly #probes = new Map<string, Probe>();

  constructor(components: Components) {
    this.#components = components;
    this.#read = components.read ?? kernelTextOrNone;
  }

  /** `diskUsed` is that of the file system of `directory`. */
  async machine(directory: string): Promise<Reading> {
    const space = await statfs(directory).catch(() => undefined);
    const usage = parseMachine(this.#read('/proc/stat'), this.#read('/proc/meminfo'));
    return new Map([
      ['machine', countersOf(usage)],
      ['space', space ? { diskUsed: (space.blocks - space.bfree) * space.bsize } : {}],
      ...trafficOf(this.#read('/proc/net/dev')).filter(([name]) => HARDWARE_INTERFACE.test(name)),
      ...disksOf(this.#read('/proc/diskstats')),
    ]);
  }

  /** Every pod that the runtime has a container of. Rejects with runtime-failed. */
  async pods(nodeName: string, signal: AbortSignal): Promise<PodReading[]> {
    const { runtime, clock } = this.#components;
    const listed = await runtime.list(nodeFilter(nodeName), signal);
    const pods = new Map<string, PodReading & { readonly reading: Map<string, Counters> }>();
    const running = new Set(listed.filter(({ state }) => state === 'running').map(({ id }) => id));
    for (const id of this.#probes.keys()) if (!running.has(id)) this.#probes.delete(id);
    const timeBudget = new TimeBudget(clock);
    for (const { id, labels } of listed) {
      const owner = ownedBy(labels);
      if (owner === undefined) continue;
      const { podUid: uid, podNamespace: namespace, podName: name } = owner;
      const pod = pods.get(uid) ?? { uid, namespace, name, reading: new Map() };
      pods.set(uid, pod);
      if (!running.has(id)) continue;
      const probe = this.#probes.get(id) ?? (await this.#probeOf(id, owner, signal));
      const sources = probe();
      for (const [source, counters] of sources) pod.reading.set(source, counters);
      // A restarted container keeps its id but has a new process. So a probe that finds nothing is
      // dropped, and the container is inspected again in the next round.
      if (sources.length > 0) this.#probes.set(id, probe);
      else this.#probes.delete(id);
      if (timeBudget.isSpent) await timeBudget.yieldNow();
    }
    return [...pods.values()];
  }

  async #probeOf(id: string, { container }: Owned, signal: AbortSignal): Promise<Probe> {
    const { pid = 0 } = (await this.#components.runtime.inspect(id, signal)) ?? {};
    if (pid === 0) return () => [];
    if (container !== undefined) {
      const group = groupFiles(this.#read(`/proc/${pid}/cgroup`), id);
      return () => (group ? this.#readGroup(id, group) : []);
    }
    // The traffic of a hostNetwork pod cannot be told from the node's.
    if (sharesNetwork(pid)) return () => [[id, {}]];
    return () =>
      trafficOf(this.#read(`/proc/${pid}/net/dev`)).map(([name, bytes]) => [id + name, bytes]);
  }

  #readGroup(id: string, { version, files }: GroupFiles): ReturnType<Probe> {
    const text = (name: string) => (files[name] === undefined ? '' : this.#read(files[name]));
    const texts = { cpu: text('cpu'), memory: text('memory'), memoryStat: text('memoryStat') };
    if (texts.cpu === '' || texts.memory === '') return [];
    const { io } = readGroup(version, { io: text('io'), ioBytes: text('ioBytes') });
    const usage = countersOf(parseCgroup(texts));
    return [[id, { ...usage, read: io.readBytes, written: io.writtenBytes }]];
  }
}

function countersOf({ cpuNanoseconds, memoryBytes }: CpuAndMemory): Counters {
  return { cpu: cpuNanoseconds / 1e9, memory: memoryBytes };
}

function trafficOf(netDev: string): [string, Counters][] {
  return interfacesOf(netDev).map(({ name, received, sent }) => [
    name,
    { received: received.bytes, sent: sent.bytes },
  ]);
}

function disksOf(diskstats: string): [string, Counters][] {
  return diskstats.split('\n').flatMap((line): [string, Counters][] => {
    const { 2: name = '', 5: read, 9: written } = line.trim().split(/ +/);
    if (!HARDWARE_DISK.test(name)) return [];
    return [[name, { read: Number(read) * SECTOR_BYTES, written: Number(written) * SECTOR_BYTES }]];
  });
}
