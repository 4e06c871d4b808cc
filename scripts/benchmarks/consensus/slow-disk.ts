/**
 * A disk whose flush takes a fixed time: ext4 on a loop device, on the file of slow-file.ts. The
 * delay is below the file system, so it is the same for every program and for every way to sync.
 * The lab's fault shim would not do, since Go programs make their system calls without libc.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { runCommand } from '../../../src/lib/linux/command.ts';

export type SlowDisk = {
  /** The root of the empty file system. */
  readonly directory: string;
  /** Removes the disk. No program may have a file open on it. */
  end(): Promise<void>;
};

const SERVER = new URL('./slow-file.ts', import.meta.url).pathname;
/** The image file is sparse, so it does not take this much space. */
const SIZE = '8G';
/** With a journal, a sync that changes metadata would take two flushes. */
const FORMAT = ['-qF', '-b', '4096', '-O', '^has_journal', '-E', 'lazy_itable_init=0'];

export async function mountSlowDisk(syncMs: number): Promise<SlowDisk> {
  const folder = await mkdtemp('/var/tmp/skein-slow-disk-');
  const [image, file, directory] = [`${folder}/image`, `${folder}/file`, `${folder}/root`];
  const remove = () => rm(folder, { recursive: true });
  try {
    await runCommand('mkfs.ext4', [...FORMAT, image, SIZE]);
    await writeFile(file, '');
    await mkdir(directory);
    await serve([image, file, String(syncMs)]);
    // From here on only the loop device holds the FUSE mount, so the server ends with the device.
    await runCommand('mount', ['-t', 'ext4', '-o', 'loop', file, directory]).finally(() =>
      runCommand('umount', ['--lazy', file]),
    );
  } catch (error) {
    await remove();
    throw error;
  }
  return { directory, end: () => runCommand('umount', [directory]).then(remove) };
}

/** Resolves when the file is mounted. */
async function serve(args: readonly string[]): Promise<void> {
  // Use a separate process group, so that Ctrl-C does not kill the server. The unmount needs it.
  const server = spawn(process.execPath, [SERVER, ...args], {
    detached: true,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  await once(server.stdout, 'readable');
  if (server.stdout.read() === null) throw new Error('a slow disk needs FUSE, and root');
  server.stdout.resume();
}
