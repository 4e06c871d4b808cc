/** Checks of cgroups, clock and disk. Each evaluation is pure. */

import { randomUUID } from 'node:crypto';
import { constants, existsSync, mkdirSync, rmdirSync } from 'node:fs';
import { open, readFile, statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { MemberClock } from '../../control/types.ts';
import { messageOf } from '../../lib/errors.ts';
import { installCommand } from '../../lib/linux/packages.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import { type Finding, failure, isRoot, notTried, orElse, warning } from './finding.ts';

export type DiskFacts = {
  readonly path: string;
  readonly freeMib: number;
  readonly totalMib: number;
  readonly isMemory: boolean;
  /** The median duration of a 4 KiB write with fdatasync. */
  readonly syncMs: number;
};

const CONTROLLERS = ['cpu', 'memory', 'pids'];
const SKEW_MS_MAX = 1000;
const TMPFS_MAGIC = 0x01021994;
const O_TMPFILE = 0o20000000 | constants.O_DIRECTORY;
const SYNCS = 15;
const SYNC_MS_MAX = 10;
/** The default threshold of `imagefs.available`. */
const FREE_SHARE_MIN = 0.15;
const MIB = 1024 * 1024;

/** `base` is the mount point of cgroups. */
export async function checkCgroups(base = '/sys/fs/cgroup'): Promise<Finding[]> {
  const unified = await readFile(`${base}/cgroup.controllers`, 'utf8').catch(() => undefined);
  const has = (name: string) =>
    unified?.split(/\s+/).includes(name) ?? existsSync(`${base}/${name}/cgroup.procs`);
  const missing = CONTROLLERS.filter((name) => !has(name));
  const hierarchies = unified === undefined ? CONTROLLERS.map((name) => `${base}/${name}`) : [base];
  return orElse(
    missing.length === 0
      ? tryCgroups(hierarchies)
      : missing.map((name) =>
          failure(
            `the cgroup controller ${name} is missing: pods cannot be limited`,
            `boot without cgroup_disable=${name} (Raspberry Pi: add cgroup_enable=${name} to cmdline.txt); in a container, delegate it`,
          ),
        ),
    `cgroup v${unified === undefined ? 1 : 2} with cpu, memory and pids`,
  );
}

/**
 * Creates and removes a cgroup in each hierarchy. Synchronous, so that no other code runs between
 * the creation and the removal.
 */
function tryCgroups(hierarchies: readonly string[]): Finding[] {
  if (!isRoot()) return [notTried('making a cgroup')];
  for (const hierarchy of hierarchies) {
    const path = `${hierarchy}/skein-doctor-${randomUUID()}`;
    try {
      mkdirSync(path);
      rmdirSync(path);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      const remedy = 'mount the cgroups writable; in a container, delegate them';
      return [
        failure(`no cgroup can be made in ${hierarchy} (${code}): pods cannot start`, remedy),
      ];
    }
  }
  return [];
}

/**
 * Warns if the clock is not synchronized, or differs from that of another member. Certificates,
 * tokens and CronJobs depend on the wall clock.
 */
export function evaluateClock(isSynchronized: boolean, members: readonly MemberClock[]): Finding[] {
  const remedy = `${installCommand(['systemd-timesyncd'])} && timedatectl set-ntp true`;
  const skewed = members.filter(({ aheadMs }) => Math.abs(aheadMs) > SKEW_MS_MAX);
  return orElse(
    [
      !isSynchronized && warning('no time service synchronizes the clock', remedy),
      ...skewed.map(({ node, aheadMs }) =>
        warning(
          `the clock of ${node} is ${Math.round(Math.abs(aheadMs) / 1000)} s ${aheadMs > 0 ? 'ahead of' : 'behind'} this one`,
          `on both machines: ${remedy}`,
        ),
      ),
    ],
    'synchronized',
  );
}

/** Measures the file system that has, or will have, the data directory. */
export async function checkDisk({ dataDir, diskReserveMib }: NodeConfig): Promise<Finding[]> {
  let path = dataDir;
  while (!existsSync(path)) path = dirname(path);
  const { bavail, blocks, bsize, type } = await statfs(path);
  const sizes = { freeMib: (bavail * bsize) / MIB, totalMib: (blocks * bsize) / MIB };
  try {
    const syncMs = await measureSync(path);
    return evaluateDisk({ path, ...sizes, isMemory: type === TMPFS_MAGIC, syncMs }, diskReserveMib);
  } catch (error) {
    if (['EACCES', 'ENOTSUP'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    const remedy = 'make it a writable directory with free space, or choose another --data-dir';
    return [failure(`${path} cannot be written: ${messageOf(error)}`, remedy)];
  }
}

/** `reserveMib` is `--disk-reserve-mib`. */
export function evaluateDisk(facts: DiskFacts, reserveMib: number): Finding[] {
  const { path, freeMib, totalMib, isMemory, syncMs } = facts;
  const free = `${path} has ${Math.floor(freeMib)} MiB free`;
  const sync = `a synced write takes ${syncMs.toFixed(1)} ms`;
  const makeRoom = 'free some space, or choose another --data-dir';
  return orElse(
    [
      freeMib < reserveMib
        ? failure(`${free}: the node accepts no new objects`, makeRoom)
        : freeMib < totalMib * FREE_SHARE_MIN && warning(`${free}: pods may be evicted`, makeRoom),
      isMemory && warning(`${path} is in memory, and lost at a reboot`, 'put --data-dir on a disk'),
      syncMs > SYNC_MS_MAX &&
        warning(
          `${sync}, and every write to the API has to wait that long`,
          'put --data-dir on an SSD',
        ),
    ],
    `${free}; ${sync}`,
  );
}

async function measureSync(directory: string): Promise<number> {
  await using file = await open(directory, O_TMPFILE | constants.O_WRONLY, 0o600);
  const times: number[] = [];
  while (times.length < SYNCS) {
    const startMs = performance.now();
    await file.write(Buffer.alloc(4096, 1));
    await file.datasync();
    times.push(performance.now() - startMs);
  }
  return times.sort((one, other) => one - other)[Math.floor(SYNCS / 2)] ?? 0;
}
