/** Overrides attributes in the results of stat(2) and statx(2) of x86-64. Pure. */

import type { Attributes } from './fault.ts';

/**
 * For each structure: `[offset, size]` of the numeric fields, and the offsets of times and mode.
 */
const LAYOUTS = {
  stat: {
    numbers: {
      ino: [8, 8],
      nlink: [16, 8],
      uid: [28, 4],
      gid: [32, 4],
      size: [48, 8],
      blocks: [64, 8],
    },
    times: { atime: 72, mtime: 88, ctime: 104 },
    mode: 24,
  },
  statx: {
    numbers: {
      ino: [32, 8],
      nlink: [16, 4],
      uid: [20, 4],
      gid: [24, 4],
      size: [40, 8],
      blocks: [48, 8],
    },
    times: { atime: 64, mtime: 112, ctime: 96 },
    mode: 28,
  },
} as const;

/** Covers all of `struct stat`, and the part of `struct statx` that is changed. */
export const ATTRIBUTES_BYTES = 144;
const TYPE_BITS = 0o170000;
const PERMISSION_BITS = 0o7777;

/** Changes `result` in place. */
export function overrideAttributes(
  result: Buffer,
  structure: keyof typeof LAYOUTS,
  attributes: Attributes,
): void {
  const layout = LAYOUTS[structure];
  for (const [name, [offset, size]] of Object.entries(layout.numbers)) {
    const value = attributes[name as keyof typeof layout.numbers];
    if (value === undefined) continue;
    if (size === 8) result.writeBigUInt64LE(BigInt(value), offset);
    else result.writeUInt32LE(value, offset);
  }
  for (const [name, offset] of Object.entries(layout.times)) {
    const time = attributes[name as keyof typeof layout.times];
    if (time === undefined) continue;
    result.writeBigInt64LE(BigInt(time.sec), offset);
    result.writeUInt32LE(time.nsec, offset + 8);
  }
  const mode = result.readUInt16LE(layout.mode);
  const { type = mode & TYPE_BITS, perm = mode & PERMISSION_BITS, rdev } = attributes;
  result.writeUInt16LE(type | perm, layout.mode);
  if (rdev === undefined) return;
  if (structure === 'stat') result.writeBigUInt64LE(BigInt(rdev), 40);
  else {
    result.writeUInt32LE((rdev >>> 8) & 0xfff, 128);
    result.writeUInt32LE((rdev & 0xff) | ((rdev >>> 12) & 0xfff00), 132);
  }
}
