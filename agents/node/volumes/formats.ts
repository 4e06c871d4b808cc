/**
 * The on-disk formats of volumes' file systems. Another copy of a volume may be on Debian 12, so
 * only features that Linux 6.1, xfsprogs 6.1 and e2fsprogs 1.47 support are used, whatever this
 * node's mkfs prefers. Pure.
 */

import type { FileSystemType } from '../../../src/resources/storage/replicated/replicated-volume.ts';

/** The size of a file system and of its block or allocation groups, in blocks. */
export type Geometry = { readonly blocks: number; readonly groupBlocks: number };

/** The first block of an image holds the superblock. */
export const BLOCK_BYTES = 4096;
/** `none` clears what mke2fs.conf asks for. */
export const EXT4_FEATURES =
  'none,has_journal,ext_attr,resize_inode,dir_index,filetype,extent,64bit,flex_bg,sparse_super,large_file,huge_file,dir_nlink,extra_isize,metadata_csum';

const XFS_FEATURES = 'crc finobt reflink inobtcount bigtime projid32bit sparse ftype'.split(' ');
/** The superblock's fields of features: their offsets, and the bits of the features above. */
const FEATURE_FIELDS = {
  xfs: { compat: [208, 0], ro_compat: [212, 0xd], incompat: [216, 0xb], log_incompat: [220, 0] },
  ext4: { compat: [1116, 0x3c], incompat: [1120, 0x2c2], ro_compat: [1124, 0x46b] },
} as const;
/**
 * A file system may fall short of its image by up to this much, because mkfs and the grow tools may
 * leave out a small last group.
 */
const TAIL_BYTES_MAX = 16 * 1024 ** 2;

/**
 * Arguments that turn each feature in the usage text of mkfs.xfs on or off. The names are taken
 * from that text because mkfs.xfs refuses names that it does not know.
 */
export function xfsFeatureArgs(usage: string): string[] {
  return [...usage.matchAll(/\[(-[min]) ([^\]]*)/g)].flatMap(([, flag = '', options = '']) =>
    [...options.matchAll(/(\w+)=0\|1(?!\|)/g)].flatMap(([, name = '']) => [
      flag,
      `${name}=${XFS_FEATURES.includes(name) ? 1 : 0}`,
    ]),
  );
}

/**
 * The extended options for the mke2fs that has printed `version`. A new image contains only zeros,
 * so the inode tables and the journal need no initialization. An mke2fs before 1.47 (RHEL 9) cannot
 * be told that. It is made to write them at once, or the kernel would do so later.
 */
export function ext4InitArgs(version: string): string[] {
  const isOld = Number(/^mke2fs 1\.(\d+)/m.exec(version)?.[1]) < 47;
  const init = isOld ? 'lazy_itable_init=0,lazy_journal_init=0' : 'assume_storage_prezeroed=1';
  return ['-E', `nodiscard,${init}`];
}

/** What is wrong with a new image of `sizeBytes` whose first block is `head`; undefined if nothing. */
export function whyUnusable(
  head: Buffer,
  fsType: FileSystemType,
  sizeBytes: number,
): string | undefined {
  const isXfs = fsType === 'xfs';
  const word = (offset: number) => (isXfs ? head.readUInt32BE(offset) : head.readUInt32LE(offset));
  // mkfs.xfs clears sb_inprogress last, and mkfs.ext4 writes its superblock last.
  const isFinished = isXfs
    ? head.toString('latin1', 0, 4) === 'XFSB' && head[126] === 0
    : head.readUInt16LE(1080) === 0xef53;
  if (!isFinished) return 'it has no finished superblock';
  for (const [field, [offset, allowed]] of Object.entries(FEATURE_FIELDS[fsType])) {
    const others = (word(offset) & ~allowed) >>> 0;
    if (others)
      return `it has the ${field} features 0x${others.toString(16)}, which other nodes may lack`;
  }
  const [high, low, group] = isXfs ? ([8, 12, 84] as const) : ([1360, 1028, 1056] as const);
  return whyTooSmall(
    { blocks: word(high) * 2 ** 32 + word(low), groupBlocks: word(group) },
    sizeBytes,
  );
}

/** Parses the output of `xfs_growfs -n` or `dumpe2fs -h`. A missing number becomes NaN. */
export function parseGeometry(output: string): Geometry {
  return {
    blocks: Number(/^(?:data .* blocks=|Block count: +)(\d+)/m.exec(output)?.[1]),
    groupBlocks: Number(/(?:agsize=|^Blocks per group: +)(\d+)/m.exec(output)?.[1]),
  };
}

/** Undefined if the file system fills `sizeBytes`. */
export function whyTooSmall(
  { blocks, groupBlocks }: Geometry,
  sizeBytes: number,
): string | undefined {
  const spareBytes = blocks % groupBlocks === 0 ? TAIL_BYTES_MAX : BLOCK_BYTES;
  if (sizeBytes - blocks * BLOCK_BYTES < spareBytes) return undefined;
  return `it has ${blocks * BLOCK_BYTES} of ${sizeBytes} bytes`;
}
