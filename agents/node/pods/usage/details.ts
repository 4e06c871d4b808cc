/**
 * Collects the statistics for `stats/summary` and `metrics/cadvisor` on demand: cgroups, networks,
 * disks. Results are cached for a few seconds.
 */

import { readdir, stat, statfs } from 'node:fs/promises';
import { availableParallelism, totalmem } from 'node:os';
import { basename, dirname, join } from 'node:path';
import type {
  ContainerDetails,
  DiskDetails,
  FilesDetails,
  NodeDetails,
  PodDetails,
} from '../../../../src/contracts/node-details.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { upperDirOfRoot } from '../../../../src/lib/linux/mounts.ts';
import { threadsOf } from '../../../../src/lib/linux/threads.ts';
import { ifMissing } from '../../../../src/lib/missing-files.ts';
import { FileSystemUsage } from '../../common/file-system-usage.ts';
import { nodeFilter, type Owned, ownedBy } from '../common/labels.ts';
import type { ContainerInspection, ContainerRuntime } from '../ports.ts';
import { type GroupFiles, groupFiles, readGroup, readIoByDevice } from './cgroup.ts';
import { DiskUsage } from './disk-usage.ts';
import {
  bootTimeMs,
  interfacesOf,
  kernelTextOrNone,
  machineMemory,
  processOf,
  sharesNetwork,
} from './machine.ts';
import { findVolumes } from './persistent-volumes.ts';

export type DetailsDeps = {
  readonly runtime: Pick<ContainerRuntime, 'list' | 'inspect' | 'info' | 'images' | 'daemonPid'>;
  readonly clock: Clock;
  /** Default: counted on this machine. */
  readonly diskUsage?: DiskUsage;
};

export type DetailsOptions = {
  readonly nodeName: string;
  /** The pod agent's directory. */
  readonly root: string;
  /** Holds a directory for each persistent volume of this node. Default: there are none. */
  readonly volumesRoot?: string;
};

/** Cached for the container's lifetime. */
type CachedContainer = {
  readonly owner: Owned;
  readonly info: ContainerInspection;
  readonly files: GroupFiles;
  /** The directory of the writable layer; empty if unknown. */
  readonly layerPath: string;
};
type Running = CachedContainer & { readonly container: string };
type Sizes = ReadonlyMap<string, FilesDetails>;
type Volume = { readonly name: string; readonly path: string; readonly onDisk: boolean };

const FRESH_MS = 10_000;
const ROUND_DEADLINE_MS = 5_000;

export class DetailsCollector {
  readonly #deps: DetailsDeps;
  readonly #options: DetailsOptions;
  readonly #diskUsage: DiskUsage;
  readonly #fileSystems: FileSystemUsage;
  /** By container id. */
  #known = new Map<string, CachedContainer>();
  /** By pod uid; volumes are set up before the sandbox and do not change. */
  #volumes = new Map<string, readonly Volume[]>();
  #last: { readonly atMs: number; readonly details: NodeDetails } | undefined;
  #round: Promise<NodeDetails> | undefined;

  constructor(deps: DetailsDeps, options: DetailsOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#diskUsage = deps.diskUsage ?? new DiskUsage(deps.clock);
    this.#fileSystems = new FileSystemUsage(deps.clock);
  }

