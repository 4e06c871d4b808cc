/**
 * An ext4 file system on a loop device, whose I/O counter shows what a real disk would have to
 * write. A process's own counter would be wrong: it charges a whole folio (a group of pages) for a
 * small write, and omits the file system's journal.
 */

import { chmod, mkdir, readFile, rm, rmdir } from 'node:fs/promises';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { parseWrittenBytes } from './usage.ts';

export type CountedDisk = {
  /** Bytes written to the device so far, after pending ones were flushed. */
  writtenBytes(): Promise<number>;
  /** The device and its space are freed when the last user is gone. */
  unmount(): Promise<void>;
};

/** The image is sparse. Its size is far above the free space that a node reserves. */
const SIZE = '8G';
/** Otherwise the kernel initializes the tables in the background, which would be counted. */
const AT_ONCE = 'lazy_itable_init=0,lazy_journal_init=0';

/**
 * Unmounts the disk at `directory`, if there is one. An interrupted run may have left it mounted.
 */
export async function unmountDisk(directory: string): Promise<void> {
  const isMounted = await runCommand('mountpoint', ['-q', directory]).then(
    () => true,
    () => false,
  );
  if (isMounted) await runCommand('umount', ['--lazy', directory]);
}

/** Mounts an empty file system at `directory`, which it creates. */
export async function mountCountedDisk(directory: string): Promise<CountedDisk> {
  const image = `${directory}.img`;
  await mkdir(directory, { recursive: true });
  try {
    await runCommand('mkfs.ext4', ['-qF', '-b', '4096', '-E', AT_ONCE, image, SIZE]);
    await runCommand('mount', ['-o', 'loop', image, directory]);
  } finally {
    await rm(image, { force: true });
  }
  await rmdir(`${directory}/lost+found`);
  await chmod(directory, 0o700);
  const device = (await runCommand('findmnt', ['-no', 'MAJ:MIN', directory])).trim();
  return {
    async writtenBytes() {
      await runCommand('sync', ['--file-system', directory]);
      return parseWrittenBytes(await readFile(`/sys/dev/block/${device}/stat`, 'utf8'));
    },
    unmount: () => unmountDisk(directory),
  };
}
