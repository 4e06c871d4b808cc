/** A node with one pod, measured: figures that are easy to recognise. */

import type { ContainerDetails, NodeDetails } from '../../../src/contracts/node-details.ts';
import type { NodeUsage } from '../../../src/contracts/usage.ts';

const traffic = (bytes: number) => ({ bytes, packets: 2, errors: 3, dropped: 4 });
const eth0 = { name: 'eth0', received: traffic(100), sent: traffic(200) };
const disk = {
  capacityBytes: 1000,
  availableBytes: 600,
  usedBytes: 400,
  inodes: 50,
  inodesFree: 20,
};

export const CONTAINER: ContainerDetails = {
  id: 'c1',
  name: 'app',
  runtimeName: 'k8s_app_one',
  image: 'nginx:1',
  group: '/kubepods/c1',
  startedAtMs: 5000,
  cpu: {
    totalNanoseconds: 25e8,
    userNanoseconds: 2e9,
    systemNanoseconds: 5e8,
    periods: 10,
    throttledPeriods: 4,
    throttledNanoseconds: 1e9,
  },
  memory: {
    usageBytes: 5000,
    workingSetBytes: 4096,
    maxUsageBytes: 6000,
    rssBytes: 3000,
    cacheBytes: 900,
    mappedFileBytes: 100,
    swapBytes: 0,
    pageFaults: 7,
    majorPageFaults: 1,
    failures: 0,
    kills: 0,
  },
  io: { readBytes: 11, writtenBytes: 12, reads: 1, writes: 2 },
  processes: 3,
  limits: { cpuShares: 2, cpuQuotaUs: 50_000, memoryBytes: 10_000 },
  layer: { bytes: 70, files: 7 },
  logs: { bytes: 30, files: 1 },
};

export const USAGE: NodeUsage = {
  node: 'n1',
  atMs: 1000,
  windowMs: 500,
  cpuNanocores: 5e8,
  cpuTotalNanoseconds: 25e8,
  memoryBytes: 4096,
  pods: [
    {
      namespace: 'default',
      pod: 'one',
      containers: [
        { name: 'app', cpuNanocores: 5e8, cpuTotalNanoseconds: 25e8, memoryBytes: 4096 },
      ],
    },
  ],
};

/** @param uid that the API gave the pod. */
export function detailsOf(uid: string): NodeDetails {
  return {
    node: 'n1',
    atMs: 1000,
    bootedAtMs: 0,
    cores: 2,
    memoryBytes: 1e6,
    memory: { usageBytes: 5, availableBytes: 6, rssBytes: 7, pageFaults: 8, majorPageFaults: 9 },
    interfaces: [eth0],
    disk,
    imageDisk: disk,
    imagesBytes: 123,
    processes: 44,
    processesMax: 999,
    system: [{ name: 'kubelet', startedAtMs: 0, cpuTotalNanoseconds: 1, rssBytes: 2 }],
    persistentVolumes: [{ name: 'pv-1', bytes: 800, files: 8 }],
    pods: [
      {
        namespace: 'default',
        pod: 'one',
        uid,
        sandboxId: 's1',
        interfaces: [eth0],
        containers: [CONTAINER],
        volumes: [
          { name: 'data', bytes: 900, files: 9, onDisk: true },
          { name: 'token', bytes: 5000, files: 3, onDisk: false },
        ],
      },
    ],
  };
}
