/**
 * A separate XFS file system for a host's data directory. The shim's faults affect only the Skein
 * process, but this disk's faults affect every program: the disk can fill up, and a power cut loses
 * all unsynced writes, including those to volumes.
 */

import { mkdir, realpath, rename, rm, rmdir } from 'node:fs/promises';
import { DEFAULT_DATA_DIR } from '../control/client.ts';
import { SkeinError } from '../lib/errors.ts';
import { runCommand } from '../lib/linux/command.ts';
import { readMounts } from '../lib/linux/mounts.ts';
import { exists, ifMissing } from '../lib/missing-files.ts';
import type { HostPlan } from './plan.ts';
import { waitUntil } from './wait.ts';

type Host = Pick<HostPlan, 'dir'>;

const imageOf = ({ dir }: Host): string => `${dir}/root/data.img`;
const pointOf = ({ dir }: Host): string => `${dir}/root${DEFAULT_DATA_DIR}`;
const ballastOf = (host: Host): string => `${pointOf(host)}/lab-ballast`;

const FILL_SCRIPT = `touch "$1"
for size in 256M 16M 1M 64K 4K; do
  while fallocate -o "$(stat -c %s "$1")" -l $size "$1"; do :; done
done`;

/** Creates the disk if it is missing, and mounts it unless it is mounted. */
export async function ensureDataDisk(host: Host, sizeMib: number): Promise<void> {
  if (await isMounted(host)) return;
  const image = imageOf(host);
  await mkdir(host.dir, { recursive: true, mode: 0o700 });
  await mkdir(pointOf(host), { recursive: true });
  if (!(await exists(image))) {
    await runCommand('truncate', [`--size=${sizeMib}M`, `${image}.new`]);
    await runCommand('mkfs.xfs', ['-qf', `${image}.new`]);
    await rename(`${image}.new`, image);
  }
  await mount(host);
}

/** Loses the unsynced writes of a host that is off. Does nothing without a disk. */
export async function crashDataDisk(host: Host): Promise<void> {
  // On a plain directory the command would shut down the machine's own file system.
  if (!(await isMounted(host))) return;
  await runCommand('xfs_io', ['-x', '-c', 'shutdown', pointOf(host)]);
  await releaseDataDisk(host);
  await mkdir(pointOf(host));
  await mount(host);
}

/** Takes all free space of the disk, until `unfillDataDisk`. Throws config-invalid without a disk. */
export async function fillDataDisk(host: Host): Promise<void> {
  if (!(await isMounted(host)))
    throw new SkeinError('config-invalid', `${host.dir} has no data disk`);
  await runCommand('sh', ['-ec', FILL_SCRIPT, 'sh', ballastOf(host)]);
}

/** Does nothing unless the disk was filled. */
export const unfillDataDisk = (host: Host): Promise<void> => rm(ballastOf(host), { force: true });

/** Unmounts the disk of a host that is off, and waits for its loop device to go. */
export async function releaseDataDisk(host: Host): Promise<void> {
  if (!(await exists(imageOf(host)))) return;
  if (await isMounted(host)) await runCommand('umount', ['--lazy', pointOf(host)]);
  // Hosts that were started later have inherited this mount in their own mount namespaces. Removing
  // the mount point unmounts it there too.
  await rmdir(pointOf(host)).catch(ifMissing(undefined));
  const isFree = async () => (await runCommand('losetup', ['-j', imageOf(host)])) === '';
  await waitUntil(`the last user of ${pointOf(host)} to end`, isFree);
}

async function mount(host: Host): Promise<void> {
  await runCommand('mount', ['-t', 'xfs', '-o', 'loop', imageOf(host), pointOf(host)]);
}

async function isMounted(host: Host): Promise<boolean> {
  const wanted = pointOf({ dir: await realpath(host.dir).catch(ifMissing(host.dir)) });
  return (await readMounts()).some(({ point }) => point === wanted);
}
