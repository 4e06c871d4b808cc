/** Machine information: size, operating system and ids. Read once at startup. */

import { readdir, readFile, statfs, writeFile } from 'node:fs/promises';
import { arch, availableParallelism, release, totalmem } from 'node:os';

export type NodeFacts = {
  readonly cpus: number;
  readonly memoryBytes: number;
  /** Default 0. */
  readonly swapBytes?: number;
  readonly diskBytes: number;
  /** Preallocated bytes by page size, such as 2Mi. */
  readonly hugePages: Readonly<Record<string, number>>;
  /** The maximum number of tasks. */
  readonly pidsMax: number;
  /** The lowest oom_score_adj allowed: -1000, or 0 without CAP_SYS_RESOURCE. */
  readonly oomScoreMin: number;
  readonly machineId: string;
  readonly bootId: string;
  readonly systemUuid: string;
  readonly kernelVersion: string;
  readonly osImage: string;
  /** As GOARCH. */
  readonly architecture: string;
  /** Whether AppArmor is enabled in the kernel. */
  readonly appArmor: boolean;
};

const ARCHITECTURES: Readonly<Record<string, string>> = {
  x64: 'amd64',
  arm64: 'arm64',
  arm: 'arm',
  ia32: '386',
  ppc64: 'ppc64le',
  riscv64: 'riscv64',
  s390x: 's390x',
};

const HUGE_PAGES = '/sys/kernel/mm/hugepages';
const OOM_SCORE = '/proc/self/oom_score_adj';
const OOM_SCORE_MIN = -1000;
const KIB_PER_MIB = 1024;
const KIB_PER_GIB = 1024 * 1024;

/** Reads the facts; `directory` is on the disk that pods use. */
export async function readNodeFacts(directory: string): Promise<NodeFacts> {
  const disk = await statfs(directory);
  const machineId = await textOf('/etc/machine-id');
  return {
    cpus: availableParallelism(),
    memoryBytes: totalmem(),
    swapBytes: 1024 * Number(/^SwapTotal:\s*(\d+)/m.exec(await textOf('/proc/meminfo'))?.[1] ?? 0),
    diskBytes: disk.blocks * disk.bsize,
    hugePages: await readHugePages(),
    pidsMax: await readPidsMax(),
    oomScoreMin: await tryOomScore(),
    machineId,
    bootId: await textOf('/proc/sys/kernel/random/boot_id'),
    systemUuid: (await textOf('/sys/class/dmi/id/product_uuid')) || machineId,
    kernelVersion: release(),
    osImage: osName(await textOf('/etc/os-release')),
    architecture: ARCHITECTURES[arch()] ?? arch(),
    appArmor: (await textOf('/sys/module/apparmor/parameters/enabled')) === 'Y',
  };
}

/** The smaller of kernel.pid_max and kernel.threads-max. */
async function readPidsMax(): Promise<number> {
  const limits = await Promise.all(
    ['pid_max', 'threads-max'].map((name) => textOf(`/proc/sys/kernel/${name}`)),
  );
  return Math.min(...limits.map((text) => Number(text) || Number.POSITIVE_INFINITY));
}

/** Tests the capability by briefly lowering this process's oom_score_adj. */
async function tryOomScore(): Promise<number> {
  const own = Number(await textOf(OOM_SCORE));
  try {
    await writeFile(OOM_SCORE, String(Math.max(OOM_SCORE_MIN, own - 1)));
    await writeFile(OOM_SCORE, String(own));
    return OOM_SCORE_MIN;
  } catch {
    return 0;
  }
}

async function readHugePages(): Promise<Record<string, number>> {
  const names = await readdir(HUGE_PAGES).catch(() => []);
  const found = names.map(async (name) => {
    const kib = Number(/^hugepages-(\d+)kB$/.exec(name)?.[1] ?? 0);
    const pages = Number(await textOf(`${HUGE_PAGES}/${name}/nr_hugepages`));
    return [hugePageName(kib), pages * kib * 1024] as const;
  });
  return Object.fromEntries(await Promise.all(found));
}

/**
 * A huge page size as resource names spell it. arm64 also has 64Ki, 32Mi, 512Mi and 16Gi, depending
 * on its base page size.
 */
function hugePageName(kib: number): string {
  if (kib >= KIB_PER_GIB) return `${kib / KIB_PER_GIB}Gi`;
  return kib >= KIB_PER_MIB ? `${kib / KIB_PER_MIB}Mi` : `${kib}Ki`;
}

async function textOf(path: string): Promise<string> {
  return (await readFile(path, 'utf8').catch(() => '')).trim();
}

function osName(osRelease: string): string {
  return /^PRETTY_NAME="?([^"\n]*)"?$/m.exec(osRelease)?.[1] ?? 'Linux';
}