  /** Statistics at most ten seconds old. Rejects with runtime-failed. */
  details(): Promise<NodeDetails> {
    const now = this.#deps.clock.monotonicMs();
    if (this.#last !== undefined && now - this.#last.atMs < FRESH_MS) {
      return Promise.resolve(this.#last.details);
    }
    this.#round ??= this.#measure().finally(() => {
      this.#round = undefined;
    });
    return this.#round;
  }

  async #measure(): Promise<NodeDetails> {
    const { clock } = this.#deps;
    const late = new AbortController();
    const timer = clock.after(ROUND_DEADLINE_MS, () => late.abort());
    try {
      const known = await this.#containers(late.signal);
      const [machine, rest] = await Promise.all([this.#machine(late.signal), this.#pods(known)]);
      const details = { ...machine, ...rest };
      this.#last = { atMs: clock.monotonicMs(), details };
      return details;
    } finally {
      timer.cancel();
    }
  }

  /** The node's running containers, including sandboxes. */
  async #containers(signal: AbortSignal): Promise<readonly CachedContainer[]> {
    const { runtime } = this.#deps;
    const listed = await runtime.list(nodeFilter(this.#options.nodeName), signal);
    const running = listed.filter(({ state }) => state === 'running');
    const found = await Promise.all(
      running.map(async ({ id, labels }) => {
        const known = this.#known.get(id);
        if (known !== undefined) return known;
        const owner = ownedBy(labels);
        const info = await runtime.inspect(id, signal);
        if (owner === undefined || info === undefined || info.pid === 0) return undefined;
        const files = groupFiles(kernelTextOrNone(`/proc/${info.pid}/cgroup`), id);
        return files && { owner, info, files, layerPath: layerPathOf(info) };
      }),
    );
    const all = found.filter((one) => one !== undefined);
    this.#known = new Map(all.map((one) => [one.info.id, one]));
    return all;
  }

  async #pods(
    known: readonly CachedContainer[],
  ): Promise<Pick<NodeDetails, 'pods' | 'persistentVolumes'>> {
    const sandboxes = known.filter(({ owner }) => owner.container === undefined);
    const running = known.flatMap((one): Running[] =>
      one.owner.container === undefined ? [] : [{ ...one, container: one.owner.container }],
    );
    const volumes = new Map<string, readonly Volume[]>();
    await Promise.all(
      sandboxes.map(async ({ owner: { podUid } }) => {
        const known = this.#volumes.get(podUid);
        // A terminating pod may lose its volumes meanwhile; the next round retries.
        const found = known ?? (await this.#volumesOf(podUid).catch(() => undefined));
        if (found !== undefined) volumes.set(podUid, found);
      }),
    );
    this.#volumes = volumes;
    const layers = running.map(({ layerPath }) => layerPath).filter((path) => path);
    const places = [...volumes.values()].flat().map(({ path }) => path);
    const { directories, mounted } = await findVolumes(this.#options.volumesRoot);
    const kept = directories.map(({ path }) => path);
    const [sizes, fileSystems] = await Promise.all([
      this.#diskUsage.of([...layers, ...places, ...kept]),
      this.#fileSystems.of(mounted),
    ]);
    const pods: PodDetails[] = [];
    for (const { owner, info } of sandboxes) {
      const own = running.filter((one) => one.owner.podUid === owner.podUid);
      pods.push({
        namespace: owner.podNamespace,
        pod: owner.podName,
        uid: owner.podUid,
        sandboxId: info.id,
        interfaces: podInterfaces(info.pid),
        // One pod at a time: kernel files are read synchronously, and must not block the event loop
        // for long.
        containers: await Promise.all(own.map((one) => containerDetails(one, sizes))),
        volumes: (volumes.get(owner.podUid) ?? []).flatMap(({ name, path, onDisk }) => {
          const size = sizes.get(path);
          return size === undefined ? [] : [{ name, onDisk, ...size }];
        }),
      });
    }
    const counted = directories.flatMap(({ name, path }) => {
      const size = sizes.get(path);
      return size === undefined ? [] : [{ name, ...size }];
    });
    return { pods, persistentVolumes: [...counted, ...fileSystems] };
  }

  /** The directories that the agent made for a pod's volumes. */
  async #volumesOf(uid: string): Promise<readonly Volume[]> {
    const { root } = this.#options;
    const { dev: disk } = await stat(root);
    const places = [join(root, 'pods', uid, 'volumes'), join(root, 'memory', uid)];
    // A pod without volumes has no directory. Other errors must not be cached as an empty list.
    const names = await Promise.all(places.map((place) => readdir(place).catch(ifMissing([]))));
    const all = places.flatMap((place, at) =>
      // Names with a dot are the agent's own records.
      (names[at] ?? [])
        .filter((name) => !name.startsWith('.'))
        .map((name) => ({ name, path: join(place, name) })),
    );
    // Compare devices, because a memory-backed emptyDir is mounted among the volumes on disk.
    return Promise.all(
      all.map(async (one) => ({ ...one, onDisk: (await stat(one.path)).dev === disk })),
    );
  }

  async #machine(signal: AbortSignal): Promise<Omit<NodeDetails, 'pods' | 'persistentVolumes'>> {
    const { runtime, clock } = this.#deps;
    const proc = (file: string) => kernelTextOrNone(`/proc/${file}`);
    const [info, images] = await Promise.all([runtime.info(signal), runtime.images(signal)]);
    const bootedAtMs = bootTimeMs(proc('stat'));
    const runtimePid = await runtime.daemonPid?.(signal);
    const processes = { kubelet: 'self', ...(runtimePid ? { runtime: runtimePid } : {}) };
    const system = Object.entries(processes).map(([name, pid]) => {
      return { name, ...processOf(proc(`${pid}/stat`), bootedAtMs) };
    });
    return {
      node: this.#options.nodeName,
      atMs: clock.nowMs(),
      bootedAtMs,
      cores: availableParallelism(),
      memoryBytes: totalmem(),
      memory: machineMemory(proc('meminfo'), proc('vmstat')),
      interfaces: interfacesOf(proc('net/dev')).filter(({ name }) => !name.startsWith('veth')),
      disk: await diskOf(this.#options.root),
      imageDisk: await diskOf(info.rootDir),
      imagesBytes: images.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
      processes: threadsOf(proc('loadavg'))?.all ?? 0,
      processesMax: Number(proc('sys/kernel/pid_max')),
      system,
    };
  }
}

async function containerDetails(
  { info, files, container, layerPath }: Running,
  sizes: Sizes,
): Promise<ContainerDetails> {
  const texts = Object.entries(files.files).map(([name, path]) => [name, kernelTextOrNone(path)]);
  const { name = '', image = '', logPath = '' } = info.kept ?? {};
  const layer = sizes.get(layerPath);
  return {
    id: info.id,
    name: container,
    runtimeName: name,
    image,
    group: files.group,
    startedAtMs: info.startedAtMs,
    ...readGroup(files.version, Object.fromEntries(texts)),
    ioByDevice: Object.fromEntries(
      readIoByDevice(files.version, Object.fromEntries(texts)).map(([id, io]) => [
        devicePath(id),
        io,
      ]),
    ),
    limits: info.limits,
    ...(layer === undefined ? {} : { layer }),
    ...(logPath === '' ? {} : { logs: await logSize(logPath) }),
  };
}

/** `/dev/sda` for `8:0`; the numbers if the kernel does not name the device. */
function devicePath(id: string): string {
  const [, name] = /^DEVNAME=(.+)$/m.exec(kernelTextOrNone(`/sys/dev/block/${id}/uevent`)) ?? [];
  return name === undefined ? id : `/dev/${name}`;
}

/** With containerd, also as Docker's image store, only the container's root mount names its writable layer. */
function layerPathOf({ kept, pid }: ContainerInspection): string {
  if (kept === undefined) return '';
  return kept.layerPath || upperDirOfRoot(kernelTextOrNone(`/proc/${pid}/mountinfo`));
}

/** A hostNetwork pod has no interfaces of its own. */
function podInterfaces(pid: number): PodDetails['interfaces'] {
  return sharesNetwork(pid) ? [] : interfacesOf(kernelTextOrNone(`/proc/${pid}/net/dev`));
}

/** All files of a rotated log. */
async function logSize(path: string): Promise<FilesDetails> {
  const names = await readdir(dirname(path)).catch((): string[] => []);
  const logs = names.filter((name) => name.startsWith(basename(path)));
  const sizes = await Promise.all(
    logs.map((name) =>
      stat(join(dirname(path), name)).then(
        ({ blocks }) => blocks * 512,
        () => 0,
      ),
    ),
  );
  return { bytes: sizes.reduce((sum, size) => sum + size, 0), files: logs.length };
}

async function diskOf(path: string): Promise<DiskDetails> {
  const { blocks, bavail, bfree, bsize, files, ffree } = await statfs(path);
  return {
    capacityBytes: blocks * bsize,
    availableBytes: bavail * bsize,
    usedBytes: (blocks - bfree) * bsize,
    inodes: files,
    inodesFree: ffree,
  };
}
