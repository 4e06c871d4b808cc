/** What a machine needs to hold a copy of a replicated volume. */

import { existsSync } from 'node:fs';
import { maybeFindProgram, type WantedProgram } from '../../../src/lib/linux/find-program.ts';
import { packageName } from '../../../src/lib/linux/packages.ts';

export const STORAGE_DAEMON: Required<WantedProgram> = {
  program: 'qemu-storage-daemon',
  package: 'qemu-utils (on Debian 12 also qemu-system-common)',
};

/** The keys, sockets and FUSE mounts of sessions and receivers. */
export const RUN_DIRECTORY = '/run/skein-volumes';

export const VOLUME_PROGRAMS: readonly Required<WantedProgram>[] = [
  STORAGE_DAEMON,
  { program: 'qemu-io', package: 'qemu-utils' },
  { program: 'socat', package: 'socat' },
  { program: 'mkfs.xfs', package: 'xfsprogs' },
  { program: 'mkfs.ext4', package: 'e2fsprogs' },
];

/** The device files that are needed, each with the kernel module that provides it. */
export const VOLUME_DEVICES = { '/dev/fuse': 'fuse', '/dev/loop-control': 'loop' };

/** What this machine lacks, each with its remedy. Empty if it can hold copies. */
export function missingPrerequisites(): readonly string[] {
  const programs = VOLUME_PROGRAMS.filter(({ program }) => !maybeFindProgram(program)).map(
    (one) => `${one.program} is missing: install the package ${packageName(one.package)}`,
  );
  const devices = Object.entries(VOLUME_DEVICES)
    .filter(([path]) => !existsSync(path))
    .map(([path, module]) => `${path} is missing: run "modprobe ${module}"`);
  return [...programs, ...devices];
}
