/**
 * The kubelet's stats/summary (stats/v1alpha1): resource usage of node, pods and containers. Pure.
 */

import type {
  ContainerDetails,
  DiskDetails,
  FilesDetails,
  InterfaceDetails,
  MemoryDetails,
  NodeDetails,
  PodDetails,
} from '../../../contracts/node-details.ts';
import type { NodeUsage, Usage } from '../../../contracts/usage.ts';
import type { PersistentVolumeClaim, Pod } from '../../../resources/generated/kinds.ts';

export type SummarySources = {
  readonly usage: NodeUsage;
  readonly details: NodeDetails;
  /** As the API knows them. */
  readonly pods: readonly Pod[];
  readonly claims: readonly PersistentVolumeClaim[];
};

export type ClaimedVolume = FilesDetails & {
  /** Names of the volume in the pod, and of the claim in its namespace. */
  readonly name: string;
  readonly claim: string;
  /** Default: the node's. */
  readonly disk?: DiskDetails;
};

/** The Summary object. A new container has no CPU rate yet. */
export function statsSummary({ usage, details, pods, claims }: SummarySources): object {
  const time = new Date(details.atMs).toISOString();
  const rates = new Map(
    usage.pods.flatMap(({ namespace, pod, containers }) =>
      containers.map((one) => [`${namespace}/${pod}/${one.name}`, one]),
    ),
  );
  return {
    node: nodeSummary(usage, details, time),
    pods: details.pods.map((pod) => {
      const object = pods.find(({ metadata }) => metadata.uid === pod.uid);
      return podSummary(pod, {
        time,
        disk: details.imageDisk,
        startTime: object?.status?.startTime,
        claimed: claimedVolumes(pod, object, { ...details, claims }),
        rateOf: ({ name }) => rates.get(`${pod.namespace}/${pod.pod}/${name}`),
      });
    }),
  };
}

function nodeSummary(usage: NodeUsage, details: NodeDetails, time: string): object {
  const { memory, disk, imageDisk, imagesBytes, system, bootedAtMs } = details;
  const { processes, processesMax } = details;
  return {
    nodeName: details.node,
    systemContainers: system.map(({ name, startedAtMs, cpuTotalNanoseconds, rssBytes }) => ({
      name,
      startTime: new Date(startedAtMs).toISOString(),
      cpu: { time, usageCoreNanoSeconds: cpuTotalNanoseconds },
      memory: { time, usageBytes: rssBytes, workingSetBytes: rssBytes, rssBytes },
    })),
    startTime: new Date(bootedAtMs).toISOString(),
    cpu: {
      time,
      usageNanoCores: usage.cpuNanocores,
      usageCoreNanoSeconds: usage.cpuTotalNanoseconds,
    },
    memory: { time, workingSetBytes: usage.memoryBytes, ...memory },
    network: networkSummary(details.interfaces, time),
    fs: diskSummary(disk, time),
    runtime: {
      imageFs: diskSummary({ ...imageDisk, usedBytes: imagesBytes }, time),
      containerFs: diskSummary(imageDisk, time),
    },
    rlimit: { time, maxpid: processesMax, curproc: processes },
  };
}

type PodContext = {
  readonly time: string;
  /** The disk that containers write to. */
  readonly disk: DiskDetails;
  readonly startTime: string | undefined;
  readonly claimed: readonly ClaimedVolume[];
  readonly rateOf: (container: ContainerDetails) => Usage | undefined;
};

