/** File systems in files: reserving their space, making, mounting and growing them. */

import { access, constants, open, readFile, readlink, stat, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { deviceNumber } from '../../../src/lib/linux/device-number.ts';
import { fileCall } from '../../../src/lib/linux/file-call.ts';
import { findProgram, searchPath } from '../../../src/lib/linux/find-program.ts';
import { readMounts } from '../../../src/lib/linux/mounts.ts';
import type { FileSystemType } from '../../../src/resources/storage/replicated/replicated-volume.ts';
import { DISK_DEADLINE_MS, runScript } from '../common/disk-script.ts';
import {
  BLOCK_BYTES,
  EXT4_FEATURES,
  ext4InitArgs,
  parseGeometry,
  whyTooSmall,
  whyUnusable,
  xfsFeatureArgs,
} from './formats.ts';

export type FileSystem = {
  /** The file that holds the file system's blocks, or a block device. */
  readonly image: string;
  readonly mountPoint: string;
  readonly fsType: FileSystemType;
  readonly mountOptions?: readonly string[] | undefined;
};

const CAP_SYS_RESOURCE = 24;

/**
 * The options keep mkfs from discarding blocks, which would give the reserved space back, and from
 * leaving initialization to be done in the background later.
 */
const MKFS = {
  xfs: {
    program: 'mkfs.xfs',
    package: 'xfsprogs',
    args: '-q -f -K -b size=4096 -s size=4096',
  },
  ext4: {
    program: 'mkfs.ext4',
    package: 'e2fsprogs',
    args: `-q -F -b 4096 -I 256 -m 0 -O ${EXT4_FEATURES}`,
  },
} as const;

/** XFS needs `nouuid`, because a cloned volume has the same UUID as its source. */
const MOUNT_OPTIONS = { xfs: 'nodev,nouuid', ext4: 'nodev,errors=remount-ro' } as const;

/**
 * Mounts an image. Arguments: image, mount point, type, options, and "grow" or not.
 * - An image that is a block device is mounted as it is. Any other gets a loop device.
 * - The script may outlive the node's process, and a second mount of the image would destroy it. So
 *   it takes a lock, and fails if the image is already in use.
 * - It detaches the loop device while holding it open, which makes the kernel free the device when
 *   its last user is gone.
 * - Pods get the subdirectory `data`, so that they do not see lost+found.
 */
const MOUNT_SCRIPT = `
set -e
exec 8< "$(dirname "$2")"
flock 8
if grep -qsxF "$(realpath "$1")" /sys/block/loop*/loop/backing_file ||
  cut -d ' ' -f 1 /proc/self/mounts | grep -qxF "$1"; then
  echo "$1 is still in use by an earlier mount" >&2
  exit 1
fi
device=$1
if [ ! -b "$1" ]; then
  device=$(losetup --find --show --sector-size 4096 "$1")
  exec 9< $device
  losetup --detach $device
  losetup --direct-io=on $device 2> /dev/null || true
fi
capabilities=0x$(sed -n 's/^CapEff:.//p' /proc/self/status)
if [ $3 = ext4 ] && [ $5 = grow ] && [ $((capabilities >> ${CAP_SYS_RESOURCE} & 1)) = 0 ]; then
  e2fsck -f -p $device >&2 || [ $? = 1 ]
  resize2fs $device
fi
mkdir -p -m 700 "$2"
mount -t $3 -o "$4" $device "$2"
[ -d "$2/data" ] || { mkdir -m 777 "$2/data" && file_call syncfs "$2"; }
`;

/** The directory for pods. It does not exist while the file system is not mounted. */
export const contentsOf = (mountPoint: string): string => join(mountPoint, 'data');

/** Creates or extends `image`, and reserves all its blocks durably. Rejects if the disk lacks room. */
export async function allocate(image: string, sizeBytes: number): Promise<void> {
  await writeFile(image, '', { flag: 'a', mode: 0o600 });
  // A failed fallocate keeps the blocks that it got, which is all the rest of the disk, so the file
  // is truncated back. Only the new range is allocated if possible, because XFS demands room for
  // the whole range, even for the part that is already allocated.
  const script = `size=$(stat -c %s "$1")
    from=$(($(stat -c '%b * %B' "$1") < size ? 0 : size))
    [ $from -ge $2 ] || fallocate -o $from -l $(($2 - from)) "$1" || { truncate -s $size "$1"; exit 1; }
    file_call fsync "$1"`;
  await runScript('reserve space', script, [image, String(sizeBytes)]);
}

/** Makes a file system in a new image, durably. Rejects unless every supported node can use it. */
export async function makeFileSystem(image: string, fsType: FileSystemType): Promise<void> {
  const mkfs = MKFS[fsType];
  const [program, options] = [findProgram(mkfs), { deadlineMs: DISK_DEADLINE_MS }];
  const features =
    fsType === 'xfs'
      ? xfsFeatureArgs(await outputOf(program))
      : ext4InitArgs(await outputOf(program, '-V'));
  await runCommand(program, [...mkfs.args.split(' '), ...features, image], options);
  await fileCall('fsync', image, options);
  const [file, head] = [await open(image), Buffer.alloc(BLOCK_BYTES)];
  await file.read(head).finally(() => file.close());
  const why = whyUnusable(head, fsType, (await stat(image)).size);
  if (why === undefined) return;
  throw new Error(
    `${program} made no usable file system: ${why}; install another version of ${mkfs.package}`,
  );
}

/** Rejects if the kernel lacks the file system, or has no loop device to spare. */
export async function checkMountable(fsType: FileSystemType): Promise<void> {
  const script = '{ grep -qw $1 /proc/filesystems || modprobe $1; } && losetup --find';
  await runScript(`mount ${fsType} on this kernel`, script, [fsType]);
}

/** The device that is mounted at `mountPoint`, such as /dev/loop3. It reads only the mount table. */
export async function deviceAt(mountPoint: string): Promise<string | undefined> {
  return (await readMounts()).find(({ point }) => point === mountPoint)?.source;
}

/** True if the file system of `path` is read-only, or has shut down after an error. It writes nothing. */
export async function refusesWrites(path: string): Promise<boolean> {
  try {
    await access(path, constants.W_OK);
    // After an error, newer kernels still show an ext4 mount as `rw`, so read the file system's own
    // state.
    const { dev } = await stat(path);
    const device = basename(await readlink(`/sys/dev/block/${deviceNumber(dev)}`));
    const options = await readFile(`/proc/fs/ext4/${device}/options`, 'utf8');
    return /^(ro|emergency_ro|shutdown)$/m.test(options);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    return code === 'EROFS' || code === 'EIO';
  }
}

/**
 * Mounts a file system that is not mounted. `mayBeSmaller` means that it may be smaller than its
 * image. ext4 is then checked and grown before the mount, but only if the process lacks
 * CAP_SYS_RESOURCE, which growing it while mounted needs. Growing it unmounted is the last resort,
 * because no journal protects that.
 */
export async function mountFileSystem(
  { image, mountPoint, fsType, mountOptions = [] }: FileSystem,
  { mayBeSmaller = false }: { readonly mayBeSmaller?: boolean } = {},
): Promise<void> {
  const options = [MOUNT_OPTIONS[fsType], ...mountOptions].join(',');
  const args = [image, mountPoint, fsType, options, mayBeSmaller ? 'grow' : 'keep'];
  await runScript('mount', MOUNT_SCRIPT, args);
}

/** Grows a mounted file system to `sizeBytes`, the size of its image. */
export async function growFileSystem(fileSystem: FileSystem, sizeBytes: number): Promise<void> {
  const { image, mountPoint, fsType } = fileSystem;
  const script = `set -e
    if [ ! -b "$1" ]; then
      file_call statx "$1"
      losetup --set-capacity "$2"
    fi
    [ $(blockdev --getsize64 "$2") -ge $4 ] || { echo "$2 has not grown" >&2; exit 1; }
    ${fsType === 'xfs' ? 'xfs_growfs "$3"' : 'resize2fs "$2"'}
    file_call syncfs "$3"`;
  const device = (await deviceAt(mountPoint)) ?? '';
  await runScript('grow the file system', script, [image, device, mountPoint, String(sizeBytes)]);
  const options = { deadlineMs: DISK_DEADLINE_MS, env: { PATH: searchPath(), LC_ALL: 'C' } };
  const output = await (fsType === 'xfs'
    ? runCommand('xfs_growfs', ['-n', mountPoint], options)
    : runCommand('dumpe2fs', ['-h', device], options));
  const why = whyTooSmall(parseGeometry(output), sizeBytes);
  if (why !== undefined) throw new Error(`the file system has not grown: ${why}`);
}

/** All that a program prints, however it ends. Without arguments that is its usage. */
function outputOf(program: string, ...args: readonly string[]): Promise<string> {
  return runCommand('sh', ['-c', 'LC_ALL=C "$0" "$@" 2>&1 || true', program, ...args]);
}
