/** The busybox of which a node makes its sandbox image. */

import { existsSync } from 'node:fs';
import { findProgram } from './find-program.ts';

/** The busybox that Skein's rpm ships, and Debian's. */
const PATHS = ['/usr/lib/skein/bin/busybox', '/bin/busybox'];
const PT_INTERP = 3;

/**
 * Returns the path of busybox. Falls back to a search, since RHEL and Fedora have it in /usr/sbin.
 * Throws prerequisite-missing.
 */
export function sandboxBusybox(): string {
  return PATHS.find(existsSync) ?? findProgram({ program: 'busybox', package: 'busybox-static' });
}

/** True if the 64-bit ELF file names no loader, and so runs in an image without libraries. Pure. */
export function isStatic(elf: Buffer): boolean {
  const [offset, bytes, count] = [elf.readUInt32LE(32), elf.readUInt16LE(54), elf.readUInt16LE(56)];
  const types = Array.from({ length: count }, (_, at) => elf.readUInt32LE(offset + at * bytes));
  return !types.includes(PT_INTERP);
}