function podSummary(pod: PodDetails, context: PodContext): object {
  const { time, disk, startTime, claimed, rateOf } = context;
  const { namespace, containers, interfaces, volumes } = pod;
  const sum = (read: (container: ContainerDetails) => number) =>
    containers.reduce((total, one) => total + read(one), 0);
  const sumOfMemory = (field: keyof MemoryDetails) => sum(({ memory }) => memory[field]);
  const written = [
    ...containers.flatMap(({ layer, logs }) => [layer, logs]),
    ...volumes.filter(({ onDisk }) => onDisk),
  ].filter((one) => one !== undefined);
  return {
    podRef: { name: pod.pod, namespace, uid: pod.uid },
    startTime,
    containers: containers.map((container) => containerSummary(container, context)),
    cpu: {
      time,
      usageNanoCores: sum((one) => rateOf(one)?.cpuNanocores ?? 0),
      usageCoreNanoSeconds: sum(({ cpu }) => cpu.totalNanoseconds),
    },
    memory: {
      time,
      usageBytes: sumOfMemory('usageBytes'),
      workingSetBytes: sumOfMemory('workingSetBytes'),
      rssBytes: sumOfMemory('rssBytes'),
      pageFaults: sumOfMemory('pageFaults'),
      majorPageFaults: sumOfMemory('majorPageFaults'),
    },
    ...(interfaces.length === 0 ? {} : { network: networkSummary(interfaces, time) }),
    volume: [
      ...volumes.map((volume) => ({ ...filesSummary(disk, volume, time), name: volume.name })),
      ...claimed.map((volume) => ({
        ...filesSummary(volume.disk ?? disk, volume, time),
        name: volume.name,
        pvcRef: { name: volume.claim, namespace },
      })),
    ],
    'ephemeral-storage': filesSummary(disk, totalOf(written), time),
    process_stats: { process_count: sum(({ processes }) => processes) },
  };
}

function containerSummary(container: ContainerDetails, { time, disk, rateOf }: PodContext): object {
  const { name, startedAtMs, cpu, memory, limits, layer, logs } = container;
  const rate = rateOf(container);
  return {
    name,
    startTime: new Date(startedAtMs).toISOString(),
    cpu: {
      time,
      ...(rate === undefined ? {} : { usageNanoCores: rate.cpuNanocores }),
      usageCoreNanoSeconds: cpu.totalNanoseconds,
    },
    memory: {
      time,
      ...(limits.memoryBytes > 0
        ? { availableBytes: Math.max(0, limits.memoryBytes - memory.workingSetBytes) }
        : {}),
      usageBytes: memory.usageBytes,
      workingSetBytes: memory.workingSetBytes,
      rssBytes: memory.rssBytes,
      pageFaults: memory.pageFaults,
      majorPageFaults: memory.majorPageFaults,
    },
    swap: { time, swapUsageBytes: memory.swapBytes },
    ...(layer === undefined ? {} : { rootfs: filesSummary(disk, layer, time) }),
    ...(logs === undefined ? {} : { logs: filesSummary(disk, logs, time) }),
  };
}

/** The first interface represents the pod, as in the kubelet's summary. */
function networkSummary(interfaces: readonly InterfaceDetails[], time: string): object {
  const all = interfaces.map(({ name, received, sent }) => ({
    name,
    rxBytes: received.bytes,
    rxErrors: received.errors,
    txBytes: sent.bytes,
    txErrors: sent.errors,
  }));
  const main = all.find(({ name }) => name === 'eth0') ?? all[0];
  return { time, ...main, interfaces: all };
}

function diskSummary(disk: DiskDetails, time: string): object {
  const { availableBytes, capacityBytes, usedBytes, inodesFree, inodes } = disk;
  const inodesUsed = inodes - inodesFree;
  return { time, availableBytes, capacityBytes, usedBytes, inodesFree, inodes, inodesUsed };
}

/** Free space is that of the disk; used space only that of the directory. */
function filesSummary(disk: DiskDetails, { bytes, files }: FilesDetails, time: string): object {
  return { ...diskSummary(disk, time), usedBytes: bytes, inodesUsed: files };
}

function totalOf(all: readonly FilesDetails[]): FilesDetails {
  return all.reduce(
    (sum, one) => ({ bytes: sum.bytes + one.bytes, files: sum.files + one.files }),
    { bytes: 0, files: 0 },
  );
}

/** Claims whose data is on the node. `object` is the pod in the API. */
export function claimedVolumes(
  pod: PodDetails,
  object: Pod | undefined,
  known: {
    readonly claims: readonly PersistentVolumeClaim[];
    readonly persistentVolumes: NodeDetails['persistentVolumes'];
  },
): readonly ClaimedVolume[] {
  return (object?.spec.volumes ?? []).flatMap(({ name, persistentVolumeClaim, ephemeral }) => {
    const claim = persistentVolumeClaim?.claimName ?? (ephemeral && `${pod.pod}-${name}`);
    const bound = known.claims.find(
      ({ metadata }) => metadata.name === claim && metadata.namespace === pod.namespace,
    );
    const found = known.persistentVolumes.find((one) => one.name === bound?.spec?.volumeName);
    if (claim === undefined || found === undefined) return [];
    return [{ ...found, name, claim }];
  });
}
