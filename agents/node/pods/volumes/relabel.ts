/**
 * Sets the SELinux labels of files. Every step is a subprocess, so neither a large volume nor a
 * dead server blocks the node. chcon(1) follows no symlink, and walks by descriptors.
 */

import { abortableWait } from '../../../../src/lib/async.ts';
import { SkeinError } from '../../../../src/lib/errors.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';

const LARGE_VOLUME_MS = 6 * 3_600_000;
/** Giving these directories a container's label would break the machine. */
const SYSTEM_DIRECTORY =
  /^\/((bin|boot|dev|etc|lib|lib64|proc|sbin|sys|usr)(\/.*)?|home|opt|root|run|srv|tmp|var(\/lib|\/log)?)?$/;
/** Exceptions: paths below a system directory that hold only data. */
const DATA_DIRECTORY = /^\/(dev\/shm|usr\/local)\/./;

/** Labels the files, and all below the directories. Rejects with command-failed. */
export async function labelFiles(
  paths: readonly string[],
  label: string,
  signal: AbortSignal,
): Promise<void> {
  const args = ['--recursive', '-P', '--no-dereference', '--', label, ...paths];
  // A process that waits for a stalled volume does not end when it is killed.
  await abortableWait(runCommand('chcon', args, { deadlineMs: LARGE_VOLUME_MS, signal }), signal);
}

/**
 * Like `labelFiles`, for a volume that may be large or on any file system. Does nothing if the
 * volume's root already has the label (chcon labels the root last), or if its mount does not
 * support labels. Rejects for a system directory.
 */
export async function relabelVolume(
  path: string,
  label: string,
  signal: AbortSignal,
): Promise<void> {
  const ask = async (program: string, ...args: string[]) =>
    (await abortableWait(runCommand(program, args, { signal }), signal)).slice(0, -1);
  // stat fails for a file without a label.
  const present = await ask('stat', '--dereference', '--format=%C', '--', path).catch(() => '');
  if (present === label) return;
  const root = await ask('realpath', '-e', '--', path);
  const mounts = await ask('findmnt', '--noheadings', '--output=FSTYPE,OPTIONS', '--target', root);
  // The last of the mounts at one point covers the others.
  if (!takesLabels(mounts.split('\n').at(-1) ?? '')) return;
  if (SYSTEM_DIRECTORY.test(root) && !DATA_DIRECTORY.test(root)) {
    const text = `${root} is a directory of the system and is not relabelled for SELinux: give the volume another path, or use hostPath`;
    throw new SkeinError('config-invalid', text);
  }
  try {
    await labelFiles([root], label, signal);
  } catch (error) {
    // Restore the root's old label. chcon continues after an error, and a root with the new label
    // would make the next attempt skip the volume.
    if (present !== '') await ask('chcon', '--', present, root).catch(() => '');
    throw error;
  }
}

/**
 * True if the mount's files can be relabelled. NFS is excluded although 4.2 supports labels,
 * because pods on other nodes use the same files.
 */
function takesLabels(typeAndOptions: string): boolean {
  const [type = '', ...options] = typeAndOptions.trim().split(/[\s,]+/);
  return !type.startsWith('nfs') && options.includes('seclabel') && !options.includes('ro');
}
