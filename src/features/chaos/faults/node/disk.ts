/** Throttles and fills the disk of a whole machine: the one with Skein's data directory. */

import { existsSync, realpathSync } from 'node:fs';
import { type FileHandle, open, stat, statfs, unlink, writeFile } from 'node:fs/promises';
import { bootMs, entriesOf, readText } from '../../../../faults/lease-files.ts';
import { requireServiceOnMachine, requireWholeMachine } from '../../../../faults/whole-machine.ts';
import { messageOf, SkeinError } from '../../../../lib/errors.ts';
import { runCommand } from '../../../../lib/linux/command.ts';
import { deviceNumber } from '../../../../lib/linux/device-number.ts';
import { findProgram } from '../../../../lib/linux/find-program.ts';
import type { Evidence } from '../saved-counters.ts';
import type { Action } from './action.ts';

type Throttle = {
  readonly iops: number;
  /** `major:minor`. */
  readonly device: string;
  readonly groups: readonly string[];
};

/** The number of writes that each cgroup had made at `atMs`. */
type Reading = { readonly atMs: number; readonly writes: readonly number[] };

type Fill = { readonly percent: number; readonly directory: string };

const CGROUPS = '/sys/fs/cgroup';
/**
 * Lifts the limits. It is a shell script because starting Node.js may block on the throttled disk.
 */
const UNTHROTTLE = `device=$1; shift
for group; do [ ! -e "$group/io.max" ] || echo "$device wiops=max" > "$group/io.max" || exit; done`;
/**
 * A cgroup that writes at this share of its limit counts as throttled. The kernel grants writes in
 * time slices, so a throttled cgroup can stay a little below its limit.
 */
const AT_LIMIT_SHARE = 0.8;
/**
 * The shortest time over which a rate is computed. Over less, one write would look like a high
 * rate.
 */
const SPAN_MS_MIN = 500;
const BLOCK_BYTES = 4096;

/** Keeps the filler files referenced, since the garbage collector would otherwise close them. */
const fillers = new Set<FileHandle>();

/** Limits each top-level cgroup: Skein, the pods, the other services, and logins. */
export const throttle: Action<{ readonly iops: number }, Throttle> = {
  async prepare({ iops }, { node, lease }) {
    await requireServiceOnMachine(node.pid);
    const device = await diskOf(node.dataDirectory);
    const groups = entriesOf(CGROUPS)
      .map((name) => `${CGROUPS}/${name}`)
      .filter((group) => existsSync(`${group}/io.max`))
      // Skip cgroups on which an administrator has already set a limit.
      .filter((group) => fieldOf(`${group}/io.max`, device, 'wiops') === 0);
    if (groups.length === 0) {
      const text = `slow-disk needs the io controller of cgroup v2, but no cgroup in ${CGROUPS} has io.max`;
      throw new SkeinError('prerequisite-missing', text);
    }
    const undo = ['busybox', 'sh', '-c', UNTHROTTLE, 'sh', device, ...groups] as const;
    await lease.change({ name: 'unthrottle', apply: ['true'], undo });
    return { iops, device, groups };
  },
  async strike({ iops, device, groups }) {
    requireWholeMachine();
    for (const group of groups) await writeFile(`${group}/io.max`, `${device} wiops=${iops}`);
    const count = writeCounter(iops, () => ({
      atMs: bootMs(),
      writes: groups.map((group) => fieldOf(`${group}/io.stat`, device, 'wios')),
    }));
    return async () => count();
  },
};

/**
 * Returns a function that takes a reading and returns the counters. The kernel does not count the
 * writes that had to wait. As an estimate, all writes of a cgroup count as slowed if it has written
 * at its limit since the last reading.
 */
export function writeCounter(iops: number, read: () => Reading): () => Evidence {
  const counters = { diskWritesSeen: 0, diskWritesSlowed: 0 };
  let last = read();
  return () => {
    const now = read();
    const allowed = (iops * Math.max(SPAN_MS_MIN, now.atMs - last.atMs)) / 1000;
    for (const [index, total] of now.writes.entries()) {
      const writes = Math.max(0, total - (last.writes[index] ?? 0));
      counters.diskWritesSeen += writes;
      if (writes >= allowed * AT_LIMIT_SHARE) counters.diskWritesSlowed += writes;
    }
    last = now;
    return { ...counters };
  };
}

/**
 * Fills the disk with an unlinked file, so the space is freed however the stand-in process ends.
 */
export const fill: Action<{ readonly percent: number }, Fill> = {
  async prepare({ percent }, { node }) {
    await requireServiceOnMachine(node.pid);
    findProgram({ program: 'fallocate', package: 'util-linux' });
    return { percent, directory: node.dataDirectory };
  },
  async strike({ percent, directory }, lease) {
    requireWholeMachine();
    const path = `${directory}/chaos-filler-${lease.id}`;
    const file = await open(path, 'wx', 0o600);
    fillers.add(file);
    await unlink(path);
    const missingBytes = async () => {
      // Use `bfree`: root can also use the reserved blocks, which `bavail` leaves out.
      const { bfree, blocks, bsize } = await statfs(directory);
      return Math.floor(bfree - blocks * (1 - percent / 100)) * bsize;
    };
    // The file system keeps some free blocks for itself, so halve the size when an allocation
    // fails.
    for (let bytes = await missingBytes(); bytes >= BLOCK_BYTES; ) {
      if (!(await maybeGrow(file, bytes))) bytes = Math.floor(bytes / 2);
      bytes = Math.min(bytes, await missingBytes());
    }
    const bytesFilled = (await file.stat()).blocks * 512;
    return async () => ({ bytesFilled });
  },
};

/** Extends the file by `bytes`. Returns false if there is not enough space. */
async function maybeGrow(file: FileHandle, bytes: number): Promise<boolean> {
  const range = [`--offset=${(await file.stat()).size}`, `--length=${bytes}`];
  try {
    await runCommand('fallocate', [...range, `/proc/${process.pid}/fd/${file.fd}`]);
    return true;
  } catch (error) {
    // Match the message, because fallocate has one exit code for all errors. The message is in
    // English, since this process has no locale set.
    if (messageOf(error).includes('No space left')) return false;
    throw error;
  }
}

/**
 * Returns `major:minor` of the directory's disk. The kernel throttles whole disks, not partitions.
 */
async function diskOf(directory: string): Promise<string> {
  const link = `/sys/dev/block/${deviceNumber((await stat(directory)).dev)}`;
  if (!existsSync(link)) {
    const text = `slow-disk needs ${directory} on one block device, as with ext4 or XFS`;
    throw new SkeinError('prerequisite-missing', text);
  }
  const path = realpathSync(link);
  return readText(existsSync(`${path}/partition`) ? `${path}/../dev` : `${path}/dev`).trim();
}

/** A number in the device's line of io.max or io.stat; 0 without one. */
function fieldOf(file: string, device: string, name: string): number {
  return Number(new RegExp(`^${device} .*\\b${name}=(\\d+)`, 'm').exec(readText(file))?.[1] ?? 0);
}
