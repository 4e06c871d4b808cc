/** Lists the files of a volume, to count them and to notice their changes. */

import { createHash } from 'node:crypto';
import { withoutLinks } from '../../restic/without-links.ts';
import { readLiveFiles } from './live-files.ts';

export type Entry = {
  /** `.` or `./<name>`, with one character for each byte: a name need not be UTF-8. */
  readonly path: string;
  /** As `find -type` has it. */
  readonly type: string;
  readonly bytes: number;
  readonly links: number;
  readonly changedMs: number;
  /** Differs after any change of the entry. It has the ctime, which no pod can set. */
  readonly stamp: string;
};

export type Survey = {
  /** The number of entries below the root, except sockets, which no backup holds. */
  readonly entries: number;
  /** The sum of the files' lengths, once for each hard link. */
  readonly bytes: number;
  /** What the files take of their disk. */
  readonly diskBytes: number;
  /** If two surveys have the same digest, nothing has changed between them. */
  readonly digest: string;
  /**
   * True if the tree has no hard link, pipe or device, and few holes in sparse files. restic alone
   * can then restore it exactly.
   */
  readonly isPlain: boolean;
};

const FIND = ['find', '.', '!', '-type', 's', '-printf', '%y %s %n %b %C@ %i %p\\0'];
const LINE = /^(\S) (\d+) (\d+) (\d+) (\S+) (\d+) (.*)$/s;
const SECTOR_BYTES = 512;
const HOLE_BYTES_MAX = 1024 * 1024;

/** Follows no link, and holds no list in memory. Rejects if an entry cannot be examined. */
export async function surveyFiles(
  directory: string,
  signal: AbortSignal,
  onEntry: (entry: Entry) => void = () => {},
): Promise<Survey> {
  const hash = createHash('sha256');
  const totals = { entries: 0, bytes: 0, diskBytes: 0, isPlain: true };
  let [rest, holeBytes] = ['', 0];
  const command = [...withoutLinks(directory, 'ro'), ...FIND];
  for await (const chunk of readLiveFiles(command, { signal })) {
    const lines = (rest + chunk.toString('latin1')).split('\0');
    rest = lines.pop() ?? '';
    for (const { diskBytes, ...entry } of lines.map(parseEntry)) {
      const { path, type, bytes, links, stamp } = entry;
      hash.update(`${stamp} ${path}\0`);
      onEntry(entry);
      if (path !== '.') totals.entries++;
      if (type !== 'd' && (links > 1 || !'fl'.includes(type))) totals.isPlain = false;
      if (type !== 'f') continue;
      totals.bytes += bytes;
      totals.diskBytes += Math.ceil(diskBytes / Math.max(1, links));
      holeBytes += Math.max(0, bytes - diskBytes);
    }
  }
  const isPlain = totals.isPlain && holeBytes <= HOLE_BYTES_MAX;
  return { ...totals, isPlain, digest: hash.digest('hex') };
}

function parseEntry(line: string): Entry & { readonly diskBytes: number } {
  const [, type = '', size, links, sectors, ctime, inode, path = ''] = LINE.exec(line) ?? [];
  return {
    path,
    type,
    bytes: Number(size),
    links: Number(links),
    diskBytes: Number(sectors) * SECTOR_BYTES,
    changedMs: Number(ctime) * 1000,
    stamp: `${type} ${size} ${ctime} ${inode}`,
  };
}
